//! The exports and imports that people start in the browser. A job's state is a row in the store, and its ZIP file is
//! in the file storage, so every gateway can report the one and serve the other.
//!
//! One gateway runs a job, and rewrites its row every [`HEARTBEAT`]. Removing the row stops the job. A job's id has the
//! form of a file's, so it names the job's user and age. Jobs stay in their region, and end with a change of their
//! workspace's home, because a deletion in another region does not remove them.

use super::records::{Rows, Table};
use super::{BlobNames, FileStore};
use actors_access::auth::{self, Identity};
use actors_context::Context;
use actors_model::access::InWorkspace;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::{READ_ROWS_MAX, StoreError};
use proto::code;
use proto::id::{FileId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::FileRecord;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The folder of the ZIP files.
const FOLDER: &str = "archives";
/// The part of a download's path that follows the ids of an archive.
pub(super) const PATH_PART: &str = "archive/";
/// Time from a job's creation to its removal.
const LIFETIME_US: Micros = 24 * 3600 * 1_000_000;
/// The interval at which an unfinished job's row is written.
pub const HEARTBEAT: Duration = Duration::from_secs(2);
/// An unfinished job counts as interrupted if its row is older than this.
const SILENCE_US_MAX: Micros = 30_000_000;

/// What a job does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// It exports the workspace for an administrator.
    #[default]
    Export,
    /// It exports its user's own data.
    Personal,
    /// It imports an uploaded archive.
    Import,
}

/// How far a job has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It waits for other jobs of its gateway.
    #[default]
    Queued,
    /// It is running.
    Running,
    /// It has succeeded.
    Done,
    /// It has ended with an error.
    Failed,
    /// Its gateway has stopped.
    Interrupted,
}

/// A job's choices, progress and result, as its user sees them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// What the job does.
    pub kind: Kind,
    /// Whether an export includes its user's private conversations.
    pub all: bool,
    /// Whether the contents of files are included.
    pub files: bool,
    /// Whether an import only predicts its result.
    pub dry_run: bool,
    /// The one team to import from a Mattermost export.
    pub team: Option<String>,
    /// Whether to import all of its teams.
    pub merge_teams: bool,
    /// Whether they may be merged although that lets people read the public channels of other teams.
    pub widen_access: bool,
    /// The teams to choose from, if the export has several.
    pub teams: Vec<String>,
    /// How far it has come.
    pub state: State,
    /// The finished share of the work.
    pub percent: u64,
    /// The latest line of progress.
    pub step: String,
    /// The first lines about things that were renamed or left out.
    pub notes: Vec<String>,
    /// The counts of a job that has succeeded.
    pub summary: Value,
    /// The reason why it failed.
    pub error: String,
    /// The size of the stored ZIP file, or 0 if there is none.
    pub bytes: u64,
}

/// The attempt that has last written a job's row.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Attempt {
    number: u64,
    node: String,
    written_us: Micros,
    /// The workspace's generation when the attempt began.
    generation: Option<u32>,
}

/// An export or import.
#[derive(Debug, Clone)]
pub struct Job {
    /// Its workspace.
    pub workspace: WorkspaceId,
    /// Its id.
    pub id: FileId,
    /// The user who started it.
    pub user: UserId,
    /// The hash of an uploaded archive.
    pub sha256: String,
    /// Its choices, progress and result.
    pub status: Status,
    attempt: Attempt,
}

/// Runs jobs on this node. A gateway with file storage has one, as a [`SharedRunner`] in its router's extensions.
pub trait Runner: Send + Sync {
    /// Runs a stored job in the background.
    fn submit(self: Arc<Self>, context: &Context, job: Job);
    /// Returns the time at which the runner was created.
    fn started_us(&self) -> Micros;
}

/// A node's runner.
pub type SharedRunner = Arc<dyn Runner>;

impl Job {
    /// Describes a new job of a user.
    pub fn new(context: &Context, me: &Identity, kind: Kind) -> Self {
        let workspace = me.login.workspace.clone();
        let user = me.login.user.clone();
        let id = FileId::new(context.host.now_us(), context.host.entropy().next_u64(), &user);
        let status = Status { kind, ..Status::default() };
        Self { workspace, id, user, sha256: String::new(), status, attempt: Attempt::default() }
    }

    fn decode(record: FileRecord) -> Result<Self, StoreError> {
        let read = || {
            let workspace = record.workspace.parse().ok()?;
            let id = FileId::parse(&record.file).ok()?;
            let (status, attempt) = serde_json::from_str(&record.text).ok()?;
            Some(Self { workspace, user: id.owner()?, id, sha256: record.sha256, status, attempt })
        };
        read().ok_or_else(|| StoreError::Damaged(format!("cannot read the export or import {}", record.file)))
    }

