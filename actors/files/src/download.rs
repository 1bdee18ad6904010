//! Serves file content to authorized callers.

use super::blobs::BlobReader;
use super::{BlobNames, FileStore, access, archives, cdn, emoji, photos, scan};
use actors_access::{auth, session_key};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::v1::File;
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
    /// The file and the thumbnail's side length, if the download may be redirected to a signed URL.
    signable: Option<(BlobNames, Option<u32>)>,
    /// The remaining lifetime of the signed URL by which the file was opened, in seconds.
    cache_seconds: Option<u64>,
}

impl Download {
    /// Opens a path below `files-pri/`: the workspace and file ids, optionally `thumb_` with a side length, then any
    /// suffix. Fails with a token error or `file_not_found`, which also covers inaccessible files. Like every
    /// other way to open a file, it fails with the errors of [`scan::check`].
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
        // An export is served only to a browser, because an app's token may have narrower scopes than its user.
        if token.starts_with(session_key::TOKEN_PREFIX)
            && address.split_once('/').is_some_and(|(_, rest)| rest.starts_with(archives::PATH_PART))
        {
            let job = Box::pin(archives::for_download(context, &me, &id)).await?;
            let (store, blob, name, size) = (store.clone(), job.blob(), job.file_name(), job.status.bytes);
            let mimetype = "application/zip".to_owned();
            return Ok(Self { store, blob, name, mimetype, size, signable: None, cache_seconds: None });
        }
        let found = access::find(context, &me.login, &id).await?.ok_or_else(not_found)?;
        let side = address.split('/').nth(1).and_then(|part| part.strip_prefix("thumb_")?.parse().ok());
        Self::of_file(store, BlobNames::new(&workspace, &id), found.file, side).await
    }
    /// Opens the content of a file, or its thumbnail with this side length if it has one.
    async fn of_file(
        store: &FileStore,
        names: BlobNames,
        file: File,
        side: Option<u32>,
    ) -> Result<Self, Failure> {
        scan::check(&file)?;
        let side = side.filter(|side| file.thumbs.contains(side));
        let (blob, size) = match side {
            None => (names.content(&file), file.size),
            Some(side) => {
                let there = store.blobs.read(&names.thumb(side), None).await?;
                (names.thumb(side), there.ok_or_else(|| Failure::named("file_not_found"))?.size)
            }
        };
        let (store, signable, File { name, mimetype, .. }) = (store.clone(), Some((names, side)), file);
        Ok(Self { store, blob, name, mimetype, size, signable, cache_seconds: None })
    }
    /// Opens a path below [`cdn::PATH_PREFIX`]. Fails with `invalid_signature` or `url_expired`.
    async fn open_signed(context: &Context, store: &FileStore, path: &str) -> Result<Self, Failure> {
        let not_found = || Failure::named("file_not_found");
        let cdn = store.options().cdn.as_ref().ok_or_else(not_found)?;
        let signed = cdn.verify(path, context.host.now_us())?;
        let (workspace, id) = BlobNames::parse(signed.names).ok_or_else(not_found)?;
        let metadata = access::stored_metadata(context, &workspace, &id).await?;
        let file = metadata.and_then(|metadata| metadata.file).ok_or_else(not_found)?;
        let opened = Self::of_file(store, BlobNames::new(&workspace, &id), file, signed.side).await?;
        Ok(Self { signable: None, cache_seconds: Some(signed.seconds_left), ..opened })
    }
    /// Returns the signed URL to redirect the caller to, if a CDN is configured.
    pub fn signed_url(&self, now_us: proto::ts::Micros) -> Option<String> {
        let (names, side) = self.signable.as_ref()?;
        Some(self.store.options().cdn.as_ref()?.sign(names, *side, now_us))
    }
    /// Returns for how many seconds a shared cache may keep the response, if it may at all.
    pub fn cache_seconds(&self) -> Option<u64> {
        self.cache_seconds
    }
    /// Opens a path below `files-pub/`: the workspace and file ids, then the secret that grants public access.
    /// Profile photos, emoji and signed URLs are served there too.
    pub async fn open_public(context: &Context, address: &str) -> Result<Self, Failure> {
        let not_found = || Failure::named("file_not_found");
        let store = context.files.store().ok_or_else(not_found)?;
        if let Some(path) = address.strip_prefix(cdn::PATH_PREFIX) {
            return Box::pin(Self::open_signed(context, store, path)).await;
        }
        if let Some(path) = address.strip_prefix(photos::PATH_PREFIX) {
            let (blob, size) = photos::find(context, store, path).await?.ok_or_else(not_found)?;
            let (name, mimetype) = ("photo.png".to_owned(), "image/png".to_owned());
            return Ok(Self {
                store: store.clone(),
                blob,
                name,
                mimetype,
                size,
                signable: None,
                cache_seconds: None,
            });
        }
        if address.starts_with(emoji::PATH_PREFIX) {
            let (blob, size, format) = emoji::find(store, address).await?.ok_or_else(not_found)?;
            let (store, name, mimetype) =
                (store.clone(), format!("emoji.{format}"), format!("image/{format}"));
            let cache_seconds = Some(emoji::CACHE_SECONDS);
            return Ok(Self { store, blob, name, mimetype, size, signable: None, cache_seconds });
        }
        let (names, secret) = address.split_once('/').ok_or_else(not_found)?;
        let (workspace, id) = BlobNames::parse(names).ok_or_else(not_found)?;
        let metadata = access::stored_metadata(context, &workspace, &id).await?.ok_or_else(not_found)?;
        let is_open =
            !metadata.public.is_empty() && bool::from(metadata.public.as_bytes().ct_eq(secret.as_bytes()));
        let is_open = is_open && access::may_be_public(context, &workspace, &id).await?;
        let file = metadata.file.filter(|_| is_open).ok_or_else(not_found)?;
        Self::of_file(store, BlobNames::new(&workspace, &id), file, None).await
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
