//! The node's side of a backup.
//!
//! The rows come from one snapshot, but file storage has no snapshots, and a file can be deleted before it is sent. The
//! node therefore sends the files that a snapshot refers to first. If one has disappeared, it takes a newer snapshot
//! and sends the few files that are new in it. It sends the rows of the first snapshot whose files are complete.

use super::work_folder::WorkFolder;
use super::{Database, FILES_PREFIX, FRAME_BYTES_MAX, ROWS_ENTRY, STALL_TIMEOUT, Staging, Summary, frame};
use actors_admin::audit::{Action, AuditLog, Outcome};
use actors_admin::store_identity::unconfirmed_loss;
use actors_files::blobs::BlobStore;
use actors_files::inventory::{self, ContentHash, Recorded};
use actors_files::mark::Claim;
use actors_store::identity::StoreIdentity;
use actors_store::rollback::Rollback;
use actors_store::{Store, StoreError};
use anyhow::{Context, Result, bail};
use cells_operator::caller;
use cells_store_redb::RedbStore;
use cells_store_redb::dump::{FORMAT, FileReference, RawRow, Snapshot};
use cluster::host::Host;
use futures::StreamExt;
use proto::ts::Micros;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{sync::Arc, time::Duration};
use tokio::io::AsyncWriteExt;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Semaphore;

/// Maximum number of snapshots for one backup.
const SNAPSHOTS_MAX: usize = 50;
/// Backoff after a failed accept.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// How often the client hears from a node that is reading its database.
const WORKING_INTERVAL: Duration = Duration::from_secs(1);

/// Where a node's rows are.
#[derive(Clone)]
enum Origin {
    Embedded(RedbStore),
    /// A database, and the data directory for its temporary copy.
    Database(Database, PathBuf),
}

/// The data that a node backs up.
#[derive(Clone)]
pub struct Source {
    host: Host,
    origin: Origin,
    blobs: Option<Arc<dyn BlobStore>>,
}

impl Source {
    /// Describes a node's store and its file storage, if it has one.
    pub fn new(host: Host, store: RedbStore, blobs: Option<Arc<dyn BlobStore>>) -> Self {
        Self { host, origin: Origin::Embedded(store), blobs }
    }

    /// Like [`Self::new`], for a node on a database. Removes the temporary copy that a crash has left in `data`.
    pub fn of_database(
        host: Host,
        database: Database,
        data: &Path,
        blobs: Option<Arc<dyn BlobStore>>,
    ) -> Self {
        WorkFolder::remove_leftover(data);
        Self { host, origin: Origin::Database(database, data.to_owned()), blobs }
    }

    /// Sends a backup to each connection, one at a time, until the process shuts down.
    pub async fn serve(self, listener: UnixListener) {
        let running = Arc::new(Semaphore::new(1));
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                self.host.sleep(ACCEPT_BACKOFF).await;
                continue;
            };
            let mut sender = Sender { source: self.clone(), stream, sent: BTreeSet::new() };
            let Ok(permit) = running.clone().try_acquire_owned() else {
                // The client learns of the failure either way.
                let _ = sender.send(frame::FAILED, b"another backup is running; wait until it ends").await;
                continue;
            };

