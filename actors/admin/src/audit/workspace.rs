//! A workspace's own audit log, which its administrators read: how commands enter it, and its commands.

use super::{Action, AuditLog, Caller, List, OpenEntry, Outcome};
use crate::command::{Argument, Arguments, Command, Description};
use crate::{AdminError, arguments, define_commands, find, settings, tokens};
use actors_audit::appender::Appender;
use actors_audit::{RETENTION_ITEM_ID, report_failure};
use actors_context::Context;
use actors_retention::Period;
use actors_store::{StoreError, audit_log};
use proto::id::WorkspaceId;
use serde::Serialize;
use serde_json::Value;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Entries {
        verb: "workspace.audit",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Value,
    }
    ShowRetention {
        verb: "audit.retention.show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Retention,
    }
    // An administrator must not be able to remove the record of their own actions.
    SetRetention {
        verb: "audit.retention.set",
        words: "workspace audit-retention",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Retention,
        request: to_request,
    }
}

/// Maximum number of names in one argument that are resolved to ids. A longer list does not fit an entry.
const RESOLVED_NAMES_MAX: usize = 24;

/// A command's entry in a workspace's log, while the command runs.
pub struct WorkspaceEntry {
    log: AuditLog,
    entry: OpenEntry,
    verb: &'static str,
}

/// Returns the workspace that a request names, directly or by one of its tokens, if it exists.
#[cluster::boxed]
pub async fn named_by(context: &Context, args: &Value) -> Result<Option<WorkspaceId>, StoreError> {
    let name = match (args["workspace"].as_str(), args["token"].as_str()) {
        (None, Some(token)) => tokens::look_up(context, token).await?.map(|(_, row)| row.workspace),
        (name, _) => name.map(str::to_owned),
    };
    let Some(name) = name else { return Ok(None) };
    match find::workspace(context, &name).await {
        Err(AdminError::Refused(refusal)) => Err(StoreError::Unavailable(refusal.to_string())),
        found => Ok(found.ok()),
    }
}

/// Describes a command with the ids of its users and channels, and without their names.
#[cluster::boxed]
pub async fn action(
    context: &Context,
    workspace: &WorkspaceId,
    caller: Caller,
    command: &Description,
    args: &Value,
) -> Action {
    let mut named = args.as_object().cloned().unwrap_or_default();
    // Some commands on a user take the user as `name`.
    if command.verb.starts_with("user.")
        && let Some(name) = named.get("name").cloned()
    {
        named.entry("user").or_insert(name);
    }
    let list = if actors_audit::names::lists_channels(args) { args["value"].as_str() } else { None };
    if let Some(list) = list {
        named.insert("value".to_owned(), list.split(',').map(str::trim).collect());
    }

    for argument in ["user", "member", "to", "channel"].into_iter().chain(list.map(|_| "value")) {
        let names = match named.get_mut(argument) {
            Some(Value::Array(names)) => &mut names[..],
            Some(name) => std::slice::from_mut(name),
            None => continue,
        };
        for name in names.iter_mut().take(RESOLVED_NAMES_MAX) {
            let text = name.as_str().unwrap_or_default();
            let id = match argument {
                "channel" | "value" => find::channel(context, workspace, text).await.map(|id| id.to_string()),
                _ => find::user(context, workspace, text).await.map(|id| id.to_string()),
            };
            // The command itself reports a name that cannot be found.
            *name = id.ok().into();
        }
    }

    Action::of(caller, context.router.me().as_str(), command, &named.into()).without_names()
}

impl WorkspaceEntry {
    /// Records a command that is about to run.
    pub async fn begin(
        context: &Context,
        workspace: &WorkspaceId,
        verb: &'static str,
        action: Action,
    ) -> Result<Self, StoreError> {
        let appender = Appender::shared(context, audit_log::of_workspace(workspace));
        let log = AuditLog { host: context.host.clone(), appender, shards: None };
        let entry = log.begin(action.without_origin()).await?;
        Ok(Self { log, entry, verb })
    }

    /// Adds the outcome. If that fails, the entry keeps its unknown outcome.
    pub async fn finish(self, outcome: Outcome, result: &Value) {
        if let Err(error) = self.log.finish(self.entry, outcome, result).await {
            report_failure(self.verb, &error);
        }
    }
}

arguments! {
    /// List a workspace's sign-ins and administrative actions, newest first.
    pub struct Entries {
        ..workspace,
        /// Number of entries per page.
        #[arg(long)]
        limit: Option<u64>,
        /// The cursor of the previous page.
        #[arg(long)]
        before: Option<String>,
    }

    /// Show how long a workspace's audit log is kept.
    struct ShowRetention { ..workspace }

    /// Show or change how long a workspace's audit log is kept. Older entries are deleted permanently.
    struct SetRetention {
        /// A period such as 90d or 7y, or `forever`.
        period: Option<String>,
        ..workspace,
    }
}

impl Entries {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Value, AdminError> {
        let log = audit_log::of_workspace(&workspace);
        List { limit: self.limit, before: self.before }.read(context, &[log]).await
    }
}

#[derive(Serialize)]
struct Retention {
    period: String,
}

impl From<Period> for Retention {
    fn from(period: Period) -> Self {
        Self { period: period.seconds(0).map_or(Period::Forever, Period::Seconds).to_string() }
    }
}

impl ShowRetention {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Retention, AdminError> {
        Ok(Period::of_audit_log(context, &workspace).await?.into())
    }
}

impl SetRetention {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Retention, AdminError> {
        let period = String::read("period", &self.period.write())?.parse::<Period>();
        let retention = Retention::from(period.map_err(|error| AdminError::Usage(error.to_string()))?);
        let put = settings::put(context, &workspace, RETENTION_ITEM_ID, retention.period.as_str().into());
        actors_retention::change_period(context, &workspace, Box::pin(put)).await?;
        Ok(retention)
    }

    fn to_request(&self) -> (&'static str, Value) {
        (if self.period.is_some() { Self::VERB } else { ShowRetention::VERB }, self.to_json())
    }
}
