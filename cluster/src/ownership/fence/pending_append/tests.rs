//! Tests the decision table of rules F3 to F5, and the properties that hold for any order of responses.

use super::*;
use crate::ownership::fence::pending_append::ClaimStatus::{Believed, Lost, Ours};
use crate::ownership::fence::pending_append::TryOutcome::{
    Already, Applied, HeadRead, NotWritten, Refused, Unknown,
};
use proptest::prelude::*;

const MINE: [u8; 16] = [1; 16];
const OTHER: [u8; 16] = [2; 16];
const ATTEMPT: Attempt = Attempt { tail: 10, epoch: 3, first_us: 500, batch: MINE };

fn head(tail: u64, epoch: u64, last_us: u64) -> ObservedHead {
    ObservedHead { tail, epoch, last_us, batch: OTHER }
}
fn load(through: u64, last_us: u64, find_mine: bool) -> AppendStep {
    AppendStep::LoadRows { after: 10, through, last_us, find_mine }
}

fn assert_next_steps(table: impl IntoIterator<Item = (TryOutcome, ClaimStatus, AppendStep, &'static str)>) {
    for (outcome, claim_status, next, why) in table {
        assert_eq!(
            PendingAppend::new(ATTEMPT).settle(outcome, claim_status),
            next,
            "{why}: {outcome:?} {claim_status:?}"
        );
    }
}

#[test]
fn each_outcome_has_one_next_step() {
    let believed = Believed { epoch: 3 };
    let lost = Lost { epoch: 9 };
    let down = AppendStep::StepDown { epoch: 9 };
    let mine = ObservedHead { batch: MINE, ..head(12, 3, 501) };
    let table = [
        (Applied, believed, AppendStep::Acknowledge, "F3"),
        (Already, believed, AppendStep::Acknowledge, "F3"),
        (
            Applied,
            lost,
            AppendStep::Acknowledge,
            "an applied batch is acknowledged even after losing the slot",
        ),
        (Unknown, believed, AppendStep::Resend, "F5"),
        (Unknown, lost, down, "the new owner settles it"),
        (NotWritten, believed, AppendStep::Refuse, "no try has an unknown outcome"),
        (Refused(Some(mine)), lost, AppendStep::Acknowledge, "our batch id"),
        (HeadRead(Some(mine)), believed, AppendStep::Acknowledge, "F5: our batch id"),
        (
            HeadRead(Some(head(10, 3, 400))),
            believed,
            AppendStep::Resend,
            "F5: an unchanged tail settles nothing",
        ),
        (HeadRead(None), believed, AppendStep::Diverged { believed: 10, found: 0 }, "log is missing"),
    ];
    assert_next_steps(table);
}

#[test]
fn each_refusal_has_one_next_step() {
    let ours = Ours { epoch: 3 };
    let believed = Believed { epoch: 3 };
    let lost = Lost { epoch: 9 };
    let down = AppendStep::StepDown { epoch: 9 };
    let table = [
        (Refused(Some(head(12, 4, 600))), lost, down, "F4: not ours"),
        (
            Refused(Some(head(12, 4, 600))),
            believed,
            AppendStep::VerifyClaim,
            "F4: higher epoch, row not read",
        ),
        (
            Refused(Some(head(12, 7, 600))),
            ours,
            AppendStep::RaiseEpoch { to: 8 },
            "F4: came from another slot",
        ),
        (
            Refused(Some(head(10, 7, 400))),
            ours,
            AppendStep::RaiseEpoch { to: 8 },
            "F4: also on an equal tail",
        ),
        (Refused(Some(head(12, 7, 600))), Ours { epoch: 8 }, load(12, 600, false), "F4: once raised"),
        (Refused(Some(head(12, 7, 600))), Ours { epoch: 7 }, load(12, 600, false), "F4: as high as the head"),
        (
            Refused(Some(head(10, 7, 400))),
            Ours { epoch: 7 },
            load(10, 400, false),
            "F4: built under too low an epoch",
        ),
        (
            Refused(Some(head(12, 4, 600))),
            Believed { epoch: 4 },
            load(12, 600, false),
            "F4: no higher epoch exists",
        ),
        (
            Refused(Some(head(12, 3, 600))),
            Ours { epoch: 2 },
            load(12, 600, false),
            "only a higher head requires a raise",
        ),
        (Refused(Some(head(12, 3, 600))), believed, load(12, 600, false), "F4: load the new rows"),
        (
            Refused(Some(head(12, 1, 600))),
            believed,
            load(12, 600, false),
            "a replaced owner with a lower epoch wrote first",
        ),
        (Refused(Some(head(10, 3, 500))), believed, load(10, 500, false), "time would not increase: rebuild"),
        (
            Refused(Some(head(9, 3, 400))),
            believed,
            AppendStep::Diverged { believed: 10, found: 9 },
            "log is shorter",
        ),
        (Refused(None), believed, AppendStep::ReadHead, "F4: a missing partition returns nothing"),
        (Refused(None), lost, down, "F4"),
    ];
    assert_next_steps(table);
}

#[test]
fn unwritten_try_does_not_resolve_an_earlier_unknown_one() {
    let mut pending = PendingAppend::new(ATTEMPT);
    assert_eq!(pending.settle(Unknown, Believed { epoch: 3 }), AppendStep::Resend);
    assert_eq!(pending.settle(NotWritten, Believed { epoch: 3 }), AppendStep::Resend);
    assert_eq!(pending.settle(Refused(Some(head(14, 3, 900))), Believed { epoch: 3 }), load(14, 900, true));
}

#[test]
fn the_first_append_of_a_log_is_resent_when_a_read_finds_no_head() {
    let mut pending = PendingAppend::new(Attempt { tail: 0, ..ATTEMPT });
    assert_eq!(pending.settle(HeadRead(None), Believed { epoch: 3 }), AppendStep::Resend);
}

fn heads() -> impl Strategy<Value = ObservedHead> {
    (8u64..14, 1u64..6, 490u64..510, prop_oneof![Just(MINE), Just(OTHER)])
        .prop_map(|(tail, epoch, last_us, batch)| ObservedHead { tail, epoch, last_us, batch })
}
fn outcomes() -> impl Strategy<Value = TryOutcome> {
    prop_oneof![
        Just(Applied),
        Just(Already),
        Just(Unknown),
        Just(NotWritten),
        proptest::option::of(heads()).prop_map(Refused),
        proptest::option::of(heads()).prop_map(HeadRead),
    ]
}
fn claim_statuses() -> impl Strategy<Value = ClaimStatus> {
    (0u8..3, 3u64..7).prop_map(|(kind, epoch)| match kind {
        0 => Ours { epoch },
        1 => Believed { epoch },
        _ => Lost { epoch },
    })
}

proptest! {
    #[test]
    fn acknowledges_only_what_the_store_confirms(
        answers in proptest::collection::vec((outcomes(), claim_statuses()), 1..12),
    ) {
        let mut flight = PendingAppend::new(ATTEMPT);
        let mut open = false;
        for (outcome, standing) in answers {
            let next = flight.settle(outcome, standing);
            let there = match outcome {
                Applied | Already => true,
                Refused(Some(head)) | HeadRead(Some(head)) => head.batch == MINE,
                _ => false,
            };
            prop_assert_eq!(next == AppendStep::Acknowledge, there);
            prop_assert_eq!(flight.attempt(), &ATTEMPT, "a resend carries the same attempt");
            open |= outcome == Unknown;
            prop_assert!(!(open && next == AppendStep::Refuse), "an unknown outcome was reported as not written");
        }
    }
}

/// A log modelled as one register. Tries may be applied late or never, and responses may be lost.
struct Log {
    head: ObservedHead,
    rows: Vec<[u8; 16]>,
}

impl Log {
    fn apply(&mut self, attempt: Attempt) -> TryOutcome {
        let head = self.head;
        if head.batch == attempt.batch {
            return Already;
        }
        if head.tail != attempt.tail || head.epoch > attempt.epoch || head.last_us >= attempt.first_us {
            return Refused(Some(head));
        }
        let Attempt { tail, epoch, first_us, batch } = attempt;
        self.head = ObservedHead { tail: tail + 1, epoch, last_us: first_us, batch };
        self.rows.push(batch);
        Applied
    }
}

/// An owner that keeps one attempt in flight and builds the next one only when the rules allow it.
struct Writer {
    epoch: u64,
    flight: PendingAppend,
    built: u8,
    id: u8,
}

impl Writer {
    fn new(id: u8, epoch: u64) -> Self {
        let attempt = Attempt { tail: 0, epoch, first_us: u64::from(id), batch: [id; 16] };
        Self { epoch, flight: PendingAppend::new(attempt), built: 0, id }
    }
    /// Settles a try. If the attempt ended, returns its batch id and whether it was acknowledged.
    fn settle(&mut self, log: &Log, outcome: TryOutcome) -> Option<([u8; 16], bool)> {
        let mut claim_status = Believed { epoch: self.epoch };
        loop {
            let ended = (self.flight.attempt().batch, false);
            match self.flight.settle(outcome, claim_status) {
                AppendStep::Resend => return None,
                AppendStep::VerifyClaim => claim_status = Ours { epoch: self.epoch },
                AppendStep::RaiseEpoch { to } => {
                    self.epoch = to;
                    claim_status = Ours { epoch: to };
                }
                AppendStep::Acknowledge => {
                    self.build(log.head);
                    return Some((ended.0, true));
                }
                AppendStep::LoadRows { find_mine, .. } => {
                    let mine = find_mine && log.rows.contains(&ended.0);
                    self.build(log.head);
                    return Some((ended.0, mine));
                }
                other => panic!("not reached in this history: {other:?}"),
            }
        }
    }
    fn build(&mut self, head: ObservedHead) {
        self.built += 1;
        let mut batch = [self.id; 16];
        batch[0] = self.built;
        let first_us = head.last_us + 1;
        self.flight = PendingAppend::new(Attempt { tail: head.tail, epoch: self.epoch, first_us, batch });
    }
}

proptest! {
    #[test]
    fn acknowledged_batches_commit_once_and_abandoned_ones_never(
        steps in proptest::collection::vec((0usize..2, 0u8..4, any::<prop::sample::Index>()), 1..200),
    ) {
        let mut log = Log { head: ObservedHead { tail: 0, epoch: 0, last_us: 0, batch: [0; 16] }, rows: vec![] };
        let mut writers = [Writer::new(101, 1), Writer::new(102, 2)];
        let mut frozen: Vec<Attempt> = Vec::new();
        let mut acked = Vec::new();
        let mut given_up = Vec::new();
        for (who, what, pick) in steps {
            let attempt = *writers[who].flight.attempt();
            let outcome = match what {
                0 => log.apply(attempt),
                1 => { log.apply(attempt); Unknown }
                2 => { frozen.push(attempt); Unknown }
                _ if frozen.is_empty() => continue,
                _ => { log.apply(frozen.swap_remove(pick.index(frozen.len()))); continue }
            };
            match writers[who].settle(&log, outcome) {
                Some((batch, true)) => acked.push(batch),
                Some((batch, false)) => given_up.push(batch),
                None => {}
            }
        }
        for late in frozen {
            log.apply(late);
        }
        let times = |batch| log.rows.iter().filter(|row| **row == batch).count();
        prop_assert!(acked.iter().all(|batch| times(*batch) == 1), "an acknowledged batch is not in the log once");
        prop_assert!(given_up.iter().all(|batch| times(*batch) == 0), "an abandoned batch is in the log");
        prop_assert!(log.rows.iter().all(|batch| times(*batch) == 1), "a batch was applied twice");
    }
}
