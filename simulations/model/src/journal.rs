//! A model of one conditional write for a batch of channels. The Cassandra engine does not use this protocol;
//! `docs/internals/design/cassandra.md` says why.
//!
//! Each process has a *journal*: a register with the redo record of its last batch. To take a slot, a process revokes
//! the slot in its owner's journal, replays that journal's record, claims the slot, and reads the tail. There is no
//! time: any process may take a slot at any step, and a swap may commit at any step after it was sent. A process that
//! has crashed is one that takes no further step. Each slot has one channel.

use crate::search::{self, Report};
use stateright::{Model, Property};
use std::collections::BTreeSet;
use std::fmt;

const PROCESSES: usize = 3;
const SLOTS: usize = 2;
const BATCHES_MAX: u8 = 3;
const TAKEOVERS_MAX: u8 = 2;

const UNIQUE: &str = "a seq has one event";
const READABLE: &str = "an acknowledged event has its row";

/// The correct rules, or one injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    Correct,
    /// A revocation leaves the journal's version, so a swap in flight still commits.
    RevokeKeepsVersion,
    /// An owner goes on appending to a slot that was revoked in its journal.
    RevocationIgnored,
    /// The new owner does not replay the record.
    ReplaySkipped,
    /// The claim comes first, so that a third process looks in the wrong journal.
    ClaimBeforeRevoke,
    /// The claim does not compare the slot's epoch.
    BlindClaim,
    /// An owner sends its next batch before the rows of the last are written.
    RecordReplaced,
    /// An owner acknowledges before the rows are written.
    AckBeforeRows,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Event {
    slot: usize,
    seq: u8,
    batch: u8,
}

type Redo = [Option<Event>; SLOTS];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Journal {
    version: u8,
    /// For each slot, the highest epoch that may no longer append here.
    revoked: [u8; SLOTS],
    redo: Redo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Claim {
    slot: usize,
    owner: usize,
    epoch: u8,
}

/// What a process does next. The steps of a takeover hold the claim that it replaces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Next {
    #[default]
    Nothing,
    Swap(Redo),
    /// Reads the journal, because the swap's response may be lost.
    LearnOutcome(Redo),
    WriteRows(Redo),
    Revoke(Claim),
    Replay(Claim, Option<Event>),
    Claim(Claim),
    ReadTail(Claim),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    /// Its own journal, as it last read it.
    known: Journal,
    epochs: [u8; SLOTS],
    tails: [u8; SLOTS],
    next: Next,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    claims: Vec<Claim>,
    journals: [Journal; PROCESSES],
    processes: [Process; PROCESSES],
    committed: BTreeSet<Event>,
    rows: BTreeSet<Event>,
    acknowledged: BTreeSet<Event>,
    batches: u8,
    takeovers: u8,
}

impl State {
    /// Runs a process's next step, and returns the one after it.
    fn advance(&mut self, at: usize, rules: Rules) -> Next {
        let (process, claims_first) = (&mut self.processes[at], rules == Rules::ClaimBeforeRevoke);
        match process.next {
            Next::Nothing => Next::Nothing,
            Next::Swap(redo) => {
                if self.journals[at].version == process.known.version {
                    self.journals[at] = Journal { version: process.known.version + 1, redo, ..process.known };
                    self.committed.extend(redo.into_iter().flatten());
                }
                Next::LearnOutcome(redo)
            }
            Next::LearnOutcome(redo) => {
                process.known = self.journals[at];
                if process.known.redo != redo {
                    return Next::Nothing;
                }
                redo.iter().flatten().for_each(|event| process.tails[event.slot] = event.seq);
                self.acknowledged
                    .extend(redo.into_iter().flatten().filter(|_| rules == Rules::AckBeforeRows));
                Next::WriteRows(redo)
            }
            Next::WriteRows(mut redo) => {
                let event = redo.iter_mut().find_map(Option::take);
                self.rows.extend(event);
                self.acknowledged.extend(event);
                if redo == Redo::default() { Next::Nothing } else { Next::WriteRows(redo) }
            }
            Next::Revoke(old) => {
                let journal = &mut self.journals[old.owner];
                journal.version += u8::from(rules != Rules::RevokeKeepsVersion);
                journal.revoked[old.slot] = journal.revoked[old.slot].max(old.epoch);
                Next::Replay(old, journal.redo[old.slot])
            }
            Next::Replay(old, event) => {
                self.rows.extend(event.filter(|_| rules != Rules::ReplaySkipped));
                if claims_first { Next::ReadTail(old) } else { Next::Claim(old) }
            }
            Next::Claim(old) if self.claims[old.slot] != old && rules != Rules::BlindClaim => Next::Nothing,
            Next::Claim(old) => {
                self.claims[old.slot] = Claim { owner: at, epoch: old.epoch + 1, ..old };
                if claims_first { Next::Revoke(old) } else { Next::ReadTail(old) }
            }
            Next::ReadTail(old) => {
                let last = self.rows.iter().rfind(|row| row.slot == old.slot);
                process.tails[old.slot] = last.map_or(0, |row| row.seq);
                process.epochs[old.slot] = old.epoch + 1;
                Next::Nothing
            }
        }
    }

