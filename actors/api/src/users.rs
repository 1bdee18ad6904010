//! `users.list|info|lookupByEmail|identity|setActive`, `users.profile.get`, `bots.info`.

use crate::args::{Flag, Limit, RequiredText};
use crate::{ApiResult, Call, args, page, profile};
use actors_edge::edge_cache;
use actors_edge::edge_cache::directory::{Directory, User};
use actors_model::access::InWorkspace;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_store::READ_ROWS_MAX;
use futures::future::try_join_all;
use proto::code;
use proto::id::UserId;
use proto::v1::UserRow;
use serde_json::{Value, json};

/// Maximum number of users whose language one call reads at the same time.
const LOCALE_READS_MAX: usize = 16;

crate::api_args! {
    /// The arguments of `users.list`.
    pub struct List<'a> {
        cursor: Option<String>,
        limit: Limit<READ_ROWS_MAX, READ_ROWS_MAX>,
        include_locale: Flag<false>,
    }

    /// The arguments of `users.info`.
    pub struct Info<'a> {
        user: RequiredText<'a>,
        include_locale: Flag<false>,
    }

    /// The arguments of `users.lookupByEmail`.
    pub struct Email<'a> {
        email: RequiredText<'a>,
    }

    /// The arguments of `bots.info`.
    pub struct Bot<'a> {
        bot: Option<String>,
    }
}

/// Returns a user's language as Slack's field `locale`.
pub(crate) async fn locale(call: &Call, user: &UserId) -> Result<&'static str, Failure> {
    Ok(call.context.stored_language(call.workspace(), user).await?.unwrap_or_default().locale())
}

/// `users.list`.
pub async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);
    let after = page::after("user", args.cursor.as_deref())?;
    let limit = args.limit.get()?;
    let listed = call.context.store.users(call.workspace(), after, limit).await?;
    // The locales are read first, so that only one user at a time exists as a JSON object.
    let mut locales = Vec::new();
    if args.include_locale.get()? {
        for rows in listed.rows.chunks(LOCALE_READS_MAX) {
            let reads: Vec<_> = rows.iter().map(|(id, _)| locale(call, id)).collect();
            locales.extend(try_join_all(reads).await?);
        }
    }
    let shape = |(at, (id, row)): (usize, &(UserId, UserRow))| {
        let mut user = call.user_json(id, row);
        if let Some(locale) = locales.get(at) {
            user.insert("locale".into(), (*locale).into());
        }
        Value::Object(user)
    };
    let members = listed.rows.iter().enumerate().map(shape).collect();
    let last = if listed.more { listed.rows.last().map(|(id, _)| page::token("user", id)) } else { None };
    let now = call.context.host.now_us() / 1_000_000;
    Ok(call.listing("members", members, json!({ "cache_ts": now, "response_metadata": page::next(last) })))
}

/// `users.info`. A user of another workspace is reported as not found.
pub async fn info(call: &Call) -> ApiResult {
    let args = Info::parse(&call.args);
    let (id, row) = require_user(call, args.user.get()?).await?;
    let mut user = call.user_json(&id, &row);
    if args.include_locale.get()? {
        user.insert("locale".into(), locale(call, &id).await?.into());
    }
    Ok(json::object(json!({ "user": user })))
}

/// `users.lookupByEmail`.
pub async fn lookup_by_email(call: &Call) -> ApiResult {
    let args = Email::parse(&call.args);
    call.require(InWorkspace::SeeEmail)?;
    let email = args.email.get()?.to_lowercase();
    let found = find(call, |directory| {
        directory.users_by_email(&email).into_iter().find(|(_, row)| row.email.to_lowercase() == email)
    });
    let found = found.await?;
    let (id, row) = found.ok_or_else(|| Failure::named(code::USERS_NOT_FOUND))?;
    Ok(json::object(json!({ "user": call.user_json(&id, &row) })))
}

/// `users.profile.get`: defaults to the caller.
pub async fn profile_get(call: &Call) -> ApiResult {
    let args = args::User::parse(&call.args);
    let (id, row) = requested(call, args.user.as_deref()).await?;
    Ok(json::object(json!({ "profile": profile::profile_json(call, &id, &row) })))
}

/// `users.identity`: returns the signed-in user and their workspace.
pub async fn identity(call: &Call) -> ApiResult {
    let me = &call.me.user;
    let mut user = json::object(json!({ "id": call.user().as_str(), "name": json::real_name(me) }));
    if !me.email.is_empty() {
        user.insert("email".into(), me.email.as_str().into());
    }
    let team = crate::account::workspace(call).await?;
    let team = json!({ "id": call.workspace().as_str(), "name": team.name });
    Ok(json::object(json!({ "user": user, "team": team })))
}

/// `users.setActive`: does nothing. Slack deprecated it but still accepts it.
pub async fn set_active(_: &Call) -> ApiResult {
    Ok(json::Object::new())
}

/// `bots.info`: looks up a bot by the bot id that its messages carry. Defaults to the caller.
pub async fn bots_info(call: &Call) -> ApiResult {
    let args = Bot::parse(&call.args);
    let bot = args.bot.unwrap_or_else(|| call.me.user.bot_id.clone());
    let found = find(call, |directory| directory.bot(&bot)).await?;
    let (id, row) = found.ok_or_else(|| Failure::named(code::BOT_NOT_FOUND))?;
    let mut bot = json::object(json::bot_profile(call.workspace(), &id, &row));
    bot.remove("team_id");
    Ok(json::object(json!({ "bot": bot })))
}

/// Returns the argument `user`, which defaults to the caller.
pub(crate) fn requested_id(call: &Call, user: Option<&str>) -> Result<UserId, Failure> {
    let Some(user) = user else { return Ok(call.user().clone()) };
    UserId::parse(user).map_err(|_| Failure::named(code::USER_NOT_FOUND))
}

/// Reads that user.
pub(crate) async fn requested(call: &Call, user: Option<&str>) -> Result<(UserId, UserRow), Failure> {
    require_user(call, requested_id(call, user)?.as_str()).await
}

/// Reads a user of the caller's workspace, or fails with `user_not_found`.
pub async fn require_user(call: &Call, user: &str) -> Result<(UserId, UserRow), Failure> {
    let not_found = || Failure::named(code::USER_NOT_FOUND);
    let id = UserId::parse(user).map_err(|_| not_found())?;
    let row = call.context.store.user(call.workspace(), &id).await?.ok_or_else(not_found)?;
    Ok((id, row))
}

/// Looks a user up in the edge cache.
async fn find(
    call: &Call,
    look_up: impl FnOnce(&Directory) -> Option<User<'_>>,
) -> Result<Option<(UserId, UserRow)>, Failure> {
    let snapshot = edge_cache::current(&call.context, call.workspace()).await?;
    Ok(snapshot.read(|directory| look_up(directory).map(|(id, row)| (id.clone(), row.clone()))))
}
