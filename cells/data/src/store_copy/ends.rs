//! Opens the source and the target of a copy, and keeps nodes away from both.

use super::{CopyRequest, audit};
use crate::backup::{Destination, up_store_folder};
use actors_store::bulk::{BulkStore, Digest, Part};
use actors_store::{Store, audit_log};
use anyhow::{Context, Result, anyhow, bail, ensure};
use cells_config::spelling;
use cells_machine::data_directory::{DataDirectory, STORE_FILE};
use cells_store_cassandra::{CassandraStore, Config, Database};
use cells_store_redb::RedbBulk;
use cells_store_redb::dump::OfflineStore;
use cluster::host::Host;
use std::{fmt, fs, path::PathBuf, str::FromStr, sync::Arc};

/// The start of the name of an unfinished store file. The source's fingerprint follows.
const PARTIAL_PREFIX: &str = "store.redb.copying-";
/// Minimum time limit for a statement, in ms. A copy's statements are larger than a node's, and no user waits for them.
const TIMEOUT_MS_MIN: u64 = 30_000;

/// The number of logs that an empty keyspace may have: the audit log and its identity.
const OWN_LOGS: usize = 2;

/// A store, as the command line names it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Location {
    /// The embedded store in this data directory.
    Directory(PathBuf),
    /// The keyspace with this URL.
    Keyspace(String),
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if !text.contains("://") && !text.starts_with("cassandra:") {
            return Ok(Self::Directory(spelling::expand_home(text.as_ref())));
        }
        let config = Config { url: spelling::database_url(text), ..Config::default() };
        config.check().map(|_| Self::Keyspace(config.url)).map_err(|error| error.to_string())
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => path.display().fmt(f),
            Self::Keyspace(url) => url.fmt(f),
        }
    }
}

async fn connect(host: &Host, request: &CopyRequest, url: &str) -> Result<(Database, Config)> {
    let timeout_ms = request.cassandra.timeout_ms.max(TIMEOUT_MS_MIN);
    let config = Config { url: url.to_owned(), timeout_ms, ..request.cassandra.clone() };
    Ok((Database::connect(host, &config).await?, config))
}

async fn open_keyspace(host: &Host, database: &Database, config: &Config) -> Result<CassandraStore> {
    Ok(CassandraStore::new(host.clone(), database.open().await?, config.limits()))
}

/// The store that is read.
pub(super) enum Source {
    /// The locks on the directory and on the file keep nodes out.
    File {
        store: RedbBulk,
        _lock: DataDirectory,
    },
    Keyspace {
        store: CassandraStore,
        database: Box<Database>,
    },
}

impl Source {
    pub(super) async fn open(host: &Host, request: &CopyRequest) -> Result<Self> {
        let from = &request.from;
        let source = match from {
            Location::Directory(path) => {
                let files = [path.join(STORE_FILE), up_store_folder(path).join(STORE_FILE)];
                let file = files.iter().find(|file| file.is_file());
                let file = file.with_context(|| {
                    format!("{from} has no {STORE_FILE}; give a data directory as --from")
                })?;
                let in_use = |error: &dyn fmt::Display| anyhow!("{error}. Stop all nodes before a copy");
                let lock = DataDirectory::lock(path).map_err(|error| in_use(&error))?;
                let store = OfflineStore::open(file).map_err(|error| in_use(&error))?;
                Self::File { store: RedbBulk::new(host.clone(), store), _lock: lock }
            }
            Location::Keyspace(url) => {
                let (database, config) = connect(host, request, url).await?;
                ensure!(database.check().await?.schema_version > 0, "{from} holds no data; check --from");
                let store = open_keyspace(host, &database, &config).await?;
                let unfinished = store.unfinished_copy().await?;
                ensure!(
                    unfinished.is_none(),
                    "{from} is the target of an unfinished copy; finish that one first"
                );
                Self::Keyspace { store, database: Box::new(database) }
            }
        };
        Box::pin(source.check_unused(request)).await?;
        Ok(source)
    }

    pub(super) fn store(&self) -> &dyn BulkStore {
        match self {
            Self::File { store, .. } => store,
            Self::Keyspace { store, .. } => store,
        }
    }

