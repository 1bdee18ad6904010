//! Brings a copy of a database, whose rows were read at different times, to one moment.
//!
//! It repeats the [captured](Capture) appends up to a cut. A log that cannot be continued, because a node has missed
//! the capture or replication has replaced the log, is copied again. Its rows are then newer, so a further cut follows.

use super::staging::CONCURRENT_LOGS;
use super::work_folder::WorkFolder;
use actors_store::bulk::{Bucket, Row};
use actors_store::capture::{Capture, CaptureStore, Cut};
use actors_store::{Appended, LogId, Store, fence, replica};
use anyhow::{Context, Result, bail, ensure};
use cells_store_redb::RedbStore;
use cluster::host::Host;
use cluster::ownership::claims::{Claim, Claims, SLOTS_PER_PARTITION};
use cluster::ownership::slots::Slot;
use futures::future::{BoxFuture, try_join_all};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use proto::ts::Micros;
use proto::v1::Head;
use std::{collections::BTreeMap, time::Duration};

/// Maximum number of cuts that are tried.
const CUTS_MAX: usize = 8;
/// The number of logs whose heads are compared at a time.
const PAGE_LOGS: usize = 256;
/// Maximum number of attempts at a read of the database. The delay between them grows by one step each time.
const ATTEMPTS_MAX: u32 = 6;
const BACKOFF_STEP: Duration = Duration::from_millis(500);

/// Repeats a step that fails, so that one timeout does not end a long backup.
pub(super) async fn retry<'a, T, E>(
    host: &Host,
    step: impl Fn() -> BoxFuture<'a, Result<T, E>>,
) -> Result<T, E> {
    for attempt in 1..ATTEMPTS_MAX {
        if let Ok(done) = step().await {
            return Ok(done);
        }
        host.sleep(BACKOFF_STEP * attempt).await;
    }
    step().await
}

/// Returns the row that marks a log for another copy: a head without events, which no real log has.
pub(super) fn incomplete_log() -> Row {
    Row::Buckets(vec![Bucket { first_seq: 1, first_us: 0, dropped: false, head: Head::default() }])
}

pub(super) struct CatchUp<'a> {
    pub(super) host: &'a Host,
    pub(super) source: &'a dyn CaptureStore,
    pub(super) capture: &'a Capture,
    pub(super) copy: &'a RedbStore,
    pub(super) folder: &'a WorkFolder,
}

impl CatchUp<'_> {
    /// Brings the copy to a new cut, and returns its time.
    pub(super) async fn run(self) -> Result<Micros> {
        let mut broken = Vec::new();
        for _ in 0..CUTS_MAX {
            for log in &broken {
                let copied = retry(self.host, || self.copy_again(log).boxed()).await;
                copied.with_context(|| format!("cannot read {log:?}"))?;
            }
            let at_us = self.host.now_us();
            let cut = self.cut().await?;
            broken = self.advance_all(cut).boxed().await?;
            if broken.is_empty() {
                retry(self.host, || self.capture.repeat_retention(self.copy, cut)).await?;
                self.copy_claims().await?;
                return self.cut().await.map(|_| at_us);
            }
        }
        bail!(
            "{:?} keeps changing on a node that takes no part in the backup. Upgrade all nodes, let any copy from \
             another region finish, and try again",
            broken[0]
        )
    }

    async fn cut(&self) -> Result<Cut> {
        Ok(retry(self.host, || self.capture.cut()).await?)
    }

    /// Advances every log to the cut. Returns those that must be copied again.
    async fn advance_all(&self, cut: Cut) -> Result<Vec<LogId>> {
        let mut broken = Vec::new();
        let mut after = None;
        loop {
            let logs = retry(self.host, || self.source.log_page(after.clone(), PAGE_LOGS)).await?;
            let Some(last) = logs.last() else { return Ok(broken) };
            after = Some(last.clone());
            let current = retry(self.host, || self.source.heads(logs.clone())).await?;
            let heads = self.copy.heads(logs.clone()).await?.into_iter().zip(current);
            let steps: Vec<_> =
                logs.iter().zip(heads).map(|(log, heads)| self.advance(log, heads, cut).boxed()).collect();
            let reached: Vec<bool> = stream::iter(steps).buffered(CONCURRENT_LOGS).try_collect().await?;
            broken.extend(
                logs.into_iter().zip(reached).filter_map(|(log, is_at_cut)| (!is_at_cut).then_some(log)),
            );
        }
    }

    /// Advances a log, given its heads in the copy and in the source. Returns whether it has reached the cut.
    async fn advance(
        &self,
        log: &LogId,
        (copied, current): (Option<Head>, Option<Head>),
        cut: Cut,
    ) -> Result<bool> {
        if copied.as_ref().is_some_and(|head| head.tail == 0) {
            return Ok(false);
        }

        let mut head = copied.unwrap_or_default();
        let current = current.unwrap_or_default();
        while head.tail < current.tail {
            let page = retry(self.host, || self.capture.appends(log, &head, current.tail, cut)).await?;
            let Some(appends) = page else { return Ok(false) };
            let Some(last) = appends.last() else { return Ok(true) };
            head = fence::next_head(last);
            self.folder.check_space()?;
            // The store applies them in order, and they share its commits.
            let sent: Vec<_> = appends.into_iter().map(|append| self.copy.append(append)).collect();
            let outcomes = try_join_all(sent).await.context("cannot write the temporary copy")?;
            ensure!(
                outcomes.iter().all(|outcome| *outcome == Appended::Applied),
                "the changes of {log:?} do not continue its copy; try again"
            );
        }

        // Finished follow-ups are recorded without an append, and a copy may leave them out.
        Ok(Head { followed: current.followed, ..head } == current)
    }

    async fn copy_again(&self, log: &LogId) -> Result<()> {
        replica::reset(self.copy, log).await?;
        let mut cursor = None;
        loop {
            let (rows, next) = retry(self.host, || replica::export(self.source, log, cursor.clone())).await?;
            self.folder.check_space()?;
            replica::import(self.copy, log, rows, self.host.now_us()).await?;
            cursor = next;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Raises the slots' epochs to those after the cut. A log with a higher epoch than its slot would refuse its owner.
    async fn copy_claims(&self) -> Result<()> {
        let mut claims = Vec::new();
        for partition in 0..Slot::all().count() as u16 / SLOTS_PER_PARTITION {
            let copied: BTreeMap<_, _> = Claims::read(self.copy, partition).await?.into_iter().collect();
            for (slot, to) in retry(self.host, || Claims::read(self.source, partition)).await? {
                claims.push(Claim { slot, from_epoch: copied.get(&slot).map_or(0, |row| row.epoch), to });
            }
        }
        claims.retain(Claim::is_rising);
        self.copy.claim(claims).await?;
        Ok(())
    }
}
