//! Finds and creates the accounts that a provider or a directory describes.

use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::access::{Actor, InWorkspace};
use actors_model::command::{Command, Operation};
use actors_model::names;
use actors_model::workspace_log::profile;
use actors_slack::failure::Failure;
use actors_store::StoreError;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::UserRow;

/// Maximum length of a derived handle before its number, in characters.
const HANDLE_CHARS_MAX: usize = 64;
/// Maximum length of an email address, in bytes.
const ADDRESS_BYTES_MAX: usize = 254;
/// Maximum number of handles that are tried while concurrent requests take them.
const HANDLE_ATTEMPTS_MAX: usize = 8;

/// A workspace and one of its users.
pub(crate) type Person<'a> = (&'a WorkspaceId, &'a UserId);

pub(crate) fn is_person(row: &UserRow) -> bool {
    !row.bot && !row.erased
}

pub(crate) fn may_sign_in(row: &UserRow) -> bool {
    Actor::of(row).may(InWorkspace::SignIn).is_ok()
}

pub(crate) fn is_owner(row: &UserRow) -> bool {
    may_sign_in(row) && Actor::of(row).may(InWorkspace::Own).is_ok()
}

pub(crate) fn is_address(text: &str) -> bool {
    let is_special = |c: char| c.is_control() || c.is_whitespace() || "@<>,;\"".contains(c);
    let is_plain = |part: &str| !part.is_empty() && !part.contains(is_special);
    text.len() <= ADDRESS_BYTES_MAX
        && text.split_once('@').is_some_and(|(name, domain)| is_plain(name) && is_plain(domain))
}

/// Returns the people who may sign in.
pub(crate) async fn active(
    context: &Context,
    workspace: &WorkspaceId,
) -> Result<Vec<(UserId, UserRow)>, StoreError> {
    let mut all = context.all_users(workspace).await?;
    all.retain(|(_, row)| may_sign_in(row));
    Ok(all)
}

pub(crate) async fn owners(context: &Context, workspace: &WorkspaceId) -> Result<Vec<UserId>, StoreError> {
    Ok(active(context, workspace)
        .await?
        .into_iter()
        .filter(|(_, row)| is_owner(row))
        .map(|(id, _)| id)
        .collect())
}

/// Returns the user whose profile has this address.
pub(crate) async fn by_address(
    context: &Context,
    workspace: &WorkspaceId,
    address: &str,
) -> Result<Option<UserId>, StoreError> {
    if address.is_empty() {
        return Ok(None);
    }
    let snapshot = edge_cache::current(context, workspace).await?;
    Ok(snapshot.read(|directory| directory.users_by_email(address).first().map(|user| user.0.clone())))
}

/// Returns the user who has this handle.
pub(crate) async fn by_handle(
    context: &Context,
    workspace: &WorkspaceId,
    handle: &str,
) -> Result<Option<UserId>, StoreError> {
    let snapshot = edge_cache::current(context, workspace).await?;
    Ok(snapshot.read(|directory| directory.users_by_handle(handle).first().map(|user| user.0.clone())))
}

pub(crate) fn new_id(context: &Context) -> UserId {
    UserId::parse(&context.mint('U')).expect("a generated id is valid")
}

/// Derives a free handle from a name or an address.
pub(crate) fn handle(name: &str, is_free: impl Fn(&str) -> bool) -> String {
    let plain = names::replace_specials(&names::fold(name.split('@').next().unwrap_or(name)), ".-_");
    let words: Vec<&str> = plain.split('-').filter(|word| !word.is_empty()).collect();
    let base: String = words.join("-").chars().take(HANDLE_CHARS_MAX).collect();
    let base = if base.contains(char::is_alphanumeric) { base.as_str() } else { "unnamed" };
    let mut candidates =
        std::iter::once(base.to_owned()).chain((2..u32::MAX).map(|number| format!("{base}{number}")));
    candidates.find(|handle| profile::is_valid_real_name(handle) && is_free(handle)).unwrap_or_default()
}

/// Adds a member, who joins the default channel. It can be repeated with the same id.
pub(crate) async fn add(
    context: &Context,
    (workspace, user): Person<'_>,
    user_name: &str,
    real_name: &str,
    email: &str,
) -> Result<(), Failure> {
    let real_name =
        Some(real_name.trim()).filter(|name| !name.is_empty() && profile::is_valid_real_name(name));

    for _ in 0..HANDLE_ATTEMPTS_MAX {
        let snapshot = edge_cache::current(context, workspace).await?;
        let name =
            snapshot.read(|directory| handle(user_name, |name| directory.users_by_handle(name).is_empty()));
        let real_name = real_name.unwrap_or(&name).to_owned();
        let email = email.to_owned();
        let add = Operation::AddUser {
            user: user.clone(),
            name,
            real_name,
            email,
            bot_id: String::new(),
            admin: false,
        };

        match context.execute(Context::workspace(workspace), Command::system("", add)).await {
            Ok(_) => return actors_accounts::join_default_channel(context, workspace, user).await,
            Err(Refusal::Named(code::NAME_TAKEN)) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    Err(Refusal::Busy { retry_after_ms: 0 }.into())
}
