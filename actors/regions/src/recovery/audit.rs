//! Recovers entries of a workspace's audit log. That log takes no commands, so an entry carries its key in a field.

use super::tail::Tail;
use super::{Outcome, Recovery, Result};
use actors_audit::appender::{Appender, Write};
use proto::v1::event::Body;
use proto::v1::{Edited, Event, Posted};
use serde_json::{Value, json};

const KEY_FIELD: &str = "recovered";

fn entry_of(event: &Event) -> Option<Value> {
    let (Body::Posted(Posted { content, .. }) | Body::Edited(Edited { content, .. })) =
        event.body.as_ref()?
    else {
        return None;
    };
    serde_json::from_str(&content.as_ref()?.text).ok().filter(Value::is_object)
}

pub(super) fn key_of(event: &Event) -> String {
    entry_of(event).unwrap_or_default()[KEY_FIELD].as_str().unwrap_or_default().to_owned()
}

/// Appends the last version of an entry.
pub(super) async fn recover(tail: &Tail<'_>, event: &Event) -> Result<Outcome> {
    let Recovery { context, workspace, .. } = *tail.recovery;
    let Some(mut entry) = entry_of(event) else { return Ok(Outcome::Skipped) };
    if tail.is_superseded(event) {
        return Ok(Outcome::Skipped);
    }
    if context.store.workspace(workspace).await?.is_none() {
        return Ok(Outcome::Reported("deleted"));
    }

    // A finished deletion no longer knows the names that it has removed from the other entries.
    if !actors_deletion::list(context, Some(workspace)).await?.is_empty() {
        let kept = ["at_us", "who", "via", "verb", "outcome"];
        entry = kept
            .into_iter()
            .map(|field| (field, entry[field].clone()))
            .chain([("args", json!({}))])
            .collect();
    }

    entry[KEY_FIELD] = tail.derived_key(event).into();
    Appender::shared(context, tail.log.clone()).write(Write::new(entry.to_string())).await?;
    Ok(Outcome::Recovered)
}
