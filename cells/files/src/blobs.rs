//! Stores file contents in a local or shared folder, or on an S3-compatible service.

pub mod s3;

use actors_files::FileLimits;
use actors_files::blobs::{BlobError, BlobFuture, BlobReader, BlobStore, BlobWriter};
use bytes::Bytes;
use cluster::host::Host;
use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, ready},
    stream,
};
use object_store::{
    Error, MultipartUpload, ObjectStore, ObjectStoreExt, PutMode, PutPayload, local::LocalFileSystem,
    path::Path as Name,
};
use serde::{Deserialize, Serialize};
use std::{
    error::Error as _,
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Size of each write, and of the memory buffer per upload.
const PART_BYTES: usize = 1024 * 1024;
/// Size of each read, and of the memory buffer per download.
const READ_CHUNK_BYTES: u64 = 256 * 1024;

/// Settings for uploaded files. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Folder for file contents. If empty, a standalone node uses `files` in its data directory, and a
    /// node in a cluster accepts no uploads. All gateways need the same folder, on a shared disk if they
    /// run on several machines.
    pub folder: PathBuf,
    /// Maximum size of a file, in bytes.
    pub size_max: u64,
    /// An upload must be completed within this time after its URL was requested, in ms. The data of an
    /// incomplete upload is deleted after twice this time.
    pub upload_ms: u64,
    /// A bucket for file contents on an S3-compatible service: `s3://BUCKET` or `s3://BUCKET/PREFIX`. If set,
    /// `folder` is not used.
    pub store: String,
    /// URL of the S3 service. If empty: $AWS_ENDPOINT_URL_S3, $AWS_ENDPOINT_URL, or Amazon S3.
    pub s3_endpoint: String,
    /// The bucket's region. If empty: $AWS_REGION, $AWS_DEFAULT_REGION, or us-east-1.
    pub s3_region: String,
    /// The access key. If all three keys are empty: $AWS_ACCESS_KEY_ID.
    pub s3_access_key_id: String,
    /// The access key's secret. If all three keys are empty: $AWS_SECRET_ACCESS_KEY.
    pub s3_secret_access_key: String,
    /// The session token of a temporary access key. If all three keys are empty: $AWS_SESSION_TOKEN.
    pub s3_session_token: String,
    /// Without an access key, use the role of this machine, container or pod. The node then contacts the
    /// cloud's metadata or token service.
    pub s3_cloud_credentials: bool,
    /// Address of ClamAV's daemon: HOST:PORT, or the absolute path of its socket. If set, an upload is served
    /// only after its scan. All gateways need this setting.
    pub scanner: String,
    /// Number of concurrent scans per gateway.
    pub scan_workers: usize,
    /// A scan that takes longer moves to the slow queue, which scans one file at a time, in ms. After about twice
    /// this time, other gateways take over the scans of one that has stopped.
    pub scan_timeout_ms: u64,
    /// A scan in the slow queue that takes longer is cancelled and repeated later, in ms.
    pub slow_scan_timeout_ms: u64,
    /// Number of images that a gateway decodes concurrently. Each waits for room in the memory budget.
    pub thumbnail_workers: usize,
    /// Whether search covers the text of PDF, office and plain-text files.
    pub index_text: bool,
    /// Whether identical content is stored once per workspace.
    pub deduplicate: bool,
    /// URL of a CDN whose origin is the gateways. If set, downloads are redirected to signed URLs below it.
    pub cdn_url: String,
    /// The secret that signs those URLs: at least 32 characters, and the same on all gateways.
    pub cdn_secret: String,
    /// Maximum lifetime of a signed URL, in seconds. A CDN can serve a deleted file for this long.
    pub cdn_url_seconds: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            folder: PathBuf::new(),
            size_max: 1 << 30,
            upload_ms: 3_600_000,
            store: String::new(),
            s3_endpoint: String::new(),
            s3_region: String::new(),
            s3_access_key_id: String::new(),
            s3_secret_access_key: String::new(),
            s3_session_token: String::new(),
            s3_cloud_credentials: false,
            scanner: String::new(),
            scan_workers: 4,
            scan_timeout_ms: 30_000,
            slow_scan_timeout_ms: 600_000,
            thumbnail_workers: 2,
            index_text: true,
            deduplicate: true,
            cdn_url: String::new(),
            cdn_secret: String::new(),
            cdn_url_seconds: 600,
        }
    }
}

impl Config {
    /// Returns the limits that the actors enforce.
    pub fn limits(&self) -> FileLimits {
        FileLimits { size_max: self.size_max, upload_ms: self.upload_ms }
    }
}

/// Blob storage in a folder. Clones share the folder.
#[derive(Debug, Clone)]
pub struct FolderBlobs {
    host: Host,
    root: PathBuf,
    store: Arc<LocalFileSystem>,
}

impl FolderBlobs {
    /// Opens the folder, creating it if necessary.
    pub fn open(host: Host, root: &Path) -> io::Result<Self> {
        fs::create_dir_all(root)?;
        let root = root.canonicalize()?;
        let store = LocalFileSystem::new_with_prefix(&root).map_err(io::Error::other)?;
        Ok(Self { host, root, store: Arc::new(store.with_fsync(true)) })
    }

