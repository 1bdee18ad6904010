//! Admin commands for a workspace's custom emoji.

use crate::{AdminError, AdminRequest};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::names;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{Emoji, ItemKind, ItemRow};
use serde_json::{Value, json};

/// Adds an emoji image or an alias.
pub(super) async fn add(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (workspace, name) = (admin.workspace().await?, name(admin)?);
    let (url, alias_for) = (admin.optional("url")?, names::compose(&admin.optional("alias_for")?));
    if url.is_empty() == alias_for.is_empty() {
        return Err(AdminError::Usage("an emoji requires exactly one of url and alias_for".to_owned()));
    }
    let item = ItemRow { what: Some(What::Emoji(Emoji { url, alias_for })), ..ItemRow::default() };
    let verb = Operation::Keep { id: name.clone(), item, when: PutCondition::Absent };
    to_admin_result(
        admin.context.execute(Context::workspace(&workspace), Command::system("", verb)).await,
        &name,
    )
}

/// Removes an emoji.
pub(super) async fn remove(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (workspace, name) = (admin.workspace().await?, name(admin)?);
    let verb = Operation::Drop { kind: ItemKind::Emoji, id: name.clone() };
    to_admin_result(
        admin.context.execute(Context::workspace(&workspace), Command::system("", verb)).await,
        &name,
    )
}

fn to_admin_result<T>(result: Result<T, Refusal>, name: &str) -> Result<Value, AdminError> {
    match result {
        Ok(_) => Ok(json!({ "id": name })),
        Err(Refusal::Named("item_exists")) => Err(Refusal::Named("name_taken").into()),
        Err(Refusal::Named("item_not_found")) => {
            Err(AdminError::NotFound { kind: "emoji", name: name.to_owned() })
        }
        Err(refusal) => Err(refusal.into()),
    }
}

/// Returns the emoji's name as reactions use it: lower case, without colons.
fn name(admin: &AdminRequest<'_>) -> Result<String, AdminError> {
    let name = names::compose(admin.required("name")?.trim_matches(':'));
    match names::is_plain(&name, "_+-'") {
        true => Ok(name),
        false => Err(AdminError::Usage(
            "an emoji name may contain only lower-case letters, digits and _+-'".to_owned(),
        )),
    }
}
