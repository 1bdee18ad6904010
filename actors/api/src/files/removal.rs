//! Deletes files and revokes their public links, for the Web API and for commands. The caller checks the access.

use actors_context::{Context, items};
use actors_files::upload::FileUploadError;
use actors_files::{BlobNames, access, content};
use actors_model::command::{Command, Operation};
use actors_model::conversation::files::share_id;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use proto::id::{ConversationId, FileId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, KeptFile};

const NOT_FOUND: Refusal = Refusal::Named("file_not_found");

/// Deletes a file that was shared in these conversations. Messages that contained it then show it as deleted.
#[cluster::boxed]
pub async fn delete(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
    channels: &[ConversationId],
) -> Result<(), Failure> {
    let store = context.files.store().ok_or_else(|| FileUploadError::Off.failure())?;
    let names = BlobNames::new(workspace, id);
    store.record_deletion(&names).await?;
    unshare(context, workspace, id, channels).await?;
    let latest = access::stored_metadata(context, workspace, id).await?.unwrap_or_default().channels;
    as_owner(context, workspace, id, Operation::Drop { kind: ItemKind::File, id: id.to_string() }).await?;
    // A message may have shared the file in the meantime. The sender of a later one finds the deletion's record.
    let latest: Vec<_> = latest.iter().filter_map(|channel| ConversationId::parse(channel).ok()).collect();
    unshare(context, workspace, id, &latest).await?;
    content::release(context, store, workspace, id).await?;
    store.blobs.remove(&names.deletion_record()).await?;
    Ok(())
}

async fn unshare(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
    channels: &[ConversationId],
) -> Result<(), Failure> {
    for channel in channels {
        for share in access::all_sharing_messages(context, workspace, channel, id).await? {
            let log = Context::conversation(workspace, channel);
            context.remove_item(&log, ItemKind::SharedFile, share_id(id.as_str(), share.us)).await?;
        }
    }
    Ok(())
}

/// Revokes a file's public link, if it has one.
#[cluster::boxed]
pub async fn unpublish(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Refusal> {
    let stored =
        access::stored_metadata(context, workspace, id).await.map_err(actors_model::login::refusal)?;
    let what = What::KeptFile(KeptFile { public: String::new(), ..stored.ok_or(NOT_FOUND)? });
    as_owner(context, workspace, id, items::keep(id.as_str(), what, PutCondition::Present)).await
}

/// Changes a file's item in its owner's name, because the log takes changes of access from no one else.
async fn as_owner(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
    verb: Operation,
) -> Result<(), Refusal> {
    let owner = id.owner().ok_or(NOT_FOUND)?;
    match context.execute(Context::user(workspace, &owner), Command::by(&owner, verb)).await {
        Err(Refusal::Named("item_not_found")) => Err(NOT_FOUND),
        done => done.map(drop),
    }
}