            self.host.spawn("backup", async move {
                // A store that takes no writes needs its backup most.
                if let Err(error) = sender.audit().await {
                    tracing::warn!(%error, "cannot record the backup in the audit log");
                }

                let mut staging = None;
                let result = sender.send_backup(&mut staging).await;
                if let Some(mut staging) = staging {
                    staging.close().await;
                }
                // The client may start the next backup as soon as it has the last frame.
                drop(permit);

                let (tag, text) = match result {
                    Ok(summary) => (frame::DONE, serde_json::json!(summary).to_string()),
                    Err(error) => (frame::FAILED, format!("{error:#}")),
                };
                let is_sent = sender.send(tag, text.as_bytes()).await.is_ok();
                tracing::info!(complete = is_sent && tag == frame::DONE, result = text, "backup ended");
            });
        }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T> {
        Ok(self.host.blocking(work).await.context("the node is stopping")??)
    }

    /// Returns the identity by which the nodes know the store of which this is a copy.
    async fn identity(&self, copy: &RedbStore) -> Option<StoreIdentity> {
        let identity = StoreIdentity::read(copy).await.ok()??;
        match &self.origin {
            Origin::Database(Database { keyspace: Some(keyspace), .. }, _) => {
                Some(identity.in_keyspace(keyspace))
            }
            _ => Some(identity),
        }
    }

    /// Takes a snapshot, and lists the blobs that it refers to.
    async fn snapshot(&self, store: RedbStore) -> Result<(Snapshot, Blobs)> {
        self.blocking(move || {
            let snapshot = store.snapshot()?;
            let mut names = Blobs::new();
            let plain = |name: String| (name, None);
            snapshot.visit_files(|reference| match reference {
                FileReference::File(workspace, file) => {
                    names.extend(inventory::of_file(workspace, file).into_iter().map(plain));
                    names
                        .extend(Recorded::of(workspace, file).map(|(name, recorded)| (name, Some(recorded))));
                }
                FileReference::User(workspace, user, row) => {
                    names.extend(inventory::of_photo(workspace, user, row).into_iter().map(plain));
                }
            })?;
            snapshot.visit_emoji(|workspace, emoji| {
                names.extend(actors_files::emoji::blob(workspace, &emoji.url).map(plain))
            })?;
            Ok((snapshot, names))
        })
        .await
    }
}

/// The names of blobs, each with what is known of its content.
type Blobs = BTreeMap<String, Option<Recorded>>;

/// One backup in progress.
struct Sender {
    source: Source,
    stream: UnixStream,
    /// The blobs that were sent completely.
    sent: BTreeSet<String>,
}

impl Sender {
    async fn send(&mut self, tag: u8, payload: &[u8]) -> Result<()> {
        let bytes = [&[tag][..], &(payload.len() as u32).to_be_bytes(), payload].concat();
        let written = self.source.host.timeout(STALL_TIMEOUT, self.stream.write_all(&bytes)).await;
        written.ok().context("the client stopped reading")?.context("the client disconnected")
    }

    /// Records who is given a backup.
    #[cluster::boxed]
    async fn audit(&self) -> Result<()> {
        let host = &self.source.host;
        let store: Arc<dyn Store> = match &self.source.origin {
            Origin::Embedded(store) => Arc::new(store.clone()),
            Origin::Database(database, _) => database.store.clone(),
        };
        let action = Action::new(
            caller::of_socket(host, &self.stream).await?,
            "",
            "store.backup",
            &serde_json::Value::Null,
        );
        let log = AuditLog::new(host.clone(), store);
        Ok(log.record(action, Outcome::Done).await?)
    }

    async fn send_data(&mut self, bytes: &[u8]) -> Result<()> {
        for piece in bytes.chunks(FRAME_BYTES_MAX) {
            self.send(frame::DATA, piece).await?;
        }
        Ok(())
    }

    /// Returns an embedded store with everything that was acknowledged before the call, and the time of its state.
    async fn current_store(&mut self, staging: &mut Option<Staging>) -> Result<(RedbStore, Micros)> {
        let host = self.source.host.clone();
        let staging = match &self.source.origin {
            Origin::Embedded(store) => return Ok((store.clone(), host.now_us())),
            Origin::Database(database, data) => {
                staging.get_or_insert_with(|| Staging::new(host.clone(), database, data))
            }
        };
        let mut refresh = staging.refresh();
        loop {
            if let Ok(refreshed) = host.timeout(WORKING_INTERVAL, &mut refresh).await {
                return refreshed;
            }
            self.send(frame::WORKING, &[]).await?;
        }
    }

