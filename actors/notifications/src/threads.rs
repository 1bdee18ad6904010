//! Thread subscriptions and read positions.
//!
//! A thread's author and the users who reply follow it without a stored item. An item records that a user follows a
//! thread explicitly, or has left it. A user who replies after leaving follows it again.

use super::logs;
use actors_context::Context;
use actors_store::{LogId, MessageRange, StoreError, message_pages};
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{ItemKind, MessageRow, ThreadStep};
use std::collections::BTreeSet;

/// The value of a user who follows a thread. That of a user who has left is their number of replies at that time.
const FOLLOWING: &str = "true";
/// Number of subscriptions per read. A read continues into other threads' items.
const PAGE: usize = 32;
/// Number of later replies in which a user's own is looked for.
const LATER_REPLIES_MAX: usize = 100;

fn prefix(kind: &str, log: &LogId, thread_us: Micros) -> String {
    format!("{kind}:{}:{thread_us}:", log.channel)
}

fn replies_by(parent: &MessageRow, user: &UserId) -> u32 {
    parent.reply_users.iter().find(|replier| replier.user == user.as_str()).map_or(0, |replier| replier.count)
}

/// Records that a user follows, has left or has read a thread of a conversation's log.
pub async fn record(
    context: &Context,
    log: &LogId,
    parent: &MessageRow,
    user: &UserId,
    step: ThreadStep,
    read_us: Micros,
) -> Result<(), Refusal> {
    let threads = logs::threads(&log.workspace);
    let id = |kind: &str| format!("{}{user}", prefix(kind, log, parent.us));
    if step == ThreadStep::Read || read_us > parent.us {
        logs::set(context, &threads, &id("read"), read_us.to_string()).await?;
    }
    let value = match step {
        ThreadStep::Followed => FOLLOWING.to_owned(),
        ThreadStep::Left => replies_by(parent, user).to_string(),
        ThreadStep::Read | ThreadStep::Unknown => return Ok(()),
    };
    logs::set(context, &threads, &id("follow"), value).await
}

/// Returns the users who follow a thread. Some may have left the conversation.
pub async fn followers(
    context: &Context,
    log: &LogId,
    thread_us: Micros,
) -> Result<BTreeSet<UserId>, StoreError> {
    let parent = context.store.message(log, thread_us).await?.unwrap_or_default();
    let mut users: BTreeSet<UserId> = UserId::parse(&parent.sender).into_iter().collect();
    users.extend(parent.reply_users.iter().filter_map(|replier| UserId::parse(&replier.user).ok()));
    let (threads, prefix) = (logs::threads(&log.workspace), prefix("follow", log, thread_us));
    let mut after = prefix.clone();
    loop {
        let page = context.store.items(&threads, ItemKind::Preference, Some(after.clone()), PAGE).await?;
        let is_last = !page.more || page.rows.is_empty();
        for (id, item) in page.rows {
            let Some(Ok(user)) = id.strip_prefix(&prefix).map(UserId::parse) else { return Ok(users) };
            match logs::value_of(item).and_then(|value| value.parse::<u32>().ok()) {
                Some(replies) if replies_by(&parent, &user) <= replies => users.remove(&user),
                _ => users.insert(user),
            };
            after = id;
        }
        if is_last {
            return Ok(users);
        }
    }
}

/// Returns whether a user has marked a reply as read in its thread, or has replied after it.
pub(super) async fn has_read(
    context: &Context,
    log: &LogId,
    reply: &MessageRow,
    user: &UserId,
) -> Result<bool, StoreError> {
    let id = format!("{}{user}", prefix("read", log, reply.thread_us));
    if logs::number(context, &logs::threads(&log.workspace), &id).await? >= reply.us {
        return Ok(true);
    }
    let (from_us, to_us) = (reply.us + 1, Micros::MAX);
    let range = MessageRange { from_us, to_us, newest_first: true, limit: LATER_REPLIES_MAX };
    let is_own = |row: MessageRow| row.sender == user.as_str();
    Ok(message_pages::map(&*context.store, log, reply.thread_us, range, is_own).await?.contains(&true))
}
