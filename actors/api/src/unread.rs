//! A conversation's unread count and latest message, as fields of its JSON object.

use crate::Call;
use actors_conversations::unread;
use actors_slack::failure::Failure;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::json::{self, Object};
use actors_store::{LogId, MessageRange};
use proto::ts::Micros;
use proto::v1::{ConversationKind, MarkRow, MessageRow};
use serde_json::json;

/// Returns the caller's unread count in a conversation, given their read mark there.
pub(crate) async fn count_fields(
    call: &Call,
    log: &LogId,
    mark: Option<&MarkRow>,
) -> Result<Object, Failure> {
    let store = &*call.context.store;
    let joined_seq = store.member(log, call.user()).await?.map_or(0, |member| member.seq);
    // A mark from an earlier membership does not count.
    let mark = match mark.filter(|mark| mark.seq >= joined_seq) {
        Some(mark) => *mark,
        None => unread::mark_at_join(store, log, joined_seq).await?,
    };
    let unread = unread::count_for(store, log, call.user(), mark).await?;
    Ok(json::object(json!({ "unread_count": unread, "unread_count_display": unread })))
}

/// Returns a conversation's newest message.
pub(crate) async fn latest_message(call: &Call, log: &LogId) -> Result<Option<MessageRow>, Failure> {
    let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: 1 };
    Ok(call.context.store.messages(log, range).await?.pop())
}

/// Returns the fields that Slack adds for a one-to-one conversation, and none for other kinds. `latest` is a message,
/// so it needs the scope for reading messages.
pub(crate) async fn direct_fields(
    call: &Call,
    conversation: &VisibleConversation,
    mark: Option<&MarkRow>,
) -> Result<Object, Failure> {
    if conversation.row.kind() != ConversationKind::Im {
        return Ok(Object::new());
    }
    let log = call.log(&conversation.id);
    let mut fields = count_fields(call, &log, mark).await?;
    if call.has("im:history") {
        let latest = latest_message(call, &log).await?;
        let form = call.stored_json();
        let channel = conversation.id.as_str();
        let latest = latest.map(|row| call.message_json(form, channel, &row));
        fields.insert("latest".into(), latest.into());
    }
    Ok(fields)
}
