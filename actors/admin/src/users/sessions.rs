//! The commands that list browser sessions and end one of them.

use crate::manager::{Changed, Manager};
use crate::page::{self, Page};
use crate::{AdminError, arguments, define_commands, find};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_store::READ_ROWS_MAX;
use proto::id::UserId;
use proto::v1::ItemKind;
use proto::v1::item_row::What;
use serde::Serialize;

/// A session's item has this prefix and the hash of its token as its id.
pub(super) const ITEM_PREFIX: &str = "session:";
/// A session's id is the number in the first digits of that hash. JavaScript holds 52 bits exactly.
const ID_DIGITS: usize = 13;
/// Number of users whose sessions are in one page.
const USERS_PER_PAGE: usize = 50;

define_commands! {
    pub(crate) const COMMANDS for Context;

    List {
        verb: "session.list",
        words: "user sessions",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Manager),
        output: Page<Listed>,
    }
    End {
        verb: "session.end",
        words: "user end-session",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
}

arguments! {
    /// List the browser sessions in a workspace.
    struct List {
        ..workspace,
        /// List only the sessions of this user (name or id).
        #[arg(long)]
        user: Option<String>,
        ..after,
    }

    /// End one browser session, and print its user's id.
    struct End {
        /// The session's id, from `user sessions`.
        session: u64,
        /// The user whose session it must be.
        #[arg(skip)]
        user: Option<String>,
        ..workspace,
    }
}

#[derive(Serialize)]
struct Listed {
    id: u64,
    user: String,
    created: u64,
    user_agent: String,
}

impl List {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Listed>, AdminError> {
        if let Some(name) = &self.user {
            let user = find::user(manager.context, &manager.workspace, name).await?;
            return Ok(Page::whole("sessions", of_user(manager, &user).await?));
        }
        let page =
            manager.context.store.users(&manager.workspace, page::after(self.after)?, USERS_PER_PAGE).await?;
        let mut rows = Vec::new();
        for (user, _) in &page.rows {
            rows.extend(of_user(manager, user).await?);
        }
        Ok(Page::new("sessions", rows, &page))
    }
}

async fn of_user(manager: &Manager<'_>, user: &UserId) -> Result<Vec<Listed>, AdminError> {
    let context = manager.context;
    let log = Context::user(&manager.workspace, user);
    let mut rows = Vec::new();
    let page =
        context.store.items(&log, ItemKind::Credential, Some(ITEM_PREFIX.to_owned()), READ_ROWS_MAX).await?;
    for (name, row) in page.rows {
        if let (Some(hash), Some(What::Credential(session))) = (name.strip_prefix(ITEM_PREFIX), row.what)
            && let Ok(id) = u64::from_str_radix(hash.get(..ID_DIGITS).unwrap_or_default(), 16)
            && session.until_us > context.host.now_us()
            && context.store.token(hash).await?.is_some_and(|token| !token.revoked)
        {
            let created = row.created_us / 1_000_000;
            rows.push(Listed { id, user: user.to_string(), created, user_agent: session.user_agent });
        }
    }
    Ok(rows)
}

impl End {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let digits = format!("{:0ID_DIGITS$x}", self.session);
        let not_found = || AdminError::NotFound { kind: "session", name: self.session.to_string() };
        let first = manager.context.store.tokens(Some(digits.clone()), 1).await?.rows.pop();
        let own = first
            .filter(|(hash, row)| hash.starts_with(&digits) && row.workspace == manager.workspace.as_str());
        let (hash, row) = own.ok_or_else(not_found)?;
        let user = manager.user(&row.user).await?;
        if self.user.as_ref().is_some_and(|named| named != user.as_str())
            || !is_session(manager, &user, &hash).await?
        {
            return Err(not_found());
        }
        let revoke = Command::system("", Operation::RevokeToken { hash });
        manager.context.execute(Context::user(&manager.workspace, &user), revoke).await?;
        Ok(Changed { id: user.to_string() })
    }
}

/// Returns whether the token with this hash is one of the user's browser sessions.
pub(crate) async fn is_session(manager: &Manager<'_>, user: &UserId, hash: &str) -> Result<bool, AdminError> {
    let log = Context::user(&manager.workspace, user);
    let id = format!("{ITEM_PREFIX}{hash}");
    Ok(manager.context.store.item(&log, ItemKind::Credential, &id).await?.is_some())
}
