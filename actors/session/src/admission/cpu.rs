//! Derives the CPU load from the threads' busy time. It is pure.

use cluster::host::BusyTime;
use std::time::Duration;

/// The shortest period over which the load is measured.
const PERIOD_MIN: Duration = Duration::from_millis(100);

/// The last measurement. Callers measure on demand, so an idle node needs no timer.
#[derive(Debug, Default)]
pub struct CpuLoad {
    at: Duration,
    busy: BusyTime,
    load: f64,
}

impl CpuLoad {
    /// Returns the busy share of the busier thread pool since the previous measurement, from 0 to 1.
    pub fn measure(&mut self, now: Duration, busy_time: impl FnOnce() -> BusyTime) -> f64 {
        let period = now.saturating_sub(self.at);
        if period >= PERIOD_MIN {
            let busy = busy_time();
            let workers = busy.workers.saturating_sub(self.busy.workers);
            let longest = workers.max(busy.shards.saturating_sub(self.busy.shards));
            *self = Self { at: now, busy, load: longest.div_duration_f64(period).min(1.0) };
        }
        self.load
    }
}
