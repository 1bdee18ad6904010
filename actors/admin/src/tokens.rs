//! The commands that create, revoke and list tokens, and that create incoming webhooks. The store holds no secrets.

use crate::command::{Command, Definition, Effect, Right, Secret, define};
use crate::page::{PAGE_ROWS, Page};
use crate::{AdminError, arguments, find};
use actors_access::auth;
use actors_api::provision::{create_webhook, issue_token};
use actors_context::Context;
use actors_model::access::may_use_credential;
use actors_model::command::{Command as LogCommand, Operation};
use actors_model::scopes::Scopes;
use proto::id::{UserId, WorkspaceId};
use proto::v1::TokenKind;
use serde::Serialize;

/// A token's id is this prefix and the first digits of its hash. It cannot be used to authenticate.
const TOKEN_ID_PREFIX: &str = "id-";
const TOKEN_ID_DIGITS: usize = 16;
const NEEDS_BOT: &str = "requires a bot user; create one with `user create --bot`";

pub(crate) const COMMANDS: &[Definition<Context>] =
    &[define::<Create>(), define::<Revoke>(), define::<List>(), define::<CreateWebhook>()];

arguments! {
    /// Create a token and print it.
    struct Create {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// User name or id.
        #[arg(long)]
        user: String,
        /// Token kind. Defaults to `bot` for bots and `user` for people.
        #[arg(long, value_parser = ["user", "bot", "app"], ignore_case = true)]
        kind: Option<String>,
        /// Comma-separated scopes. Defaults to all scopes allowed for the token kind.
        #[arg(long, value_delimiter = ',', value_name = "S,...")]
        scope: Vec<String>,
    }
}

impl Command for Create {
    const VERB: &'static str = "token.create";
    const WORDS: &'static str = "token create";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Created;

    async fn run(self, context: &Context) -> Result<Created, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        let usage = |why: String| Err(AdminError::Usage(why));
        if row.deactivated {
            return usage(format!("{:?} is deactivated; run `user reactivate` first", row.name));
        }
        let kind = match self.kind.unwrap_or_default().to_ascii_lowercase().as_str() {
            "" | "bot" if row.bot => TokenKind::Bot,
            "" | "user" => TokenKind::User,
            "bot" => return usage(format!("a bot token {NEEDS_BOT}")),
            "app" => TokenKind::App,
            other => return usage(format!("kind must be user, bot or app, not {other:?}")),
        };
        let scope = if self.scope.is_empty() { Scopes::default_for(kind).to_vec() } else { self.scope };
        let token = issue_token(context, &workspace, &user, kind, scope.clone()).await?;
        Ok(Created { token, user: user.to_string(), workspace: workspace.to_string(), scope })
    }
}

#[derive(Serialize)]
struct Created {
    token: String,
    user: String,
    workspace: String,
    scope: Vec<String>,
}

arguments! {
    /// Revoke a token and close the sessions opened with it.
    struct Revoke {
        /// The token, or its id from `token list`.
        token: Secret,
    }
}

impl Command for Revoke {
    const VERB: &'static str = "token.revoke";
    const WORDS: &'static str = "token revoke";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Revoked;

    async fn run(self, context: &Context) -> Result<Revoked, AdminError> {
        let token = self.token.expose();
        let hash = hash_of_id(context, token).await?.unwrap_or_else(|| auth::hash(token));
        let not_found = || AdminError::NotFound { kind: "token", name: "<redacted>".to_owned() };
        let row = context.store.token(&hash).await?.ok_or_else(not_found)?;
        let (Ok(workspace), Ok(user)) = (WorkspaceId::parse(&row.workspace), UserId::parse(&row.user)) else {
            return Err(not_found());
        };
        if !row.revoked {
            let command = LogCommand::system("", Operation::RevokeToken { hash });
            context.execute(Context::user(&workspace, &user), command).await?;
        }
        Ok(Revoked { id: user.to_string(), revoked: true })
    }
}

