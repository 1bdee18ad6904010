//! A model of one log in two storing regions, one of which comes back on an empty disk or on an older snapshot.
//!
//! It leaves the races of a healthy pair to [`crate::regions`]: an append, a shipment, a comparison and a copy are each
//! one step, and so are a move's last confirmation and its pause. A region may never notice a snapshot by its count of
//! contacts, which shows that keeping the data does not depend on that. No operator discards anything.

use crate::search::{self, Report};
use stateright::{Model, Property};
use std::fmt;

/// Number of events that clients write, after the one that creates the workspace.
const POSTS: u8 = 2;
/// How often the home may change.
const CHANGES: u8 = 2;
/// The key of an append that commits in a former home, and that nobody acknowledges.
const LATE: u8 = POSTS + 1;
/// Takes the place of an id in a region that never had its copy.
const LOST_STORE: u8 = 0;

const KEPT: &str = "an acknowledged event that survives on any disk stays on one";

/// The correct rules, or one injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    Correct,
    /// A standby is promoted on its record alone.
    PromoteAnyStore,
    /// A standby's events of earlier generations are replaced whatever has happened to the stores.
    PastAlwaysSettled,
    /// A standby's events of the current generation are replaced too.
    HomeAlwaysRight,
    /// A region adopts a record without checking that it follows its own.
    AdoptUnchecked,
    /// An interrupted move hands over without confirming the logs again.
    MoveResumed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stage {
    Returning,
    Copying,
    Following,
    #[default]
    Ready,
    /// Ready, and waiting for the handover of a move.
    Paused,
}

/// A home record. The home is region `generation % 2`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Record {
    generation: u8,
    failed_over: bool,
    version: u8,
    stage: Stage,
    stores: [u8; 2],
    has_diverged: bool,
}

