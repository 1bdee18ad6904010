//! The sessions that a thread's open streams imply.
//!
//! A thread's stored sessions go when its parent is deleted, or when a person who wrote in it is erased. Its agents
//! may still be writing, and users must still be able to stop them.

use super::thread::{AgentThread, Look, Part, Session, SessionStatus, StoredPart};
use super::{session, view};
use crate::Call;
use actors_slack::failure::Failure;
use actors_store::{MessageRange, message_pages};
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::MessageKind;
use std::collections::BTreeMap;

/// Returns a session for each agent that has an open stream in the thread, and that users can stop.
#[cluster::boxed]
pub(super) async fn sessions(
    call: &Call,
    thread: &AgentThread,
) -> Result<BTreeMap<UserId, Session>, Failure> {
    let log = call.log(&thread.channel);
    let limit = session::STOPPED_REPLIES_MAX;
    let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit };
    let open = message_pages::map(&*call.context.store, &log, thread.us, range, |row| {
        let sender = UserId::parse(&row.sender).ok()?;
        row.content?.streaming.then_some((sender, row.us))
    });
    // The newest stream of each sender is inserted last, and remains.
    let newest: BTreeMap<UserId, Micros> = open.await?.into_iter().flatten().rev().collect();

    let parent = call.context.store.message(&log, thread.us).await?;
    let is_deleted = parent.is_some_and(|row| row.kind() == MessageKind::Tombstone);
    let mut sessions = BTreeMap::new();
    for (bot, stream_us) in newest {
        // An app without a view is an agent if it has set a session, which a deleted parent no longer shows.
        let is_agent = is_deleted || view::read(&call.context, call.workspace(), &bot).await?.is_some();
        if is_agent && session::can_stop(call, &bot).await? {
            let is_lost = thread.has_lost(call, bot.as_str()).await?;
            let status = if is_lost { SessionStatus::Active } else { SessionStatus::Processing };
            let expires = session::expiry(call);
            sessions
                .insert(bot, Session { status, expires, can_stop: true, stream_us, look: Look::default() });
        }
    }
    Ok(sessions)
}

/// Returns [`sessions`] as the parts of the thread's state.
pub(super) async fn parts(call: &Call, thread: &AgentThread) -> Result<Vec<StoredPart>, Failure> {
    let part = |(bot, session): (UserId, Session)| StoredPart {
        user: bot.to_string(),
        us: session.stream_us,
        part: Part::Session(session),
    };
    Ok(sessions(call, thread).await?.into_iter().map(part).collect())
}