#[derive(Serialize)]
struct Revoked {
    /// The token's user.
    id: String,
    revoked: bool,
}

arguments! {
    /// List a workspace's tokens, without their secrets.
    struct List {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// List only the tokens of this user (name or id).
        #[arg(long)]
        user: Option<String>,
        /// The `next` of the previous page.
        #[arg(skip)]
        after: Option<String>,
    }
}

impl Command for List {
    const VERB: &'static str = "token.list";
    const WORDS: &'static str = "token list";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Page<Listed>;

    async fn run(self, context: &Context) -> Result<Page<Listed>, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let only = match &self.user {
            Some(name) => Some(find::user(context, &workspace, name).await?),
            None => None,
        };
        let (page, mut rows) = (context.store.tokens(self.after, PAGE_ROWS).await?, Vec::new());
        for (hash, row) in page.rows.iter().filter(|(_, row)| row.workspace == workspace.as_str()) {
            let Ok(user) = UserId::parse(&row.user) else { continue };
            if only.as_ref().is_some_and(|only| *only != user) {
                continue;
            }
            let scopes = match Scopes::of(row.kind(), row.scopes.clone()) {
                Scopes::Default(_) => "default".to_owned(),
                named => named.joined(),
            };
            let kind = match row.kind() {
                TokenKind::Bot => "bot",
                TokenKind::App => "app",
                _ => "user",
            };
            let owner = context.store.user(&workspace, &user).await?.unwrap_or_default();
            let revoked = row.revoked || may_use_credential(&owner, row.created_us).is_err();
            let (id, user, created) = (token_id(hash), user.to_string(), row.created_us / 1_000_000);
            rows.push(Listed { id, name: owner.name, user, kind, scopes, created, revoked });
        }
        Ok(Page::new("tokens", rows, &page))
    }
}

#[derive(Serialize)]
struct Listed {
    id: String,
    name: String,
    user: String,
    kind: &'static str,
    scopes: String,
    created: u64,
    revoked: bool,
}

arguments! {
    /// Create an incoming webhook and print its URL. Keep the URL secret.
    struct CreateWebhook {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Channel name or id.
        #[arg(long)]
        channel: String,
        /// Name or id of the bot that posts the messages.
        #[arg(long)]
        user: String,
    }
}

impl Command for CreateWebhook {
    const VERB: &'static str = "webhook.create";
    const WORDS: &'static str = "webhook create";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Webhook;

    async fn run(self, context: &Context) -> Result<Webhook, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        let channel = find::channel(context, &workspace, &self.channel).await?;
        let bot = context.store.user(&workspace, &user).await?.unwrap_or_default().bot_id;
        if bot.is_empty() {
            return Err(AdminError::Usage(format!("a webhook {NEEDS_BOT}")));
        }
        let (url, token) = create_webhook(context, &workspace, &channel, (&user, &bot)).await?;
        Ok(Webhook { url, token, channel: channel.to_string(), user: user.to_string() })
    }
}

#[derive(Serialize)]
struct Webhook {
    url: String,
    token: String,
    channel: String,
    user: String,
}

/// Returns the id of the token with this hash.
pub(crate) fn token_id(hash: &str) -> String {
    format!("{TOKEN_ID_PREFIX}{}", hash.get(..TOKEN_ID_DIGITS).unwrap_or(hash))
}

/// Returns a token's hash if this text is its id.
async fn hash_of_id(context: &Context, id: &str) -> Result<Option<String>, AdminError> {
    let digits = id.strip_prefix(TOKEN_ID_PREFIX).filter(|digits| digits.len() == TOKEN_ID_DIGITS);
    let Some(digits) = digits else { return Ok(None) };
    let page = context.store.tokens(Some(digits.to_owned()), 1).await?;
    Ok(page.rows.into_iter().map(|(hash, _)| hash).find(|hash| hash.starts_with(digits)))
}
