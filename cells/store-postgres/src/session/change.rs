//! The key ranges that the engine reads, and the changes that it writes.

use actors_store::keys::Key;
use proto::record::{Record, seal_at};

/// Returns the lowest key above this one.
pub(crate) fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// The table of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Table {
    Head,
    State,
    History,
}

impl Table {
    pub fn of(key: &[u8]) -> Self {
        match key.first() {
            None | Some(..16) => Self::Head,
            Some(16..64) => Self::State,
            Some(64..) => Self::History,
        }
    }
}

/// The keys from `low` up to, but excluding, `high`.
#[derive(Debug, Clone)]
pub(crate) struct Range {
    pub low: Vec<u8>,
    pub high: Vec<u8>,
    pub limit: usize,
    pub is_reversed: bool,
}

impl Range {
    /// The keys that start with `first`, with `last`, or with anything between them.
    pub fn through(first: &Key, last: &Key) -> Self {
        Self { low: first.bytes().to_vec(), high: last.end(), limit: usize::MAX, is_reversed: false }
    }

    pub fn prefixed(prefix: &Key) -> Self {
        Self::through(prefix, prefix)
    }

    pub fn single(key: &Key) -> Self {
        Self { low: key.bytes().to_vec(), high: after(key.bytes()), limit: 1, is_reversed: false }
    }

    pub fn limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    /// Leaves out the keys up to and including this one.
    pub fn after(self, key: Option<&Key>) -> Self {
        Self { low: self.low.max(key.map(|key| after(key.bytes())).unwrap_or_default()), ..self }
    }

    pub(super) fn is_single(&self) -> bool {
        self.limit > 0 && self.high.strip_suffix(&[0]) == Some(&self.low)
    }

    /// Returns the limit as the function `read` takes it, and at most `rows_max`.
    pub(super) fn signed_limit(&self, rows_max: usize) -> i32 {
        let limit = i32::try_from(self.limit.min(rows_max)).unwrap_or(i32::MAX);
        if self.is_reversed { -limit } else { limit }
    }
}

/// What a step does. The methods of [`Change`] describe each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Swap,
    MarkActive,
    Put,
    PutNew,
    Replace,
    Delete,
}

impl Action {
    /// Returns its name in the function `write`.
    pub fn letter(self) -> u8 {
        match self {
            Self::Swap => b's',
            Self::MarkActive => b'a',
            Self::Put | Self::PutNew => b'p',
            Self::Replace => b'r',
            Self::Delete => b'd',
        }
    }
}

pub(super) struct Step {
    pub action: Action,
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub operand: Option<Vec<u8>>,
}

impl Step {
    /// Orders a transaction's steps, so that all transactions lock heads and slots in the same order.
    pub fn lock_order(&self) -> (u8, &[u8]) {
        match self.action {
            Action::Swap => (0, &self.key),
            Action::MarkActive => (1, &self.key),
            Action::Put | Action::PutNew | Action::Replace | Action::Delete => (2, &[]),
        }
    }
}

/// Writes that take effect together, in order.
#[derive(Default)]
pub(crate) struct Change {
    pub(super) steps: Vec<Step>,
}

impl Change {
    /// Starts a change that applies only if a row of `head` has the value `old`. An empty value stands for no row.
    pub fn swap(key: &Key, old: &[u8], new: Vec<u8>) -> Self {
        let mut change = Self::default();
        change.push(Action::Swap, key, new, Some(old.to_vec()));
        change
    }

    /// Adds the condition that a row of `head` does not exist. Only for a change whose swap keeps its row as it is,
    /// because a failed condition does not undo the swap.
    pub fn require_absent(&mut self, key: &Key) {
        self.push(Action::Swap, key, Vec::new(), Some(Vec::new()));
    }

    fn push(&mut self, action: Action, key: &Key, value: Vec<u8>, operand: Option<Vec<u8>>) {
        self.steps.push(Step { action, key: key.bytes().to_vec(), value, operand });
    }

    pub fn put(&mut self, key: &Key, record: &impl Record) {
        self.put_bytes(key, seal_at(key.bytes(), record));
    }

    /// Like [`Self::put`], for a row of `history`. It is cheaper if the row does not exist, and slow if it does.
    pub fn put_new(&mut self, key: &Key, record: &impl Record) {
        self.push(Action::PutNew, key, seal_at(key.bytes(), record), None);
    }

    pub fn put_bytes(&mut self, key: &Key, value: Vec<u8>) {
        self.push(Action::Put, key, value, None);
    }

    /// Writes a row of `state`, unless it exists with another value than `old`.
    pub fn put_unless_changed(&mut self, key: &Key, old: Vec<u8>, record: &impl Record) {
        self.push(Action::Put, key, seal_at(key.bytes(), record), Some(old));
    }

    /// Writes a row of `history`, unless retention has removed it.
    pub fn replace(&mut self, key: &Key, record: &impl Record) {
        self.push(Action::Replace, key, seal_at(key.bytes(), record), None);
    }

    /// Removes all rows of a range, whatever its limit.
    pub fn delete(&mut self, Range { low, high, .. }: Range) {
        self.steps.push(Step { action: Action::Delete, key: low, value: Vec::new(), operand: Some(high) });
    }

    /// Lists a log under this minute of its slot, or under the slot's newest if that is later.
    pub fn mark_active(&mut self, slot: &Key, minute: u64, log: &Key) {
        self.push(Action::MarkActive, slot, minute.to_be_bytes().into(), Some(log.bytes().to_vec()));
    }

    pub(super) fn bytes(&self) -> usize {
        self.steps.iter().map(|step| step.key.len() + step.value.len()).sum()
    }
}
