//! Copies an installation from one store to another while no node runs.
//!
//! The unit of work is one log with its views. Each is compared with its source after it has been written, and one that
//! compares equal beforehand is skipped, so an interrupted copy needs no record of its progress. No node starts on the
//! target until the last comparison has passed.

pub(crate) mod audit;
mod ends;

pub use ends::Location;

use actors_admin::store_identity::{Renewal, RestoredBackup};
use actors_store::bulk::{BulkStore, Digest, Part, Row, fingerprint};
use actors_store::rollback::{Cause, Rollback};
use actors_store::{LogId, audit_log, identity};
use anyhow::{Context, Result, anyhow, bail, ensure};
use cells_config::Config;
use cells_machine::database_marker::DatabaseMarker;
use cells_operator::caller::this_process;
use cluster::host::Host;
use ends::{Source, Target};
use futures::{StreamExt, TryStreamExt, future::try_join, stream};
use indicatif::ProgressBar;
use tokio::sync::mpsc;

/// Maximum number of logs that are read or written at a time.
const CONCURRENT_PARTS: usize = 8;
/// Maximum number of chunks of one log between its reader and its writer.
const QUEUED_CHUNKS_MAX: usize = 2;

/// What to copy.
pub struct CopyRequest {
    /// The store that is read.
    pub from: Location,
    /// The store that is written.
    pub to: Location,
    /// The settings for both keyspaces, apart from their URLs.
    pub cassandra: cells_store_cassandra::Config,
    /// The same for PostgreSQL.
    pub postgres: cells_store_postgres::Config,
    /// The same for MySQL.
    pub mysql: cells_store_mysql::Config,
    /// Whether a target directory is for `waggle up`.
    pub is_for_up: bool,
}

impl CopyRequest {
    /// Describes a copy whose databases take all but their URLs from these settings.
    pub fn new(from: Location, to: Location, settings: &Config, is_for_up: bool) -> Self {
        Self {
            postgres: settings.postgres.clone(),
            mysql: settings.mysql.clone(),
            cassandra: settings.cassandra.clone(),
            from,
            to,
            is_for_up,
        }
    }
}

/// What a finished copy contains.
#[derive(Debug, serde::Serialize)]
pub struct Copied {
    /// The number of logs.
    pub logs: usize,
    /// The number of rows.
    pub rows: u64,
    /// The rows that an interrupted copy had written completely.
    pub resumed_rows: u64,
}

/// Copies and verifies everything. Reads the whole source before it opens the target, so a damaged one changes nothing.
///
/// With a `backup`, the source is an earlier state of the installation, and the target records that.
pub async fn copy(
    host: &Host,
    request: &CopyRequest,
    backup: Option<RestoredBackup>,
    progress: &ProgressBar,
) -> Result<Copied> {
    if let (Location::Directory(from), Location::Directory(to)) = (&request.from, &request.to) {
        let is_same = from.canonicalize().is_ok_and(|from| to.canonicalize().is_ok_and(|to| from == to));
        ensure!(!is_same, "the source and the target are the same directory; name another as --to");
    }
    let source = Box::pin(Source::open(host, request)).await?;
    let heads = source.store().all_heads().await?;
    ensure!(!heads.is_empty(), "{} holds no data; check --from", request.from);
    let before = fingerprint(&heads);
    let logs = heads.len();
    let ordinary_logs = heads.iter().filter(|(log, _)| is_ordinary(log)).count();
    let parts: Vec<Part> = heads.into_iter().map(|(log, _)| Part::Log(log)).chain([Part::Shared]).collect();

    start_stage(progress, "reading logs", parts.len() as u64);
    let digests = stream::iter(&parts).map(|part| check_source(source.store(), part, progress));
    let digests: Vec<Digest> = digests.buffered(CONCURRENT_PARTS).try_collect().await?;
    source.check_complete(&digests).await?;
    let rows = digests.iter().map(|digest| digest.rows).sum();

    let (target, is_resumed) = Box::pin(Target::open(host, request, before)).await?;
    start_stage(progress, "copying and verifying rows", rows);
    let ends = (source.store(), target.store());
    let mut work: Vec<(&Part, Digest)> = parts.iter().zip(digests).collect();
    // The target gets an identity of its own.
    work.retain(|(part, _)| **part != Part::Log(identity::log_id()));
    if let Some(store) = target.with_audit_log().await? {
        audit::merge(host, source.store(), store).await?;
        work.retain(|(part, _)| **part != Part::Log(audit_log::log_id()));
    }
    let copies = stream::iter(work);
    let copies = copies.map(|(part, digest)| copy_part(ends, (part, digest), is_resumed, progress));
    let resumed = copies
        .buffer_unordered(CONCURRENT_PARTS)
        .try_fold(0, async |sum: u64, rows: u64| Ok(sum + rows))
        .await;

    // A change of the source explains a failed comparison, so it is reported first.
    source.check_unused(request).await?;
    ensure!(
        fingerprint(&source.store().all_heads().await?) == before,
        "{} changed during the copy, so a node is using it. Stop all nodes, and copy again to an empty target",
        request.from
    );
    let resumed_rows = resumed?;
    let copied = target.store().all_heads().await?;
    ensure!(
        copied.iter().filter(|(log, _)| is_ordinary(log)).count() == ordinary_logs,
        "{} has logs that the source has not; copy again to an empty target",
        request.to
    );
    let mut renewal = Renewal::complete(last_rollback(source.store()).await?);
    if let Some(backup) = backup {
        renewal = renewal.after_restore(this_process(), backup);
    }
    Box::pin(target.finish(host, renewal)).await?;
    Ok(Copied { logs, rows, resumed_rows })
}

