//! A consumer's position in one slot's feed of changed logs, packed into the number that its sink stores.

use actors_store::fence::ACTIVE_MINUTES_MAX;

/// The number of bits that hold the sum of tails.
const SUM_BITS: u32 = 36;
/// The feed is read from this many minutes before a cursor. Cassandra lists a log before its append commits.
const OVERLAP_MINUTES: u64 = 3;
/// A cursor moves at least this often, in minutes, while only logs that no consumer reads are active in its slot.
const RENEWAL_MINUTES: u64 = 24 * 60;

/// A slot's newest minute, and the sum of the tails of the logs that are listed around it or later. Tails only grow,
/// so the same sum means that nothing was appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SlotCursor {
    minute: u64,
    sum: u64,
}

impl SlotCursor {
    pub(super) fn at(minute: u64) -> Self {
        Self { minute, sum: 0 }
    }

    /// Returns an empty sum at a stored cursor's minute. Returns `None` if the number is no cursor, if the feed was
    /// pruned beyond it, or if the store was rolled back to before it.
    pub(super) fn resume(stored: u64, newest_minute: u64) -> Option<Self> {
        let cursor = Self::at((stored >> SUM_BITS).checked_sub(1)?);
        (cursor.minute..=cursor.first_minute() + ACTIVE_MINUTES_MAX)
            .contains(&newest_minute)
            .then_some(cursor)
    }

    /// Returns a number that is neither 0 nor a cursor. A sink that is emptied during a sweep loses it, and then
    /// refuses the sweep's cursor.
    pub(super) fn sweep_mark(random: u64) -> u64 {
        (random % (1 << SUM_BITS)) | 1
    }

    pub(super) fn first_minute(self) -> u64 {
        self.minute.saturating_sub(OVERLAP_MINUTES)
    }

    /// Counts a row of the feed.
    pub(super) fn add(&mut self, minute: u64, tail: u64) {
        if minute >= self.first_minute() {
            self.sum = self.sum.wrapping_add(tail) % (1 << SUM_BITS);
        }
    }

    pub(super) fn is_long_before(self, next: Self) -> bool {
        self.minute + RENEWAL_MINUTES <= next.minute
    }

    pub(super) fn encode(self) -> u64 {
        ((self.minute + 1) << SUM_BITS) | self.sum
    }
}
