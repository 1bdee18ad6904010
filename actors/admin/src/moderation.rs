//! The commands that delete any user's messages and files, and list and revoke public links.

use crate::manager::{Changed, Manager};
use crate::page::{self, Page};
use crate::{AdminError, arguments, define_commands};
use actors_api::files::removal;
use actors_context::Context;
use actors_files::access;
use actors_model::command::{Command as LogCommand, Operation};
use actors_store::LogId;
use proto::code;
use proto::id::{FileId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::{self, Micros};
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, KeptFile, Reach};
use serde::Serialize;

/// Number of users whose files are read for one page of links.
const LINK_USERS: usize = 50;
/// Number of files in one read. A page of links ends once it has read as many.
const LINK_FILES: usize = 200;

define_commands! {
    pub(crate) const COMMANDS for Context;

    DeleteMessage {
        verb: "message.delete",
        words: "message delete",
        right: ManageWorkspace,
        effect: Change,
        administrators: Moderate,
        apply_takes: (Manager),
        output: Changed,
    }
    DeleteFile {
        verb: "file.delete",
        words: "file delete",
        right: ManageWorkspace,
        effect: Change,
        administrators: Moderate,
        apply_takes: (Manager),
        output: Changed,
    }
    // Revoking a link shows nothing of the file, so an administrator may do it to one that they cannot read.
    Unpublish {
        verb: "file.unpublish",
        words: "file unpublish",
        right: ManageWorkspace,
        effect: Change,
        administrators: Moderate,
        apply_takes: (Workspace),
        output: Changed,
    }
    Links {
        verb: "file.links",
        words: "file links",
        right: ManageWorkspace,
        effect: Read,
        administrators: Moderate,
        apply_takes: (Manager),
        output: Page<Link>,
    }
}

/// Parses the argument `ts`.
pub(crate) fn message_time(text: &str) -> Result<Micros, AdminError> {
    let usage = "ts must be a message's timestamp, such as 1700000000.000100";
    ts::parse(text).ok_or_else(|| AdminError::Usage(usage.to_owned()))
}

/// Deletes a message in a moderator's name, or else as the system. The caller has recorded that in the audit log.
pub(crate) async fn delete_message(
    context: &Context,
    log: LogId,
    by: Option<&UserId>,
    target_us: Micros,
) -> Result<(), Refusal> {
    let delete = LogCommand::system("", Operation::Delete { target_us });
    context.execute(log, LogCommand { sender: by.cloned(), reach: Reach::Anywhere, ..delete }).await.map(drop)
}

arguments! {
    /// Delete any user's message. Its replies and files stay.
    struct DeleteMessage {
        /// The message's timestamp.
        ts: String,
        ..channel,
        ..workspace,
    }

    /// Delete any user's file, wherever it is shared.
    struct DeleteFile {
        /// The file's id.
        file: String,
        ..workspace,
    }

    /// Revoke a file's public link.
    struct Unpublish {
        /// The file's id.
        file: String,
        ..workspace,
    }

    /// List the files that have a public link.
    struct Links { ..workspace, ..after }
}

impl DeleteMessage {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let log = Context::conversation(&manager.workspace, &manager.channel(&self.channel).await?);
        delete_message(manager.context, log, manager.sender(), message_time(&self.ts)?).await?;
        Ok(Changed { id: self.ts })
    }
}

fn no_file(name: &str) -> AdminError {
    AdminError::NotFound { kind: "file", name: name.to_owned() }
}

fn file_id(name: &str) -> Result<FileId, AdminError> {
    FileId::parse(name).map_err(|_| no_file(name))
}

impl DeleteFile {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let id = file_id(&self.file)?;
        if let Some(me) = manager.admin {
            access::find(context, &me.login, &id).await?.ok_or_else(|| no_file(&self.file))?;
        }
        access::stored_metadata(context, workspace, &id).await?.ok_or_else(|| no_file(&self.file))?;
        match removal::delete_file(context, workspace, &id).await {
            Ok(()) => Ok(Changed { id: self.file }),
            Err(failure) if failure.code == code::FILE_NOT_FOUND => Err(no_file(&self.file)),
            Err(failure) if failure.code == Refusal::Unknown.code() => Err(Refusal::Unknown.into()),
            Err(failure) => Err(Refusal::Unavailable(format!("cannot delete the file: {failure}")).into()),
        }
    }
}

impl Unpublish {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Changed, AdminError> {
        removal::unpublish(context, &workspace, &file_id(&self.file)?).await?;
        Ok(Changed { id: self.file })
    }
}

impl Links {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Link>, AdminError> {
        let (mut links, next) = self.read(manager.context, &manager.workspace).await?;
        for link in &mut links {
            if let Some(me) = manager.admin
                && access::find(manager.context, &me.login, &file_id(&link.id)?).await?.is_none()
            {
                link.name.clear();
            }
        }
        Ok(Page::until("links", links, next))
    }

    /// Reads one page. The cursor is the last completed user, a colon, and the last file of the next user.
    async fn read(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
    ) -> Result<(Vec<Link>, Option<String>), AdminError> {
        let cursor = self.after.as_deref().unwrap_or_default();
        let (mut completed, last_file) = cursor.split_once(':').unwrap_or((cursor, ""));
        let after = page::after((!completed.is_empty()).then(|| completed.to_owned()))?;
        let users = context.store.users(workspace, after, LINK_USERS).await?;
        let resumed = FileId::parse(last_file).ok().and_then(|file| file.owner());

        let mut links = Vec::new();
        let mut files_read = 0;
        for (user, _) in &users.rows {
            if files_read >= LINK_FILES {
                return Ok((links, Some(format!("{completed}:"))));
            }
            let after = (resumed.as_ref() == Some(user)).then(|| last_file.to_owned());
            let files = context
                .store
                .items(&Context::user(workspace, user), ItemKind::File, after, LINK_FILES)
                .await?;
            links.extend(files.rows.iter().filter_map(|(_, row)| Link::of(user, row)));

            if files.more
                && let Some((last, _)) = files.rows.last()
            {
                return Ok((links, Some(format!("{completed}:{last}"))));
            }
            completed = user.as_str();
            files_read += files.rows.len();
        }
        Ok((links, users.more.then(|| format!("{completed}:"))))
    }
}

/// A file with a public link. The link itself is left out, because it would open the file.
#[derive(Serialize)]
struct Link {
    id: String,
    user: String,
    name: String,
    size: u64,
    created: u64,
}

impl Link {
    fn of(user: &UserId, row: &ItemRow) -> Option<Self> {
        let Some(What::KeptFile(KeptFile { file: Some(file), public, .. })) = &row.what else { return None };
        (!public.is_empty()).then(|| Self {
            id: file.id.clone(),
            user: user.to_string(),
            name: file.name.clone(),
            size: file.size,
            created: row.created_us / 1_000_000,
        })
    }
}
