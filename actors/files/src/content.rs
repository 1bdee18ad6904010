//! Stores identical content once per workspace.
//!
//! Content is stored under the name of the first file that had it, its *holder*. Each file that uses the content,
//! including the holder, has a reference to it. The content is removed with its last reference. A reference is a row
//! rather than a number, so every step can be repeated after a crash.
//!
//! An upload and a deletion need no lock, because each writes before it reads what the other writes:
//!
//! - the upload adds its reference, and then checks that the content is still listed under its hash;
//! - the deletion unlists the content, and then checks again that it has no reference.
//!
//! At least one of them sees the other. The upload then keeps its own copy, or the deletion leaves the content.

use super::blobs::BlobError;
use super::records::{Table, key};
use super::{BlobNames, FileStore, text, thumbs};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use futures::StreamExt;
use proto::id::{FileId, WorkspaceId};
use proto::v1::{File, FileRecord};
use sha2::{Digest, Sha256};

/// Maximum number of races that an upload may lose before it keeps its own copy.
const ATTEMPTS_MAX: usize = 4;
/// Maximum number of contents that one file releases. It refers to more than one only after lost races.
const HOLDERS_MAX: usize = 64;

/// The stored contents of one workspace.
struct Contents<'a> {
    context: &'a Context,
    store: &'a FileStore,
    workspace: &'a WorkspaceId,
}

/// Returns the holder of content that is identical to a new file's, and refers to it. If there is none, offers the
/// file's own content to later uploads. The own content must already be stored.
#[cluster::boxed]
pub(super) async fn find_holder(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
    file: &File,
) -> Result<Option<FileId>, Failure> {
    let contents = Contents { context, store, workspace };
    let listing = Table::Contents.rows(workspace, &file.sha256);

    for _ in 0..ATTEMPTS_MAX {
        let listed = contents.listed(&file.sha256).await?;
        let holder = listed.as_ref().unwrap_or(id);
        contents.add_reference(id, holder, &file.sha256).await?;

        if holder == id {
            let record = FileRecord { file: id.to_string(), ..FileRecord::default() };
            if listed.is_some() || listing.put(context, "", record, PutCondition::Absent).await? {
                return Ok(None);
            }
        } else if contents.listed(&file.sha256).await? == listed {
            if contents.is_intact(holder, file).await? {
                return Ok(listed);
            }
            // The content is lost or damaged, or a backup left it out.
            listing.remove(context, "").await?;
        }
    }
    Ok(None)
}

/// Removes the uploaded bytes of a file that uses another file's content. The file's metadata must be durable.
#[cluster::boxed]
pub(super) async fn discard_duplicate(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
    file: &File,
) -> Result<(), BlobError> {
    if file.stored_under.is_empty() {
        return Ok(());
    }
    Contents { context, store, workspace }.release_own(id).await.map_err(unfinished)
}

/// Removes everything that is stored for a file that no longer exists, except content that other files use.
#[cluster::boxed]
pub async fn release(
    context: &Context,
    store: &FileStore,
    workspace: &WorkspaceId,
    id: &FileId,
) -> Result<(), BlobError> {
    Box::pin(Contents { context, store, workspace }.release(id)).await.map_err(unfinished)
}

/// Adds the rows that protect a file's shared content, if a failover has lost them.
#[cluster::boxed]
pub(super) async fn restore_references(
    context: &Context,
    workspace: &WorkspaceId,
    id: &FileId,
    file: &File,
) -> Result<(), Failure> {
    let Ok(holder) = &FileId::parse(&file.stored_under) else { return Ok(()) };
    let holders = Table::Holders;
    let references = Table::References;

    // Each row is needed while the last file of its entry exists.
    for (table, of, to, user) in [
        (holders, id, holder, id),
        (references, holder, id, id),
        (references, holder, holder, holder),
        (holders, holder, holder, id),
    ] {
        let rows = table.rows(workspace, of.as_str());
        let key = key(to.as_str());
        if rows.get(&*context.store, &key).await?.is_none()
            && super::access::stored_metadata(context, workspace, user).await?.is_some()
        {
            let record =
                FileRecord { file: to.to_string(), sha256: file.sha256.clone(), ..Default::default() };
            rows.put(context, &key, record, PutCondition::Either).await?;
        }
    }
    Ok(())
}

