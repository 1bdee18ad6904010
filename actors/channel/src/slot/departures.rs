//! Remembers the users who have just disconnected, in a cluster with several regions.
//!
//! Users who watch each other often change regions together. The presence state of an unwatched user is dropped, so
//! without this record the first to arrive would see the others as away.

use crate::channel::subscribers::Subscribers;
use crate::presence::MOVE_GRACE;
use actors_store::LogId;
use proto::id::ChannelId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The recent departures of one slot. It holds at most those of two grace periods.
#[derive(Default)]
pub(super) struct Departures {
    /// The time until which each user is expected at another gateway.
    expected_until: BTreeMap<LogId, Duration>,
    prune_at: Duration,
}

impl Departures {
    /// Removes a gateway's subscription, and records the departure if the user was active only there.
    pub(super) fn unsubscribe(
        &mut self,
        log: &LogId,
        subscribers: &Subscribers,
        gateway: &str,
        now: Duration,
    ) {
        let was_active = matches!(log.channel, ChannelId::User(_)) && subscribers.has_active_user();
        subscribers.remove(gateway);
        if !was_active || subscribers.has_active_user() {
            return;
        }
        if now >= self.prune_at {
            self.expected_until.retain(|_, until| *until > now);
            self.prune_at = now + MOVE_GRACE;
        }
        self.expected_until.insert(log.clone(), now + MOVE_GRACE);
    }

    /// Returns the time until which a user is expected at another gateway. It may have passed.
    pub(super) fn expected_until(&self, log: &LogId) -> Duration {
        self.expected_until.get(log).copied().unwrap_or_default()
    }
}
