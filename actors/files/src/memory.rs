//! An in-memory blob store, for tests and diskless simulations.

use super::blobs::{BlobError, BlobFuture, BlobReader, BlobStore, BlobWriter};
use bytes::{Bytes, BytesMut};
use futures::future::{BoxFuture, FutureExt, ready};
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The size of one chunk of a read, in bytes.
const CHUNK_BYTES: usize = 64 * 1024;

/// Blobs by name, shared by all clones.
#[derive(Clone, Default)]
pub struct MemoryBlobs(Arc<Mutex<BTreeMap<String, Bytes>>>);

impl MemoryBlobs {
    /// Returns all names in order.
    pub fn names(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }
}

fn done<T: Send + 'static>(value: T) -> BlobFuture<T> {
    ready(Ok(value)).boxed()
}

impl BlobStore for MemoryBlobs {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        let mut all = self.0.lock();
        let is_new = !all.contains_key(name);
        if is_new {
            all.insert(name.to_owned(), bytes);
        }
        done(is_new)
    }
    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        let writing = MemoryWriter { blobs: self.clone(), name: name.to_owned(), bytes: BytesMut::new() };
        done(Box::new(writing) as Box<dyn BlobWriter>)
    }
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        let Some(bytes) = self.0.lock().get(name).cloned() else { return done(None) };
        let size = bytes.len() as u64;
        let range = range.unwrap_or(0..size);
        let part = bytes.slice(range.start as usize..range.end as usize);
        let pieces = (0..part.len()).step_by(CHUNK_BYTES);
        let pieces: Vec<Result<Bytes, BlobError>> =
            pieces.map(|at| Ok(part.slice(at..part.len().min(at + CHUNK_BYTES)))).collect();
        done(Some(BlobReader { size, pieces: stream::iter(pieces).boxed() }))
    }
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        let mut all = self.0.lock();
        let found = all.remove(from);
        done(found.map(|bytes| all.insert(to.to_owned(), bytes)).is_some())
    }
    fn remove(&self, name: &str) -> BlobFuture<()> {
        let below = format!("{name}/");
        self.0.lock().retain(|there, _| there != name && !there.starts_with(&below));
        done(())
    }
    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        let inside = format!("{folder}/");
        let all = self.0.lock();
        let names = all.keys().filter_map(|name| name.strip_prefix(&inside));
        done(names.filter(|name| name.starts_with(prefix)).map(str::to_owned).collect())
    }
}

struct MemoryWriter {
    blobs: MemoryBlobs,
    name: String,
    bytes: BytesMut,
}

impl BlobWriter for MemoryWriter {
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), BlobError>> {
        self.bytes.extend_from_slice(&bytes);
        done(())
    }
    fn finish(self: Box<Self>) -> BlobFuture<()> {
        self.blobs.0.lock().insert(self.name, self.bytes.freeze());
        done(())
    }
}
