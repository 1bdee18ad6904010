//! Reads the idempotency keys that waiting commands need, as part of a [lookup](super::lookups).

use super::ActiveChannel;
use super::dedup::BUCKETS_MAX;
use actors_model::command::Command;
use actors_store::{KeyRecord, LogId, Store, StoreError};
use cluster::host::FaultPoint;
use futures::future::try_join_all;
use proto::key::KeyError;
use proto::v1::BucketRow;
use std::collections::BTreeSet;

/// Maximum number of buckets in one lookup.
const READS_MAX: usize = 4;

/// The reads of one lookup.
#[derive(Default)]
pub(super) struct WantedKeys {
    buckets: BTreeSet<u32>,
    needs_directory: bool,
    /// The log's durable seq before the reads.
    durable: u64,
}

/// Their results.
pub(super) struct FoundKeys {
    buckets: Vec<(u32, Vec<KeyRecord>)>,
    directory: Option<Vec<(u32, BucketRow)>>,
    /// The keys are complete up to this seq.
    read_to: u64,
}

impl WantedKeys {
    pub(super) async fn read(self, store: &dyn Store, log: &LogId) -> Result<FoundKeys, StoreError> {
        let directory =
            if self.needs_directory { Some(store.directory(log, BUCKETS_MAX).await?) } else { None };
        let reads: Vec<_> = self.buckets.iter().map(|bucket| store.keys(log, *bucket)).collect();
        let buckets = self.buckets.into_iter().zip(try_join_all(reads).await?).collect();
        Ok(FoundKeys { buckets, directory, read_to: self.durable })
    }
}

impl ActiveChannel {
    /// Checks the format and the age of a command's key.
    pub(super) fn check_key(&self, command: &Command) -> Result<(), KeyError> {
        // A clock that has jumped ahead makes every key look too old, also that of a post which was already accepted.
        // The trusted time would not do: it is 0 until the node has read the store, and would admit a key of any age.
        let check = |now| proto::key::check(&command.key, now);
        check(self.args.host().now_us()).or_else(|_| check(self.args.router.clock().estimate_us()))
    }

    /// Returns the bucket whose keys a command must wait for. A command that will be refused anyway waits for none.
    pub(super) fn unread_bucket(&self, command: &Command) -> Option<u32> {
        let bucket = self.hot.as_ref()?.log.unread_bucket(command, self.args.host().now_us())?;
        (self.stalled.is_none() && self.check_key(command).is_ok()).then_some(bucket)
    }

    /// Forgets the full records of older durable keys, unless a read is in flight, whose result would lack them.
    pub(super) fn forget_old_keys(&mut self) {
        if !self.lookups.is_reading()
            && let Some(hot) = &mut self.hot
        {
            let durable = hot.log.durable();
            hot.log.window.forget_old_records(durable);
        }
    }

    /// Returns the reads for the first waiting commands.
    pub(super) fn wanted_keys(&self) -> WantedKeys {
        let Some(hot) = &self.hot else { return WantedKeys::default() };
        let mut wanted = WantedKeys { durable: hot.log.durable(), ..WantedKeys::default() };
        for bucket in self.lookups.waiting.iter().filter_map(|(command, _)| self.unread_bucket(command)) {
            if hot.log.window.needs_directory(bucket) {
                wanted.needs_directory = true;
            } else if wanted.buckets.len() < READS_MAX {
                wanted.buckets.insert(bucket);
            }
        }
        wanted
    }

    /// Adds the keys to the window. Their full records are kept only if a waiting command may be a retry.
    pub(super) fn add_keys(&mut self, found: FoundKeys) {
        let now = self.args.host().now_us();
        let Some(hot) = &mut self.hot else { return };
        if let Some(directory) = found.directory {
            hot.log.window.insert_directory(directory);
        }
        // A lookup reaches an older bucket only after the newer ones.
        for (bucket, mut keys) in found.buckets.into_iter().rev() {
            metrics::counter!("waggle_key_reads_total").increment(1);
            self.args.host().fault(FaultPoint::OldKeysRead);
            // A later key is this owner's, which the window has, or another owner's, which the fence will reveal.
            keys.retain(|seen| seen.seq <= found.read_to);
            hot.log.window.insert_hashes(bucket, &keys);
            let mut commands = self.lookups.waiting.iter().map(|(command, _)| command);
            if commands.any(|command| hot.log.unread_bucket(command, now) == Some(bucket)) {
                hot.log.window.insert_records(bucket, keys, found.read_to);
            }
        }
    }
}
