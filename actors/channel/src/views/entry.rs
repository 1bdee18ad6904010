//! The cached rows of one log. It is pure.
//!
//! An entry starts at a head of its log, and follows the view writes of every later append. A store read adds its rows
//! only if their view was not written meanwhile.

use super::query::{Key, Position, Query, Row, View, encoded, mark_at, outline, rows_of};
use actors_store::row_keys::kind_of;
use actors_store::{AggregateRows, Append, READ_ROWS_MAX, ViewWrite};
use bytes::Bytes;
use prost::Message;
use proto::v1::{Event, Head, MessageRow};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

/// Maximum number of rows of a list that is cached whole. One store read shows whether a list has more.
pub(super) const LIST_ROWS_MAX: usize = READ_ROWS_MAX - 1;
/// The memory that is charged for an entry or a table, and for each row beyond its key and encoding.
const TABLE_OVERHEAD: usize = 512;
const ROW_OVERHEAD: usize = 128;

/// Returns the maximum size of one log's cached view, in bytes. The rows with the lowest keys are evicted.
fn bytes_max(view: View) -> usize {
    match view {
        View::Positions | View::Reactors => 16 * 1024,
        View::Outlines => 64 * 1024,
        View::Members | View::Users => 8 * 1024 * 1024,
        _ => 512 * 1024,
    }
}

fn size(key: &Key, value: Option<&Bytes>) -> usize {
    ROW_OVERHEAD + key.id.len() + value.map_or(0, Bytes::len)
}

#[derive(Default)]
struct Table {
    view: View,
    /// `None` records that a row does not exist.
    rows: BTreeMap<Key, Option<Bytes>>,
    /// The table has every row after this key.
    whole_after: Option<Key>,
    /// Whether a list did not fit.
    is_large: bool,
    writes: u64,
    bytes: usize,
}

impl Table {
    fn covers(&self, key: &Key) -> bool {
        self.whole_after.as_ref().is_some_and(|after| after < key)
    }

    fn knows(&self, key: &Key) -> bool {
        self.covers(key) || self.rows.contains_key(key)
    }

    fn remove(&mut self, key: &Key) {
        self.bytes -= self.rows.remove(key).map_or(0, |old| size(key, old.as_ref()));
    }

    /// Makes a row unknown.
    fn evict(&mut self, key: Key) {
        self.remove(&key);
        if self.covers(&key) {
            self.whole_after = Some(key);
        }
    }

    fn put(&mut self, key: Key, value: Option<Bytes>) {
        self.remove(&key);
        if value.is_some() || !self.covers(&key) {
            self.bytes += size(&key, value.as_ref());
            self.rows.insert(key, value);
        }
        while self.bytes > bytes_max(self.view)
            && let Some(lowest) = self.rows.keys().next().cloned()
        {
            self.evict(lowest);
        }
    }

    fn find(&self, Query { key, is_list, .. }: &Query) -> Option<Vec<Row>> {
        let row =
            |(key, value): (&Key, &Option<Bytes>)| Some(Row { key: key.clone(), value: value.clone()? });
        if !is_list {
            return self.knows(key).then(|| Vec::from_iter(self.rows.get_key_value(key).and_then(row)));
        }
        let is_whole = self.whole_after.as_ref()? <= key;
        is_whole.then(|| self.rows.range((Excluded(key), Unbounded)).filter_map(row).collect())
    }

    fn fill(&mut self, query: &Query, rows: &[Row]) {
        if !query.is_list {
            return self.put(query.key.clone(), rows.first().map(|row| row.value.clone()));
        }
        self.is_large = !fits(query, rows);
        if !self.is_large {
            self.whole_after = self.whole_after.take().into_iter().chain([query.key.clone()]).min();
            rows.iter().for_each(|row| self.put(row.key.clone(), Some(row.value.clone())));
        }
    }
}

/// Returns whether the result of a store read is small enough to be cached and sent.
pub(super) fn fits(query: &Query, rows: &[Row]) -> bool {
    let bytes: usize = rows.iter().map(|row| size(&row.key, Some(&row.value))).sum();
    rows.len() <= LIST_ROWS_MAX && bytes <= bytes_max(query.view())
}

/// The result of a lookup.
pub(super) enum Lookup {
    Found(Vec<Row>),
    /// The owner reads this query from the store. The number is for [`Entry::fill`].
    Missing(Query, u64),
    /// The caller reads the store.
    Declined,
}

