//! Frees a channel's memory: its spare caches from time to time, and the whole actor once it is idle or the node needs
//! the room.

use super::{ActiveChannel, ChannelMsg, ChannelSetup};
use crate::slot::SlotMsg;
use ractor::ActorRef;
use std::time::Duration;
use tokio::sync::oneshot;

/// The log of a connected user who marks messages as read stays loaded for this many times `channel_idle_ms`.
const READER_IDLE_FACTOR: u128 = 5;
/// The memory of an actor without caches: its state, its task and its mailboxes.
const ACTOR_BYTES: usize = 24 * 1024;

/// Starts the timer of a channel's idle checks. It ends when the returned sender is dropped.
pub(super) fn spawn_idle_timer(args: &ChannelSetup, channel: ActorRef<ChannelMsg>) -> oneshot::Sender<()> {
    let host = args.host().clone();
    let every = Duration::from_millis(args.config.channel_idle_ms.max(1000));
    let (timer, mut ended) = oneshot::channel();
    args.host().spawn("channel idleness", async move {
        while host.timeout(every, &mut ended).await.is_err() && channel.cast(ChannelMsg::Tick).is_ok() {}
    });
    timer
}

impl ActiveChannel {
    /// Returns an estimate of the memory that the channel takes.
    pub(super) fn memory_bytes(&self) -> usize {
        let hot = self.hot.as_ref().map_or(0, |hot| hot.log.bytes() + hot.aggregate.memory_bytes());
        ACTOR_BYTES + hot + self.recent.memory_bytes()
    }

    /// Frees what bursts, retries and replays have left in the caches.
    pub(super) fn shrink_caches(&mut self) {
        self.recent.shrink();
        if let Some(hot) = &mut self.hot {
            hot.log.shrink(self.args.host().now_us());
        }
    }

    /// Appends the held marks that are due, and unloads the log if it has been unused for long enough.
    pub(super) fn check_idle(&mut self) {
        self.flush_due_marks();
        let is_reader =
            self.hot.as_ref().is_some_and(|hot| hot.marks.is_some()) && !self.args.subscribers.is_empty();
        let idle_ms =
            u128::from(self.args.config.channel_idle_ms) * if is_reader { READER_IDLE_FACTOR } else { 1 };
        if self.args.host().monotonic().saturating_sub(self.busy_at).as_millis() >= idle_ms {
            self.offer_to_stop();
        }
    }

    /// Unloads the log now, or else frees what it can.
    pub(super) fn unload_for_memory(&mut self) {
        if self.offer_to_stop() {
            metrics::counter!("waggle_logs_unloaded_total").increment(1);
        } else {
            self.shrink_caches();
        }
        // If the log stays, the node should try others next.
        self.account.touch();
    }

    /// Tells the slot that the actor may stop, and returns true, unless it has work in progress.
    fn offer_to_stop(&self) -> bool {
        let Some(hot) = &self.hot else { return false };
        let is_idle = hot.log.is_idle()
            && !hot.aggregate.must_stay_active()
            && self.parking.is_empty()
            && self.lookups.waiting.is_empty()
            && self.outbox.is_empty();
        if is_idle {
            // The slot stops this actor unless a message is in transit to it, or a caller still waits for it.
            let offer = SlotMsg::Passive(
                self.args.id.clone(),
                self.myself.get_id(),
                hot.log.durable(),
                self.received,
            );
            let _ = self.args.slot_actor.cast(offer);
        }
        is_idle
    }
}
