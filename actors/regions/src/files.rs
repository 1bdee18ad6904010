//! Keeps the file storage of a workspace's standby equal to that of its home.
//!
//! The unit is a *folder* of completed content: a file with its thumbnails, a profile photo or an emoji. The home only
//! names a folder, and the standby fetches or removes whatever differs. Late and repeated requests are thus harmless.

mod queue;
mod transfer;

use actors_channel::extensions::Service;
use actors_context::Context;
use actors_files::FILES_FOLDER;
use actors_files::blobs::BlobStore;
use actors_files::inventory::Inventory;
use actors_replication::{Divergence, Replication};
use cluster::host::Host;
use cluster::jobs::JobError;
use cluster::node::RegionId;
use futures::FutureExt;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore};

/// Maximum number of folders that a node sends in the background, or receives, at a time.
const TRANSFERS_MAX: usize = 32;
/// Number of folders that one step of a workspace's copy compares and sends.
const STEP_FOLDERS: usize = 16;
/// A new home repeats the jobs of the files that were uploaded this long before the change, and all pending scans.
const RECENT_US: Micros = 3_600_000_000;
/// Each region leaves an empty blob with its name in this folder of its storage.
const USERS_FOLDER: &str = "regions";

/// The note by which the region's store remembers that this blob was written.
const MARKED_NOTE: &str = "files-marked";

type Result<T> = std::result::Result<T, JobError>;

/// This region's file storage. Changes through it are not passed on.
#[derive(Clone)]
struct Storage {
    host: Host,
    replication: Replication,
    blobs: Arc<dyn BlobStore>,
    sending: Arc<Semaphore>,
    /// A folder is received under the lock that its name selects.
    receiving: Arc<[Arc<Mutex<()>>; TRANSFERS_MAX]>,
}

impl Storage {
    /// Fails if another region uses the same storage, because removing one copy would then remove both. A storage
    /// that has been emptied counts as a change of the region's store.
    async fn check_exclusive(&self) -> Result<()> {
        let was_marked = self.replication.note(MARKED_NOTE).await?.is_some();
        let users = self.blobs.list(USERS_FOLDER, "").await?;
        let own = self.replication.region();
        if !users.contains(&own.to_string()) {
            if was_marked {
                self.replication.renew_store_id("the file storage is empty or new").boxed().await?;
            }
            self.blobs.keep(&format!("{USERS_FOLDER}/{own}"), bytes::Bytes::new()).await?;
        }
        if !was_marked {
            self.replication.set_note(MARKED_NOTE, Some(String::new())).boxed().await?;
        }
        let Some(peer) =
            self.replication.peers().iter().find(|peer| *peer != own && users.contains(&peer.to_string()))
        else {
            return Ok(());
        };
        let remedy = format!("give each its own, and then delete {USERS_FOLDER}/{peer} from that of {own}");
        Err(format!("the regions {own} and {peer} share a file storage; {remedy}").into())
    }
}

/// Serves a node's file storage to the other regions. Returns the storage to use for uploads, which passes its changes
/// on to the standbys. Without peers, it returns `blobs`.
pub fn attach(context: &Context, blobs: Arc<dyn BlobStore>) -> Arc<dyn BlobStore> {
    let Some(replication) = Replication::of(context) else { return blobs };
    let host = context.host.clone();
    let sending = Arc::new(Semaphore::new(TRANSFERS_MAX));
    let storage = Storage { host, replication, blobs, sending, receiving: Arc::default() };
    context.router.extensions().register(Service::RegionFiles, storage.clone());
    storage.serve();
    queue::start(storage)
}

/// Returns the node's storage and the workspace's standby, unless there is nothing to exchange.
async fn ends(context: &Context, workspace: &WorkspaceId) -> Result<Option<(Storage, RegionId)>> {
    let Some(storage) = context.router.extensions().get::<Storage>() else {
        if Inventory::read(&*context.store, workspace).await?.blobs.is_empty() {
            return Ok(None);
        }
        return Err(
            "the workspace has files, but this node has no file storage; set files.store or files.folder"
                .into(),
        );
    };
    let record = storage.replication.fresh_record(workspace).await?;
    let own = record.filter(|record| record.home == *storage.replication.region());
    Ok(own.and_then(|record| record.standby.clone()).map(|standby| (storage, standby)))
}

/// Notices a file storage that has been emptied, and fails if another region shares it.
#[cluster::boxed]
pub(crate) async fn check_storage(context: &Context) -> Result<()> {
    let Some(storage) = context.router.extensions().get::<Storage>() else { return Ok(()) };
    storage.check_exclusive().await
}

