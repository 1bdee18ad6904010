//! Converts the events of user and workspace logs into RTM events: the user's joins, leaves and read marks, and new or
//! renamed users and conversations. It reveals nothing of conversations that the user cannot see.

use actors_access::visibility;
use actors_context::Context;
use actors_model::access::InWorkspace;
use actors_model::login;
use actors_model::login::Login;
use actors_slack::delivery::{Delivery, is_about_usergroup};
use actors_slack::json;
use actors_slack::json::conversation::{VisibleConversation, conversation};
use actors_slack::json::message::message;
use actors_slack::json::{Object, Viewer, object};
use actors_slack::rtm::{items, subteam};
use actors_store::StoreError;
use proto::id::{ChannelId, ConversationId, UserId};
use proto::ts;
use proto::v1::event::Body;
use proto::v1::{self, ConversationKind, ConversationRow, Event, MessageKind, MessageRow, UserRow};
use serde_json::{Value, json};

/// Returns the frames of a `user:U` or `ws:T` event for this login, or the [`group_rename`] of a conversation's event.
/// If a store read fails, the event is skipped; RTM clients fetch what they miss.
pub async fn own_events(context: &Context, login: &Login, delivery: &Delivery) -> Vec<String> {
    let frames = match &delivery.log.channel {
        ChannelId::Conversation(id) => {
            group_rename(context, login, id, &delivery.event).await.map(Vec::from_iter)
        }
        _ => own_event(context, login, &delivery.event).await,
    };
    match frames {
        Ok(frames) => frames.into_iter().map(|frame| Value::Object(frame).to_string()).collect(),
        Err(error) => {
            tracing::warn!(
                %error, log = ?delivery.log, seq = delivery.event.seq,
                "failed to build RTM frames for a user or workspace event; skipping it"
            );
            Vec::new()
        }
    }
}

/// Converts a `user:U` or `ws:T` event into the Slack events that this login may see.
#[cluster::boxed]
pub async fn own_event(context: &Context, login: &Login, event: &Event) -> Result<Vec<Object>, StoreError> {
    let frame = match &event.body {
        Some(Body::ConversationJoined(joined)) => match ConversationId::parse(&joined.channel) {
            Ok(channel) => joined_frame(context, login, channel).await?,
            Err(_) => None,
        },
        Some(Body::ConversationLeft(left)) => left_frame(context, login, event, &left.channel).await?,
        Some(Body::Marked(marked)) => marked_frame(context, login, marked).await?,
        Some(Body::ConversationAdded(added)) => created_frame(login, event, added),
        Some(Body::ConversationRenamed(renamed)) => renamed_frame(context, login, event, renamed).await?,
        Some(Body::Erased(erased))
            if erased.was_public && login.actor().may(InWorkspace::Explore).is_ok() =>
        {
            let event_ts = ts::format(event.us);
            Some(object(
                json!({ "type": "channel_deleted", "channel": erased.channel, "event_ts": event_ts }),
            ))
        }
        Some(Body::UserAdded(added)) => return Ok(user_added(context, login, event, added)),
        Some(Body::UserChanged(changed)) => return user_changed(context, login, event, changed).await,
        Some(Body::Whispered(ephemeral)) => Some(ephemeral_frame(login, event, ephemeral)),
        _ if is_about_usergroup(event) && login.actor().may(InWorkspace::UseUsergroups).is_err() => None,
        _ => {
            let frame =
                items::frame(&login.workspace, "", &context.public_url(&login.workspace).event(event));
            return Ok(frame.into_iter().chain(subteam::membership_frames(login, event)).collect());
        }
    };
    Ok(frame.into_iter().collect())
}

async fn joined_frame(
    context: &Context,
    login: &Login,
    channel: ConversationId,
) -> Result<Option<Object>, StoreError> {
    let Some(visible) = visibility::visible(context, login, channel).await? else { return Ok(None) };
    let membership = visibility::viewer_membership(context, login, &visible).await?;
    let shape = conversation(&login.workspace, &visible.id, &visible.row, &membership);
    let kind = match visible.row.kind() {
        ConversationKind::Im => {
            let user = shape.get("user").cloned().unwrap_or_default();
            return Ok(Some(object(json!({ "type": "im_created", "user": user, "channel": shape }))));
        }
        kind => format!("{}_joined", kind_name(kind)),
    };
    Ok(Some(object(json!({ "type": kind, "channel": shape }))))
}

async fn left_frame(
    context: &Context,
    login: &Login,
    event: &Event,
    channel: &str,
) -> Result<Option<Object>, StoreError> {
    let Ok(id) = ConversationId::parse(channel) else { return Ok(None) };
    let row = context.store.conversation(&login.workspace, &id).await?;
    let kind = format!("{}_left", kind_name(row.unwrap_or_default().kind()));
    Ok(Some(object(json!({ "type": kind, "channel": channel, "event_ts": ts::format(event.us) }))))
}

fn ephemeral_frame(login: &Login, event: &Event, ephemeral: &v1::Whispered) -> Object {
    let row = MessageRow {
        us: event.us,
        sender: ephemeral.sender.clone(),
        kind: MessageKind::Plain.into(),
        content: ephemeral.content.clone(),
        thread_us: ephemeral.thread_us,
        ..MessageRow::default()
    };
    let mut frame = message(&login.workspace, &ephemeral.channel, &row);
    frame.extend(object(json!({
        "channel": ephemeral.channel,
        "is_ephemeral": true,
        "event_ts": ts::format(event.us),
    })));
    frame
}

