//! The commands that read and change how long a workspace keeps messages and files.

use crate::command::{Argument, Arguments, Command};
use crate::{AdminError, arguments, define_commands, settings};
use actors_context::Context;
use actors_retention::{ITEM_ID, Period};
use proto::id::WorkspaceId;
use serde::Serialize;
use serde_json::Value;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "retention.show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Setting,
    }
    // It also deletes the messages of private conversations.
    Set {
        verb: "retention.set",
        words: "workspace retention",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Setting,
        request: to_request,
    }
}

arguments! {
    /// Show the setting, and the period that results from it.
    struct Show { ..workspace }

    /// Show or change how long messages and files are kept. Older ones are deleted permanently.
    struct Set {
        /// A period such as 12h, 90d or 7y; `forever`; or `default` to follow actors.retention_hours.
        period: Option<String>,
        ..workspace,
    }
}

impl Show {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Setting, AdminError> {
        Ok(describe(context, &workspace, Period::of(context, &workspace).await?))
    }
}

impl Set {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Setting, AdminError> {
        let period = String::read("period", &self.period.write())?.parse::<Period>();
        let period = period.map_err(|error| AdminError::Usage(error.to_string()))?;
        // The nodes apply it in their next pass.
        let put = settings::put(context, &workspace, ITEM_ID, period.to_string().into());
        actors_retention::change_period(context, &workspace, Box::pin(put)).await?;
        let warning = |age| [format!("messages and files older than {age} will be deleted permanently")];
        let warnings = period.seconds(context.config.retention_hours).map(Period::Seconds).map(warning);
        Ok(Setting { warnings, ..describe(context, &workspace, period) })
    }

    fn to_request(&self) -> (&'static str, Value) {
        (if self.period.is_some() { Self::VERB } else { Show::VERB }, self.to_json())
    }
}

#[derive(Serialize)]
struct Setting {
    workspace: String,
    retention: String,
    in_force: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<[String; 1]>,
}

fn describe(context: &Context, workspace: &WorkspaceId, period: Period) -> Setting {
    let retention = period.to_string();
    let in_force = in_force(context, period);
    Setting { workspace: workspace.to_string(), retention, in_force, warnings: None }
}

/// Returns the period that results from a setting.
pub(crate) fn in_force(context: &Context, period: Period) -> String {
    period.seconds(context.config.retention_hours).map_or(Period::Forever, Period::Seconds).to_string()
}
