//! A conversation's cache of messages and reactions.

use crate::aggregate::LoadedRow;
use crate::row_cache::RowCache;
use prost::Message;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::MessageRow;
use std::sync::Arc;

/// Maximum size of the cached messages, in bytes.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The result of a cache lookup for a message.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum MessageLookup {
    /// The message is cached.
    Row(Arc<MessageRow>),
    /// The message is known not to exist.
    Absent,
    /// The message must be read from the store.
    Unknown,
}

/// The latest replies of a thread, used to find the second to last. Valid until the thread changes.
#[derive(Debug)]
struct PreviousReply {
    parent_us: Micros,
    touched: u64,
    replies: Vec<Micros>,
}

/// The key of a reaction: message time, emoji name and user.
type ReactionKey = (Micros, String, UserId);

/// A cached message.
#[derive(Debug)]
enum CachedMessage {
    Decoded(Arc<MessageRow>),
    /// A message as it was posted. Most are never looked up, and the encoding takes a fifth of the memory.
    Encoded(Box<[u8]>),
}

impl CachedMessage {
    fn bytes(&self) -> usize {
        match self {
            Self::Decoded(row) => size_of::<MessageRow>() + row.encoded_len(),
            Self::Encoded(bytes) => bytes.len(),
        }
    }
    fn row(&self) -> Arc<MessageRow> {
        match self {
            Self::Decoded(row) => row.clone(),
            Self::Encoded(bytes) => {
                Arc::new(MessageRow::decode(&**bytes).expect("the cache encoded this row"))
            }
        }
    }
}

/// The cached rows. `None` records that a message does not exist.
#[derive(Debug)]
pub(super) struct MessageCache {
    messages: RowCache<Micros, Option<CachedMessage>>,
    reactions: RowCache<ReactionKey, bool>,
    previous: Option<PreviousReply>,
}

impl MessageCache {
    /// Creates a cache for `max` messages and `max` reactions. Rows that are not yet durable do not count toward the
    /// limit.
    pub(super) fn new(max: usize) -> Self {
        let size = |cached: &Option<CachedMessage>| cached.as_ref().map_or(0, CachedMessage::bytes);
        let messages = RowCache::with_bytes_max(max, MESSAGE_BYTES_MAX, size);
        Self { messages, reactions: RowCache::new(max), previous: None }
    }
    pub(super) fn memory_bytes(&self) -> usize {
        self.messages.memory_bytes() + self.reactions.memory_bytes()
    }
    pub(super) fn get(&self, us: Micros) -> Option<Arc<MessageRow>> {
        self.messages.get(&us)?.as_ref().map(CachedMessage::row)
    }
    pub(super) fn find(&self, us: Micros) -> MessageLookup {
        match self.messages.get(&us) {
            None => MessageLookup::Unknown,
            Some(None) => MessageLookup::Absent,
            Some(Some(cached)) => MessageLookup::Row(cached.row()),
        }
    }
    /// Caches a message as changed by the event with seq `touched`.
    pub(super) fn put(&mut self, row: MessageRow, touched: u64) -> Arc<MessageRow> {
        let row = Arc::new(row);
        self.messages.put(row.us, Some(CachedMessage::Decoded(row.clone())), touched);
        row
    }
    /// Like [`Self::put`], for a message that has just been posted.
    pub(super) fn put_new(&mut self, row: MessageRow, touched: u64) -> Arc<MessageRow> {
        self.messages.put(row.us, Some(CachedMessage::Encoded(row.encode_to_vec().into())), touched);
        Arc::new(row)
    }
    /// Records that the event with seq `touched` deleted a message.
    pub(super) fn remove(&mut self, us: Micros, touched: u64) {
        self.messages.put(us, None, touched);
        self.reactions.remove_if(|key| key.0 == us);
    }
    pub(super) fn touched(&self, us: Micros) -> u64 {
        self.messages.touched(&us)
    }
    /// Returns whether the user has this reaction on the message, or `None` if that must be read from the store.
    pub(super) fn reacted(&self, us: Micros, name: &str, user: &UserId) -> Option<bool> {
        self.reactions.get(&(us, name.to_owned(), user.clone())).copied()
    }
    pub(super) fn react(&mut self, us: Micros, name: &str, user: &UserId, is: bool, touched: u64) {
        self.reactions.put((us, name.to_owned(), user.clone()), is, touched);
    }
    /// Returns a thread's newest reply before `us`, or 0 if there is none. Returns `None` unless the replies were
    /// loaded and are still valid.
    pub(super) fn reply_before(&self, parent_us: Micros, us: Micros) -> Option<Micros> {
        let previous = self.previous.as_ref()?;
        let valid = previous.parent_us == parent_us && previous.touched == self.touched(parent_us);
        valid.then(|| previous.replies.iter().copied().filter(|reply| *reply < us).max().unwrap_or(0))
    }
    pub(super) fn loaded(&mut self, loaded: LoadedRow) {
        match loaded {
            LoadedRow::Message(us, row) => {
                if self.previous.as_ref().is_some_and(|previous| previous.parent_us == us) {
                    // The parent was evicted in the meantime, so changes to its thread can no longer be detected.
                    self.previous = None;
                }
                self.messages.load(us, row.map(|row| CachedMessage::Decoded(Arc::new(*row))));
            }
            LoadedRow::Reaction(us, name, user, is) => self.reactions.load((us, name, user), is),
            LoadedRow::LastReplies(parent_us, touched, replies) => {
                self.previous = Some(PreviousReply { parent_us, touched, replies });
            }
            LoadedRow::Keys(..)
            | LoadedRow::Conversation(_)
            | LoadedRow::Token(..)
            | LoadedRow::Item(..)
            | LoadedRow::Due(_) => {}
        }
    }
    /// Records that all events up to `seq` are durable.
    pub(super) fn durable(&mut self, seq: u64) {
        self.messages.durable(seq);
        self.reactions.durable(seq);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_and_reactions_both_count_as_memory() {
        let mut cache = MessageCache::new(9);
        cache.put(MessageRow { us: 1, ..MessageRow::default() }, 1);
        let with_message = cache.memory_bytes();
        assert!(with_message >= size_of::<MessageRow>());
        cache.react(1, "tada", &UserId::parse("UANN").unwrap(), true, 2);
        assert!(cache.memory_bytes() > with_message);
    }
}
