//! Finds the events that hold a deleted file's name or a deleted thread's items, so that the deletion's append redacts
//! them.
//!
//! An item does not list its events. Such deletions are rare, so the log is searched instead.

use actors_store::erasure::{deleted_file, described_file};
use actors_store::row_keys::bucket_of;
use actors_store::{Append, READ_ROWS_MAX, Store, StoreError, ViewWrite, thread_items};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns whether an append deletes a file, or may remove the items of a thread.
pub(super) fn has_deletion(append: &Append) -> bool {
    match append.log.channel.conversation() {
        Some(_) => append.events.iter().any(|event| thread_items::affected_thread(event).is_some()),
        None => append.events.iter().any(|event| deleted_file(event).is_some()),
    }
}

/// Completes an append for which [`has_deletion`] holds.
#[cluster::boxed]
pub(super) async fn add_redactions(store: &dyn Store, append: &mut Arc<Append>) -> Result<(), StoreError> {
    let views = match append.log.channel.conversation() {
        Some(_) => of_threads(store, append).await?,
        None => vec![of_files(store, append).await?],
    };
    if !views.is_empty() {
        Arc::make_mut(append).views.extend(views);
    }
    Ok(())
}

/// Returns the writes that remove the items of deleted threads, and redact all versions of removed items.
async fn of_threads(store: &dyn Store, append: &Append) -> Result<Vec<ViewWrite>, StoreError> {
    let threads: BTreeSet<Micros> = append.events.iter().filter_map(thread_items::affected_thread).collect();
    let stored = thread_items::read(store, &append.log, &threads).await?;
    let removal = |id: &str| append.events.iter().rfind(|event| thread_items::removes(event, id));
    let to_redact = |event: &Event| {
        let removed_at = removal(thread_items::stored_by(event)?)?.seq;
        (event.seq < removed_at).then_some((bucket_of(event.seq), event.seq))
    };
    let mut rows: Vec<(u32, u64)> = append.events.iter().filter_map(to_redact).collect();
    let from_us = stored.iter().map(|(_, item)| item.created_us).min();
    let to_us = stored.iter().map(|(_, item)| item.updated_us).max();
    if let Some(period) = from_us.zip(to_us) {
        rows.extend(search(store, append, period, to_redact).await?);
    }
    let mut ids: BTreeSet<&str> = append.events.iter().filter_map(thread_items::stored_by).collect();
    ids.extend(stored.iter().map(|(id, _)| id.as_str()));
    // An item that was dropped on its own has its write already, and may have been stored again since.
    ids.retain(|id| removal(id).is_some_and(|event| matches!(event.body, Some(Body::Deleted(_)))));
    let gone = |id: &str| ViewWrite::ItemGone { kind: ItemKind::Preference, id: id.to_owned() };
    let redaction = (!rows.is_empty()).then_some(ViewWrite::Redact { rows });
    Ok(ids.into_iter().map(gone).chain(redaction).collect())
}

/// Returns the redaction of all earlier events that describe the files which an append deletes.
async fn of_files(store: &dyn Store, append: &Append) -> Result<ViewWrite, StoreError> {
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
    rows.extend(search(store, append, (created_us, Micros::MAX), to_redact).await?);
    Ok(ViewWrite::Redact { rows })
}

/// Returns the rows to redact among the stored events. It reads at least those of this period.
async fn search(
    store: &dyn Store,
    append: &Append,
    (from_us, to_us): (Micros, Micros),
    to_redact: impl Fn(&Event) -> Option<(u32, u64)> + Copy,
) -> Result<Vec<(u32, u64)>, StoreError> {
    let mut rows = Vec::new();
    let buckets = store.directory(&append.log, READ_ROWS_MAX).await?;
    let start = buckets.iter().rfind(|(_, bucket)| bucket.first_us <= from_us);
    let mut after = start.map_or(0, |(_, bucket)| bucket.first_seq.saturating_sub(1));
    while after < append.tail {
        let page = store.log(&append.log, after, READ_ROWS_MAX).await?;
        rows.extend(page.events.iter().filter_map(to_redact));
        after = page.events.last().filter(|last| last.us < to_us).map_or(append.tail, |last| last.seq);
    }
    Ok(rows)
}
