//! The logs that hold the state of notifications.
//!
//! They are user logs of ids that no user has, so no client receives their events. Stores, backups and timers treat
//! them like any other log.

use actors_access::auth;
use actors_context::{Context, items};
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_store::LogId;
use actors_store::system_logs::SystemLog;
use proto::code;
use proto::id::{ChannelId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, Preference};

/// The workspace part of the cluster's log. No workspace has this id, because generated ids are longer.
const CLUSTER: &str = "TNOTIFY";
/// Number of hexadecimal digits of a hash that identify a user or a device.
const HASH_CHARS: usize = 32;

fn named(workspace: &WorkspaceId, suffix: &str) -> LogId {
    SystemLog::NOTIFICATIONS.log(workspace, suffix)
}

/// Returns a hash that has a fixed length and is valid in ids.
pub(super) fn short_hash(text: &str) -> String {
    auth::hash(text)[..HASH_CHARS].to_uppercase()
}

/// Returns the log of a user's queues and devices.
pub fn user_log(workspace: &WorkspaceId, user: &UserId) -> LogId {
    named(workspace, &short_hash(user.as_str()))
}

/// Returns the log of a workspace's listeners.
pub(super) fn listeners(workspace: &WorkspaceId) -> LogId {
    named(workspace, "LISTENERS")
}

/// Returns the log of the consumer's cursors in a workspace.
pub(super) fn cursors(workspace: &WorkspaceId) -> LogId {
    named(workspace, "CURSORS")
}

/// Returns the log of a workspace's thread subscriptions and recent mentions of everyone.
pub(super) fn threads(workspace: &WorkspaceId) -> LogId {
    named(workspace, "THREADS")
}

/// Returns a workspace's logs that hold the settings of all its users.
pub fn shared_logs(workspace: &WorkspaceId) -> [LogId; 2] {
    [listeners(workspace), threads(workspace)]
}

/// Returns whether this is one of these logs.
pub(super) fn is_internal(log: &LogId) -> bool {
    let ChannelId::User(user) = &log.channel else { return false };
    // With any suffix, the id is longer than a generated one.
    SystemLog::of_user(user) == Some(SystemLog::NOTIFICATIONS)
        && user.as_str().len() > 1 + proto::id::ID_RANDOM_CHARS
}

/// Stores an item, unless its condition is that the item is absent and it is not.
pub(super) async fn put(
    context: &Context,
    log: &LogId,
    id: &str,
    what: What,
    when: PutCondition,
) -> Result<(), Refusal> {
    let command = Command::system("", items::keep(id, what, when));
    match Box::pin(context.router.execute(log.clone(), command)).await {
        Ok(_) | Err(Refusal::Named(code::ITEM_EXISTS)) => Ok(()),
        Err(refusal) => Err(refusal),
    }
}

/// Removes an item, if it exists.
pub(super) async fn remove(context: &Context, log: &LogId, kind: ItemKind, id: &str) -> Result<(), Refusal> {
    let command = Command::system("", Operation::Drop { kind, id: id.to_owned() });
    match Box::pin(context.router.execute(log.clone(), command)).await {
        Ok(_) | Err(Refusal::Named(code::ITEM_NOT_FOUND)) => Ok(()),
        Err(refusal) => Err(refusal),
    }
}

/// Stores a named value.
pub(super) async fn set(context: &Context, log: &LogId, id: &str, value: String) -> Result<(), Refusal> {
    put(context, log, id, What::Preference(Preference { value }), PutCondition::Either).await
}

/// Returns a value that all nodes share. The first proposal that is stored becomes the value, and never changes.
#[cluster::boxed]
pub(super) async fn cluster_value(context: &Context, id: &str, proposal: String) -> Result<String, Refusal> {
    let log = named(&WorkspaceId::parse(CLUSTER).expect("the constant is a valid id"), "CLUSTER");
    if let Some(value) = context.value(&log, id).await? {
        return Ok(value);
    }
    put(context, &log, id, What::Preference(Preference { value: proposal }), PutCondition::Absent).await?;
    context.value(&log, id).await?.ok_or(Refusal::Unknown)
}