#[derive(Default)]
pub(super) struct Entry {
    /// Distinguishes the entry from the log's earlier and later ones.
    pub(super) id: u64,
    /// The epoch under which this node appends to the log.
    pub(super) epoch: u64,
    /// The head that the rows reflect, once it is known. It has no batch and no follow-up position.
    pub(super) head: Option<Head>,
    /// The monotonic time at which the last store read began that found no later head.
    pub(super) head_read_at: Option<Duration>,
    pub(super) idle_sweeps: u32,
    tables: Vec<Table>,
}

impl Entry {
    pub(super) fn new(id: u64, epoch: u64) -> Self {
        Self { id, epoch, ..Self::default() }
    }

    pub(super) fn bytes(&self) -> usize {
        TABLE_OVERHEAD + self.tables.iter().map(|table| TABLE_OVERHEAD + table.bytes).sum::<usize>()
    }

    pub(super) fn tail(&self) -> Option<u64> {
        self.head.as_ref().map(|head| head.tail)
    }

    fn table(&mut self, view: View) -> &mut Table {
        let at = self.tables.iter().position(|table| table.view == view).unwrap_or(self.tables.len());
        if at == self.tables.len() {
            // Each later message comes with its append.
            let head = if view == View::Positions { self.head.as_ref() } else { None };
            let whole_after = head.map(|head| Key::at(head.last_us));
            self.tables.push(Table { view, whole_after, ..Table::default() });
        }
        &mut self.tables[at]
    }

    /// Adds the rows that a channel has loaded at the entry's head.
    pub(super) fn seed(&mut self, rows: &AggregateRows) {
        let AggregateRows::Conversation { row, members } = rows else { return };
        if let Some(row) = row {
            self.table(View::Conversation).put(Key::default(), Some(encoded(row)));
        }
        let table = self.table(View::Members);
        if !members.more && table.whole_after.is_none() {
            table.fill(&Query::list(View::Members, Key::default()), &rows_of(&members.rows));
        }
    }

    pub(super) fn look_up(&mut self, query: &Query) -> Lookup {
        let view = query.view();
        if view == View::Head {
            let row = |head| Row { key: Key::default(), value: encoded(head) };
            return Lookup::Found(self.head.iter().map(row).collect());
        }
        let table = self.table(view);
        match table.find(query) {
            Some(rows) => Lookup::Found(rows),
            None if query.is_list && (table.is_large || view == View::Positions) => Lookup::Declined,
            // The other rows of these views are soon needed too.
            None if !query.is_list && !table.is_large && matches!(view, View::Threads | View::Marks) => {
                Lookup::Missing(Query::list(view, Key::default()), table.writes)
            }
            None => Lookup::Missing(query.clone(), table.writes),
        }
    }

    /// Adds the rows that the store has returned for [`Lookup::Missing`].
    pub(super) fn fill(&mut self, query: &Query, writes: u64, rows: &[Row]) {
        let table = self.table(query.view());
        if table.writes == writes {
            table.fill(query, rows);
        }
    }

    /// Follows a durable append that starts at the entry's head.
    pub(super) fn apply(&mut self, append: &Append) {
        append.views.iter().for_each(|write| self.apply_write(write, append));
        self.move_head(append);
    }

    pub(super) fn move_head(&mut self, append: &Append) {
        if let Some(&Event { seq: tail, us: last_us, countable, broadcast, .. }) = append.events.last() {
            self.head =
                Some(Head { tail, epoch: append.epoch, last_us, countable, broadcast, ..Head::default() });
        }
    }

