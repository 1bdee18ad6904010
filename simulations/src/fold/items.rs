//! The items that a log stores by ID, in addition to its messages.

use super::{invalid_event, unless};
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, File, ItemKind, ItemRow, MessageRow, SharedFile};
use std::collections::BTreeMap;

/// Items by kind and ID.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Items(pub BTreeMap<(ItemKind, String), ItemRow>);

impl Items {
    /// Applies an event that stores, drops or fires an item. Any other event is an error.
    pub(super) fn apply(&mut self, event: &Event) -> Result<(), String> {
        match &event.body {
            // A deletion has removed the item, and blanked its events.
            Some(Body::ItemKept(kept)) if *kept == Default::default() => Ok(()),
            Some(Body::ItemDropped(dropped)) if dropped.id.is_empty() => Ok(()),
            Some(Body::ItemKept(kept)) => {
                let mut item = kept.item.clone().ok_or_else(|| invalid_event(event, "stores no item"))?;
                let what = item
                    .what
                    .as_ref()
                    .ok_or_else(|| invalid_event(event, "stores an item of unknown kind"))?;
                unless(kind(what) != ItemKind::SharedFile, event, || {
                    "shares a file without a message".into()
                })?;
                let at = (kind(what), kept.id.clone());
                let there = self.0.get(&at);
                let before = there.map(|there| (there.creator.clone(), there.created_us));
                let (creator, created_us) = before.clone().unwrap_or_default();
                let creation = (item.creator.clone(), item.created_us);
                unless(creation == (creator, created_us), event, || {
                    format!("has creator {creation:?} for {at:?}, expected {before:?}")
                })?;
                let is_new = there.is_none_or(|there| there.what != item.what) || is_blank(what);
                unless(is_new, event, || format!("stores {at:?} unchanged"))?;
                let (creator, created_us) = before.unwrap_or_else(|| (event.sender.clone(), event.us));
                let updater = event.sender.clone();
                let updated_us = event.us;
                if let Some(What::FileRecord(record)) = &mut item.what {
                    record.text_seq = if record.text.is_empty() { 0 } else { event.seq };
                }
                self.0.insert(at, ItemRow { creator, created_us, updater, updated_us, ..item });
                Ok(())
            }
            Some(Body::ItemDropped(dropped)) => {
                let was = self.0.remove(&(dropped.kind(), dropped.id.clone()));
                unless(was.is_some(), event, || format!("drops {dropped:?}, which does not exist"))
            }
            Some(Body::FellDue(fell)) => {
                let was = fell.item.as_ref().ok_or_else(|| invalid_event(event, "fires no item"))?;
                let what =
                    was.what.as_ref().ok_or_else(|| invalid_event(event, "fires an item of unknown kind"))?;
                let at = (kind(what), fell.id.clone());
                let time = time(what);
                let there = self.0.remove(&at);
                unless(there.as_ref() == Some(was), event, || {
                    format!("fires an item that differs from {at:?}, stored as {there:?}")
                })?;
                let is_late = time.is_some_and(|time| time <= event.us);
                unless(is_late, event, || format!("precedes the due time of {at:?}, which is {time:?}"))?;
                self.0.extend(fell.left.clone().map(|left| (at, left)));
                Ok(())
            }
            _ => Err(invalid_event(event, "is not an item event")),
        }
    }
}

impl Items {
    /// Returns the items that have a timer: the store's name for each, and its due time.
    pub(super) fn times(&self) -> impl Iterator<Item = (String, u64)> {
        let times = self.0.iter().filter_map(|(at, item)| Some((at, time(item.what.as_ref()?)?)));
        times.map(|((kind, id), time)| (format!("{}:{id}", *kind as i32), time))
    }
}

/// Returns whether a deletion may have removed the text by which two versions of an item differed.
fn is_blank(what: &What) -> bool {
    match what {
        What::Scheduled(message) => message.content.as_ref().is_some_and(|content| content.redacted),
        What::Reminder(reminder) => reminder.text.is_empty(),
        What::KeptFile(kept) => kept.file.as_ref().is_some_and(|file| file.deleted),
        What::FileRecord(record) => record.text.is_empty(),
        _ => false,
    }
}

