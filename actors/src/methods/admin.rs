//! Slack's `admin.*` methods. They only translate arguments, results and errors: [`administrator::run`] checks, audits
//! and runs each command, as it does for the web client.

pub(super) mod channels;
pub(super) mod lists;
pub(super) mod people;

use actors_admin::administrator;
use actors_api::{ApiResult, Call, args, page};
use actors_model::access::InWorkspace;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use proto::v1::TokenKind;
use serde_json::{Value, json};

/// Slack's names of arguments, and those of the commands where they differ.
const ARGUMENTS: [(&str, &str); 5] = [
    ("app_id", "user"),
    ("channel_id", "channel"),
    ("channel_ids", "channel"),
    ("user_id", "user"),
    ("usergroup_id", "usergroup"),
];
/// The start of a command's verb, its error, and Slack's name for that error.
const ERRORS: [(&str, &str, &str); 10] = [
    ("", "not_admin", "not_an_admin"),
    ("app.", "user_not_found", "app_not_found"),
    ("channel.", "invalid_name_maxlength", "invalid_name"),
    ("channel.", "invalid_name_punctuation", "invalid_name"),
    ("channel.", "invalid_name_specials", "invalid_name"),
    ("channel.", "method_not_supported_for_channel_type", "channel_type_not_supported"),
    ("channel.", "not_archived", "channel_not_archived"),
    ("channel.", "not_authorized", "could_not_rename_channel"),
    ("emoji.", "name_taken", "error_name_taken"),
    ("usergroup.", "usergroup_not_found", "no_such_subteam"),
];
/// Maximum number of ids in one argument (Slack's limit).
const IDS_MAX: usize = 1000;
/// Number of rows in a page if the call gives no `limit`. The commands have their own maximum.
const LIMIT_DEFAULT: usize = 100;

actors_api::method_args! {
    Teams { team_id: list, team_ids: list }
    Page { cursor: text, limit: limit(LIMIT_DEFAULT, IDS_MAX) }
    App { app_id: required text }
    Channel { channel_id: required text }
    User { user_id: required text }
    Users { user_ids: required list }
    Group { usergroup_id: required text }
    GroupChannels { channel_ids: required list, ..Group }
    Name { name: required text }
    Rename { ..Channel, ..Name }
    Emoji { ..Name, url: required text }
    Alias { alias_for: required text, ..Name }
    NewName { ..Name, new_name: required text }
}

/// Runs a handler if the caller is an administrator, and the call names no other workspace.
pub(super) async fn checked<'a, F: Future<Output = ApiResult>>(
    call: &'a Call,
    handler: impl FnOnce(&'a Call) -> F,
) -> ApiResult {
    if call.me.kind != TokenKind::User {
        return Err(Failure::named("not_allowed_token_type"));
    }
    call.require(InWorkspace::Administer).map_err(|failure| translate("", failure))?;
    let teams = [Teams(&call.args).team_id()?, Teams(&call.args).team_ids()?].concat();
    if teams.iter().any(|team| team != call.workspace().as_str()) {
        return Err(Failure::named("team_not_found"));
    }
    handler(call).await
}

/// Runs a command with some of the call's arguments and some fixed ones, for a method that returns nothing.
pub(super) async fn forward(call: &Call, verb: &str, names: &[&str], fixed: &[(&str, &str)]) -> ApiResult {
    let mut given: Value = fixed.iter().copied().collect();
    for name in names {
        let own = ARGUMENTS.iter().find(|(slack, _)| slack == name).map_or(*name, |(_, own)| *own);
        given[own] = match name.ends_with("_ids") {
            true => bounded(name, args::list(&call.args, name)?)?.into(),
            false => args::text(&call.args, name).into(),
        };
    }
    change(call, verb, given).await
}

async fn run(call: &Call, verb: &str, given: Value) -> Result<Value, Failure> {
    let result = administrator::run(&call.context, &call.me, verb, given).await;
    result.map_err(|failure| translate(verb, failure))
}

async fn change(call: &Call, verb: &str, given: Value) -> ApiResult {
    run(call, verb, given).await.map(|_| Object::new())
}

/// Runs a command for each of the call's `user_ids`. One user's refusal does not stop the others.
async fn for_each_user(call: &Call, verb: &str, mut given: Value) -> ApiResult {
    let mut failed = Object::new();
    for user in bounded("user_ids", Users(&call.args).user_ids()?)? {
        given["user"] = user.as_str().into();
        match run(call, verb, given.clone()).await {
            Err(failure) if failure.code.starts_with("user_") || failure.code == "not_owner" => {
                failed.insert(user, failure.code.into());
            }
            result => drop(result?),
        }
    }
    if failed.is_empty() {
        return Ok(Object::new());
    }
    Err(Failure::named("failed_for_some_users").with("failed_user_ids", failed))
}

/// Runs a command that lists a page. Returns the rows in its field `name`, and `response_metadata` with the cursor.
async fn list_page(
    call: &Call,
    verb: &str,
    name: &str,
    mut given: Value,
) -> Result<(Vec<Value>, Value), Failure> {
    given["after"] = page::after::<String>(name, Page(&call.args).cursor().as_deref())?.into();
    given["limit"] = Page(&call.args).limit()?.into();
    let result = run(call, verb, given).await?;
    let next = page::next(result["next"].as_str().map(|next| page::token(name, next)));
    Ok((result[name].as_array().cloned().unwrap_or_default(), next))
}

fn translate(verb: &str, mut failure: Failure) -> Failure {
    if let Some((_, _, slack)) =
        ERRORS.iter().find(|(start, own, _)| verb.starts_with(start) && failure.code == *own)
    {
        failure.code = (*slack).into();
    }
    match failure.detail.remove("message") {
        Some(Value::String(why)) => {
            failure.with("response_metadata", json!({ "messages": [format!("[ERROR] {why}")] }))
        }
        _ => failure,
    }
}

fn bounded(name: &str, ids: Vec<String>) -> Result<Vec<String>, Failure> {
    if ids.len() > IDS_MAX {
        Err(Failure::argument(name, &format!("must have at most {IDS_MAX} ids")))
    } else {
        Ok(ids)
    }
}

/// Adds a warning for each of the call's arguments that is declared as `ignored`.
fn warn_of_ignored(call: &Call, entries: &[args::Entry]) {
    for entry in entries {
        if let args::Entry::Optional(name, "ignored") = entry
            && args::text(&call.args, name).is_some()
        {
            call.advise("argument_ignored", format!("Waggle ignores the argument {name}"));
        }
    }
}
