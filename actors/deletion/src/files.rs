//! Deletes files, profile photos, emoji images, unfinished uploads and export archives.

use crate::{StepResult, Subject, Task, logs};
use actors_channel::channel::load::all_pages;
use actors_context::{Context, Pages, items};
use actors_files::{BlobNames, FileStore, access, deletion};
use actors_files_contract::names::{FILES_FOLDER, UPLOADS_FOLDER};
use actors_model::conversation::files::parse_share_id;
use actors_model::item_table::PutCondition;
use actors_store::StoreError;
use futures::FutureExt;
use proto::id::{ConversationId, FileId, UserId, WorkspaceId};
use proto::v1::item_row::What;
use proto::v1::{FileRecord, ItemKind, KeptFile};
use std::collections::BTreeSet;

fn channels(file: &KeptFile) -> Vec<ConversationId> {
    file.channels.iter().filter_map(|channel| ConversationId::parse(channel).ok()).collect()
}

/// Returns whether a message shows one of this user's files.
#[cluster::boxed]
pub(crate) async fn has_shared_any(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<bool, StoreError> {
    let log = Context::user(workspace, user);
    for (id, row) in
        all_pages(|after| context.store.items(&log, ItemKind::File, after, logs::PAGE_ITEMS)).await?
    {
        let (Ok(id), Some(What::KeptFile(file))) = (FileId::parse(&id), row.what) else { continue };
        for channel in channels(&file) {
            if !access::sharing_messages(context, workspace, &channel, &id).await?.is_empty() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns whether a file was shared in this channel, in no other conversation that exists, and has no other use.
pub(crate) async fn is_only_in(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
    file: &KeptFile,
    channel: &ConversationId,
) -> Result<bool, StoreError> {
    let all = channels(file);
    if !all.contains(channel) {
        return Ok(false);
    }
    for other in &all {
        if other != channel && context.store.conversation(workspace, other).await?.is_some() {
            return Ok(false);
        }
    }
    Ok(!access::has_use_outside(context, workspace, id, channel).await?)
}

/// Returns the id of the record, in the log of a file's owner, that a channel showed the file when it was deleted. The
/// `logs` step removes it, because it has the channel's id between colons.
fn shown_id(channel: &ConversationId, id: &FileId) -> String {
    format!("shown:{channel}:{id}")
}

impl Task<'_> {
    /// Records which files a closed channel shows. Its messages are gone by the time that files are deleted.
    pub(crate) async fn record_shown_files(&self, channel: &ConversationId) -> StepResult {
        let Self { context, workspace, .. } = *self;
        let log = Context::conversation(workspace, channel);
        let mut pages =
            Pages::new(|after| context.store.items(&log, ItemKind::SharedFile, after, logs::PAGE_ITEMS));
        while let Some(rows) = pages.next_rows().await? {
            let mut ids: Vec<FileId> =
                rows.iter().filter_map(|(id, _)| FileId::parse(parse_share_id(id)?.0).ok()).collect();
            ids.dedup();
            let mut writes = Vec::new();
            for id in ids {
                writes.push(self.record_shown_file(channel, id).boxed());
            }
            logs::run_all(writes).await?;
        }
        Ok(())
    }

    /// An erased person's log takes no records. It needs none, because nobody can read their unshared files.
    async fn is_erased(&self, owner: &UserId) -> Result<bool, StoreError> {
        Ok(self.context.store.user(self.workspace, owner).await?.is_some_and(|row| row.erased))
    }

    async fn record_shown_file(&self, channel: &ConversationId, id: FileId) -> StepResult {
        let Some(owner) = id.owner() else { return Ok(()) };
        if access::stored_metadata(self.context, self.workspace, &id).await?.is_none()
            || self.is_erased(&owner).await?
        {
            return Ok(());
        }
        let keep = items::keep(
            shown_id(channel, &id),
            What::FileRecord(FileRecord::default()),
            PutCondition::Either,
        );
        logs::remove(self.context, &Context::user(self.workspace, &owner), keep).await
    }

    /// Deletes those of a user's files that go with the subject.
    pub(crate) async fn delete_files_of(&self, owner: &UserId) -> StepResult {
        if matches!(self.subject, Subject::User { user, files, .. } if user != owner || !files) {
            return Ok(());
        }
        let log = Context::user(self.workspace, owner);
        let mut pages =
            Pages::new(|after| self.context.store.items(&log, ItemKind::File, after, logs::PAGE_ITEMS));
        while let Some(rows) = pages.next_rows().await? {
            let mut deletions = Vec::new();
            for (id, row) in rows {
                if let (Ok(id), Some(What::KeptFile(file))) = (FileId::parse(&id), row.what) {
                    deletions.push(self.delete_file(owner, id, file).boxed());
                }
            }
            logs::run_all(deletions).await?;
        }
        Ok(())
    }

    async fn delete_file(&self, owner: &UserId, id: FileId, file: KeptFile) -> StepResult {
        let Self { context, workspace, .. } = *self;
        if let Subject::Channel(channel) = self.subject {
            let log = Context::user(workspace, owner);
            if !is_only_in(context, workspace, &id, &file, channel).await?
                || (context.item(&log, ItemKind::FileRecord, &shown_id(channel, &id)).await?.is_none()
                    && !self.is_erased(owner).await?)
            {
                return Ok(());
            }
        }
        let store = context.files.store().ok_or("there are files, but this gateway has no file storage")?;
        let names = BlobNames::new(workspace, &id);
        deletion::delete(context, store, workspace, &id, None).await?;
        for record in [names.request_record(), names.arrival_record()] {
            store.blobs.remove(&record).await?;
        }
        Ok(())
    }

    /// Removes the blobs that belong to no file, or to one whose deletion was interrupted.
    pub(crate) async fn remove_other_blobs(&self) -> StepResult {
        let Self { context, workspace, subject, .. } = *self;
        actors_files::archives::forget(context, workspace).await?;
        let Some(store) = context.files.store() else { return Ok(()) };
        let uploads = store.blobs.list(UPLOADS_FOLDER, &format!("{workspace}-")).await?;
        for name in &uploads {
            let file = BlobNames::parse(name.split(['.', '#']).next().unwrap_or_default());
            let Some((_, id)) = file else { continue };
            let is_wanted = match subject {
                Subject::Channel(_) => uploads.contains(&format!("{workspace}-{id}.leaving")),
                Subject::User { user, .. } => id.owner().as_ref() == Some(user),
                Subject::Workspace => true,
            };
            if is_wanted && access::stored_metadata(context, workspace, &id).await?.is_none() {
                deletion::remove_remains(context, store, workspace, &id).await?;
                store.blobs.remove(&format!("{UPLOADS_FOLDER}/{name}")).await?;
            }
        }
        if let Subject::User { user, files: true, .. } = subject {
            Box::pin(self.remove_forgotten_files(store, user)).await?;
        }

        let prefix = match subject {
            Subject::Channel(_) => return Ok(()),
            Subject::User { user, .. } => format!("{workspace}-{user}-"),
            Subject::Workspace => format!("{workspace}-"),
        };
        for name in store.blobs.list(FILES_FOLDER, &prefix).await? {
            store.blobs.remove(&format!("{FILES_FOLDER}/{name}")).await?;
        }
        Ok(())
    }

    /// Removes the content of a user's files that the store does not list, because it has gone back to before them.
    async fn remove_forgotten_files(&self, store: &FileStore, owner: &UserId) -> StepResult {
        let Self { context, workspace, .. } = *self;
        let names = store.blobs.list(FILES_FOLDER, &format!("{workspace}-F")).await?;
        let files = names.iter().filter_map(|name| BlobNames::parse(name.split('/').next()?));
        let own: BTreeSet<FileId> =
            files.map(|(_, id)| id).filter(|id| id.owner().as_ref() == Some(owner)).collect();

        for id in own {
            // This keeps content that the files of other people share.
            if access::stored_metadata(context, workspace, &id).await?.is_none() {
                deletion::remove_remains(context, store, workspace, &id).await?;
            }
        }
        Ok(())
    }
}
