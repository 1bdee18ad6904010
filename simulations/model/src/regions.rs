//! A model of one log in two storing regions: appends, shipping, planned moves, failovers and returns.
//!
//! There is no time. An append or a shipment may commit at any step after it was sent, and an operator may promote the
//! standby while the home runs. An owner may act on any record that its region has had since the lease was last waited
//! out. Each attempt of a command has its own owner, and one that has crashed takes no further step.
//!
//! The model omits the pause of a move and the follower's check before an append, and so shows that neither is needed
//! to keep an event. It has no outbox, views or retention. A copy is one step together with its check of the record,
//! and recovery only notes the keys that it finds. The simulator's scenario `storing-regions` runs the real code.

use crate::search::{self, Report};
use stateright::{Model, Property};
use std::fmt;

const ATTEMPTS_MAX: usize = 2;
const GENERATIONS: usize = 3;

const LOSSLESS: &str = "a move or a sync failover keeps every acknowledged event";
const KEPT: &str = "an acknowledged event is in the log, or is recovered";
const ORDERED: &str = "no event follows one of a newer generation";
const PREFIX: &str = "logs that share an event share all earlier ones";

/// The correct rules, or one injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    Correct,
    /// The follower reads the record before its append instead of after it.
    FenceReadFirst,
    /// Epochs omit the generation, so an old home's may be the higher one.
    SlotEpochOnly,
    /// In `sync`, an owner acknowledges without the standby's confirmation.
    SyncAcksEarly,
    /// A new owner acknowledges a duplicate that the standby has not confirmed.
    DuplicateTrusted,
    /// The follower compares tails instead of heads.
    TailsCompared,
    /// An owner does not check the record again after its append.
    NoCheckAfterAppend,
    /// A returned region's log is replaced before its tail is recovered.
    ResetFirst,
    /// The orphaned tail begins after the new home's last event of an older generation.
    CutByGeneration,
    /// The orphaned tail is read while owners may still hold the old record.
    RecoveryInLease,
    /// The standby is compared while owners may still hold a record that says `async`.
    ReadyInLease,
    /// The home stops waiting for a diverged standby that still takes itself to be ready.
    RepairUnpublished,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Stage {
    Returning,
    Copying,
    Following,
    #[default]
    Ready,
}

/// A home record. The home is region `generation % 2`, and its record has the generation's highest version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Record {
    generation: u8,
    failed_over: bool,
    is_sync: bool,
    stage: Stage,
}

impl Record {
    fn home(self) -> usize {
        usize::from(self.generation % 2)
    }
    fn ships(self) -> bool {
        matches!(self.stage, Stage::Following | Stage::Ready)
    }
    fn lease(self) -> Lease {
        Lease { generation: self.generation, waits: self.is_sync && self.ships() }
    }
}

/// What a cached record allows an owner to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lease {
    generation: u8,
    waits: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Event {
    attempt: u8,
    key: u8,
    generation: u8,
}

/// Returns the keys of events, as a bit set.
fn keys(events: &[Event]) -> u8 {
    events.iter().fold(0, |set, event| set | (1 << event.key))
}

/// Returns the attempts that wrote events, as a bit set.
fn attempts(events: &[Event]) -> u8 {
    events.iter().fold(0, |set, event| set | (1 << event.attempt))
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Region {
    record: Record,
    log: Vec<Event>,
    /// For each generation, the most permissive record that an owner may have cached.
    leases: [Option<Lease>; GENERATIONS],
    /// The events that the standby must confirm before it is ready.
    backlog: Option<u8>,
}

/// An owner with one command. `tail` is the condition of its append, until that has committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Owner {
    lease: Lease,
    event: Event,
    tail: Option<usize>,
    is_checked: bool,
}

/// A follower's request. It appends, if there is something to append, and then confirms a set of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Shipment {
    append: Option<(usize, Event)>,
    confirms: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    regions: [Region; 2],
    owners: [Option<Owner>; ATTEMPTS_MAX],
    shipments: [Option<Shipment>; GENERATIONS],
    confirmed: [u8; GENERATIONS],
    attempts: u8,
    acknowledged: u8,
    recovered: u8,
    /// Whether a standby was promoted in `async`, or each region was promoted against the other.
    may_lose: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Load { generation: usize, key: u8 },
    Own(usize),
    Ship(usize),
    Follow(usize),
    Adopt(usize),
    Job(usize, Stage),
    Repair(usize),
    Promote(usize),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Load { generation, key } => {
                write!(f, "an owner of generation {generation} loads for key {key}")
            }
            Self::Own(attempt) => write!(f, "owner {attempt} appends, checks the record or acknowledges"),
            Self::Ship(at) => write!(f, "region {at} ships, and the follower compares heads"),
            Self::Follow(generation) => {
                write!(f, "the follower of generation {generation} appends or confirms")
            }
            Self::Adopt(at) => write!(f, "region {at} adopts the other's record"),
            Self::Job(at, Stage::Ready) => write!(f, "region {at} takes the next step of a move"),
            Self::Job(at, stage) => write!(f, "region {at} takes the next step of {stage:?}"),
            Self::Repair(at) => write!(f, "region {at} finds that the standby has diverged"),
            Self::Promote(at) => write!(f, "region {at} is promoted"),
        }
    }
}

