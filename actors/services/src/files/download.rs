//! Serves file content to authorized callers.

use super::blobs::BlobReader;
use super::{BlobNames, FileStore, access, photos};
use crate::auth;
use crate::context::Context;
use actors_slack::failure::Failure;
use std::ops::Range;
use subtle::ConstantTimeEq;

/// The scope required to read files.
pub const SCOPE: &str = "files:read";

/// A file that the caller may download.
pub struct Download {
    store: FileStore,
    blob: String,
    /// The file name shown to users.
    pub name: String,
    /// The MIME type.
    pub mimetype: String,
    /// The size in bytes.
    pub size: u64,
}

impl Download {
    /// Opens a path below `files-pri/`: the workspace and file ids, optionally `thumb_` with a side length, then any
    /// suffix. Fails with a token error or `file_not_found`, which also covers inaccessible files.
    pub async fn open(context: &Context, token: &str, address: &str) -> Result<Self, Failure> {
        let store = context.files.store().ok_or_else(|| Failure::named("file_not_found"))?;
        let me = auth::identify(context, token).await?;
        if !me.login.scopes.has(SCOPE) {
            return Err(Failure::scope(SCOPE, &me.login.scopes));
        }
        let not_found = || Failure::named("file_not_found");
        let names = address.split('/').next().unwrap_or_default();
        let (workspace, id) = BlobNames::parse(names).ok_or_else(not_found)?;
        if workspace != me.login.workspace {
            return Err(not_found());
        }
        let found = access::find(context, &me.login, &id).await?.ok_or_else(not_found)?;
        let (names, file) = (BlobNames::new(&workspace, &id), found.file);
        let side = address.split('/').nth(1).and_then(|part| part.strip_prefix("thumb_")?.parse().ok());
        let (blob, size) = match side.filter(|side| file.thumbs.contains(side)) {
            None => (names.original(), file.size),
            Some(side) => {
                let there = store.blobs.read(&names.thumb(side), None).await?.ok_or_else(not_found)?;
                (names.thumb(side), there.size)
            }
        };
        Ok(Self { store: store.clone(), blob, name: file.name, mimetype: file.mimetype, size })
    }
    /// Opens a path below `files-pub/`: the workspace and file ids, then the secret that grants public access.
    /// Profile photos are served there too.
    pub async fn open_public(context: &Context, address: &str) -> Result<Self, Failure> {
        let not_found = || Failure::named("file_not_found");
        let store = context.files.store().ok_or_else(not_found)?;
        if let Some(path) = address.strip_prefix(photos::PATH_PREFIX) {
            let (blob, size) = photos::find(context, store, path).await?.ok_or_else(not_found)?;
            let (name, mimetype) = ("photo.png".to_owned(), "image/png".to_owned());
            return Ok(Self { store: store.clone(), blob, name, mimetype, size });
        }
        let (names, secret) = address.split_once('/').ok_or_else(not_found)?;
        let (workspace, id) = BlobNames::parse(names).ok_or_else(not_found)?;
        let metadata = access::stored_metadata(context, &workspace, &id).await?.ok_or_else(not_found)?;
        let is_open =
            !metadata.public.is_empty() && bool::from(metadata.public.as_bytes().ct_eq(secret.as_bytes()));
        let file = metadata.file.filter(|_| is_open).ok_or_else(not_found)?;
        let blob = BlobNames::new(&workspace, &id).original();
        Ok(Self { store: store.clone(), blob, name: file.name, mimetype: file.mimetype, size: file.size })
    }
    /// Reads a byte range of the file.
    pub async fn read(&self, range: Range<u64>) -> Result<BlobReader, Failure> {
        metrics::counter!("waggle_file_bytes_total", "way" => "out").increment(range.end - range.start);
        let reading = self.store.blobs.read(&self.blob, Some(range)).await?;
        reading.ok_or_else(|| {
            tracing::error!(
                blob = self.blob,
                "a file's content is missing from storage; check that all nodes share the same storage"
            );
            Failure::named("file_not_found")
        })
    }
}
