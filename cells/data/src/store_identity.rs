//! Writes a store's [identity](actors_store::identity): at its first start, and after a restore or a copy.

use actors_admin::audit::{self, PAGE_ENTRIES_MAX};
use actors_channel::router::{Router, back_off};
use actors_store::identity::{StoreIdentity, log_id};
use actors_store::{Append, Appended, BUCKET_ROWS, BatchId, Store, StoreError};
use anyhow::{Result, ensure};
use cells_store_redb::RedbStore;
use cells_store_redb::dump::OfflineStore;
use cluster::host::Host;
use cluster::ownership::claims::{Claims, MembershipChange};
use proto::v1::{Content, Event, Head, LayoutRow, Posted, event::Body};
use std::path::Path;

/// Maximum number of attempts to read or create the identity. All nodes of a new cluster try at once.
const ATTEMPTS_MAX: u32 = 8;
/// Maximum number of audit log pages that are searched for a restore. A store with more counts as restored.
const AUDIT_PAGES_MAX: usize = 1000;

/// Returns the store's identity, and creates it if the store has none.
#[cluster::boxed]
pub async fn establish(host: &Host, store: &dyn Store) -> Result<StoreIdentity, StoreError> {
    let mut last = StoreError::Busy;
    for attempt in 0..ATTEMPTS_MAX {
        match Box::pin(read_or_create(host, store)).await {
            Ok(Some(identity)) => return Ok(identity),
            Ok(None) => {}
            Err(error @ (StoreError::Full(_) | StoreError::Damaged(_))) => return Err(error),
            Err(error) => last = error,
        }
        host.sleep(back_off(attempt)).await;
    }
    Err(last)
}

async fn read_or_create(host: &Host, store: &dyn Store) -> Result<Option<StoreIdentity>, StoreError> {
    if let Some(identity) = StoreIdentity::read(store).await? {
        return Ok(Some(identity));
    }
    // A refusal means that another node was first.
    append(host, store, &Head::default(), was_restored(store).await?).await?;
    StoreIdentity::read(store).await
}

/// Returns whether an earlier build may have restored or copied this store. Its search index may then be wrong.
async fn was_restored(store: &dyn Store) -> Result<bool, StoreError> {
    let mut before = None;
    for _ in 0..AUDIT_PAGES_MAX {
        let page = match audit::page(store, before, PAGE_ENTRIES_MAX as usize).await {
            Err(StoreError::Damaged(_)) => break,
            page => page?,
        };
        let mut entries = page["entries"].as_array().into_iter().flatten();
        if entries.any(|entry| entry["verb"] == "store.restore" || entry["verb"] == "store.copy") {
            return Ok(true);
        }
        before = page["next"].as_str().and_then(|next| next.parse().ok());
        if before.is_none() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Appends a new identity after this head. Returns whether it was applied.
async fn append(
    host: &Host,
    store: &(impl Store + ?Sized),
    head: &Head,
    is_restored: bool,
) -> Result<bool, StoreError> {
    let mut batch = BatchId([0; 16]);
    host.entropy().fill(&mut batch.0);
    let texts = (head.tail == 0).then_some("created").into_iter().chain(is_restored.then_some("restored"));
    let first_us = host.now_us().max(head.last_us + 1);
    let event = |(offset, text): (u64, &str)| {
        let content = Some(Content { text: text.to_owned(), ..Content::default() });
        let (seq, us) = (head.tail + 1 + offset, first_us + offset);
        let body = Some(Body::Posted(Posted { content, ..Posted::default() }));
        Event { seq, us, epoch: head.epoch, body, ..Event::default() }
    };
    let events: Vec<Event> = (0..).zip(texts).map(event).collect();
    let append = Append {
        slot: Router::slot(&log_id()),
        log: log_id(),
        bucket: (head.tail / BUCKET_ROWS) as u32,
        tail: head.tail,
        epoch: head.epoch,
        batch,
        // The events have no follow-ups, so the node that takes over the slot leaves the log alone.
        followed: head.tail + events.len() as u64,
        events,
        views: Vec::new(),
    };
    Ok(matches!(store.append(append).await?, Appended::Applied | Appended::Already))
}

/// Renews the identity of a database that went back in time, once for all nodes. The head's epoch records the time.
pub(crate) async fn renew_once(host: &Host, store: &dyn Store, went_back_s: u64) -> Result<(), StoreError> {
    for _ in 0..ATTEMPTS_MAX {
        let head = store.head(&log_id()).await?.map(|(_, head)| head).unwrap_or_default();
        if head.epoch >= went_back_s
            || append(host, store, &Head { epoch: went_back_s, ..head }, true).await?
        {
            return Ok(());
        }
    }
    Err(StoreError::Busy)
}

/// Separates a restored or copied store from its source, before any node starts on it. It gets a new identity, and
/// loses the source's members, cells and drains. The slots keep their epochs, and the new nodes take them over.
pub(crate) async fn renew(host: &Host, store: &(impl Store + Claims + ?Sized)) -> Result<()> {
    let raced = "another process is writing to the store";
    let leaves = store.enrol(MembershipChange::default()).await?;
    if !leaves.is_empty() {
        store.enrol(MembershipChange { leaves, ..MembershipChange::default() }).await?;
    }
    let version = store.layout().await?.version;
    if version > 0 {
        let empty = LayoutRow { version: version + 1, ..LayoutRow::default() };
        ensure!(store.replace_layout(empty).await?, raced);
    }
    let head = store.head(&log_id()).await?.map(|(_, head)| head).unwrap_or_default();
    ensure!(append(host, store, &head, true).await?, raced);
    Ok(())
}

/// Like [`renew`], for a store file that is closed.
pub(crate) async fn renew_file(host: &Host, file: &Path) -> Result<()> {
    let store = RedbStore::open_file_briefly(host.clone(), file)?;
    let renewed = Box::pin(renew(host, &store)).await;
    store.close().await;
    renewed?;
    // The file is renamed next, so nothing may remain in its write-ahead log. `close` does not report a failure.
    Ok(OfflineStore::open(file)?.close()?)
}
