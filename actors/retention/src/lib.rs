//! Retention: deletes the messages and files that are older than their workspace's period.
//!
//! An expired message is deleted by the same command as any other. Its text therefore leaves the log as well as the
//! views, clients are notified, and all store engines behave alike. Each node handles the conversations that it owns.
//! Every step can be repeated, so a pass that fails or runs twice does no harm.

mod period;

pub use period::{ITEM_ID, Period, PeriodError};

use actors_channel::channel::load::all_pages;
use actors_channel::router::Router;
use actors_context::Context;
use actors_files::blobs::BlobError;
use actors_files::{BlobNames, FileStore, access, content};
use actors_model::command::{Command, Operation};
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, StoreError};
use cluster::jobs::{Job, JobError, Next, Work};
use futures::{StreamExt, TryStreamExt, stream};
use proto::id::{ConversationId, FileId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, MessageKind, MessageRow};
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum number of deletions in flight. They share appends, and leave room for the conversation's own traffic.
const DELETIONS_IN_FLIGHT_MAX: usize = 32;
/// Number of messages read at a time.
const PAGE_ROWS: usize = 200;
/// Maximum delay before the first pass, so that a node which restarts often still runs one.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(60);
/// Minimum interval between passes.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The reason a part of a pass stopped early. The next pass continues its work.
#[derive(Debug, thiserror::Error)]
enum PassError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Blobs(#[from] BlobError),
}

/// Runs a pass at every `retention_interval_ms`, for the lifetime of the node.
pub async fn run_periodically(context: Context) {
    let interval = Duration::from_millis(context.config.retention_interval_ms).max(INTERVAL_MIN);
    // A failure does not shorten the interval, for which an import must have been still.
    let job = Job::every("retention", interval).first_after(interval.min(FIRST_DELAY_MAX));
    job.backoff(interval, interval).run(context.host.clone(), Retention::new(context)).await;
}

/// One node's retention work.
pub struct Retention {
    context: Context,
    /// The tails that the previous pass found in conversations whose last event was imported.
    imported: BTreeMap<LogId, u64>,
    /// The last failure of the current pass.
    failure: Option<PassError>,
}

impl Work for Retention {
    async fn run(&mut self) -> Result<Next, JobError> {
        self.pass().await;
        self.failure.take().map_or(Ok(Next::AsScheduled), |error| Err(error.into()))
    }
}

impl Retention {
    /// Creates the state before the first pass.
    pub fn new(context: Context) -> Self {
        Self { context, imported: BTreeMap::new(), failure: None }
    }

    /// Deletes what has expired in all workspaces. Logs failures, and continues with the next conversation or user.
    pub async fn pass(&mut self) {
        let imported = std::mem::take(&mut self.imported);
        let workspaces = self.context.store.workspaces().await;
        for (workspace, _) in self.report(&"all", workspaces.map_err(PassError::from)).unwrap_or_default() {
            let expired = Box::pin(self.expire_workspace(&workspace, &imported)).await;
            self.report(&workspace, expired);
            let expired = Box::pin(expire_audit_log(&self.context, &workspace)).await;
            self.report(&workspace, expired);
        }
    }

    fn report<T>(&mut self, subject: &impl std::fmt::Debug, result: Result<T, PassError>) -> Option<T> {
        let record = |error: PassError| {
            metrics::counter!("waggle_retention_failures_total").increment(1);
            tracing::warn!(?subject, %error, "cannot delete expired data; the next pass will retry");
            self.failure = Some(error);
        };
        result.map_err(record).ok()
    }

    async fn expire_workspace(
        &mut self,
        workspace: &WorkspaceId,
        imported: &BTreeMap<LogId, u64>,
    ) -> Result<(), PassError> {
        let context = self.context.clone();
        let store = &context.store;
        let Some(mut before_us) = cutoff(&context, workspace).await? else { return Ok(()) };
        for (channel, _) in all_pages(|after| store.conversations(workspace, after, READ_ROWS_MAX)).await? {
            let log = Context::conversation(workspace, &channel);
            if context.router.is_local(Router::slot(&log)) {
                let expired =
                    Box::pin(self.expire_conversation(&log, before_us, imported.get(&log).copied())).await;
                self.report(&log, expired);
            }
        }
        // Only gateways reach the file storage, and they need not own any log. Each of them checks all files.
        let Some(files) = context.files.store() else { return Ok(()) };
        before_us = cutoff(&context, workspace).await?.unwrap_or(0).min(before_us);
        for (user, _) in all_pages(|after| store.users(workspace, after, READ_ROWS_MAX)).await? {
            self.report(&user, Box::pin(expire_files(&context, files, workspace, &user, before_us)).await);
        }
        Ok(())
    }

