//! Uploaded files: their content, ownership and access control.
//!
//! A file's metadata is stored in its owner's user log. The file id ends with the owner's id ([`proto::id::FileId`]),
//! so the metadata is found without an index. Any user who can see a message with the file may download it. The content
//! is stored in [`BlobStore`]: under `new/` during the upload, and under `kept/` once the owner has completed it. An
//! abandoned or interrupted upload leaves data only under `new/`, and [`sweep`] removes it. Files with
//! identical bytes share one blob ([`content`]), and the [`pipeline`] scans and indexes completed files.

pub mod access;
pub mod blobs;
pub mod cdn;
pub mod content;
pub mod download;
pub mod import;
pub mod inventory;
pub mod memory;
pub mod photos;
pub mod pipeline;
mod pool;
mod records;
pub mod scan;
mod shares;
pub mod sweep;
pub mod text;
pub mod thumbs;
pub mod upload;

use crate::context::Context;
use blobs::{BlobError, BlobStore};
use pipeline::{Pipeline, PipelineOptions};
use prost::Message;
use proto::id::{FileId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{File, Upload};
use std::sync::{Arc, OnceLock};

/// The folder for incomplete uploads.
const UPLOADS_FOLDER: &str = "new";
/// The folder for completed files.
const FILES_FOLDER: &str = "kept";
/// Maximum size of an upload record, in bytes.
const UPLOAD_BYTES_MAX: u64 = 64 * 1024;

/// Limits on uploads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileLimits {
    /// Maximum file size, in bytes.
    pub size_max: u64,
    /// Time allowed for completing an upload after its URL is requested, in ms.
    pub upload_ms: u64,
}

/// The node's file store, shared by all clones. Uploads are rejected until it is set.
#[derive(Clone, Default)]
pub struct SharedFileStore(Arc<OnceLock<FileStore>>);

impl SharedFileStore {
    /// Enables uploads and starts the sweep for abandoned ones. Later calls are ignored.
    pub fn open(&self, context: &Context, blobs: Arc<dyn BlobStore>, limits: FileLimits) {
        self.open_with(context, blobs, limits, PipelineOptions::default());
    }
    /// Like [`Self::open`], with a scanner or other options. Also resumes the unfinished scans of any node.
    pub fn open_with(
        &self,
        context: &Context,
        blobs: Arc<dyn BlobStore>,
        limits: FileLimits,
        options: PipelineOptions,
    ) {
        let store = FileStore { blobs, limits, pipeline: Arc::new(Pipeline::new(options)) };
        if self.0.set(store.clone()).is_ok() {
            context
                .host
                .spawn("file recovery", pipeline::recover_periodically(context.clone(), store.clone()));
            context.host.spawn("file sweep", sweep::run_periodically(context.clone(), store));
        }
    }
    /// Returns the file store if one is configured.
    pub fn store(&self) -> Option<&FileStore> {
        self.0.get()
    }
}

/// A blob store and its upload limits.
#[derive(Clone)]
pub struct FileStore {
    /// The storage for file content.
    pub blobs: Arc<dyn BlobStore>,
    /// The upload limits.
    pub limits: FileLimits,
    /// The workers and their options.
    pipeline: Arc<Pipeline>,
}

impl FileStore {
    /// Returns whether the upload with this id has not yet expired.
    pub fn is_upload_open(&self, id: &FileId, now_us: Micros) -> bool {
        now_us < id.created_us().saturating_add(self.limits.upload_ms * 1000)
    }
    /// Stores an upload record. Returns false if one with this name exists.
    pub async fn write_record(&self, name: &str, upload: &Upload) -> Result<bool, BlobError> {
        self.blobs.keep(name, upload.encode_to_vec().into()).await
    }
    /// Records that a file is being deleted, so that the sweep removes its content if a later step fails. A full
    /// storage does not prevent the deletion, which is the way to make room.
    pub async fn record_deletion(&self, names: &BlobNames) -> Result<(), BlobError> {
        match self.write_record(&names.deletion_record(), &Upload::default()).await {
            Ok(_) | Err(BlobError::Full(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
    /// Reads an upload record.
    pub async fn read_record(&self, name: &str) -> Result<Option<Upload>, BlobError> {
        let Some(reading) = self.blobs.read(name, None).await? else { return Ok(None) };
        if reading.size > UPLOAD_BYTES_MAX {
            return Err(BlobError::Broken(format!("{name} is too large to be an upload record")));
        }
        let bytes = reading.read_to_end().await?;
        let upload = Upload::decode(bytes.as_slice());
        upload.map(Some).map_err(|error| BlobError::Broken(format!("{name}: {error}")))
    }
}

/// The names of the blobs that belong to one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlobNames(String);

impl BlobNames {
    /// Creates the names for a file in this workspace.
    pub fn new(workspace: &WorkspaceId, id: &FileId) -> Self {
        Self(format!("{workspace}-{id}"))
    }
    /// Parses the output of [`BlobNames::as_str`].
    pub fn parse(text: &str) -> Option<(WorkspaceId, FileId)> {
        let (workspace, id) = text.split_once('-')?;
        Some((WorkspaceId::parse(workspace).ok()?, FileId::parse(id).ok()?))
    }
    /// Returns the workspace and file ids in the form used in URLs.
    pub fn as_str(&self) -> &str {
        &self.0
    }
    /// Names the record of a requested upload.
    pub fn request_record(&self) -> String {
        format!("{UPLOADS_FOLDER}/{}", self.0)
    }
    /// Names the record of the received content. Only one attempt can create it.
    pub fn arrival_record(&self) -> String {
        format!("{UPLOADS_FOLDER}/{}.arrived", self.0)
    }
    /// Names the content of one upload attempt.
    pub(crate) fn attempt_content(&self, attempt: u64) -> String {
        format!("{UPLOADS_FOLDER}/{}.{attempt:016x}", self.0)
    }
    /// Names the record that marks a deletion in progress.
    pub fn deletion_record(&self) -> String {
        format!("{UPLOADS_FOLDER}/{}.leaving", self.0)
    }
    /// Names the folder with all blobs of a completed file.
    pub fn folder(&self) -> String {
        format!("{FILES_FOLDER}/{}", self.0)
    }
    /// Names the content as uploaded.
    pub fn original(&self) -> String {
        format!("{FILES_FOLDER}/{}/whole", self.0)
    }
    /// Names the blob that holds this file's content. It is another file's original if their bytes are identical.
    pub fn content(&self, file: &File) -> String {
        match self.0.split_once('-').filter(|_| !file.stored_under.is_empty()) {
            Some((workspace, _)) => format!("{FILES_FOLDER}/{workspace}-{}/whole", file.stored_under),
            None => self.original(),
        }
    }
    /// Names the thumbnail with this side length in pixels.
    pub(crate) fn thumb(&self, side: u32) -> String {
        format!("{FILES_FOLDER}/{}/{side}", self.0)
    }
}
