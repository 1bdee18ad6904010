//! Records that the follow-ups of a log are complete. A position identifies its head, so a head cannot change, and
//! the record is a plain row beside it. Only a new owner's scan of the active logs reads that row.

use super::rows::{Writes, all};
use super::{CassandraStore, Result, keys};
use crate::statement::{ReadMode, Table};
use actors_store::{LogId, StoreFuture};
use proto::id::ChannelId;
use proto::v1::Head;

/// The `progress` row with the last head whose follow-ups are known to be complete.
const FOLLOWED: &str = "followed";

impl CassandraStore {
    /// Implements [`actors_store::Store::record_followed`].
    #[cluster::boxed]
    pub(super) async fn write_followed(self, heads: Vec<(LogId, Head)>) -> Result<usize> {
        let reads = heads.iter().map(|(log, _)| self.settle(log, ReadMode::Quorum)).collect();
        let stored = all(reads).await?;

        let mut writes = Writes::default();
        let mut recorded = 0;
        for ((log, head), stored) in heads.into_iter().zip(stored) {
            if let Some(stored) = stored.filter(|stored| stored.head == head) {
                let partition = keys::whole_log(Table::Progress, &log);
                writes.put(partition, keys::text(FOLLOWED), stored.position(), &head);
                recorded += 1;
            }
        }
        self.write(writes).await?;
        Ok(recorded)
    }

    /// Returns a log's settled head, with `followed` at its tail if that is recorded.
    pub(super) fn head_with_followed(&self, log: &LogId) -> StoreFuture<Option<Head>> {
        let store = self.clone();
        let log = log.clone();
        Box::pin(async move {
            let Some(settled) = store.settle(&log, ReadMode::Quorum).await? else { return Ok(None) };
            let mut head = settled.head;
            // No owner records the follow-ups of a user's log, because a takeover does not repeat them.
            if head.followed < head.tail && !matches!(log.channel, ChannelId::User(_)) {
                let recorded =
                    store.record::<Head>(keys::whole_log(Table::Progress, &log), keys::text(FOLLOWED));
                if recorded.await?.as_ref() == Some(&head) {
                    head.followed = head.tail;
                }
            }
            Ok(Some(head))
        })
    }
}