    /// Fails if the database reports that nodes are connected to the keyspace.
    pub(super) async fn check_unused(&self, request: &CopyRequest) -> Result<()> {
        let Self::Keyspace { database, .. } = self else { return Ok(()) };
        let (others, silent) = database.listed_users().await;
        for node in silent {
            eprintln!(
                "waggle: warning: database node {node} does not list its clients; make sure that all nodes are stopped"
            );
        }
        ensure!(
            others == 0,
            "{} is in use by {others} other waggle processes. Stop all nodes before a copy",
            request.from
        );
        Ok(())
    }

    /// Fails if a file has rows that no part contains.
    pub(super) async fn check_complete(&self, digests: &[Digest]) -> Result<()> {
        let Self::File { store, .. } = self else { return Ok(()) };
        let (stored, exported) =
            (store.count_rows().await?, digests.iter().map(|digest| digest.plain_rows).sum::<u64>());
        ensure!(
            stored == exported,
            "the source has {stored} rows, but only {exported} belong to its logs. It is damaged or was written by a \
             newer version; restore a backup, or use that version"
        );
        Ok(())
    }
}

/// The store that is written.
pub(super) enum Target {
    /// The file gets the name of a store only when it is complete.
    File { store: RedbBulk, partial: PathBuf, destination: Destination },
    /// A row in the keyspace keeps nodes out until it is complete.
    Keyspace(CassandraStore),
}

impl Target {
    /// Opens an empty target, or one that has a part of this same source. Returns true in the second case.
    pub(super) async fn open(host: &Host, request: &CopyRequest, fingerprint: u64) -> Result<(Self, bool)> {
        let to = &request.to;
        let url = match to {
            Location::Directory(path) => {
                let destination = Destination::lock(path, request.is_for_up)?;
                let partial = destination.file(&format!("{PARTIAL_PREFIX}{fingerprint:016x}"));
                for entry in fs::read_dir(destination.file(""))? {
                    let entry = entry?;
                    if entry.file_name().to_string_lossy().starts_with(PARTIAL_PREFIX)
                        && ![partial.clone(), partial.with_added_extension("wal")].contains(&entry.path())
                    {
                        bail!(unfinished(to, &format!("Remove {}", entry.path().display())));
                    }
                }
                let is_resumed = partial.exists();
                let store =
                    OfflineStore::open(&partial).context("cannot open the unfinished copy; remove it")?;
                return Ok((
                    Self::File { store: RedbBulk::new(host.clone(), store), partial, destination },
                    is_resumed,
                ));
            }
            Location::Keyspace(url) => url,
        };
        let (database, config) = connect(host, request, url).await?;
        let store = open_keyspace(host, &database, &config).await?;
        if let Some(begun) = store.unfinished_copy().await? {
            ensure!(begun == fingerprint, unfinished(to, "Drop that keyspace or name a new one"));
            return Ok((Self::Keyspace(store), true));
        }
        let is_empty = !store.logs(None, OWN_LOGS + 1).await?.iter().any(super::is_ordinary)
            && super::read(&store, &Part::Shared, None).await?.rows == 0;
        ensure!(
            is_empty && store.begin_copy(fingerprint).await?,
            "{to} is not empty and was left unchanged. Name a new keyspace, and start no node on it before the copy"
        );
        Ok((Self::Keyspace(store), false))
    }

    pub(super) fn store(&self) -> &dyn BulkStore {
        match self {
            Self::File { store, .. } => store,
            Self::Keyspace(store) => store,
        }
    }

    /// Returns the keyspace, if it has an audit log already.
    pub(super) async fn with_audit_log(&self) -> Result<Option<&CassandraStore>> {
        let Self::Keyspace(store) = self else { return Ok(None) };
        Ok(store.head(&audit_log::log_id()).await?.map(|_| store))
    }

    /// Lets nodes start on the target, and records the copy in it.
    pub(super) async fn finish(self, host: &Host) -> Result<()> {
        match self {
            Self::File { store, partial, destination } => {
                store
                    .into_inner()
                    .context("the file is still being written; run the command again")?
                    .close()?;
                let file = destination.install(host, &partial).await?;
                audit::record_in_file(host, &file, "store.copy").await;
            }
            Self::Keyspace(store) => {
                Box::pin(crate::store_identity::renew(host, &store)).await?;
                // A refusal means that a concurrent copy of the same source has finished.
                store.finish_copy().await?;
                audit::record(host, Arc::new(store), "store.copy").await;
            }
        }
        Ok(())
    }
}

fn unfinished(to: &Location, remedy: &str) -> String {
    format!("{to} holds an unfinished copy of another source, or of this one before it changed. {remedy}")
}
