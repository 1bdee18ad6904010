//! Imports an archive's messages, with their original timestamps, and reactions into a conversation.

use super::local_changes::LocalChanges;
use super::{ImportCounts, Mode, RETRIES_MAX, UserLookup, import_command, items, message, target, time};
use super::{commands, edits};
use crate::AdminError;
use actors_channel::router::back_off;
use actors_context::Context;
use actors_deletion::Erasure;
use actors_model::command::Command;
use actors_model::conversation::is_reaction_name;
use actors_model::names;
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, message_pages};
use futures::{StreamExt, stream};
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{File, MessageKind, Posted, Reacted};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of commands that one import has in flight.
const IN_FLIGHT_MAX: usize = 512;

/// A message ready for import.
struct ImportedMessage {
    us: Micros,
    by: Option<UserId>,
    posted: Posted,
}

/// Imports messages, oldest first.
pub(super) async fn import_messages(
    context: &Context,
    args: &commands::Messages,
    mode: Mode,
) -> Result<Value, AdminError> {
    let (workspace, _, log) = target(context, &args.workspace, &args.channel).await?;
    let mut counts = ImportCounts::default();
    let mut user_lookup = UserLookup::new(context, &workspace, &args.pending_users);
    let now_us = context.host.now_us();
    let batch = items(&args.messages);
    Box::pin(edits::apply(context, (&log, &mut user_lookup), args, mode, &mut counts)).await?;

    let there = existing_times(context, &log, batch).await?;
    let mut pending: Vec<ImportedMessage> = Vec::with_capacity(batch.len());
    for message in batch {
        let Some(us) = time(&message["ts"]).filter(|us| *us <= now_us) else {
            counts.skip(code::BAD_TIMESTAMP);
            continue;
        };
        if there.contains(&us) {
            counts.known += 1;
            continue;
        }
        let by = user_lookup.find(message::author(message)).await?;
        let erasure = user_lookup.erasure(by.as_ref()).unwrap_or_default();
        let posted = message::posted(message, by.is_some(), &context.config);
        match posted.and_then(|posted| without_erased(posted, message, erasure)) {
            Ok(mut posted) => {
                remove_deleted_files(context, &workspace, &mut user_lookup, &mut posted).await?;
                let dropped = message::files(message).iter().skip(actors_model::archive::MESSAGE_FILES_MAX);
                dropped.for_each(|_| counts.skip("attached files: too_many_files"));
                pending.push(ImportedMessage { us, by, posted });
            }
            Err(why) => counts.skip(why),
        }
    }
    pending.sort_by_key(|pending| pending.us);
    match mode {
        Mode::Write => {
            let local = LocalChanges::read(context, &log).await?;
            if local.is_latest && pending.last().is_some_and(|newest| !local.may_concern(newest.us)) {
                local.record(context, &log).await?;
            }
            let posted = post(context, &log, &pending, &mut counts).await;
            actors_retention::record_import(context, &workspace).await?;
            posted?;
        }
        Mode::Check => predict(context, &log, &pending, &mut counts).await?,
    }
    Ok(json!(counts))
}

/// Removes what the erasure of a message's author would have deleted. A parent leaves a tombstone for its replies.
fn without_erased(mut posted: Posted, source: &Value, erasure: Erasure) -> Result<Posted, &'static str> {
    if erasure.messages {
        let tombstone = Posted { kind: MessageKind::Tombstone.into(), ..Posted::default() };
        return (super::number(&source["reply_count"]) > 0.0).then_some(tombstone).ok_or(code::USER_ERASED);
    }
    if erasure.files {
        for file in posted.content.iter_mut().flat_map(|content| &mut content.files) {
            *file = File { id: std::mem::take(&mut file.id), deleted: true, ..File::default() };
        }
    }
    Ok(posted)
}

/// Shows a file as deleted if an earlier import has stored it and it has been deleted since, or if its
/// uploader has been erased with their files.
#[cluster::boxed]
async fn remove_deleted_files(
    context: &Context,
    workspace: &WorkspaceId,
    users: &mut UserLookup<'_>,
    posted: &mut Posted,
) -> Result<(), AdminError> {
    for file in posted.content.iter_mut().flat_map(|content| &mut content.files) {
        let uploader = users.find(&file.user).await?;
        if users.erasure(uploader.as_ref()).is_some_and(|erasure| erasure.files)
            || (!file.id.is_empty()
                && actors_files::import::was_deleted(context, workspace, &file.id).await?)
        {
            *file = File { id: std::mem::take(&mut file.id), deleted: true, ..File::default() };
        }
    }
    Ok(())
}

/// Counts the messages as [`post`] would, without sending them.
async fn predict(
    context: &Context,
    log: &LogId,
    pending: &[ImportedMessage],
    counts: &mut ImportCounts,
) -> Result<(), AdminError> {
    let last_us = context.store.head(log).await?.map_or(0, |(_, head)| head.last_us);
    for message in pending {
        if message.us > last_us {
            counts.new += 1;
        } else if context.store.message(log, message.us).await?.is_some() {
            counts.known += 1;
        } else {
            counts.skip(code::HISTORY_IS_NEWER);
        }
    }
    Ok(())
}

