//! Opens a node's database, finds out which store the node has, and watches the database's settings.

use super::{BootError, STORE_FILE, StartupRetry};
use actors::node::Node;
use actors_store::identity::{StoreIdentity, WentBack};
use actors_store::{Store, StoreError};
use cells_config::Settings;
use cells_data::database::OpenDatabase;
use cells_data::store_identity;
use cells_store_redb::{OpenError, RedbStore, SharedClaims};
use cluster::host::Host;
use cluster::ownership::claims::Claims;
use std::sync::Arc;
use std::time::Duration;

/// Interval between two reads of the database's settings.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(5);

/// A store and its slot table.
pub(super) type Engine = (Arc<dyn Store>, Arc<dyn Claims>);

/// Connects to the configured database, if there is one.
pub(super) async fn connect(host: &Host, config: &Settings) -> Result<Option<OpenDatabase>, BootError> {
    let Some(database) = config.database() else { return Ok(None) };
    let embedded = config.node.data.join(STORE_FILE);
    if embedded.exists() {
        tracing::warn!(
            file = %embedded.display(),
            "the embedded store is not used while a database is set; `waggle admin store copy` moves its data"
        );
    }
    Ok(Some(OpenDatabase::for_node(host, &database, !config.replication.peers.is_empty()).await?))
}

/// Tells a node's sessions when the database last went back in time, and keeps its health informed of unsafe settings.
pub(super) async fn attach(node: &Node, database: Option<&OpenDatabase>, config: &Settings) {
    let Some(database) = database.cloned() else { return };
    if let Some(at_s) = database.went_back_at() {
        node.context.router.extensions().insert(WentBack::at_second(at_s));
    }
    if config.added.postgres.accept_unsafe_settings {
        return;
    }
    let (host, node) = (node.context.host.clone(), node.clone());
    read_settings(&node, &database).await;
    host.spawn("database settings", async move {
        loop {
            node.context.host.tick(SETTINGS_INTERVAL).await;
            read_settings(&node, &database).await;
        }
    });
}

async fn read_settings(node: &Node, database: &OpenDatabase) {
    // Readiness reports a database that does not respond.
    if let Ok(issues) = database.unsafe_settings().await {
        metrics::gauge!("waggle_store_unsafe_settings").set(issues.len() as f64);
        node.set_store_issues(issues);
    }
}

/// Returns the engine that this process uses directly, or `None` if it reaches the store through another node.
pub(super) fn engine(
    database: Option<&OpenDatabase>,
    embedded: Option<RedbStore>,
    is_clustered: bool,
) -> Option<Engine> {
    Some(match (database, embedded) {
        (Some(database), _) => (database.engine(), database.engine()),
        (None, Some(own)) if is_clustered => (Arc::new(own.clone()), Arc::new(SharedClaims(own))),
        (None, Some(own)) => (Arc::new(own.clone()), Arc::new(own)),
        (None, None) => return None,
    })
}

/// Returns the identity of the store that this process uses directly, and creates it if necessary. A store that is full
/// or damaged may have none, because it must still serve reads.
pub(super) async fn identity(
    host: &Host,
    database: Option<&OpenDatabase>,
    own: Option<&Engine>,
) -> Result<Option<StoreIdentity>, BootError> {
    let Some((store, _)) = own else { return Ok(None) };
    let established = match database {
        Some(database) => database.identity(host).await,
        None => store_identity::establish(host, &**store).await,
    };
    match established {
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
