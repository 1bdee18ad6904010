//! What a successful call promises, and what an event shows, in the same terms. Pure.

use super::markers;
use super::text;
use super::transport::Call;
use actors_access::auth;
use actors_access::session_key::SessionKey;
use actors_model::privacy;
use actors_store::LogId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{ConversationKind, Event, ItemKind, WorkspaceRole};
use serde_json::Value;

/// Number of a hash's digits in a token's id.
const TOKEN_DIGITS: usize = 16;

/// A statement about a workspace. It is false until an event makes it true.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Statement {
    /// The marker with this number was stored.
    Written(Text, usize),
    MessageDeleted {
        channel: String,
        us: Micros,
    },
    Reacted {
        channel: String,
        us: Micros,
        user: String,
    },
    Member {
        channel: String,
        user: String,
    },
    ChannelCreated(String),
    Private(String),
    Archived(String),
    Active(String),
    Role(String, WorkspaceRole),
    TokenValid(String),
    FileStored(String),
    FileDeleted(String),
}

/// The kinds of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Text {
    Post,
    Edit,
    Description,
    ChannelName,
    Item,
}

/// A statement, and whether it holds afterwards.
pub(super) type Effect = (Statement, bool);

const ROLES: [(&str, WorkspaceRole); 4] = [
    ("guest", WorkspaceRole::Guest),
    ("member", WorkspaceRole::Member),
    ("admin", WorkspaceRole::Admin),
    ("owner", WorkspaceRole::Owner),
];

fn token(hash_or_id: &str) -> Statement {
    Statement::TokenValid(hash_or_id.trim_start_matches("id-").chars().take(TOKEN_DIGITS).collect())
}

fn argument(call: &Call, names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| call.arguments[name].as_str()).map(str::to_owned)
}

/// Returns the channel and the user that a call is about.
pub(super) fn targets(call: &Call, response: &Value) -> (String, String) {
    let channel = response["channel"]
        .as_str()
        .map(str::to_owned)
        .or_else(|| argument(call, &["channel", "channel_id"]));
    let user = argument(call, &["user", "users", "user_id", "user_ids"]);
    (channel.unwrap_or_default(), user.unwrap_or_else(|| call.user.clone()))
}

/// Returns the id of the channel, person or workspace whose deletion a successful call has started.
pub(super) fn deleted(call: &Call) -> Option<String> {
    match call.surface.as_str() {
        _ if call.arguments["dry_run"] == true => None,
        "command:channel.delete" | "admin.conversations.delete" => argument(call, &["channel", "channel_id"]),
        "command:user.erase" => argument(call, &["user"]),
        "command:workspace.delete" => Some(call.workspace.clone()),
        _ => None,
    }
}

/// Returns the effect that a successful response promises. `marker` is one that was made for this call.
pub(super) fn promised(call: &Call, response: &Value, marker: Option<usize>) -> Option<Effect> {
    use Statement::*;
    let (channel, user) = targets(call, response);
    let us =
        argument(call, &["ts", "timestamp", "target_us"]).and_then(|ts| ts.replace('.', "").parse().ok());
    Some(match call.surface.trim_start_matches("command:").trim_start_matches("admin.") {
        "chat.postMessage" | "chat.meMessage" | "frame:post" | "rtm:message" => {
            (Written(Text::Post, marker?), true)
        }
        "chat.update" | "frame:edit" => (Written(Text::Edit, marker?), true),
        "conversations.setTopic" | "conversations.setPurpose" => (Written(Text::Description, marker?), true),
        "conversations.rename" | "channel.rename" => (Written(Text::ChannelName, marker?), true),
        "chat.scheduleMessage" | "reminders.add" | "bookmarks.add" => (Written(Text::Item, marker?), true),
        "chat.delete" | "frame:delete" | "message.delete" => (MessageDeleted { channel, us: us? }, true),
        "reactions.add" | "frame:react" => (Reacted { channel, us: us?, user }, true),
        "reactions.remove" | "frame:unreact" => (Reacted { channel, us: us?, user }, false),
        "conversations.join" | "conversations.invite" | "frame:join" | "channel.join" => {
            (Member { channel, user }, true)
        }
        "conversations.leave" | "conversations.kick" | "frame:leave" | "channel.kick" => {
            (Member { channel, user }, false)
        }
        "conversations.create" | "channel.create" => {
            let id = ["/id", "/channel_id", "/channel/id"].iter().find_map(|at| response.pointer(at));
            (ChannelCreated(text(id?)), true)
        }
        "conversations.convertToPrivate" | "channel.make_private" => (Private(channel), true),
        "conversations.archive" | "channel.archive" => (Archived(channel), true),
        "conversations.unarchive" | "channel.unarchive" => (Archived(channel), false),
        "user.create" => (Active(text(&response["id"])), true),
        "user.reactivate" => (Active(user), true),
        "user.deactivate" | "users.remove" => (Active(user), false),
        "user.role" => (Role(user, ROLES.iter().find(|(name, _)| call.arguments["role"] == *name)?.1), true),
        "token.create" => (token(&text(&response["id"])), true),
        "token.revoke" => (token(&text(&call.arguments["token"])), false),
        "auth.revoke" => (token(&auth::hash(&call.credential)), false),
        "web:signout" => (token(&SessionKey::from_cookie(&call.credential)?.hash()), false),
        "files.upload" => (FileStored(text(&response["file"]["id"])), true),
        "files.delete" | "file.delete" => (FileDeleted(text(&call.arguments["file"])), true),
        _ => return None,
    })
}

