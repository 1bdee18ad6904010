//! The commands that delete channels and workspaces, erase people, and rename workspaces.
//!
//! A subject's name is a [`Secret`], because the command's own audit entry would otherwise bring it back.

use crate::command::Secret;
use crate::manager::Manager;
use crate::page::Page;
use crate::{AdminError, arguments, define_commands, find, settings, usage};
use actors_access::deactivation;
use actors_context::{Context, workspaces};
use actors_deletion::Subject;
use actors_model::access::{GENERAL, Role};
use actors_model::deletion::WORKSPACE_NAME_ITEM_ID;
use proto::code;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::{ConversationKind, Deletion};
use serde::Serialize;
use serde_json::json;

define_commands! {
    pub(crate) const COMMANDS for Context;

    DeleteChannel {
        verb: "channel.delete",
        words: "channel delete",
        right: ManageWorkspace,
        effect: ChangeOrDryRun,
        administrators: Administer,
        apply_takes: (Manager),
        output: Planned,
    }
    EraseUser {
        verb: "user.erase",
        words: "user erase",
        right: ManageWorkspace,
        effect: ChangeOrDryRun,
        administrators: Own,
        apply_takes: (Workspace),
        output: Planned,
    }
    DeleteWorkspace {
        verb: "workspace.delete",
        words: "workspace delete",
        right: Operate,
        effect: ChangeOrDryRun,
        administrators: Own,
        apply_takes: (Context),
        output: Planned,
    }
    List {
        verb: "deletion.list",
        words: "workspace deletions",
        right: Inspect,
        effect: FrequentRead,
        administrators: Administer,
        apply_takes: (Context),
        output: Page<Progress>,
    }
    Rename {
        verb: "workspace.rename",
        words: "workspace rename",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Renamed,
    }
}

/// Maximum number of a channel's earlier names that a deletion looks for in the operators' audit log.
const EARLIER_NAMES_MAX: usize = 100;

arguments! {
    /// Permanently delete a channel, its messages, and the files that are shared nowhere else.
    struct DeleteChannel {
        /// Channel name or id.
        channel: Secret,
        ..workspace,
        /// Only count what would be deleted.
        #[arg(long)]
        dry_run: bool,
        /// The channel's name, as confirmation.
        #[arg(long, value_name = "NAME")]
        confirm: Option<Secret>,
    }

    /// Permanently erase a person's profile, credentials and private data.
    struct EraseUser {
        /// User handle or id.
        user: Secret,
        ..workspace,
        /// Also delete the person's messages.
        #[arg(long)]
        messages: bool,
        /// Also delete the person's files.
        #[arg(long)]
        files: bool,
        /// Only count what would be deleted.
        #[arg(long)]
        dry_run: bool,
        /// The person's handle, as confirmation.
        #[arg(long, value_name = "HANDLE")]
        confirm: Option<Secret>,
    }

    /// Permanently delete a workspace with everything in it.
    struct DeleteWorkspace {
        /// Workspace name or id.
        #[arg(long)]
        workspace: Secret,
        /// Only count what would be deleted.
        #[arg(long)]
        dry_run: bool,
        /// The workspace's name, as confirmation.
        #[arg(long, value_name = "NAME")]
        confirm: Option<Secret>,
    }

    /// Show the progress of the deletions of channels, people and workspaces.
    struct List {
        /// Workspace name or id. Without it, the list includes deleted workspaces.
        #[arg(long)]
        workspace: Option<String>,
    }

    /// Rename a workspace. Its domain follows the name, and its id stays.
    struct Rename {
        /// The new name.
        name: String,
        ..workspace,
        /// Keep the domain, so that commands and sign-ins that name it still work.
        #[arg(long)]
        keep_domain: bool,
    }
}

/// A deletion that the caller may make.
struct Plan {
    workspace: WorkspaceId,
    subject: Subject,
    /// The name that confirms it.
    name: String,
    other_names: Vec<String>,
}

