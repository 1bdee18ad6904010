//! The work that follows an upload: the virus scan, thumbnails and the searchable text.
//!
//! A job is recorded in the store before its file exists, and removed after its last step. The gateway that completes
//! the upload runs the job. Every gateway also looks for jobs that another has left behind. All steps can be repeated,
//! so a job that runs twice does no harm. One that kills its node is set aside.

mod job;
pub(crate) mod record;

pub use actors_files_contract::PipelineOptions;
pub use record::{retry_set_aside, set_aside};

use super::pool::Pool;
use super::records::{Rows, key};
use super::text::TextFormat;
use super::{BlobNames, FileStore, content, import, quota, thumbs, upload, usage};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::{READ_ROWS_MAX, StoreError};
use cluster::backoff::Backoff;
use cluster::cache::FastCache;
use cluster::jobs::stored::Steps;
use cluster::jobs::{self, JobError, Next, Work};
use job::Job;
use parking_lot::Mutex;
use proto::id::{FileId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{File, FileRecord, FileScan, Upload};
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum number of jobs in a node's memory. Further ones wait in the store.
const JOBS_MAX: usize = 1000;
/// The first and the longest delay before a failed job is retried.
const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(15);
/// Number of concurrent scans in the slow queue, and of concurrent text extractions.
const SLOW_SCAN_WORKERS: usize = 1;
const TEXT_WORKERS: usize = 2;

/// A node's workers and jobs.
pub(super) struct Pipeline {
    pub(super) scans: Pool,
    slow_scans: Pool,
    pub(super) thumbnails: Pool,
    pub(super) texts: Pool,
    pub(super) transfers: import::Transfers,
    pub(super) usage: Mutex<FastCache<WorkspaceId, usage::SharedCounts>>,
    jobs: Mutex<Jobs>,
    steps: Steps,
}

#[derive(Default)]
struct Jobs {
    /// The running jobs, each with whether its file has been shared since the job last read it.
    running: BTreeMap<(WorkspaceId, FileId), bool>,
    /// Whether a job was left in the store because of [`JOBS_MAX`].
    has_overflowed: bool,
}

impl Pipeline {
    /// Returns the pipeline of a file store.
    pub(super) fn of(store: &FileStore) -> &Self {
        store.workers(Self::new)
    }

    fn new(options: &PipelineOptions) -> Self {
        let depth = |queue: &'static str| metrics::gauge!("waggle_file_queue_depth", "queue" => queue);
        Self {
            scans: Pool::new(options.scan_workers, depth("scan")),
            slow_scans: Pool::new(SLOW_SCAN_WORKERS, depth("slow_scan")),
            thumbnails: Pool::new(options.thumbnail_workers, metrics::gauge!("waggle_thumbnail_queue_depth")),
            texts: Pool::new(TEXT_WORKERS, depth("text")),
            transfers: import::Transfers::default(),
            usage: Mutex::new(FastCache::new(usage::WORKSPACES_MAX)),
            jobs: Mutex::default(),
            steps: Steps::default(),
        }
    }
}

fn has_work(options: &PipelineOptions, file: &File) -> bool {
    let has_text = options.extractor.is_some() && TextFormat::of(file).is_some();
    file.scan() != FileScan::Unknown || has_text || (thumbs::is_image(file) && file.thumbs.is_empty())
}

/// Moves a received upload to its place, and returns the metadata to store. With a scanner, nothing decodes the content
/// yet. The caller stores the file, shares it, and then calls [`start`]. An upload that exceeds a quota is discarded.
#[cluster::boxed]
pub async fn prepare(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
    arrived: Upload,
) -> Result<File, Failure> {
    let names = BlobNames::new(workspace, id);
    let options = store.options();
    let mut file = arrived.file.unwrap_or_default();
    if let Some(owner) = id.owner()
        && let Err(failure) = Box::pin(quota::check(context, workspace, &owner, file.size, Some(id))).await
    {
        if failure.code == quota::EXCEEDED {
            // An earlier attempt may have moved the content already.
            store.record_deletion(&names).await?;
            store.blobs.remove(&names.arrival_record()).await?;
            store.blobs.remove(&arrived.bytes).await?;
        }
        return Err(failure);
    }

    store.blobs.rename(&arrived.bytes, &names.original()).await?;
    file.url = upload::private_url(context, &names, &file.name);
    if options.deduplicate && !file.sha256.is_empty() {
        match content::find_holder(context, store, workspace, id, &file).await {
            Ok(Some(holder)) => {
                metrics::counter!("waggle_file_deduplicated_bytes_total").increment(file.size);
                file.stored_under = holder.to_string();
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(%id, %error, "cannot look for identical content; storing a copy"),
        }
    }

    match options.scanner {
        Some(_) => file.set_scan(FileScan::Pending),
        None => thumbs::add(context, store, &names, &mut file).await?,
    }
    record(context, store, workspace, &file).await?;
    Ok(file)
}

/// Records a file's job in the store, if it needs one. Only a file that waits for its scan depends on that.
#[cluster::boxed]
pub async fn record(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    file: &File,
) -> Result<(), Failure> {
    if !has_work(store.options(), file) {
        return Ok(());
    }
    match put_job(context, workspace, &file.id).await {
        Err(refusal) if file.scan() == FileScan::Pending => return Err(refusal.into()),
        Err(error) => {
            tracing::warn!(file = file.id, %error, "cannot record a file's job; a crash would lose it")
        }
        Ok(_) => {}
    }
    Ok(())
}

async fn put_job(context: &Context, workspace: &WorkspaceId, id: &str) -> Result<bool, Refusal> {
    let job = FileRecord { file: id.to_owned(), workspace: workspace.to_string(), ..FileRecord::default() };
    let key = job_key(workspace, id);
    Rows::jobs(&key).put(context, &key, job, PutCondition::Either).await
}

/// Records the job of a file from another region, and starts it if this node is a gateway.
pub(super) async fn restart(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Refusal> {
    put_job(context, workspace, id.as_str()).await?;
    if let Some(store) = context.files.store() {
        submit(context, store, (workspace.clone(), id.clone()), Origin::Shard);
    }
    Ok(())
}

fn job_key(workspace: &WorkspaceId, id: &str) -> String {
    key(&format!("{workspace}-{id}"))
}

/// Starts the job of a file that is stored and shared, and removes the remains of its upload.
#[cluster::boxed]
pub async fn start(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
    file: &File,
) -> Result<(), Failure> {
    if has_work(store.options(), file) {
        submit(context, store, (workspace.clone(), id.clone()), Origin::Upload);
    }
    content::discard_duplicate(context, store, workspace, id, file).await?;
    let names = BlobNames::new(workspace, id);
    for record in [names.request_record(), names.arrival_record()] {
        store.blobs.remove(&record).await?;
    }
    Ok(())
}

/// Where a node has learnt of a job.
#[derive(Clone, Copy, PartialEq)]
enum Origin {
    /// From the completed upload, so all of the file's messages are posted.
    Upload,
    Shard,
    UnshardedLog,
}

/// Runs a job in the background, unless it is running.
fn submit(context: &Context, store: &FileStore, file: (WorkspaceId, FileId), origin: Origin) {
    let is_shared = origin == Origin::Upload;
    let is_unsharded = origin == Origin::UnshardedLog;
    {
        let mut jobs = Pipeline::of(store).jobs.lock();
        if let Some(is_newly_shared) = jobs.running.get_mut(&file) {
            *is_newly_shared |= is_shared;
            return;
        }
        if jobs.running.len() >= JOBS_MAX {
            jobs.has_overflowed = true;
            return;
        }
        jobs.running.insert(file.clone(), false);
    }

    metrics::gauge!("waggle_file_jobs").increment(1.0);
    let host = &context.host;
    let context = Context { idempotency: None, ..context.clone() };
    let (workspace, id) = file;
    let store = store.clone();
    let job = Job {
        context,
        store,
        workspace,
        id,
        is_shared,
        is_unsharded,
        is_slow: false,
        has_scan_failed: false,
    };
    host.spawn("file job", run(job));
}

/// Repeats a job until it succeeds.
async fn run(mut job: Job) {
    let file = (job.workspace.clone(), job.id.clone());
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    let is_refill_due = loop {
        let result = job.run().await;
        if let Err(error) = &result {
            metrics::counter!("waggle_file_job_failures_total").increment(1);
            let delay = backoff.next_delay();
            if delay < BACKOFF_MAX {
                tracing::warn!(file = %job.id, %error, "cannot process a file; will retry");
            }
            job.context.host.sleep(delay).await;
            continue;
        }

        let mut jobs = Pipeline::of(&job.store).jobs.lock();
        // If the file was shared while the job ran, the job may have missed that share.
        if jobs.running.insert(file.clone(), false) == Some(true) {
            job.is_shared = true;
            continue;
        }
        jobs.running.remove(&file);
        break result == Ok(true)
            && jobs.running.len() < JOBS_MAX / 2
            && std::mem::take(&mut jobs.has_overflowed);
    };

    metrics::gauge!("waggle_file_jobs").decrement(1.0);
    if is_refill_due && let Err(error) = recover(&job.context, &job.store, Duration::ZERO).await {
        tracing::warn!(%error, "cannot read the waiting file jobs; will retry");
    }
}

/// Resumes all recorded jobs at startup, and later those that are older than the interval. Without a scanner no
/// download waits for a job, so the interval is that of the sweep.
pub(super) fn start_recovery(context: &Context, store: &FileStore) {
    let interval = match store.options().scanner {
        Some(_) => store.options().scan_timeout,
        None => Duration::from_millis(store.limits.upload_ms),
    };
    let interval = interval.max(Duration::from_secs(1));
    let recovery =
        Recovery { context: context.clone(), store: store.clone(), interval, age_min: Duration::ZERO };
    let job = jobs::Job::every("file recovery", interval).backoff(BACKOFF_MIN, interval.min(BACKOFF_MAX));
    job.spawn(&context.host, recovery);
}

struct Recovery {
    context: Context,
    store: FileStore,
    interval: Duration,
    /// A younger job is left to the gateway that recorded it.
    age_min: Duration,
}

impl Work for Recovery {
    async fn run(&mut self) -> Result<Next, JobError> {
        recover(&self.context, &self.store, self.age_min).await?;
        self.age_min = self.interval;
        Box::pin(record::report(&self.context)).await?;
        Ok(Next::AsScheduled)
    }
}

async fn recover(context: &Context, store: &FileStore, age_min: Duration) -> Result<(), StoreError> {
    for digit in 0..16 {
        let rows = Rows::jobs(&format!("{digit:x}"));
        recover_from(context, store, (rows, Origin::Shard), age_min).await?;
    }
    recover_from(context, store, (Rows::unsharded_jobs(), Origin::UnshardedLog), age_min).await
}

async fn recover_from(
    context: &Context,
    store: &FileStore,
    (rows, origin): (Rows, Origin),
    age_min: Duration,
) -> Result<(), StoreError> {
    let mut after = String::new();
    loop {
        let page = rows.list(&*context.store, &after, READ_ROWS_MAX).await?;
        if page.is_empty() {
            return Ok(());
        }
        for (suffix, created_us, job) in page {
            after = suffix;
            if Duration::from_micros(context.host.now_us().saturating_sub(created_us)) >= age_min
                && let (Ok(workspace), Ok(id)) =
                    (WorkspaceId::parse(&job.workspace), FileId::parse(&job.file))
            {
                submit(context, store, (workspace, id), origin);
            }
        }
    }
}