/// Returns the effects of an event. Follow-ups have none, because a response does not wait for them.
pub(super) fn shown(log: &LogId, event: &Event) -> Vec<Effect> {
    use Statement::*;
    let Some(body) = &event.body else { return Vec::new() };
    let channel = log.channel.to_string();
    let written = |kind: Text, text: &str| -> Vec<Effect> {
        markers::find(text).map(|number| (Written(kind, number), true)).collect()
    };
    let member = |user: &String| Member { channel: channel.clone(), user: user.clone() };
    let reacted = |us: Micros| Reacted { channel: channel.clone(), us, user: event.sender.clone() };
    let account = |user: &String, is_active: bool, role: WorkspaceRole| -> Vec<Effect> {
        let roles = ROLES.iter().filter(|_| role != WorkspaceRole::Unknown);
        let roles = roles.map(|(_, other)| (Role(user.clone(), *other), *other == role));
        roles.chain([(Active(user.clone()), is_active)]).collect()
    };
    match body {
        Body::Posted(posted) => written(Text::Post, &format!("{:?}", posted.content)),
        Body::Edited(edited) => written(Text::Edit, &format!("{:?}", edited.content)),
        Body::TopicSet(set) => written(Text::Description, &set.topic),
        Body::PurposeSet(set) => written(Text::Description, &set.purpose),
        Body::ConversationRenamed(renamed) => written(Text::ChannelName, &renamed.name),
        Body::Deleted(deleted) => vec![(MessageDeleted { channel, us: deleted.target_us }, true)],
        Body::Reacted(added) => vec![(reacted(added.target_us), true)],
        Body::Unreacted(removed) => vec![(reacted(removed.target_us), false)],
        Body::Created(created) => created.members.iter().map(|user| (member(user), true)).collect(),
        Body::Joined(joined) => vec![(member(&joined.user), true)],
        Body::Left(left) => vec![(member(&left.user), false)],
        Body::Archived(_) => vec![(Archived(channel), true)],
        Body::Unarchived(_) => vec![(Archived(channel), false)],
        Body::ConversationAdded(added) => vec![
            (ChannelCreated(added.channel.clone()), true),
            (Private(added.channel.clone()), added.kind() == ConversationKind::Private),
        ],
        Body::UserAdded(added) if added.admin => account(&added.user, true, WorkspaceRole::Owner),
        Body::UserAdded(added) => account(&added.user, true, WorkspaceRole::Member),
        Body::UserChanged(changed) => {
            let role = if changed.guest { WorkspaceRole::Guest } else { changed.role() };
            account(&changed.user, !changed.deactivated, role)
        }
        Body::TokenIssued(issued) => vec![(token(&issued.hash), true)],
        Body::TokenRevoked(revoked) => vec![(token(&revoked.hash), false)],
        Body::ItemKept(kept) => {
            match (privacy::channel_of_item(&kept.id), kept.item.as_ref().and_then(|item| item.what.as_ref()))
            {
                (Some(channel), _) => vec![(Private(channel.to_string()), true)],
                (None, Some(What::KeptFile(_))) => vec![(FileStored(kept.id.clone()), true)],
                (None, what) => written(Text::Item, &format!("{what:?}")),
            }
        }
        Body::ItemDropped(dropped) if dropped.kind() == ItemKind::File => {
            vec![(FileDeleted(dropped.id.clone()), true)]
        }
        _ => Vec::new(),
    }
}
