//! The activity that gateways attach to their subscriptions to a user's log.
//!
//! It is part of the subscription, so it reaches a new owner in the same call, and ends with the subscription.

use super::{GatewaySink, SinkTarget, Subscribers};
use crate::relay_message::RelayMessage;
use actors_store::LogId;
use proto::v1::UserActivity;

/// A generation that none of the relay's subscriptions has.
const NO_GENERATION: u64 = 0;

impl GatewaySink {
    /// Returns the sink with which to subscribe to the log of a user who is in this state.
    #[must_use]
    pub fn with_activity(self, activity: UserActivity) -> Self {
        Self { activity, ..self }
    }

    pub(crate) fn activity(&self) -> UserActivity {
        self.activity
    }

    /// Keeps the activity of the subscription that this sink replaces, unless it has its own.
    pub(super) fn inheriting_activity(mut self, subscribed: &[Self]) -> Self {
        if self.activity == UserActivity::Unknown
            && let Some(earlier) = subscribed.iter().find(|known| known.gateway.name == self.gateway.name)
        {
            self.activity = earlier.activity;
        }
        self
    }

    /// Makes this node's relay unsubscribe from the log unless a session needs it. Call it after subscribing without
    /// the relay, because the last session may have ended meanwhile.
    pub async fn release_if_unused(&self, log: LogId) {
        if let SinkTarget::Local(relay) = &self.gateway.target {
            // The relay stops only when its node does.
            let _ = relay.send(RelayMessage::Renewed(log, NO_GENERATION, None)).await;
        }
    }
}

impl Subscribers {
    /// Returns whether any gateway has a connection of the log's user that is not idle.
    pub(crate) fn has_active_user(&self) -> bool {
        self.sinks().iter().any(|sink| sink.activity != UserActivity::Idle)
    }

    /// Returns whether the log's user is about to leave one gateway for another.
    pub(crate) fn has_moving_user(&self) -> bool {
        self.sinks().iter().any(|sink| sink.activity == UserActivity::Moving)
    }
}
