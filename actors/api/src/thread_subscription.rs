//! What a client needs when it opens a thread: whether the caller follows it, and where its unread replies start.

use crate::Call;
use actors_notifications::inbox::Inbox;
use actors_notifications::threads;
use actors_store::StoreError;
use proto::id::ConversationId;
use proto::ts::{self, Micros};
use proto::v1::MessageRow;
use serde::Serialize;

/// The caller's relation to a thread. The caller must be allowed to read its conversation.
#[derive(Serialize)]
pub struct Subscription {
    following: bool,
    /// The read position, if the thread has unread replies.
    unread_after: Option<String>,
}

impl Subscription {
    /// Reads it for the thread of this message.
    #[cluster::boxed]
    pub(crate) async fn of_parent(
        call: &Call,
        channel: &ConversationId,
        parent: &MessageRow,
    ) -> Result<Self, StoreError> {
        let followers = threads::followers_of(&call.context, &call.log(channel), parent.us, parent).await?;
        let mut subscription = Self { following: followers.contains(call.user()), unread_after: None };
        if parent.reply_count > 0 {
            subscription.unread_after = unread_after(call, channel, parent.us).await?;
        }
        Ok(subscription)
    }

    /// Reads it for the thread with this time. The read position needs the caller's inbox, so it is optional.
    pub async fn read(
        call: &Call,
        channel: &ConversationId,
        thread_us: Micros,
        with_unread: bool,
    ) -> Result<Self, StoreError> {
        let followers = threads::followers(&call.context, &call.log(channel), thread_us).await?;
        let mut subscription = Self { following: followers.contains(call.user()), unread_after: None };
        if with_unread {
            subscription.unread_after = unread_after(call, channel, thread_us).await?;
        }
        Ok(subscription)
    }
}

async fn unread_after(
    call: &Call,
    channel: &ConversationId,
    thread_us: Micros,
) -> Result<Option<String>, StoreError> {
    let mut inbox = Inbox::open_cached(&call.context, &call.me.login).await?;
    let news = inbox.threads_with_news();
    let Some(reference) =
        news.iter().find(|one| one.channel == channel.as_str() && one.target_us == thread_us)
    else {
        return Ok(None);
    };

    let unread = inbox.thread(reference).await?.filter(|thread| thread.unread > 0);
    Ok(unread.map(|thread| ts::format(thread.read_us)))
}
