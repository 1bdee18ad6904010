//! The items that belong to a thread: the title, prompts, status and sessions of its agents.
//!
//! They are preferences of the conversation, and their ids start with the time of the thread's parent. They can quote
//! the parent, so its deletion removes them and redacts the events that stored them.

use crate::row_keys::kind_of;
use crate::{LogId, Store, StoreError};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind, ItemRow};
use std::collections::BTreeSet;

/// Number of items read at a time.
const PAGE_ITEMS: usize = 16;

/// Returns the thread to which an item of a conversation belongs.
pub fn thread_of(kind: ItemKind, id: &str) -> Option<Micros> {
    id.split_once(':')?.0.parse::<Micros>().ok().filter(|us| kind == ItemKind::Preference && *us != 0)
}

/// Returns the id of the thread's item that an event of a conversation stores.
pub fn stored_by(event: &Event) -> Option<&str> {
    let Some(Body::ItemKept(kept)) = &event.body else { return None };
    thread_of(kind_of(kept.item.as_ref()?), &kept.id).map(|_| kept.id.as_str())
}

/// Returns the thread of which an event of a conversation may remove items.
pub fn affected_thread(event: &Event) -> Option<Micros> {
    match event.body.as_ref()? {
        Body::Deleted(deleted) => Some(deleted.target_us),
        Body::ItemDropped(dropped) => thread_of(dropped.kind(), &dropped.id),
        _ => None,
    }
}

/// Returns whether an event removes the thread's item with this id.
pub fn removes(event: &Event, id: &str) -> bool {
    match &event.body {
        Some(Body::Deleted(deleted)) => thread_of(ItemKind::Preference, id) == Some(deleted.target_us),
        Some(Body::ItemDropped(dropped)) => dropped.kind() == ItemKind::Preference && dropped.id == id,
        _ => false,
    }
}

/// Reads the items of these threads. In a conversation without agents, that takes one read for all of them.
pub async fn read(
    store: &dyn Store,
    log: &LogId,
    threads: &BTreeSet<Micros>,
) -> Result<Vec<(String, ItemRow)>, StoreError> {
    let prefixes: BTreeSet<String> = threads.iter().map(|us| format!("{us}:")).collect();
    let is_wanted = |id: &str| thread_of(ItemKind::Preference, id).is_some_and(|us| threads.contains(&us));
    let mut after = prefixes.first().cloned();
    let mut items = Vec::new();
    while after.is_some() {
        let page = store.items(log, ItemKind::Preference, after, PAGE_ITEMS).await?;
        after = match page.rows.last() {
            Some((last, _)) if is_wanted(last) => Some(last.clone()),
            Some((last, _)) => prefixes.iter().find(|prefix| *prefix > last).cloned(),
            None => None,
        };
        items.extend(page.rows.into_iter().filter(|(id, _)| is_wanted(id)));
    }
    Ok(items)
}
