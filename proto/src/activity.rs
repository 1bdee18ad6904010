//! The schedule of the activity heartbeat, on which clients and servers agree (`docs/reference/native-protocol.md`).

use crate::v1::Activity;
use std::time::Duration;

/// The interval while the user gives input.
pub const ACTIVE_INTERVAL: Duration = Duration::from_secs(5);
/// The interval once the user's last input is [`NORMAL_AFTER`] old.
const NORMAL_INTERVAL: Duration = Duration::from_secs(15);
const NORMAL_AFTER: Duration = Duration::from_secs(30);
/// The interval once the user's last input is [`IDLE_AFTER`] old. Browsers run a hidden page's timers only this often.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
const IDLE_AFTER: Duration = Duration::from_secs(120);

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

    /// Returns the time after which a connection counts as idle if no report follows this one.
    pub fn expiry(self) -> Duration {
        2 * self.interval().max(NORMAL_INTERVAL)
    }
}
