//! Decides whether a group member keeps up. Only a comparison of offsets shows that it does; silence does not.

use actors_channel::consumer::ConsumerError;
use actors_channel::consumer::broker::ReaderStatus;
use proto::ts::Micros;
use std::collections::BTreeMap;

/// An offset for each partition.
pub(super) type Offsets = BTreeMap<i32, i64>;

pub(super) struct Progress {
    pub(super) status: ReaderStatus,
    /// The ends of the partitions at an earlier comparison. It is replaced once the member has reached them.
    goal: Option<Offsets>,
    /// Whether an error has occurred since the goal was set.
    has_failed: bool,
}

impl Progress {
    /// Returns the progress of a member that has yet to join, and that continues from an earlier status.
    pub(super) fn new(status: ReaderStatus, now_us: Micros) -> Self {
        let mut progress = Self { status, goal: None, has_failed: false };
        progress.reassign(now_us);
        progress
    }

    /// Records that the member has lost its partitions or has new ones.
    pub(super) fn reassign(&mut self, now_us: Micros) {
        self.goal = None;
        self.status.behind_since_us.get_or_insert(now_us);
    }

    pub(super) fn fail(&mut self, error: ConsumerError, now_us: Micros) {
        self.has_failed = true;
        self.status.error = Some(error);
        self.status.behind_since_us.get_or_insert(now_us);
    }

    /// Takes the next offset to read and the end of each of the member's partitions.
    pub(super) fn compare(&mut self, next: &Offsets, ends: Offsets, now_us: Micros) {
        let has_reached =
            |ends: &Offsets| ends.iter().all(|(partition, end)| next.get(partition) >= Some(end));
        if has_reached(&ends) {
            self.status = ReaderStatus::default();
        } else if self.goal.as_ref().is_some_and(has_reached) {
            // The member has advanced, and newer records have arrived meanwhile.
            self.status.behind_since_us = Some(now_us);
            self.status.error.take_if(|_| !self.has_failed);
        } else if self.goal.is_some() {
            return;
        }
        self.goal = Some(ends);
        self.has_failed = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares the offsets of two partitions. Returns since when the member is behind, and whether it has an error.
    fn compare(
        progress: &mut Progress,
        next: [i64; 2],
        ends: [i64; 2],
        now_us: Micros,
    ) -> (Option<Micros>, bool) {
        progress.compare(&(0..).zip(next).collect(), (0..).zip(ends).collect(), now_us);
        (progress.status.behind_since_us, progress.status.error.is_some())
    }

    #[test]
    fn one_stalled_partition_keeps_the_member_behind_even_without_an_error() {
        let mut progress = Progress::new(ReaderStatus::default(), 1);
        assert_eq!(progress.status.behind_since_us, Some(1));
        assert_eq!(compare(&mut progress, [0, 0], [0, 0], 2), (None, false));
        assert_eq!(compare(&mut progress, [5, 0], [5, 1], 3), (Some(3), false));
        assert_eq!(compare(&mut progress, [9, 0], [9, 1], 4), (Some(3), false));
        assert_eq!(compare(&mut progress, [9, 1], [9, 1], 5), (None, false));
    }

    #[test]
    fn an_error_lasts_until_the_member_has_read_what_was_published_before_it() {
        let mut progress = Progress::new(ReaderStatus::default(), 1);
        compare(&mut progress, [0, 0], [0, 0], 2);
        progress.fail(ConsumerError("unknown codec".into()), 3);
        assert_eq!(compare(&mut progress, [0, 0], [0, 4], 4), (Some(4), true));
        assert_eq!(compare(&mut progress, [7, 0], [7, 6], 5), (Some(4), true));
        assert_eq!(compare(&mut progress, [7, 4], [9, 9], 6), (Some(6), false));
    }
}
