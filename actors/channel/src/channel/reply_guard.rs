//! A guard for the reply that a background task owes its channel actor.

use super::ChannelMsg;
use ractor::ActorRef;

/// Guarantees that a background task replies to its channel actor.
///
/// The task normally sends its result. If the guard is dropped first (panic or shutdown), it sends a failure message
/// instead, so the actor never waits indefinitely.
pub(super) struct ReplyGuard {
    channel: ActorRef<ChannelMsg>,
    message: Option<ChannelMsg>,
}

impl ReplyGuard {
    /// Creates a guard that sends `on_drop` if it is dropped without a result.
    pub(super) fn new(channel: &ActorRef<ChannelMsg>, on_drop: ChannelMsg) -> Self {
        let on_drop = (!cluster::planted!(PromiseBroken)).then_some(on_drop);
        Self { channel: channel.clone(), message: on_drop }
    }
    /// Sends the task's result. Returns false if the actor has ended.
    pub(super) fn send(mut self, message: ChannelMsg) -> bool {
        self.message = None;
        self.channel.cast(message).is_ok()
    }
}

impl Drop for ReplyGuard {
    fn drop(&mut self) {
        if let Some(message) = self.message.take() {
            // The actor may have ended. Its successor reads the store.
            let _ = self.channel.cast(message);
        }
    }
}
