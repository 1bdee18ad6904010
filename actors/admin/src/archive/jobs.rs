//! The commands that start, list and remove the exports and imports that run on a gateway.

use crate::manager::{Changed, Manager};
use crate::page::Page;
use crate::{AdminError, arguments, define_commands, usage};
use actors_access::auth::Identity;
use actors_context::Context;
use actors_files::archives::{Job, Kind, SharedRunner, State, Status, remove_damaged};
use actors_files::quota::format_size;
use actors_files::{BlobNames, FileStore, upload};
use actors_store::StoreError;
use proto::id::FileId;
use proto::refusal::Refusal;
use serde::Serialize;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Export {
        verb: "export.start",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Context, Identity),
        output: Changed,
    }
    PersonalExport {
        verb: "export.personal",
        right: ManageWorkspace,
        effect: Change,
        administrators: SignIn,
        apply_takes: (Context, Identity),
        output: Changed,
    }
    Upload {
        verb: "import.upload",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Context, Identity),
        output: Reserved,
    }
    Import {
        verb: "import.start",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Context, Identity),
        output: Changed,
    }
    List {
        verb: "archives.list",
        words: "workspace archives",
        right: ManageWorkspace,
        effect: FrequentRead,
        administrators: SignIn,
        apply_takes: (Manager),
        output: Page<Listed>,
    }
    Delete {
        verb: "archives.delete",
        words: "workspace delete-archive",
        right: ManageWorkspace,
        effect: Change,
        administrators: SignIn,
        apply_takes: (Manager),
        output: Changed,
    }
}

/// Maximum number of an administrator's exports, and of their imports.
const USER_JOBS_MAX: usize = 5;
/// A workspace gets no further job of a kind once it has this many, or once their ZIP files have this size.
const WORKSPACE_JOBS_MAX: usize = 250;
const WORKSPACE_BYTES_MAX: u64 = 50_000_000_000;

/// Returns the signed-in user, or tells an operator which command to run instead.
fn signed_in<'a>(caller: Option<&'a Identity>, instead: &str) -> Result<&'a Identity, AdminError> {
    let why = || format!("this command acts for a signed-in user; an operator runs `waggle admin {instead}`");
    caller.ok_or_else(|| AdminError::Usage(why()))
}

pub(super) fn unavailable(error: impl ToString) -> AdminError {
    Refusal::Unavailable(error.to_string()).into()
}

fn services(context: &Context) -> Result<(&FileStore, SharedRunner), AdminError> {
    let found = context.files.store().zip(context.router.extensions().get::<SharedRunner>());
    found.map_or_else(
        || usage("This server has no file storage for archives. Ask its operator to set it up."),
        Ok,
    )
}

/// Fails if a job would exceed a limit. Returns its user's other jobs of the same kind.
async fn check_limits(context: &Context, job: &Job) -> Result<Vec<Job>, AdminError> {
    let kind = job.status.kind;
    let mut others = Job::list(context, &job.workspace).await?;
    others.retain(|other| other.id != job.id && other.status.kind == kind);
    let what = if kind == Kind::Import { "import" } else { "export" };
    if others.iter().any(|other| other.is_active() && (kind != Kind::Personal || other.user == job.user)) {
        return usage(format!("Another {what} is still running. Try again when it has finished."));
    }
    let bytes: u64 = others.iter().map(|other| other.status.bytes).sum();
    if others.len() >= WORKSPACE_JOBS_MAX || bytes >= WORKSPACE_BYTES_MAX {
        return usage(format!(
            "The workspace has no room for another {what}. Delete one, or try again tomorrow."
        ));
    }
    others.retain(|other| other.user == job.user);
    if others.len() >= USER_JOBS_MAX && kind != Kind::Personal {
        return usage(format!("You already have {USER_JOBS_MAX} {what}s. Delete one first."));
    }
    Ok(others)
}

async fn start(context: &Context, mut job: Job) -> Result<Changed, AdminError> {
    let (_, runner) = services(context)?;
    for earlier in check_limits(context, &job).await? {
        if job.status.kind == Kind::Personal {
            earlier.remove(context).await?;
        }
    }
    job.begin(context).await?;
    let id = job.id.to_string();
    runner.submit(context, job);
    Ok(Changed { id })
}

fn not_found(id: &str) -> AdminError {
    AdminError::NotFound { kind: "archive", name: id.to_owned() }
}

/// Parses the id of one of the caller's own jobs.
fn own_id(me: &Identity, id: &str) -> Result<FileId, AdminError> {
    FileId::parse(id)
        .ok()
        .filter(|id| id.owner().as_ref() == Some(&me.login.user))
        .ok_or_else(|| not_found(id))
}

arguments! {
    /// Starts an export of the caller's workspace.
    struct Export {
        /// Whether to include the private conversations that the caller is in.
        #[arg(skip)]
        all: bool,
        /// Whether to include the contents of files.
        #[arg(skip)]
        files: bool,
    }

    /// Starts an export of the caller's own data, which replaces an earlier one.
    struct PersonalExport {}

    /// Returns the path to which the caller uploads an archive, and the id under which to import it.
    struct Upload {
        /// The archive's size.
        #[arg(skip)]
        bytes: u64,
    }

    /// Imports an uploaded archive, for the first time or again.
    struct Import {
        /// The id of the upload.
        id: String,
        /// Whether to predict the result, and change nothing in the workspace.
        #[arg(skip)]
        dry_run: bool,
        /// Whether to store the messages' files.
        #[arg(skip)]
        files: bool,
        /// The one team to import from a Mattermost export.
        #[arg(skip)]
        team: Option<String>,
        /// Whether to import all of its teams.
        #[arg(skip)]
        merge_teams: bool,
        /// Whether they may be merged although that lets people read the public channels of other teams.
        #[arg(skip)]
        widen_access: bool,
    }

    /// List the exports and imports that people have started in the browser in the last 24 hours.
    struct List { ..workspace }

    /// Stop an export or import that was started in the browser, and delete its ZIP file.
    struct Delete {
        /// The id from `workspace archives`.
        id: String,
        ..workspace,
    }
}

