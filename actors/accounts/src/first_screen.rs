//! Everything that the web client shows before its socket is open, in one response.

use actors_api::{ApiResult, Call, conversations, emoji, items, membership, prefs};
use actors_context::Context;
use actors_edge::edge_cache::EdgeCache;
use actors_edge::first_screen;
use actors_edge::first_screen::{Entry, PARTNERS_MAX};
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use actors_store::LogId;
use futures::future::try_join;
use futures::stream::{self, StreamExt, TryStreamExt};
use proto::id::UserId;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, UserRow};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Number of conversations that are described concurrently.
const CONCURRENT_READS: usize = 32;
/// Maximum size of the open modals, in bytes.
const MODALS_BYTES_MAX: usize = 1024 * 1024;
/// The fields of Slack's conversation object that the web client shows.
const CONVERSATION_FIELDS: &str = "id name user is_im is_mpim is_private is_member is_archived \
    is_general num_members topic purpose posting";
/// The fields of Slack's user object, and of its profile, that the web client shows.
const USER_FIELDS: &str = "id name real_name deleted is_bot is_admin is_owner is_restricted profile";
const PROFILE_FIELDS: &str =
    "real_name display_name title pronouns status_text status_emoji status_expiration image_72 image_192";

fn keep_only(fields: &mut Object, names: &str) {
    fields.retain(|field, _| names.split(' ').any(|name| name == field));
}

/// Reads the first screen. The cursors are read first, so a client that resumes from them misses no change.
pub(crate) async fn read(call: &Call) -> ApiResult {
    let generation = call.context.router.require_home(call.workspace()).await?;
    let generation = actors_channel::home::client_generation(&call.context.router, generation);
    let logs = vec![Context::user(call.workspace(), call.user()), Context::workspace(call.workspace())];
    let heads = call.context.store.heads(logs.clone()).await?;
    let tails: Vec<u64> = heads.into_iter().map(|head| head.map_or(0, |head| head.tail)).collect();
    let cursor = |(log, seq): (&LogId, &u64)| json!({ "channel": log.channel.to_string(), "seq": seq });
    let cursors: Vec<Value> = logs.iter().zip(&tails).map(cursor).collect();
    let (entries, _) =
        first_screen::entries(&call.context, &call.me.login, tails[0], ("", usize::MAX)).await?;
    let mut answer = users(call, &entries).await?;
    answer.extend(stars(call).await?);
    if generation > 0 {
        answer.insert("generation".to_owned(), generation.into());
    }
    let described: Vec<_> = entries.iter().map(|entry| conversation(call, entry)).collect();
    let conversations: Vec<Object> = stream::iter(described).buffered(CONCURRENT_READS).try_collect().await?;
    let emoji = emoji::list(call).await?.remove("emoji");
    let (prefs, views) = try_join(prefs::all(call), open_modals(call)).await?;
    answer.extend(json::object(json!({
        "cursors": cursors, "conversations": conversations, "emoji": emoji, "prefs": prefs, "views": views,
    })));
    EdgeCache::of(&call.context).preload(call.workspace());
    Ok(answer)
}

#[cluster::boxed]
async fn conversation(call: &Call, entry: &Entry) -> ApiResult {
    let Entry { conversation, members, .. } = entry;
    let mut fields = conversations::conversation_json(call, conversation).await?;
    keep_only(&mut fields, CONVERSATION_FIELDS);
    if !members.is_empty() {
        fields.insert("members".into(), members.iter().map(UserId::as_str).collect());
        fields.insert("is_open".into(), membership::is_open(call, conversation).await?.into());
    }
    fields.extend(actors_api::read_state::count_fields(entry));
    Ok(fields)
}

/// Lists all users of a small workspace, and otherwise the caller and people from the caller's direct conversations.
async fn users(call: &Call, entries: &[Entry]) -> ApiResult {
    let mut listed = call.context.store.users(call.workspace(), None, PARTNERS_MAX).await?;
    if listed.more {
        listed.rows = first_screen::people(&call.context, &call.me.login, entries).await?;
    }
    let users: Vec<_> = listed.rows.iter().map(|(id, row)| user(call, id, row)).collect();
    Ok(json::object(json!({ "users": users, "users_complete": !listed.more })))
}

/// Renders the fields of a user that the web client shows in lists.
pub(crate) fn user(call: &Call, id: &UserId, row: &UserRow) -> Object {
    let mut user = call.user_json(id, row);
    keep_only(&mut user, USER_FIELDS);
    if let Some(Value::Object(profile)) = user.get_mut("profile") {
        keep_only(profile, PROFILE_FIELDS);
    }
    user
}

/// Returns the caller's `starred` conversations, and their `saved` messages as `CHANNEL:MICROSECONDS`.
async fn stars(call: &Call) -> Result<Object, Failure> {
    let mut starred = Vec::new();
    let mut saved = Vec::new();
    for (id, row) in items::all(call, &Context::user(call.workspace(), call.user()), ItemKind::Star).await? {
        match row.what {
            Some(What::Star(star)) if star.target_us == 0 => starred.push(star.channel),
            _ => saved.push(id),
        }
    }
    Ok(json::object(json!({ "starred": starred, "saved": saved })))
}

/// Returns the newest modals that fit in [`MODALS_BYTES_MAX`], oldest first. Apps' abandoned modals add up.
async fn open_modals(call: &Call) -> Result<Vec<Object>, Failure> {
    let mut modals = BTreeMap::new();
    let mut bytes = 0;
    let keep = |id: String, row: ItemRow| {
        if !id.starts_with('V') {
            return;
        }
        let Some(What::View(view)) = row.what else { return };
        let shown = json::view_as(call.stored_json(), call.workspace(), &id, &view);
        if shown.get("type").is_some_and(|kind| kind == "modal") {
            bytes += view.body.len();
            modals.insert((row.created_us, id), (shown, view.body.len()));
        }
        while bytes > MODALS_BYTES_MAX
            && let Some((_, (_, size))) = modals.pop_first()
        {
            bytes -= size;
        }
    };
    items::each(call, &Context::user(call.workspace(), call.user()), ItemKind::View, keep).await?;
    Ok(modals.into_values().map(|(shown, _)| shown).collect())
}