/// Records that other tools have put a store back to an earlier state. No node may be using it.
pub async fn mark_restored(host: &Host, store: Location, settings: &Config) -> Result<()> {
    if let Location::Directory(path) = &store
        && let Some(marker) = DatabaseMarker::find(path)
    {
        bail!("the node of {store} uses the database {}; name that URL instead", marker.url());
    }
    let request = CopyRequest::new(store.clone(), store, settings, false);
    let renewal = Renewal::complete(None).after_loss(this_process(), Cause::Operator);
    Box::pin(Box::pin(Source::open(host, &request)).await?.renew(host, renewal)).await
}

async fn last_rollback(store: &dyn BulkStore) -> Result<Option<Rollback>> {
    let (sender, mut chunks) = mpsc::channel::<Vec<Row>>(QUEUED_CHUNKS_MAX);
    let receive = async move {
        let mut last = None;
        while let Some(rows) = chunks.recv().await {
            for row in rows {
                if let Row::Event(row) = row {
                    last = row.event;
                }
            }
        }
        Ok(last)
    };
    let ((), last) = try_join(store.export(&Part::Log(identity::log_id()), sender), receive).await?;
    Ok(last.and_then(Rollback::of_event))
}

/// Returns whether a log belongs to a workspace.
fn is_ordinary(log: &LogId) -> bool {
    log.workspace.as_str() != audit_log::WORKSPACE
}

fn start_stage(progress: &ProgressBar, name: &'static str, length: u64) {
    progress.set_message(name);
    progress.set_length(length);
    progress.reset();
}

#[cluster::boxed]
async fn check_source(source: &dyn BulkStore, part: &Part, progress: &ProgressBar) -> Result<Digest> {
    let digest = read(source, part, None).await.context("cannot read the source")?;
    ensure!(
        digest.events == digest.expected_events,
        "the source is damaged: {part:?} has {} of its {} events. Restore a backup first",
        digest.events,
        digest.expected_events
    );
    progress.inc(1);
    Ok(digest)
}

/// Copies a part unless the target has it. Returns the number of rows that needed no copy.
#[cluster::boxed]
async fn copy_part(
    (source, target): (&dyn BulkStore, &dyn BulkStore),
    (part, expected): (&Part, Digest),
    is_resumed: bool,
    progress: &ProgressBar,
) -> Result<u64> {
    let interrupted = "the copy was interrupted; run the same command again to resume it";
    if is_resumed && read(target, part, None).await.context(interrupted)?.matches(&expected) {
        progress.inc(expected.rows);
        return Ok(expected.rows);
    }
    read(source, part, Some((target, progress))).await.context(interrupted)?;
    let found = read(target, part, None).await.context(interrupted)?;
    ensure!(
        found.matches(&expected),
        "verification failed: {part:?} differs between the source ({} rows) and the target ({} rows). Copy again to \
         an empty target",
        expected.rows,
        found.rows
    );
    Ok(0)
}

/// Reads a part and returns its digest. Writes its rows to another store, if one is given.
async fn read(
    store: &dyn BulkStore,
    part: &Part,
    to: Option<(&dyn BulkStore, &ProgressBar)>,
) -> Result<Digest> {
    let (sender, mut chunks) = mpsc::channel::<Vec<Row>>(QUEUED_CHUNKS_MAX);
    let receive = async move {
        let mut digest = Digest::default();
        while let Some(rows) = chunks.recv().await {
            rows.iter().for_each(|row| digest.add(row));
            if let Some((target, progress)) = to {
                let count = rows.len() as u64;
                target.import(part, rows).await?;
                progress.inc(count);
            }
        }
        Ok(digest)
    };
    let ((), digest) =
        try_join(store.export(part, sender), receive).await.map_err(|error| anyhow!("{part:?}: {error}"))?;
    Ok(digest)
}
