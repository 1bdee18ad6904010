//! The commands for a workspace's custom emoji.

use crate::command::{Command, Definition, Effect, Right, Secret, define};
use crate::{AdminError, arguments, find};
use actors_context::Context;
use actors_model::command::{Command as LogCommand, Operation};
use actors_model::item_table::PutCondition;
use actors_model::names;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{Emoji, ItemKind, ItemRow};
use serde::Serialize;

pub(crate) const COMMANDS: &[Definition<Context>] = &[define::<Add>(), define::<Remove>()];

arguments! {
    /// Add an emoji and print its name.
    struct Add {
        /// The emoji's name.
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// URL of the emoji's image.
        #[arg(long, required_unless_present = "alias_for", conflicts_with = "alias_for")]
        url: Option<Secret>,
        /// Make the new emoji an alias for this one.
        #[arg(long, value_name = "EMOJI")]
        alias_for: Option<String>,
    }
}

impl Command for Add {
    const VERB: &'static str = "emoji.add";
    const WORDS: &'static str = "emoji add";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Changed;

    async fn run(self, context: &Context) -> Result<Changed, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let id = stored_name(&self.name)?;
        if self.url.is_some() == self.alias_for.is_some() {
            return Err(AdminError::Usage("an emoji requires exactly one of url and alias_for".to_owned()));
        }
        let url = self.url.map(|url| url.expose().to_owned()).unwrap_or_default();
        let alias_for = names::compose(&self.alias_for.unwrap_or_default());
        let item = ItemRow { what: Some(What::Emoji(Emoji { url, alias_for })), ..ItemRow::default() };
        change(context, &workspace, Operation::Keep { id: id.clone(), item, when: PutCondition::Absent }, id)
            .await
    }
}

arguments! {
    /// Remove an emoji and print its name.
    struct Remove {
        /// The emoji's name.
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    }
}

impl Command for Remove {
    const VERB: &'static str = "emoji.remove";
    const WORDS: &'static str = "emoji remove";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Changed;

    async fn run(self, context: &Context) -> Result<Changed, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let id = stored_name(&self.name)?;
        change(context, &workspace, Operation::Drop { kind: ItemKind::Emoji, id: id.clone() }, id).await
    }
}

#[derive(Serialize)]
struct Changed {
    id: String,
}

async fn change(
    context: &Context,
    workspace: &WorkspaceId,
    operation: Operation,
    id: String,
) -> Result<Changed, AdminError> {
    match context.execute(Context::workspace(workspace), LogCommand::system("", operation)).await {
        Ok(_) => Ok(Changed { id }),
        Err(Refusal::Named("item_exists")) => Err(Refusal::Named("name_taken").into()),
        Err(Refusal::Named("item_not_found")) => Err(AdminError::NotFound { kind: "emoji", name: id }),
        Err(refusal) => Err(refusal.into()),
    }
}

/// Returns the emoji's name as reactions use it: lower case, without colons.
fn stored_name(name: &str) -> Result<String, AdminError> {
    let name = names::compose(name.trim_matches(':'));
    match names::is_plain(&name, "_+-'") {
        true => Ok(name),
        false => Err(AdminError::Usage(
            "an emoji name may contain only lower-case letters, digits and _+-'".to_owned(),
        )),
    }
}
