//! Lets the read marks of a user who is following a busy conversation share an append.
//!
//! Only the append waits. Each mark is validated, gets its own event and is acknowledged once that is durable.

use super::{ActiveChannel, ChannelMsg};
use actors_model::command::Reply;
use proto::ts::Micros;
use proto::v1::{Marked, event::Body};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// The longest time that a mark is held. It is held only if the previous one came within this time.
const HOLD: Duration = Duration::from_secs(1);
/// The number of marks at the start of a run that are not held.
const IMMEDIATE_FIRST: u32 = 3;
/// The same after a mark has waited alone, as happens if its client awaits each acknowledgement.
const IMMEDIATE_AFTER_LONE: u32 = 64;
/// Maximum number of held marks in one log. Each takes room in its session's mailbox.
const HELD_PER_LOG_MAX: usize = 16;

/// A run of marks that advance through one conversation.
#[derive(Default)]
pub(crate) struct MarkRun {
    channel: String,
    target_us: Micros,
    /// When a mark was last staged or released.
    at: Duration,
    /// The number of further marks that are not held.
    immediate: u32,
    /// One permit for each held mark. These marks are the log's newest events.
    held: Vec<OwnedSemaphorePermit>,
    /// The seq of the first held mark, and when it is due.
    first: Option<(u64, Duration)>,
}

impl MarkRun {
    /// Adds a mark, and returns whether it may wait.
    fn admits(&mut self, mark: &Marked, now: Duration) -> bool {
        if mark.channel != self.channel || mark.target_us < self.target_us || now >= self.at + HOLD {
            self.channel.clone_from(&mark.channel);
            self.immediate = IMMEDIATE_FIRST;
        }
        let may_wait = self.immediate == 0 && self.held.len() < HELD_PER_LOG_MAX;
        self.target_us = mark.target_us;
        self.at = now;
        self.immediate = self.immediate.saturating_sub(1);
        may_wait
    }

    /// Returns whether all events after the durable ones are held.
    pub(super) fn holds_all_after(&self, durable: u64) -> bool {
        self.first.is_some_and(|(seq, _)| seq == durable + 1)
    }
}

impl ActiveChannel {
    /// Holds the event that was just staged if it is a mark that may wait. Any other event releases the held ones.
    pub(super) fn hold_or_release_marks(&mut self) {
        let Some(hot) = &mut self.hot else { return };
        let Some(staged) = hot.log.newest_pending() else { return };
        let Some(Body::Marked(mark)) = &staged.event.body else { return self.release_marks() };

        let run = hot.marks.get_or_insert_default();
        // The node limits the held marks of all logs together. Without a permit, the mark is appended at once.
        let acquire = || self.args.router.overload().try_hold();
        let Some(permit) = run.admits(mark, staged.at).then(acquire).flatten() else {
            return self.release_marks();
        };
        run.held.push(permit);
        staged.reply.expect_delay();

        // Only the first mark starts a timer, so that later ones cannot prolong its wait.
        if run.first.is_none() {
            let due = staged.at + HOLD;
            run.first = Some((staged.event.seq, due));
            let host = self.args.host().clone();
            let myself = self.myself.clone();
            self.args.host().spawn("held marks", async move {
                while host.monotonic() < due {
                    host.sleep(due.saturating_sub(host.monotonic())).await;
                }
                let _ = myself.cast(ChannelMsg::Idle);
            });
        }
    }

    /// Lets the next batch start.
    pub(super) fn release_marks(&mut self) {
        let Some(hot) = &mut self.hot else { return };
        let Some(run) = &mut hot.marks else { return };
        let Some((first, _)) = run.first.take() else { return };
        run.held.clear();
        run.at = self.args.host().monotonic();
        // The wait is not part of the time to persist.
        hot.log
            .pending_mut()
            .filter(|staged| staged.event.seq >= first)
            .for_each(|staged| staged.at = run.at);
    }

    /// Appends the held marks if their time is up.
    pub(super) fn flush_due_marks(&mut self) {
        let Some(run) = self.hot.as_mut().and_then(|hot| hot.marks.as_mut()) else { return };
        if run.first.is_some_and(|(_, due)| due <= self.args.host().monotonic()) {
            if run.held.len() == 1 {
                run.immediate = IMMEDIATE_AFTER_LONE;
            }
            self.release_marks();
            self.flush_batch();
        }
    }
}
