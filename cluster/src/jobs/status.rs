//! Records how each job's runs went, in the host's registry, the metrics and the log.

use super::JobError;
use crate::host::Host;
use metrics::{Counter, Gauge};
use parking_lot::Mutex;
use proto::v1::JobStatus;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Maximum length of a reported error, in characters.
const ERROR_CHARS_MAX: usize = 300;

/// The status of a host's jobs.
#[derive(Default)]
pub(crate) struct Registry(Mutex<Vec<Weak<Mutex<JobStatus>>>>);

impl Registry {
    /// Returns the jobs that have not stopped, by name.
    pub(crate) fn list(&self) -> Vec<JobStatus> {
        let mut jobs: Vec<_> =
            self.0.lock().iter().filter_map(|job| Some(job.upgrade()?.lock().clone())).collect();
        jobs.sort_by(|one, other| one.name.cmp(&other.name));
        jobs
    }
}

/// One job's entry in the registry. Dropping it removes the entry.
pub(super) struct Reporter {
    host: Host,
    status: Arc<Mutex<JobStatus>>,
    runs: Counter,
    failures: Counter,
    failing: Gauge,
}

impl Reporter {
    pub(super) fn register(host: &Host, name: String, interval: Duration) -> Self {
        let runs = metrics::counter!("waggle_job_runs_total", "name" => name.clone());
        let failures = metrics::counter!("waggle_job_failures_total", "name" => name.clone());
        let failing = metrics::gauge!("waggle_job_failing", "name" => name.clone());
        let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX);
        let status = Arc::new(Mutex::new(JobStatus { name, interval_ms, ..JobStatus::default() }));
        let mut jobs = host.job_registry().0.lock();
        jobs.retain(|job| job.strong_count() > 0);
        jobs.push(Arc::downgrade(&status));
        Self { host: host.clone(), status, runs, failures, failing }
    }

    pub(super) fn started(&self) {
        self.status.lock().is_running = true;
    }

    /// Records a failed run that is not repeated, because the node is stopping.
    pub(super) fn abandoned(self, error: &JobError) {
        let status = self.status.lock();
        tracing::info!(job = status.name, %error, "a background job ends with the node; its next owner continues it");
    }

    /// Records the end of a run. Only the first of consecutive failures is logged.
    pub(super) fn finished(&self, error: Option<&JobError>) {
        let mut status = self.status.lock();
        let was_failing = !status.error.is_empty();
        status.is_running = false;
        status.runs += 1;
        status.finished_us = self.host.now_us();
        self.runs.increment(1);
        self.failing.set(u8::from(error.is_some()));
        let Some(error) = error else {
            if was_failing {
                status.error.clear();
                tracing::info!(job = status.name, "a background job works again");
            }
            return;
        };
        status.failures += 1;
        status.error = error.to_string().chars().take(ERROR_CHARS_MAX).collect();
        self.failures.increment(1);
        if !was_failing {
            tracing::warn!(job = status.name, %error, "a background job failed; it retries with backoff");
        }
    }
}