impl Record {
    fn home(self) -> usize {
        usize::from(self.generation % 2)
    }
    fn rank(self) -> (u8, bool, u8) {
        (self.generation, self.failed_over, self.version)
    }
    fn ships(self) -> bool {
        self.stage >= Stage::Following
    }
    /// Returns whether a region that has `stored` can receive this record without having lost its own changes.
    fn can_follow(self, stored: Option<Self>, at: usize) -> bool {
        match stored {
            _ if self.home() == at => {
                stored.is_some_and(|stored| (stored.generation + 1, false, stored.version + 1) == self.rank())
            }
            Some(stored) if stored.home() == at => self.stage == Stage::Returning,
            _ => !self.ships() || stored.is_some_and(|stored| stored.generation == self.generation),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Event {
    key: u8,
    generation: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Disk {
    id: u8,
    record: Option<Record>,
    log: Vec<Event>,
}

impl Disk {
    /// Returns the keys of the events, as a bit set.
    fn keys(&self) -> u8 {
        self.log.iter().fold(0, |set, event| set | (1 << event.key))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    disks: [Disk; 2],
    snapshot: Option<(usize, Disk)>,
    has_failed: bool,
    /// The region that has restarted, until it has heard the other one.
    unheard: Option<usize>,
    /// Whether no region has restarted since the last confirmation of a move.
    is_move_unbroken: bool,
    last_id: u8,
    posts: u8,
    had_late_append: bool,
    /// The acknowledged keys, without those that the fault has destroyed.
    acknowledged: u8,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Post,
    LateAppend,
    Pull { notices_snapshot: bool },
    Job,
    Promote,
    Snapshot,
    Fail { is_empty: bool },
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Step(usize, Action);

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.1 {
            Action::Post => "acknowledges a post",
            Action::LateAppend => "commits an append of its time as the home",
            Action::Pull { notices_snapshot: false } => "pulls the other's record",
            Action::Pull { notices_snapshot: true } => {
                "pulls the other's record, and finds that it has gone back"
            }
            Action::Job => "ships, or takes the next step of its job",
            Action::Promote => "is promoted",
            Action::Snapshot => "gets a snapshot",
            Action::Fail { is_empty: true } => "restarts on an empty disk",
            Action::Fail { is_empty: false } => "restarts on its snapshot",
        };
        write!(f, "region {} {what}", self.0)
    }
}

/// Makes a step impossible unless the condition holds.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl State {
    fn stored_keys(&self) -> u8 {
        self.disks[0].keys() | self.disks[1].keys()
    }

    fn own_record(&self, at: usize) -> Option<Record> {
        self.disks[at].record.filter(|record| record.home() == at)
    }

    fn write(&mut self, at: usize, record: Record) {
        self.disks[at].record = Some(Record { version: record.version + 1, ..record });
    }

    fn renew(&mut self, at: usize) {
        self.last_id += 1;
        self.disks[at].id = self.last_id;
    }

    fn post(&mut self, at: usize) -> Option<()> {
        let record = self.own_record(at)?;
        let disk = &mut self.disks[at];
        let is_confirmed = self.unheard != Some(at) && record.stores[at] == disk.id;
        require(self.posts < POSTS && record.stage != Stage::Paused && !disk.log.is_empty())?;
        require(is_confirmed || !record.ships())?;
        self.posts += 1;
        disk.log.push(Event { key: self.posts, generation: record.generation });
        self.acknowledged |= 1 << self.posts;
        Some(())
    }

    fn append_late(&mut self, at: usize) -> Option<()> {
        let generation =
            self.disks[at].record.filter(|record| record.home() != at)?.generation.checked_sub(1)?;
        require(
            !self.has_failed && !self.had_late_append && self.disks[at].log.last()?.generation <= generation,
        )?;
        self.had_late_append = true;
        self.disks[at].log.push(Event { key: LATE, generation });
        Some(())
    }

    fn pull(&mut self, at: usize, notices_snapshot: bool, rules: Rules) -> Option<()> {
        if notices_snapshot {
            require(self.unheard == Some(at))?;
            self.renew(at);
        }
        self.unheard.take_if(|unheard| *unheard == at);
        let stored = self.disks[at].record;
        let is_newer = |record: &Record| stored.is_none_or(|stored| record.rank() > stored.rank());
        let Some(mut record) = self.disks[1 - at].record.filter(is_newer) else { return Some(()) };
        if !record.can_follow(stored, at) && rules != Rules::AdoptUnchecked {
            self.renew(at);
            if stored.is_none_or(|stored| stored.generation != record.generation) {
                record.stores[at] = LOST_STORE;
            }
        }
        self.disks[at].record = Some(record);
        Some(())
    }

    /// Returns whether the standby has events that may exist nowhere else.
    fn is_standby_ahead(&self, at: usize, record: Record, rules: Rules) -> bool {
        let own = &self.disks[at].log;
        let theirs = &self.disks[1 - at].log;
        let has_same_stores = record.stores == [self.disks[0].id, self.disks[1].id] && !record.has_diverged;
        let is_past = theirs.last().is_some_and(|last| last.generation < record.generation);
        let is_settled = match rules {
            Rules::PastAlwaysSettled => is_past,
            Rules::HomeAlwaysRight => has_same_stores,
            _ => is_past && has_same_stores,
        };
        !own.starts_with(theirs) && !is_settled
    }

    /// Appends the returned region's events. Without the workspace, they can only be reported.
    fn recover(&mut self, at: usize, generation: u8) {
        for Event { key, .. } in self.disks[1 - at].log.clone() {
            if !self.disks[at].log.is_empty() && self.disks[at].keys() & (1 << key) == 0 {
                self.disks[at].log.push(Event { key, generation });
            }
        }
    }

    fn run_job(&mut self, at: usize, rules: Rules) -> Option<()> {
        let mut record = self.own_record(at)?;
        let other = 1 - at;
        let is_published = self.disks[other]
            .record
            .is_some_and(|theirs| Record { stores: record.stores, ..theirs } == record);
        require(is_published && self.unheard.is_none())?;
        let own_id = self.disks[at].id;
        let their_id = self.disks[other].id;
        let own = self.disks[at].log.clone();
        let theirs = self.disks[other].log.clone();
        let is_recovering = record.stage == Stage::Returning && record.stores[at] != LOST_STORE;
        match record.stage {
            _ if is_recovering && !record.has_diverged => {
                self.recover(at, record.generation);
                record.stage = Stage::Copying;
                record.stores[at] = own_id;
                record.stores[other] = their_id;
            }
            _ if self.is_standby_ahead(at, record, rules) => {
                require(!std::mem::replace(&mut record.has_diverged, true))?;
            }
            _ if record.stores[at] != own_id || record.has_diverged => {
                record.stores[at] = own_id;
                record.has_diverged = false;
                record.stage = record.stage.min(Stage::Following);
            }
            Stage::Ready | Stage::Paused if record.stores[other] != their_id => {
                record.stage = Stage::Following
            }
            Stage::Paused if !self.is_move_unbroken && rules != Rules::MoveResumed => {
                record.stage = Stage::Following
            }
            Stage::Paused => {
                record = Record {
                    generation: record.generation + 1,
                    failed_over: false,
                    stage: Stage::Ready,
                    ..record
                };
            }
            Stage::Returning | Stage::Copying => {
                (self.disks[other].log, record.stage) = (own, Stage::Following)
            }
            Stage::Ready if !own.starts_with(&theirs) => record.stage = Stage::Following,
            Stage::Following if !own.starts_with(&theirs) => record.stage = Stage::Copying,
            _ if theirs.len() < own.len() => {
                self.disks[other].log.push(own[theirs.len()]);
                return Some(());
            }
            Stage::Following => {
                record.stage = Stage::Ready;
                record.stores[other] = their_id;
            }
            Stage::Ready => {
                require(record.generation < CHANGES)?;
                record.stage = Stage::Paused;
                self.is_move_unbroken = true;
                self.write(other, record);
            }
        }
        self.write(at, record);
        Some(())
    }

    /// The operator adds `--incomplete` only where `cluster health` says so.
    fn promote(&mut self, at: usize, rules: Rules) -> Option<()> {
        let mut record = self.disks[at].record?;
        let id = self.disks[at].id;
        require(record.home() != at && record.generation < CHANGES)?;
        let has_store = record.stores[at] == id || rules == Rules::PromoteAnyStore;
        require(
            (record.stage >= Stage::Ready && has_store)
                || (record.has_diverged && !self.disks[at].log.is_empty()),
        )?;
        record.stores[at] = id;
        record.has_diverged = false;
        self.write(
            at,
            Record {
                generation: record.generation + 1,
                failed_over: true,
                stage: Stage::Returning,
                ..record
            },
        );
        Some(())
    }

    fn fail(&mut self, at: usize, is_empty: bool) -> Option<()> {
        require(!self.has_failed && is_empty == self.snapshot.is_none())?;
        match self.snapshot.take() {
            Some((of, disk)) => self.disks[at] = (of == at).then_some(disk)?,
            None => {
                self.disks[at] = Disk::default();
                self.renew(at);
            }
        }
        self.has_failed = true;
        self.unheard = Some(at);
        self.is_move_unbroken = false;
        self.acknowledged &= self.stored_keys();
        Some(())
    }
}

impl Model for Rules {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let record = Some(Record { stores: [1, 2], ..Record::default() });
        let disks = [1, 2].map(|id| Disk { id, record, log: vec![Event { key: 0, generation: 0 }] });
        vec![State { disks, last_id: 2, acknowledged: 1, ..State::default() }]
    }

    fn actions(&self, _: &State, steps: &mut Vec<Step>) {
        for at in 0..2 {
            let plain = [Action::Post, Action::LateAppend, Action::Job, Action::Promote, Action::Snapshot];
            let either = |is| [Action::Pull { notices_snapshot: is }, Action::Fail { is_empty: is }];
            steps.extend(
                plain.into_iter().chain(either(false)).chain(either(true)).map(|action| Step(at, action)),
            );
        }
    }

    fn next_state(&self, state: &State, Step(at, action): Step) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Post => next.post(at)?,
            Action::LateAppend => next.append_late(at)?,
            Action::Pull { notices_snapshot } => next.pull(at, notices_snapshot, *self)?,
            Action::Job => next.run_job(at, *self)?,
            Action::Promote => next.promote(at, *self)?,
            Action::Snapshot => {
                require(!state.has_failed && state.snapshot.is_none())?;
                next.snapshot = Some((at, state.disks[at].clone()));
            }
            Action::Fail { is_empty } => next.fail(at, is_empty)?,
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(KEPT, |_, state| state.acknowledged & !state.stored_keys() == 0),
            Property::<Self>::always("without a lost disk, no operator has to decide", |_, state| {
                state.has_failed
                    || state.disks.iter().all(|disk| disk.record.is_none_or(|it| !it.has_diverged))
            }),
            Property::<Self>::sometimes("both copies are whole again after a fault", |_, state| {
                let is_whole = |disk: &Disk| {
                    disk.keys().count_ones() > 2 && disk.record.is_some_and(|it| it.stage == Stage::Ready)
                };
                state.last_id > 2 && state.disks.iter().all(is_whole)
            }),
        ]
    }
}

/// Returns an iterator that checks the correct rules, and then each injected bug.
pub fn check_all() -> impl Iterator<Item = Report> {
    let bugs = [
        Rules::PromoteAnyStore,
        Rules::PastAlwaysSettled,
        Rules::HomeAlwaysRight,
        Rules::AdoptUnchecked,
        Rules::MoveResumed,
    ];
    let cases = [(Rules::Correct, None)].into_iter().chain(bugs.map(|rules| (rules, Some(KEPT))));
    cases.map(|(rules, expected)| search::check("lost-disks", format!("{rules:?}"), rules, expected))
}

/// Only the nightly run has this test.
#[cfg(test)]
mod full_size {
    #[test]
    fn no_surviving_event_is_destroyed_and_every_injected_bug_is_found() {
        super::check_all().for_each(|report| assert!(report.is_as_expected, "{report}: {:#?}", report.steps));
    }
}
