//! A model of one workspace in `sync`, with two storing regions and their witness.
//!
//! It has no time and no failure detector: either region, or an operator in it, may claim a term at any step, and use
//! the grant at any later one. A crash or a partition is a run in which some steps are not taken. The races within a
//! shipment are left to [`crate::regions`].

use crate::search::{self, Report};
use stateright::{Model, Property};
use std::fmt;

/// Number of events that clients write.
const POSTS: u8 = 1;
/// Number of terms that the witness opens.
const TERMS: usize = 3;
/// Number of failovers, suspensions and moves together.
const CHANGES: u8 = 3;

const KEPT: &str = "the newest home has every acknowledged event";
const ONE_HOME: &str = "a replaced home acknowledges nothing";

/// The correct rules, or one injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    Correct,
    /// The witness grants a term to each region that asks.
    GrantTwice,
    /// A witness that has lost its disk takes an unknown term for an open one.
    GrantUnknown,
    /// A witness that starts trusts the open terms on its disk, which may be a snapshot.
    KeepOpenTerms,
    /// The home uses a term that the standby may not have.
    UseUnshared,
    /// A suspension leaves the standby ready.
    StayReady,
    /// The home acknowledges by the record that it had before the append.
    TrustLease,
    /// An operator's failover does not ask the witness.
    FailoverUnasked,
    /// An operator's override does not ask the witness.
    OverrideUnasked,
    /// A move's handover removes the term.
    MoveDropsTerm,
}

/// A home record. The home is region `generation % 2`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Record {
    generation: u8,
    failed_over: bool,
    version: u8,
    is_ready: bool,
    is_suspended: bool,
    term: Option<usize>,
    is_unshared: bool,
}

