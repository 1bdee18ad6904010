//! Chooses the shedding level from the measured delay. It is pure.

use std::time::Duration;

/// The highest level, at which sends are refused.
const LEVEL_MAX: u8 = 4;
/// Number of consecutive calm intervals after which the level falls by one.
const CALM_INTERVALS: u32 = 8;

/// The level. It moves by one step at a time, so work is always shed and restored in the same order.
#[derive(Debug, Default)]
pub(super) struct Ladder {
    level: u8,
    calm: u32,
}

impl Ladder {
    /// Returns the delay that calls for the first level. Each further level needs as much again.
    pub(super) fn step_delay(limit: Duration) -> Duration {
        limit / u32::from(LEVEL_MAX)
    }

    /// Takes one interval's delay and returns the new level. Refusals keep the delay low, so an interval with refusals
    /// is not calm.
    pub(super) fn advance(&mut self, delay: Duration, limit: Duration, has_refused: bool) -> u8 {
        let wanted =
            (delay.as_micros() / Self::step_delay(limit).as_micros().max(1)).min(LEVEL_MAX.into()) as u8;
        self.calm = if wanted < self.level && !has_refused { self.calm + 1 } else { 0 };
        if wanted > self.level {
            self.level += 1;
        } else if self.calm == CALM_INTERVALS {
            self.level -= 1;
            self.calm = 0;
        }
        self.level
    }
}
