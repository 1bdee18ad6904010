//! The rules for a user's unsent messages.
//!
//! A draft is a `FileRecord` in its author's log. That kind hides its text from subscribers, and redacts it from the
//! log when it is replaced. Its `text_seq` is the draft's version.

use super::append;
use crate::aggregate::Decision;
use proto::code;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{FileRecord, ItemDropped, ItemKind, ItemRow};

/// The start of a draft's item id.
pub const DRAFT_PREFIX: &str = "draft:";
/// The start of the item id of a call, which is stored and versioned like a draft.
pub const CALL_PREFIX: &str = "call:";

/// Refuses a write that does not name the stored version, and turns one without text into a removal. Returns `None`
/// if the ordinary rules apply.
pub(super) fn decide(id: &str, item: &ItemRow, existing: Option<&ItemRow>) -> Option<Decision> {
    if !id.starts_with(DRAFT_PREFIX) && !id.starts_with(CALL_PREFIX) {
        return None;
    }
    let new = record(item)?;
    if new.text_seq != existing.and_then(record).map_or(0, |stored| stored.text_seq) {
        return Some(Decision::refuse(code::ITEM_EXISTS));
    }
    let removal = || ItemDropped { kind: ItemKind::FileRecord.into(), id: id.to_owned() };
    (new.text.is_empty() && existing.is_some()).then(|| append(Body::ItemDropped(removal())))
}

fn record(item: &ItemRow) -> Option<&FileRecord> {
    if let Some(What::FileRecord(record)) = &item.what { Some(record) } else { None }
}
