//! Chooses between Cassandra and the embedded store.

use super::{BootError, STORE_FILE};
use crate::config::Config;
use actors_store::Store;
use cells_store_cassandra::CassandraStore;
use cells_store_redb::{RedbStore, SharedClaims};
use cluster::host::Host;
use cluster::ownership::claims::Claims;
use std::sync::Arc;

/// A store and its slot table.
pub(super) type Engine = (Arc<dyn Store>, Arc<dyn Claims>);

/// Connects to the configured database, if there is one.
pub(super) async fn connect(host: &Host, config: &Config) -> Result<Option<CassandraStore>, BootError> {
    if !config.cassandra.is_enabled() {
        return Ok(None);
    }
    let embedded = config.node.data.join(STORE_FILE);
    if embedded.exists() {
        tracing::warn!(
            file = %embedded.display(),
            "the embedded store is not used while cassandra.url is set; `waggle admin store copy` moves its data"
        );
    }
    Ok(Some(Box::pin(cells_store_cassandra::connect(host, &config.cassandra)).await?))
}

/// Returns the engine that this process uses directly, or `None` if it reaches the store through another node.
pub(super) fn engine(
    database: Option<CassandraStore>,
    embedded: Option<RedbStore>,
    is_clustered: bool,
) -> Option<Engine> {
    Some(match (database, embedded) {
        (Some(database), _) => (Arc::new(database.clone()), Arc::new(database)),
        (None, Some(own)) if is_clustered => (Arc::new(own.clone()), Arc::new(SharedClaims(own))),
        (None, Some(own)) => (Arc::new(own.clone()), Arc::new(own)),
        (None, None) => return None,
    })
}
