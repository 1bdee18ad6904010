//! Finds out whether a restore has left rows out.

use super::logs::{bucket_ranges, buckets, seqs};
use super::rows::{HeadRecord, Kind, view_of};
use super::{ATTEMPTS_MAX, keys};
use crate::{Entry, Range, after};
use actors_store::keys::Key;
use actors_store::view_rows::View;
use actors_store::{LogId, StoreError, audit_log};
use proto::id::ChannelId;
use proto::v1::event::Body;
use proto::v1::{Event, LogRow};

/// The number of logs that one read lists.
const LOGS_PER_READ: usize = 1000;
/// The number of events that one read checks.
const EVENTS_PER_READ: u64 = 256;

/// Returns the key of the row that an unfinished copy has.
pub fn unfinished_copy() -> Key {
    Kind::Copy.all()
}

/// Returns the range of the heads of all logs.
pub fn heads() -> Range {
    Range::prefixed(&Kind::Head.all())
}

/// Returns the number of logs that lack an event which retention has kept, or the key or the message of one.
/// `read` returns the rows of some ranges in ascending order, all from one moment. The logs may be in use.
pub async fn count_incomplete_logs<Found: Future<Output = Result<Vec<Vec<Entry>>, StoreError>>>(
    read: impl Fn(Vec<Range>) -> Found,
) -> Result<usize, StoreError> {
    let mut rest = heads().limit(LOGS_PER_READ);
    let mut incomplete = 0;
    loop {
        let heads = read(vec![rest.clone()]).await?.concat();
        let Some(last) = heads.last() else { return Ok(incomplete) };
        rest.low = after(&last.key);

        for head in &heads {
            incomplete += usize::from(!LogCheck::new(head)?.is_whole(&read).await?);
        }
    }
}

/// The check of one log, from its first event on.
struct LogCheck {
    log: LogId,
    /// The last seq to check.
    tail: u64,
    lacks_message: bool,
    /// Whether an event has closed the log. A deleted conversation loses its messages before its posts are redacted.
    is_closed: bool,
}

/// The result of the check of some events.
enum Page {
    /// An event or its key is missing.
    Incomplete,
    /// An edit, a deletion or retention has changed them meanwhile.
    Changed,
    /// The check goes on at this seq.
    Next(u64),
    /// The log was deleted or replaced meanwhile.
    Gone,
}

impl LogCheck {
    fn new(head: &Entry) -> Result<Self, StoreError> {
        let log = head.name(&Kind::Head.all(), |rest| rest.log())?;
        Ok(Self { log, tail: tail_of(head)?, lacks_message: false, is_closed: false })
    }

    async fn is_whole<Found: Future<Output = Result<Vec<Vec<Entry>>, StoreError>>>(
        &mut self,
        read: impl Fn(Vec<Range>) -> Found,
    ) -> Result<bool, StoreError> {
        let mut next = 1;
        let mut attempts = 0;
        while next <= self.tail {
            match self.check_page(next, &read).await? {
                Page::Incomplete => return Ok(false),
                Page::Gone => return Ok(true),
                Page::Changed if attempts < ATTEMPTS_MAX => attempts += 1,
                Page::Changed => return Err(StoreError::Busy),
                Page::Next(seq) => {
                    next = seq;
                    attempts = 0;
                }
            }
        }
        Ok(self.is_closed || !self.lacks_message)
    }

    async fn check_page<Found: Future<Output = Result<Vec<Vec<Entry>>, StoreError>>>(
        &mut self,
        first: u64,
        read: impl Fn(Vec<Range>) -> Found,
    ) -> Result<Page, StoreError> {
        let last = self.tail.min(first + EVENTS_PER_READ - 1);
        let page = seqs(Kind::Event, &self.log, first, last);
        let [head_range, bucket_range] = bucket_ranges(&self.log, usize::MAX);
        let found = read(vec![head_range.clone(), bucket_range, page.clone()]).await?;
        let [head, stored_buckets, stored] = &found[..] else { unreachable!("each range has one result") };

        if head.first().map_or(Ok(0), tail_of)? < self.tail {
            return Ok(Page::Gone);
        }
        let buckets = buckets(&self.log, head, stored_buckets)?;
        match buckets.iter().find(|(_, bucket)| !bucket.dropped) {
            Some((_, oldest)) if oldest.first_seq > first => return Ok(Page::Next(oldest.first_seq)),
            Some(_) if stored.iter().map(Entry::last_number).eq(first..=last) => {}
            _ => return Ok(Page::Incomplete),
        }

        let mut key_rows = Vec::new();
        let mut message_rows = Vec::new();
        for entry in stored {
            let Some(event) = entry.open::<LogRow>()?.event else { continue };
            self.is_closed |= matches!(&event.body, Some(Body::Erased(erased)) if erased.closed);
            key_rows.extend(key_row(&self.log, &event));
            message_rows.extend(message_rows_of(&self.log, &event));
        }
        if key_rows.is_empty() && message_rows.is_empty() {
            return Ok(Page::Next(last + 1));
        }

        // The events are read again with their rows, because only rows of one moment must agree.
        let mut ranges = vec![head_range, page];
        ranges.extend(key_rows.iter().chain(&message_rows).map(Range::single));
        let found = read(ranges).await?;
        let [head, again, rows @ ..] = &found[..] else { unreachable!("each range has one result") };
        let Some(head) = head.first() else { return Ok(Page::Gone) };
        if !again.iter().map(|entry| &entry.value).eq(stored.iter().map(|entry| &entry.value)) {
            return Ok(Page::Changed);
        }

        let (found_keys, found_messages) = rows.split_at(key_rows.len());
        if found_keys.iter().any(Vec::is_empty) {
            return Ok(Page::Incomplete);
        }
        if !self.lacks_message && found_messages.iter().any(Vec::is_empty) {
            self.lacks_message = true;
            // The conversation may have been closed since the check began.
            self.tail = self.tail.max(tail_of(head)?);
        }
        Ok(Page::Next(last + 1))
    }
}

fn tail_of(head: &Entry) -> Result<u64, StoreError> {
    Ok(head.open::<HeadRecord>()?.head.tail)
}

/// Returns the key of the row that holds an event's idempotency key, if it must have one.
fn key_row(log: &LogId, event: &Event) -> Option<Key> {
    let is_stored = !event.key.is_empty() && !keys::is_derived(log);
    is_stored.then(|| Kind::IdempotencyKey.of(log).u64(event.seq))
}

/// Returns the keys of the rows that hold the message which an event has posted.
fn message_rows_of(log: &LogId, event: &Event) -> Vec<Key> {
    // The store's own logs have posts without messages. The post of a deleted or expired message is redacted.
    let is_chat =
        matches!(log.channel, ChannelId::Conversation(_)) && log.workspace.as_str() != audit_log::WORKSPACE;
    let Some(Body::Posted(posted)) = &event.body else { return Vec::new() };
    if !is_chat || posted.content.as_ref().is_none_or(|content| content.redacted) {
        return Vec::new();
    }

    match posted.thread_us {
        0 => vec![view_of(View::Message, log).u64(event.us)],
        parent_us => vec![
            view_of(View::ReplyOf, log).u64(event.us),
            view_of(View::Thread, log).u64(parent_us).u64(event.us),
        ],
    }
}
