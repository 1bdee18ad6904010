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
        // These hold only ids, times and hashes.
        Body::Settled(_)
        | Body::ItemDropped(_)
        | Body::Deleted(_)
        | Body::Joined(_)
        | Body::Left(_)
        | Body::Archived(_)
        | Body::Unarchived(_)
        | Body::ConversationJoined(_)
        | Body::ConversationLeft(_)
        | Body::Marked(_)
        | Body::Mentioned(_)
        | Body::TokenIssued(_)
        | Body::TokenRevoked(_)
        | Body::Erased(_) => {}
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
    match kind {
        Kind::Pin
        | Kind::SharedFile
        | Kind::File
        | Kind::FileRecord
        | Kind::Scheduled
        | Kind::Reminder
        | Kind::Snooze
        | Kind::NotificationQueue
        | Kind::Deletion => true,
        Kind::Unknown
        | Kind::Bookmark
        | Kind::Star
        | Kind::Away
        | Kind::App
        | Kind::Heard
        | Kind::Answered
        | Kind::View
        | Kind::Closed
        | Kind::Grant
        | Kind::Preference
        | Kind::Thread
        | Kind::PushDevice
        | Kind::Listener
        | Kind::Credential
        | Kind::Emoji
        | Kind::Usergroup
        | Kind::Command => false,
    }
}

fn redact_item(item: &mut ItemRow) {
    let Some(what) = &mut item.what else { return };
    match what {
        What::Scheduled(message) => message.content = gone(),
        What::Reminder(reminder) => reminder.text.clear(),
        What::FileRecord(record) => (record.text, record.sha256) = Default::default(),
        What::Deletion(deletion) => deletion.names.clear(),
        What::KeptFile(kept) => {
            kept.file = kept.file.take().map(|file| File { id: file.id, deleted: true, ..File::default() });
        }
        // These hold no names or text.
        What::Pin(_) | What::SharedFile(_) | What::Snooze(_) | What::NotificationQueue(_) => {}
        // These are removed whole; see `keeps_id`.
        What::Bookmark(_)
        | What::Star(_)
        | What::Away(_)
        | What::App(_)
        | What::Heard(_)
        | What::Answered(_)
        | What::View(_)
        | What::Closed(_)
        | What::Grant(_)
        | What::Preference(_)
        | What::Thread(_)
        | What::PushDevice(_)
        | What::Listener(_)
        | What::Credential(_)
        | What::Emoji(_)
        | What::Usergroup(_)
        | What::Command(_) => {}
    }
}
