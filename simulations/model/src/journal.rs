//! A model of the Cassandra engine's journals, which `docs/internals/design/cassandra.md` explains.
//!
//! Each writer has one journal. To take a log, it closes the log's journal, completes and clears that journal's batch,
//! reads the head's row, and attaches the log. One more process only reads a tail. Each event erases the text of the
//! one before it. There is no time: any writer may take a log at any step, and a swap may commit at any step after it
//! was sent. A writer that has crashed or given up its journal is one that takes no further step.
//! A writer may fail to complete the other log's append, which then stays in the batch.

use crate::search::{self, Report};
use stateright::{Model, Property};
use std::collections::BTreeSet;
use std::fmt;

const WRITERS: usize = 3;
const READER: usize = WRITERS;
const LOGS: usize = 2;
const BATCHES_MAX: u8 = 3;
const TAKEOVERS_MAX: u8 = 2;

const UNIQUE: &str = "a seq has one event";
const READABLE: &str = "a reported tail has its rows";
const FRESH: &str = "a reader sees every earlier commit";
const ERASED: &str = "no journal keeps erased text";

/// The correct rules, or one injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rules {
    Correct,
    /// A log is taken from a journal that stays open.
    CloseSkipped,
    /// The new owner clears the batch without completing it.
    ReplaySkipped,
    /// The new owner leaves the batch in the closed journal.
    ClearSkipped,
    /// The new owner removes its append without comparing the batch.
    BlindRemoval,
    /// An attachment does not compare the register.
    BlindAttachment,
    /// An owner sends its next batch before the rows of the last are written.
    BatchReplaced,
    /// An owner acknowledges before the rows are written.
    AckBeforeRows,
    /// A reader ignores the journal's batch.
    ReaderSkipsBatch,
    /// A reader trusts a head's row from a later batch than the one that it has read.
    ReaderTrustsRow,
}

/// An append, which is also the head that it leaves. Seq 0 is an empty log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Event {
    seq: u8,
    journal: u8,
    batch: u8,
}

type Batch = [Option<Event>; LOGS];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Journal {
    is_closed: bool,
    number: u8,
    batch: Batch,
}

/// What a process does next. The steps of a takeover hold the log, and the journal that its register named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Next {
    #[default]
    Nothing,
    Swap(Batch),
    /// Heads may be visible before the other rows, which is the harmful order.
    WriteHeads(Batch),
    WriteRows(Batch),
    Close(usize, u8),
    Replay(usize, u8, Batch),
    /// Takes the place of `Replay` if the other log's rows cannot be written.
    ReplayOwn(usize, u8, Batch),
    Attach(usize, u8, u8),
    ReadJournal(u8),
    ReadRow(u8, u8),
    Complete(Event),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    /// The journal to which each log is attached.
    registers: [u8; LOGS],
    journals: [Journal; WRITERS],
    heads: [Event; LOGS],
    /// The seqs that have a row, as bits.
    rows: [u8; LOGS],
    /// Each writer's cached tails of the logs that it has attached.
    tails: [[Option<u8>; LOGS]; WRITERS],
    next: [Next; WRITERS + 1],
    committed: [u8; LOGS],
    /// The highest tail that was acknowledged or read.
    reported: [u8; LOGS],
    /// The committed tail of log 0 at the start of the present read.
    read_floor: u8,
    is_doubled: bool,
    is_stale: bool,
    batches: u8,
    takeovers: u8,
}

fn events(batch: Batch) -> impl Iterator<Item = (usize, Event)> {
    (0..LOGS).filter_map(move |log| Some((log, batch[log]?)))
}

impl State {
    fn apply(&mut self, log: usize, event: Event) {
        self.heads[log] = self.heads[log].max(event);
        self.rows[log] |= 1 << event.seq;
    }

    fn report(&mut self, log: usize, event: Event) {
        self.reported[log] = self.reported[log].max(event.seq);
    }

    /// Runs a writer's next step, and returns the one after it.
    fn write(&mut self, at: usize, next: Next, rules: Rules) -> Next {
        match next {
            Next::Swap(batch) if !self.journals[at].is_closed => {
                self.journals[at] = Journal { is_closed: false, number: self.journals[at].number + 1, batch };
                for (log, event) in events(batch) {
                    self.is_doubled |= event.seq <= self.committed[log];
                    self.committed[log] = event.seq;
                    self.tails[at][log] = Some(event.seq);
                    if rules == Rules::AckBeforeRows {
                        self.report(log, event);
                    }
                }
                Next::WriteHeads(batch)
            }
            Next::WriteHeads(batch) => {
                events(batch).for_each(|(log, event)| self.heads[log] = self.heads[log].max(event));
                Next::WriteRows(batch)
            }
            Next::WriteRows(mut batch) => {
                let Some((log, event)) = events(batch).next() else { return Next::Nothing };
                self.apply(log, event);
                self.report(log, event);
                batch[log] = None;
                if batch == Batch::default() { Next::Nothing } else { Next::WriteRows(batch) }
            }
            Next::Close(log, old) => {
                let journal = &mut self.journals[usize::from(old)];
                journal.is_closed |= rules != Rules::CloseSkipped;
                Next::Replay(
                    log,
                    old,
                    if journal.batch[log].is_some() { journal.batch } else { Batch::default() },
                )
            }
            Next::Replay(log, old, batch) => {
                if rules != Rules::ReplaySkipped {
                    events(batch).for_each(|(log, event)| self.apply(log, event));
                }
                if batch[log].is_some() && rules != Rules::ClearSkipped {
                    self.journals[usize::from(old)].batch = Batch::default();
                }
                Next::Attach(log, old, self.heads[log].seq)
            }
            Next::ReplayOwn(log, old, mut batch) => {
                if self.journals[usize::from(old)].batch != batch && rules != Rules::BlindRemoval {
                    return Next::Close(log, old);
                }
                batch[log].take().into_iter().for_each(|event| self.apply(log, event));
                self.journals[usize::from(old)].batch = batch;
                Next::Attach(log, old, self.heads[log].seq)
            }
            Next::Attach(log, old, tail) if self.registers[log] == old || rules == Rules::BlindAttachment => {
                self.registers[log] = at as u8;
                self.tails[at][log] = Some(tail);
                Next::Nothing
            }
            _ => Next::Nothing,
        }
    }

