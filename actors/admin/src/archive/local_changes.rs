//! Finds what people have done to a conversation here, which an import must not undo.
//!
//! The last event alone does not tell. If an administrator removes a member and then imports a newer archive, its
//! messages follow the removal, and the log again ends with an imported event. Old events are dropped, so a search of
//! the log does not tell either. An import therefore records the time of a local event before it adds to the log.

use super::execute_with_retry;
use crate::{AdminError, tokens};
use actors_accounts::{first_channels, invitations};
use actors_context::{Context, Pages, items};
use actors_model::archive::DESTINATION_PREFIX;
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, message_pages};
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ConversationRow, ItemKind, MessageKind, MessageRow};

/// The events of a conversation that were not imported.
#[derive(Default)]
pub(super) struct LocalChanges {
    /// The time of the newest one.
    last_us: Option<Micros>,
    /// Whether nothing has been imported after it.
    pub(super) is_latest: bool,
    /// The log's tail at the time of reading.
    tail: u64,
}

fn item_id(log: &LogId) -> String {
    format!("{DESTINATION_PREFIX}changed:{}", log.channel)
}

impl LocalChanges {
    pub(super) async fn read(context: &Context, log: &LogId) -> Result<Self, AdminError> {
        let Some((_, head)) = context.store.head(log).await? else { return Ok(Self::default()) };
        let last = context.store.log(log, head.tail.saturating_sub(1), 1).await?;
        if let Some(event) = last.events.last().filter(|event| !event.past) {
            return Ok(Self { last_us: Some(event.us), is_latest: true, tail: head.tail });
        }
        let stored = context.value(&Context::workspace(&log.workspace), &item_id(log)).await?;
        let last_us = stored.map(|us| us.parse().unwrap_or(Micros::MAX));
        Ok(Self { last_us, is_latest: false, tail: head.tail })
    }

    /// Returns whether an import has created a conversation or added to it, or whether its log no longer tells.
    pub(super) async fn has_imports(context: &Context, log: &LogId) -> Result<bool, AdminError> {
        let first = context.store.log(log, 0, 1).await?;
        let was_created_here = first.events.iter().any(|event| event.seq == 1 && !event.past);

        Ok(!was_created_here
            || !Self::read(context, log).await?.is_latest
            || context.value(&Context::workspace(&log.workspace), &item_id(log)).await?.is_some())
    }

    pub(super) fn exist(&self) -> bool {
        self.last_us.is_some()
    }

    /// Returns whether one of them can concern the message with this time.
    pub(super) fn may_concern(&self, message_us: Micros) -> bool {
        self.last_us.is_some_and(|last_us| message_us <= last_us)
    }

    /// Records the newest local event among the one that was read and those that have arrived since.
    pub(super) async fn record(&self, context: &Context, log: &LogId) -> Result<(), AdminError> {
        let mut after = self.tail;
        let mut end = u64::MAX;
        let mut newest_us = if self.is_latest { self.last_us } else { None };
        while after < end {
            let page = context.store.log(log, after, READ_ROWS_MAX).await?;
            let Some(last) = page.events.last() else { break };
            after = last.seq;
            end = end.min(page.tail);
            newest_us = page.events.iter().rfind(|event| !event.past).map(|event| event.us).or(newest_us);
        }
        if let Some(us) = newest_us {
            let command = items::set_value(item_id(log), us.to_string());
            execute_with_retry(context, &Context::workspace(&log.workspace), command).await?;
        }
        Ok(())
    }
}

/// Returns whether people have only joined a channel, so that nothing is lost if an imported one takes its place.
pub(super) async fn is_unused(
    context: &Context,
    workspace: &WorkspaceId,
    channel: &ConversationId,
    row: &ConversationRow,
) -> Result<bool, AdminError> {
    let is_described = !row.topic.is_empty() || !row.purpose.is_empty();
    if row.archived || row.posting.is_some() || !row.previous_names.is_empty() || is_described {
        return Ok(false);
    }
    let log = Context::conversation(workspace, channel);
    let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: READ_ROWS_MAX };
    let is_join = |row: MessageRow| row.kind() == MessageKind::Join;
    let are_joins = message_pages::map(&*context.store, &log, 0, range, is_join).await?;
    Ok(are_joins.len() < READ_ROWS_MAX
        && !are_joins.contains(&false)
        && context.store.items(&log, ItemKind::Bookmark, None, 1).await?.rows.is_empty()
        && !is_referenced(context, workspace, channel).await?
        && !has_scheduled_message(context, workspace, channel).await?)
}

/// Reads the log of every user, because the author need not be a member.
async fn has_scheduled_message(
    context: &Context,
    workspace: &WorkspaceId,
    channel: &ConversationId,
) -> Result<bool, AdminError> {
    for (user, _) in context.all_users(workspace).await? {
        for (_, row) in context.all_items(&Context::user(workspace, &user), ItemKind::Scheduled).await? {
            if matches!(&row.what, Some(What::Scheduled(message)) if message.channel == channel.as_str()) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns whether the default channels, an open invitation, a user group or a webhook name a channel.
pub(super) async fn is_referenced(
    context: &Context,
    workspace: &WorkspaceId,
    channel: &ConversationId,
) -> Result<bool, AdminError> {
    let mut pages = Pages::new(|after| context.store.workspace_tokens(workspace, after, READ_ROWS_MAX));
    while let Some(rows) = pages.next_rows().await? {
        if rows.iter().any(|(_, row)| !row.revoked && tokens::webhook_channel(row).as_ref() == Some(channel))
        {
            return Ok(true);
        }
    }
    let groups = context.all_items(&Context::workspace(workspace), ItemKind::Usergroup).await?;
    let id = channel.to_string();
    let names_it = |what| matches!(what, Some(What::Usergroup(group)) if group.channels.contains(&id));
    Ok(groups.into_iter().any(|(_, row)| names_it(row.what))
        || first_channels::defaults(context, workspace).await?.iter().any(|(id, _)| id == channel)
        || invitations::lead_to(context, workspace, channel).await?)
}
