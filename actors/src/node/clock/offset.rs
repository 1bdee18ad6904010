//! Estimates the offset of another node's clock from one request and its response (Cristian, "Probabilistic clock
//! synchronization", 1989).

use cluster::host::Host;
use proto::ts::Micros;
use std::time::Duration;

/// A larger offset is reported to operators, because message timestamps jump when a channel changes owner.
const OFFSET_MAX_US: u64 = 1_000_000;

/// The time at which a request was sent.
#[derive(Debug, Clone, Copy)]
pub(in crate::node) struct ClockProbe {
    wall: Micros,
    at: Duration,
}

/// How far another node's clock is ahead, and the uncertainty of that estimate, in microseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::node) struct ClockOffset {
    pub(in crate::node) ahead_us: i64,
    pub(in crate::node) uncertainty_us: u64,
}

impl ClockProbe {
    pub(in crate::node) fn start(host: &Host) -> Self {
        Self { wall: host.now_us(), at: host.monotonic() }
    }
    /// Estimates the offset from a response that has just arrived. `now_us` is the responder's time.
    pub(in crate::node) fn finish(self, host: &Host, now_us: Micros) -> ClockOffset {
        let took = host.monotonic().saturating_sub(self.at);
        let unsure_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX) / 2;
        let middle = self.wall.saturating_add(unsure_us);
        ClockOffset {
            ahead_us: now_us.cast_signed().saturating_sub(middle.cast_signed()),
            uncertainty_us: unsure_us,
        }
    }
}

impl ClockOffset {
    /// Returns the correction for the other node's timestamps. It is 0 if network delay could explain the offset.
    pub(in crate::node) fn shift_us(self) -> i64 {
        if self.ahead_us.unsigned_abs() > self.uncertainty_us { self.ahead_us } else { 0 }
    }
    /// Describes the offset as a health issue, if it is too large.
    pub(in crate::node) fn health_issue(self, node: &str, me: &str) -> Option<String> {
        let off_us = self.ahead_us.unsigned_abs();
        let direction = if self.ahead_us > 0 { "ahead of" } else { "behind" };
        let is_off = off_us > OFFSET_MAX_US.saturating_add(self.uncertainty_us);
        let seconds = off_us as f64 / 1e6;
        is_off.then(|| {
            format!("the clock of {node} is {seconds:.1} s {direction} that of {me}: synchronize both clocks")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_an_offset_that_network_delay_cannot_explain() {
        let clock = |ahead_us, unsure_us| ClockOffset { ahead_us, uncertainty_us: unsure_us };
        let issue = |clock: ClockOffset| clock.health_issue("b", "a");
        let late = "the clock of b is 600.0 s behind that of a: synchronize both clocks";
        assert_eq!(issue(clock(-600_000_000, 400)).as_deref(), Some(late));
        assert!(issue(clock(1_500_000, 0)).unwrap().contains("1.5 s ahead of"));
        for fine in [clock(0, 0), clock(900_000, 0), clock(-1_200_000, 300_000)] {
            assert_eq!(issue(fine), None, "{fine:?}");
        }
        assert_eq!([clock(300, 200), clock(-300, 400)].map(ClockOffset::shift_us), [300, 0]);
    }
}