impl Export {
    async fn apply(self, context: &Context, caller: Option<&Identity>) -> Result<Changed, AdminError> {
        let me = signed_in(caller, "export")?;
        let mut job = Job::new(context, me, Kind::Export);
        job.status.all = self.all;
        job.status.files = self.files;
        start(context, job).await
    }
}

impl PersonalExport {
    async fn apply(self, context: &Context, caller: Option<&Identity>) -> Result<Changed, AdminError> {
        let me = signed_in(caller, "export --user")?;
        let mut job = Job::new(context, me, Kind::Personal);
        job.status.all = true;
        job.status.files = true;
        start(context, job).await
    }
}

#[derive(Serialize)]
struct Reserved {
    id: String,
    url: String,
}

impl Upload {
    async fn apply(self, context: &Context, caller: Option<&Identity>) -> Result<Reserved, AdminError> {
        let me = signed_in(caller, "import")?;
        let size_max = services(context)?.0.limits.size_max;
        if self.bytes == 0 {
            return usage("The file is empty. Choose the ZIP file of an export.");
        }
        if self.bytes > size_max {
            let limit = format_size(size_max);
            return usage(format!(
                "This server takes uploads of up to {limit}. Ask its operator to import the file."
            ));
        }
        check_limits(context, &Job::new(context, me, Kind::Import)).await?;
        let reserved = upload::reserve_without_quota(context, me, Default::default(), self.bytes).await;
        let (id, address) = reserved.map_err(unavailable)?;
        Ok(Reserved { id: id.to_string(), url: format!("/upload/v1/{address}") })
    }
}

impl Import {
    async fn apply(self, context: &Context, caller: Option<&Identity>) -> Result<Changed, AdminError> {
        let me = signed_in(caller, "import")?;
        let id = own_id(me, &self.id)?;
        let mut job = match Job::find(context, &me.login.workspace, &id).await? {
            Some(job) if job.status.kind != Kind::Import => return Err(not_found(&self.id)),
            Some(job) if job.is_active() => return usage("This import is already running."),
            Some(job) => job,
            None => take_upload(context, me, id).await?,
        };
        job.status.dry_run = self.dry_run;
        job.status.files = self.files;
        job.status.team = self.team;
        job.status.merge_teams = self.merge_teams;
        job.status.widen_access = self.widen_access;
        start(context, job).await
    }
}

/// Makes an upload the archive of a new job.
#[cluster::boxed]
async fn take_upload(context: &Context, me: &Identity, id: FileId) -> Result<Job, AdminError> {
    let (store, _) = services(context)?;
    let names = BlobNames::new(&me.login.workspace, &id);
    let Some(arrived) = store.read_record(&names.arrival_record()).await.map_err(unavailable)? else {
        return usage("The archive is not on the server. Upload it again.");
    };
    let mut job = Job::new(context, me, Kind::Import);
    let file = arrived.file.unwrap_or_default();
    job.id = id;
    job.sha256 = file.sha256;
    job.status.bytes = file.size;
    job.status.dry_run = true;
    check_limits(context, &job).await?;
    // The row comes first, because the sweep removes an archive that has none.
    job.begin(context).await?;
    store.blobs.rename(&arrived.bytes, &job.blob()).await.map_err(unavailable)?;
    for record in [names.request_record(), names.arrival_record()] {
        store.blobs.remove(&record).await.map_err(unavailable)?;
    }
    Ok(job)
}

/// A job as an operator sees it, or as its user does.
#[derive(Serialize)]
#[serde(untagged)]
enum Listed {
    Brief {
        id: String,
        user: String,
        kind: Kind,
        state: State,
        percent: u64,
        bytes: u64,
    },
    Own {
        id: String,
        url: Option<String>,
        created_us: u64,
        expires_us: u64,
        #[serde(flatten)]
        status: Box<Status>,
    },
}

impl List {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Listed>, AdminError> {
        let jobs = Job::list(manager.context, &manager.workspace).await?;
        let row = |job: Job| {
            let id = job.id.to_string();
            let &Status { kind, state, percent, bytes, .. } = &job.status;
            let Some(me) = manager.sender() else {
                return Some(Listed::Brief { id, user: job.user.to_string(), kind, state, percent, bytes });
            };
            // A job's progress names private conversations, so users see only their own jobs.
            let url = job.download_path();
            let created_us = job.id.created_us();
            let expires_us = job.expires_us();
            (job.user == *me).then_some(Listed::Own {
                id,
                url,
                created_us,
                expires_us,
                status: Box::new(job.status),
            })
        };
        Ok(Page::whole("archives", jobs.into_iter().filter_map(row).collect()))
    }
}

impl Delete {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        if let Some(me) = manager.admin {
            own_id(me, &self.id)?;
        }
        let id = FileId::parse(&self.id).map_err(|_| not_found(&self.id))?;
        match Job::find(context, workspace, &id).await {
            Err(StoreError::Damaged(_)) => remove_damaged(context, workspace, &id).await?,
            found => found?.ok_or_else(|| not_found(&self.id))?.remove(context).await?,
        }
        Ok(Changed { id: self.id })
    }
}
