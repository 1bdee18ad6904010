//! Gives a store on this machine or in a database its identity, by the rules of [`actors_admin::store_identity`].

pub use actors_admin::store_identity::establish;

use actors_admin::store_identity::{Renewal, renew};
use anyhow::Result;
use cells_store_redb::RedbStore;
use cells_store_redb::dump::OfflineStore;
use cluster::host::Host;
use std::path::Path;
use std::sync::Arc;

/// Like [`renew`], for a store file that is closed.
pub(crate) async fn renew_file(host: &Host, file: &Path, renewal: Renewal) -> Result<()> {
    let store = RedbStore::open_file_briefly(host.clone(), file)?;
    let renewed = renew(host, Arc::new(store.clone()), &store, renewal).await;
    store.close().await;
    drop(store);
    renewed?;
    // The file is renamed next, so nothing may remain in its write-ahead log. `close` does not report a failure.
    Ok(OfflineStore::open(file)?.close()?)
}