/// In a home with all of the workspace's events: makes both regions' content equal. The standby loses only content to
/// which no row refers.
pub async fn copy(context: &Context, workspace: &WorkspaceId) -> Result<()> {
    let Some((storage, standby)) = ends(context, workspace).await? else { return Ok(()) };
    storage.check_exclusive().await?;
    take_over(context, workspace).boxed().await?;
    let mut folders = storage.folders(workspace).await?;
    folders.extend(storage.folders_in(&standby, workspace).await?);
    for step in Vec::from_iter(folders).chunks(STEP_FOLDERS) {
        let differing = storage.differing(&standby, step).await?;
        let mut sends = Vec::new();
        for folder in &differing {
            sends.push(storage.send(&standby, folder).boxed());
        }
        try_join_all(sends).await?;
    }
    Ok(())
}

/// In the home: removes the folders that only the standby has, and to which no row refers. An upload leaves one in the
/// former home if a move refuses it after its content was stored.
#[cluster::boxed]
pub(crate) async fn remove_unused_copies(context: &Context, workspace: &WorkspaceId) -> Result<()> {
    let Some(storage) = context.router.extensions().get::<Storage>() else { return Ok(()) };
    let Some(record) = storage.replication.fresh_record(workspace).await? else { return Ok(()) };
    // In any other state, a full copy or the removal of the standby follows.
    let is_settled = record.is_ready() && record.divergence == Divergence::None;
    let standby = match &record.standby {
        Some(standby) if is_settled && record.home == *storage.replication.region() => standby,
        _ => return Ok(()),
    };

    let own = storage.folders(workspace).await?;
    let mut surplus = storage.folders_in(standby, workspace).await?;
    surplus.retain(|folder| !own.contains(folder));
    if surplus.is_empty() {
        return Ok(());
    }

    // This region may have lost content that is in use, so it fetches that first.
    storage.check_exclusive().await?;
    take_over(context, workspace).boxed().await?;
    for folder in &surplus {
        storage.send(standby, folder).boxed().await?;
    }
    Ok(())
}

/// Removes the content of a workspace of which this region is neither the home nor the standby.
pub async fn remove(context: &Context, workspace: &WorkspaceId) -> Result<()> {
    let Some(storage) = context.router.extensions().get::<Storage>() else { return Ok(()) };
    storage.check_exclusive().await?;
    for folder in storage.folders(workspace).await? {
        let record = storage.replication.fresh_record(workspace).await?;
        if record.is_none_or(|record| transfer::has_copy(&record, storage.replication.region())) {
            return Err(format!("this region still holds {workspace}, so its files were not removed").into());
        }
        storage.blobs.remove(&format!("{FILES_FOLDER}/{folder}")).await?;
    }
    Ok(())
}

/// In a new home: continues the scans, thumbnails and deletions that the previous home left unfinished.
pub(crate) async fn resume(context: &Context, workspace: &WorkspaceId) -> Result<()> {
    let Some(storage) = context.router.extensions().get::<Storage>() else { return Ok(()) };
    let record = storage.replication.fresh_record(workspace).await?;
    let failover = record.filter(|record| record.failed_over).and_then(|record| record.last_failover);
    let since_us = failover.map_or(context.host.now_us(), |(_, us)| us).saturating_sub(RECENT_US);
    Ok(actors_files::resume(context, &*storage.blobs, workspace, since_us).await?)
}

/// In the home: fetches the content that is in use, and that only the standby has.
pub(crate) async fn take_over(context: &Context, workspace: &WorkspaceId) -> Result<()> {
    let Some((storage, old)) = ends(context, workspace).await? else { return Ok(()) };
    let mut fetched = Inventory::read(&*context.store, workspace).await?.blobs;
    for step in Vec::from_iter(storage.folders(workspace).await?).chunks(STEP_FOLDERS) {
        storage.names(step).await?.iter().for_each(|name| _ = fetched.remove(name));
    }
    if fetched.is_empty() {
        return Ok(());
    }
    for name in &fetched {
        storage.fetch(&old, name).boxed().await?;
    }
    // A deletion may have overtaken a transfer.
    let used = Inventory::read(&*context.store, workspace).await?.blobs;
    for name in &fetched - &used {
        storage.blobs.remove(&name).await?;
    }
    Ok(())
}

/// Returns the folder of a path to completed content.
fn folder_of(name: &str) -> Option<&str> {
    name.strip_prefix(FILES_FOLDER)?.strip_prefix('/')?.split('/').next()
}

/// Validates a folder's name, and returns its workspace.
fn workspace_of(folder: &str) -> Result<WorkspaceId> {
    let is_plain = folder.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    match folder.split_once('-') {
        Some((workspace, _)) if is_plain => Ok(WorkspaceId::parse(workspace)?),
        _ => Err("the name of a folder of files is invalid".into()),
    }
}
