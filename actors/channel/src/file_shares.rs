//! The steps around a message that shares a stored file, for the Web API and for scheduled messages.
//!
//! A file is an item of its owner's log, so no single append can change both the file and the message:
//!
//! 1. [`add_conversation`] lists the conversation in the file. This alone gives nobody access.
//! 2. The message is stored with a copy of the file's metadata. Its readers may now read the file.
//! 3. [`refresh`] reads the file again, because a scan or a deletion that ended before step 2 has missed the message.
//!
//! Step 3 does not see a deletion that is still running. The Web API also reads the deletion's record in the file
//! storage, to which a scheduled message has no access.

use crate::router::Router;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::conversation::files::{CONVERSATIONS_MAX, message_copy, share_id};
use actors_model::item_table::PutCondition;
use actors_model::login;
use actors_store::{LogId, Store};
use proto::id::FileId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{File, FileScan, ItemKind, ItemRow, KeptFile, SharedFile};
use std::sync::Arc;

/// Returns a file of the conversation's workspace, and the log that holds it.
async fn read(
    store: &dyn Store,
    conversation: &LogId,
    id: &str,
) -> Result<Option<(LogId, KeptFile)>, Refusal> {
    let Some(owner) = FileId::parse(id).ok().and_then(|id| id.owner()) else { return Ok(None) };
    let log = LogId::of_user(&conversation.workspace, &owner);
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
        Err(Refusal::Named("item_not_found")) => Ok(false),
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
    kept.channels.push(channel);
    let is_added = kept.channels.len() <= CONVERSATIONS_MAX
        && change(router, &log, update(wanted.id.clone(), What::KeptFile(kept))).await?;
    Ok(copy.filter(|_| is_added))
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
pub(crate) async fn post_scheduled(
    router: &Router,
    store: &dyn Store,
    conversation: &LogId,
    mut command: Command,
) -> Result<CommandResult, Refusal> {
    let mut files = Vec::new();
    if let Operation::Post { content, .. } = Arc::make_mut(&mut command.verb) {
        for wanted in &content.files {
            files.extend(add_conversation(router, store, conversation, wanted).await?);
        }
        content.files.clone_from(&files);
    }
    let done = router.execute(conversation.clone(), command).await?;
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
