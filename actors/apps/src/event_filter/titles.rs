//! Builds `agent_session_title_changed`. The titles are read from the conversation's log, where the deletion of their
//! thread erases them.

use super::EventFilter;
use actors_context::Context;
use actors_context::items::value_of;
use actors_slack::json::{Object, object};
use actors_store::StoreError;
use proto::id::ConversationId;
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Asked, Event};
use serde::Deserialize;
use serde_json::json;

#[derive(Deserialize)]
struct StoredTitle {
    title: String,
}

/// Returns the title that an event gives to this thread.
fn title_in(event: Option<Event>, thread_us: Micros) -> Option<String> {
    let Body::ItemKept(kept) = event?.body? else { return None };
    if kept.id != format!("{thread_us}:title") {
        return None;
    }
    Some(serde_json::from_str::<StoredTitle>(&value_of(kept.item?)?).ok()?.title)
}

impl EventFilter {
    /// Returns the event for a notice of a new title, unless that title is erased.
    pub(super) async fn title_changed(
        &self,
        asked: &Asked,
        asked_us: Micros,
        thread_us: Micros,
        seq: u64,
        previous_us: Micros,
    ) -> Result<Option<Object>, StoreError> {
        let Ok(channel) = ConversationId::parse(&asked.channel) else { return Ok(None) };
        let log = Context::conversation(&self.login.workspace, &channel);
        let stored = self.context.store.log(&log, seq.saturating_sub(1), 1).await?.events.pop();
        let Some(title) = title_in(stored, thread_us) else { return Ok(None) };

        let mut event = object(json!({
            "type": "agent_session_title_changed",
            "channel": asked.channel,
            "thread_ts": ts::format(thread_us),
            "user": asked.user,
            "team_id": self.login.workspace.as_str(),
            "title": title,
            "event_ts": ts::format(asked_us),
        }));
        if previous_us != 0
            && let Some(previous) = title_in(self.event_at(&log, previous_us, seq).await?, thread_us)
        {
            event.insert("previous_title".into(), previous.into());
        }
        Ok(Some(event))
    }
}
