//! Stores file contents in a bucket of an S3-compatible service, under the same names as in a folder.

mod diagnosis;
mod settings;
mod upload;

pub use diagnosis::{BucketError, Cause};

use super::Config;
use actors_files::blobs::{BlobError, BlobFuture, BlobReader, BlobStore, BlobWriter};
use bytes::Bytes;
use cells_network::Network;
use cluster::breaker::ServiceBreaker;
use cluster::host::Host;
use diagnosis::blob_error;
use futures::{FutureExt, StreamExt, TryStreamExt, future::ready, stream};
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::{
    Error, GetOptions, ObjectStore, ObjectStoreExt, PutMode, path::Path as Name, prefix::PrefixStore,
};
use std::{ops::Range, sync::Arc};

/// The folder in which a starting node tries out its permissions.
const CHECK_FOLDER: &str = "check";

/// Blob storage in a bucket. Clones share the connections.
#[derive(Clone)]
pub struct S3Blobs {
    host: Host,
    store: Arc<dyn ObjectStore>,
    /// The whole bucket and the prefix of `store` in it. `store` can list only whole folders.
    bucket: (Arc<dyn PaginatedListStore>, Name),
    /// The bucket and its service, for messages.
    location: String,
    breaker: ServiceBreaker,
}

impl S3Blobs {
    /// Prepares access to the bucket that `files.store` names. Sends no request.
    pub fn new(host: Host, config: &Config, network: &Network) -> Result<Self, BucketError> {
        let location = config.s3_location();
        let (bucket, prefix) = config.s3_client(network).map_err(|detail| BucketError {
            location: location.clone(),
            cause: Cause::Settings,
            detail,
        })?;
        let breaker = ServiceBreaker::new(host.clone(), "s3");
        let store = Arc::new(PrefixStore::new(bucket.clone(), prefix.clone()));
        let bucket: Arc<dyn PaginatedListStore> = Arc::new(bucket);
        Ok(Self { host, store, bucket: (bucket, prefix), location, breaker })
    }

    /// Passes the requests of one operation through the circuit breaker.
    fn guarded<T: Send, F>(&self, requests: F) -> BlobFuture<T>
    where
        F: Future<Output = Result<T, BlobError>> + Send + 'static,
    {
        let breaker = self.breaker.clone();
        let down = BlobError::Broken(Cause::Unavailable.to_string());
        async move { breaker.call(requests, |error| *error == down).await.unwrap_or(Err(down)) }.boxed()
    }

    /// Checks that the bucket exists and allows every operation that files need, with an object of its own.
    #[cluster::boxed]
    pub async fn check(&self) -> Result<(), BucketError> {
        let name = Name::from(format!("{CHECK_FOLDER}/{:016x}", self.host.entropy().next_u64()));
        let create =
            || self.store.put_opts(&name, Bytes::from_static(b"check").into(), PutMode::Create.into());
        let tried = async {
            self.store.list_with_delimiter(Some(&CHECK_FOLDER.into())).await?;
            create().await?;
            let is_conditional = match create().await {
                Ok(_) => false,
                Err(Error::AlreadyExists { .. }) => true,
                Err(error) => return Err(error),
            };
            self.store.get(&name).await?.bytes().await?;
            self.store.delete(&name).await?;
            Ok(is_conditional)
        };
        let (cause, detail) = match tried.await {
            Ok(true) => return Ok(()),
            Ok(false) => (Cause::Unconditional, "a second write with If-None-Match succeeded".to_owned()),
            Err(error) => (Cause::of(&error), diagnosis::detail(&error)),
        };
        Err(BucketError { location: self.location.clone(), cause, detail })
    }
}

/// Maps a missing object to `None`. A missing bucket is an error.
fn none_if_missing<T>(result: Result<T, Error>) -> Result<Option<T>, BlobError> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error @ Error::NotFound { .. }) if Cause::of(&error) != Cause::NoBucket => Ok(None),
        Err(error) => Err(blob_error(error)),
    }
}

impl BlobStore for S3Blobs {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        let store = self.store.clone();
        let name = Name::from(name);
        self.guarded(async move {
            match store.put_opts(&name, bytes.clone().into(), PutMode::Create.into()).await {
                Ok(_) => Ok(true),
                // The client retries a write whose response was lost, and then finds its own object.
                Err(Error::AlreadyExists { .. }) => {
                    let there = store.get(&name).await.map_err(blob_error)?;
                    let is_as_long = there.meta.size == bytes.len() as u64;
                    Ok(is_as_long && there.bytes().await.map_err(blob_error)? == bytes)
                }
                Err(error) => Err(blob_error(error)),
            }
        })
    }
    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        let upload = upload::S3Upload::new(self.clone(), Name::from(name));
        ready(Ok(Box::new(upload) as Box<dyn BlobWriter>)).boxed()
    }
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        let store = self.store.clone();
        let name = Name::from(name);
        self.guarded(async move {
            // HTTP cannot express an empty range.
            if range.as_ref().is_some_and(Range::is_empty) {
                let there = none_if_missing(store.head(&name).await)?;
                return Ok(
                    there.map(|there| BlobReader { size: there.size, pieces: stream::empty().boxed() })
                );
            }
            let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
            let there = none_if_missing(store.get_opts(&name, options).await)?;
            Ok(there.map(|there| BlobReader {
                size: there.meta.size,
                pieces: there.into_stream().map_err(blob_error).boxed(),
            }))
        })
    }
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        let store = self.store.clone();
        let from = Name::from(from);
        let to = Name::from(to);
        self.guarded(async move { Ok(none_if_missing(store.rename(&from, &to).await)?.is_some()) })
    }
    fn remove(&self, name: &str) -> BlobFuture<()> {
        let store = self.store.clone();
        let name = Name::from(name);
        self.guarded(async move {
            let mut inside = store.list(Some(&name));
            while let Some(object) = inside.try_next().await.map_err(blob_error)? {
                none_if_missing(store.delete(&object.location).await)?;
            }
            none_if_missing(store.delete(&name).await).map(drop)
        })
    }
    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        let (bucket, root) = self.bucket.clone();
        let start = format!("{root}/{folder}/{prefix}").trim_start_matches('/').to_owned();
        self.guarded(async move {
            let mut names = Vec::new();
            let mut page_token = None;
            loop {
                let options =
                    PaginatedListOptions { delimiter: Some("/".into()), page_token, ..Default::default() };
                let page = bucket.list_paginated(Some(start.as_str()), options).await.map_err(blob_error)?;
                let found = page
                    .result
                    .objects
                    .into_iter()
                    .map(|object| object.location)
                    .chain(page.result.common_prefixes);
                names.extend(found.filter_map(|name| name.filename().map(str::to_owned)));
                page_token = page.page_token.filter(|token| !token.is_empty());
                if page_token.is_none() {
                    return Ok(names);
                }
            }
        })
    }
}
