//! A copy of the newest part of one conversation's timeline. It is pure.
//!
//! A window starts empty at a tail of the log, and records the view writes of every later append. Store reads that
//! began after its start fill in the other rows, and never replace a recorded write.

use actors_store::message_pages::{self, MESSAGE_PAGE_BYTES, PageSize};
use actors_store::{Append, MessageRange, READ_ROWS_MAX, ViewWrite};
use bytes::Bytes;
use prost::Message;
use proto::ts::Micros;
use proto::v1::MessageRow;
use proto::v1::event::Body;
use std::collections::BTreeMap;

/// Maximum number of rows, and maximum size in bytes. The oldest rows are evicted.
const ROWS_MAX: usize = READ_ROWS_MAX;
const BYTES_MAX: usize = 2 * MESSAGE_PAGE_BYTES;
/// The memory that is charged for an empty window, and for each row beyond its encoding.
const WINDOW_OVERHEAD: usize = 1024;
const ROW_OVERHEAD: usize = 96;

pub(super) struct Window {
    pub(super) id: u64,
    /// The epoch of the slot's claim. Under another claim, another node may have dropped expired rows.
    epoch: u64,
    tail: u64,
    /// Encoded messages by time. A removed message is empty.
    rows: BTreeMap<Micros, Bytes>,
    encoded_bytes: usize,
    /// The window has every message from the later of these two times on.
    filled_from: Micros,
    evicted_before: Micros,
}

impl Window {
    pub(super) fn new(id: u64, epoch: u64, tail: u64) -> Self {
        Self {
            id,
            epoch,
            tail,
            rows: BTreeMap::new(),
            encoded_bytes: 0,
            filled_from: Micros::MAX,
            evicted_before: 0,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        WINDOW_OVERHEAD + self.rows.len() * ROW_OVERHEAD + self.encoded_bytes
    }

    pub(super) fn is_current(&self, epoch: u64, tail: u64) -> bool {
        self.epoch == epoch && self.tail >= tail
    }

    /// Records a durable append. Returns false if the window must be discarded, after a gap or an erasure.
    pub(super) fn apply(&mut self, append: &Append) -> bool {
        let end = append.tail + append.events.len() as u64;
        if end <= self.tail {
            return true;
        }
        if append.tail != self.tail
            || append.events.iter().any(|event| matches!(event.body, Some(Body::Erased(_))))
        {
            return false;
        }
        for view in &append.views {
            match view {
                ViewWrite::Message(row) => self.put(row.us, row.encode_to_vec().into()),
                ViewWrite::MessageGone { us, .. } => self.put(*us, Bytes::new()),
                _ => {}
            }
        }
        self.tail = end;
        true
    }

    /// Adds the store's page of a range that has no upper bound.
    pub(super) fn fill(&mut self, range: MessageRange, rows: &[MessageRow]) {
        let mut from_us = range.from_us;
        if let Some(oldest) = rows.last()
            && (rows.len() >= range.limit || message_pages::is_full(rows))
        {
            if !range.newest_first {
                // The page may end before the newest message.
                return;
            }
            from_us = oldest.us;
        }

        for row in rows {
            if !self.rows.contains_key(&row.us) {
                self.put(row.us, row.encode_to_vec().into());
            }
        }
        self.filled_from = self.filled_from.min(from_us);
    }

    fn put(&mut self, us: Micros, row: Bytes) {
        if us < self.evicted_before {
            return;
        }
        self.encoded_bytes += row.len();
        self.encoded_bytes -= self.rows.insert(us, row).map_or(0, |old| old.len());
        while (self.rows.len() > ROWS_MAX || self.bytes() > BYTES_MAX)
            && let Some((us, oldest)) = self.rows.pop_first()
        {
            self.encoded_bytes -= oldest.len();
            self.evicted_before = us + 1;
        }
    }

    /// Returns the page that the store would return for a range without an upper bound, if the window has all of it.
    pub(super) fn page(&self, range: MessageRange) -> Option<Vec<Bytes>> {
        let floor = self.filled_from.max(self.evicted_before);
        let has_range = floor <= range.from_us;
        if !has_range && !range.newest_first {
            return None;
        }
        let mut rows = self.rows.range(floor.max(range.from_us)..).filter(|(_, row)| !row.is_empty());
        let mut page = Vec::new();
        let mut size = PageSize::BOUNDED;
        while page.len() < range.limit && !size.is_full() {
            let next = if range.newest_first { rows.next_back() } else { rows.next() };
            let Some((_, row)) = next else { return has_range.then_some(page) };
            size.add_encoded(row.len());
            page.push(row.clone());
        }
        Some(page)
    }
}
