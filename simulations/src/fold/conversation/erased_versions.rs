//! The items of a thread that have lost some of their versions. Erasing a person blanks the titles that they wrote,
//! also where another's title has replaced theirs.

use super::ConversationFold;
use actors_store::thread_items::thread_of;
use proto::v1::{Event, ItemKept, ItemKind, ItemRow};

/// Returns whether an event stores a thread's item, or is blanked and may have stored one.
pub(super) fn concerns(kept: &ItemKept) -> bool {
    *kept == ItemKept::default() || thread_of(ItemKind::Preference, &kept.id).is_some()
}

impl ConversationFold {
    /// Applies an event for which [`concerns`] holds.
    pub(super) fn keep_version(&mut self, event: &Event, kept: &ItemKept) -> Result<(), String> {
        if *kept == ItemKept::default() {
            self.blanked.insert(event.us, event.sender.clone());
        } else {
            self.assume_erased_version(kept);
        }
        self.items.apply(event)
    }

    /// Prepares for an event that replaces a thread's item, if a blanked event may have stored the previous version.
    /// That version's content is unknown, but its creation must still be that of an event.
    fn assume_erased_version(&mut self, kept: &ItemKept) {
        let at = (ItemKind::Preference, kept.id.clone());
        if let Some(stored) = self.items.0.get_mut(&at) {
            if self.blanked.range(stored.updated_us..).next().is_some() {
                stored.what = None;
            }
        } else if let Some(item) = &kept.item
            && self.blanked.get(&item.created_us) == Some(&item.creator)
        {
            let creator = item.creator.clone();
            self.items.0.insert(at, ItemRow { creator, created_us: item.created_us, ..ItemRow::default() });
        }
    }
}
