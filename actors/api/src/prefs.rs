//! `users.prefs.get|set`: named settings shared by a user's clients. These are not public Slack methods, but Slack's
//! end-user clients call them on startup.

use crate::items::ItemErrors;
use crate::{ApiResult, Call, args, items};
use actors_model::item_table::PutCondition;
use actors_services::context::Context;
use actors_services::notifications;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, Preference};
use serde_json::{Value, json};

const INVALID: &str = "invalid_prefs";
const ITEM_ERRORS: ItemErrors = ItemErrors { exists: INVALID, missing: INVALID };
/// Maximum number of settings in one call.
const PREFS_PER_CALL_MAX: usize = 50;

/// `users.prefs.get`.
pub async fn get(call: &Call) -> ApiResult {
    Ok(json::object(json!({ "prefs": all(call).await? })))
}

/// `users.prefs.set`: sets one setting by `name` and `value`, or several through the `prefs` object.
pub async fn set(call: &Call) -> ApiResult {
    let invalid = || Failure::named(INVALID);
    let changes = match args::json(&call.args, "prefs").map_err(|_| invalid())? {
        Some(Value::Object(changes)) => changes,
        Some(_) => return Err(invalid()),
        None => {
            let name = args::text(&call.args, "name").ok_or_else(invalid)?;
            // An empty string is a valid value here. For example, it clears the list of muted channels.
            let value = call.args.get("value").cloned().ok_or_else(invalid)?;
            Object::from_iter([(name, value)])
        }
    };
    if changes.len() > PREFS_PER_CALL_MAX {
        return Err(invalid());
    }
    let log = Context::user(call.workspace(), call.user());
    items::check_capacity(call, &log, ItemKind::Preference).await?;
    let is_about_notifications =
        changes.keys().any(|name| notifications::prefs::NAMES.contains(&name.as_str()));
    for (name, value) in changes {
        let set = What::Preference(Preference { value: value.to_string() });
        ITEM_ERRORS.put(call, log.clone(), (name, set), PutCondition::Either).await?;
    }
    if is_about_notifications {
        let changed =
            Box::pin(notifications::prefs_changed(&call.context, call.workspace(), call.user())).await?;
        changed.problems.into_iter().for_each(|problem| call.warn(INVALID, problem));
    }
    get(call).await
}

/// Returns all of the caller's settings, with defaults for the unset ones that clients require.
pub async fn all(call: &Call) -> Result<Value, Failure> {
    let mut prefs = json::object(json!({
        "muted_channels": "",
        "highlight_words": "",
        "all_notifications_prefs": r#"{"channels":{},"global":{"global_keywords":""}}"#,
    }));
    let log = Context::user(call.workspace(), call.user());
    for (name, row) in items::all(call, &log, ItemKind::Preference).await? {
        if let Some(What::Preference(set)) = &row.what {
            prefs.insert(name, json::preference(set));
        }
    }
    Ok(prefs.into())
}
