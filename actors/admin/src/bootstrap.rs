//! Creates the initial workspace in an empty store.

use crate::channels::create_channel;
use crate::users::{NewUser, create_user};
use crate::workspaces::create_workspace;
use crate::{AdminError, find, regions};
use actors_context::Context;
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use proto::code;
use proto::id::{Spread, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::TokenKind;
use xxhash_rust::xxh3::xxh3_64;

/// The names of the first workspace and of its administrator.
pub(crate) const NAME: &str = "demo";
pub(crate) const ADMIN: &str = "admin";
/// A fixed seed for the workspace id. Nodes that start together on an empty store therefore create the same workspace,
/// whose log serializes the remaining steps.
const WORKSPACE_ID_SEED: u64 = 0x7761_6767_6c65;
/// Channels of the first workspace.
const CHANNELS: [&str; 2] = ["general", "random"];

/// The created workspace and a one-time sign-in ticket for its administrator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bootstrap {
    /// The workspace `demo`.
    pub workspace: WorkspaceId,
    /// Its user `admin`.
    pub admin: UserId,
    /// A connect ticket, single-use and short-lived like any other.
    pub sign_in_ticket: Option<String>,
}

/// Returns the id of the first workspace. Storing regions that start apart must not create two under one id.
fn first_id(context: &Context) -> WorkspaceId {
    let offset = regions::directory(context).map_or(0, |all| xxh3_64(all.region().as_str().as_bytes()));
    WorkspaceId::new(WORKSPACE_ID_SEED ^ offset, Spread::Blocks(0))
}

/// Creates workspace `demo` with user `admin` and channels `general` and `random`, unless the store already has a
/// workspace. An interrupted bootstrap is completed at the next start.
#[cluster::boxed]
pub async fn bootstrap(context: &Context) -> Result<Option<Bootstrap>, AdminError> {
    // What was deleted must not be created again.
    let store = actors_store::live::with_deleted(&*context.store);
    let workspace = match &store.workspace_page(None, 2).await?.rows[..] {
        [] if regions::is_in_use(context, NAME).await? => return Ok(None),
        [] => create_workspace(context, NAME, NAME.to_owned(), first_id(context)).await?,
        [(id, _)] if context.router.require_home(id).await.is_err() => return Ok(None),
        [(id, row)] if row.name == NAME => id.clone(),
        _ => return Ok(None),
    };
    let conversations = store.conversations(&workspace, None, CHANNELS.len()).await?;
    if conversations.rows.len() >= CHANNELS.len() {
        return Ok(None);
    }

    let user = NewUser { name: ADMIN.to_owned(), email: String::new(), bot: false, admin: true };
    let admin = match create_user(context, &workspace, &user).await {
        Err(AdminError::Refused(Refusal::Named(code::NAME_TAKEN))) => {
            find::user(context, &workspace, ADMIN).await?
        }
        made => made?,
    };
    for name in CHANNELS {
        match create_channel(context, &workspace, name, false, Some(&admin)).await {
            Err(AdminError::Refused(Refusal::Named(code::NAME_TAKEN))) => {}
            made => drop(made?),
        }
    }

    let login = Login {
        workspace: workspace.clone(),
        user: admin.clone(),
        token_hash: String::new(),
        scopes: Scopes::default_for(TokenKind::User),
        bot_id: String::new(),
        app_id: String::new(),
        batches_presence: false,
        is_guest: false,
    };
    let sign_in_ticket = context.tickets.issue(login);
    Ok(Some(Bootstrap { workspace, admin, sign_in_ticket }))
}
