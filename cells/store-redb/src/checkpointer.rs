//! Runs the steps of checkpoints in a task beside the writer.

use crate::engine::{Engine, TransactionFailure};
use cluster::host::Host;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// After a step has failed, the task runs none for this long.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Starts the task when it has work.
pub struct Checkpointer {
    host: Host,
    engine: Arc<Engine>,
    /// The running task holds the only permit.
    running: Arc<Semaphore>,
}

fn report(failure: &TransactionFailure) {
    tracing::warn!(?failure, "a checkpoint of the store failed; the write-ahead log keeps its appends");
}

impl Checkpointer {
    /// Creates a checkpointer without a task.
    pub fn new(host: Host, engine: Arc<Engine>) -> Self {
        Self { host, engine, running: Arc::new(Semaphore::new(1)) }
    }

    /// Starts the task if a step is due and the task is not running.
    pub fn wake_if_due(&self) {
        let Ok(permit) = self.running.clone().try_acquire_owned() else { return };
        if !self.engine.has_step() {
            return;
        }
        let (host, engine) = (self.host.clone(), self.engine.clone());
        self.host.spawn("store.checkpoint", async move {
            let _permit = permit;
            while engine.has_step() {
                let engine = engine.clone();
                let Some(result) = host.blocking_write(move || engine.step()).await else { return };
                if let Err(failure) = result {
                    report(&failure);
                    return host.sleep(RETRY_DELAY).await;
                }
            }
        });
    }

    /// Writes all appends to the database file.
    pub async fn complete(&self) {
        let engine = self.engine.clone();
        let checkpoint = move || {
            let _writing = engine.lock_writes();
            engine.checkpoint()
        };
        if let Some(Err(failure)) = self.host.blocking_write(checkpoint).await {
            report(&failure);
        }
    }
}