    fn apply_write(&mut self, write: &ViewWrite, append: &Append) {
        match write {
            ViewWrite::Message(row) => {
                self.write_position(row, append);
                self.write_outline(row);
            }
            ViewWrite::Reply(row) => self.write_outline(row),
            ViewWrite::MessageGone { us, .. } => {
                self.update(View::Positions, Key::at(*us), || None);
                self.written(View::Outlines).evict(Key::at(*us));
            }
            ViewWrite::ReplyGone { us, .. } => self.written(View::Outlines).evict(Key::at(*us)),
            ViewWrite::Reaction { us, user, .. } => {
                self.written(View::Reactors).put(Key::at(*us), Some(encoded(&user.to_string())));
            }
            ViewWrite::ReactionGone { us, .. } | ViewWrite::ReactionsGone { us, .. } => {
                self.written(View::Reactors).evict(Key::at(*us));
            }
            ViewWrite::Member { user, row } => {
                self.update(View::Members, Key::of(user), || Some(encoded(row)))
            }
            ViewWrite::MemberGone { user } => self.update(View::Members, Key::of(user), || None),
            ViewWrite::Joined { channel, row } => {
                self.update(View::Joined, Key::of(channel), || Some(encoded(row)));
            }
            ViewWrite::Mark { channel, row } => {
                self.update(View::Marks, Key::of(channel), || Some(encoded(row)))
            }
            ViewWrite::Token { hash, row } => self.update(View::Tokens, Key::of(hash), || Some(encoded(row))),
            ViewWrite::User { user, row } => self.update(View::Users, Key::of(user), || Some(encoded(row))),
            ViewWrite::Conversation { row, .. } => {
                self.update(View::Conversation, Key::default(), || Some(encoded(row)));
            }
            ViewWrite::Item { id, row } => {
                if let Some(view) = View::of_items(kind_of(row)) {
                    self.update(view, Key::of(id), || Some(encoded(row)));
                }
            }
            ViewWrite::ItemGone { kind, id } => {
                if let Some(view) = View::of_items(*kind) {
                    self.update(view, Key::of(id), || None);
                }
            }
            ViewWrite::Workspace(_) | ViewWrite::Due(_) | ViewWrite::Redact { .. } => {}
        }
    }

    fn written(&mut self, view: View) -> &mut Table {
        let table = self.table(view);
        table.writes += 1;
        table
    }

    /// Replaces a row if the entry knows it, or its absence.
    fn update(&mut self, view: View, key: Key, value: impl FnOnce() -> Option<Bytes>) {
        let Some(table) = self.tables.iter_mut().find(|table| table.view == view) else { return };
        table.writes += 1;
        if table.knows(&key) {
            table.put(key, value());
        }
    }

    fn write_position(&mut self, row: &MessageRow, append: &Append) {
        let table = self.written(View::Positions);
        let key = Key::at(row.us);
        let event = row.seq.checked_sub(append.tail + 1).and_then(|at| append.events.get(at as usize));
        let earlier = || Some(Position::decode(table.rows.get(&key)?.as_deref()?).ok()?.mark);
        match event.map(|event| mark_at(row, event)).or_else(earlier) {
            Some(mark) => table.put(key, Some(encoded(&Position::new(mark, row)))),
            None => table.evict(key),
        }
    }

    /// The notification consumer is about to ask for a message that has got a reply or a reaction.
    fn write_outline(&mut self, row: &MessageRow) {
        let key = Key::at(row.us);
        let value = || Some(encoded(&outline(row)));
        if row.reply_count > 0 || !row.emoji.is_empty() {
            self.written(View::Outlines).put(key, value());
        } else {
            self.update(View::Outlines, key, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(stored: &BTreeMap<Key, Bytes>, query: &Query) -> Vec<Row> {
        let is_asked = |key: &Key| if query.is_list { *key > query.key } else { *key == query.key };
        let rows = stored.iter().filter(|(key, _)| is_asked(key));
        rows.map(|(key, value)| Row { key: key.clone(), value: value.clone() }).collect()
    }

    proptest! {
        #[test]
        fn hits_equal_the_store_despite_late_fills_and_evictions(
            steps in prop::collection::vec((0..7u8, 0..8u64, 0..7000usize), 0..200),
        ) {
            let view = View::Reactors;
            let mut entry = Entry::default();
            let mut stored = BTreeMap::new();
            let mut reads = Vec::new();
            for (step, us, bytes) in steps {
                let key = Key::at(us);
                let value = Bytes::from(vec![0; bytes]);
                match step {
                    0 => {
                        stored.insert(key.clone(), value.clone());
                        entry.update(view, key, || Some(value));
                    }
                    1 => {
                        stored.remove(&key);
                        entry.update(view, key, || None);
                    }
                    2..=4 => {
                        let query = Query { is_list: step == 2, ..Query::row(view, key) };
                        match entry.look_up(&query) {
                            Lookup::Found(rows) => prop_assert!(rows == read(&stored, &query)),
                            Lookup::Missing(query, writes) => reads.push((read(&stored, &query), query, writes)),
                            Lookup::Declined => {}
                        }
                    }
                    _ => {
                        if let Some((rows, query, writes)) = reads.pop() {
                            entry.fill(&query, writes, &rows);
                        }
                    }
                }
                prop_assert!(entry.bytes() <= bytes_max(view) + 2 * TABLE_OVERHEAD);
            }
        }
    }
}
