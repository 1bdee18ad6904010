//! Drives one append from its first try to a known outcome. Implements the durable-before-visible (F3), refusal (F4)
//! and unknown-outcome (F5) rules.

use proto::ts::Micros;

/// One conditional batch as it was first sent. It never changes: every try carries the same rows and id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attempt {
    /// The seq before the batch's first row.
    pub tail: u64,
    /// The epoch of the claim under which the batch was built.
    pub epoch: u64,
    /// The timestamp of the batch's first row.
    pub first_us: Micros,
    /// The batch id, which is random and new for every attempt.
    pub batch: [u8; 16],
}

/// The head of the log as the store reported it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedHead {
    /// Last seq.
    pub tail: u64,
    /// Epoch of the last append.
    pub epoch: u64,
    /// Time of the last row.
    pub last_us: Micros,
    /// Id of the last append.
    pub batch: [u8; 16],
}

/// The result of one try, or of the serial read of the head after [`AppendStep::ReadHead`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TryOutcome {
    /// The rows are durable.
    Applied,
    /// The rows were already in the log.
    Already,
    /// The append condition failed against this head. `None` if the store had no head to compare with.
    Refused(Option<ObservedHead>),
    /// There was no response, or the response leaves the outcome unknown.
    Unknown,
    /// This try wrote nothing (store full, busy or unreachable).
    NotWritten,
    /// The result of a serial read of the newest head. `None` for an empty log.
    HeadRead(Option<ObservedHead>),
}

/// The status of this node's claim on the slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClaimStatus {
    /// The slot's row was read after the attempt was refused, and names this node.
    Ours {
        /// Epoch of the row.
        epoch: u64,
    },
    /// The cached table names this node, but the row has not been read since the refusal.
    Believed {
        /// Epoch in the table.
        epoch: u64,
    },
    /// The row, or a higher epoch in the cached table, names another node.
    Lost {
        /// Epoch of the other node's claim.
        epoch: u64,
    },
}

/// The next step for the appender.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendStep {
    /// The append is known to be applied. Only now acknowledge it, and then fan it out (F3).
    Acknowledge,
    /// Send the same attempt again after a backoff. Do not build another batch meanwhile (F5).
    Resend,
    /// Another node owns the slot. Discard the log's state and direct senders to the new owner. The attempt's outcome
    /// stays unknown here; the new owner finds its rows by their idempotency keys.
    StepDown {
        /// Epoch of the other node's claim.
        epoch: u64,
    },
    /// This node owns the slot, but the log reached a higher epoch under another slot. Raise the slot's epoch, then
    /// settle again with the same outcome and the new claim status.
    RaiseEpoch {
        /// The epoch to claim.
        to: u64,
    },
    /// Read the slot's row, then settle again with the same outcome and the resulting claim status.
    VerifyClaim,
    /// Read the newest head serially, then settle with [`TryOutcome::HeadRead`].
    ReadHead,
    /// This attempt can no longer be applied. Load rows `after + 1 ..= through` (none if both are equal). Drop the
    /// commands whose keys are now in the log. Build a new attempt that follows `through` and is later than `last_us`.
    LoadRows {
        /// The last row that the owner knew.
        after: u64,
        /// The last row in the log.
        through: u64,
        /// The timestamp of the last row in the log.
        last_us: Micros,
        /// Whether an earlier try had an unknown outcome, so that the rows to load may include this batch. Such rows
        /// are applied and must be acknowledged, with or without keys. They are recognised by their batch id, or by the
        /// epoch and timestamp of row `after + 1`: within an epoch, no two batches have the same position and
        /// timestamp.
        find_mine: bool,
    },
    /// The log is shorter than the owner believed. If the tail was a guess, discard it and load the log. Otherwise the
    /// store has lost rows: stop serving this log and report it.
    Diverged {
        /// Tail of the attempt.
        believed: u64,
        /// Tail of the log.
        found: u64,
    },
    /// No try wrote anything. Reply to the senders that they may retry.
    Refuse,
}

/// An attempt in flight, and whether any of its tries had an unknown outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingAppend {
    attempt: Attempt,
    has_unknown_try: bool,
}

