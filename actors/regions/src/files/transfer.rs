//! The calls by which regions compare folders and fetch content. Each call may reach another node.

use super::{FILES_FOLDER, Result, Storage, TRANSFERS_MAX, folder_of, workspace_of};
use actors_files::inventory::is_blob_name;
use actors_replication::{HomeRecord, Stage};
use bytes::Bytes;
use cluster::node::RegionId;
use futures::FutureExt;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::oneshot;

/// The service that answers a [`Query`].
const READ: &str = "files.read";
/// The service by which a home names a folder. Gateways call it too.
const MIRROR: &str = "files.mirror";
/// Maximum content in one response, in bytes.
const PIECE_BYTES: u64 = 2 * 1024 * 1024;
/// Maximum number of folders in one response.
const PAGE_FOLDERS: usize = 20_000;
/// How long a standby waits for a folder's lock, and then for its transfer. Both fit the timeout of a call.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// During a long transfer, the home asks at this interval. Only every so often may that start another transfer.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const POLLS_PER_START: usize = 60;
/// Maximum number of calls for one folder.
const CALLS_MAX: usize = 1800;
/// Maximum number of comparisons of a folder that keeps changing.
const ROUNDS_MAX: usize = 16;

#[derive(Serialize, Deserialize)]
enum Query {
    /// A page of a workspace's folders after this one.
    Folders { workspace: String, after: String },
    /// The names of the blobs in these folders.
    Blobs(Vec<String>),
    /// A blob's size as 8 bytes, followed by a piece of it. The response is empty if the blob does not exist.
    Piece { name: String, offset: u64 },
}

#[derive(Serialize, Deserialize)]
enum Progress {
    Equal,
    Running,
    Busy,
}

pub(super) fn has_copy(record: &HomeRecord, region: &RegionId) -> bool {
    record.home == *region || record.standby.as_ref() == Some(region)
}

impl Storage {
    pub(super) fn serve(&self) {
        for service in [READ, MIRROR] {
            let storage = self.clone();
            self.replication.services().register(service, move |from, request| {
                let answer = match service {
                    READ => storage.clone().answer(from, request).boxed(),
                    _ => storage.clone().receive(from, request).boxed(),
                };
                answer.map(|answer| answer.map(Bytes::from).map_err(|error| error.to_string())).boxed()
            });
        }
    }

    pub(super) async fn folders(&self, workspace: &WorkspaceId) -> Result<BTreeSet<String>> {
        let names = self.blobs.list(FILES_FOLDER, &format!("{workspace}-")).await?;
        Ok(names.iter().filter_map(|name| name.split('/').next()).map(str::to_owned).collect())
    }

    /// Lists the complete blobs in these folders.
    pub(super) async fn names(&self, folders: &[String]) -> Result<BTreeSet<String>> {
        let paths: Vec<String> = folders.iter().map(|folder| format!("{FILES_FOLDER}/{folder}")).collect();
        let lists: Vec<_> = paths.iter().map(|path| self.blobs.list(path, "")).collect();
        let mut names = BTreeSet::new();
        for (list, path) in try_join_all(lists).await?.iter().zip(&paths) {
            names.extend(list.iter().map(|blob| format!("{path}/{blob}")).filter(|name| is_blob_name(name)));
        }
        Ok(names)
    }

    async fn check_reader(&self, from: &RegionId, workspace: WorkspaceId) -> Result<()> {
        let record = self.replication.record(&workspace).await?;
        if record.is_some_and(|record| has_copy(&record, from)) {
            Ok(())
        } else {
            Err(format!("region {from} is neither the home nor the standby of {workspace}").into())
        }
    }

    async fn answer(self, from: RegionId, request: Bytes) -> Result<Vec<u8>> {
        match serde_json::from_slice(&request)? {
            Query::Folders { workspace, after } => {
                let workspace = WorkspaceId::parse(&workspace)?;
                self.check_reader(&from, workspace.clone()).await?;
                let later = self.folders(&workspace).await?.into_iter().filter(|folder| *folder > after);
                Ok(serde_json::to_vec(&Vec::from_iter(later.take(PAGE_FOLDERS)))?)
            }
            Query::Blobs(folders) => {
                for folder in &folders {
                    self.check_reader(&from, workspace_of(folder)?).await?;
                }
                Ok(serde_json::to_vec(&self.names(&folders).await?)?)
            }
            Query::Piece { name, offset } => {
                let folder = if is_blob_name(&name) { folder_of(&name).unwrap_or_default() } else { "" };
                self.check_reader(&from, workspace_of(folder)?).await?;

                let Some(size) = self.blobs.read(&name, Some(0..0)).await?.map(|blob| blob.size) else {
                    return Ok(Vec::new());
                };
                let range = offset.min(size)..offset.saturating_add(PIECE_BYTES).min(size);
                let Some(piece) = self.blobs.read(&name, Some(range)).await? else { return Ok(Vec::new()) };
                Ok([size.to_be_bytes().to_vec(), piece.read_to_end().await?].concat())
            }
        }
    }

    async fn ask(&self, region: &RegionId, query: Query) -> Result<Bytes> {
        Ok(self.replication.call(region, READ, serde_json::to_vec(&query)?.into()).await?)
    }