    /// Returns the batches and the takeovers that a process can begin.
    fn beginnings(&self, at: usize, rules: Rules) -> Vec<Next> {
        let Process { known, epochs, tails, .. } = self.processes[at];
        let event = |slot: usize| {
            let revoked = if rules == Rules::RevocationIgnored { 0 } else { known.revoked[slot] };
            (epochs[slot] > revoked).then_some(Event { slot, seq: tails[slot] + 1, batch: self.batches })
        };
        let batches = BTreeSet::from([[event(0), None], [None, event(1)], [event(0), event(1)]]);
        let batches =
            batches.into_iter().filter(|redo| self.batches < BATCHES_MAX && *redo != Redo::default());
        let claims = self.claims.iter().filter(|claim| self.takeovers < TAKEOVERS_MAX && claim.owner != at);
        let first = if rules == Rules::ClaimBeforeRevoke { Next::Claim } else { Next::Revoke };
        batches.map(Next::Swap).chain(claims.copied().map(first)).collect()
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Step {
    Plan(usize, Next),
    Run(usize, Next),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plan(at, next) => write!(f, "process {at} plans {next:?}"),
            Self::Run(at, next) => write!(f, "process {at} runs {next:?}"),
        }
    }
}

impl Model for Rules {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let claims = (0..SLOTS).map(|slot| Claim { slot, owner: 0, epoch: 1 }).collect();
        let mut state = State { claims, ..State::default() };
        state.processes[0].epochs = [1; SLOTS];
        vec![state]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (at, Process { next, .. }) in state.processes.into_iter().enumerate() {
            steps.extend((next != Next::Nothing).then_some(Step::Run(at, next)));
            if matches!((next, self), (Next::Nothing, _) | (Next::WriteRows(_), Self::RecordReplaced)) {
                steps.extend(state.beginnings(at, *self).into_iter().map(|next| Step::Plan(at, next)));
            }
        }
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        let mut state = state.clone();
        match step {
            Step::Run(at, _) => state.processes[at].next = state.advance(at, *self),
            Step::Plan(at, next) => {
                state.processes[at].next = next;
                match next {
                    Next::Swap(_) => state.batches += 1,
                    _ => state.takeovers += 1,
                }
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(UNIQUE, |_, state| {
                state.committed.iter().is_sorted_by(|one, next| (one.slot, one.seq) < (next.slot, next.seq))
            }),
            Property::<Self>::always(READABLE, |_, state| state.acknowledged.is_subset(&state.rows)),
            Property::<Self>::sometimes("a new owner commits a batch of two channels", |_, state| {
                state.journals[1].redo.iter().all(Option::is_some)
            }),
            Property::<Self>::sometimes("a new owner continues after a replayed event", |_, state| {
                state.acknowledged.first().is_some_and(|event| event.seq > 1)
            }),
            Property::<Self>::sometimes("a slot returns to its first owner", |_, state| {
                state.processes[0].epochs[0] > 1
            }),
        ]
    }
}

/// Returns an iterator that checks the correct rules, and then each injected bug.
pub fn check_all() -> impl Iterator<Item = Report> {
    let cases = [
        (Rules::Correct, None),
        (Rules::RevokeKeepsVersion, Some(UNIQUE)),
        (Rules::RevocationIgnored, Some(UNIQUE)),
        (Rules::ReplaySkipped, Some(UNIQUE)),
        (Rules::ClaimBeforeRevoke, Some(UNIQUE)),
        (Rules::BlindClaim, Some(UNIQUE)),
        (Rules::RecordReplaced, Some(UNIQUE)),
        (Rules::AckBeforeRows, Some(READABLE)),
    ];
    cases.into_iter().map(|(rules, expected)| search::check("journal", format!("{rules:?}"), rules, expected))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_protocol_holds_and_every_injected_bug_is_found() {
        super::check_all().for_each(|report| assert!(report.is_as_expected, "{report}: {:#?}", report.steps));
    }
}