/// Makes a step impossible unless the condition holds.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl State {
    fn newest_record(&self) -> Record {
        let rank = |at: usize| {
            let record = self.regions[at].record;
            (record.generation, record.failed_over, record.home() == at)
        };
        self.regions[usize::from(rank(1) > rank(0))].record
    }

    fn common_prefix(&self) -> usize {
        self.regions[0].log.iter().zip(&self.regions[1].log).take_while(|(one, other)| one == other).count()
    }

    /// Returns the acknowledged keys that the home's log lacks.
    fn missing(&self) -> u8 {
        self.acknowledged & !keys(&self.regions[self.newest_record().home()].log)
    }

    fn set_record(&mut self, at: usize, record: Record) {
        let region = &mut self.regions[at];
        region.record = record;
        region.backlog = None;
        if record.home() == at {
            let lease = region.leases[usize::from(record.generation)].get_or_insert(record.lease());
            lease.waits &= record.lease().waits;
        }
    }

    fn wait_out_lease(&mut self, at: usize) {
        self.regions[at].leases = Default::default();
        self.set_record(at, self.regions[at].record);
    }

    /// Removes what can have no further effect, so that equivalent states are equal.
    fn normalize(&mut self, case: &Case) {
        let shared = self.common_prefix();
        let acknowledged = self.acknowledged;
        let is_done =
            |it: &mut Owner| it.tail.map_or(acknowledged & keys(&[it.event]) != 0, |at| at < shared);
        self.owners.iter_mut().for_each(|owner| _ = owner.take_if(is_done));
        for generation in 0..GENERATIONS {
            let Region { record, leases, .. } = &mut self.regions[generation % 2];
            let is_used = self.attempts < case.attempts
                || self.owners.iter().flatten().any(|it| usize::from(it.lease.generation) == generation);
            leases[generation].take_if(|_| !is_used);
            if !is_used && usize::from(record.generation) > generation {
                self.confirmed[generation] = u8::MAX;
            }
            let is_known = |events: u8| events & !self.confirmed[generation] == 0;
            self.shipments[generation]
                .take_if(|it| it.append.map_or(is_known(it.confirms), |(at, _)| at < shared));
        }
    }

    /// The store's append condition.
    fn append(&mut self, at: usize, (tail, event): (usize, Event), rules: Rules) -> bool {
        let log = &mut self.regions[at].log;
        let is_current = log.last().is_none_or(|last| last.generation <= event.generation);
        let fits = log.len() == tail && (is_current || rules == Rules::SlotEpochOnly);
        log.extend(fits.then_some(event));
        fits
    }

    fn load(&mut self, generation: usize, key: u8, rules: Rules) -> Option<()> {
        let Region { leases, log, .. } = &self.regions[generation % 2];
        let lease = leases[generation]?;
        let stored = log.iter().find(|event| event.key == key).copied();
        let event = stored.unwrap_or(Event { attempt: self.attempts, key, generation: lease.generation });
        let tail = stored.is_none().then_some(log.len());
        self.owners[usize::from(self.attempts)] = Some(Owner { lease, event, tail, is_checked: false });
        self.acknowledged |= u8::from(stored.is_some() && rules == Rules::DuplicateTrusted) << key;
        self.attempts += 1;
        Some(())
    }

    fn own(&mut self, attempt: usize, rules: Rules) -> Option<()> {
        let mut owner = self.owners[attempt].take()?;
        let generation = usize::from(owner.lease.generation);
        if let Some(tail) = owner.tail.take() {
            self.owners[attempt] = Some(owner);
            return require(self.append(generation % 2, (tail, owner.event), rules));
        }
        if !owner.is_checked && rules != Rules::NoCheckAfterAppend {
            owner.lease = self.regions[generation % 2].leases[generation]?;
        }
        let is_confirmed = self.confirmed[generation] & attempts(&[owner.event]) != 0;
        if is_confirmed || !owner.lease.waits || rules == Rules::SyncAcksEarly {
            self.acknowledged |= keys(&[owner.event]);
        } else {
            self.owners[attempt] = Some(Owner { is_checked: true, ..owner });
        }
        Some(())
    }

    fn ship(&mut self, at: usize, rules: Rules) -> Option<()> {
        let Region { record, log, .. } = &self.regions[at];
        let standby = &self.regions[1 - at];
        let generation = usize::from(record.generation);
        let tail = standby.log.len();
        require(record.ships() && self.shipments[generation].is_none())?;
        require(log.get(..tail)?.last() == standby.log.last() || rules == Rules::TailsCompared)?;
        require(rules != Rules::FenceReadFirst || standby.record.generation == record.generation)?;
        let append = log.get(tail).map(|event| (tail, *event));
        let confirms = attempts(&log[..log.len().min(tail + 1)]);
        self.shipments[generation] = Some(Shipment { append, confirms });
        require(append.is_some() || confirms & !self.confirmed[generation] != 0)
    }

    fn follow(&mut self, generation: usize, rules: Rules) -> Option<()> {
        let mut shipment = self.shipments[generation].take()?;
        let at = 1 - generation % 2;
        if let Some(append) = shipment.append.take() {
            self.shipments[generation] = self.append(at, append, rules).then_some(shipment);
        } else if usize::from(self.regions[at].record.generation) == generation
            || rules == Rules::FenceReadFirst
        {
            self.confirmed[generation] |= shipment.confirms;
        }
        Some(())
    }

    fn recover(&mut self, at: usize, rules: Rules) {
        if rules != Rules::RecoveryInLease {
            self.wait_out_lease(1 - at);
        }
        let Region { record, log, .. } = &self.regions[at];
        let cut = match rules {
            Rules::ResetFirst => return,
            Rules::CutByGeneration => log.partition_point(|event| event.generation < record.generation),
            _ => self.common_prefix(),
        };
        self.recovered |= keys(self.regions[1 - at].log.get(cut..).unwrap_or_default());
    }

    fn run_job(&mut self, at: usize, case: &Case) -> Option<()> {
        let Region { mut record, backlog, .. } = self.regions[at];
        let is_published = self.regions[1 - at].record == record;
        match (record.stage, backlog) {
            (Stage::Returning, _) if is_published => {
                self.recover(at, case.rules);
                record.stage = Stage::Copying;
            }
            (Stage::Copying, _) if is_published => {
                self.regions[1 - at].log = self.regions[at].log.clone();
                record.stage = Stage::Following;
            }
            (Stage::Following, None) if is_published => {
                if case.rules != Rules::ReadyInLease {
                    self.wait_out_lease(at);
                }
                self.regions[at].backlog = Some(attempts(&self.regions[at].log));
                return Some(());
            }
            (Stage::Following, Some(backlog)) => {
                require(backlog & !self.confirmed[usize::from(record.generation)] == 0)?;
                record.stage = Stage::Ready;
            }
            (Stage::Ready, _) if record.generation == case.changes => return None,
            (Stage::Ready, _) if record.is_sync => {
                record =
                    Record { generation: record.generation + 1, is_sync: case.is_sync, ..Record::default() };
            }
            (Stage::Ready, _) => {
                record.is_sync = true;
                record.stage = Stage::Following;
            }
            _ => return None,
        }
        self.set_record(at, record);
        Some(())
    }

    fn repair(&mut self, at: usize, rules: Rules) -> Option<()> {
        let record = self.regions[at].record;
        let standby = &self.regions[1 - at];
        require(standby.record.generation == record.generation && self.common_prefix() < standby.log.len())?;
        let stage = match record.stage {
            Stage::Ready => Stage::Following,
            Stage::Following if standby.record == record || rules == Rules::RepairUnpublished => {
                Stage::Copying
            }
            _ => return None,
        };
        self.set_record(at, Record { stage, ..record });
        Some(())
    }

    fn promote(&mut self, at: usize, case: &Case) -> Option<()> {
        let Record { generation, is_sync, stage, .. } = self.regions[at].record;
        require(stage == Stage::Ready && generation < case.changes)?;
        self.may_lose |= !is_sync || self.regions[1 - at].record.stage == Stage::Returning;
        let record =
            Record { generation: generation + 1, failed_over: true, is_sync, stage: Stage::Returning };
        self.set_record(at, record);
        Some(())
    }
}