    /// Like [`Self::write`], for the reader of log 0.
    fn read(&mut self, rules: Rules) -> Next {
        let head = match self.next[READER] {
            Next::ReadJournal(id) => {
                let Journal { number, batch, .. } = self.journals[usize::from(id)];
                let held = batch[0].filter(|_| rules != Rules::ReaderSkipsBatch);
                return held.map_or(Next::ReadRow(id, number), Next::Complete);
            }
            Next::ReadRow(id, number) => match self.heads[0] {
                head if head.journal != id => return Next::ReadJournal(head.journal),
                head if head.batch > number && rules != Rules::ReaderTrustsRow => {
                    return Next::Complete(head);
                }
                head => head,
            },
            Next::Complete(head) => {
                if self.journals[usize::from(head.journal)].batch[0] == Some(head) {
                    self.apply(0, head);
                }
                head
            }
            _ => return Next::Nothing,
        };
        self.is_stale |= head.seq < std::mem::take(&mut self.read_floor);
        self.report(0, head);
        Next::Nothing
    }

    /// Returns the reads, batches and takeovers that a process can begin.
    fn beginnings(&self, at: usize) -> Vec<Next> {
        if at == READER {
            return vec![Next::ReadJournal(self.registers[0])];
        }
        let tails = self.tails[at];
        let journal = at as u8;
        let batch = self.journals[at].number + 1;
        let [one, other] = tails.map(|tail| Some(Event { seq: tail? + 1, journal, batch }));
        let batches = BTreeSet::from([[one, None], [None, other], [one, other]]).into_iter();
        let batches = batches.filter(|batch| self.batches < BATCHES_MAX && *batch != Batch::default());
        let logs = (0..LOGS).filter(|log| self.takeovers < TAKEOVERS_MAX && tails[*log].is_none());
        batches.map(Next::Swap).chain(logs.map(|log| Next::Close(log, self.registers[log]))).collect()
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
        let mut state = State::default();
        state.tails[0] = [Some(0); LOGS];
        vec![state]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (at, next) in state.next.into_iter().enumerate() {
            steps.extend((next != Next::Nothing).then_some(Step::Run(at, next)));
            if let Next::Replay(log, old, batch @ [Some(_), Some(_)]) = next {
                steps.push(Step::Run(at, Next::ReplayOwn(log, old, batch)));
            }
            if matches!((next, self), (Next::Nothing, _) | (Next::WriteRows(_), Self::BatchReplaced)) {
                steps.extend(state.beginnings(at).into_iter().map(|next| Step::Plan(at, next)));
            }
        }
    }

    fn next_state(&self, state: &State, step: Step) -> Option<State> {
        let mut state = state.clone();
        match step {
            Step::Run(READER, _) => state.next[READER] = state.read(*self),
            Step::Run(at, next) => state.next[at] = state.write(at, next, *self),
            Step::Plan(at, next) => {
                state.next[at] = next;
                match next {
                    Next::Swap(_) => state.batches += 1,
                    Next::Close(..) => state.takeovers += 1,
                    _ => state.read_floor = state.committed[0],
                }
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(UNIQUE, |_, state| !state.is_doubled),
            Property::<Self>::always(FRESH, |_, state| !state.is_stale),
            Property::<Self>::always(READABLE, |_, state| {
                (0..LOGS).all(|log| (1..=state.reported[log]).all(|seq| state.rows[log] & (1 << seq) != 0))
            }),
            Property::<Self>::always(ERASED, |_, state| {
                let mut held = state.journals.iter().flat_map(|journal| events(journal.batch));
                held.all(|(log, event)| event.seq >= state.reported[log])
            }),
            Property::<Self>::sometimes("a new owner commits a batch of two logs", |_, state| {
                state.journals[1].batch.iter().all(Option::is_some)
            }),
            Property::<Self>::sometimes("a new owner continues after a replayed event", |_, state| {
                matches!(state.next[0], Next::WriteHeads([Some(Event { seq: 1, .. }), _]))
                    && state.reported[0] > 1
            }),
        ]
    }
}

/// Returns an iterator that checks the correct rules, and then each injected bug.
pub fn check_all() -> impl Iterator<Item = Report> {
    let cases = [
        (Rules::Correct, None),
        (Rules::CloseSkipped, Some(UNIQUE)),
        (Rules::ReplaySkipped, Some(FRESH)),
        (Rules::ClearSkipped, Some(ERASED)),
        (Rules::BlindRemoval, Some(ERASED)),
        (Rules::BlindAttachment, Some(UNIQUE)),
        (Rules::BatchReplaced, Some(READABLE)),
        (Rules::AckBeforeRows, Some(READABLE)),
        (Rules::ReaderSkipsBatch, Some(FRESH)),
        (Rules::ReaderTrustsRow, Some(READABLE)),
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
