//! Deletes a file, for a user, for retention and for the deletion of a channel, person or workspace.
//!
//! A deletion and a new share need no lock, because each writes before it reads what the other writes:
//!
//! - the deletion stores a mark in the owner's log, and then reads which messages have the file;
//! - the share stores its message, and then reads the mark (`actors_channel::file_shares`).
//!
//! At least one of them sees the other, and removes the file's name from the message.

use super::blobs::BlobError;
use super::{BlobNames, FileStore, access, content};
use actors_context::Context;
use actors_context::removals::Removals;
use actors_model::command::{Command, Operation};
use actors_model::conversation::files::share_id;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::erasure::deletion_mark_id;
use actors_store::{LogId, StoreError};
use proto::code;
use proto::id::{ConversationId, FileId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{FileRecord, ItemKind};

/// The refusals which mean that an item, or the place that had it, no longer exists.
const GONE: [&str; 4] =
    [code::ITEM_NOT_FOUND, code::MESSAGE_NOT_FOUND, code::CHANNEL_NOT_FOUND, code::TEAM_NOT_FOUND];

/// Deletes a file, and makes its messages show it as deleted. The event has this sender, or else none. Returns false if
/// the file was already gone. After a failure, a repeated call or the sweep completes the deletion.
#[cluster::boxed]
pub async fn delete(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
    sender: Option<&UserId>,
) -> Result<bool, Failure> {
    let Some(log) = owners_log(workspace, id) else { return Ok(false) };
    let names = BlobNames::new(workspace, id);
    store.record_deletion(&names).await?;
    let mark = What::FileRecord(FileRecord::default());
    match context.put_item(&log, &deletion_mark_id(id.as_str()), mark, PutCondition::Either).await {
        // The log of an erased user takes no mark. It needs none, because only its owner shares a file.
        Ok(()) | Err(Refusal::Named(_)) => {}
        Err(refusal) => return Err(refusal.into()),
    }

    // The file is removed after its shares, because only the file lists their conversations.
    unshare(context, workspace, id).await?;
    let verb = Operation::Drop { kind: ItemKind::File, id: id.to_string() };
    let command = match sender {
        Some(sender) => Command::by(sender, verb),
        None => Command::system("", verb),
    };
    let was_present = remove(context, log, command).await?;

    remove_remains(context, store, workspace, id).await?;
    store.blobs.remove(&names.deletion_record()).await?;
    Ok(was_present)
}

/// Removes the mark and the content of a file that no longer exists.
#[cluster::boxed]
pub async fn remove_remains(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
) -> Result<(), BlobError> {
    remove_mark(context, workspace, id).await.map_err(content::unfinished)?;
    content::release(context, store, workspace, id).await
}

/// Returns the time at which a file's unfinished deletion began.
pub(super) async fn began_us(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
) -> Result<Option<Micros>, StoreError> {
    let Some(log) = owners_log(workspace, id) else { return Ok(None) };
    let mark = context.store.item(&log, ItemKind::FileRecord, &deletion_mark_id(id.as_str())).await?;
    Ok(mark.map(|mark| mark.created_us))
}

fn owners_log(workspace: &WorkspaceId, id: &FileId) -> Option<LogId> {
    Some(Context::user(workspace, &id.owner()?))
}

async fn remove_mark(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Failure> {
    if let Some(log) = owners_log(workspace, id)
        && began_us(context, workspace, id).await?.is_some()
    {
        let verb = Operation::Drop { kind: ItemKind::FileRecord, id: deletion_mark_id(id.as_str()) };
        remove(context, log, Command::system("", verb)).await?;
    }
    Ok(())
}

async fn unshare(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Failure> {
    let channels = access::stored_metadata(context, workspace, id).await?.unwrap_or_default().channels;
    for channel in channels.iter().filter_map(|channel| ConversationId::parse(channel).ok()) {
        let log = Context::conversation(workspace, &channel);
        let removals = Removals::begin(context, &log).await?;
        for share in access::all_sharing_messages(context, workspace, &channel, id).await? {
            let verb = Operation::Drop { kind: ItemKind::SharedFile, id: share_id(id.as_str(), share.us) };
            match removals.run(verb).await {
                Err(Refusal::Named(code)) if GONE.contains(&code) => {}
                done => done?,
            }
        }
    }
    Ok(())
}

/// Runs a command that removes an item. Returns false if the item was already gone.
async fn remove(context: &Context, log: LogId, command: Command) -> Result<bool, Refusal> {
    match context.execute(log, command).await {
        Err(Refusal::Named(code)) if GONE.contains(&code) => Ok(false),
        done => done.map(|_| true),
    }
}
