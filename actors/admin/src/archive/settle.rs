//! Gives an imported conversation its members and settings, after its last message.

use super::local_changes::{self, LocalChanges};
use super::{
    ImportCounts, UserLookup, commands, execute_with_retry, import_command, items, multiline_text, seconds,
    target, time,
};
use crate::AdminError;
use actors_context::Context;
use actors_store::LogId;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{
    Archived, ConversationKind, ItemKept, ItemKind, ItemRow, Joined, Pin, PurposeSet, TopicSet, Unarchived,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum length of a topic or purpose, in characters.
const TOPIC_CHARS_MAX: usize = 250;

/// Applies a conversation's final state after its last message: members, topic, purpose, pins and archived status.
pub(super) async fn finalize(context: &Context, args: &commands::Settle) -> Result<Value, AdminError> {
    let (workspace, channel, log) = target(context, &args.workspace, &args.channel).await?;
    let source = &args.conversation;
    let local = LocalChanges::read(context, &log).await?;
    if local.is_latest {
        // Local changes since the import take precedence. For example, a removed member stays removed.
        return Ok(json!(ImportCounts::default()));
    }

    let row = context.store.conversation(&workspace, &channel).await?.unwrap_or_default();
    let mut users = UserLookup::new(context, &workspace, &args.pending_users);
    let mut steps = Vec::new();
    let mut counts = ImportCounts::default();
    for user in missing_members(&mut users, &log, &source["members"]).await? {
        // A private channel that is in use has messages which the archive's members were never meant to read.
        if args.is_older {
            counts.skip("members: a later archive has been imported, which does not list them");
        } else if local.exist()
            && (row.kind() != ConversationKind::Public
                || context.all_joined(&workspace, &user).await?.iter().any(|(id, _)| *id == channel))
        {
            counts.skip("members: they have left the channel here, or it is private and in use");
        } else {
            steps.push((None, Body::Joined(Joined { user: user.to_string(), inviter: String::new() })));
        }
    }

    if let Some((by, topic, set_us)) = description(&source["topic"], row.topic_us, &mut counts) {
        steps.push((users.find(by).await?, Body::TopicSet(TopicSet { topic, set_us })));
    }
    if let Some((by, purpose, set_us)) = description(&source["purpose"], row.purpose_us, &mut counts) {
        steps.push((users.find(by).await?, Body::PurposeSet(PurposeSet { purpose, set_us })));
    }
    steps
        .extract_if(.., |(by, _)| users.erasure(by.as_ref()).is_some_and(|erasure| erasure.messages))
        .for_each(|_| counts.skip("topics and purposes: their author has been erased here"));

    for pin in items(&source["pins"]) {
        let Some(target_us) = time(&pin["id"]) else {
            counts.skip("pins: only pins of messages are imported");
            continue;
        };
        if local.may_concern(target_us) {
            if context.store.item(&log, ItemKind::Pin, &target_us.to_string()).await?.is_none() {
                counts.skip("pins: users have changed the conversation since its import");
            }
        } else if context.store.message(&log, target_us).await?.is_some() {
            let by = users.find(pin["user"].as_str().unwrap_or_default()).await?;
            let item = ItemRow { what: Some(What::Pin(Pin { target_us })), ..ItemRow::default() };
            let kept = ItemKept { id: target_us.to_string(), item: Some(item), ..ItemKept::default() };
            steps.push((by, Body::ItemKept(kept)));
        } else {
            counts.skip("pins: the pinned message is not in the archive");
        }
    }

    // The final request also sets the archived status, to either value.
    match source["is_archived"].as_bool().filter(|archived| *archived != row.archived) {
        Some(_) if args.is_older => counts.skip("archived status: a later archive has been imported"),
        Some(archived)
            if local.exist()
                || (archived && local_changes::is_referenced(context, &workspace, &channel).await?) =>
        {
            counts.skip("archived status: the channel is in use here");
        }
        Some(true) => steps.push((None, Body::Archived(Archived {}))),
        Some(false) => steps.push((None, Body::Unarchived(Unarchived {}))),
        None => {}
    }

    for (by, what) in steps {
        counts.record(execute_with_retry(context, &log, import_command(by, 0, 0, what)).await)?;
    }
    local.record(context, &log).await?;
    Ok(json!(counts))
}

/// Returns the listed users who are neither members nor erased.
async fn missing_members(
    users: &mut UserLookup<'_>,
    log: &LogId,
    listed: &Value,
) -> Result<BTreeSet<UserId>, AdminError> {
    let mut missing = users.find_all(listed).await?;
    missing.retain(|user| users.erasure(Some(user)).is_none());
    if !missing.is_empty() {
        users.context.all_members(log).await?.iter().for_each(|(user, _)| _ = missing.remove(user));
    }
    Ok(missing)
}

/// Returns the author, text and time of an archive's topic or purpose, unless the local one is more recent. Older
/// archives have texts without a time; those apply only if there is no local one.
fn description<'a>(
    source: &'a Value,
    local_us: Micros,
    counts: &mut ImportCounts,
) -> Option<(&'a str, String, Micros)> {
    let value = if source.is_string() { source } else { &source["value"] };
    let mut text = multiline_text(value, TOPIC_CHARS_MAX);
    let set_us = seconds(&source["last_set"]);
    if set_us <= local_us && (local_us != 0 || text.is_empty()) {
        return None;
    }
    if text != multiline_text(value, TOPIC_CHARS_MAX + 1) {
        counts.skip("topics and purposes: truncated");
        // Half of a link would be shown as its markup, or lead to another page.
        let open_link = text.rfind('<').filter(|at| !text[*at..].contains('>'));
        text.truncate(open_link.unwrap_or(text.len()));
    }
    Some((source["creator"].as_str().unwrap_or_default(), text, set_us))
}
