//! Deactivates and reactivates users.
//!
//! While a user is deactivated, the access policy refuses everything that acts for them. Reactivation restores the
//! account and its memberships, but nothing that was issued to it or scheduled by it before.

use crate::roles::change_user;
use actors_context::{Context, items};
use actors_model::access::{Actor, InWorkspace};
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::login::refusal;
use actors_model::workspace_log::profile::{CREDENTIALS_SINCE, DEACTIVATED, LAST_OWNER};
use actors_store::LogId;
use proto::code;
use proto::id::{ChannelId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, KeptFile, Settled};

/// The id of the credential that says where a user's email goes. Deactivation keeps it, because the profile's address,
/// which an administrator can change, would otherwise receive the user's sign-in links.
pub const ADDRESS_ITEM_ID: &str = "email";

/// Deactivates a user and closes their sockets. It can be repeated after a failure. It refuses the last active owner
/// with `last_owner`.
#[cluster::boxed]
pub async fn deactivate(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    set_inactive(context, workspace, None, user, "").await
}

/// Like [`deactivate`], in the name of an administrator, whose right the workspace's log checks.
#[cluster::boxed]
pub async fn deactivate_as(
    context: &Context,
    workspace: &WorkspaceId,
    by: &UserId,
    user: &UserId,
) -> Result<(), Refusal> {
    set_inactive(context, workspace, Some(by), user, "").await
}

/// Like [`deactivate`], but accepts a last owner whose role was never assigned. Operators' scripts lock the first
/// workspace's `admin` in this way.
#[cluster::boxed]
pub async fn deactivate_for_operator(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<(), Refusal> {
    set_inactive(context, workspace, None, user, "unassigned").await
}

async fn set_inactive(
    context: &Context,
    workspace: &WorkspaceId,
    by: Option<&UserId>,
    user: &UserId,
    last_owner: &str,
) -> Result<(), Refusal> {
    change_user(context, workspace, by, user, &[(DEACTIVATED, "true"), (LAST_OWNER, last_owner)]).await?;
    // The user is deactivated now, so no later failure means that nothing was changed.
    withdraw_all(context, workspace, user).await.map(drop).map_err(|_| Refusal::Unknown)
}

/// Reactivates a user, who then needs new tokens or a new sign-in link. It does nothing to an active user.
#[cluster::boxed]
pub async fn reactivate(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    set_active(context, workspace, None, user).await
}

/// Like [`reactivate`], in the name of an administrator, whose right the workspace's log checks.
#[cluster::boxed]
pub async fn reactivate_as(
    context: &Context,
    workspace: &WorkspaceId,
    by: &UserId,
    user: &UserId,
) -> Result<(), Refusal> {
    set_active(context, workspace, Some(by), user).await
}

async fn set_active(
    context: &Context,
    workspace: &WorkspaceId,
    by: Option<&UserId>,
    user: &UserId,
) -> Result<(), Refusal> {
    if !context.store.user(workspace, user).await.map_err(refusal)?.is_some_and(|row| row.deactivated) {
        return Ok(());
    }
    // The deactivation may have been interrupted, imported, or made by a release that withdrew less.
    let since_us = withdraw_all(context, workspace, user).await?.to_string();
    change_user(
        context,
        workspace,
        by,
        user,
        &[(DEACTIVATED, "false"), (CREDENTIALS_SINCE, since_us.as_str())],
    )
    .await
}

/// Cancels the scheduled messages and reminders in a log if its user may not act. A timer calls it before it fires.
#[cluster::boxed]
pub async fn cancel_forbidden_timers(context: &Context, log: &LogId) -> Result<(), Refusal> {
    let ChannelId::User(user) = &log.channel else { return Ok(()) };
    match context.store.user(&log.workspace, user).await.map_err(refusal)? {
        Some(row) if Actor::of(&row).may(InWorkspace::Act).is_err() => {
            // A timer is set before its item is stored. This command changes nothing, and waits for earlier writes.
            let barrier = Operation::Settle { what: Settled::default() };
            context.execute(log.clone(), Command::system("", barrier)).await?;
            cancel_timers(context, log).await
        }
        _ => Ok(()),
    }
}

/// Removes a user's timers, password, sessions, links, OAuth codes and invitations.
///
/// Returns a time after that of all the user's tokens and before that of any later one. It is the time of an event in
/// the log that issues them, so the comparison does not depend on clocks.
async fn withdraw_all(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<Micros, Refusal> {
    let log = Context::user(workspace, user);
    let revoke_all = Command::system("", Operation::RevokeToken { hash: String::new() });
    let revoked_us = context.execute(log.clone(), revoke_all).await?.us;
    cancel_timers(context, &log).await?;
    remove_items(context, &log, ItemKind::Credential, |_| true).await?;
    remove_items(context, &log, ItemKind::Grant, |_| true).await?;
    let is_own = |what: &What| match what {
        What::Credential(invitation) => [&*invitation.inviter, &*invitation.invitee].contains(&user.as_str()),
        _ => false,
    };
    remove_items(context, &Context::workspace(workspace), ItemKind::Credential, is_own).await?;
    revoke_public_links(context, &log, user).await?;
    Ok(revoked_us)
}

/// Cancels the scheduled messages and reminders in a user's log.
#[cluster::boxed]
pub async fn cancel_timers(context: &Context, log: &LogId) -> Result<(), Refusal> {
    remove_items(context, log, ItemKind::Scheduled, |_| true).await?;
    remove_items(context, log, ItemKind::Reminder, |_| true).await
}

async fn revoke_public_links(context: &Context, log: &LogId, owner: &UserId) -> Result<(), Refusal> {
    for (id, what) in items(context, log, ItemKind::File).await? {
        if let What::KeptFile(kept) = what
            && !kept.public.is_empty()
        {
            let private = What::KeptFile(KeptFile { public: String::new(), ..kept });
            // Only a file's owner changes who can access it.
            let keep = Command::by(owner, items::keep(id, private, PutCondition::Present));
            change_item(context, log, keep).await?;
        }
    }
    Ok(())
}

async fn remove_items(
    context: &Context,
    log: &LogId,
    kind: ItemKind,
    is_wanted: impl Fn(&What) -> bool,
) -> Result<(), Refusal> {
    for (id, what) in items(context, log, kind).await? {
        if is_wanted(&what) && (kind, id.as_str()) != (ItemKind::Credential, ADDRESS_ITEM_ID) {
            context.remove_item(log, kind, id).await?;
        }
    }
    Ok(())
}

async fn items(context: &Context, log: &LogId, kind: ItemKind) -> Result<Vec<(String, What)>, Refusal> {
    let rows = context.all_items(log, kind).await.map_err(refusal)?;
    Ok(rows.into_iter().filter_map(|(id, row)| Some((id, row.what?))).collect())
}

/// Changes an item, unless it has been removed since it was read.
async fn change_item(context: &Context, log: &LogId, command: Command) -> Result<(), Refusal> {
    match context.execute(log.clone(), command).await {
        Ok(_) | Err(Refusal::Named(code::ITEM_NOT_FOUND)) => Ok(()),
        Err(refusal) => Err(refusal),
    }
}
