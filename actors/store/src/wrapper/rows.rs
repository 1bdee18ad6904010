//! What wrappers know about a result: how many rows it has, and which of them are marked as deleted.

use crate::*;

/// The result of a store call, or a part of one.
pub trait Rows: Send + 'static {
    /// Whether this type can hold a row that [`crate::live`] hides.
    const IS_FILTERED: bool = false;
    /// Returns the number of rows. Anything but a list counts as one.
    fn row_count(&self) -> usize {
        1
    }
    /// Removes the deleted rows within this value. Returns false if the value is itself a deleted row.
    fn retain_live(&mut self) -> bool {
        true
    }
}

impl Rows for ConversationRow {
    const IS_FILTERED: bool = true;
    fn retain_live(&mut self) -> bool {
        !self.deleted
    }
}

impl Rows for WorkspaceRow {
    const IS_FILTERED: bool = true;
    fn retain_live(&mut self) -> bool {
        !self.deleted
    }
}

/// It keeps its deleted rows, because the log's owner needs them to refuse late commands.
impl Rows for ActivationSnapshot {}

// These are never marked as deleted.
impl Rows for Appended {}
impl Rows for BucketRow {}
impl Rows for DueRow {}
impl Rows for Head {}
impl Rows for ItemRow {}
impl Rows for JoinedRow {}
impl Rows for KeyRecord {}
impl Rows for LogId {}
impl Rows for LoginSnapshot {}
impl Rows for MarkRow {}
impl Rows for MemberRow {}
impl Rows for MessageRow {}
impl Rows for Micros {}
impl Rows for ReactionCount {}
impl Rows for TokenRow {}
impl Rows for UserRow {}
impl Rows for BTreeMap<Slot, u64> {}
impl Rows for bool {}
impl Rows for replica::Response {}
impl Rows for usize {}

impl Rows for LogPage {
    fn row_count(&self) -> usize {
        self.events.len()
    }
}

impl<K: Send + 'static, V: Rows> Rows for (K, V) {
    const IS_FILTERED: bool = V::IS_FILTERED;
    fn retain_live(&mut self) -> bool {
        self.1.retain_live()
    }
}

impl<T: Rows> Rows for Option<T> {
    const IS_FILTERED: bool = T::IS_FILTERED;
    fn retain_live(&mut self) -> bool {
        self.take_if(|row| !row.retain_live());
        true
    }
}

impl<T: Rows> Rows for Vec<T> {
    const IS_FILTERED: bool = T::IS_FILTERED;
    fn row_count(&self) -> usize {
        self.len()
    }
    fn retain_live(&mut self) -> bool {
        self.retain_mut(T::retain_live);
        true
    }
}

impl<K: Send + 'static, V: Rows> Rows for ListPage<K, V> {
    const IS_FILTERED: bool = V::IS_FILTERED;
    fn row_count(&self) -> usize {
        self.rows.len()
    }
    fn retain_live(&mut self) -> bool {
        self.rows.retain_live()
    }
}
