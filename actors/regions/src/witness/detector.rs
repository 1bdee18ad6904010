//! Judges a peer by the latest probes. Pure. A wrong judgement costs availability, never an event.

use std::ops::Range;
use std::time::Duration;

/// A home gives up on its standby after this many consecutive failures, over at least this time. Counting them keeps a
/// node from blaming the peer for its own pause.
const FAILING_AFTER: (u32, Duration) = (2, Duration::from_secs(3));
/// A standby waits longer, so that a home which still reaches the witness keeps its workspaces.
const DOWN_AFTER: (u32, Duration) = (3, Duration::from_millis(6500));
/// Of the last 16 probes, this many failures make a link failing, and this many make it unsteady.
const FAILING_FROM: u32 = 8;
const UNSTEADY_FROM: u32 = 3;

#[derive(Default)]
pub(super) struct Detector {
    /// One bit for each failed probe, with the latest as the lowest.
    failures: u16,
    /// The start of the first of the latest consecutive failures.
    silent_since: Option<Duration>,
    steady_since: Option<Duration>,
    /// The end of the latest probe.
    now: Duration,
}

impl Detector {
    pub(super) fn note(&mut self, probe: Range<Duration>, is_answered: bool) {
        self.failures = (self.failures << 1) | u16::from(!is_answered);
        self.now = probe.end;
        if is_answered {
            self.silent_since = None;
            self.steady_since.get_or_insert(probe.end);
            return;
        }
        self.silent_since.get_or_insert(probe.start);
        if self.is_failing() || self.failures.count_ones() >= UNSTEADY_FROM {
            self.steady_since = None;
        }
    }

    fn is_silent(&self, (probes, time): (u32, Duration)) -> bool {
        self.failures.trailing_ones() >= probes
            && self.silent_since.is_some_and(|since| since + time <= self.now)
    }

    /// Returns whether the peer is unfit to be a standby.
    pub(super) fn is_failing(&self) -> bool {
        self.is_silent(FAILING_AFTER) || self.failures.count_ones() >= FAILING_FROM
    }

    /// Returns whether the peer is unfit to be a home.
    pub(super) fn is_down(&self) -> bool {
        self.is_silent(DOWN_AFTER)
    }

    /// Returns for how long the peer has answered nearly all probes.
    pub(super) fn steady_for(&self) -> Duration {
        self.steady_since.map_or(Duration::ZERO, |since| self.now.saturating_sub(since))
    }
}