/// Returns an item's due time, if it still has one.
fn time(what: &What) -> Option<u64> {
    match what {
        What::Scheduled(message) => Some(message.post_at_us),
        What::Reminder(reminder) => (!reminder.told && reminder.complete_us == 0).then_some(reminder.at_us),
        What::Snooze(snooze) => Some(snooze.until_us),
        What::App(app) if app.posted || !app.request_url.is_empty() => Some(0),
        _ => None,
    }
}

/// Returns a message's files, each with the ID under which the conversation lists it.
pub(super) fn files(row: &MessageRow) -> impl Iterator<Item = (String, &File)> {
    let files = row.content.iter().flat_map(|content| &content.files).filter(|file| !file.deleted);
    files.map(|file| (format!("{}:{}", file.id, row.us), file))
}

impl Items {
    /// Adds a message's files to the shared files. A post shows a file as deleted if a later event removes it.
    pub(super) fn share(&mut self, event: &Event, row: &MessageRow) {
        // A recovery posts a file that it lacks as deleted.
        let is_recovered = row.content.as_ref().is_some_and(|content| content.written_us != 0);
        for file in row
            .content
            .iter()
            .flat_map(|content| &content.files)
            .filter(|file| !(is_recovered && file.deleted))
        {
            let id = format!("{}:{}", file.id, row.us);
            let filetype = file.filetype.clone();
            let snippet = file.snippet;
            let thread_us = row.thread_us;
            let what =
                Some(What::SharedFile(SharedFile { filetype, snippet, thread_us, ..Default::default() }));
            let creator = event.sender.clone();
            let updater = event.sender.clone();
            let item = ItemRow { creator, created_us: event.us, updater, updated_us: event.us, what };
            self.0.insert((ItemKind::SharedFile, id), item);
        }
    }
    /// Applies the system's update of a shared file, which replaces the whole item.
    pub(super) fn update_share(&mut self, event: &Event, kept: &proto::v1::ItemKept) -> Result<(), String> {
        let what = kept.item.clone().and_then(|item| item.what);
        let item = ItemRow { created_us: event.us, updated_us: event.us, what, ..ItemRow::default() };
        let was = self.0.insert((ItemKind::SharedFile, kept.id.clone()), item);
        unless(was.is_some() || event.past, event, || "shares a file without a message".into())
    }
    /// Removes a message's files from the shared files.
    pub(super) fn unshare(&mut self, row: &MessageRow) {
        files(row).for_each(|(id, _)| _ = self.0.remove(&(ItemKind::SharedFile, id)));
    }
}

fn kind(what: &What) -> ItemKind {
    match what {
        What::Pin(_) => ItemKind::Pin,
        What::Bookmark(_) => ItemKind::Bookmark,
        What::SharedFile(_) => ItemKind::SharedFile,
        What::Star(_) => ItemKind::Star,
        What::Snooze(_) => ItemKind::Snooze,
        What::Away(_) => ItemKind::Away,
        What::Scheduled(_) => ItemKind::Scheduled,
        What::Reminder(_) => ItemKind::Reminder,
        What::KeptFile(_) => ItemKind::File,
        What::FileRecord(_) => ItemKind::FileRecord,
        What::Closed(_) => ItemKind::Closed,
        What::Grant(_) => ItemKind::Grant,
        What::Credential(_) => ItemKind::Credential,
        What::Preference(_) => ItemKind::Preference,
        What::Thread(_) => ItemKind::Thread,
        What::NotificationQueue(_) => ItemKind::NotificationQueue,
        What::PushDevice(_) => ItemKind::PushDevice,
        What::Deletion(_) => ItemKind::Deletion,
        What::Listener(_) => ItemKind::Listener,
        What::Emoji(_) => ItemKind::Emoji,
        What::Usergroup(_) => ItemKind::Usergroup,
        What::App(_) => ItemKind::App,
        What::Heard(_) => ItemKind::Heard,
        What::Answered(_) => ItemKind::Answered,
        What::View(_) => ItemKind::View,
        What::Command(_) => ItemKind::Command,
    }
}
