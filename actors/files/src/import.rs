//! Turns the links of imported messages into stored files.
//!
//! The content comes from the link or from the archive, and passes through the pipeline like an upload. The local file
//! has a new id, because an id names its owner. Every step can be repeated, and a file is transferred only once.

use super::records::Table;
use super::shares::{self, Share};
use super::upload::{FileUpload, FileUploadError, UploadMetadata};
use super::{BlobNames, FileStore, access, pipeline, quota};
use crate::pipeline::Pipeline;
use actors_context::{Context, items};
use actors_model::command::Command;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::StoreError;
use base64::{Engine, prelude::BASE64_STANDARD};
use futures::StreamExt;
use parking_lot::Mutex;
use proto::code;
use proto::id::{ConversationId, FileId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{File, FileRecord, KeptFile};
use std::collections::VecDeque;
use std::time::Duration;

/// Maximum number of transfers that a node keeps. A new one evicts the oldest idle one.
const TRANSFERS_MAX: usize = 32;
/// A download fails if the server sends nothing for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A file of an imported message.
#[derive(Debug, Clone)]
pub struct Link {
    /// The workspace.
    pub workspace: WorkspaceId,
    /// The message's conversation.
    pub channel: ConversationId,
    /// The message's timestamp.
    pub us: Micros,
    /// The file's id in the archive.
    pub id: String,
}

/// The state of a link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// The message now shows the stored file.
    Attached,
    /// An earlier import has handled the link.
    Known,
    /// The node is downloading the file. Ask again.
    Downloading,
    /// The node waits for the content from the archive, through [`receive`].
    Wanted,
    /// The message keeps its link, for this reason.
    Skipped(String),
}

enum Transfer {
    Downloading,
    Receiving(Box<FileUpload>),
    Failed(String),
}

type TransferList = VecDeque<((WorkspaceId, String), Transfer)>;

/// A node's unfinished transfers, oldest first.
#[derive(Default)]
pub(super) struct Transfers(Mutex<TransferList>);

impl Transfers {
    /// Removes and returns a link's transfer. A download stays listed, unless it has ended.
    fn take(&self, link: &Link, has_ended: bool) -> Option<Transfer> {
        let mut all = self.0.lock();
        let at =
            all.iter().position(|((workspace, id), _)| *workspace == link.workspace && *id == link.id)?;
        if matches!(all[at].1, Transfer::Downloading) && !has_ended {
            return Some(Transfer::Downloading);
        }
        all.remove(at).map(|(_, transfer)| transfer)
    }
    /// Adds a transfer. Returns false if the link has one, or if the list is full of downloads.
    fn add(&self, link: &Link, transfer: Transfer) -> bool {
        let mut all = self.0.lock();
        let key = (link.workspace.clone(), link.id.clone());
        if all.iter().any(|(other, _)| *other == key) {
            return false;
        }
        if all.len() >= TRANSFERS_MAX {
            let idle = all.iter().position(|(_, transfer)| !matches!(transfer, Transfer::Downloading));
            let Some(idle) = idle else { return false };
            all.remove(idle);
        }
        all.push_back((key, transfer));
        true
    }
}

/// Takes the next step for a link. `is_in_archive` says that the caller has the content.
#[cluster::boxed]
pub async fn advance(
    context: &Context,
    store: &FileStore,
    link: &Link,
    is_in_archive: bool,
) -> Result<Progress, Failure> {
    match Pipeline::of(store).transfers.take(link, false) {
        Some(Transfer::Downloading) => return Ok(Progress::Downloading),
        Some(Transfer::Failed(why)) => return Ok(Progress::Skipped(why)),
        Some(Transfer::Receiving(_)) | None => {}
    }

    let log = Context::conversation(&link.workspace, &link.channel);
    let Some((shown, sender)) = link.message(context).await? else {
        return Ok(Progress::Skipped(code::MESSAGE_NOT_FOUND.into()));
    };
    let linked = shown.iter().find(|file| file.id == link.id);
    if linked.is_some() && shares::get(&*context.store, &log, &link.id, link.us).await?.is_some() {
        return Ok(Progress::Known);
    }
    if let Some(id) = link.local_id(context).await?
        && (linked.is_some() || shown.iter().any(|file| file.id == id.as_str()))
        && let Some(kept) = access::stored_metadata(context, &link.workspace, &id).await?
    {
        link.attach(context, store, &id, kept).await?;
        return Ok(if linked.is_some() { Progress::Attached } else { Progress::Known });
    }

    let Some(linked) = linked.cloned() else { return Ok(Progress::Known) };
    if was_deleted(context, &link.workspace, &link.id).await? {
        return Ok(Progress::Skipped("file_deleted".into()));
    }
    let Some(owner) = link.owner(context, &linked, &sender).await? else {
        return Ok(Progress::Skipped(code::FILE_NO_OWNER.into()));
    };
    if context.store.user(&link.workspace, &owner).await?.is_some_and(|row| row.erased) {
        return Ok(Progress::Skipped(code::USER_ERASED.into()));
    }
    Box::pin(quota::check(context, &link.workspace, &owner, linked.size, None)).await?;

    if is_in_archive {
        let upload = link.begin(context, &owner, &linked).await?;
        let is_added = Pipeline::of(store).transfers.add(link, Transfer::Receiving(Box::new(upload)));
        return Ok(if is_added { Progress::Wanted } else { Progress::Downloading });
    }
    if linked.url.is_empty() {
        return Ok(Progress::Skipped("file_no_link".into()));
    }
    if Pipeline::of(store).transfers.add(link, Transfer::Downloading) {
        context.host.spawn(
            "file download",
            run_download(context.clone(), store.clone(), link.clone(), owner, linked),
        );
    }
    Ok(Progress::Downloading)
}

