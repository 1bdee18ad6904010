//! The steps around a message that shares a stored file, for the Web API and for scheduled messages.
//!
//! A file is an item of its owner's log, so no single append can change both the file and the message:
//!
//! 1. [`add_conversation`] lists the conversation in the file. This alone gives nobody access.
//! 2. The message is stored with a copy of the file's metadata. Its readers may now read the file.
//! 3. [`refresh`] reads the file again, because a scan or a deletion that ended before step 2 has missed the message.
//!
//! In steps 1 and 3, a file counts as deleted from the moment that its deletion has stored its mark in the owner's log.
//! In case step 3 fails, a follow-up of the message looks for a deletion too.

use crate::router::Router;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::conversation::files::{CONVERSATIONS_MAX, message_copy, share_id};
use actors_model::item_table::PutCondition;
use actors_model::login;
use actors_store::erasure::deletion_mark_id;
use actors_store::{LogId, Store};
use proto::code;
use proto::id::{ConversationId, FileId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{File, FileScan, ItemKind, ItemRow, KeptFile, SharedFile};
use std::sync::Arc;

/// Maximum number of conversations that a file lists, including those whose share has ended. An access check reads all.
const LISTED_MAX: usize = 500;

/// Returns a file of the conversation's workspace and the log that holds it, unless its deletion has begun.
async fn read(
    store: &dyn Store,
    conversation: &LogId,
    id: &str,
) -> Result<Option<(LogId, KeptFile)>, Refusal> {
    let Some(owner) = FileId::parse(id).ok().and_then(|id| id.owner()) else { return Ok(None) };
    let log = LogId::of_user(&conversation.workspace, &owner);
    // The mark is removed after the file, so it must be read before the file.
    let mark = store.item(&log, ItemKind::FileRecord, &deletion_mark_id(id)).await.map_err(login::refusal)?;
    if mark.is_some() {
        return Ok(None);
    }
    let item = store.item(&log, ItemKind::File, id).await.map_err(login::refusal)?;
    Ok(match item.and_then(|item| item.what) {
        Some(What::KeptFile(kept)) => Some((log, kept)),
        _ => None,
    })
}

fn update(id: String, what: What) -> Operation {
    Operation::Keep {
        id,
        item: ItemRow { what: Some(what), ..ItemRow::default() },
        when: PutCondition::Present,
    }
}

/// Changes an item as the system. Returns false if the item is gone.
async fn change(router: &Router, log: &LogId, verb: Operation) -> Result<bool, Refusal> {
    match Box::pin(router.execute(log.clone(), Command::system("", verb))).await {
        Err(Refusal::Named(code::ITEM_NOT_FOUND)) => Ok(false),
        done => done.map(|_| true),
    }
}

/// Lists a conversation in a file, without an access check. Returns the metadata for the message, or `None` if the
/// file is deleted or is in too many conversations.
pub async fn add_conversation(
    router: &Router,
    store: &dyn Store,
    conversation: &LogId,
    wanted: &File,
) -> Result<Option<File>, Refusal> {
    let Some((log, mut kept)) = read(store, conversation, &wanted.id).await? else { return Ok(None) };
    let copy = kept.file.as_ref().map(|file| File { referenced: wanted.referenced, ..message_copy(file) });
    let channel = conversation.channel.to_string();
    if kept.channels.contains(&channel) {
        return Ok(copy);
    }
    if !has_room(store, &conversation.workspace, &wanted.id, &kept.channels).await? {
        return Ok(None);
    }
    kept.channels.push(channel);
    let is_added = change(router, &log, update(wanted.id.clone(), What::KeptFile(kept))).await?;
    Ok(if is_added { copy } else { None })
}

/// Returns whether a file that lists these conversations may list another. Only those that still show it count towards
/// [`CONVERSATIONS_MAX`]. The others stay listed, because a message that shares the file there may be on its way.
async fn has_room(
    store: &dyn Store,
    workspace: &WorkspaceId,
    id: &str,
    listed: &[String],
) -> Result<bool, Refusal> {
    if listed.len() >= LISTED_MAX {
        return Ok(false);
    }
    let prefix = format!("{id}:");
    let mut count = listed.len();
    for channel in listed {
        if count < CONVERSATIONS_MAX {
            break;
        }
        let Ok(channel) = ConversationId::parse(channel) else { continue };
        let log = LogId::of_conversation(workspace, &channel);
        let page =
            store.items(&log, ItemKind::SharedFile, Some(prefix.clone()), 1).await.map_err(login::refusal)?;
        count -= usize::from(page.rows.first().is_none_or(|(share, _)| !share.starts_with(&prefix)));
    }
    Ok(count < CONVERSATIONS_MAX)
}

/// Updates the message at `us` if its file has changed or has been deleted since `copy` was made.
pub async fn refresh(
    router: &Router,
    store: &dyn Store,
    conversation: &LogId,
    us: Micros,
    copy: &File,
) -> Result<(), Refusal> {
    let stored = read(store, conversation, &copy.id).await?.and_then(|(_, kept)| kept.file);
    let id = share_id(&copy.id, us);
    let verb = match stored.map(|file| File { referenced: copy.referenced, ..message_copy(&file) }) {
        None => Operation::Drop { kind: ItemKind::SharedFile, id },
        Some(file) if file == *copy => return Ok(()),
        file => update(id, What::SharedFile(SharedFile { file, ..SharedFile::default() })),
    };
    change(router, conversation, verb).await.map(drop)
}

/// Posts a scheduled message. It holds only the ids of its files, so that a file deleted in the meantime leaves no
/// name behind.
#[cluster::boxed]
pub(crate) async fn post_scheduled(
    router: &Router,
    store: &dyn Store,
    conversation: &LogId,
    mut command: Command,
) -> Result<CommandResult, Refusal> {
    let mut files = Vec::new();
    let mut left_out = Vec::new();
    if let Operation::Post { content, .. } = Arc::make_mut(&mut command.verb) {
        for wanted in &content.files {
            match add_conversation(router, store, conversation, wanted).await? {
                Some(copy) => files.push(copy),
                None => left_out.push(wanted.clone()),
            }
        }
        content.files.clone_from(&files);
    }

    let done = router.execute(conversation.clone(), command).await?;
    // An earlier attempt may have posted a file during its deletion, and failed before step 3.
    if done.retried {
        files.append(&mut left_out);
    }

    for file in &files {
        let mut updated = refresh(router, store, conversation, done.us, file).await;
        // Lets a search read the file's text, if it has any. After a pending scan, the file's job does that.
        if updated.is_ok() && file.scan() != FileScan::Pending && !file.mimetype.starts_with("image/") {
            let share = What::SharedFile(SharedFile { has_text: true, ..SharedFile::default() });
            updated =
                change(router, conversation, update(share_id(&file.id, done.us), share)).await.map(drop);
        }
        // The follow-up is retried under its key. A permanent refusal must not report the message as failed.
        if let Some(refusal) = updated.err().filter(|refusal| refusal.retry_after_ms() > 0) {
            return Err(refusal);
        }
    }
    Ok(done)
}
