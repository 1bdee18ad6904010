//! The store engine for MySQL, MariaDB and Vitess. `docs/internals/design/rows.md` explains the design.
//!
//! All rows are in one table. `link` reads and writes those of one shard, with the statements of `reads` and `writes`,
//! and `cells_store_rows` builds the store from those calls. A server without Vitess counts as one shard.

mod client;
mod config;
mod database;
mod error;
mod link;
mod reads;
mod report;
mod schema;
mod url;
mod writes;

pub use config::Config;
pub use database::{Database, MySqlStore};
pub use error::OpenError;
pub use report::{Report, ShardReport};
pub use schema::SCHEMA_VERSION;
pub use url::{is_url, without_password};

use cluster::host::Host;

/// Connects to the database and returns the store. Creates a missing table.
#[cluster::boxed]
pub async fn connect(host: &Host, config: &Config) -> Result<MySqlStore, OpenError> {
    let store = Database::connect(host, config).await?.open().await?;
    match store.rows().unfinished_copy().await? {
        Some(_) => Err(OpenError::UnfinishedCopy),
        None => Ok(store),
    }
}