/// Takes the base64 content of a [`Progress::Wanted`] link at this offset. Empty content ends the file, after which
/// [`advance`] attaches it.
#[cluster::boxed]
pub async fn receive(
    context: &Context,
    store: &FileStore,
    link: &Link,
    offset: u64,
    content: &str,
) -> Result<(), Failure> {
    let transfers = &Pipeline::of(store).transfers;
    let interrupted = || Failure::named("its transfer was interrupted; run the import again");
    let Some(Transfer::Receiving(mut upload)) = transfers.take(link, false) else {
        return Err(interrupted());
    };
    if upload.size() != offset {
        return Err(interrupted());
    }
    let bytes = BASE64_STANDARD.decode(content).map_err(|_| interrupted())?;
    if bytes.is_empty() {
        let (shown, _) = link.message(context).await?.unwrap_or_default();
        let linked = shown.into_iter().find(|file| file.id == link.id).ok_or_else(interrupted)?;
        return Box::pin(link.keep(context, store, *upload, &linked)).await;
    }
    upload.write(bytes.into()).await.map_err(upload_failure)?;
    transfers.add(link, Transfer::Receiving(upload)).then_some(()).ok_or_else(interrupted)
}

/// Returns the conversations that show a link's file, if an earlier import has stored it.
pub async fn conversations_of(
    context: &Context,
    link: &Link,
) -> Result<Option<Vec<ConversationId>>, StoreError> {
    let Some(id) = link.local_id(context).await? else { return Ok(None) };
    let kept = access::stored_metadata(context, &link.workspace, &id).await?;
    Ok(kept.map(|kept| kept.channels.iter().filter_map(|id| ConversationId::parse(id).ok()).collect()))
}

/// Returns whether an earlier import has stored the file with this id in its archive, and it has been deleted since.
#[cluster::boxed]
pub async fn was_deleted(context: &Context, workspace: &WorkspaceId, id: &str) -> Result<bool, StoreError> {
    let record = Table::Imports.rows(workspace, id).get(&*context.store, "").await?;
    let stored =
        record.filter(|record| !record.is_pending).and_then(|record| FileId::parse(&record.file).ok());
    let Some(stored) = stored else { return Ok(false) };
    Ok(access::stored_metadata(context, workspace, &stored).await?.is_none())
}

fn upload_failure(error: FileUploadError) -> Failure {
    match error {
        FileUploadError::TooLarge(_) => Failure::named(code::FILE_TOO_LARGE),
        error => Failure::named(error.to_string()),
    }
}

async fn run_download(context: Context, store: FileStore, link: Link, owner: UserId, linked: File) {
    let limit = Duration::from_millis(store.limits.upload_ms);
    let result = match context.host.timeout(limit, Box::pin(link.download(&context, &owner, &linked))).await {
        Ok(Ok(upload)) => Box::pin(link.keep(&context, &store, upload, &linked)).await,
        Ok(Err(failure)) => Err(failure),
        Err(_) => Err(Failure::named("its download took longer than files.upload_ms")),
    };
    let transfers = &Pipeline::of(&store).transfers;
    transfers.take(&link, true);
    if let Err(failure) = result {
        transfers.add(&link, Transfer::Failed(failure.code.into_owned()));
    }
}

impl Link {
    /// Returns the id under which an import has stored the file.
    async fn local_id(&self, context: &Context) -> Result<Option<FileId>, StoreError> {
        let local = Table::Imports.rows(&self.workspace, &self.id).get(&*context.store, "").await?;
        Ok(local.and_then(|local| FileId::parse(&local.file).ok()))
    }

    /// Returns the message's files, without deleted ones, and its sender.
    async fn message(&self, context: &Context) -> Result<Option<(Vec<File>, String)>, Failure> {
        let row =
            context.store.message(&Context::conversation(&self.workspace, &self.channel), self.us).await?;
        let existing = |files: Vec<File>| files.into_iter().filter(|file| !file.deleted).collect::<Vec<_>>();
        Ok(row.map(|row| (existing(row.content.unwrap_or_default().files), row.sender)))
    }

