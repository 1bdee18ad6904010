//! Implements `waggle admin`: managing workspaces, users, tokens, channels and apps, and importing and exporting
//! archives. It runs the same commands as clients do, with system authority. Arguments accept either names or ids.

mod app;
mod archive;
pub mod audit;
pub mod bootstrap;
mod emoji;
mod find;
mod limits;
mod list;
mod retention;
mod show;
pub mod sign_in;
pub(crate) mod webhook;
mod write_behind;

use actors_access::{auth, deactivation};
use actors_api::provision::{invite, issue_token};
use actors_channel::channel::load;
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_conversations::create_conversation::NewConversation;
use actors_model::command::{Command, Operation};
use actors_model::login::refusal;
use actors_model::scopes::Scopes;
use actors_model::workspace_log::profile::GUEST;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
pub use archive::convert_archive_message;
pub use bootstrap::{Bootstrap, bootstrap};
use cluster::ownership::slots::BLOCKS;

use proto::id::{ChannelId, ConversationId, Spread, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{ConversationKind, TokenKind};
use serde_json::{Value, json};

/// The reason an admin command failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// The admin command does not exist.
    #[error("there is no admin verb {0:?}")]
    UnknownVerb(String),
    /// An argument is missing or invalid. Nothing was changed.
    #[error("{0}")]
    Usage(String),
    /// A name or id was not found. Nothing was changed.
    #[error("there is no {kind} {name:?}")]
    NotFound {
        /// The kind of object, such as workspace, user, channel or token.
        kind: &'static str,
        /// The name or id as given.
        name: String,
    },
    /// No node has a trace of the message.
    #[error(
        "no node has a trace of {0:?}: each node keeps only its latest spans (actors.trace_spans_max), \
         and none from before its start"
    )]
    Forgotten(String),
    /// The responsible log refused the command. The refusal describes the effect on state.
    #[error("refused: {0}")]
    Refused(#[from] Refusal),
}

impl From<StoreError> for AdminError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Unknown(_) => Self::Refused(Refusal::Unknown),
            error => Self::Refused(refusal(error)),
        }
    }
}

/// Maximum length of a name or scope, in characters.
const ARGUMENT_CHARS_MAX: usize = 200;

/// Runs an admin command. The result has an `id` or `token` field for one-word output, along with further details.
pub async fn run(context: &Context, verb: &str, args: &Value) -> Result<Value, AdminError> {
    let admin = AdminRequest { context, args };
    match verb {
        "workspace.create" => admin.create_workspace().await,
        "workspace.list" => admin.list_workspaces().await,
        "write_behind.show" => write_behind::show(&admin).await,
        "write_behind.set" => write_behind::set(&admin).await,
        "limits.show" => limits::show(&admin).await,
        "limits.set" => limits::set(&admin).await,
        "retention.show" => retention::show(&admin).await,
        "retention.set" => retention::set(&admin).await,
        "user.create" => admin.create_user().await,
        "token.create" => admin.create_token().await,
        "token.revoke" => admin.revoke_token().await,
        "channel.create" => admin.create_channel().await,
        "channel.join" => admin.join_channel().await,
        "user.list" => list::users(&admin).await,
        "channel.list" => list::channels(&admin).await,
        "token.list" => list::tokens(&admin).await,
        "user.link" => Box::pin(sign_in::link(&admin)).await,
        "user.deactivate" => admin.deactivate_user(true).await,
        "user.reactivate" => admin.deactivate_user(false).await,
        "app.create" => Box::pin(app::create(&admin)).await,
        "app.change" => Box::pin(app::change(&admin)).await,
        "app.install" => Box::pin(app::install(&admin)).await,
        "workspace.show" => Box::pin(show::workspace(&admin)).await,
        "channel.show" => Box::pin(show::channel(&admin)).await,
        "user.show" => Box::pin(show::user(&admin)).await,
        "console.revoke" => Box::pin(audit::console::revoke(&admin)).await,
        "audit.list" => audit::list(&admin).await,
        "app.list" => app::list(&admin).await,
        "webhook.create" => webhook::create(&admin).await,
        "emoji.add" => emoji::add(&admin).await,
        "emoji.remove" => emoji::remove(&admin).await,
        "store.stat" => admin.store_stat().await,
        other => match archive::run(&admin, other).await {
            Some(result) => result,
            None => Err(AdminError::UnknownVerb(other.to_owned())),
        },
    }
}

