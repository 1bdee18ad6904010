//! The store on ordered rows of bytes. `docs/internals/design/rows.md` explains the design.
//!
//! [`RowStore`] builds logs, views and claims from two calls of [`Rows`]: a read of key ranges, and a conditional
//! change. A database with one primary implements those calls itself, with the help of [`reader`] and [`batch`]. One
//! with several implements [`shards::Database`] instead.

pub mod batch;
mod change;
mod engine;
pub mod reader;
pub mod shards;

pub use change::{Action, Change, Entry, Filter, Range, Step, Table, after};
pub use engine::{RowStore, completeness};

use actors_store::StoreError;
use cluster::host::Host;
use futures::future::BoxFuture;

/// The result of a call of [`Rows`].
pub type RowsFuture<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// Ordered rows in a database. A row of [`Table::Head`] with an empty value counts as absent.
pub trait Rows: Send + Sync + 'static {
    /// Returns the host of this process.
    fn host(&self) -> &Host;

    /// Returns the rows of each range, all from one moment. Each row of [`Table::Head`] among them is durable.
    fn read<'a>(&'a self, ranges: &'a [Range], filter: Filter) -> RowsFuture<'a, Vec<Vec<Entry>>>;

    /// Applies a change atomically and durably. Returns false if a swap found another value, and nothing was written.
    fn write(&self, change: Change) -> RowsFuture<'_, bool>;

    /// Like [`Self::write`], for a large change that the caller repeats if it is lost. It holds up no other write.
    fn write_upkeep(&self, change: Change) -> RowsFuture<'_, bool>;

    /// Returns whether only the rows of one log are read from one moment, and changed atomically.
    fn is_sharded(&self) -> bool {
        false
    }
}
