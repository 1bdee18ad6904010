//! Leaves a frozen gateway while a command is waiting.
//!
//! A stopped process keeps its connections open and its kernel accepts new ones, so only silence reveals it. A balancer
//! may send the next connection to the same process, so the watchdog limits every stage of a connection. The limits
//! grow when they are reached repeatedly, so that a slow network still gets through.

use super::Shared;
use std::time::Duration;

/// Silence is counted in ticks. If this process itself is paused, that counts as one tick.
const TICK: Duration = Duration::from_millis(250);
/// Silence after which the gateway is pinged.
const PROBE_AFTER: Duration = Duration::from_secs(1);
/// Silence after which an established connection is left.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// `SILENCE_MAX` doubles at most this often, while connections are left without any answered command.
const DOUBLINGS_MAX: u32 = 4;
/// The time limits of consecutive attempts to open a WebSocket, in ms. The sequence repeats.
const OPEN_LIMITS_MS: [u64; 8] = [1500, 1500, 3000, 3000, 4500, 4500, 4500, 12_000];
/// The lowest time limit for a welcome. A gateway waits up to 3 s for a failover before it refuses.
const WELCOME_LIMIT_MIN: Duration = Duration::from_millis(4500);

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Stage {
    #[default]
    Opening,
    Greeting,
    Online,
}

/// The action to take after a tick.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Wait,
    Probe,
    Leave,
}

/// The watchdog's state, which outlives connections. It uses no clock.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    stage: Stage,
    silence: Duration,
    /// Attempts that were abandoned since the last welcome.
    abandoned_attempts: usize,
    /// Established connections that were left since a command was last answered.
    abandoned_connections: u32,
}

impl Watchdog {
    /// Records that the WebSocket is open.
    pub(super) fn opened(&mut self) {
        self.enter(Stage::Greeting);
    }
    /// Records a welcome.
    pub(super) fn welcomed(&mut self) {
        self.abandoned_attempts = 0;
        self.enter(Stage::Online);
    }
    /// Records a frame from the gateway. WebSocket pings and pongs do not count, because a balancer may send them.
    pub(super) fn heard(&mut self, answers_command: bool) {
        self.silence = Duration::ZERO;
        if answers_command {
            self.abandoned_connections = 0;
        }
    }

    fn enter(&mut self, stage: Stage) {
        self.stage = stage;
        self.silence = Duration::ZERO;
    }

    fn limit(&self) -> Duration {
        let open = Duration::from_millis(OPEN_LIMITS_MS[self.abandoned_attempts % OPEN_LIMITS_MS.len()]);
        match self.stage {
            Stage::Opening => open,
            Stage::Greeting => open.max(WELCOME_LIMIT_MIN),
            Stage::Online => {
                SILENCE_MAX * (1 << self.abandoned_connections.saturating_sub(1).min(DOUBLINGS_MAX))
            }
        }
    }

    fn tick(&mut self) -> Action {
        self.silence += TICK;
        if self.silence < self.limit() {
            let is_probe_due = self.stage == Stage::Online && self.silence == PROBE_AFTER;
            return if is_probe_due { Action::Probe } else { Action::Wait };
        }
        match self.stage {
            Stage::Online => self.abandoned_connections += 1,
            Stage::Opening | Stage::Greeting => self.abandoned_attempts += 1,
        }
        Action::Leave
    }
}

/// Runs one connection, from its first packet on. Drops it and returns `None` if the gateway seems frozen, or its
/// storing region writes nothing.
pub(super) async fn unless_frozen<T>(shared: &Shared, connection: impl Future<Output = T>) -> Option<T> {
    shared.state().watchdog.enter(Stage::Opening);
    tokio::select! {
        biased;
        outcome = connection => Some(outcome),
        () = frozen(shared) => None,
    }
}

#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
async fn frozen(shared: &Shared) {
    loop {
        while shared.state().outbox.len() == 0 {
            shared.state().watchdog.silence = Duration::ZERO;
            shared.commanded.notified().await;
        }
        tokio::time::sleep(TICK).await;
        let mut state = shared.state();
        if state.online && state.outbox.has_keyed() && state.has_other_regions() {
            state.regions.stalled += TICK;
            if state.regions.is_stalled() {
                return;
            }
        }
        match state.watchdog.tick() {
            Action::Wait => {}
            Action::Probe => {
                state.outbox.push_probe();
                shared.outgoing.notify_one();
            }
            Action::Leave => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the silence after which the watchdog leaves, in ms, and the number of pings until then.
    fn until_left(watchdog: &mut Watchdog) -> (u128, usize) {
        let actions =
            std::iter::repeat_with(|| watchdog.tick()).take_while(|action| *action != Action::Leave);
        let probes = actions.filter(|action| *action == Action::Probe).count();
        let silence = watchdog.silence.as_millis();
        watchdog.enter(Stage::Opening);
        (silence, probes)
    }

    #[test]
    fn leaves_a_frozen_connection_and_a_frozen_attempt_within_five_seconds() {
        let mut watchdog = Watchdog::default();
        watchdog.welcomed();
        assert_eq!([until_left(&mut watchdog), until_left(&mut watchdog)], [(3000, 1), (1500, 0)]);
        watchdog.opened();
        assert_eq!(until_left(&mut watchdog), (4500, 0));
    }

    #[test]
    fn limits_grow_for_a_slow_network_until_a_command_is_answered() {
        let mut watchdog = Watchdog::default();
        let attempts = [(); 9].map(|()| until_left(&mut watchdog).0);
        assert_eq!(attempts, [1500, 1500, 3000, 3000, 4500, 4500, 4500, 12_000, 1500]);
        let connections = [false, false, false, false, true].map(|is_answered| {
            watchdog.welcomed();
            watchdog.heard(is_answered);
            until_left(&mut watchdog).0
        });
        assert_eq!(connections, [3000, 3000, 6000, 12_000, 3000]);
    }
}
