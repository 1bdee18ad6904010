//! The caller of a command that both operators and administrators run. An operator reaches everything in the
//! workspace. An administrator reaches only what the access policy allows, and acts in their own name.

use crate::command::Argument;
use crate::{AdminError, find, usage};
use actors_access::auth::Identity;
use actors_context::{Context, items};
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::item_table::PutCondition;
use actors_store::LogId;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::ItemKind;
use proto::v1::item_row::What;
use serde::Serialize;
use serde_json::Value;

/// Maximum length of a [`Text`], in characters. It is that of a channel's purpose.
const TEXT_CHARS_MAX: usize = 250;

/// An operator or an administrator, in one workspace.
pub(crate) struct Manager<'a> {
    pub(crate) context: &'a Context,
    pub(crate) workspace: WorkspaceId,
    /// `None` for an operator.
    pub(crate) admin: Option<&'a Identity>,
}

impl<'a> Manager<'a> {
    pub(crate) fn of(context: &'a Context, admin: &'a Identity) -> Self {
        Self { context, workspace: admin.login.workspace.clone(), admin: Some(admin) }
    }

    /// Returns the user in whose name changes are made.
    pub(crate) fn sender(&self) -> Option<&UserId> {
        self.admin.map(|admin| &admin.login.user)
    }

    /// Returns the workspace's log.
    pub(crate) fn log(&self) -> LogId {
        Context::workspace(&self.workspace)
    }

    /// Finds a channel that the caller may see.
    pub(crate) async fn channel(&self, name: &str) -> Result<ConversationId, AdminError> {
        match self.admin {
            Some(admin) => find::channel_for(self.context, admin, name).await,
            None => find::channel(self.context, &self.workspace, name).await,
        }
    }

    /// Finds a user whom the caller may manage.
    pub(crate) async fn user(&self, name: &str) -> Result<UserId, AdminError> {
        match self.admin {
            Some(admin) => find::user_for(self.context, admin, name).await,
            None => find::user(self.context, &self.workspace, name).await,
        }
    }

    /// Executes an operation on the workspace's log.
    pub(crate) async fn execute(&self, operation: Operation) -> Result<CommandResult, Refusal> {
        let command = Command { sender: self.sender().cloned(), ..Command::system("", operation) };
        self.context.execute(self.log(), command).await
    }

    /// Stores an item in the workspace's log.
    pub(crate) async fn put(&self, id: &str, what: What, when: PutCondition) -> Result<(), Refusal> {
        self.execute(items::keep(id, what, when)).await.map(drop)
    }

    /// Reads all of the workspace's items of one kind.
    pub(crate) async fn items(&self, kind: ItemKind) -> Result<Vec<(String, What)>, AdminError> {
        let log = self.log();
        let rows = self.context.all_items(&log, kind).await?;
        Ok(rows.into_iter().filter_map(|(id, row)| Some((id, row.what?))).collect())
    }
}

/// The result of a command that changes one object.
#[derive(Serialize)]
pub(crate) struct Changed {
    pub(crate) id: String,
}

/// The result of a command that creates a user or a channel.
#[derive(Serialize)]
pub(crate) struct Created {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) workspace: String,
}

/// An argument with free text, which may be empty in order to clear a field. The audit log does not store it.
#[derive(Debug, Clone)]
pub(crate) struct Text(pub(crate) String);

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl Argument for Text {
    const IS_PLAIN: bool = false;
    fn read(name: &str, value: &Value) -> Result<Self, AdminError> {
        let text = value.as_str().filter(|text| text.chars().count() <= TEXT_CHARS_MAX);
        let invalid =
            || AdminError::Usage(format!("{name} must be a text of at most {TEXT_CHARS_MAX} characters"));
        text.map(|text| Self(text.to_owned())).ok_or_else(invalid)
    }
    fn write(&self) -> Value {
        self.0.as_str().into()
    }
}

/// Checks that an optional argument is one of these words.
pub(crate) fn one_of(name: &str, given: Option<&str>, words: &[&str]) -> Result<(), AdminError> {
    match given.filter(|given| !words.contains(given)) {
        Some(other) => usage(format!("{name} must be one of {}, not {other:?}", words.join(", "))),
        None => Ok(()),
    }
}
