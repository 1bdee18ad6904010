//! The schedule of the activity heartbeat, on which clients and servers agree (`docs/reference/native-protocol.md`).

use crate::v1::{Activity, Limits};
use std::time::Duration;

/// The interval while the user gives input.
pub const ACTIVE_INTERVAL: Duration = Duration::from_secs(5);
/// The interval once the user's last input is [`NORMAL_AFTER`] old.
const NORMAL_INTERVAL: Duration = Duration::from_secs(15);
const NORMAL_AFTER: Duration = Duration::from_secs(30);
/// The interval once the user's last input is [`IDLE_AFTER`] old. Browsers run a hidden page's timers only this often.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
const IDLE_AFTER: Duration = Duration::from_secs(120);
/// The interval that a server offers in place of the first two. A report may be 10 s late before the last one expires.
const OFFERED_INTERVAL_MS: u32 = 20_000;

/// Returns a server's `activity_interval_ms`. It offers none if users would become away between two such reports.
pub fn offered_interval_ms(idle_away: Duration) -> u32 {
    if idle_away.is_zero() || idle_away >= IDLE_AFTER + IDLE_INTERVAL { OFFERED_INTERVAL_MS } else { 0 }
}

impl Activity {
    /// Creates the report for a user whose last input was this long ago.
    pub fn new(idle: Duration) -> Self {
        Self { idle_ms: u32::try_from(idle.as_millis()).unwrap_or(u32::MAX) }
    }

    /// Returns the time since the user's last input.
    pub fn idle(self) -> Duration {
        Duration::from_millis(self.idle_ms.into())
    }

    /// Returns the time after which the next report follows this one, unless the user gives input meanwhile.
    pub fn interval(self) -> Duration {
        match self.idle() {
            idle if idle < NORMAL_AFTER => ACTIVE_INTERVAL,
            idle if idle < IDLE_AFTER => NORMAL_INTERVAL,
            _ => IDLE_INTERVAL,
        }
    }

    /// Returns the server's interval if it applies after this report. Input does not shorten it.
    pub fn offered_interval(self, limits: &Limits) -> Option<Duration> {
        let interval = Duration::from_millis(limits.activity_interval_ms.into());
        (!interval.is_zero() && self.idle() < IDLE_AFTER).then_some(interval)
    }

    /// Returns the time after which a connection counts as idle if no report follows this one.
    pub fn expiry(self) -> Duration {
        2 * self.interval().max(NORMAL_INTERVAL)
    }
}