    /// Chooses the file's owner: its uploader, the message's sender, or a member of the conversation.
    async fn owner(&self, context: &Context, linked: &File, sender: &str) -> Result<Option<UserId>, Failure> {
        for user in [linked.user.as_str(), sender] {
            if let Ok(user) = UserId::parse(user)
                && context.store.user(&self.workspace, &user).await?.is_some()
            {
                return Ok(Some(user));
            }
        }
        let members = context.store.members(&Context::conversation(&self.workspace, &self.channel), None, 1);
        Ok(members.await?.rows.pop().map(|(user, _)| user))
    }

    #[cluster::boxed]
    async fn begin(&self, context: &Context, owner: &UserId, linked: &File) -> Result<FileUpload, Failure> {
        let File { name, title, filetype, alt_text, .. } = linked.clone();
        let metadata = UploadMetadata { name, title, filetype, alt_text };
        FileUpload::for_owner(context, &self.workspace, owner, metadata).await.map_err(upload_failure)
    }

    async fn download(
        &self,
        context: &Context,
        owner: &UserId,
        linked: &File,
    ) -> Result<FileUpload, Failure> {
        let failed = |why: String| Failure::named(format!("its download failed: {why}"));
        let stalled = || failed("the server stopped responding".into());
        let client = context.http_client.get().ok_or_else(|| failed("the node is starting".into()))?;
        let response = context.host.timeout(STALL_TIMEOUT, client.download(&linked.url, Vec::new())).await;
        let mut remote = response.map_err(|_| stalled())?.map_err(|error| failed(error.to_string()))?;

        if remote.status != 200 {
            return Err(failed(format!("HTTP status {}", remote.status)));
        }
        // Slack answers a request without a valid token with its sign-in page.
        if remote.content_type.starts_with("text/html")
            && linked.mimetype != "text/html"
            && linked.filetype != "html"
        {
            return Err(Failure::named(code::FILE_IS_PAGE));
        }

        let mut upload = self.begin(context, owner, linked).await?;
        while let Some(piece) =
            context.host.timeout(STALL_TIMEOUT, remote.pieces.next()).await.map_err(|_| stalled())?
        {
            upload.write(piece.map_err(|error| failed(error.to_string()))?).await.map_err(upload_failure)?;
        }
        Ok(upload)
    }

    /// Makes transferred content a file of its owner. No message shows it yet.
    async fn keep(
        &self,
        context: &Context,
        store: &FileStore,
        upload: FileUpload,
        linked: &File,
    ) -> Result<(), Failure> {
        let (id, _) = upload.finish().await.map_err(upload_failure)?;
        let arrived = store.read_record(&BlobNames::new(&self.workspace, &id).arrival_record()).await?;
        let arrived = arrived.ok_or_else(|| upload_failure(FileUploadError::Unknown))?;
        let file = pipeline::prepare(context, store, &self.workspace, &id, arrived).await?;
        let file = Some(File { created_us: linked.created_us.max(1), user: linked.user.clone(), ..file });
        // The record comes first, so that a repeated import finds the file. It is pending until the file exists, so
        // that an interruption does not count as a deletion.
        Box::pin(self.record(context, &id, true)).await?;
        let kept = KeptFile { file, channels: vec![self.channel.to_string()], public: String::new() };
        Box::pin(self.write(context, &id, kept, PutCondition::Absent)).await?;
        Box::pin(self.record(context, &id, false)).await
    }

    async fn record(&self, context: &Context, id: &FileId, is_pending: bool) -> Result<(), Failure> {
        let local = FileRecord { file: id.to_string(), is_pending, ..FileRecord::default() };
        Table::Imports.rows(&self.workspace, &self.id).put(context, "", local, PutCondition::Either).await?;
        Ok(())
    }

    async fn write(
        &self,
        context: &Context,
        id: &FileId,
        kept: KeptFile,
        when: PutCondition,
    ) -> Result<(), Failure> {
        let owner = id.owner().ok_or_else(|| Failure::named(code::FILE_NO_OWNER))?;
        let command = Command::by(&owner, items::keep(id.as_str(), What::KeptFile(kept), when));
        context.execute(Context::user(&self.workspace, &owner), command).await?;
        Ok(())
    }

    /// Shows the stored file in place of the link, and gives the conversation's members access to it.
    #[cluster::boxed]
    async fn attach(
        &self,
        context: &Context,
        store: &FileStore,
        id: &FileId,
        mut kept: KeptFile,
    ) -> Result<(), Failure> {
        let file = kept.file.clone().unwrap_or_default();
        if !kept.channels.contains(&self.channel.to_string()) {
            kept.channels.push(self.channel.to_string());
            Box::pin(self.write(context, id, kept, PutCondition::Present)).await?;
        }
        pipeline::record(context, store, &self.workspace, &file).await?;
        let log = Context::conversation(&self.workspace, &self.channel);
        let share = Share { context, log, us: self.us, file: &file };
        share.replace(&self.id).await?;
        share.list(false).await?;
        pipeline::start(context, store, &self.workspace, id, &file).await
    }
}
