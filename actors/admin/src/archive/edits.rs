//! Applies the edits of a later archive to the messages that an earlier one has brought.

use super::local_changes::LocalChanges;
use super::{
    ImportCounts, Mode, UserLookup, commands, execute_with_retry, import_command, items, message, time,
};
use crate::AdminError;
use actors_context::Context;
use actors_store::LogId;
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::{Content, Edited, MessageKind, MessageRow};
use serde_json::Value;

const DELETED_FILE: &str = "deletions: a file is gone at the source, and stays here";

/// Compares the messages of a batch that the archive marks as changed with the stored ones.
pub(super) async fn apply(
    context: &Context,
    (log, users): (&LogId, &mut UserLookup<'_>),
    args: &commands::Messages,
    mode: Mode,
    counts: &mut ImportCounts,
) -> Result<(), AdminError> {
    let changed: Vec<&Value> = items(&args.messages).iter().filter(|source| is_changed(source)).collect();
    if changed.is_empty() {
        return Ok(());
    }
    let last_us = context.store.head(log).await?.map_or(0, |(_, head)| head.last_us);
    let local = LocalChanges::read(context, log).await?;
    let mut is_recorded = false;

    for source in changed {
        let Some(us) = time(&source["ts"]).filter(|us| *us <= last_us) else { continue };
        let Some(row) = context.store.message(log, us).await? else { continue };
        if has_lost_file(source, &row) {
            counts.skip(DELETED_FILE);
        }

        let by = users.find(message::author(source)).await?;
        let edited = match newer_version(context, source, by.is_some(), &row) {
            Ok(Some(edited)) => edited,
            Ok(None) => continue,
            Err(why) => {
                counts.skip(&format!("edits: {why}"));
                continue;
            }
        };
        let has_other_author = by.as_ref().map_or("", |user| user.as_str()) != row.sender;
        let may_be_edited_here = may_be_edited_here(context, log, &local, &row).await?;
        if let Some(why) = obstacle(args, &row, has_other_author, may_be_edited_here) {
            counts.skip(why);
            continue;
        }
        if mode == Mode::Check {
            counts.edited += 1;
            continue;
        }

        // The log is about to end with an imported event again.
        if !std::mem::replace(&mut is_recorded, true) {
            local.record(context, log).await?;
        }
        match execute_with_retry(context, log, import_command(by, 0, 0, Body::Edited(edited))).await {
            Ok(done) => counts.edited += u64::from(done.seq != 0),
            Err(Refusal::Named(why)) => counts.skip(&format!("edits: {why}")),
            Err(refusal) => return Err(refusal.into()),
        }
    }
    Ok(())
}

fn is_deleted(file: &Value) -> bool {
    file["mode"] == "tombstone"
}

fn is_changed(source: &Value) -> bool {
    source["edited"].is_object() || message::files(source).iter().any(is_deleted)
}

/// Stored files have other ids than in the archive, so only their numbers can be compared.
fn has_lost_file(source: &Value, row: &MessageRow) -> bool {
    let stored = row.content.iter().flat_map(|content| &content.files).filter(|file| !file.deleted);
    row.imported && stored.count() > message::files(source).iter().filter(|file| !is_deleted(file)).count()
}

/// Returns the archive's version of a message, if it is later than the stored one and differs from it.
fn newer_version(
    context: &Context,
    source: &Value,
    has_sender: bool,
    row: &MessageRow,
) -> Result<Option<Edited>, &'static str> {
    let edited_us = time(&source["edited"]["ts"]).unwrap_or(0).min(context.host.now_us());
    let Some(stored) = row.content.as_ref() else { return Ok(None) };
    if edited_us <= row.edited_us || row.kind() != MessageKind::Plain {
        return Ok(None);
    }

    let Some(content) = message::posted(source, has_sender, &context.config)?.content else {
        return Ok(None);
    };
    let content = Content { files: stored.files.clone(), ..content };
    if content == *stored {
        return Ok(None);
    }
    Ok(Some(Edited { target_us: row.us, content: Some(content), unfurled: false, edited_us }))
}

/// Returns whether the last edit of a message was made here, or the log no longer tells.
async fn may_be_edited_here(
    context: &Context,
    log: &LogId,
    local: &LocalChanges,
    row: &MessageRow,
) -> Result<bool, AdminError> {
    let [_, .., seq] = row.body_seqs[..] else { return Ok(false) };
    if row.edited_us == 0 || !local.may_concern(row.edited_us) {
        return Ok(false);
    }

    let page = context.store.log(log, seq.saturating_sub(1), 1).await?;
    Ok(!page.events.iter().any(|event| event.seq == seq && event.past))
}

/// Returns why the stored version stays.
fn obstacle(
    args: &commands::Messages,
    row: &MessageRow,
    has_other_author: bool,
    may_be_edited_here: bool,
) -> Option<&'static str> {
    let names_files = row.content.iter().flat_map(|content| &content.files).any(|file| file.referenced);

    if !args.applies_edits {
        Some("edits: only the command waggle admin import applies them")
    } else if !row.imported || has_other_author {
        Some("edits: the stored message was not imported under this author")
    } else if may_be_edited_here {
        Some("edits: the message may have been edited here too")
    } else if names_files {
        Some("edits: the message names files, which have other ids here")
    } else {
        None
    }
}
