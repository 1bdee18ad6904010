//! Tells the store of the logs whose follow-ups are complete, so that the next owner need not load them.
//!
//! A log's next append records the same. This is for the logs that get none, such as those of a new workspace.
//!
//! Owns: the logs that have finished their follow-ups since their last append.
//! Promises: it records a head only if all follow-ups up to it are complete.
//! May lose: any log; its next owner then repeats the follow-ups, and records them.
//! Never does: write for a log that has had another append.

use crate::channel::load;
use actors_store::{LogId, Store, StoreError};
use cluster::host::Host;
use cluster::jobs::{Job, JobError, Next, Work};
use parking_lot::Mutex;
use proto::ts::Micros;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// A log is recorded after one to two of these intervals. A log that is in use has another append by then.
const INTERVAL: Duration = Duration::from_secs(30);
/// This many new logs end an interval early.
const INTERVAL_LOGS_MAX: usize = 16_384;
/// Maximum number of new logs that wait, while the store is slow. Further ones are not recorded.
const WAITING_MAX: usize = 2 * INTERVAL_LOGS_MAX;
/// Maximum number of logs in one write. The embedded store's appends wait for it.
const WRITE_LOGS_MAX: usize = 128;

/// The seq and the time of each log's last event.
type Ends = BTreeMap<LogId, (u64, Micros)>;

#[derive(Default)]
struct Waiting {
    /// The logs that have finished in this interval, and in the one before.
    new: Ends,
    old: Ends,
}

struct Shared {
    host: Host,
    store: Arc<dyn Store>,
    waiting: Mutex<Waiting>,
    has_first: Notify,
    is_full: Notify,
}

/// A node's finished logs. Cheap to clone.
#[derive(Clone)]
pub struct FinishedLogs(Arc<Shared>);

impl FinishedLogs {
    pub(crate) fn new(host: Host, store: Arc<dyn Store>) -> Self {
        let waiting = Mutex::default();
        Self(Arc::new(Shared { host, store, waiting, has_first: Notify::new(), is_full: Notify::new() }))
    }

    /// Starts the job that records them.
    pub fn start(&self) {
        Job::on_demand("follow-up records").spawn(&self.0.host, self.clone());
    }

    /// Adds a log whose follow-ups are complete up to its last event, which has this seq and time.
    pub(crate) fn add(&self, log: &LogId, end: (u64, Micros)) {
        let mut waiting = self.0.waiting.lock();
        waiting.old.remove(log);
        if waiting.new.len() < WAITING_MAX {
            waiting.new.insert(log.clone(), end);
        }
        match waiting.new.len() {
            1 => self.0.has_first.notify_one(),
            INTERVAL_LOGS_MAX => self.0.is_full.notify_one(),
            _ => {}
        }
    }

    /// Records all logs now, because the node is stopping.
    #[cluster::boxed]
    pub async fn record_all(&self) {
        self.end_interval().await;
        self.end_interval().await;
    }

    fn is_empty(&self) -> bool {
        let waiting = self.0.waiting.lock();
        waiting.new.is_empty() && waiting.old.is_empty()
    }

    /// Records the logs of the previous interval. A failure is not retried, because the record is optional.
    async fn end_interval(&self) {
        let due: Vec<_> = {
            let mut waiting = self.0.waiting.lock();
            let new = std::mem::take(&mut waiting.new);
            std::mem::replace(&mut waiting.old, new).into_iter().collect()
        };

        for logs in due.chunks(WRITE_LOGS_MAX) {
            if let Err(error) = self.record(logs).await {
                tracing::debug!(%error, "cannot record finished follow-ups; the next owner will repeat them");
            }
        }
    }

    async fn record(&self, logs: &[(LogId, (u64, Micros))]) -> Result<(), StoreError> {
        let heads = self.0.store.heads(logs.iter().map(|(log, _)| log.clone()).collect()).await?;
        let mut unchanged = Vec::new();
        for ((log, end), head) in logs.iter().zip(heads) {
            let Some(head) = head.filter(|head| !load::is_settled(log, head)) else { continue };
            if (head.tail, head.last_us) == *end || cluster::planted!(LaterFollowUpsRecorded) {
                unchanged.push((log.clone(), head));
            }
        }

        if !unchanged.is_empty() {
            let recorded = self.0.store.record_followed(unchanged).await?;
            metrics::counter!("waggle_follow_up_records_total").increment(recorded as u64);
        }
        Ok(())
    }
}

impl Work for FinishedLogs {
    async fn wait_for_work(&mut self) {
        while self.is_empty() {
            self.0.has_first.notified().await;
        }
        let _ = self.0.host.timeout(INTERVAL, self.0.is_full.notified()).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        self.end_interval().await;
        Ok(Next::AsScheduled)
    }
}
