//! The rules for the items that describe files.

use crate::command::Command;
use actors_store::ViewWrite;
use actors_store::row_keys::bucket_of;
use proto::v1::item_row::What;
use proto::v1::{FileScan, ItemRow, KeptFile};

/// Merges an update of a file with the stored item. Returns `None` for any other item.
///
/// The owner changes a file's public link. The system adds conversations or, if it names none, changes the metadata.
/// No update can therefore undo another with a stale copy. The first result of a scan is final.
pub(super) fn merged(command: &Command, item: &ItemRow, existing: Option<&ItemRow>) -> Option<ItemRow> {
    let (Some(What::KeptFile(new)), Some(What::KeptFile(old))) = (&item.what, &existing?.what) else {
        return None;
    };
    let before = old.file.as_ref()?.scan();
    let after = new.file.as_ref()?.scan();
    let added = new.channels.iter().filter(|channel| !old.channels.contains(channel));
    let channels = old.channels.iter().chain(added).cloned().collect();
    let kept = if command.sender.is_some() {
        KeptFile { file: old.file.clone(), channels, public: new.public.clone() }
    } else if !new.channels.is_empty() {
        KeptFile { channels, ..old.clone() }
    } else if before == FileScan::Pending || before == after {
        KeptFile { file: new.file.clone(), ..old.clone() }
    } else {
        old.clone()
    };
    Some(ItemRow { what: Some(What::KeptFile(kept)), ..ItemRow::default() })
}

/// Returns the write that removes a file's text from the log, for an item that is being replaced or removed.
pub(super) fn redaction(item: &ItemRow) -> Option<ViewWrite> {
    let Some(What::FileRecord(record)) = &item.what else { return None };
    let seq = record.text_seq;
    (seq != 0).then(|| ViewWrite::Redact { rows: vec![(bucket_of(seq), seq)] })
}
