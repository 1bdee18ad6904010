//! Empties deleted conversations, and removes an erased person from the others.

use crate::messages::Messages;
use crate::{StepResult, Subject, Task, homes, logs};
use actors_context::Context;
use actors_context::removals::Removals;
use actors_model::archive::earlier_direct;
use actors_model::command::Operation;
use actors_model::item_table::CONVERSATION_KINDS;
use actors_store::{LogId, thread_items};
use proto::id::{self, ConversationId, UserId, WorkspaceId};
use proto::v1::event::Body;
use proto::v1::{ConversationKind, ConversationRow, Event, ItemKind, ItemRow};
use std::collections::BTreeSet;

/// Number of a log's newest buckets that are redacted instead of dropped. An owner loads their idempotency keys.
const BUCKETS_KEPT: usize = 2;
/// The start of the id of an agent's item that belongs to no thread.
const WHOLE_CONVERSATION: &str = "0:";

/// Returns whether this is a person's conversation with themselves, or its imported history.
fn is_only_of(
    workspace: &WorkspaceId,
    user: &UserId,
    (channel, row): (&ConversationId, &ConversationRow),
) -> bool {
    let own = id::direct(workspace, std::slice::from_ref(user));
    *channel == own || (row.kind() == ConversationKind::Mpim && *channel == earlier_direct(&own))
}

impl Task<'_> {
    /// Removes what one conversation holds of an erased person or a deleted workspace.
    pub(crate) async fn erase_in_conversation(
        &self,
        channel: &ConversationId,
        row: &ConversationRow,
    ) -> StepResult {
        let context = self.context;
        let log = Context::conversation(self.workspace, channel);
        match self.subject {
            // Nobody else can read a person's conversation with themselves, and it has their reminders.
            Subject::User { user, messages, .. } if !is_only_of(self.workspace, user, (channel, row)) => {
                let is_channel = matches!(row.kind(), ConversationKind::Public | ConversationKind::Private);
                if is_channel && !row.deleted && context.store.member(&log, user).await?.is_some() {
                    remove_one(context, &log, Operation::Kick { user: user.clone() }).await?;
                }
                if *messages && !row.deleted {
                    delete_messages(context, &log, user).await?;
                    delete_agent_items(context, &log, user, row).await?;
                    delete_descriptions(context, &log, user, row).await?;
                }
                Ok(())
            }
            _ => {
                self.close_conversation(channel, row.kind()).await?;
                homes::forget_lost_members(context, &log).await?;
                self.empty_conversation(channel).await
            }
        }
    }

    /// Removes the content of a closed conversation. Nothing is added to it any more, so its rows can go in bulk.
    pub(crate) async fn empty_conversation(&self, channel: &ConversationId) -> StepResult {
        let store = &self.context.store;
        let log = Context::conversation(self.workspace, channel);
        let last_us = store.head(&log).await?.map_or(0, |(_, head)| head.last_us);
        store.retain_views(&log, last_us + 1).await?;
        // Later events may have unfinished follow-ups.
        store.retain_log(&log, self.record.started_us, BUCKETS_KEPT).await?;
        logs::empty(self.context, &log, &[CONVERSATION_KINDS, &[ItemKind::SharedFile]].concat()).await
    }
}

async fn remove_one(context: &Context, log: &LogId, verb: Operation) -> StepResult {
    logs::remove_with(Removals::begin(context, log).await?, verb).await
}

async fn delete_messages(context: &Context, log: &LogId, user: &UserId) -> StepResult {
    let mut messages = Messages::default();
    while let Some(rows) = messages.next(&*context.store, log).await? {
        // A title can quote a reply: in an assistant's thread, the parent is the bot's. The items go first, because
        // only the replies lead to them.
        let threads: BTreeSet<u64> = rows
            .iter()
            .filter(|row| row.sender == user.as_str() && row.thread_us != 0)
            .map(|row| row.thread_us)
            .collect();
        let mut drops = Vec::new();
        for (id, _) in thread_items::read(&*context.store, log, &threads).await? {
            drops.push(logs::remove(context, log, Operation::Drop { kind: ItemKind::Preference, id }));
        }
        logs::run_all(drops).await?;
        let own: Vec<u64> = rows.iter().filter(|row| row.sender == user.as_str()).map(|row| row.us).collect();
        if !own.is_empty() {
            let removals = Removals::begin(context, log).await?;
            let delete = |target_us| logs::remove_with(removals, Operation::Delete { target_us });
            logs::run_all(own.into_iter().map(delete).collect()).await?;
        }
    }
    Ok(())
}

/// Removes the titles that a user has given to threads, and the prompts that an agent has suggested for its whole
/// conversation with them, which can quote any of their messages.
async fn delete_agent_items(
    context: &Context,
    log: &LogId,
    user: &UserId,
    row: &ConversationRow,
) -> StepResult {
    let kinds = [ItemKind::Preference];
    let is_own = |id: &str, item: &ItemRow| {
        item.updater == user.as_str() && thread_items::thread_of(ItemKind::Preference, id).is_some()
    };
    logs::drop_items(context, log, &kinds, &is_own).await?;
    if row.kind() == ConversationKind::Im && context.store.member(log, user).await?.is_some() {
        logs::drop_items(context, log, &kinds, &|id, _| id.starts_with(WHOLE_CONVERSATION)).await?;
        let is_for_whole = |event: &Event| match &event.body {
            Some(Body::ItemKept(kept)) => kept.id.starts_with(WHOLE_CONVERSATION),
            _ => false,
        };
        logs::redact(context, log, &is_for_whole).await?;
    }
    Ok(())
}

/// Removes the topics and purposes that a user has written, and their titles that others have replaced since.
async fn delete_descriptions(
    context: &Context,
    log: &LogId,
    user: &UserId,
    row: &ConversationRow,
) -> StepResult {
    if row.topic_by == user.as_str() && !row.topic.is_empty() {
        remove_one(context, log, Operation::SetTopic { topic: String::new() }).await?;
    }
    if row.purpose_by == user.as_str() && !row.purpose.is_empty() {
        remove_one(context, log, Operation::SetPurpose { purpose: String::new() }).await?;
    }
    let is_description = |event: &Event| {
        matches!(event.body, Some(Body::TopicSet(_) | Body::PurposeSet(_)))
            || thread_items::stored_by(event).is_some()
    };
    logs::redact(context, log, &|event| event.sender == user.as_str() && is_description(event)).await
}