/// Resolves the arguments to a workspace and a log: a conversation, a user log (`user:U…`) or the workspace log.
pub async fn log_of(context: &Context, args: &Value) -> Result<(WorkspaceId, LogId), AdminError> {
    let admin = AdminRequest { context, args };
    let workspace = match (admin.optional("workspace")?.as_str(), &context.store.workspaces().await?[..]) {
        ("", [(only, _)]) => only.clone(),
        _ => admin.workspace().await?,
    };
    let name = admin.required("channel")?;
    if let Ok(own @ (ChannelId::User(_) | ChannelId::Workspace(_))) = ChannelId::parse(&name) {
        return Ok((workspace.clone(), LogId::new(workspace, own)));
    }
    let channel = find::channel(context, &workspace, &name).await?;
    Ok((workspace.clone(), Context::conversation(&workspace, &channel)))
}

struct AdminRequest<'a> {
    context: &'a Context,
    args: &'a Value,
}

impl AdminRequest<'_> {
    async fn create_workspace(&self) -> Result<Value, AdminError> {
        let name = self.required("name")?;
        let all = self.context.store.workspaces().await?;
        if all.iter().any(|(_, row)| row.name == name) {
            return Err(Refusal::Named("name_taken").into());
        }
        let id = WorkspaceId::new(self.context.host.entropy().next_u64(), self.spread()?);
        let id = create_workspace(self.context, &name, id).await?;
        Ok(json!({ "id": id.as_str(), "name": name }))
    }

    /// Parses the workspace's placement: the number of slot blocks to spread over, or one specific block.
    fn spread(&self) -> Result<Spread, AdminError> {
        let number = |name: &str| match &self.args[name] {
            Value::Null => Ok(None),
            value => match value.as_u64().and_then(|number| u16::try_from(number).ok()) {
                Some(number) if number <= BLOCKS => Ok(Some(number)),
                _ => Err(AdminError::Usage(format!("{name} must be a number up to {BLOCKS}"))),
            },
        };
        match (number("spread")?, number("block")?) {
            (None, None) => Ok(Spread::Blocks(0)),
            (Some(span), None) if span.is_power_of_two() => Ok(Spread::Blocks(span.ilog2() as u8)),
            (None, Some(block)) if block < BLOCKS => Ok(Spread::Block(block as u8)),
            (None, Some(_)) => Err(AdminError::Usage("block must be between 0 and 255".into())),
            (Some(_), None) => {
                Err(AdminError::Usage("spread must be a power of two between 1 and 256".into()))
            }
            (Some(_), Some(_)) => Err(AdminError::Usage("spread and block cannot be used together".into())),
        }
    }

    async fn list_workspaces(&self) -> Result<Value, AdminError> {
        let all = self.context.store.workspaces().await?;
        let shown = |(id, row): &(WorkspaceId, proto::v1::WorkspaceRow)| -> Value {
            json!({ "id": id.as_str(), "name": row.name, "domain": row.domain })
        };
        Ok(json!({ "workspaces": all.iter().map(shown).collect::<Vec<_>>() }))
    }

    async fn create_user(&self) -> Result<Value, AdminError> {
        let workspace = self.workspace().await?;
        let user = NewUser {
            name: self.required("name")?,
            email: self.optional("email")?,
            bot: self.flag("bot")?,
            admin: self.flag("admin")?,
        };
        let id = create_user(self.context, &workspace, &user).await?;
        if self.flag("guest")? {
            let fields = vec![(GUEST.to_owned(), "true".to_owned())];
            let change = Command::system("", Operation::ChangeUser { user: id.clone(), fields });
            self.context.execute(Context::workspace(&workspace), change).await?;
        }
        Ok(json!({ "id": id.as_str(), "name": user.name, "workspace": workspace.as_str() }))
    }

    /// Deactivates or reactivates a user. A deactivated user cannot sign in with any token, but their messages remain.
    async fn deactivate_user(&self, deactivate: bool) -> Result<Value, AdminError> {
        let workspace = self.workspace().await?;
        let user = find::user(self.context, &workspace, &self.required("user")?).await?;
        if deactivate {
            Box::pin(deactivation::deactivate(self.context, &workspace, &user)).await?;
        } else {
            Box::pin(deactivation::reactivate(self.context, &workspace, &user)).await?;
        }
        Ok(json!({ "id": user.as_str(), "deactivated": deactivate }))
    }

    async fn create_token(&self) -> Result<Value, AdminError> {
        let workspace = self.workspace().await?;
        let user = find::user(self.context, &workspace, &self.required("user")?).await?;
        let row = self.context.store.user(&workspace, &user).await?.unwrap_or_default();
        if row.deactivated {
            return Err(AdminError::Usage(format!(
                "{:?} is deactivated; run `user reactivate` first",
                row.name
            )));
        }
        let kind = match self.optional("kind")?.as_str() {
            "" if row.bot => TokenKind::Bot,
            "" | "user" => TokenKind::User,
            "bot" if !row.bot => {
                return Err(AdminError::Usage(
                    "a bot token requires a bot user; create one with `user create --bot`".to_owned(),
                ));
            }
            "bot" => TokenKind::Bot,
            "app" => TokenKind::App,
            other => return Err(AdminError::Usage(format!("kind must be user, bot or app, not {other:?}"))),
        };
        let scopes = self.scopes(kind)?;
        let token = issue_token(self.context, &workspace, &user, kind, scopes.clone()).await?;
        Ok(json!({ "token": token, "user": user.as_str(), "workspace": workspace.as_str(), "scope": scopes }))
    }

    async fn revoke_token(&self) -> Result<Value, AdminError> {
        let hash = auth::hash(&self.required("token")?);
        let hash = list::hash_of_id(self).await?.unwrap_or(hash);
        let not_found = || AdminError::NotFound { kind: "token", name: "<redacted>".to_owned() };
        let row = self.context.store.token(&hash).await?.ok_or_else(not_found)?;
        let (Ok(workspace), Ok(user)) = (WorkspaceId::parse(&row.workspace), UserId::parse(&row.user)) else {
            return Err(not_found());
        };
        if !row.revoked {
            let command = Command::system("", Operation::RevokeToken { hash });
            self.context.execute(Context::user(&workspace, &user), command).await?;
        }
        Ok(json!({ "id": user.as_str(), "revoked": true }))
    }

    async fn create_channel(&self) -> Result<Value, AdminError> {
        let workspace = self.workspace().await?;
        let name = self.required("name")?;
        let private = self.flag("private")?;
        let id = create_channel(self.context, &workspace, &name, private, None).await?;
        Ok(json!({ "id": id.as_str(), "name": name, "workspace": workspace.as_str() }))
    }

    /// Adds the user through a system invitation, which also works for private channels.
    async fn join_channel(&self) -> Result<Value, AdminError> {
        let workspace = self.workspace().await?;
        let user = find::user(self.context, &workspace, &self.required("user")?).await?;
        let channel = find::channel(self.context, &workspace, &self.required("channel")?).await?;
        let joined = invite(self.context, &workspace, &channel, &user).await?;
        Ok(json!({ "id": channel.as_str(), "user": user.as_str(), "joined": joined }))
    }

    async fn store_stat(&self) -> Result<Value, AdminError> {
        let all = self.context.store.workspaces().await?;
        let mut stats = Vec::with_capacity(all.len());
        for (id, row) in all {
            let store = &self.context.store;
            let users = load::all_pages(|after| store.users(&id, after, READ_ROWS_MAX)).await?.len();
            let channels =
                load::all_pages(|after| store.conversations(&id, after, READ_ROWS_MAX)).await?.len();
            stats.push(
                json!({ "id": id.as_str(), "name": row.name, "users": users, "conversations": channels }),
            );
        }
        Ok(json!({ "workspaces": stats }))
    }

    async fn workspace(&self) -> Result<WorkspaceId, AdminError> {
        find::workspace(self.context, &self.required("workspace")?).await
    }

    fn required(&self, name: &str) -> Result<String, AdminError> {
        match self.optional(name)? {
            text if text.is_empty() => Err(AdminError::Usage(format!("{name} is missing"))),
            text => Ok(text),
        }
    }
    fn optional(&self, name: &str) -> Result<String, AdminError> {
        match &self.args[name] {
            Value::Null => Ok(String::new()),
            Value::String(text) if text.chars().count() <= ARGUMENT_CHARS_MAX => Ok(text.clone()),
            Value::String(_) => {
                Err(AdminError::Usage(format!("{name} is longer than {ARGUMENT_CHARS_MAX} characters")))
            }
            other => Err(AdminError::Usage(format!("{name} must be a string, not {other}"))),
        }
    }
    fn flag(&self, name: &str) -> Result<bool, AdminError> {
        match &self.args[name] {
            Value::Null => Ok(false),
            Value::Bool(flag) => Ok(*flag),
            other => Err(AdminError::Usage(format!("{name} must be true or false, not {other}"))),
        }
    }
    fn scopes(&self, kind: TokenKind) -> Result<Vec<String>, AdminError> {
        let wrong =
            |what: &Value| AdminError::Usage(format!("scope must be a list of scope names, not {what}"));
        let word = |text: &str| {
            let plain = |b: u8| b.is_ascii_alphanumeric() || b":._-".contains(&b);
            !text.is_empty() && text.len() <= ARGUMENT_CHARS_MAX && text.bytes().all(plain)
        };
        match &self.args["scope"] {
            Value::Null => Ok(Scopes::default_for(kind).to_vec()),
            Value::Array(items) if items.is_empty() => Ok(Scopes::default_for(kind).to_vec()),
            Value::Array(items) => items
                .iter()
                .map(|item| match item.as_str().filter(|text| word(text)) {
                    Some(text) => Ok(text.to_owned()),
                    None => Err(wrong(item)),
                })
                .collect(),
            other => Err(wrong(other)),
        }
    }
}

