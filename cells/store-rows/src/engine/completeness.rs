//! The keys by which an engine finds out that a restore has left rows out.

use super::rows::{HeadRecord, Kind};
use crate::{Entry, Range};
use actors_store::StoreError;
use actors_store::keys::Key;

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
