//! The names under which a file's content, thumbnails and upload records are stored.

use proto::id::{FileId, WorkspaceId};
use proto::v1::File;

/// The folder for incomplete uploads.
pub const UPLOADS_FOLDER: &str = "new";
/// The folder for completed files.
pub const FILES_FOLDER: &str = "kept";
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
    pub fn attempt_content(&self, attempt: u64) -> String {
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
        if !file.stored_under.is_empty()
            && let Some((workspace, _)) = self.0.split_once('-')
        {
            return format!("{FILES_FOLDER}/{workspace}-{}/whole", file.stored_under);
        }
        self.original()
    }
    /// Names the thumbnail with this side length in pixels.
    pub fn thumb(&self, side: u32) -> String {
        format!("{FILES_FOLDER}/{}/{side}", self.0)
    }
}