#[derive(Serialize)]
struct Planned {
    id: String,
    dry_run: bool,
    confirm: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    counts: Vec<Counted>,
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<[&'static str; 1]>,
}

#[derive(Serialize)]
struct Counted {
    what: &'static str,
    count: usize,
    at_least: bool,
}

impl Plan {
    async fn run(
        self,
        context: &Context,
        dry_run: bool,
        confirm: Option<Secret>,
    ) -> Result<Planned, AdminError> {
        let Self { workspace, subject, name, mut other_names } = self;
        let id = subject.id(&workspace).to_owned();
        let mut planned = Planned { id, dry_run, confirm: name.clone(), counts: Vec::new(), warnings: None };
        if dry_run {
            for found in actors_deletion::count(context, &workspace, &subject).await? {
                planned.counts.push(Counted {
                    what: found.what,
                    count: found.count,
                    at_least: found.at_least,
                });
            }
            return Ok(planned);
        }

        let confirm = confirm.as_ref().map_or("", Secret::expose);
        if confirm != name && confirm.trim().trim_start_matches(['#', '@']) != name {
            let kind = subject.kind();
            return usage(format!(
                "nothing was deleted: this cannot be undone, so `confirm` must repeat the {kind}'s name"
            ));
        }

        if let Subject::User { user, .. } = &subject {
            // The workspace's log refuses this for its last owner, whatever has happened since the check.
            deactivation::deactivate(context, &workspace, user).await?;
        }
        other_names.push(name);
        let has_ended = actors_deletion::start(context, &workspace, &subject, other_names).await?;
        planned.warnings =
            (!has_ended).then_some(["the deletion has started, but access has not yet ended for all"]);
        Ok(planned)
    }
}

impl DeleteChannel {
    async fn apply(self, manager: &Manager<'_>) -> Result<Planned, AdminError> {
        let context = manager.context;
        let workspace = manager.workspace.clone();
        let id = manager.channel(self.channel.expose()).await?;
        let row = context
            .store
            .conversation(&workspace, &id)
            .await?
            .ok_or(Refusal::Named(code::CHANNEL_NOT_FOUND))?;
        match row.kind() {
            ConversationKind::Public if row.name == GENERAL => return usage("#general cannot be deleted"),
            ConversationKind::Public | ConversationKind::Private => {}
            _ => return usage("a direct conversation cannot be deleted"),
        }
        let other_names = row.previous_names.into_iter().rev().take(EARLIER_NAMES_MAX).collect();
        let plan = Plan { workspace, subject: Subject::Channel(id), name: row.name, other_names };
        plan.run(context, self.dry_run, self.confirm).await
    }
}

impl EraseUser {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Planned, AdminError> {
        let user = find::user(context, &workspace, self.user.expose()).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        if row.bot {
            return usage("a bot cannot be erased; remove its app or deactivate it");
        }
        if Role::of(&row) == Role::Owner && !row.deactivated {
            return usage("an active owner cannot be erased; give them another role first");
        }
        let subject = Subject::User { user, messages: self.messages, files: self.files };
        let plan = Plan { workspace, subject, name: row.name, other_names: vec![row.email] };
        plan.run(context, self.dry_run, self.confirm).await
    }
}

impl DeleteWorkspace {
    async fn apply(self, context: &Context) -> Result<Planned, AdminError> {
        let workspace = find::workspace(context, self.workspace.expose()).await?;
        let row = workspaces::row(context, &workspace).await?.ok_or(Refusal::Named(code::TEAM_NOT_FOUND))?;
        let plan =
            Plan { workspace, subject: Subject::Workspace, name: row.name, other_names: vec![row.domain] };
        plan.run(context, self.dry_run, self.confirm).await
    }
}

impl List {
    async fn apply(self, context: &Context) -> Result<Page<Progress>, AdminError> {
        let workspace = match &self.workspace {
            Some(name) => Some(find::workspace(context, name).await?),
            None => None,
        };
        let records = actors_deletion::list(context, workspace.as_ref()).await?;
        Ok(Page::whole("deletions", records.into_iter().map(Progress::of).collect()))
    }
}

#[derive(Serialize)]
struct Progress {
    id: String,
    kind: &'static str,
    workspace: String,
    state: &'static str,
    step: String,
    percent: u64,
    started: u64,
    finished: u64,
}

impl Progress {
    fn of(record: Deletion) -> Self {
        let is_done = record.finished_us != 0;
        Self {
            kind: Subject::of(&record).map_or("unknown", |subject| subject.kind()),
            state: if is_done { "done" } else { "running" },
            percent: if is_done { 100 } else { (record.visited * 100 / record.visits.max(1)).min(99) },
            started: record.started_us / 1_000_000,
            finished: record.finished_us / 1_000_000,
            id: record.subject,
            workspace: record.workspace,
            step: record.step,
        }
    }
}

impl Rename {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Renamed, AdminError> {
        let name = self.name.trim().to_owned();
        if name.is_empty() || name.chars().any(char::is_control) {
            return usage("name must not be blank or contain control characters");
        }

        // A name without ASCII letters or digits gives no domain, so the present one stays.
        let mut domain = crate::workspaces::domain(&name);
        if self.keep_domain || domain.is_empty() {
            domain = context.store.workspace(&workspace).await?.unwrap_or_default().domain;
        }
        for text in [&name, &domain] {
            if !text.is_empty() && crate::workspaces::is_taken(context, text, Some(&workspace)).await? {
                return Err(Refusal::Named(code::NAME_TAKEN).into());
            }
        }

        settings::put(context, &workspace, WORKSPACE_NAME_ITEM_ID, json!({ "name": name, "domain": domain }))
            .await?;
        Ok(Renamed { id: workspace.to_string(), name, domain })
    }
}

#[derive(Serialize)]
struct Renamed {
    id: String,
    name: String,
    domain: String,
}
