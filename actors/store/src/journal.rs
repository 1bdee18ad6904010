//! The interface of a gateway's write-behind journal: posts that were accepted but are not yet in their logs.

use crate::StoreFuture;
use proto::v1::JournalRow;

/// One atomic change to a journal. Additions are applied before removals.
#[derive(Debug, Clone, Default)]
pub struct JournalChange {
    /// New posts, each with a number greater than that of any post in the journal.
    pub add: Vec<(u64, JournalRow)>,
    /// The numbers of posts that are finished.
    pub remove: Vec<u64>,
}

/// Durable local storage for accepted posts.
pub trait Journal: Send + Sync {
    /// Reads all posts, ordered by number.
    fn load(&self) -> StoreFuture<Vec<(u64, JournalRow)>>;
    /// Applies a change and syncs it to disk. After an error, the change may or may not have been applied.
    fn commit(&self, change: JournalChange) -> StoreFuture<()>;
}