    /// Reads a row, unless its job has expired or is of another generation of its workspace.
    fn of(context: &Context, record: FileRecord, generation: u32) -> Result<Option<Self>, StoreError> {
        let mut job = Self::decode(record)?;
        let now_us = context.host.now_us();
        let written_us = job.attempt.written_us;
        let runner = context.router.extensions().get::<SharedRunner>();
        let has_restarted = job.attempt.node == context.router.me().as_str()
            && runner.is_some_and(|runner| written_us < runner.started_us());
        if job.is_active() && (has_restarted || written_us + SILENCE_US_MAX < now_us) {
            job.status.state = State::Interrupted;
        }
        let is_current = job.attempt.generation.is_none_or(|own| own == generation);
        Ok((is_current && now_us < job.expires_us()).then_some(job))
    }

    /// Returns the job with this id.
    #[cluster::boxed]
    pub async fn find(
        context: &Context,
        workspace: &WorkspaceId,
        id: &FileId,
    ) -> Result<Option<Self>, StoreError> {
        let record = Rows::archives(Some(workspace)).get(&*context.store, id.as_str()).await?;
        let generation = context.router.home_standing(workspace).await?.generation();
        record.map_or(Ok(None), |record| Self::of(context, record, generation))
    }

    /// Returns a workspace's jobs, newest first.
    #[cluster::boxed]
    pub async fn list(context: &Context, workspace: &WorkspaceId) -> Result<Vec<Self>, StoreError> {
        let rows = Rows::archives(Some(workspace)).all(&*context.store).await?;
        let generation = context.router.home_standing(workspace).await?.generation();
        rows.into_iter().filter_map(|(_, record)| Self::of(context, record, generation).transpose()).collect()
    }

    /// Returns whether the job is queued or running.
    pub fn is_active(&self) -> bool {
        matches!(self.status.state, State::Queued | State::Running)
    }

    /// Returns the time at which the job and its ZIP file cease to be available.
    pub fn expires_us(&self) -> Micros {
        self.id.created_us() + LIFETIME_US
    }

    /// Names the blob of the ZIP file.
    pub fn blob(&self) -> String {
        format!("{FOLDER}/{}-{}", self.workspace, self.id)
    }

    pub(super) fn file_name(&self) -> String {
        let what = if self.status.kind == Kind::Personal { "my-data" } else { "export" };
        format!("waggle-{what}-{}.zip", actors_model::archive::days::date(self.id.created_us()))
    }

    /// Returns the path at which the job's user downloads a finished export.
    pub fn download_path(&self) -> Option<String> {
        let is_ready = self.status.state == State::Done && self.status.kind != Kind::Import;
        is_ready.then(|| format!("/web/files/{}-{}/{PATH_PART}{}", self.workspace, self.id, self.file_name()))
    }

    /// Fails unless the job's user still has the right that the job needs.
    pub async fn check_right(&self, context: &Context) -> Result<(), Refusal> {
        let actor =
            auth::actor(context, &self.workspace, &self.user).await.map_err(actors_model::login::refusal)?;
        let action =
            if self.status.kind == Kind::Personal { InWorkspace::SignIn } else { InWorkspace::Administer };
        actor.ok_or(Refusal::Named(code::USER_NOT_FOUND))?.may(action)
    }

    /// Stores the job as queued on this node. An earlier attempt stops at its next heartbeat.
    #[cluster::boxed]
    pub async fn begin(&mut self, context: &Context) -> Result<(), Refusal> {
        let Status { kind, all, files, dry_run, team, merge_teams, widen_access, teams, bytes, .. } =
            std::mem::take(&mut self.status);
        self.status = Status {
            kind,
            all,
            files,
            dry_run,
            team,
            merge_teams,
            widen_access,
            teams,
            bytes,
            ..Status::default()
        };
        self.attempt.number = context.host.entropy().next_u64();
        self.attempt.node = context.router.me().as_str().to_owned();
        let standing = context.router.home_standing(&self.workspace).await;
        self.attempt.generation = Some(standing.map_err(actors_model::login::refusal)?.generation());
        self.write(context, &self.status, PutCondition::Either).await.map(drop)
    }

    /// Stores this attempt's status. Returns false if the job has been removed or started again.
    #[cluster::boxed]
    pub async fn report(&self, context: &Context, status: &Status) -> Result<bool, Failure> {
        let stored = Self::find(context, &self.workspace, &self.id).await?;
        let is_current = stored.is_some_and(|stored| stored.attempt.number == self.attempt.number);
        Ok(is_current && self.write(context, status, PutCondition::Present).await?)
    }

    async fn write(&self, context: &Context, status: &Status, when: PutCondition) -> Result<bool, Refusal> {
        let attempt = Attempt { written_us: context.host.now_us(), ..self.attempt.clone() };
        let record = FileRecord {
            file: self.id.to_string(),
            workspace: self.workspace.to_string(),
            sha256: self.sha256.clone(),
            text: json!([status, attempt]).to_string(),
            ..FileRecord::default()
        };
        Rows::archives(Some(&self.workspace)).put(context, self.id.as_str(), record, when).await
    }