pub(super) fn unfinished(failure: Failure) -> BlobError {
    BlobError::Broken(format!("cannot remove a file's content ({failure}); the sweep will retry"))
}

impl Contents<'_> {
    /// Returns the holder that is listed under a hash.
    async fn listed(&self, sha256: &str) -> Result<Option<FileId>, Failure> {
        let record = Table::Contents.rows(self.workspace, sha256).get(&*self.context.store, "").await?;
        Ok(record.and_then(|record| FileId::parse(&record.file).ok()))
    }

    /// Returns whether a holder's stored content is that of a file. It reads all of it, because the file's own copy is
    /// removed on this evidence.
    async fn is_intact(&self, holder: &FileId, file: &File) -> Result<bool, BlobError> {
        let stored = self.store.blobs.read(&BlobNames::new(self.workspace, holder).original(), None).await?;
        let Some(mut stored) = stored.filter(|stored| stored.size == file.size) else { return Ok(false) };

        let mut digest = Sha256::new();
        while let Some(piece) = stored.pieces.next().await {
            digest.update(piece?);
        }
        Ok(hex::encode(digest.finalize()) == file.sha256)
    }

    /// Adds a reference. The row in [`Table::Holders`] comes first, so that a release finds every reference.
    async fn add_reference(&self, id: &FileId, holder: &FileId, sha256: &str) -> Result<(), Failure> {
        for (table, of, to) in [(Table::Holders, id, holder), (Table::References, holder, id)] {
            let record = FileRecord { file: to.to_string(), sha256: sha256.to_owned(), ..Default::default() };
            let rows = table.rows(self.workspace, of.as_str());
            rows.put(self.context, &key(to.as_str()), record, PutCondition::Either).await?;
        }
        Ok(())
    }

    async fn release(&self, id: &FileId) -> Result<(), Failure> {
        text::remove(self.context, self.workspace, id).await?;
        let holders = Table::Holders.rows(self.workspace, id.as_str());
        for (suffix, _, record) in holders.list(&*self.context.store, "", HOLDERS_MAX).await? {
            let Some(holder) = FileId::parse(&record.file).ok().filter(|holder| holder != id) else {
                continue;
            };
            self.remove_reference(id, &holder).await?;
            holders.remove(self.context, &suffix).await?;
        }
        let names = BlobNames::new(self.workspace, id);
        if self.offered_hash(id).await?.is_none() {
            return Ok(self.store.blobs.remove(&names.folder()).await?);
        }
        for side in thumbs::sides() {
            self.store.blobs.remove(&names.thumb(side)).await?;
        }
        self.remove_reference(id, id).await
    }

    /// Gives up a file's own content.
    async fn release_own(&self, id: &FileId) -> Result<(), Failure> {
        match self.offered_hash(id).await? {
            Some(_) => self.remove_reference(id, id).await,
            None => Ok(self.store.blobs.remove(&BlobNames::new(self.workspace, id).original()).await?),
        }
    }

    /// Returns the hash of a holder's content, from before its first reference until after its removal.
    async fn offered_hash(&self, holder: &FileId) -> Result<Option<String>, Failure> {
        let rows = Table::Holders.rows(self.workspace, holder.as_str());
        Ok(rows.get(&*self.context.store, &key(holder.as_str())).await?.map(|record| record.sha256))
    }

    /// Removes a reference, and the content if that was its last one.
    async fn remove_reference(&self, id: &FileId, holder: &FileId) -> Result<(), Failure> {
        let context = self.context;
        let references = Table::References.rows(self.workspace, holder.as_str());
        references.remove(context, &key(id.as_str())).await?;
        let Some(sha256) = self.offered_hash(holder).await? else { return Ok(()) };
        if !references.list(&*context.store, "", 1).await?.is_empty() {
            return Ok(());
        }
        if self.listed(&sha256).await?.as_ref() == Some(holder) {
            Table::Contents.rows(self.workspace, &sha256).remove(context, "").await?;
        }
        if !references.list(&*context.store, "", 1).await?.is_empty() {
            return Ok(());
        }
        self.store.blobs.remove(&BlobNames::new(self.workspace, holder).original()).await?;
        Ok(Table::Holders
            .rows(self.workspace, holder.as_str())
            .remove(context, &key(holder.as_str()))
            .await?)
    }
}
