//! The stored record of a file's job, and the jobs that are set aside because their node died twice while they ran.

use super::{Pipeline, job_key, restart};
use crate::records::Rows;
use crate::{FileStore, access};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::{READ_ROWS_MAX, StoreError};
use cluster::jobs::stored::{Nodes, Record, Stopped};
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::id::{FileId, WorkspaceId};
use proto::v1::{FileRecord, JobRun};

/// The record of one file's job.
pub(crate) struct JobRecord<'a> {
    pub(crate) context: &'a Context,
    pub(crate) store: &'a FileStore,
    pub(crate) workspace: &'a WorkspaceId,
    pub(crate) id: &'a FileId,
    /// Whether a node of an earlier release has recorded the job.
    pub(super) is_unsharded: bool,
}

impl JobRecord<'_> {
    fn key(&self) -> String {
        job_key(self.workspace, self.id.as_str())
    }

    fn rows(&self) -> Rows {
        if self.is_unsharded { Rows::unsharded_jobs() } else { Rows::jobs(&self.key()) }
    }

    fn with_runs(&self, runs: Vec<JobRun>) -> FileRecord {
        let workspace = self.workspace.to_string();
        FileRecord { file: self.id.to_string(), workspace, runs, ..FileRecord::default() }
    }

    pub(super) async fn remove(&self) -> Result<(), Failure> {
        Ok(self.rows().remove(self.context, &self.key()).await?)
    }

    /// Runs a step that reads the file's content, and may therefore kill the node.
    pub(crate) async fn run<T>(&self, step: BoxFuture<'_, T>) -> Result<T, Stopped<Failure>> {
        let Context { host, router, placement, .. } = self.context;
        let nodes =
            Nodes { me: router.incarnation(), is_alive: &|node, boot| placement.is_alive(node, boot) };
        Box::pin(Pipeline::of(self.store).steps.run(host, &nodes, self, step)).await
    }
}

impl Record for JobRecord<'_> {
    type Error = Failure;

    fn runs(&self) -> BoxFuture<'_, Result<Option<Vec<JobRun>>, Failure>> {
        async { Ok(self.rows().get(&*self.context.store, &self.key()).await?.map(|job| job.runs)) }.boxed()
    }

    fn set_runs(&self, runs: Vec<JobRun>) -> BoxFuture<'_, Result<(), Failure>> {
        async {
            self.rows().put(self.context, &self.key(), self.with_runs(runs), PutCondition::Present).await?;
            Ok(())
        }
        .boxed()
    }

    fn set_aside(&self) -> BoxFuture<'_, Result<(), Failure>> {
        async {
            // The new row comes first, so that a failure between the two writes loses no job.
            let row = self.with_runs(Vec::new());
            Rows::jobs_set_aside().put(self.context, &self.key(), row, PutCondition::Either).await?;
            self.remove().await?;

            tracing::error!(
                workspace = %self.workspace, file = %self.id,
                "set a file's job aside, because its node died twice while it ran; the file may lack its scan, \
                 thumbnails or text. To retry, run: waggle cluster retry-jobs"
            );
            report(self.context).await
        }
        .boxed()
    }
}

/// Reads a page of the jobs that are set aside. Each has its key, and its file unless that has been deleted since.
async fn page(context: &Context) -> Result<Vec<(String, Option<(WorkspaceId, FileId)>)>, StoreError> {
    let mut jobs = Vec::new();
    for (key, _, job) in Rows::jobs_set_aside().list(&*context.store, "", READ_ROWS_MAX).await? {
        let mut file = WorkspaceId::parse(&job.workspace).ok().zip(FileId::parse(&job.file).ok());
        if let Some((workspace, id)) = &file
            && (context.router.home_standing(workspace).await?.is_elsewhere()
                || access::stored_metadata(context, workspace, id).await?.is_none())
        {
            file = None;
        }
        jobs.push((key, file));
    }
    Ok(jobs)
}

/// Returns the files whose jobs are set aside, up to [`READ_ROWS_MAX`].
#[doc(hidden)]
#[cluster::boxed]
pub async fn set_aside(context: &Context) -> Result<Vec<(WorkspaceId, FileId)>, StoreError> {
    Ok(page(context).await?.into_iter().filter_map(|(_, file)| file).collect())
}

/// Starts the jobs that are set aside again, and returns their number.
#[doc(hidden)]
#[cluster::boxed]
pub async fn retry_set_aside(context: &Context) -> Result<usize, Failure> {
    let mut retried = 0;
    for (key, file) in page(context).await? {
        if let Some((workspace, id)) = file {
            restart(context, &workspace, &id).await?;
            retried += 1;
        }
        Rows::jobs_set_aside().remove(context, &key).await?;
    }

    report(context).await?;
    Ok(retried)
}

/// Sets the gauge of the jobs that are set aside, and removes those whose file is gone.
pub(super) async fn report(context: &Context) -> Result<(), Failure> {
    let mut left = 0_u32;
    for (key, file) in page(context).await? {
        match file {
            Some(_) => left += 1,
            None => Rows::jobs_set_aside().remove(context, &key).await?,
        }
    }
    metrics::gauge!("waggle_jobs_set_aside").set(left);
    Ok(())
}
