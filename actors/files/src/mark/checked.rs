//! A file storage that works only while it has the store's mark.
//!
//! Owns: the node's knowledge of the store's claim, and the job that repeats the check.
//! Promises: a change is made only if the mark was seen within [`FRESH`]. An upload gets its final name only if the
//! mark is there afterwards. A blob is reported missing only from the right storage.
//! May lose: nothing. The mark and the claim are read again after a start.
//! Never does: change or remove a mark.

use super::{Claim, Evidence, MARK_BLOB, sample};
use crate::blobs::{BlobError, BlobFuture, BlobReader, BlobStore, BlobWriter};
use crate::{FILES_FOLDER, UPLOADS_FOLDER};
use actors_channel::extensions::Service;
use actors_context::Context;
use actors_store::StoreError;
use actors_store::identity::StoreIdentity;
use bytes::Bytes;
use cluster::jobs::{Job, JobError, Next, Work};
use futures::FutureExt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The name of the job that checks the mark.
pub const JOB: &str = "file storage";
/// Interval between the job's checks.
const INTERVAL: Duration = Duration::from_secs(60);
/// The time for which the result of a check is used.
const FRESH: Duration = Duration::from_secs(1);
/// Maximum time for a check. Operations wait for it.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
struct State {
    /// The mark that the store has claimed, as last read or written.
    claimed: Option<String>,
    /// The time and the result of the last check.
    last: Option<(Duration, Result<(), BlobError>)>,
    /// Blobs that the storage lacked, and when they were picked. Picking them takes many reads.
    sample: Option<(Duration, sample::Sample)>,
}

struct Shared {
    context: Context,
    blobs: Arc<dyn BlobStore>,
    location: String,
    /// It is locked during a check, so that concurrent operations share one.
    state: Mutex<State>,
}

/// A node's file storage. Cheap to clone.
#[derive(Clone)]
pub struct CheckedStorage(Arc<Shared>);

fn store_failed(error: StoreError) -> BlobError {
    BlobError::Broken(format!("cannot compare it with the store: {error}"))
}

impl CheckedStorage {
    /// Wraps the storage at a location, which is its folder or bucket, and starts the job.
    pub fn attach(context: &Context, blobs: Arc<dyn BlobStore>, location: String) -> Self {
        let this =
            Self(Arc::new(Shared { context: context.clone(), blobs, location, state: Mutex::default() }));
        context.router.extensions().register(Service::FileStorage, this.clone());
        Job::every(JOB, INTERVAL).spawn(&context.host, this.clone());
        this
    }

    /// Returns the node's storage, if it has one.
    pub fn of(context: &Context) -> Option<Self> {
        context.router.extensions().get()
    }

    /// Returns the folder or bucket.
    pub fn location(&self) -> &str {
        &self.0.location
    }

    /// Fails unless the storage is the store's. A storage that is new to the store is adopted if that is safe.
    #[cluster::boxed]
    pub(crate) async fn check(&self) -> Result<(), BlobError> {
        let host = &self.0.context.host;
        let mut state = self.0.state.lock().await;
        if let Some((at, result)) = &state.last
            && host.monotonic() < *at + FRESH
        {
            return result.clone();
        }

        let result = host.timeout(TIMEOUT, self.compare(&mut state)).await;
        let late = |_| Err(BlobError::Broken(format!("its mark could not be checked within {TIMEOUT:?}")));
        let result = result.unwrap_or_else(late);
        state.last = Some((host.monotonic(), result.clone()));
        result
    }

    #[cluster::boxed]
    async fn compare(&self, state: &mut State) -> Result<(), BlobError> {
        let Shared { context, blobs, location, .. } = &*self.0;
        let mark = super::read(&**blobs).await?;
        if mark.is_some() && mark == state.claimed {
            return Ok(());
        }

        // Another node or an operator may have changed the claim.
        let claim = Claim::read(&*context.store).await.map_err(store_failed)?;
        state.claimed = claim.as_ref().map(|claim| claim.mark.clone());
        if mark.is_some() && mark == state.claimed {
            return Ok(());
        }

        let has_files = self.has_files(state).await?;
        let identity = &self.identity();
        let evidence =
            Evidence { mark: mark.as_deref(), claim: claim.as_ref(), location, identity, has_files };
        if !evidence.allows_adoption() {
            return Err(BlobError::Broken(evidence.refusal()));
        }
        self.claim(state).await
    }

    /// Returns whether the storage has most of a sample of the store's files, or `None` if the store has none.
    #[cluster::boxed]
    async fn has_files(&self, state: &mut State) -> Result<Option<bool>, BlobError> {
        let Shared { context, blobs, .. } = &*self.0;
        let now = context.host.monotonic();
        let (picked_at, names) = match state.sample.take().filter(|(at, _)| now < *at + INTERVAL) {
            Some(recent) => recent,
            None => (now, sample::blobs(context).await.map_err(store_failed)?),
        };

        let missing = sample::missing(&**blobs, &names).await?.len();
        let has_files = (!names.is_empty()).then_some(2 * missing <= names.len());
        state.sample = Some((picked_at, names));
        Ok(has_files)
    }

    /// Returns the mark for a storage that has none.
    fn identity(&self) -> String {
        let context = &self.0.context;
        let identity = context.router.extensions().get::<StoreIdentity>();
        identity.unwrap_or_else(|| StoreIdentity::new(context.host.entropy().next_u64(), false)).to_string()
    }