impl Record {
    fn home(self) -> usize {
        usize::from(self.generation % 2)
    }
    fn rank(self) -> (u8, bool, u8) {
        (self.generation, self.failed_over, self.version)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Term {
    #[default]
    Unknown,
    Open,
    Granted(usize),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Region {
    record: Record,
    /// The keys of the stored events, as a bit set.
    log: u8,
    /// An event that is stored and not acknowledged, with the record at that time.
    pending: Option<(u8, Record)>,
    /// Whether the other region has stored the present record.
    has_published: bool,
    grants: [bool; TERMS],
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    regions: [Region; 2],
    witness: [Term; TERMS],
    opened: usize,
    has_restarted: bool,
    posts: u8,
    changes: u8,
    acknowledged: u8,
    had_two_homes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Append,
    Acknowledge,
    Publish,
    TakeTerm,
    MarkShared,
    Claim,
    Promote { by_operator: bool },
    Suspend { by_operator: bool },
    Resume,
    Confirm,
    Move,
    RestartWitness(Disk),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Disk {
    Same,
    Empty,
    /// A snapshot from before its grants.
    Older,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Step(usize, Action);

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.1 {
            Action::Append => "stores a post",
            Action::Acknowledge => "acknowledges its post",
            Action::Publish => "sends its record to the other",
            Action::TakeTerm => "writes a new term into its record",
            Action::MarkShared => "notes that the standby has the term",
            Action::Claim => "is granted its record's term",
            Action::Promote { by_operator: false } => "takes over",
            Action::Promote { by_operator: true } => "takes over on an operator's order",
            Action::Suspend { by_operator: false } => "continues alone",
            Action::Suspend { by_operator: true } => "continues alone on an operator's order",
            Action::Resume => "returns to sync",
            Action::Confirm => "confirms the standby's log",
            Action::Move => "hands the workspace over",
            Action::RestartWitness(disk) => return write!(f, "the witness restarts (disk: {disk:?})"),
        };
        write!(f, "region {} {what}", self.0)
    }
}

/// Makes a step impossible unless the condition holds.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl State {
    fn write(&mut self, at: usize, record: Record) {
        self.regions[at].record = Record { version: record.version + 1, ..record };
        self.regions[at].has_published = false;
    }

    fn count_change(&mut self) -> Option<()> {
        self.changes += 1;
        require(self.changes <= CHANGES)
    }

    fn acknowledge(&mut self, at: usize, rules: Rules) -> Option<()> {
        let (key, before) = self.regions[at].pending.take()?;
        let record = if rules == Rules::TrustLease { before } else { self.regions[at].record };
        require(record.generation == before.generation)?;
        let other = &mut self.regions[1 - at];
        if !record.is_suspended {
            require(other.record.generation == record.generation)?;
            other.log |= key;
        }
        self.had_two_homes |= other.record.generation > record.generation;
        self.acknowledged |= key;
        Some(())
    }

    fn publish(&mut self, at: usize) -> Option<()> {
        let record = self.regions[at].record;
        let other = &mut self.regions[1 - at];
        require(record.rank() >= other.record.rank())?;
        other.record = record;
        other.has_published = true;
        self.regions[at].has_published = true;
        Some(())
    }

    fn claim(&mut self, at: usize, rules: Rules) -> Option<()> {
        let term = self.regions[at].record.term?;
        require(match self.witness[term] {
            Term::Unknown => rules == Rules::GrantUnknown,
            Term::Open => true,
            Term::Granted(to) => to == at || rules == Rules::GrantTwice,
        })?;
        self.witness[term] = Term::Granted(at);
        self.regions[at].grants[term] = true;
        Some(())
    }

    fn restart_witness(&mut self, disk: Disk, rules: Rules) -> Option<()> {
        require(!std::mem::replace(&mut self.has_restarted, true))?;
        for term in &mut self.witness[..self.opened] {
            let stored = match disk {
                Disk::Same => *term,
                Disk::Empty => Term::Unknown,
                Disk::Older => Term::Open,
            };
            *term =
                if stored == Term::Open && rules != Rules::KeepOpenTerms { Term::Unknown } else { stored };
        }
        Some(())
    }

    /// Without a term, only an operator acts.
    fn is_granted(&self, at: usize, by_operator: bool) -> bool {
        self.regions[at].record.term.map_or(by_operator, |term| self.regions[at].grants[term])
    }

    fn promote(&mut self, at: usize, by_operator: bool, rules: Rules) -> Option<()> {
        let record = self.regions[at].record;
        require(record.home() != at && record.is_ready && !record.is_suspended)?;
        require(self.is_granted(at, by_operator) || (by_operator && rules == Rules::FailoverUnasked))?;
        let generation = record.generation + 1;
        self.write(
            at,
            Record { generation, failed_over: true, is_ready: false, is_suspended: true, ..record },
        );
        self.count_change()
    }

    fn act_as_home(&mut self, at: usize, action: Action, rules: Rules) -> Option<()> {
        let Region { mut record, has_published, pending, log, .. } = self.regions[at];
        require(record.home() == at)?;
        match action {
            Action::Append => {
                require(self.posts < POSTS && pending.is_none())?;
                self.posts += 1;
                self.regions[at].log |= 1 << self.posts;
                self.regions[at].pending = Some((1 << self.posts, Record { version: 0, ..record }));
                return Some(());
            }
            Action::TakeTerm => {
                *self.witness.get_mut(self.opened)? = Term::Open;
                record.term = Some(self.opened);
                record.is_unshared = true;
                self.opened += 1;
            }
            Action::MarkShared => require(has_published && std::mem::take(&mut record.is_unshared))?,
            Action::Suspend { by_operator } => {
                let is_shared = !record.is_unshared || rules == Rules::UseUnshared;
                let is_unasked = by_operator && rules == Rules::OverrideUnasked;
                require(
                    !record.is_suspended && (is_unasked || (is_shared && self.is_granted(at, by_operator))),
                )?;
                record.is_suspended = true;
                record.is_ready = record.is_ready && rules == Rules::StayReady;
                self.count_change()?;
            }
            Action::Resume => require(std::mem::take(&mut record.is_suspended))?,
            Action::Confirm => {
                require(!record.is_suspended && !record.is_ready && self.regions[1 - at].record == record)?;
                self.regions[1 - at].log = log;
                record.is_ready = true;
            }
            _ => {
                require(has_published && record.is_ready && !record.is_suspended)?;
                record.generation += 1;
                record.failed_over = false;
                record.term.take_if(|_| rules == Rules::MoveDropsTerm);
                self.count_change()?;
            }
        }
        self.write(at, record);
        Some(())
    }

    fn newest(&self) -> Record {
        let [one, other] = self.regions.map(|region| region.record);
        if one.rank() > other.rank() { one } else { other }
    }

    /// Keeps only the order of the two versions, so that equivalent states are one.
    fn renumber(&mut self) {
        let lowest = self.regions[0].record.version.min(self.regions[1].record.version);
        for region in &mut self.regions {
            region.record.version = u8::from(region.record.version > lowest);
        }
    }
}

impl Model for Rules {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let record = Record { is_ready: true, term: Some(0), ..Record::default() };
        let region = Region { record, has_published: true, ..Region::default() };
        let mut state = State { regions: [region; 2], opened: 1, ..State::default() };
        state.witness[0] = Term::Open;
        vec![state]
    }

    fn actions(&self, _: &State, steps: &mut Vec<Step>) {
        use Action::{Acknowledge, Append, Claim, Confirm, MarkShared, Move, Publish, Resume, TakeTerm};
        let plain = [Append, Acknowledge, Publish, TakeTerm, MarkShared, Claim, Resume, Confirm, Move];
        let either = |by_operator| [Action::Promote { by_operator }, Action::Suspend { by_operator }];
        for action in plain.into_iter().chain(either(false)).chain(either(true)) {
            steps.extend([Step(0, action), Step(1, action)]);
        }
        steps
            .extend([Disk::Same, Disk::Empty, Disk::Older].map(|disk| Step(0, Action::RestartWitness(disk))));
    }

    fn next_state(&self, state: &State, Step(at, action): Step) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Acknowledge => next.acknowledge(at, *self)?,
            Action::Publish => next.publish(at)?,
            Action::Claim => next.claim(at, *self)?,
            Action::Promote { by_operator } => next.promote(at, by_operator, *self)?,
            Action::RestartWitness(disk) => next.restart_witness(disk, *self)?,
            _ => next.act_as_home(at, action, *self)?,
        }
        next.renumber();
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(KEPT, |_, state| {
                state.acknowledged & !state.regions[state.newest().home()].log == 0
            }),
            Property::<Self>::always(ONE_HOME, |_, state| !state.had_two_homes),
            Property::<Self>::sometimes("a replaced home takes over again under a new term", |_, state| {
                let has_both = state.regions[1].grants[0] && state.witness[1] == Term::Granted(0);
                let newest = state.newest();
                has_both && state.acknowledged != 0 && newest.generation == 2 && newest.failed_over
            }),
        ]
    }
}

/// Returns an iterator that checks the correct rules, and then each injected bug.
pub fn check_all() -> impl Iterator<Item = Report> {
    let cases = [
        (Rules::Correct, None),
        (Rules::GrantTwice, Some(ONE_HOME)),
        (Rules::GrantUnknown, Some(KEPT)),
        (Rules::KeepOpenTerms, Some(KEPT)),
        (Rules::UseUnshared, Some(ONE_HOME)),
        (Rules::StayReady, Some(KEPT)),
        (Rules::TrustLease, Some(ONE_HOME)),
        (Rules::FailoverUnasked, Some(KEPT)),
        (Rules::OverrideUnasked, Some(ONE_HOME)),
        (Rules::MoveDropsTerm, Some(ONE_HOME)),
    ];
    cases.into_iter().map(|(rules, expected)| search::check("witness", format!("{rules:?}"), rules, expected))
}

/// Only the nightly run has this test.
#[cfg(test)]
mod full_size {
    #[test]
    fn one_region_continues_and_every_injected_bug_is_found() {
        for report in super::check_all() {
            println!("{report}");
            assert!(report.is_as_expected, "{report}: {:#?}", report.steps);
        }
    }
}
