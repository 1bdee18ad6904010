//! Derives the slot, bucket, item kind and due time under which a row is stored.

use crate::{BUCKET_ROWS, LogId};
use cluster::ownership::slots::{Slot, slot_of};
use proto::id::{ChannelId, Spread};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{DueRow, ItemKind, ItemRow};

/// The time of an entry that keeps the actor active continuously instead of firing.
pub const ALWAYS: Micros = 0;

/// Returns the slot that follows from a log's id.
pub fn home_slot(log: &LogId) -> Slot {
    let (span, block) = match log.workspace.spread() {
        Spread::Blocks(power) => (1 << power, None),
        Spread::Block(block) => (1, Some(block.into())),
    };
    slot_of(log.workspace.as_str().as_bytes(), log.channel.text().as_bytes(), span, block)
}

/// The user part of the logs that hold the state of the retention job. No person has this id.
pub const RETENTION_USER: &str = "WRETENTION";

/// Returns whether a log belongs to the retention job. That job reads the log's schedule, and no timer fires for it.
pub fn is_retention_log(log: &LogId) -> bool {
    matches!(&log.channel, ChannelId::User(user) if user.as_str() == RETENTION_USER)
}

/// Returns the bucket that holds a seq. Buckets have a fixed number of rows, so no lookup is needed.
pub fn bucket_of(seq: u64) -> u32 {
    (seq.saturating_sub(1) / BUCKET_ROWS) as u32
}

/// Returns an item's kind. The kind is unknown if the item was written by a newer build.
pub fn kind_of(item: &ItemRow) -> ItemKind {
    match &item.what {
        None => ItemKind::Unknown,
        Some(What::Pin(_)) => ItemKind::Pin,
        Some(What::Bookmark(_)) => ItemKind::Bookmark,
        Some(What::SharedFile(_)) => ItemKind::SharedFile,
        Some(What::Star(_)) => ItemKind::Star,
        Some(What::Snooze(_)) => ItemKind::Snooze,
        Some(What::Away(_)) => ItemKind::Away,
        Some(What::App(_)) => ItemKind::App,
        Some(What::Heard(_)) => ItemKind::Heard,
        Some(What::Answered(_)) => ItemKind::Answered,
        Some(What::View(_)) => ItemKind::View,
        Some(What::Scheduled(_)) => ItemKind::Scheduled,
        Some(What::Reminder(_)) => ItemKind::Reminder,
        Some(What::KeptFile(_)) => ItemKind::File,
        Some(What::FileRecord(_)) => ItemKind::FileRecord,
        Some(What::Closed(_)) => ItemKind::Closed,
        Some(What::Grant(_)) => ItemKind::Grant,
        Some(What::Credential(_)) => ItemKind::Credential,
        Some(What::Preference(_)) => ItemKind::Preference,
        Some(What::Thread(_)) => ItemKind::Thread,
        Some(What::NotificationQueue(_)) => ItemKind::NotificationQueue,
        Some(What::PushDevice(_)) => ItemKind::PushDevice,
        Some(What::Deletion(_)) => ItemKind::Deletion,
        Some(What::Listener(_)) => ItemKind::Listener,
        Some(What::Emoji(_)) => ItemKind::Emoji,
        Some(What::Usergroup(_)) => ItemKind::Usergroup,
        Some(What::Command(_)) => ItemKind::Command,
    }
}

/// Returns the earliest time in a row. [`ALWAYS`] sorts first, and an empty row gives `Micros::MAX`.
pub fn earliest(row: &DueRow) -> Micros {
    row.dues.iter().map(|due| due.at_us).min().unwrap_or(Micros::MAX)
}
