//! What remains of an event when it is redacted: its position, its kind and its ids.

use crate::row_keys::kind_of;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Content, Event, File, ItemKept, ItemKind, ItemRow, UserProfile, WorkspaceCreated};

/// The full name of an erased user.
pub const ERASED_NAME: &str = "Deleted user";

/// Returns the handle of an erased user. Handles are unique, so it contains the user's id.
pub fn erased_handle(user: &str) -> String {
    format!("deleted-{}", user.to_ascii_lowercase())
}

/// Erases an event's contents, names and addresses, and leaves all other fields unchanged.
pub fn redact(event: &mut Event) {
    let Some(body) = &mut event.body else { return };
    match body {
        Body::Posted(posted) => posted.content = gone(),
        Body::Edited(edited) => edited.content = gone(),
        Body::Whispered(whispered) => whispered.content = gone(),
        Body::Settled(settled) if settled.content.is_some() => settled.content = gone(),
        Body::Asked(asked) => (asked.payload, asked.secret, asked.url) = Default::default(),
        Body::Reacted(reacted) => reacted.name.clear(),
        Body::Unreacted(unreacted) => unreacted.name.clear(),
        Body::Created(created) => created.name.clear(),
        Body::Renamed(renamed) => (renamed.name, renamed.old_name) = Default::default(),
        Body::TopicSet(set) => set.topic.clear(),
        Body::PurposeSet(set) => set.purpose.clear(),
        Body::WorkspaceCreated(created) => *created = WorkspaceCreated::default(),
        Body::ConversationAdded(added) => added.name.clear(),
        Body::ConversationRenamed(renamed) => {
            (renamed.name, renamed.topic, renamed.purpose) = Default::default()
        }
        Body::UserAdded(added) => {
            added.name = erased_handle(&added.user);
            added.real_name = ERASED_NAME.to_owned();
            added.email.clear();
        }
        Body::UserChanged(changed) => {
            changed.real_name = ERASED_NAME.to_owned();
            changed.profile = Some(UserProfile::default());
            (changed.name, changed.display_name, changed.email) = Default::default();
        }
        Body::ItemKept(kept) => match &mut kept.item {
            Some(item) if keeps_id(kind_of(item)) => redact_item(item),
            _ => *kept = ItemKept::default(),
        },
        Body::ItemDropped(dropped) if !keeps_id(dropped.kind()) => dropped.id.clear(),
        Body::FellDue(fell) => fell.item.iter_mut().chain(&mut fell.left).for_each(redact_item),
        _ => {}
    }
}

/// Returns whether an event holds anything that [`redact`] removes.
pub fn has_content(event: &Event) -> bool {
    let mut redacted = event.clone();
    redact(&mut redacted);
    redacted != *event
}

fn gone() -> Option<Content> {
    Some(Content { redacted: true, ..Content::default() })
}

/// Returns whether the events of such an item keep its id and outline, because timers or messages refer to it. All
/// other items are removed whole, since even their ids can be names.
fn keeps_id(kind: ItemKind) -> bool {
    use ItemKind as Kind;
    matches!(kind, Kind::Pin | Kind::SharedFile | Kind::File | Kind::FileRecord)
        || matches!(
            kind,
            Kind::Scheduled | Kind::Reminder | Kind::Snooze | Kind::NotificationQueue | Kind::Deletion
        )
}

fn redact_item(item: &mut ItemRow) {
    match &mut item.what {
        Some(What::Scheduled(message)) => message.content = gone(),
        Some(What::Reminder(reminder)) => reminder.text.clear(),
        Some(What::FileRecord(record)) => (record.text, record.sha256) = Default::default(),
        Some(What::Deletion(deletion)) => deletion.names.clear(),
        Some(What::KeptFile(kept)) => {
            kept.file = kept.file.take().map(|file| File { id: file.id, deleted: true, ..File::default() });
        }
        _ => {}
    }
}
