//! Finds the events that hold the name and title of a deleted file, so that the deletion's append redacts them.
//!
//! A file's item does not list its events. Deleting a file is rare, so its owner's log is searched instead.

use actors_store::erasure::{deleted_file, described_file};
use actors_store::row_keys::bucket_of;
use actors_store::{Append, READ_ROWS_MAX, Store, StoreError, ViewWrite};
use proto::v1::{Event, ItemKind};
use std::collections::BTreeMap;

/// Returns whether an append deletes a file.
pub(super) fn has_deletion(append: &Append) -> bool {
    append.events.iter().any(|event| deleted_file(event).is_some())
}

/// Adds the redaction of all earlier events that describe the files which an append deletes.
pub(super) async fn add_redactions(store: &dyn Store, append: &mut Append) -> Result<(), StoreError> {
    let deletions: BTreeMap<&str, u64> =
        append.events.iter().filter_map(|event| Some((deleted_file(event)?, event.seq))).collect();
    let to_redact = |event: &Event| {
        let deleted_at = deletions.get(described_file(event)?)?;
        (event.seq < *deleted_at).then_some((bucket_of(event.seq), event.seq))
    };
    let mut rows: Vec<(u32, u64)> = append.events.iter().filter_map(to_redact).collect();
    let mut created_us = u64::MAX;
    for id in deletions.keys() {
        let item = store.item(&append.log, ItemKind::File, id).await?;
        created_us = created_us.min(item.map_or(u64::MAX, |item| item.created_us));
    }
    let buckets = store.directory(&append.log, READ_ROWS_MAX).await?;
    let start = buckets.iter().rfind(|(_, bucket)| bucket.first_us <= created_us);
    let mut after = start.map_or(0, |(_, bucket)| bucket.first_seq.saturating_sub(1));
    while after < append.tail {
        let page = store.log(&append.log, after, READ_ROWS_MAX).await?;
        rows.extend(page.events.iter().filter_map(to_redact));
        after = page.events.last().map_or(append.tail, |last| last.seq);
    }
    append.views.push(ViewWrite::Redact { rows });
    Ok(())
}