#[derive(Clone, Copy)]
struct Case {
    rules: Rules,
    is_sync: bool,
    attempts: u8,
    /// How often the home may change.
    changes: u8,
}

impl Model for Case {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let mut state = State::default();
        (0..2).for_each(|at| state.set_record(at, Record { is_sync: self.is_sync, ..Record::default() }));
        vec![state]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for generation in 0..GENERATIONS {
            steps.extend(state.shipments[generation].map(|_| Step::Follow(generation)));
            if state.attempts < self.attempts {
                // An attempt has a new key, or repeats the first.
                steps.extend([0, state.attempts].map(|key| Step::Load { generation, key }));
            }
        }
        steps.extend((0..ATTEMPTS_MAX).filter(|at| state.owners[*at].is_some()).map(Step::Own));
        for (at, Region { record, .. }) in state.regions.iter().enumerate() {
            steps.extend((*record != state.newest_record()).then_some(Step::Adopt(at)));
            if record.home() == at {
                steps.extend([Step::Ship(at), Step::Job(at, record.stage), Step::Repair(at)]);
            } else {
                steps.push(Step::Promote(at));
            }
        }
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        let mut next = state.clone();
        match step {
            Step::Load { generation, key } => next.load(generation, key, self.rules)?,
            Step::Own(attempt) => next.own(attempt, self.rules)?,
            Step::Ship(at) => next.ship(at, self.rules)?,
            Step::Follow(generation) => next.follow(generation, self.rules)?,
            Step::Adopt(at) => next.set_record(at, state.newest_record()),
            Step::Job(at, _) => next.run_job(at, self)?,
            Step::Repair(at) => next.repair(at, self.rules)?,
            Step::Promote(at) => next.promote(at, self)?,
        }
        next.normalize(self);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(LOSSLESS, |_, state| state.may_lose || state.missing() == 0),
            Property::<Self>::always(KEPT, |_, state| {
                state.newest_record().stage == Stage::Returning || state.missing() & !state.recovered == 0
            }),
            Property::<Self>::always(ORDERED, |_, state| {
                state.regions.iter().all(|region| region.log.is_sorted_by_key(|event| event.generation))
            }),
            Property::<Self>::always(PREFIX, |_, state| {
                let rest = |at: usize| attempts(&state.regions[at].log[state.common_prefix()..]);
                rest(0) & rest(1) == 0
            }),
            Property::<Self>::sometimes("a returned region is ready after a recovery", |_, state| {
                state.recovered != 0 && state.regions[0].record.stage == Stage::Ready
            }),
            Property::<Self>::sometimes("the last home acknowledges after a move", |case, state| {
                let record = state.newest_record();
                let last = state.regions[record.home()].log.last().filter(|_| !record.failed_over);
                last.is_some_and(|last| {
                    last.generation == case.changes && state.acknowledged & keys(&[*last]) != 0
                })
            }),
        ]
    }
}

