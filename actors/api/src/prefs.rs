//! `users.prefs.get|set`: named settings shared by a user's clients. These are not public Slack methods, but Slack's
//! end-user clients call them on startup.

use crate::args::Json;
use crate::items::{ITEMS_MAX, ItemErrors};
use crate::{ApiResult, Call, args, items, time_zone};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::time_zone::{FIELD as ZONE, name_of};
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_store::LogId;
use proto::code;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Preference};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const INVALID: &str = code::INVALID_PREFS;
const ITEM_ERRORS: ItemErrors = ItemErrors { exists: INVALID, missing: INVALID };
/// Maximum number of settings in one call.
const PREFS_PER_CALL_MAX: usize = 50;
/// Maximum size of all of a user's settings, in bytes. Clients read them in one response.
const PREFS_BYTES_MAX: usize = 1024 * 1024;

crate::api_args! {
    /// The arguments of `users.prefs.set`.
    pub struct Set<'a> {
        prefs: Json<'a>,
        name: Option<String>,
        value: Option<&'a Value>,
    }
}

/// `users.prefs.get`.
pub async fn get(call: &Call) -> ApiResult {
    Ok(Object::from_iter([("prefs".to_owned(), all(call).await?)]))
}

/// `users.prefs.set`: sets one setting by `name` and `value`, or several through the `prefs` object.
pub async fn set(call: &Call) -> ApiResult {
    let args = Set::parse(&call.args);
    let invalid = || Failure::named(INVALID);
    let mut changes: BTreeMap<String, String> = match args.prefs.read().map_err(|_| invalid())? {
        Some(Value::Object(changes)) => {
            changes.into_iter().map(|(name, value)| (name, value.to_string())).collect()
        }
        Some(_) => return Err(invalid()),
        None => {
            let name = args.name.ok_or_else(invalid)?;
            // An empty string is a valid value here. For example, it clears the list of muted channels.
            let value = args.value.ok_or_else(invalid)?;
            BTreeMap::from([(name, value.to_string())])
        }
    };
    if changes.len() > PREFS_PER_CALL_MAX {
        return Err(invalid());
    }
    changes.iter().try_for_each(|(name, value)| args::check_depth(INVALID, name, value))?;

    let log = Context::user(call.workspace(), call.user());
    let zone = changes.remove(ZONE);
    check_capacity(call, &log, &changes).await?;
    let sets_zone = zone.is_some();
    if let Some(json) = zone {
        let name = serde_json::from_str::<Option<String>>(&json).map_or(json, Option::unwrap_or_default);
        time_zone::check(INVALID, &name)?;
        Box::pin(time_zone::set(call, name)).await?;
    }

    let is_about_notifications =
        changes.keys().any(|name| actors_notifications::prefs::NAMES.contains(&name.as_str()));
    for (name, value) in changes {
        let set = What::Preference(Preference { value });
        ITEM_ERRORS.put(call, log.clone(), (name, set), PutCondition::Either).await?;
    }
    if is_about_notifications {
        let changed =
            actors_notifications::prefs_changed(&call.context, call.workspace(), call.user()).await?;
        changed.problems.into_iter().for_each(|problem| call.warn(INVALID, problem));
    }

    let mut answer = get(call).await?;
    if sets_zone && let Some(user) = call.context.store.user(call.workspace(), call.user()).await? {
        answer["prefs"][ZONE] = name_of(&user).into();
    }
    Ok(answer)
}

/// Fails if these changes add a setting to too many, or make them grow beyond [`PREFS_BYTES_MAX`].
async fn check_capacity(call: &Call, log: &LogId, changes: &BTreeMap<String, String>) -> Result<(), Failure> {
    let mut count = 0;
    let mut before = 0;
    let mut after = changes.values().map(String::len).sum::<usize>();
    let mut added = changes.len();
    let measure = |name: String, row: ItemRow| {
        let Some(What::Preference(set)) = row.what else { return };
        count += 1;
        added -= usize::from(changes.contains_key(&name));
        before += set.value.len();
        after += if changes.contains_key(&name) { 0 } else { set.value.len() };
    };
    items::each(call, log, ItemKind::Preference, measure).await?;
    if (count >= ITEMS_MAX && added > 0) || after > before.max(PREFS_BYTES_MAX) {
        let why = format!(
            "a user can have {ITEMS_MAX} settings with {PREFS_BYTES_MAX} bytes in all; none was changed"
        );
        return Err(Failure::validation(code::LIMIT_REACHED, &[why]));
    }
    Ok(())
}

/// Returns all of the caller's settings, with defaults for the unset ones that clients require.
#[cluster::boxed]
pub async fn all(call: &Call) -> Result<Value, Failure> {
    let mut prefs = json::object(json!({
        "muted_channels": "",
        "highlight_words": "",
        "all_notifications_prefs": r#"{"channels":{},"global":{"global_keywords":""}}"#,
    }));
    let log = Context::user(call.workspace(), call.user());
    let add = |name, row: ItemRow| {
        if let Some(What::Preference(set)) = row.what {
            prefs.insert(name, call.stored_json().field(&set.value).unwrap_or_default());
        }
    };
    items::each(call, &log, ItemKind::Preference, add).await?;
    // The zone is stored in the profile, where other users see it.
    let name = name_of(&call.me.user);
    if !name.is_empty() {
        prefs.insert(ZONE.to_owned(), name.into());
    }
    Ok(prefs.into())
}