/// A user to create.
struct NewUser {
    name: String,
    email: String,
    bot: bool,
    admin: bool,
}

async fn create_workspace(context: &Context, name: &str, id: WorkspaceId) -> Result<WorkspaceId, AdminError> {
    let verb = Operation::CreateWorkspace { name: name.to_owned(), domain: domain(name) };
    context.execute(Context::workspace(&id), Command::system("", verb)).await?;
    Ok(id)
}

async fn create_user(
    context: &Context,
    workspace: &WorkspaceId,
    user: &NewUser,
) -> Result<UserId, AdminError> {
    let id = UserId::parse(&context.mint('U')).map_err(|error| AdminError::Usage(error.to_string()))?;
    let bot_id = if user.bot { context.mint('B') } else { String::new() };
    let verb = Operation::AddUser {
        user: id.clone(),
        name: user.name.clone(),
        real_name: user.name.clone(),
        email: user.email.clone(),
        bot_id,
        admin: user.admin,
    };
    context.execute(Context::workspace(workspace), Command::system("", verb)).await?;
    Ok(id)
}

async fn create_channel(
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
    private: bool,
    creator: Option<&UserId>,
) -> Result<ConversationId, AdminError> {
    let kind = if private { ConversationKind::Private } else { ConversationKind::Public };
    let minted = ConversationId::parse(&context.mint(create_conversation::id_prefix(kind)));
    let channel = minted.map_err(|error| AdminError::Usage(error.to_string()))?;
    let members = creator.into_iter().cloned().collect();
    let plan = NewConversation { channel, name: name.to_owned(), kind, members };
    Ok(create_conversation::open(context, workspace, creator, plan).await?.channel)
}

/// Derives a URL-safe domain from a name: lower-case letters, digits and dashes.
fn domain(name: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let domain: String = name.chars().map(plain).collect();
    domain.trim_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domain_is_a_url_safe_form_of_the_name() {
        for (name, expected) in [("Acme Inc.", "acme-inc"), ("demo", "demo"), ("Überall", "berall")] {
            assert_eq!(domain(name), expected, "{name}");
        }
    }
}