async fn marked_frame(
    context: &Context,
    login: &Login,
    marked: &v1::Marked,
) -> Result<Option<Object>, StoreError> {
    let Ok(channel) = ConversationId::parse(&marked.channel) else { return Ok(None) };
    let Some(VisibleConversation { id, row, .. }) = visibility::visible(context, login, channel).await?
    else {
        return Ok(None);
    };
    let v1::Marked { target_us: us, seq, countable, broadcast, .. } = *marked;
    let log = Context::conversation(&login.workspace, &id);
    let mark = v1::MarkRow { us, seq, countable, broadcast };
    let unread = crate::unread::count_for(&*context.store, &log, &login.user, mark).await?;
    Ok(Some(object(json!({
        "type": format!("{}_marked", kind_name(row.kind())),
        "channel": id.as_str(),
        "ts": ts::format(marked.target_us),
        "unread_count": unread,
        "unread_count_display": unread,
    }))))
}

/// Returns the frame for a new conversation. Only public conversations are announced, and never to guests. Imported
/// ones are not announced.
fn created_frame(login: &Login, event: &Event, added: &v1::ConversationAdded) -> Option<Object> {
    let public = added.kind() == ConversationKind::Public;
    let is_news = public && login.actor().may(InWorkspace::Explore).is_ok() && added.created_us == 0;
    is_news.then(|| {
        object(json!({
            "type": "channel_created",
            "channel": {
                "id": added.channel,
                "name": added.name,
                "name_normalized": added.name,
                "created": event.us / 1_000_000,
                "creator": added.creator,
                "is_channel": true,
                "is_shared": false,
                "is_org_shared": false,
                "context_team_id": login.workspace.as_str(),
            },
            "event_ts": ts::format(event.us),
        }))
    })
}

async fn renamed_frame(
    context: &Context,
    login: &Login,
    event: &Event,
    renamed: &v1::ConversationRenamed,
) -> Result<Option<Object>, StoreError> {
    let Ok(channel) = ConversationId::parse(&renamed.channel) else { return Ok(None) };
    let Some(VisibleConversation { id, row, .. }) = visibility::visible(context, login, channel).await?
    else {
        return Ok(None);
    };
    Ok((row.kind() == ConversationKind::Public)
        .then(|| rename_frame("channel_rename", &id, &row, &renamed.name, event)))
}

/// Returns the `group_rename` frame if this event of a conversation's log renames a private channel. The workspace log
/// cannot announce the rename, because it hides private channels from all users.
pub async fn group_rename(
    context: &Context,
    login: &Login,
    id: &ConversationId,
    event: &Event,
) -> Result<Option<Object>, StoreError> {
    if event.past {
        return Ok(None);
    }
    let Some(Body::Renamed(renamed)) = &event.body else { return Ok(None) };
    let row = context.store.conversation(&login.workspace, id).await?;
    let private = row.filter(|row| row.kind() == ConversationKind::Private);
    Ok(private.map(|row| rename_frame("group_rename", id, &row, &renamed.name, event)))
}

fn rename_frame(
    event_type: &str,
    id: &ConversationId,
    row: &ConversationRow,
    name: &str,
    event: &Event,
) -> Object {
    object(json!({
        "type": event_type,
        "channel": {
            "id": id.as_str(),
            "name": name,
            "name_normalized": name,
            "created": row.created_us / 1_000_000,
            "is_channel": !id.as_str().starts_with('G'),
            "is_group": id.as_str().starts_with('G'),
            "is_mpim": false,
        },
        "event_ts": ts::format(event.us),
    }))
}

fn user_added(context: &Context, login: &Login, event: &Event, added: &v1::UserAdded) -> Vec<Object> {
    let Ok(id) = UserId::parse(&added.user) else { return Vec::new() };
    let row = actors_model::workspace_log::profile::new_row(added, event.us);
    let user = json::user(&login.workspace, &id, &row, viewer(context, login));
    let joined = object(json!({ "type": "team_join", "user": user, "event_ts": ts::format(event.us) }));
    [joined].into_iter().chain(bot("bot_added", &row)).collect()
}

async fn user_changed(
    context: &Context,
    login: &Login,
    event: &Event,
    changed: &v1::UserChanged,
) -> Result<Vec<Object>, StoreError> {
    let Ok(id) = UserId::parse(&changed.user) else { return Ok(Vec::new()) };
    let Some(row) = context.store.user(&login.workspace, &id).await? else { return Ok(Vec::new()) };
    let row = context.public_url(&login.workspace).user(&row);
    let user = json::user(&login.workspace, &id, &row, viewer(context, login));
    let changed = object(json!({
        "type": "user_change",
        "user": user,
        "cache_ts": event.us / 1_000_000,
        "event_ts": ts::format(event.us),
    }));
    Ok([changed].into_iter().chain(bot("bot_changed", &row)).collect())
}

/// Returns the bot variant of a user event, for clients that track bots separately.
fn bot(event_type: &str, row: &UserRow) -> Option<Object> {
    let bot = json!({ "id": row.bot_id, "app_id": login::app_id(row), "name": json::real_name(row) });
    row.bot.then(|| object(json!({ "type": event_type, "bot": bot })))
}

fn viewer(context: &Context, login: &Login) -> Viewer {
    Viewer { email: login.may_see_email(), now_us: context.host.now_us() }
}

/// Returns Slack's name for a conversation kind, as used in event types.
pub fn kind_name(kind: ConversationKind) -> &'static str {
    match kind {
        ConversationKind::Im => "im",
        ConversationKind::Mpim => "mpim",
        ConversationKind::Private => "group",
        _ => "channel",
    }
}
