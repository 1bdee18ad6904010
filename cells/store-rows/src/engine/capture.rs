//! The rows of a backup's [capture](actors_store::capture). Shards need one, because they have no common snapshot.
//!
//! The copy of an append is part of the append's change, so it exists only if the append was applied.

use super::rows::Kind;
use super::{Result, RowStore};
use crate::{Change, Entry, Filter, Range};
use actors_store::capture::{self, CaptureStore, CapturedAppend, PAGE_APPENDS, Retention, State};
use actors_store::keys::Key;
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::{Append, LogId, ScanFuture};
use cluster::host::Host;
use prost::Message;
use proto::record::Record;
use proto::ts::Micros;
use proto::v1::LogRow;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// An append can commit its copy after its capture was removed. Each node looks for such rows this often.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Message)]
struct RetentionRecord {
    #[prost(uint64, tag = 1)]
    round: u64,
    #[prost(uint64, tag = 2)]
    views_before_us: Micros,
    #[prost(uint32, tag = 3)]
    first_bucket: u32,
}

impl Record for RetentionRecord {
    const KIND: u8 = 135;
}

fn append_key(id: u64, log: &LogId, tail: u64) -> Key {
    Kind::CapturedAppend.all().u64(id).and_log(log).u64(tail)
}

fn capture_of(entry: &Entry) -> Option<u64> {
    entry.key.get(1..)?.first_chunk().copied().map(u64::from_be_bytes)
}

impl RowStore {
    /// Makes this store take part in captures, and removes what is left of earlier ones. Never returns.
    #[cluster::boxed]
    pub async fn watch_captures(self) {
        let sweep = async {
            loop {
                self.rows.host().sleep(SWEEP_INTERVAL).await;
                if !self.is_capturing.load(Relaxed)
                    && let Err(error) = self.remove_ended_captures().await
                {
                    tracing::debug!(%error, "cannot look for the rows of an earlier backup; will retry");
                }
            }
        };
        futures::future::join(capture::watch(&self), sweep).await;
    }

    /// Adds the copy of an append to its change, if a capture is running.
    pub(super) async fn add_captured(&self, change: &mut Change, append: &Append) -> Result<()> {
        if let Some((id, round)) = capture::running(self).await? {
            change.put(&append_key(id, &append.log, append.tail), &CapturedAppend::new(round, append));
        }
        Ok(())
    }

    /// Drops old events, and records that.
    #[cluster::boxed]
    pub(super) async fn drop_buckets_captured(
        self,
        log: LogId,
        before_us: Micros,
        keep: usize,
    ) -> Result<usize> {
        let dropped = self.drop_buckets(&log, before_us, keep).await?;
        if dropped > 0 {
            self.capture_retention(&log, 0).await?;
        }
        Ok(dropped)
    }

    /// Drops old messages. It records that first, because a backup may read a part of the result.
    #[cluster::boxed]
    pub(super) async fn drop_messages_captured(self, log: LogId, before_us: Micros) -> Result<usize> {
        self.capture_retention(&log, before_us).await?;
        self.drop_messages(&log, before_us).await
    }

    #[cluster::boxed]
    async fn capture_retention(&self, log: &LogId, views_before_us: Micros) -> Result<()> {
        let Some((id, round)) = capture::running(self).await? else { return Ok(()) };

        let buckets = self.all_buckets(log).await?;
        let first_bucket = buckets.iter().take_while(|bucket| bucket.dropped).count() as u32;
        let record = RetentionRecord { round, views_before_us, first_bucket };

        let mut change = Change::default();
        change.put(&Kind::CapturedRetention.all().u64(id).and_log(log).raw(&record.encode_to_vec()), &record);
        self.rows.write(change).await.map(drop)
    }

    async fn remove_ended_captures(&self) -> Result<()> {
        for kind in [Kind::CapturedAppend, Kind::CapturedRetention] {
            let mut rest = Range::prefixed(&kind.all());
            while let Some((found, _)) = self.next_step(&mut rest).await? {
                // The state is read after the rows, so it names any running capture that wrote one of them.
                let running = self.capture_state().await?.running_id();

                let mut change = Change::default();
                for entry in found.iter().filter(|entry| capture_of(entry) != running) {
                    change.delete(Range::single(&entry.to_key()));
                }
                self.rows.write(change).await?;
            }
        }
        Ok(())
    }

    #[cluster::boxed]
    async fn read_retention(&self, id: u64, last_round: u64) -> Result<Vec<Retention>> {
        let prefix = Kind::CapturedRetention.all().u64(id);
        let mut rest = Range::prefixed(&prefix);
        let mut all = Vec::new();
        while let Some((found, _)) = self.next_step(&mut rest).await? {
            for entry in found {
                let RetentionRecord { round, views_before_us, first_bucket } = entry.open()?;
                if round <= last_round {
                    all.push(Retention::new(
                        entry.name(&prefix, |rest| rest.log())?,
                        views_before_us,
                        first_bucket,
                    ));
                }
            }
        }
        Ok(all)
    }
}

impl CaptureStore for RowStore {
    fn host(&self) -> &Host {
        self.rows.host()
    }

    fn is_capturing(&self) -> &AtomicBool {
        &self.is_capturing
    }

    fn capture_state(&self) -> ScanFuture<'_, State> {
        Box::pin(async { Ok(self.get(&Kind::Capture.all()).await?.unwrap_or_default()) })
    }

    fn update_capture<'a>(&'a self, next: capture::Update<'a>) -> ScanFuture<'a, Option<State>> {
        Box::pin(self.clone().update(Kind::Capture.all(), |state: &mut State| state.update(next)))
    }

    fn remove_captured(&self, _id: u64) -> ScanFuture<'_, ()> {
        Box::pin(self.remove_ended_captures())
    }

    fn captured_appends(
        &self,
        id: u64,
        log: &LogId,
        first: u64,
        end: u64,
    ) -> ScanFuture<'_, Vec<CapturedAppend>> {
        let [low, high] = [first, end].map(|tail| append_key(id, log, tail).bytes().to_vec());
        Box::pin(async {
            let range = Range::between(low, high).limit(PAGE_APPENDS);
            let [found] = self.fetch_filtered([range], Filter::up_to_bytes(LOG_PAGE_BYTES)).await?;
            found.iter().map(Entry::open).collect()
        })
    }

    fn captured_retention(&self, id: u64, last_round: u64) -> ScanFuture<'_, Vec<Retention>> {
        self.read_retention(id, last_round)
    }

    fn event_rows(&self, log: &LogId, seqs: Vec<u64>) -> ScanFuture<'_, Vec<Option<LogRow>>> {
        self.get_each(seqs.into_iter().map(|seq| Kind::Event.of(log).u64(seq)))
    }

    fn log_page(&self, after: Option<LogId>, limit: usize) -> ScanFuture<'_, Vec<LogId>> {
        let prefix = Kind::Head.all();
        let range = Range::prefixed(&prefix).after(after.map(|log| Kind::Head.of(&log)).as_ref());
        self.scan(range.limit(limit), move |found| {
            found.iter().map(|entry| entry.name(&prefix, |rest| rest.log())).collect()
        })
    }
}