impl PendingAppend {
    /// Wraps an attempt that has not been tried yet.
    pub fn new(attempt: Attempt) -> Self {
        Self { attempt, has_unknown_try: false }
    }
    /// Returns the attempt that every try sends.
    pub fn attempt(&self) -> &Attempt {
        &self.attempt
    }
    /// Returns the next step after a try. Every step ends the append except [`AppendStep::Resend`] and the three that
    /// need another store request (verify the claim, read the head, raise the epoch).
    pub fn settle(&mut self, outcome: TryOutcome, claim_status: ClaimStatus) -> AppendStep {
        let step = self.next_step(outcome, claim_status);

        let is_stored = match outcome {
            TryOutcome::Applied | TryOutcome::Already => true,
            TryOutcome::Refused(Some(head)) | TryOutcome::HeadRead(Some(head)) => {
                head.batch == self.attempt.batch
            }
            _ => false,
        };
        let is_absent = matches!(outcome, TryOutcome::NotWritten) && !self.has_unknown_try;
        crate::invariant!(
            is_stored || step != AppendStep::Acknowledge,
            "{outcome:?} is no proof of a commit"
        );
        crate::invariant!(is_absent || step != AppendStep::Refuse, "a refused batch may be in the store");
        step
    }
    fn next_step(&mut self, outcome: TryOutcome, claim_status: ClaimStatus) -> AppendStep {
        match outcome {
            TryOutcome::Applied | TryOutcome::Already => AppendStep::Acknowledge,
            TryOutcome::Refused(Some(head)) | TryOutcome::HeadRead(Some(head)) => {
                self.compare_with_head(head, claim_status)
            }
            TryOutcome::Unknown if crate::planted!(UnknownIsRefused) => AppendStep::Refuse,
            TryOutcome::Unknown if crate::planted!(UnknownIsApplied) => AppendStep::Acknowledge,
            TryOutcome::Unknown => {
                self.has_unknown_try = true;
                self.resend_unless_lost(claim_status)
            }
            TryOutcome::NotWritten if !self.has_unknown_try => AppendStep::Refuse,
            TryOutcome::NotWritten => self.resend_unless_lost(claim_status),
            TryOutcome::Refused(None) => match self.resend_unless_lost(claim_status) {
                AppendStep::Resend => AppendStep::ReadHead,
                lost => lost,
            },
            TryOutcome::HeadRead(None) if self.attempt.tail > 0 => {
                AppendStep::Diverged { believed: self.attempt.tail, found: 0 }
            }
            TryOutcome::HeadRead(None) => self.resend_unless_lost(claim_status),
        }
    }
    /// Returns a resend, unless another node is known to own the slot.
    fn resend_unless_lost(&self, claim_status: ClaimStatus) -> AppendStep {
        match claim_status {
            ClaimStatus::Lost { epoch } => AppendStep::StepDown { epoch },
            ClaimStatus::Ours { .. } | ClaimStatus::Believed { .. } => AppendStep::Resend,
        }
    }
    /// Compares the attempt with a head. The order in which the store checks the conditions does not matter. A
    /// condition that has failed never holds again, so it also fails for every delayed try of this attempt.
    fn compare_with_head(&self, head: ObservedHead, claim_status: ClaimStatus) -> AppendStep {
        let Attempt { tail, epoch, first_us, batch } = self.attempt;
        if head.batch == batch || (crate::planted!(RefusalTakenForSuccess) && head.tail > tail) {
            return AppendStep::Acknowledge;
        }

        if let ClaimStatus::Lost { epoch } = claim_status {
            return AppendStep::StepDown { epoch };
        }
        if head.epoch > epoch {
            match claim_status {
                ClaimStatus::Ours { epoch } if epoch < head.epoch => {
                    return AppendStep::RaiseEpoch { to: head.epoch.saturating_add(1) };
                }
                ClaimStatus::Believed { epoch } if epoch < head.epoch => return AppendStep::VerifyClaim,
                _ => {}
            }
        }

        if head.tail < tail {
            return AppendStep::Diverged { believed: tail, found: head.tail };
        }
        if head.epoch > epoch || head.tail > tail || head.last_us >= first_us {
            let through = head.tail;
            let last_us = head.last_us;
            return AppendStep::LoadRows { after: tail, through, last_us, find_mine: self.has_unknown_try };
        }
        self.resend_unless_lost(claim_status)
    }
}

#[cfg(test)]
mod tests;
