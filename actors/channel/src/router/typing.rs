//! Routes typing indicators. They are transient: any of them may be lost.

use super::Router;
use crate::peer_protocol::PeerNotice;
use crate::slot::SlotMsg;
use actors_store::LogId;
use parking_lot::Mutex;
use proto::id::UserId;
use proto::ts::Micros;
use std::collections::BTreeMap;

/// Maximum number of entries in [`TypingThreads`]. A full table is emptied, so an indicator that is on its way to a
/// session at that moment names no thread.
const THREADS_MAX: usize = 1024;

/// The thread in which each user has last typed in a conversation. The released messages between the relay, its shards
/// and the sessions name only the conversation and the user, so a session looks the thread up here.
#[derive(Default)]
pub(super) struct TypingThreads(Mutex<BTreeMap<(LogId, UserId), Micros>>);

impl Router {
    /// Reports that a user is typing.
    pub fn typing(&self, log: &LogId, user: UserId) {
        self.typing_in_thread(log, user, 0);
    }

    /// Reports that a user is typing a reply, or with a `thread_us` of 0 a message of the conversation.
    pub fn typing_in_thread(&self, log: &LogId, user: UserId, thread_us: Micros) {
        if let Some(owner) = self.remote_owner(log) {
            owner.notify_in_thread(&PeerNotice::Typing(log.clone(), user.clone()), thread_us);
        }
        self.typing_in_thread_local(log, user, thread_us);
    }

    /// Reports that a user is typing in a local channel.
    pub fn typing_local(&self, log: &LogId, user: UserId) {
        self.typing_in_thread_local(log, user, 0);
    }

    /// Like [`Self::typing_in_thread`], for a local channel.
    pub fn typing_in_thread_local(&self, log: &LogId, user: UserId, thread_us: Micros) {
        self.set_typing_thread(log, &user, thread_us);
        self.notify_slot(log, |log| SlotMsg::Typing(log, user, thread_us));
    }

    /// Records the thread of an indicator. Call it before the indicator goes to this node's relay.
    pub fn set_typing_thread(&self, log: &LogId, user: &UserId, thread_us: Micros) {
        let key = (log.clone(), user.clone());
        let mut threads = self.0.typing_threads.0.lock();
        if thread_us == 0 {
            threads.remove(&key);
            return;
        }
        if threads.len() >= THREADS_MAX {
            threads.clear();
        }
        threads.insert(key, thread_us);
    }

    /// Returns the thread of a user's latest indicator in a conversation, or 0.
    pub fn typing_thread(&self, typist: &(LogId, UserId)) -> Micros {
        self.0.typing_threads.0.lock().get(typist).copied().unwrap_or(0)
    }
}
