//! The home's side: each change of completed content leaves a marker in the storage until the standby has it.

use super::{Result, Storage, folder_of, workspace_of};
use actors_channel::home;
use actors_files::BlobNames;
use actors_files::blobs::{BlobError, BlobFuture, BlobReader, BlobStore, BlobWriter};
use actors_replication::{Mode, Stage};
use bytes::Bytes;
use cluster::jobs::{Job, Next, Work};
use cluster::node::RegionId;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The folder of the markers. Each is empty, and named `FOLDER.TIME.RANDOM`.
const MARKERS: &str = "unsent";
/// The interval of the retries. A younger marker is left to the node that wrote it.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Starts the retries, and returns the storage that writes markers.
pub(super) fn start(storage: Storage) -> Arc<dyn BlobStore> {
    let job = Job::every("file replication", RETRY_INTERVAL).backoff(RETRY_INTERVAL, RETRY_INTERVAL);
    job.spawn(&storage.host, storage.clone());
    Arc::new(ReplicatedBlobs(storage))
}

/// Where a folder's changes go.
enum Route {
    /// Nowhere for now. A standby that is being added gets a full copy later.
    Local,
    Standby(RegionId, Mode),
    /// This region is not the home.
    Elsewhere,
}

fn broken(why: impl ToString) -> BlobError {
    BlobError::Broken(why.to_string())
}

impl Storage {
    async fn route(&self, folder: &str) -> Result<Route> {
        let Some(record) = self.replication.record_after_write(&workspace_of(folder)?).await? else {
            return Ok(Route::Local);
        };
        Ok(match (&record.standby, &record.stage) {
            _ if record.home != *self.replication.region() => Route::Elsewhere,
            (Some(standby), Stage::Following | Stage::Ready) => Route::Standby(standby.clone(), record.mode),
            _ => Route::Local,
        })
    }

    fn mark(&self, folder: &str) -> BlobFuture<String> {
        let marker = format!("{folder}.{}.{:016x}", self.host.now_us(), self.host.entropy().next_u64());
        self.blobs.keep(&format!("{MARKERS}/{marker}"), Bytes::new()).map(|kept| kept.map(|_| marker)).boxed()
    }

    /// Sends a marker's folder, and removes the marker.
    async fn settle(&self, marker: &str) -> Result<()> {
        let folder = marker.split('.').next().unwrap_or_default();
        if let Route::Standby(standby, _) = self.route(folder).await? {
            self.send(&standby, folder).await?;
        }
        Ok(self.blobs.remove(&format!("{MARKERS}/{marker}")).await?)
    }

    async fn is_lost_thumbnail(&self, folder: &str, name: &str) -> std::result::Result<bool, BlobError> {
        let Some(names) = BlobNames::parse(folder).map(|(workspace, id)| BlobNames::new(&workspace, &id))
        else {
            return Ok(false);
        };
        Ok(name != names.folder()
            && name != names.original()
            && self.blobs.list(&names.folder(), "").await?.is_empty())
    }

    /// Makes a change to a name. If that is completed content, only the home may, and the standby follows.
    fn change(
        &self,
        name: &str,
        is_removal: bool,
        apply: impl FnOnce(&dyn BlobStore, &str) -> BlobFuture<bool> + Send + 'static,
    ) -> BlobFuture<bool> {
        let Some(folder) = folder_of(name).map(str::to_owned) else { return apply(&*self.blobs, name) };
        let storage = self.clone();
        let name = name.to_owned();
        Box::pin(async move {
            match storage.route(&folder).await.map_err(broken)? {
                Route::Elsewhere => return Err(broken(home::elsewhere())),
                // The standby would also remove the content, which this region has lost and other files may share.
                Route::Standby(..) if is_removal && storage.is_lost_thumbnail(&folder, &name).await? => {
                    return Ok(true);
                }
                // After a crash, the caller may find nothing left to remove. A full storage must not prevent a removal.
                Route::Standby(..) if is_removal => drop(storage.mark(&folder).await),
                _ => {}
            }
            let result = apply(&*storage.blobs, &name).await?;
            storage.pass_on(folder).boxed().await.map(|()| result)
        })
    }

    /// The record is read after the change, so either a new standby's full copy has it, or it is sent here.
    async fn pass_on(self, folder: String) -> std::result::Result<(), BlobError> {
        let (standby, mode) = match self.route(&folder).await.map_err(broken)? {
            Route::Local => return Ok(()),
            Route::Elsewhere => return Err(broken(home::elsewhere())),
            Route::Standby(standby, mode) => (standby, mode),
        };
        let marker = self.mark(&folder).await?;
        if mode == Mode::Sync {
            self.send(&standby, &folder).await.map_err(broken)?;
            return self.blobs.remove(&format!("{MARKERS}/{marker}")).await;
        }
        if let Ok(permit) = self.sending.clone().try_acquire_owned() {
            self.host.clone().spawn("file replication", async move {
                // The job repeats a failure, and reports it.
                drop((self.settle(&marker).boxed().await, permit));
            });
        }
        Ok(())
    }
}

impl Work for Storage {
    async fn run(&mut self) -> Result<Next> {
        self.check_exclusive().await?;
        let mut markers = self.blobs.list(MARKERS, "").await?;
        metrics::gauge!("waggle_replication_unsent_files").set(markers.len() as f64);
        // Nodes start at different markers, so that they share a backlog.
        let first = self.host.entropy().below(markers.len() as u64 + 1) as usize;
        markers.rotate_left(first);
        let mut failed = BTreeSet::new();
        let mut result = Ok(Next::AsScheduled);
        for marker in &markers {
            let workspace = marker.split('-').next();
            let written_us: u64 = marker.split('.').nth(1).and_then(|us| us.parse().ok()).unwrap_or(0);
            if Duration::from_micros(self.host.now_us().abs_diff(written_us)) >= RETRY_INTERVAL
                && !failed.contains(&workspace)
                && let Err(error) = self.settle(marker).boxed().await
            {
                failed.insert(workspace);
                result = Err(error);
            }
        }
        result
    }
}

struct ReplicatedBlobs(Storage);

impl BlobStore for ReplicatedBlobs {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        self.0.change(name, false, move |blobs, name| blobs.keep(name, bytes))
    }
    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        let writer = self.0.blobs.write(name);
        let storage = self.0.clone();
        let name = name.to_owned();
        Box::pin(async move {
            Ok(Box::new(Writer { writer: writer.await?, storage, name }) as Box<dyn BlobWriter>)
        })
    }
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        self.0.blobs.read(name, range)
    }
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        let from = from.to_owned();
        self.0.change(to, false, move |blobs, to| blobs.rename(&from, to))
    }
    fn remove(&self, name: &str) -> BlobFuture<()> {
        let removed = self
            .0
            .change(name, true, |blobs, name| blobs.remove(name).map(|done| done.map(|()| true)).boxed());
        removed.map(|removed| removed.map(drop)).boxed()
    }
    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        self.0.blobs.list(folder, prefix)
    }
}

struct Writer {
    writer: Box<dyn BlobWriter>,
    storage: Storage,
    name: String,
}

impl BlobWriter for Writer {
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, std::result::Result<(), BlobError>> {
        self.writer.write(bytes)
    }
    fn finish(self: Box<Self>) -> BlobFuture<()> {
        let Self { writer, storage, name } = *self;
        let finished =
            storage.change(&name, false, move |_, _| writer.finish().map(|done| done.map(|()| true)).boxed());
        finished.map(|finished| finished.map(drop)).boxed()
    }
}