    #[cluster::boxed]
    async fn send_backup(&mut self, staging: &mut Option<Staging>) -> Result<Summary> {
        let mut absent_before = BTreeSet::new();
        for _ in 0..SNAPSHOTS_MAX {
            let (store, created_us) = self.current_store(staging).await?;
            // A store in which these records are damaged needs its backup too.
            if Rollback::read(&store).await.ok().flatten().is_some_and(|rollback| rollback.is_rehearsal) {
                bail!("this store is a rehearsal, and its backup could be taken for one of the real server");
            }

            let (snapshot, names) = self.source.snapshot(store.clone()).await?;
            let mut absent = BTreeSet::new();
            for (name, recorded) in &names {
                if !self.sent.contains(name) && !self.send_blob(name, recorded.as_ref()).await? {
                    absent.insert(name.clone());
                }
            }
            // A deletion removes the row before the content. Content that was absent before this snapshot, and is
            // still referred to, was therefore lost.
            if !absent.is_subset(&absent_before) {
                absent_before = absent;
                continue;
            }
            let obsolete: Vec<String> =
                self.sent.iter().filter(|name| !names.contains_key(*name)).cloned().collect();
            for name in obsolete {
                self.send(frame::OBSOLETE, format!("{FILES_PREFIX}{name}").as_bytes()).await?;
            }
            let files = (names.len() - absent.len()) as u64;
            let mut summary = Summary { created_us, store_format: FORMAT, files, ..Summary::default() };
            summary.gaps = absent.len() as u64;
            summary.lost_since_us = unconfirmed_loss(&store, created_us).await.ok().flatten();
            summary.store = self.source.identity(&store).await.map(|identity| identity.to_string());
            summary.file_storage = Claim::read(&store).await.ok().flatten().map(|claim| claim.mark);
            summary.warnings.extend(absent.first().map(|first| {
                format!(
                    "{} stored files are missing or changed on the node, and therefore missing in the backup, such \
                     as {first}. Check files.store or files.folder on that node",
                    absent.len()
                )
            }));
            self.send_rows(Arc::new(snapshot), &mut summary).await?;
            return Ok(summary);
        }
        bail!(
            "files were deleted faster than they could be saved, {SNAPSHOTS_MAX} times in a row; try again later"
        )
    }

    /// Sends a blob. Returns false if it does not exist, ceases to exist while it is read, or is not as recorded.
    async fn send_blob(&mut self, name: &str, recorded: Option<&Recorded>) -> Result<bool> {
        let Some(blobs) = self.source.blobs.clone() else { return Ok(false) };
        let failed = || format!("cannot read the stored file {name}");
        let Some(mut reader) = blobs.read(name, None).await.with_context(failed)? else { return Ok(false) };
        if recorded.is_some_and(|recorded| recorded.size != reader.size) {
            return Ok(false);
        }

        self.send(frame::ENTRY, format!("{FILES_PREFIX}{name}").as_bytes()).await?;
        let mut hash = ContentHash::default();
        while let Some(piece) = reader.pieces.next().await {
            match piece {
                Ok(piece) => {
                    hash.add(&piece);
                    self.send_data(&piece).await?;
                }
                Err(error) if blobs.read(name, Some(0..0)).await.with_context(failed)?.is_some() => {
                    return Err(error).with_context(failed);
                }
                Err(_) => return self.send(frame::ABANDON, &[]).await.map(|()| false),
            }
        }
        if recorded.is_some_and(|recorded| !recorded.matches(hash)) {
            return self.send(frame::ABANDON, &[]).await.map(|()| false);
        }

        self.sent.insert(name.to_owned());
        Ok(true)
    }

    async fn send_rows(&mut self, snapshot: Arc<Snapshot>, summary: &mut Summary) -> Result<()> {
        self.send(frame::ENTRY, ROWS_ENTRY.as_bytes()).await?;

        let mut after = None::<RawRow>;
        let mut damaged = 0;
        let mut first_damage = None;
        loop {
            let snapshot = snapshot.clone();
            let read = move || {
                let mut rows = snapshot.page(after.as_ref())?;
                let mut bytes = Vec::new();
                rows.iter().for_each(|row| row.encode(&mut bytes));
                let damage: Vec<StoreError> = rows.iter().filter_map(|row| row.verify().err()).collect();
                Ok((rows.len() as u64, bytes, damage, rows.pop()))
            };
            let (rows, bytes, damage, last) = self.source.blocking(read).await?;
            if last.is_none() {
                break;
            }

            after = last;
            summary.rows += rows;
            damaged += damage.len();
            first_damage = first_damage.or(damage.into_iter().next());
            self.send_data(&bytes).await?;
        }

        let expected = self.source.blocking(move || snapshot.rows()).await?;
        if expected != summary.rows {
            bail!("the store is damaged: it lists {expected} rows, but {} could be read", summary.rows);
        }
        summary.gaps += damaged as u64;
        summary.warnings.extend(first_damage.map(|first| {
            format!(
                "{damaged} damaged rows were saved as they are. Keep your older backups. The first: {first}"
            )
        }));
        Ok(())
    }
}
