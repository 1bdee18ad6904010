//! The rules by which edited and deleted content leaves a log. All engines and the owners' caches apply them.
//!
//! A deletion redacts every event of its message. An edit cannot, because a client that replays the log skips a
//! redacted post. The post takes the current content instead, and the edits that no client needs are redacted.
//!
//! A row's `body_seqs` has one entry for each version of its message. The entry of a redacted edit repeats the seq of
//! the post, so the list both counts the edits and names the events that hold content.

use crate::{ViewWrite, fence, redact};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Content, Event, ItemKind, MessageRow};
use std::collections::BTreeMap;

/// Events to change, by seq: each takes this content, or is redacted if there is none.
pub type Erasures<'a> = BTreeMap<u64, Option<&'a Content>>;

/// Returns the changes that an append with these view writes makes to events.
pub fn of_views(views: &[ViewWrite]) -> Erasures<'_> {
    let mut erasures = Erasures::new();
    for view in views {
        if let ViewWrite::Redact { rows } = view {
            erasures.extend(rows.iter().map(|(_, seq)| (*seq, None)));
        }
    }
    if erasures.is_empty() {
        return erasures;
    }
    let mut rows = BTreeMap::new();
    for view in views {
        match view {
            ViewWrite::Message(row) | ViewWrite::Reply(row) => _ = rows.insert(row.us, row),
            ViewWrite::MessageGone { us, .. } | ViewWrite::ReplyGone { us, .. } => _ = rows.remove(us),
            _ => {}
        }
    }
    for row in rows.into_values() {
        for seq in &row.body_seqs {
            erasures.entry(*seq).and_modify(|content| *content = row.content.as_ref());
        }
    }
    erasures
}

/// Returns the changes that remove all earlier versions of a message, for a log in which its edits did not.
pub fn of_message(row: &MessageRow) -> Erasures<'_> {
    let needed = needed_seqs(row);
    let content = |seq: &u64| if needed.contains(seq) { row.content.as_ref() } else { None };
    row.body_seqs.iter().map(|seq| (*seq, content(seq))).collect()
}

/// Returns the `body_seqs` of a message with only the events that a replay needs: the post, the last change, and the
/// edit that marks the message as edited. An author's edit replaces all earlier ones, so that is the first edit listed.
pub fn needed_seqs(row: &MessageRow) -> Vec<u64> {
    let edit = if row.edited_us == 0 { None } else { row.body_seqs.iter().find(|seq| **seq != row.seq) };
    let needed = [edit, row.body_seqs.last()];
    row.body_seqs.iter().map(|seq| if needed.contains(&Some(seq)) { *seq } else { row.seq }).collect()
}

/// Gives an event the current content of its message, or redacts it if there is none.
pub fn apply(event: &mut Event, current: Option<&Content>) {
    match fence::content_mut(event).zip(current) {
        Some((content, current)) => content.clone_from(current),
        None => redact(event),
    }
}

/// Returns the message whose content an event changes, by an edit or by the deletion of one of its files.
pub fn changed_message(event: &Event) -> Option<Micros> {
    match event.body.as_ref()? {
        Body::Edited(edited) => Some(edited.target_us),
        Body::ItemDropped(dropped) if dropped.kind() == ItemKind::SharedFile => {
            dropped.id.split_once(':')?.1.parse().ok()
        }
        _ => None,
    }
}

/// Returns the id of the file whose name and title an event of a user's log holds.
pub fn described_file(event: &Event) -> Option<&str> {
    let Some(Body::ItemKept(kept)) = &event.body else { return None };
    let What::KeptFile(described) = kept.item.as_ref()?.what.as_ref()? else { return None };
    described.file.as_ref().filter(|file| !file.deleted).map(|_| kept.id.as_str())
}

/// The start of the ids that [`deletion_mark_id`] returns.
pub const DELETION_MARK_PREFIX: &str = "deleting:";

/// Returns the id of the record that exists in the log of a file's owner while the file is being deleted.
pub fn deletion_mark_id(file: &str) -> String {
    format!("{DELETION_MARK_PREFIX}{file}")
}

/// Returns the id of the file that an event of a user's log deletes.
pub fn deleted_file(event: &Event) -> Option<&str> {
    match &event.body {
        Some(Body::ItemDropped(dropped)) if dropped.kind() == ItemKind::File => Some(&dropped.id),
        _ => None,
    }
}