    /// Makes the storage the store's. The mark comes first, because a claim alone would look like a missing volume.
    async fn claim(&self, state: &mut State) -> Result<(), BlobError> {
        let Shared { context, blobs, location, .. } = &*self.0;
        // A new mark repeats the claim, so that nodes which reach the storage at another location go on.
        let wanted = state.claimed.clone().unwrap_or_else(|| self.identity());
        let mark = super::write_if_absent(&**blobs, &wanted).await?;

        let claim = Claim::new(mark, location.clone());
        match claim.write(&context.host, &context.store).await {
            // Deleting files is the way to make room. The next start writes the claim.
            Ok(()) | Err(StoreError::Full(_)) => state.claimed = Some(claim.mark),
            Err(error) => return Err(store_failed(error)),
        }
        Ok(())
    }

    /// Makes the storage the store's, whatever it lacks. One with another store's mark must have this store's files,
    /// because that store may still use it, and each store removes the files that it does not know.
    #[cluster::boxed]
    pub async fn adopt(&self) -> Result<(), BlobError> {
        let mut state = self.0.state.lock().await;
        // A damaged claim is replaced.
        state.claimed = match Claim::read(&*self.0.context.store).await {
            Err(StoreError::Damaged(_)) => None,
            claim => claim.map_err(store_failed)?.map(|claim| claim.mark),
        };
        state.last = None;

        let mark = super::read(&*self.0.blobs).await?;
        let is_foreign = mark.is_some() && mark != state.claimed && mark != Some(self.identity());
        if is_foreign && self.has_files(&mut state).await? != Some(true) {
            return Err(BlobError::Broken(format!(
                "it has another store's mark, and not this store's files. If no other store uses it any more, remove \
                 its file {MARK_BLOB}, and repeat the command"
            )));
        }
        self.claim(&mut state).await
    }

    /// Stores, moves, reads and removes a small blob, as an upload does.
    #[cluster::boxed]
    pub async fn try_upload(&self) -> Result<(), BlobError> {
        let name = format!("doctor-{:016x}", self.0.context.host.entropy().next_u64());
        let received = format!("{UPLOADS_FOLDER}/{name}");
        let folder = format!("{FILES_FOLDER}/{name}");
        let kept = format!("{folder}/whole");

        let tried = async {
            self.keep(&received, Bytes::from(name.clone())).await?;
            self.rename(&received, &kept).await?;
            let reader = self.read(&kept, None).await?;
            let reader =
                reader.ok_or_else(|| BlobError::Broken("a file vanished after it was written".into()))?;
            reader.read_to_end().await.map(drop)
        };
        let tried = Box::pin(tried).await;
        tried.and(self.remove(&received).await).and(self.remove(&folder).await)
    }

    /// Looks for a sample of the store's files. Returns its size, and the blobs that are missing.
    #[cluster::boxed]
    pub async fn look_for_files(&self) -> Result<(usize, Vec<String>), BlobError> {
        let Shared { context, blobs, .. } = &*self.0;
        let names = sample::blobs(context).await.map_err(store_failed)?;
        let mut missing = sample::missing(&**blobs, &names).await?;

        // A deletion removes the row before the content, so a file that is still listed afterwards was lost.
        if !missing.is_empty() {
            let later = sample::blobs(context).await.map_err(store_failed)?;
            missing.retain(|name| later.contains_key(name));
        }
        Ok((names.len(), missing))
    }

    /// Runs an operation once the check has passed.
    fn checked<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&dyn BlobStore) -> BlobFuture<T> + Send + 'static,
    ) -> BlobFuture<T> {
        let this = self.clone();
        async move {
            this.check().await?;
            operation(&*this.0.blobs).await
        }
        .boxed()
    }
}

impl Work for CheckedStorage {
    async fn run(&mut self) -> Result<Next, JobError> {
        match self.check().await {
            Ok(()) => Ok(Next::AsScheduled),
            Err(BlobError::Broken(why) | BlobError::Full(why)) => Err(why.into()),
        }
    }
}

impl BlobStore for CheckedStorage {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        let name = name.to_owned();
        self.checked(move |blobs| blobs.keep(&name, bytes))
    }

    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        let name = name.to_owned();
        self.checked(move |blobs| blobs.write(&name))
    }

    /// Names are unique, so a blob that is found is the right one in any storage.
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        let this = self.clone();
        let reading = self.0.blobs.read(name, range);
        async move {
            let found = reading.await?;
            if found.is_none() {
                this.check().await?;
            }
            Ok(found)
        }
        .boxed()
    }

    /// This completes an upload, which must fail if the volume has gone since the last check.
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        let from = from.to_owned();
        let to = to.to_owned();
        let renaming = self.checked(move |blobs| blobs.rename(&from, &to));
        let this = self.clone();
        async move {
            let is_renamed = renaming.await?;
            let mark = super::read(&*this.0.blobs).await?;

            let mut state = this.0.state.lock().await;
            if mark != state.claimed {
                state.last = None;
                drop(state);
                this.check().await?;
            }
            Ok(is_renamed)
        }
        .boxed()
    }

    fn remove(&self, name: &str) -> BlobFuture<()> {
        let name = name.to_owned();
        self.checked(move |blobs| blobs.remove(&name))
    }

    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        let folder = folder.to_owned();
        let prefix = prefix.to_owned();
        self.checked(move |blobs| blobs.list(&folder, &prefix))
    }
}