/// Returns the times of existing messages in the batch's range, as far as one read covers. A repeated import skips
/// those messages.
async fn existing_times(
    context: &Context,
    log: &LogId,
    batch: &[Value],
) -> Result<BTreeSet<Micros>, AdminError> {
    let times = || batch.iter().filter_map(|message| time(&message["ts"]));
    let (Some(from_us), Some(to_us)) = (times().min(), times().max()) else { return Ok(BTreeSet::new()) };
    if context.store.head(log).await?.is_none_or(|(_, head)| head.last_us < from_us) {
        return Ok(BTreeSet::new());
    }
    let range = MessageRange { from_us, to_us, newest_first: false, limit: READ_ROWS_MAX };
    Ok(message_pages::map(&*context.store, log, 0, range, |row| row.us).await?.into_iter().collect())
}

/// Sends the messages in order, pipelined. Each waits until its predecessor is applied. If one fails temporarily, it
/// and all later ones are resent.
async fn post(
    context: &Context,
    log: &LogId,
    pending: &[ImportedMessage],
    counts: &mut ImportCounts,
) -> Result<(), Refusal> {
    let mut at = 0;
    let mut tries = 0;
    while at < pending.len() {
        let before = |index: usize| if index == at { 0 } else { pending[index - 1].us };
        let commands =
            pending.iter().enumerate().skip(at).map(|(index, ImportedMessage { us, by, posted })| {
                import_command(by.clone(), *us, before(index), Body::Posted(posted.clone()))
            });
        let commands: Vec<Command> = commands.collect();
        let mut answers = stream::iter(commands)
            .map(|command| context.execute(log.clone(), command))
            .buffered(IN_FLIGHT_MAX);

        let from = at;
        let mut stopped = None;
        while let Some(answer) = answers.next().await {
            if stopped.is_some() {
                continue;
            }
            match counts.record(answer) {
                Ok(()) => at += 1,
                Err(refusal) => stopped = Some(refusal),
            }
        }

        tries = if at > from { 0 } else { tries + 1 };
        if let Some(refusal) = stopped {
            if refusal.retry_after_ms() == 0 || tries > RETRIES_MAX {
                return Err(refusal);
            }
            context.host.sleep(back_off(tries)).await;
        }
    }
    Ok(())
}

/// Imports reactions as their original users, after the conversation's existing events.
pub(super) async fn import_reactions(
    context: &Context,
    args: &commands::Reactions,
    mode: Mode,
) -> Result<Value, AdminError> {
    let (workspace, _, log) = target(context, &args.workspace, &args.channel).await?;
    let mut counts = ImportCounts::default();
    let local = LocalChanges::read(context, &log).await?;
    let mut user_lookup = UserLookup::new(context, &workspace, &args.pending_users);

    // Concurrent commands may overtake each other, so each message's emoji get their order from these rounds.
    let mut rounds: BTreeMap<usize, Vec<Command>> = BTreeMap::new();
    for message in items(&args.messages) {
        let Some(target_us) = time(&message["ts"]) else {
            counts.skip(code::BAD_TIMESTAMP);
            continue;
        };

        // Do not restore reactions that users have removed since the import.
        let is_in_use = local.may_concern(target_us);
        let mut places = BTreeMap::new();
        for reaction in items(&message["reactions"]) {
            let name = names::fold(reaction["name"].as_str().unwrap_or_default().trim().trim_matches(':'));
            let next_place = places.len();
            let place = *places.entry(name.clone()).or_insert(next_place);
            for user in items(&reaction["users"]) {
                let Some(by) = user_lookup.find(user.as_str().unwrap_or_default()).await? else {
                    counts.skip(code::USER_NOT_FOUND);
                    continue;
                };
                if !is_reaction_name(&name) {
                    counts.skip(code::INVALID_NAME);
                } else if mode == Mode::Write && !is_in_use {
                    let what = Body::Reacted(Reacted { target_us, name: name.clone() });
                    rounds.entry(place).or_default().push(import_command(Some(by), 0, 0, what));
                } else if context.store.reaction(&log, target_us, &name, &by).await? {
                    counts.known += 1;
                } else if is_in_use && context.store.message(&log, target_us).await?.is_some() {
                    counts.skip("changed_locally");
                } else if mode == Mode::Write {
                    counts.skip(code::MESSAGE_NOT_FOUND);
                } else {
                    counts.new += 1;
                }
            }
        }
    }

    for commands in rounds.into_values() {
        let mut answers = stream::iter(commands)
            .map(|command| super::execute_with_retry(context, &log, command))
            .buffered(IN_FLIGHT_MAX);
        while let Some(answer) = answers.next().await {
            counts.record(answer)?;
        }
    }

    if mode == Mode::Write && counts.new > 0 {
        local.record(context, &log).await?;
    }
    Ok(json!(counts))
}
