//! The commands that read and change a workspace's write-behind setting.

use crate::command::{Arguments, Command};
use crate::{AdminError, arguments, define_commands, settings};
use actors_context::Context;
use actors_session::write_behind::setting::{ITEM_ID, is_on};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use proto::id::WorkspaceId;
use proto::v1::ItemKind;
use serde::Serialize;
use serde_json::Value;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "write_behind.show",
        right: Operate,
        effect: Read,
        apply_takes: (Workspace),
        output: Setting,
    }
    Set {
        verb: "write_behind.set",
        words: "workspace write-behind",
        right: Operate,
        effect: Change,
        apply_takes: (Workspace),
        output: Setting,
        request: to_request,
    }
}

arguments! {
    /// Show the setting.
    struct Show { ..workspace }

    /// Show or change whether gateways accept native clients' posts while the store is slow or down. Such a post is
    /// lost if its gateway's disk is lost before the store returns.
    struct Set {
        /// The new setting.
        #[arg(value_name = "SETTING", value_parser = PossibleValuesParser::new(["on", "off"]).map(|on| on == "on"))]
        on: Option<bool>,
        ..workspace,
    }
}

impl Show {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Setting, AdminError> {
        Ok(Setting { write_behind: read(context, &workspace).await?, workspace: workspace.to_string() })
    }
}

impl Set {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Setting, AdminError> {
        // Posts that are already in a journal are appended in either case.
        let write_behind = self.on == Some(true);
        settings::put(context, &workspace, ITEM_ID, write_behind.into()).await?;
        Ok(Setting { workspace: workspace.to_string(), write_behind })
    }

    fn to_request(&self) -> (&'static str, Value) {
        (if self.on.is_some() { Self::VERB } else { Show::VERB }, self.to_json())
    }
}

#[derive(Serialize)]
struct Setting {
    workspace: String,
    write_behind: bool,
}

pub(crate) async fn read(context: &Context, workspace: &WorkspaceId) -> Result<bool, AdminError> {
    let item = context.store.item(&Context::workspace(workspace), ItemKind::Preference, ITEM_ID).await?;
    Ok(item.as_ref().is_some_and(is_on))
}
