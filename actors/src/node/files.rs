//! The warnings about the file storage and the jobs on files, and the commands that end them.

use super::Node;
use super::health::READ_TIMEOUT;
use actors_admin::{AdminError, arguments, define_commands, define_results, usage};
use actors_files::mark::{self, CheckedStorage};
use actors_files::pipeline;
use cluster::node::NodeId;
use proto::v1::JobStatus;

/// Maximum number of files that a warning names.
const NAMED_MAX: usize = 5;

define_commands! {
    pub(crate) const COMMANDS for Node;

    AdoptFiles {
        verb: "cluster.adopt_files",
        right: Operate,
        effect: Change,
        apply_takes: (Node),
        output: AdoptedFiles,
    }
    RetryJobs {
        verb: "cluster.retry_jobs",
        right: Operate,
        effect: Change,
        apply_takes: (Node),
        output: RetriedJobs,
    }
}

arguments! {
    /// Make the node's folder or bucket the store's file storage, although it lacks the store's files. They stay
    /// missing. One that belongs to another store is refused.
    pub struct AdoptFiles {}

    /// Run the jobs again that were set aside because their node died twice while they ran.
    pub struct RetryJobs {}
}

define_results! {
    /// The result of `cluster.adopt_files`.
    struct AdoptedFiles {
        /// The folder or bucket.
        location: String,
        /// The number of the store's files that were looked for there.
        sampled: usize,
        /// The number of those that it lacks.
        missing: usize,
    }

    /// The result of `cluster.retry_jobs`.
    struct RetriedJobs {
        /// The number of jobs.
        retried: usize,
    }
}

impl AdoptFiles {
    async fn apply(self, node: &Node) -> Result<AdoptedFiles, AdminError> {
        let Some(storage) = CheckedStorage::of(&node.context) else {
            return usage(format!("{} has no file storage; ask a gateway that has one", node.me.id));
        };
        let failed = |error| AdminError::Usage(format!("cannot adopt {}: {error}", storage.location()));

        let (sampled, missing) = storage.look_for_files().await.map_err(failed)?;
        storage.adopt().await.map_err(failed)?;
        Ok(AdoptedFiles { location: storage.location().to_owned(), sampled, missing: missing.len() })
    }
}

impl RetryJobs {
    async fn apply(self, node: &Node) -> Result<RetriedJobs, AdminError> {
        let failed =
            |failure| AdminError::Usage(format!("cannot retry all jobs: {failure}; repeat the command"));
        Ok(RetriedJobs { retried: pipeline::retry_set_aside(&node.context).await.map_err(failed)? })
    }
}

/// Returns the warning about a node whose last check of its file storage has failed.
pub(super) fn storage_warning(node: &NodeId, jobs: &[JobStatus]) -> Option<String> {
    let job = jobs.iter().find(|job| job.name == mark::JOB && !job.error.is_empty())?;
    Some(format!("{node} cannot use files: {}", job.error))
}

/// Names the files whose jobs are set aside.
pub(super) async fn set_aside_warning(node: &Node) -> Option<String> {
    let context = &node.context;
    let files = context.host.timeout(READ_TIMEOUT, pipeline::set_aside(context)).await.ok()?.ok()?;
    if files.is_empty() {
        return None;
    }

    let named: Vec<_> =
        files.iter().take(NAMED_MAX).map(|(workspace, id)| format!("{workspace}/{id}")).collect();
    Some(format!(
        "jobs on files are set aside, because their node died twice while they ran: {} ({} in all). A file that is \
         not scanned stays blocked. Delete the files, or give the node more memory and run: waggle cluster retry-jobs",
        named.join(", "),
        files.len()
    ))
}
