//! The commands that read and change a workspace's write-behind setting.

use crate::command::{Arguments, Command, Definition, Effect, Right, define};
use crate::{AdminError, arguments, find, settings};
use actors_context::Context;
use actors_session::write_behind::setting::{ITEM_ID, is_on};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use proto::id::WorkspaceId;
use proto::v1::ItemKind;
use serde::Serialize;
use serde_json::Value;

pub(crate) const COMMANDS: &[Definition<Context>] = &[define::<Show>(), define::<Set>()];

arguments! {
    /// Show the setting.
    struct Show { ..workspace }
}

impl Command for Show {
    const VERB: &'static str = "write_behind.show";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Setting;

    async fn run(self, context: &Context) -> Result<Setting, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        Ok(Setting { write_behind: read(context, &workspace).await?, workspace: workspace.to_string() })
    }
}

arguments! {
    /// Show or change whether gateways accept native clients' posts while the store is slow or down. Such a post is
    /// lost if its gateway's disk is lost before the store returns.
    struct Set {
        /// The new setting.
        #[arg(value_name = "SETTING", value_parser = PossibleValuesParser::new(["on", "off"]).map(|on| on == "on"))]
        on: Option<bool>,
        ..workspace,
    }
}

impl Command for Set {
    const VERB: &'static str = "write_behind.set";
    const WORDS: &'static str = "workspace write-behind";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Setting;

    async fn run(self, context: &Context) -> Result<Setting, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        // Posts that are already in a journal are appended in either case.
        let write_behind = self.on == Some(true);
        settings::put(context, &workspace, ITEM_ID, write_behind.into()).await?;
        Ok(Setting { workspace: workspace.to_string(), write_behind })
    }

    fn request(&self) -> (&'static str, Value) {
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