    /// Returns the folder's absolute path, as text.
    pub fn location(&self) -> String {
        self.root.display().to_string()
    }
}

/// Maps "not found" to `None`, and other errors to `BlobError`.
fn none_if_missing<T>(result: Result<T, Error>) -> Result<Option<T>, BlobError> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(blob_error(&error)),
    }
}

fn blob_error(error: &Error) -> BlobError {
    let mut cause = error.source();
    while let Some(inner) = cause {
        let kind = inner.downcast_ref::<io::Error>().map(io::Error::kind);
        if matches!(kind, Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)) {
            return BlobError::Full(error.to_string());
        }
        cause = inner.source();
    }
    BlobError::Broken(error.to_string())
}

impl BlobStore for FolderBlobs {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        let store = self.store.clone();
        let name = Name::from(name);
        async move {
            match store.put_opts(&name, bytes.into(), PutMode::Create.into()).await {
                Ok(_) => Ok(true),
                Err(Error::AlreadyExists { .. }) => Ok(false),
                Err(error) => Err(blob_error(&error)),
            }
        }
        .boxed()
    }
    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        let store = self.store.clone();
        let name = Name::from(name);
        async move {
            let upload = store.put_multipart(&name).await.map_err(|error| blob_error(&error))?;
            Ok(Box::new(FolderUpload { upload, part: Vec::new(), bytes: 0 }) as Box<dyn BlobWriter>)
        }
        .boxed()
    }
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        let store = self.store.clone();
        let name = Name::from(name);
        async move {
            let Some(there) = none_if_missing(store.head(&name).await)? else { return Ok(None) };
            let range = range.unwrap_or(0..there.size);
            let piece = move |start| start..range.end.min(start + READ_CHUNK_BYTES);
            let starts = stream::iter((range.start..range.end).step_by(READ_CHUNK_BYTES as usize));
            let pieces = starts.then(move |start| {
                let store = store.clone();
                let name = name.clone();
                let piece = piece(start);
                async move { store.get_range(&name, piece).await.map_err(|error| blob_error(&error)) }
            });
            Ok(Some(BlobReader { size: there.size, pieces: pieces.boxed() }))
        }
        .boxed()
    }
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        let store = self.store.clone();
        let from = Name::from(from);
        let to = Name::from(to);
        async move { Ok(none_if_missing(store.rename(&from, &to).await)?.is_some()) }.boxed()
    }
    // `remove` and `list` use the file system directly, because the object store hides the remains of incomplete
    // writes.
    fn remove(&self, name: &str) -> BlobFuture<()> {
        let path = self.root.join(name);
        let is_in_file_folder = name.matches('/').count() > 1;
        self.blocking(move || match fs::metadata(&path) {
            Ok(there) if there.is_dir() => fs::remove_dir_all(&path),
            Ok(_) => fs::remove_file(&path).inspect(|()| {
                // A file's folder goes with its last blob. This fails while it has others.
                if is_in_file_folder && let Some(folder) = path.parent() {
                    let _ = fs::remove_dir(folder);
                }
            }),
            Err(error) => Err(error),
        })
    }
    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        let path = self.root.join(folder);
        let prefix = prefix.to_owned();
        self.blocking(move || {
            let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
            let names = fs::read_dir(path)?.map(|entry| entry.map(name));
            names.filter(|name| !name.as_ref().is_ok_and(|name| !name.starts_with(&prefix))).collect()
        })
    }
}

impl FolderBlobs {
    /// Runs file system work on a blocking thread. A missing path yields the default value instead of an error.
    fn blocking<T: Default + Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> BlobFuture<T> {
        let host = self.host.clone();
        async move {
            match host.blocking(work).await {
                Some(Ok(value)) => Ok(value),
                Some(Err(error)) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
                Some(Err(error)) => Err(BlobError::Broken(error.to_string())),
                None => Err(BlobError::Broken("the process is shutting down".into())),
            }
        }
        .boxed()
    }
}

/// An upload in progress. It buffers one part, then accepts no more data until that part is written.
struct FolderUpload {
    upload: Box<dyn MultipartUpload>,
    part: Vec<Bytes>,
    bytes: usize,
}

impl FolderUpload {
    async fn write_part(&mut self) -> Result<(), BlobError> {
        self.bytes = 0;
        let part: PutPayload = std::mem::take(&mut self.part).into_iter().collect();
        self.upload.put_part(part).await.map_err(|error| blob_error(&error))
    }
}

impl BlobWriter for FolderUpload {
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), BlobError>> {
        self.bytes += bytes.len();
        self.part.push(bytes);
        if self.bytes < PART_BYTES {
            return ready(Ok(())).boxed();
        }
        self.write_part().boxed()
    }
    fn finish(mut self: Box<Self>) -> BlobFuture<()> {
        async move {
            if !self.part.is_empty() {
                self.write_part().await?;
            }
            self.upload.complete().await.map(drop).map_err(|error| blob_error(&error))
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests;
