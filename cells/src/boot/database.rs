//! Chooses between Cassandra and the embedded store, and finds out which store it is.

use super::{BootError, STORE_FILE, StartupRetry};
use actors_store::identity::StoreIdentity;
use actors_store::{Store, StoreError};
use cells_config::Settings;
use cells_data::store_identity;
use cells_store_cassandra::CassandraStore;
use cells_store_redb::{OpenError, RedbStore, SharedClaims};
use cluster::host::Host;
use cluster::ownership::claims::Claims;
use std::sync::Arc;

/// A store and its slot table.
pub(super) type Engine = (Arc<dyn Store>, Arc<dyn Claims>);

/// Connects to the configured database, if there is one.
pub(super) async fn connect(host: &Host, config: &Settings) -> Result<Option<CassandraStore>, BootError> {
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
    let store = cells_store_cassandra::connect(host, &config.cassandra).await?;
    if !config.replication.peers.is_empty() {
        store.enable_replication().await?;
    }
    Ok(Some(store))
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

/// Returns the identity of the store that this process uses directly, and creates it if necessary. A store that is full
/// or damaged may have none, because it must still serve reads.
pub(super) async fn identity(
    host: &Host,
    config: &Settings,
    own: Option<&Engine>,
) -> Result<Option<StoreIdentity>, BootError> {
    let Some((store, _)) = own else { return Ok(None) };
    match store_identity::establish(host, &**store).await {
        Ok(identity) if config.cassandra.is_enabled() => {
            Ok(Some(identity.in_keyspace(&config.cassandra.check()?.keyspace)))
        }
        Ok(identity) => Ok(Some(identity)),
        Err(error @ (StoreError::Full(_) | StoreError::Damaged(_))) => {
            tracing::warn!(%error, "the store has no identity; until a restart, peers on another store go unnoticed");
            Ok(None)
        }
        Err(error) => Err(OpenError::Io(std::io::Error::other(error)).into()),
    }
}

/// Reads the identity from the store node, and retries while that is unreachable.
pub(super) async fn remote_identity(host: &Host, store: &dyn Store) -> Option<StoreIdentity> {
    let mut attempts = StartupRetry { host, attempts: 0 };
    loop {
        match StoreIdentity::read(store).await {
            Ok(identity) => return identity,
            Err(StoreError::Damaged(_)) => return None,
            Err(error) => {
                attempts
                    .wait(|| tracing::warn!(%error, "cannot read the store's identity yet; retrying"))
                    .await
            }
        }
    }
}