    pub(super) async fn folders_in(&self, region: &RegionId, workspace: &WorkspaceId) -> Result<Vec<String>> {
        let mut all: Vec<String> = Vec::new();
        loop {
            let query = Query::Folders {
                workspace: workspace.to_string(),
                after: all.last().cloned().unwrap_or_default(),
            };
            let page: Vec<String> = serde_json::from_slice(&self.ask(region, query).await?)?;
            let is_last = page.len() < PAGE_FOLDERS;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }

    async fn names_in(&self, region: &RegionId, folders: &[String]) -> Result<BTreeSet<String>> {
        let mut names: BTreeSet<String> =
            serde_json::from_slice(&self.ask(region, Query::Blobs(folders.to_vec())).await?)?;
        names.retain(|name| {
            is_blob_name(name) && folders.iter().any(|folder| folder_of(name) == Some(folder.as_str()))
        });
        Ok(names)
    }

    /// Returns those of the folders that differ in another region. A blob's content never changes.
    pub(super) async fn differing(&self, region: &RegionId, folders: &[String]) -> Result<BTreeSet<String>> {
        let here = self.names(folders).await?;
        let there = self.names_in(region, folders).await?;
        Ok(here.symmetric_difference(&there).filter_map(|name| folder_of(name)).map(str::to_owned).collect())
    }

    /// Copies a blob from another region, if it exists there.
    pub(super) async fn fetch(&self, region: &RegionId, name: &str) -> Result<()> {
        let mut writer = self.blobs.write(name).await?;
        let mut offset = 0;
        loop {
            let answer = self.ask(region, Query::Piece { name: name.to_owned(), offset }).await?;
            let Some((size, piece)) = answer.split_first_chunk::<8>() else { return Ok(()) };
            offset += piece.len() as u64;
            writer.write(answer.slice(size.len()..)).await?;
            if offset == u64::from_be_bytes(*size) {
                return Ok(writer.finish().await?);
            }
            if piece.is_empty() {
                return Err(format!("region {region} sent only {offset} bytes of {name}").into());
            }
        }
    }

    /// Returns once the standby's folder has been equal to this region's.
    pub(super) async fn send(&self, standby: &RegionId, folder: &str) -> Result<()> {
        let mut polls = 0usize;
        for _ in 0..CALLS_MAX {
            let request = serde_json::to_vec(&(folder, polls.is_multiple_of(POLLS_PER_START)))?;
            match serde_json::from_slice(&self.replication.call(standby, MIRROR, request.into()).await?)? {
                Progress::Equal => return Ok(()),
                Progress::Running => polls += 1,
                Progress::Busy => {}
            }
            self.host.sleep(POLL_INTERVAL).await;
        }
        Err(format!("region {standby} has not finished copying {folder}").into())
    }

    async fn receive(self, home: RegionId, request: Bytes) -> Result<Vec<u8>> {
        let (folder, may_start): (String, bool) = serde_json::from_slice(&request)?;
        self.check_standby(&home, &folder).await?;
        let progress = if may_start {
            self.start_mirror(home, folder).await?
        } else if self.differing(&home, std::slice::from_ref(&folder)).await?.is_empty() {
            Progress::Equal
        } else {
            Progress::Running
        };
        Ok(serde_json::to_vec(&progress)?)
    }

    /// Runs [`Self::mirror`] in a task that outlives the call.
    async fn start_mirror(self, home: RegionId, folder: String) -> Result<Progress> {
        let lock = self.receiving[folder.bytes().map(usize::from).sum::<usize>() % TRANSFERS_MAX].clone();
        let host = self.host.clone();
        let (finish, finished) = oneshot::channel();
        let Ok(guard) = host.timeout(ANSWER_WITHIN, lock.lock_owned()).await else {
            return Ok(Progress::Busy);
        };
        host.spawn("file transfer", async move {
            if let Err(Err(error)) = finish.send(self.mirror(&home, &folder).boxed().await) {
                tracing::warn!(%home, folder, %error, "cannot copy a file from its home, which will ask again");
            }
            drop(guard);
        });
        let Ok(result) = host.timeout(ANSWER_WITHIN, finished).await else { return Ok(Progress::Running) };
        result?.map(|()| Progress::Equal)
    }

    /// A returned region keeps its content until the new home has taken it over.
    async fn check_standby(&self, home: &RegionId, folder: &str) -> Result<()> {
        let record = self.replication.fresh_record(&workspace_of(folder)?).await?;
        let record = record.filter(|record| record.home == *home && record.stage != Stage::Returning);
        if record.is_some_and(|record| record.standby.as_ref() == Some(self.replication.region())) {
            Ok(())
        } else {
            Err(format!("this region is not the standby of {home} for {folder}").into())
        }
    }

    /// Makes a folder equal to the home's. It compares again after a change, which a deletion may have overtaken.
    async fn mirror(&self, home: &RegionId, folder: &str) -> Result<()> {
        let folders = [folder.to_owned()];
        for _ in 0..ROUNDS_MAX {
            let here = self.names(&folders).await?;
            let there = self.names_in(home, &folders).await?;
            self.check_standby(home, folder).await?;
            if here == there {
                return Ok(());
            }

            // Removing the folder also removes the remains of interrupted transfers.
            let surplus = if there.is_empty() {
                BTreeSet::from([format!("{FILES_FOLDER}/{folder}")])
            } else {
                &here - &there
            };
            for name in surplus {
                self.blobs.remove(&name).await?;
            }

            for name in &there - &here {
                self.fetch(home, &name).await?;
                // The workspace's copy may have been removed during the transfer.
                let record = self.replication.fresh_record(&workspace_of(folder)?).await?;
                if record.is_some_and(|record| !has_copy(&record, self.replication.region())) {
                    self.blobs.remove(&name).await?;
                }
            }
        }
        Err(format!("{folder} keeps changing in region {home}").into())
    }
}
