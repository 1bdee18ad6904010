//! Reads of messages that are bounded in bytes as well as in rows.

use crate::{LogId, MessageRange, READ_ROWS_MAX, Store, StoreError};
use prost::Message;
use proto::ts::Micros;
use proto::v1::MessageRow;

/// Size in bytes at which a page of messages ends. The row that reaches it is the page's last.
pub const MESSAGE_PAGE_BYTES: usize = 1024 * 1024;
/// No page ends before this many rows because of their size. A reader can thus show one and continue at the next.
const ROWS_MIN: usize = 2;

/// The size of a page under construction. Engines stop when it is full, and readers thereby recognise a short page.
#[derive(Debug, Clone, Copy)]
pub struct PageSize {
    rows: usize,
    bytes: usize,
    bytes_max: usize,
}

impl PageSize {
    /// An empty page of [`Store::message_page`].
    pub const BOUNDED: Self = Self { rows: 0, bytes: 0, bytes_max: MESSAGE_PAGE_BYTES };
    /// An empty page that is never full.
    pub const UNBOUNDED: Self = Self { bytes_max: usize::MAX, ..Self::BOUNDED };

    /// Returns whether the page can become full.
    pub fn is_bounded(&self) -> bool {
        self.bytes_max < usize::MAX
    }

    /// Counts a row.
    pub fn add(&mut self, row: &MessageRow) {
        self.add_encoded(row.encoded_len());
    }

    /// Counts a row whose encoding has this size.
    pub fn add_encoded(&mut self, bytes: usize) {
        self.rows += 1;
        self.bytes += bytes;
    }

    /// Returns whether the page takes no further row.
    pub fn is_full(&self) -> bool {
        self.rows >= ROWS_MIN && self.bytes >= self.bytes_max
    }
}

/// Returns whether a result of [`Store::message_page`] may have ended because of its size.
pub fn is_full(rows: &[MessageRow]) -> bool {
    let mut size = PageSize::BOUNDED;
    rows.iter().for_each(|row| size.add(row));
    size.is_full()
}

/// Returns a page of a thread, or of the timeline if `parent_us` is 0, and the time of the message that follows it in
/// the range. Takes one read, and returns fewer than [`READ_ROWS_MAX`] rows.
#[cluster::boxed]
pub async fn read(
    store: &dyn Store,
    log: &LogId,
    parent_us: Micros,
    range: MessageRange,
) -> Result<(Vec<MessageRow>, Option<Micros>), StoreError> {
    let range = with_next(range);
    Ok(split_next(store.message_page(log, parent_us, range).await?, range))
}

/// Extends a page's range by the message that follows it.
pub fn with_next(range: MessageRange) -> MessageRange {
    MessageRange { limit: range.limit.min(READ_ROWS_MAX - 1) + 1, ..range }
}

/// Splits the rows of a range from [`with_next`] into the page and the time of the following message.
pub fn split_next(mut rows: Vec<MessageRow>, range: MessageRange) -> (Vec<MessageRow>, Option<Micros>) {
    let next = if rows.len() == range.limit || is_full(&rows) { rows.pop() } else { None };
    (rows, next.map(|row| row.us))
}

/// Returns what `keep` takes from each of the range's first [`READ_ROWS_MAX`] messages. Holds one page at a time.
pub async fn map<T>(
    store: &dyn Store,
    log: &LogId,
    parent_us: Micros,
    mut range: MessageRange,
    mut keep: impl FnMut(MessageRow) -> T,
) -> Result<Vec<T>, StoreError> {
    let mut kept = Vec::new();
    range.limit = range.limit.min(READ_ROWS_MAX);
    loop {
        let rows = store.message_page(log, parent_us, range).await?;
        range.limit = range.limit.saturating_sub(rows.len());
        let last_us = if range.limit > 0 && is_full(&rows) { rows.last().map(|row| row.us) } else { None };
        kept.extend(rows.into_iter().map(&mut keep));
        match last_us {
            Some(us) if !range.newest_first => range.from_us = us + 1,
            Some(us @ 1..) => range.to_us = us - 1,
            _ => return Ok(kept),
        }
    }
}
