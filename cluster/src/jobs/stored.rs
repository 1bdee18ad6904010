//! Keeps a stored job from killing its node again and again.
//!
//! A job's record lists the nodes that have begun a step and not finished it. Once two of those have died, the job is
//! set aside until an operator retries it. While one of them lives, no other begins a step, so that one job does not
//! kill all nodes at once.

use crate::host::Host;
use crate::node::{BootId, Node, NodeId};
use futures::future::{BoxFuture, Either, select};
use proto::v1::JobRun;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The number of deaths after which a job is set aside.
pub const DEATHS_MAX: usize = 2;
/// Interval at which a running step checks whether its node is stopping.
const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The durable record of one job.
pub trait Record: Sync {
    /// The reason that the store failed.
    type Error;

    /// Returns the unfinished runs, in the order of their numbers, which start at 0.
    fn runs(&self) -> BoxFuture<'_, Result<Vec<JobRun>, Self::Error>>;
    /// Adds a run, unless one has this number. Of concurrent calls, exactly one returns true.
    fn add_run(&self, number: usize, run: JobRun) -> BoxFuture<'_, Result<bool, Self::Error>>;
    /// Removes the last run, which has this number.
    fn remove_run(&self, number: usize) -> BoxFuture<'_, Result<(), Self::Error>>;
    /// Moves the record to where no node runs it, and where operators see it. Its runs stay.
    fn set_aside(&self) -> BoxFuture<'_, Result<(), Self::Error>>;
}

/// The reason that a step has no result.
#[derive(Debug, PartialEq, Eq)]
pub enum Stopped<E> {
    /// The job is set aside, and the step has not run.
    SetAside,
    /// Another node runs a step of the job, so this one has not run.
    Elsewhere,
    /// The record could not be read or written.
    Store(E),
}

impl<E> From<E> for Stopped<E> {
    fn from(error: E) -> Self {
        Self::Store(error)
    }
}

/// One node's runner of such steps.
pub struct Steps {
    /// Jobs that have seen a death run one at a time, so that the second death is blamed on only one of them.
    suspects: Semaphore,
}

impl Default for Steps {
    fn default() -> Self {
        Self { suspects: Semaphore::new(1) }
    }
}

/// What a node knows about the running nodes.
pub struct Nodes<'a> {
    /// The node itself.
    pub me: &'a Node,
    /// Returns whether an incarnation of another node is running.
    pub is_alive: &'a (dyn Fn(&NodeId, BootId) -> bool + Sync),
}

impl Nodes<'_> {
    fn own_run(&self) -> JobRun {
        JobRun { node: self.me.id.to_string(), boot: self.me.boot.0 }
    }

    fn has_died(&self, run: &JobRun) -> bool {
        let is_alive = |node: NodeId| node != self.me.id && (self.is_alive)(&node, BootId(run.boot));
        *run != self.own_run() && !NodeId::parse(&run.node).is_ok_and(is_alive)
    }
}

impl Steps {
    /// Runs a step that may kill the node. The caller has waited for a worker already, so that a job which is only
    /// queued is never blamed.
    pub async fn run<R: Record, T>(
        &self,
        host: &Host,
        nodes: &Nodes<'_>,
        record: &R,
        step: impl Future<Output = T>,
    ) -> Result<T, Stopped<R::Error>> {
        let mut runs = record.runs().await?;
        let mut _alone = None;
        if runs.iter().any(|run| nodes.has_died(run)) {
            // The semaphore is never closed. The record may change during the wait.
            _alone = self.suspects.acquire().await.ok();
            runs = record.runs().await?;
        }

        // The node's own run is left over from a write whose outcome was unknown.
        let own = nodes.own_run();
        let is_recorded = runs.pop_if(|run| *run == own).is_some();
        if !runs.iter().all(|run| nodes.has_died(run)) {
            return Err(Stopped::Elsewhere);
        }
        let deaths = runs.len();
        if deaths >= DEATHS_MAX {
            record.set_aside().await?;
            return Err(Stopped::SetAside);
        }
        if !is_recorded && !record.add_run(deaths, own).await? {
            return Err(Stopped::Elsewhere);
        }

        // Deaths stay in the record, because the step that has caused them may be a later one of this job.
        match select(pin!(step), pin!(until_draining(host))).await {
            Either::Left((result, _)) => {
                // If this fails, the result is still good. The job's next step or its end clears the run.
                let _ = record.remove_run(deaths).await;
                Ok(result)
            }
            // A clean stop cancels the step, and is no death.
            Either::Right(((), step)) => {
                let _ = record.remove_run(deaths).await;
                Ok(step.await)
            }
        }
    }
}

async fn until_draining(host: &Host) {
    while !host.is_draining() {
        host.sleep(DRAIN_CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::paused;
    use crate::node::CellId;
    use futures::FutureExt;
    use futures::future::{pending, ready};
    use parking_lot::Mutex;

    #[derive(Default)]
    struct InMemory {
        runs: Mutex<Vec<JobRun>>,
        is_set_aside: Mutex<bool>,
    }

    impl Record for InMemory {
        type Error = ();

        fn runs(&self) -> BoxFuture<'_, Result<Vec<JobRun>, ()>> {
            ready(Ok(self.runs.lock().clone())).boxed()
        }
        fn add_run(&self, number: usize, run: JobRun) -> BoxFuture<'_, Result<bool, ()>> {
            let mut runs = self.runs.lock();
            assert_eq!(runs.len(), number);
            runs.push(run);
            ready(Ok(true)).boxed()
        }
        fn remove_run(&self, number: usize) -> BoxFuture<'_, Result<(), ()>> {
            self.runs.lock().truncate(number);
            ready(Ok(())).boxed()
        }
        fn set_aside(&self) -> BoxFuture<'_, Result<(), ()>> {
            *self.is_set_aside.lock() = true;
            ready(Ok(())).boxed()
        }
    }

    /// Runs steps, each on a new incarnation of a node. Only the node `slow` outlives its step. Returns whether the job
    /// is set aside.
    async fn is_set_aside_after(history: &[(&str, &str)]) -> bool {
        let record = InMemory::default();
        for (boot, (name, outcome)) in (1..).zip(history.iter().chain([&("last", "finishes")])) {
            let host = paused::host();
            let me = Node {
                id: NodeId::parse(name).unwrap(),
                boot: BootId(boot),
                cell: CellId::parse("c").unwrap(),
            };
            let nodes = Nodes { me: &me, is_alive: &|node, _| node.as_str() == "slow" };
            let step = async {
                match *outcome {
                    "finishes" => return,
                    "stops" => host.begin_drain(),
                    _ => {}
                }
                pending().await
            };
            let ended = host
                .timeout(Duration::from_secs(9), Steps::default().run(&host, &nodes, &record, step))
                .await;
            if ended == Ok(Err(Stopped::SetAside)) {
                return *record.is_set_aside.lock();
            }
        }
        false
    }

    #[tokio::test(start_paused = true)]
    async fn only_two_deaths_set_a_job_aside() {
        for (history, expected) in [
            (&[("a", "dies")][..], false),
            (&[("a", "dies"), ("a", "dies")], true),
            (&[("a", "dies"), ("b", "dies")], true),
            (&[("a", "dies"), ("a", "finishes"), ("a", "dies")], true),
            (&[("a", "dies"), ("a", "stops"), ("a", "stops")], false),
            (&[("a", "dies"), ("slow", "runs")], false),
        ] {
            assert_eq!(is_set_aside_after(history).await, expected, "{history:?}");
        }
    }
}