    /// Stops the job, and removes it with its ZIP file.
    pub async fn remove(&self, context: &Context) -> Result<(), Refusal> {
        Rows::archives(Some(&self.workspace)).remove(context, self.id.as_str()).await?;
        self.remove_blob(context).await;
        Ok(())
    }

    /// Removes the ZIP file. If that fails, the sweep does it once the row is gone.
    #[cluster::boxed]
    pub async fn remove_blob(&self, context: &Context) {
        if let Some(store) = context.files.store()
            && let Err(error) = store.blobs.remove(&self.blob()).await
        {
            tracing::warn!(id = %self.id, %error, "cannot remove an archive; the sweep will retry");
        }
    }

    /// Records that this job's archive creates the user or conversation with this id.
    pub async fn record_creation(&self, context: &Context, id: &str) -> Result<(), Refusal> {
        self.creation(id).put(context, "", FileRecord::default(), PutCondition::Either).await.map(drop)
    }

    /// Returns whether any import of the same archive has created the user or conversation with this id.
    pub async fn has_created(&self, context: &Context, id: &str) -> Result<bool, StoreError> {
        Ok(self.creation(id).get(&*context.store, "").await?.is_some())
    }

    /// The key has a control character, which the imported id of a file cannot have.
    fn creation(&self, id: &str) -> Rows {
        Table::Imports.rows(&self.workspace, &format!("{}\n{id}", self.sha256))
    }
}

/// Returns a finished export of the caller, and records its download.
#[cluster::boxed]
pub(super) async fn for_download(context: &Context, me: &Identity, id: &FileId) -> Result<Job, Failure> {
    let not_found = || Failure::named(code::FILE_NOT_FOUND);
    let job = Job::find(context, &me.login.workspace, id).await?;
    let job =
        job.filter(|job| job.user == me.login.user && job.download_path().is_some()).ok_or_else(not_found)?;
    match job.check_right(context).await {
        Err(Refusal::Named(_)) => return Err(not_found()),
        checked => checked?,
    }
    actors_audit::record(context, &job.workspace, &job.user, "export.download", json!({ "id": id.as_str() }))
        .await?;
    Ok(job)
}

/// Removes a job whose row cannot be read. The sweep then removes its ZIP file.
pub async fn remove_damaged(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Refusal> {
    Rows::archives(Some(workspace)).remove(context, id.as_str()).await
}

/// Stops and removes all jobs of a workspace. A deletion calls this, because any archive may hold the deleted content.
#[cluster::boxed]
pub async fn forget(context: &Context, workspace: &WorkspaceId) -> Result<(), Failure> {
    let rows = Rows::archives(Some(workspace));
    for (suffix, _) in rows.all(&*context.store).await? {
        rows.remove(context, &suffix).await?;
    }
    match context.files.store() {
        Some(store) => remove_unused_blobs(context, store, &format!("{workspace}-")).await,
        None => Ok(()),
    }
}

/// Removes expired jobs, and the ZIP files that belong to no job.
pub(crate) async fn sweep(context: &Context, store: &FileStore) -> Result<(), Failure> {
    let rows = Rows::archives(None);
    let mut after = String::new();
    loop {
        let page = rows.list(&*context.store, &after, READ_ROWS_MAX).await?;
        if page.is_empty() {
            return remove_unused_blobs(context, store, "").await;
        }
        for (suffix, created_us, _) in page {
            if created_us + LIFETIME_US <= context.router.clock().trusted_us() {
                rows.remove(context, &suffix).await?;
            }
            after = suffix;
        }
    }
}

async fn remove_unused_blobs(context: &Context, store: &FileStore, prefix: &str) -> Result<(), Failure> {
    for name in store.blobs.list(FOLDER, prefix).await? {
        // The remains of an unfinished write have a suffix.
        if let Some((workspace, id)) = BlobNames::parse(name.split('#').next().unwrap_or_default()) {
            match Job::find(context, &workspace, &id).await {
                Ok(None) => store.blobs.remove(&format!("{FOLDER}/{name}")).await?,
                // A damaged row keeps its ZIP file until it expires, and must not hold up the others.
                Ok(Some(_)) | Err(StoreError::Damaged(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_row_reads_and_an_unknown_state_is_an_error() {
        let decode = |state: &str| {
            let file = FileId::new(1, 2, &UserId::parse("U0123456789").unwrap()).to_string();
            let text = json!([{ "kind": "import", "state": state }, { "number": 3 }]).to_string();
            Job::decode(FileRecord { workspace: "T0123456789".into(), file, text, ..FileRecord::default() })
        };
        assert_eq!(decode("done").unwrap().status.state, State::Done);
        assert!(matches!(decode("dome"), Err(StoreError::Damaged(_))));
    }
}
