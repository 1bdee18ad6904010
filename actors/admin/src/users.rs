//! The commands that create, deactivate, list and describe users and bots.

use crate::channels::kind;
use crate::command::{Command, Definition, Effect, Right, Secret, define};
use crate::page::{self, PAGE_ROWS, Page};
use crate::{AdminError, arguments, find};
use actors_access::deactivation;
use actors_context::Context;
use actors_model::command::{Command as LogCommand, Operation};
use actors_model::workspace_log::profile::GUEST;
use actors_store::{READ_ROWS_MAX, StoreError};
use futures::future::try_join_all;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::UserRow;
use serde::Serialize;

/// Maximum number of a user's conversations in a description.
const CONVERSATIONS_MAX: usize = 50;

pub(crate) const COMMANDS: &[Definition<Context>] =
    &[define::<Create>(), define::<Deactivate>(), define::<Reactivate>(), define::<List>(), define::<Show>()];

arguments! {
    /// Create a user or a bot and print its id.
    struct Create {
        /// The user's handle.
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Create a bot user.
        #[arg(long)]
        bot: bool,
        /// Create a guest, who sees only the channels they are invited to.
        #[arg(long, conflicts_with = "bot")]
        guest: bool,
        /// Email address. Must be unique in the workspace.
        #[arg(long)]
        email: Option<Secret>,
        /// Create an administrator.
        #[arg(skip)]
        admin: Option<bool>,
    }
}

impl Command for Create {
    const VERB: &'static str = "user.create";
    const WORDS: &'static str = "user create";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Created;

    async fn run(self, context: &Context) -> Result<Created, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let email = self.email.map(|email| email.expose().to_owned()).unwrap_or_default();
        let user = NewUser { name: self.name, email, bot: self.bot, admin: self.admin == Some(true) };
        let id = create_user(context, &workspace, &user).await?;
        if self.guest {
            let fields = vec![(GUEST.to_owned(), "true".to_owned())];
            let change = LogCommand::system("", Operation::ChangeUser { user: id.clone(), fields });
            context.execute(Context::workspace(&workspace), change).await?;
        }
        Ok(Created { id: id.to_string(), name: user.name, workspace: workspace.to_string() })
    }
}

#[derive(Serialize)]
struct Created {
    id: String,
    name: String,
    workspace: String,
}

arguments! {
    /// Revoke a user's credentials and cancel their reminders and scheduled messages. Their messages are kept.
    struct Deactivate {
        /// User name or id.
        user: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    }
}

impl Command for Deactivate {
    const VERB: &'static str = "user.deactivate";
    const WORDS: &'static str = "user deactivate";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Standing;

    async fn run(self, context: &Context) -> Result<Standing, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        deactivation::deactivate(context, &workspace, &user).await?;
        Ok(Standing { id: user.to_string(), deactivated: true })
    }
}

arguments! {
    /// Restore a user's account. Old tokens, sessions and the password stay revoked, so issue a new token or link.
    struct Reactivate {
        /// User name or id.
        user: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    }
}

impl Command for Reactivate {
    const VERB: &'static str = "user.reactivate";
    const WORDS: &'static str = "user reactivate";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Standing;

    async fn run(self, context: &Context) -> Result<Standing, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        deactivation::reactivate(context, &workspace, &user).await?;
        Ok(Standing { id: user.to_string(), deactivated: false })
    }
}

#[derive(Serialize)]
struct Standing {
    id: String,
    deactivated: bool,
}

arguments! {
    /// List a workspace's users and bots.
    struct List {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// The `next` of the previous page.
        #[arg(skip)]
        after: Option<String>,
    }
}

impl Command for List {
    const VERB: &'static str = "user.list";
    const WORDS: &'static str = "user list";
    const RIGHT: Right = Right::Observe;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Page<Listed>;

    async fn run(self, context: &Context) -> Result<Page<Listed>, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let page = context.store.users(&workspace, page::after(self.after)?, PAGE_ROWS).await?;
        Ok(Page::new("users", page.rows.iter().map(|(id, row)| Listed::of(id, row.clone())).collect(), &page))
    }
}

#[derive(Serialize)]
struct Listed {
    id: String,
    name: String,
    real_name: String,
    email: String,
    role: &'static str,
    deactivated: bool,
}

impl Listed {
    fn of(id: &UserId, row: UserRow) -> Self {
        let roles = [(row.bot, "bot"), (row.guest, "guest"), (row.admin, "admin")];
        let role = roles.into_iter().find(|(has, _)| *has).map_or("member", |(_, role)| role);
        let UserRow { name, real_name, email, deactivated, .. } = row;
        Self { id: id.to_string(), name, real_name, email, role, deactivated }
    }
}

arguments! {
    /// Describe a user.
    struct Show {
        /// User name or id.
        user: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    }
}

impl Command for Show {
    const VERB: &'static str = "user.show";
    const RIGHT: Right = Right::Inspect;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Shown;

    async fn run(self, context: &Context) -> Result<Shown, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        let head = context
            .store
            .head(&Context::user(&workspace, &user))
            .await?
            .map(|(_, head)| head)
            .unwrap_or_default();
        let (conversations, more_conversations) = conversations(context, &workspace, &user).await?;
        Ok(Shown {
            user: Listed::of(&user, row),
            events: head.tail,
            last_us: head.last_us,
            conversations,
            more_conversations,
        })
    }
}

#[derive(Serialize)]
struct Shown {
    #[serde(flatten)]
    user: Listed,
    events: u64,
    last_us: u64,
    conversations: Vec<Joined>,
    more_conversations: bool,
}

#[derive(Serialize)]
struct Joined {
    id: String,
    name: String,
    kind: &'static str,
}

/// Returns a user's first conversations, and whether there may be more.
async fn conversations(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<(Vec<Joined>, bool), StoreError> {
    let page = context.store.joined(workspace, user, None, READ_ROWS_MAX).await?;
    let mut ids: Vec<ConversationId> =
        page.rows.into_iter().filter(|(_, row)| !row.left).map(|(id, _)| id).collect();
    let more = page.more || ids.len() > CONVERSATIONS_MAX;
    ids.truncate(CONVERSATIONS_MAX);
    let reads: Vec<_> = ids.iter().map(|id| context.store.conversation(workspace, id)).collect();
    let rows = try_join_all(reads).await?;
    let mut listed = Vec::new();
    for (id, row) in ids.iter().zip(rows) {
        let row = row.unwrap_or_default();
        listed.push(Joined { id: id.to_string(), kind: kind(&row), name: row.name });
    }
    Ok((listed, more))
}

/// A user to create.
pub(crate) struct NewUser {
    pub(crate) name: String,
    pub(crate) email: String,
    pub(crate) bot: bool,
    pub(crate) admin: bool,
}

pub(crate) async fn create_user(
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
    context.execute(Context::workspace(workspace), LogCommand::system("", verb)).await?;
    Ok(id)
}
