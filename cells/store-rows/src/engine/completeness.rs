//! Finds out whether a restore has left rows out.

use super::logs::{bucket_ranges, buckets, seqs};
use super::rows::{HeadRecord, Kind, view_of};
use super::{ATTEMPTS_MAX, keys};
use crate::{Entry, Range};
use actors_store::keys::Key;
use actors_store::view_rows::View;
use actors_store::{LogId, StoreError, audit_log};
use proto::id::ChannelId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, LogRow};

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

/// Returns the key of the event at which a log's head says that the log ends.
pub fn last_event(head: &Entry) -> Result<Key, StoreError> {
    let log = head.name(&Kind::Head.all(), |rest| rest.log())?;
    Ok(Kind::Event.of(&log).u64(head.open::<HeadRecord>()?.head.tail))
}

/// Returns whether the log with this head has all events that retention has kept, and the key and the message of each.
/// `read` returns the rows of some ranges, all from one moment. The log may be in use.
pub async fn is_whole<Found: Future<Output = Result<Vec<Vec<Entry>>, StoreError>>>(
    head: &Entry,
    read: impl Fn(Vec<Range>) -> Found,
) -> Result<bool, StoreError> {
    let log = head.name(&Kind::Head.all(), |rest| rest.log())?;
    let tail = head.open::<HeadRecord>()?.head.tail;

    let mut next = 1;
    let mut attempts = 0;
    while next <= tail {
        match check_page(&log, next, tail, &read).await? {
            Page::Incomplete => return Ok(false),
            Page::Changed if attempts < ATTEMPTS_MAX => attempts += 1,
            Page::Changed => return Err(StoreError::Busy),
            Page::WholeBefore(seq) => {
                next = seq;
                attempts = 0;
            }
        }
    }
    Ok(true)
}

/// The result of the check of some events.
enum Page {
    Incomplete,
    /// An edit, a deletion or retention has changed them meanwhile.
    Changed,
    /// The check goes on at this seq.
    WholeBefore(u64),
}

async fn check_page<Found: Future<Output = Result<Vec<Vec<Entry>>, StoreError>>>(
    log: &LogId,
    first: u64,
    tail: u64,
    read: impl Fn(Vec<Range>) -> Found,
) -> Result<Page, StoreError> {
    let last = tail.min(first + EVENTS_PER_READ - 1);
    let page = seqs(Kind::Event, log, first, last);
    let [head_range, bucket_range] = bucket_ranges(log, usize::MAX);
    let found = read(vec![head_range, bucket_range, page.clone()]).await?;
    let [head, stored_buckets, stored] = &found[..] else { unreachable!("each range has one result") };

    // A log that has become shorter was deleted or replaced.
    let Some(head_row) = head.first() else { return Ok(Page::WholeBefore(u64::MAX)) };
    if head_row.open::<HeadRecord>()?.head.tail < tail {
        return Ok(Page::WholeBefore(u64::MAX));
    }
    let buckets = buckets(log, head, stored_buckets)?;
    match buckets.iter().find(|(_, bucket)| !bucket.dropped) {
        Some((_, oldest)) if oldest.first_seq > first => return Ok(Page::WholeBefore(oldest.first_seq)),
        Some(_) if stored.iter().map(Entry::last_number).eq(first..=last) => {}
        _ => return Ok(Page::Incomplete),
    }

    let mut expected = Vec::new();
    for entry in stored {
        expected.extend(entry.open::<LogRow>()?.event.iter().flat_map(|event| rows_of(log, event)));
    }
    if expected.is_empty() {
        return Ok(Page::WholeBefore(last + 1));
    }

    // The events are read again with their rows, because only rows of one moment must agree.
    let oldest_of = |view| Range::prefixed(&view_of(view, log)).limit(1);
    let mut ranges = vec![page, oldest_of(View::Message), oldest_of(View::ReplyOf)];
    ranges.extend(expected.iter().map(|row| Range::single(&row.key)));
    let found = read(ranges).await?;
    let [again, message, reply, rows @ ..] = &found[..] else { unreachable!("each range has one result") };
    if !again.iter().map(|entry| &entry.value).eq(stored.iter().map(|entry| &entry.value)) {
        return Ok(Page::Changed);
    }

    // Retention removes the oldest messages before their events.
    let has_expired = |row: &Expected| {
        row.expiry.is_some_and(|(view, us)| {
            let oldest = if view == View::Message { message } else { reply };
            oldest.first().is_none_or(|oldest| us < oldest.last_number())
        })
    };
    let is_complete = expected.iter().zip(rows).all(|(row, found)| !found.is_empty() || has_expired(row));
    Ok(if is_complete { Page::WholeBefore(last + 1) } else { Page::Incomplete })
}

/// A row that an event has written.
struct Expected {
    key: Key,
    /// For a message: the view from which retention removes it in order, and its time.
    expiry: Option<(View, Micros)>,
}

fn rows_of(log: &LogId, event: &Event) -> Vec<Expected> {
    let mut rows = Vec::new();
    if !event.key.is_empty() && !keys::is_derived(log) {
        rows.push(Expected { key: Kind::IdempotencyKey.of(log).u64(event.seq), expiry: None });
    }

    // The store's own logs have posts without messages, and the post of a deleted message is redacted.
    let is_chat =
        matches!(log.channel, ChannelId::Conversation(_)) && log.workspace.as_str() != audit_log::WORKSPACE;
    let Some(Body::Posted(posted)) = &event.body else { return rows };
    if !is_chat || posted.content.as_ref().is_none_or(|content| content.redacted) {
        return rows;
    }

    let view = if posted.thread_us == 0 { View::Message } else { View::ReplyOf };
    let expiry = Some((view, event.us));
    rows.push(Expected { key: view_of(view, log).u64(event.us), expiry });
    if posted.thread_us != 0 {
        rows.push(Expected { key: view_of(View::Thread, log).u64(posted.thread_us).u64(event.us), expiry });
    }
    rows
}