    async fn expire_conversation(
        &mut self,
        log: &LogId,
        before_us: Micros,
        imported_tail: Option<u64>,
    ) -> Result<(), PassError> {
        let context = &self.context;
        let mut page = context.store.message_page(log, 0, oldest(0, before_us)).await?;
        if page.is_empty() {
            return Ok(());
        }
        // A deletion has the current time, and an import cannot add anything before it. Wait until the import has
        // been still for a whole interval.
        let tail = context.store.head(log).await?.map_or(0, |(_, head)| head.tail);
        let last = context.store.log(log, tail.saturating_sub(1), 1).await?;
        if last.events.iter().any(|event| event.past) && imported_tail != Some(tail) {
            self.imported.insert(log.clone(), tail);
            return Ok(());
        }
        while let Some(next_us) = page.last().map(|row| row.us + 1) {
            // An operator who corrects a mistaken period stops the deletions within a page.
            if cutoff(context, &log.workspace).await?.is_none_or(|now_before_us| now_before_us < before_us) {
                return Ok(());
            }
            // Replies go first, so that their parent is removed instead of being shown as deleted.
            for parent in page.iter().filter(|row| row.reply_count > 0) {
                expire_replies(context, log, parent.us, before_us).await?;
            }
            delete(context, log, &page).await?;
            page = context.store.message_page(log, 0, oldest(next_us, before_us)).await?;
        }
        // A parent that outlived its deletion because of younger replies has no content. Drop it once they are gone.
        let left = context.store.message_page(log, 0, oldest(0, before_us)).await?;
        let needed = left.iter().find(|row| row.kind() != MessageKind::Tombstone || row.reply_count > 0);
        let end_us = needed.map(|row| row.us).or(left.last().map(|row| row.us + 1)).unwrap_or(before_us);
        context.store.retain_views(log, end_us).await?;
        Ok(())
    }
}

/// Returns the time before which a workspace's data has expired, or `None` if it is kept forever.
async fn cutoff(context: &Context, workspace: &WorkspaceId) -> Result<Option<Micros>, StoreError> {
    let seconds = Period::of(context, workspace).await?.seconds(context.config.retention_hours);
    Ok(seconds.map(|seconds| ago(context, seconds)))
}

fn ago(context: &Context, seconds: u64) -> Micros {
    context.host.now_us().saturating_sub(seconds.saturating_mul(1_000_000))
}

/// Deletes a workspace's expired audit entries, if this node owns the workspace's log.
async fn expire_audit_log(context: &Context, workspace: &WorkspaceId) -> Result<(), PassError> {
    if context.router.is_local(Router::slot(&Context::workspace(workspace)))
        && let Period::Seconds(seconds) = Period::of_audit_log(context, workspace).await?
    {
        actors_audit::expire(context, workspace, ago(context, seconds)).await?;
    }
    Ok(())
}

fn oldest(from_us: Micros, before_us: Micros) -> MessageRange {
    MessageRange { from_us, to_us: before_us.saturating_sub(1), newest_first: false, limit: PAGE_ROWS }
}

async fn expire_replies(
    context: &Context,
    log: &LogId,
    parent_us: Micros,
    before_us: Micros,
) -> Result<(), PassError> {
    let mut from_us = 0;
    loop {
        let replies = context.store.message_page(log, parent_us, oldest(from_us, before_us)).await?;
        let Some(last) = replies.last() else { return Ok(()) };
        from_us = last.us + 1;
        delete(context, log, &replies).await?;
    }
}

async fn delete(context: &Context, log: &LogId, rows: &[MessageRow]) -> Result<(), Refusal> {
    let targets: Vec<Micros> =
        rows.iter().filter(|row| row.kind() != MessageKind::Tombstone).map(|row| row.us).collect();
    let delete_one = |target_us| async move {
        match context.execute(log.clone(), Command::system("", Operation::Delete { target_us })).await {
            Ok(_) => metrics::counter!("waggle_retention_deleted_total", "kind" => "message").increment(1),
            Err(Refusal::Named("message_not_found")) => {}
            Err(refusal) => return Err(refusal),
        }
        Ok(())
    };
    stream::iter(targets).map(Ok).try_for_each_concurrent(DELETIONS_IN_FLIGHT_MAX, delete_one).await
}

/// Deletes a user's expired files, once no message shows them.
async fn expire_files(
    context: &Context,
    files: &FileStore,
    workspace: &WorkspaceId,
    user: &UserId,
    before_us: Micros,
) -> Result<(), PassError> {
    let log = Context::user(workspace, user);
    'files: for (id, row) in
        all_pages(|after| context.store.items(&log, ItemKind::File, after, READ_ROWS_MAX)).await?
    {
        let (Ok(file), Some(What::KeptFile(kept))) = (FileId::parse(&id), row.what) else { continue };
        // An imported file has the age that it had in its archive.
        let imported_us = kept.file.as_ref().map(|file| file.created_us).filter(|us| *us != 0);
        if imported_us.unwrap_or(row.created_us) >= before_us {
            continue;
        }
        for channel in kept.channels.iter().filter_map(|channel| ConversationId::parse(channel).ok()) {
            if !access::sharing_messages(context, workspace, &channel, &file).await?.is_empty() {
                continue 'files;
            }
        }
        let names = BlobNames::new(workspace, &file);
        files.record_deletion(&names).await?;
        let drop = Command::system("", Operation::Drop { kind: ItemKind::File, id });
        match context.execute(log.clone(), drop).await {
            Ok(_) => metrics::counter!("waggle_retention_deleted_total", "kind" => "file").increment(1),
            Err(Refusal::Named("item_not_found")) => {}
            Err(refusal) => return Err(refusal.into()),
        }
        Box::pin(content::release(context, files, workspace, &file)).await?;
        files.blobs.remove(&names.deletion_record()).await?;
    }
    Ok(())
}