/// Returns an iterator that checks the correct rules, and then each injected bug.
pub fn check_all() -> impl Iterator<Item = Report> {
    let sync = Case { rules: Rules::Correct, is_sync: true, attempts: 2, changes: 2 };
    let lagging = Case { is_sync: false, ..sync };
    let small = Case { attempts: 1, changes: 1, ..lagging };
    let cases = [
        (sync, Rules::Correct, None),
        (lagging, Rules::Correct, None),
        (Case { attempts: 1, ..sync }, Rules::FenceReadFirst, Some(LOSSLESS)),
        (Case { changes: 1, ..sync }, Rules::SlotEpochOnly, Some(ORDERED)),
        (sync, Rules::SyncAcksEarly, Some(LOSSLESS)),
        (sync, Rules::DuplicateTrusted, Some(LOSSLESS)),
        (sync, Rules::TailsCompared, Some(LOSSLESS)),
        (small, Rules::NoCheckAfterAppend, Some(KEPT)),
        (small, Rules::ResetFirst, Some(KEPT)),
        (lagging, Rules::CutByGeneration, Some(KEPT)),
        (small, Rules::RecoveryInLease, Some(KEPT)),
        (small, Rules::ReadyInLease, Some(LOSSLESS)),
        (sync, Rules::RepairUnpublished, Some(LOSSLESS)),
    ];
    cases.into_iter().map(|(case, rules, expected)| {
        let name = if case.is_sync { "homes-sync" } else { "homes-async" };
        search::check(name, format!("{rules:?}"), Case { rules, ..case }, expected)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_protocol_holds_and_every_injected_bug_is_found() {
        super::check_all().for_each(|report| assert!(report.is_as_expected, "{report}: {:#?}", report.steps));
    }
}
