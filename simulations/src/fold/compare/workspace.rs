//! Compares a workspace's views: its own row, its users and its conversations.

use super::items::items;
use super::row::{maps, same};
use super::{read, read_all_pages};
use crate::fold::losses::Losses;
use crate::fold::{ConversationEntry, WorkspaceFold};
use actors_store::{LogId, Store};
use proto::id::{ChannelId, ConversationId, WorkspaceId};
use proto::v1::ConversationRow;
use std::collections::BTreeMap;

/// Page size, small enough to exercise pagination.
const PAGE_ROWS: usize = 7;

/// Returns the fields of a conversation's row that the workspace log determines.
fn creation_fields(kind: i32, creator: &str, created_us: u64) -> (i32, String, u64) {
    (kind, creator.to_owned(), created_us)
}

/// Compares the workspace's row, its users, and the existence, creator and creation time of its conversations. A
/// conversation may still have an earlier name, because a rename reaches its log as a follow-up.
pub async fn workspace_views(
    store: &dyn Store,
    workspace: &WorkspaceId,
    fold: &WorkspaceFold,
) -> Result<(), String> {
    workspace_views_after(store, workspace, fold, &Losses::default()).await
}

/// Like [`workspace_views`], after failovers that have cut each log on its own.
pub(crate) async fn workspace_views_after(
    store: &dyn Store,
    workspace: &WorkspaceId,
    fold: &WorkspaceFold,
    losses: &Losses,
) -> Result<(), String> {
    let found = read("workspaces", store.workspaces().await)?;
    let found = found.into_iter().find(|(id, _)| id == workspace).map(|(_, row)| row);
    same(|| format!("workspace {workspace}"), &found, &fold.workspace)?;

    let view = format!("users of {workspace}");
    let users = read_all_pages(&view, |after| store.users(workspace, after, PAGE_ROWS)).await?;
    maps(&view, &users, &fold.users)?;
    for user in fold.users.keys() {
        let found = read(&view, store.user(workspace, user).await)?;
        same(|| format!("{view}, point read of {user}"), &found.as_ref(), &fold.users.get(user))?;
    }

    let view = format!("conversations of {workspace}");
    let mut rows = conversations(store, workspace).await?;
    let log = LogId::new(workspace.clone(), ChannelId::Workspace(workspace.clone()));
    let head = read(&format!("the head of {}", log.channel), store.head(&log).await)?;
    // A conversation's own log may have arrived and written its row. A recovery then only reports the lost creation.
    if losses.is_cut(&log) {
        rows.retain(|channel, _| {
            fold.conversations.contains_key(channel) || !losses.lacks_creation(workspace, channel)
        });
    }
    let actual =
        rows.iter().map(|(channel, row)| (channel, creation_fields(row.kind, &row.creator, row.created_us)));
    let expected = fold.conversations.iter();
    let expected = expected.map(|(channel, named)| {
        // A deletion blanks the event that has made a channel private.
        let kind = rows.get(channel).filter(|row| row.deleted).map_or(named.kind.into(), |row| row.kind);
        (channel, creation_fields(kind, &named.creator, named.created_us))
    });
    maps(&view, &actual.collect(), &expected.collect())?;

    let followed = head.map_or(0, |(_, head)| head.followed);
    for (channel, row, named) in both(&rows, fold) {
        let may = named.names_after(followed).any(|name| name == row.name);
        let expected = if may { &row.name } else { named.name() };
        same(|| format!("{view}, the name of {channel}"), &row.name.as_str(), &expected)?;
        let found = read(&view, store.conversation(workspace, channel).await)?;
        same(|| format!("{view}, point read of {channel}"), &found.as_ref(), &Some(row))?;
    }
    items(store, &log, &fold.items).await
}

/// Checks that every conversation has its latest name from the workspace log. Holds once all follow-ups are done.
pub async fn names(store: &dyn Store, workspace: &WorkspaceId, fold: &WorkspaceFold) -> Result<(), String> {
    let rows = conversations(store, workspace).await?;
    for (channel, row, named) in both(&rows, fold) {
        let view = || format!("conversations of {workspace}, the name of {channel}");
        same(view, &row.name.as_str(), &named.name())?;
    }
    Ok(())
}

async fn conversations(
    store: &dyn Store,
    workspace: &WorkspaceId,
) -> Result<BTreeMap<ConversationId, ConversationRow>, String> {
    let view = format!("conversations of {workspace}");
    read_all_pages(&view, |after| store.conversations(workspace, after, PAGE_ROWS)).await
}

fn both<'a>(
    rows: &'a BTreeMap<ConversationId, ConversationRow>,
    fold: &'a WorkspaceFold,
) -> impl Iterator<Item = (&'a ConversationId, &'a ConversationRow, &'a ConversationEntry)> {
    rows.iter().filter_map(|(channel, row)| Some((channel, row, fold.conversations.get(channel)?)))
}
