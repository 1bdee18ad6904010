//! The requests with which an export reads the contents of files, and one user's own data.

use super::jobs::unavailable;
use super::results::{FilePiece, FileRead, Listing};
use super::{commands, export, items};
use crate::{AdminError, arguments, define_commands, find};
use actors_context::Context;
use actors_files::upload::FileUploadError;
use actors_files::{BlobNames, access, scan};
use actors_slack::json::{self, Viewer};
use base64::{Engine, prelude::BASE64_STANDARD};
use proto::id::{ConversationId, FileId, WorkspaceId};
use proto::v1::ItemKind;
use serde_json::{Value, json};

define_commands! {
    pub(crate) const COMMANDS for Context;

    ReadFile {
        verb: "archive.read_file",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Workspace),
        output: Value,
    }
    ListReadable {
        verb: "archive.list_readable",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: Value,
    }
    Person {
        verb: "archive.person",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Workspace),
        output: Value,
    }
    PersonalItems {
        verb: "archive.personal_items",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Workspace),
        output: Value,
    }
}

/// Size of the content in one response, before base64.
const PIECE_BYTES: u64 = 512 * 1024;
/// Maximum number of items in a page. That many of the largest size fit in a response.
const PAGE_ITEMS_MAX: usize = 25;

arguments! {
    /// Asks for a part of a file. The result has `name`, `content` and `next`, or the reason why it is `missing`.
    pub struct ReadFile {
        /// Workspace name or id.
        workspace: String,
        /// The file's id.
        file: String,
        /// The conversation in which the file must be shared.
        #[arg(skip)]
        channel: Option<String>,
        /// Without a conversation, the id of the user who must own the file.
        #[arg(skip)]
        user: Option<String>,
        /// The position of the part, in bytes.
        #[arg(skip)]
        offset: u64,
    }

    /// Asks for a page of the conversations that a user may read.
    pub struct ListReadable {
        /// Workspace name or id.
        workspace: String,
        ..user,
        /// Whether to include private and direct ones.
        #[arg(skip)]
        all: bool,
        ..after,
    }

    /// Asks for one user's full profile.
    pub struct Person {
        /// Workspace name or id.
        workspace: String,
        ..user,
    }

    /// Asks for a page of one of a user's lists.
    pub struct PersonalItems {
        /// Workspace name or id.
        workspace: String,
        ..user,
        /// The name of the list.
        list: String,
        ..after,
    }
}

impl ReadFile {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Value, AdminError> {
        const LINK: &str = "it is only a link, or it has been deleted";
        let missing = |why: &str| Ok(json!(FileRead { piece: None, missing: Some(why.to_owned()) }));
        let off =
            || AdminError::Usage(format!("an export of files needs a gateway: {}", FileUploadError::Off));
        let store = context.files.store().ok_or_else(off)?;
        let Ok(id) = FileId::parse(&self.file) else { return missing(LINK) };
        // An id in a message proves nothing, because an imported message can name any file.
        let belongs = match self.channel.as_deref().and_then(|channel| ConversationId::parse(channel).ok()) {
            Some(channel) => !access::sharing_messages(context, &workspace, &channel, &id).await?.is_empty(),
            None => id.owner().is_some_and(|owner| self.user.as_deref() == Some(owner.as_str())),
        };
        let kept = access::stored_metadata(context, &workspace, &id).await?;
        if !belongs {
            return missing(LINK);
        }
        let Some(file) = kept.and_then(|kept| kept.file) else { return missing(LINK) };
        if scan::check(&file).is_err() {
            return missing("it has not passed the virus scan");
        }
        let end = file.size.min(self.offset.saturating_add(PIECE_BYTES));
        let blob = BlobNames::new(&workspace, &id).content(&file);
        let Some(reader) =
            store.blobs.read(&blob, Some(self.offset.min(end)..end)).await.map_err(unavailable)?
        else {
            return missing("its content is missing from the file storage");
        };
        if reader.size != file.size {
            return missing("its content in the file storage has another size");
        }

        let content = BASE64_STANDARD.encode(reader.read_to_end().await.map_err(unavailable)?);
        let next = (end < file.size).then_some(end);
        let piece = Some(FilePiece { name: file.name, size: file.size, content, next });
        Ok(json!(FileRead { piece, missing: None }))
    }
}

impl ListReadable {
    async fn apply(self, context: &Context) -> Result<Value, AdminError> {
        let Self { workspace, user, all, after } = self;
        let user = find::user(context, &find::workspace(context, &workspace).await?, &user).await?;
        export::conversations(context, &commands::ListConversations { workspace, all, after }, Some(&user))
            .await
    }
}

impl Person {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Value, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        let row = context.public_url(&workspace).user(&row);
        Ok(json!(json::user(&workspace, &user, &row, Viewer { email: true, now_us: context.host.now_us() })))
    }
}

impl PersonalItems {
    /// The name of each list, and the kind of its items.
    pub const LISTS: [(&'static str, ItemKind); 5] = [
        ("files", ItemKind::File),
        ("preferences", ItemKind::Preference),
        ("reminders", ItemKind::Reminder),
        ("saved items", ItemKind::Star),
        ("scheduled messages", ItemKind::Scheduled),
    ];

    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Value, AdminError> {
        let log = Context::user(&workspace, &find::user(context, &workspace, &self.user).await?);
        let found = Self::LISTS.into_iter().find(|(name, _)| *name == self.list);
        let (_, kind) = found.ok_or(AdminError::NotFound { kind: "list", name: self.list })?;
        let page = context.store.items(&log, kind, self.after, PAGE_ITEMS_MAX).await?;
        let next = if page.more { page.rows.last().map(|(id, _)| id.clone()) } else { None };
        let public_url = context.public_url(&workspace);
        let rows = page
            .rows
            .into_iter()
            .filter_map(|(id, row)| items::exported(&id, public_url.item(&row).into_owned()));
        Ok(Listing { rows: rows.collect(), next }.named("items"))
    }
}
