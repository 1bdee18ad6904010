//! Slack's `admin.*` methods. They only translate arguments, results and errors: [`administrator::run`] checks, audits
//! and runs each command, as it does for the web client.

pub(super) mod channels;
pub(super) mod commands;
pub(super) mod lists;
pub(super) mod people;

use actors_admin::administrator;
use actors_api::args::{Limit, Required, RequiredText, TextList};
use actors_api::{ApiResult, Call, page};
use actors_model::access::InWorkspace;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use futures::future::{self, BoxFuture};
use proto::code;
use proto::v1::TokenKind;
use serde_json::{Value, json};

/// The start of a command's verb, its error, and Slack's name for that error.
const ERRORS: [(&str, &str, &str); 10] = [
    ("", code::NOT_ADMIN, code::NOT_AN_ADMIN),
    ("app.", code::USER_NOT_FOUND, code::APP_NOT_FOUND),
    ("channel.", code::INVALID_NAME_MAXLENGTH, code::INVALID_NAME),
    ("channel.", code::INVALID_NAME_PUNCTUATION, code::INVALID_NAME),
    ("channel.", code::INVALID_NAME_SPECIALS, code::INVALID_NAME),
    ("channel.", code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE, code::CHANNEL_TYPE_NOT_SUPPORTED),
    ("channel.", code::NOT_ARCHIVED, code::CHANNEL_NOT_ARCHIVED),
    ("channel.", code::NOT_AUTHORIZED, code::COULD_NOT_RENAME_CHANNEL),
    ("emoji.", code::NAME_TAKEN, code::ERROR_NAME_TAKEN),
    ("usergroup.", code::USERGROUP_NOT_FOUND, code::NO_SUCH_SUBTEAM),
];
/// Maximum number of ids in one argument (Slack's limit).
const IDS_MAX: usize = 1000;
/// Number of rows in a page if the call gives no `limit`. The commands have their own maximum.
const LIMIT_DEFAULT: usize = 100;

actors_api::api_args! {
    /// The workspaces that any `admin.*` call may name.
    pub(crate) struct Teams<'a> {
        team_id: TextList<'a>,
        team_ids: TextList<'a>,
    }

    /// A page of a list.
    pub(crate) struct Page<'a> {
        cursor: Option<String>,
        limit: Limit<LIMIT_DEFAULT, IDS_MAX>,
    }

    /// The arguments of `admin.apps.uninstall`.
    pub(crate) struct App<'a> {
        app_id: RequiredText<'a>,
    }

    /// The arguments of a method that only names a channel.
    pub(crate) struct Channel<'a> {
        channel_id: RequiredText<'a>,
    }

    /// The arguments of a method that only names a user.
    pub(crate) struct User<'a> {
        user_id: RequiredText<'a>,
    }

    /// The arguments of `admin.usergroups.listChannels`.
    pub(crate) struct Group<'a> {
        usergroup_id: RequiredText<'a>,
    }

    /// The arguments of `admin.usergroups.addChannels` and `admin.usergroups.removeChannels`.
    pub(crate) struct GroupChannels<'a> {
        channel_ids: Required<TextList<'a>>,
        usergroup_id: RequiredText<'a>,
    }

    /// The arguments of `admin.emoji.remove` and `admin.teams.settings.setName`.
    pub(crate) struct Name<'a> {
        name: RequiredText<'a>,
    }

    /// The arguments of `admin.conversations.rename`.
    pub(crate) struct Rename<'a> {
        channel_id: RequiredText<'a>,
        name: RequiredText<'a>,
    }

    /// The arguments of `admin.emoji.add`.
    pub(crate) struct Emoji<'a> {
        name: RequiredText<'a>,
        url: RequiredText<'a>,
    }

    /// The arguments of `admin.emoji.addAlias`.
    pub(crate) struct Alias<'a> {
        alias_for: RequiredText<'a>,
        name: RequiredText<'a>,
    }

    /// The arguments of `admin.emoji.rename`.
    pub(crate) struct NewName<'a> {
        name: RequiredText<'a>,
        new_name: RequiredText<'a>,
    }
}

/// Runs a handler if the caller is an administrator, and the call names no other workspace.
pub(super) fn checked<'a>(
    call: &Call,
    handler: impl Future<Output = ApiResult> + Send + 'a,
) -> BoxFuture<'a, ApiResult> {
    match check_caller(call) {
        Ok(()) => Box::pin(handler),
        Err(failure) => Box::pin(future::err(failure)),
    }
}

fn check_caller(call: &Call) -> Result<(), Failure> {
    let args = Teams::parse(&call.args);
    if call.me.kind != TokenKind::User {
        return Err(Failure::named(code::NOT_ALLOWED_TOKEN_TYPE));
    }
    call.require(InWorkspace::Administer).map_err(|failure| translate("", failure))?;
    let teams = [args.team_id.read()?, args.team_ids.read()?].concat();
    if teams.iter().any(|team| team != call.workspace().as_str()) {
        return Err(Failure::named(code::TEAM_NOT_FOUND));
    }
    Ok(())
}

async fn run(call: &Call, verb: &str, given: Value) -> Result<Value, Failure> {
    let result = administrator::run(&call.context, &call.me, verb, given).await;
    result.map_err(|failure| translate(verb, failure))
}

async fn change(call: &Call, verb: &str, given: Value) -> ApiResult {
    run(call, verb, given).await.map(|_| Object::new())
}

/// Runs a command for each of the users. One user's refusal does not stop the others.
async fn for_each_user(call: &Call, user_ids: TextList<'_>, verb: &str, mut given: Value) -> ApiResult {
    let mut failed = Object::new();
    for user in bounded("user_ids", user_ids.read()?)? {
        given["user"] = user.as_str().into();
        match run(call, verb, given.clone()).await {
            Err(failure) if failure.code.starts_with("user_") || failure.code == code::NOT_OWNER => {
                failed.insert(user, failure.code.into());
            }
            result => drop(result?),
        }
    }
    if failed.is_empty() {
        return Ok(Object::new());
    }
    Err(Failure::named(code::FAILED_FOR_SOME_USERS).with("failed_user_ids", failed))
}

/// Runs a command that lists a page. Returns the rows in its field `name`, and `response_metadata` with the cursor.
async fn list_page(
    call: &Call,
    args: &Page<'_>,
    verb: &str,
    name: &str,
    mut given: Value,
) -> Result<(Vec<Value>, Value), Failure> {
    given["after"] = page::after::<String>(name, args.cursor.as_deref())?.into();
    given["limit"] = args.limit.get()?.into();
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
