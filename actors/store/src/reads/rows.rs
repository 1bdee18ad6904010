//! What wrappers know about a result: how many rows it has, and which of them are marked as deleted.

use crate::*;

/// The result of a store call, or a part of one.
pub trait Rows: Send + 'static {
    /// Whether this type can hold a row that [`crate::live`] hides.
    const IS_FILTERED: bool;
    /// Returns the number of rows. Anything but a list counts as one.
    fn row_count(&self) -> usize {
        1
    }
    /// Removes the deleted rows within this value. Returns false if the value is itself a deleted row.
    fn retain_live(&mut self) -> bool;
}

/// Implements [`Rows`] for single rows. An entry names the field that marks the row as deleted, if it has one.
macro_rules! rows {
    ($($row:ty $(=> $deleted:ident)?),+ $(,)?) => {$(
        impl Rows for $row {
            const IS_FILTERED: bool = !stringify!($($deleted)?).is_empty();
            fn retain_live(&mut self) -> bool {
                $(if self.$deleted { return false; })?
                true
            }
        }
    )+};
}

rows! {
    ConversationRow => deleted,
    WorkspaceRow => deleted,
    // It keeps its deleted rows, because the log's owner needs them to refuse late commands.
    ActivationSnapshot,
    Appended, BucketRow, DueRow, Head, ItemRow, JoinedRow, KeyRecord, LogId, LoginSnapshot, MarkRow, MemberRow,
    MessageRow, Micros, ReactionCount, TokenRow, UserRow, BTreeMap<Slot, u64>, bool, replica::Response, usize,
}

impl Rows for LogPage {
    const IS_FILTERED: bool = false;
    fn row_count(&self) -> usize {
        self.events.len()
    }
    fn retain_live(&mut self) -> bool {
        true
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
