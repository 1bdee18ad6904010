//! Lets an unfinished deletion follow its workspace to another region.
//!
//! The records are regional. With peer regions, each deletion also has a request in a log of its workspace. That log's
//! timer fires only in the home, and starts the deletion from its first step unless it is running there.

use crate::{StepResult, Subject, Task, logs, records, runner, steps};
use actors_channel::home::Standing;
use actors_context::Context;
use actors_model::command::Operation;
use actors_model::deletion::unfinished;
use actors_store::LogId;
use actors_store::live::with_deleted;
use futures::FutureExt;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{Deletion, ItemKind};

/// Returns the log of a workspace's requests.
pub(crate) fn log(workspace: &WorkspaceId) -> LogId {
    LogId::new(workspace.clone(), records::log().channel)
}

/// Stores the request for a deletion, unless it is there.
pub(crate) async fn request(
    context: &Context,
    workspace: &WorkspaceId,
    record: &Deletion,
) -> Result<(), Refusal> {
    if !context.router.has_homes() {
        return Ok(());
    }
    context.router.require_home(workspace).await?;
    let first =
        Deletion { step: steps::FIRST.to_owned(), after: String::new(), visited: 0, ..record.clone() };
    Box::pin(records::put(context, &log(workspace), first)).await
}

/// Adds the requests for deletions that began before this region had peers. Call it before the workspace is copied.
#[cluster::boxed]
pub async fn prepare_copy(context: &Context, workspace: &WorkspaceId) -> Result<(), Refusal> {
    let prefix = format!("{workspace}:");
    for record in running(context, &records::log(), &prefix).await? {
        request(context, workspace, &record).await?;
    }
    Ok(())
}

/// Lists a workspace's deletions in a former home: its records, and the requests whose records it has dropped.
#[cluster::boxed]
pub async fn list_in_old_home(context: &Context, workspace: &WorkspaceId) -> Result<Vec<Deletion>, Refusal> {
    let mut all = records::list(context, Some(workspace)).await?;
    let mut requests = running(context, &log(workspace), "").await?;
    requests.retain(|request| all.iter().all(|record| records::id_of(record) != records::id_of(request)));
    all.extend(requests);
    Ok(all)
}

/// Repeats a former home's deletions whose subjects are already closed here. A failover cuts each log on its own, so
/// the end of a request may have arrived without the redactions in other logs.
#[cluster::boxed]
pub async fn repeat_in_new_home(
    context: &Context,
    workspace: &WorkspaceId,
    former: &[Deletion],
) -> Result<(), Refusal> {
    let store = with_deleted(&*context.store);
    let own = records::list(context, Some(workspace)).await?;
    for record in former {
        let Some(subject) = Subject::of(record) else { continue };
        let is_closed = match &subject {
            Subject::Channel(id) => store.conversation(workspace, id).await?.is_some_and(|row| row.deleted),
            Subject::User { user, .. } => store.user(workspace, user).await?.is_some_and(|row| row.erased),
            Subject::Workspace => store.workspace(workspace).await?.is_some_and(|row| row.deleted),
        };
        if is_closed && !own.iter().any(|other| Subject::of(other).as_ref() == Some(&subject)) {
            crate::start(context, workspace, &subject, record.names.clone()).await?;
        }
    }
    Ok(())
}

/// Removes the files and private data of an account that a failover has lost. Part of its own logs may have arrived,
/// and no list of users leads to them. The logs stay open, because a repeated import adds the same id again.
#[cluster::boxed]
pub async fn forget_lost_account(context: &Context, workspace: &WorkspaceId, user: &UserId) -> StepResult {
    if context.store.user(workspace, user).await?.is_some() {
        return Ok(());
    }
    // Files that others can see stay until the workspace is deleted.
    let files = context.store.workspace(workspace).await?.is_none()
        || !crate::files::has_shared_any(context, workspace, user).await?;
    let subject = &Subject::User { user: user.clone(), messages: false, files };
    let record = &Deletion { subject: user.to_string(), ..Deletion::default() };
    let task = Task { context, workspace, subject, record };
    Box::pin(task.delete_files_of(user)).await?;
    Box::pin(task.erase_in_logs_of(user)).await
}

/// Forgets the lost accounts among a conversation's members. Their old home may never return to name them.
#[cluster::boxed]
pub(crate) async fn forget_lost_members(context: &Context, conversation: &LogId) -> StepResult {
    let workspace = &conversation.workspace;
    if matches!(context.router.home_standing(workspace).await?, Standing::Served { generation: 0 }) {
        return Ok(());
    }
    let members = context.all_members(conversation).await?;
    let mut checks = Vec::new();
    for (user, _) in &members {
        checks.push(async move { forget_lost_account(context, workspace, user).await }.boxed());
    }
    logs::run_all(checks).await
}

async fn running(context: &Context, log: &LogId, prefix: &str) -> Result<Vec<Deletion>, Refusal> {
    let schedule = context.store.due(log).await?;
    let mut found = Vec::new();
    let ids: Vec<&str> = unfinished(&schedule).filter(|id| id.starts_with(prefix)).collect();
    for id in ids {
        let record = records::get(context, log, id).await?;
        found.extend(record.filter(|record| record.finished_us == 0));
    }
    Ok(found)
}

/// Starts the requested deletions in this region.
pub(crate) async fn adopt(context: Context, requests: LogId) {
    let adopted = async {
        for record in running(&context, &requests, "").await? {
            Box::pin(records::put(&context, &records::log(), record)).await?;
            runner::wake(&context);
        }
        Ok::<(), Refusal>(())
    };
    if let Err(refusal) = adopted.await {
        tracing::warn!(workspace = %requests.workspace, %refusal, "cannot resume a deletion; will retry");
    }
}

/// Removes a request or a record, with the names in its earlier versions. Until then, it keeps its log's timer going.
pub(crate) async fn remove(context: &Context, log: &LogId, record: &Deletion) -> StepResult {
    Box::pin(records::forget_names(context, log, record)).await?;
    logs::remove(context, log, Operation::Drop { kind: ItemKind::Deletion, id: records::id_of(record) }).await
}

/// Ends this region's part in a deletion whose workspace has left. The operators' audit log stays here.
#[cluster::boxed]
pub(crate) async fn hand_over(context: &Context, workspace: &WorkspaceId, record: &Deletion) -> StepResult {
    Box::pin(actors_audit::forget_names(context, workspace, &record.subject, &record.names)).await?;
    remove(context, &records::log(), record).await
}
