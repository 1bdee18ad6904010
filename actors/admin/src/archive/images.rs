//! Imports a profile photo or a custom emoji. Each is imported once, so one that was removed here does not come back.

use super::commands::{Check, Step};
use super::results::ImportCounts;
use super::{Mode, execute_with_retry};
use crate::command::{Definition, define};
use crate::{AdminError, arguments, define_commands, find};
use actors_api::account::base_url;
use actors_api::items::ITEMS_MAX;
use actors_context::{Context, items};
use actors_files::archives::Job;
use actors_files::{emoji, photos};
use actors_model::archive::DESTINATION_PREFIX;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::workspace_log::profile::PHOTO_URL;
use actors_slack::failure::Failure;
use base64::{Engine, prelude::BASE64_STANDARD};
use futures::StreamExt;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{Emoji, ItemKind};
use serde_json::Value;
use std::time::Duration;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Image {
        verb: "archive.image",
        right: Operate,
        effect: Batch,
        apply_takes: (Context),
        output: ImportCounts,
    }
}

pub(crate) const CHECKS: &[Definition<Context>] = &[define::<Check<Image>>()];

/// Maximum size of an image in a request. In base64, it fits a request.
pub const BYTES_MAX: usize = emoji::BYTES_MAX;
/// The reason for leaving out a larger one.
pub const TOO_LARGE: &str = "the image is larger than 512 KiB, or has too many pixels";
/// Maximum size and duration of a download.
const DOWNLOAD_BYTES_MAX: usize = 4 << 20;
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(15);

arguments! {
    /// A user's photo, or a custom emoji.
    pub struct Image {
        /// Workspace name or id.
        workspace: String,
        /// The id of the user whose photo it is.
        #[arg(skip)]
        photo_of: Option<String>,
        /// The emoji's name.
        #[arg(skip)]
        emoji: Option<String>,
        /// The emoji that this one is an alias for.
        #[arg(skip)]
        alias_for: Option<String>,
        /// The image, in base64.
        #[arg(skip)]
        content: Value,
        /// Without content, the link from which the node downloads the image.
        #[arg(skip)]
        url: Value,
    }
}

/// What an image is imported as.
enum Subject {
    Photo(UserId),
    Emoji(String),
}

impl Subject {
    /// Returns the id of the item that records the import. An emoji's name can be as long as an item's id.
    fn record_id(&self) -> String {
        match self {
            Self::Photo(user) => format!("{DESTINATION_PREFIX}photo:{user}"),
            Self::Emoji(name) => {
                format!("{DESTINATION_PREFIX}emoji:{:016x}", xxhash_rust::xxh3::xxh3_64(name.as_bytes()))
            }
        }
    }
}

fn skipped(why: &str) -> ImportCounts {
    let mut counts = ImportCounts::default();
    counts.skip(why);
    counts
}

impl Step for Image {
    const CHECK_VERB: &'static str = "archive.check_image";

    async fn check(self, context: &Context) -> Result<ImportCounts, AdminError> {
        Box::pin(self.import(context, Mode::Check)).await
    }
}

impl Image {
    async fn apply(self, context: &Context) -> Result<ImportCounts, AdminError> {
        Box::pin(self.import(context, Mode::Write)).await
    }

    async fn import(&self, context: &Context, mode: Mode) -> Result<ImportCounts, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let log = Context::workspace(&workspace);
        let user = self.photo_of.as_deref().and_then(|user| UserId::parse(user).ok());
        let name = self.emoji.as_deref().and_then(|name| crate::emoji::stored_name(name).ok());
        let Some(subject) = user.map(Subject::Photo).or(name.map(Subject::Emoji)) else {
            return Ok(skipped(code::INVALID_NAME));
        };

        let exists = match &subject {
            Subject::Emoji(name) => context.store.item(&log, ItemKind::Emoji, name).await?.is_some(),
            Subject::Photo(user) => match context.store.user(&workspace, user).await? {
                Some(row) if row.erased => return Ok(skipped(code::USER_ERASED)),
                Some(row) => photos::hash(&row).is_some(),
                None if mode == Mode::Write => return Ok(skipped(code::USER_NOT_FOUND)),
                None => false,
            },
        };
        if exists || context.value(&log, &subject.record_id()).await?.is_some() {
            return Ok(ImportCounts { known: 1, ..ImportCounts::default() });
        }

        if mode == Mode::Write {
            if let Err(failure) = self.store(context, &workspace, &subject).await {
                return Ok(skipped(explain(&failure)));
            }
            // The record comes last, so that an interrupted import tries again.
            execute_with_retry(context, &log, items::set_value(subject.record_id(), "imported".to_owned()))
                .await?;
        }
        Ok(ImportCounts { new: 1, ..ImportCounts::default() })
    }

    #[cluster::boxed]
    async fn store(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
        subject: &Subject,
    ) -> Result<(), Failure> {
        let public_url = |path: String| format!("{}files-pub/{path}", base_url(context));
        let keep = |name: &str, emoji| items::keep(name, What::Emoji(emoji), PutCondition::Absent);
        let operation = match (subject, &self.alias_for) {
            (Subject::Photo(user), _) => {
                let path = photos::import(context, workspace, user, self.bytes(context).await?).await?;
                Operation::ChangeUser {
                    user: user.clone(),
                    fields: vec![(PHOTO_URL.to_owned(), public_url(path))],
                }
            }
            (Subject::Emoji(name), Some(other)) => {
                let alias_for = crate::emoji::stored_name(other).ok().filter(|other| other != name);
                let alias_for = alias_for.ok_or_else(|| Failure::named(code::INVALID_NAME))?;
                keep(name, Emoji { url: String::new(), alias_for })
            }
            (Subject::Emoji(name), None) => {
                let encoded = emoji::encode(&self.bytes(context).await?);
                let path = emoji::add(context, workspace, &encoded).await?;
                keep(name, Emoji { url: public_url(path), alias_for: String::new() })
            }
        };

        execute_with_retry(context, &Context::workspace(workspace), Command::system("", operation)).await?;
        Ok(())
    }

    async fn bytes(&self, context: &Context) -> Result<Vec<u8>, Failure> {
        let url = if self.content.is_null() { self.url.as_str() } else { None };
        let Some(url) = url else {
            let content = self.content.as_str().unwrap_or_default();
            return BASE64_STANDARD.decode(content).map_err(|_| Failure::named(code::BAD_IMAGE));
        };
        let downloaded = context.host.timeout(DOWNLOAD_TIMEOUT, Box::pin(download(context, url))).await;
        downloaded.map_err(|_| download_failure("it took too long"))?
    }
}

fn download_failure(why: impl std::fmt::Display) -> Failure {
    // A reason with a colon would be read as the name of a part, followed by a reason.
    Failure::named(format!("its download failed ({})", why.to_string().replace(": ", ", ")))
}

async fn download(context: &Context, url: &str) -> Result<Vec<u8>, Failure> {
    let client = context.http_client.get().ok_or_else(|| download_failure("the node is starting"))?;
    let mut remote = client.download(url, Vec::new()).await.map_err(download_failure)?;
    if remote.status != 200 {
        return Err(download_failure(format!("HTTP status {}", remote.status)));
    }
    let mut image = Vec::new();
    while let Some(piece) = remote.pieces.next().await {
        image.extend_from_slice(&piece.map_err(download_failure)?);
        if image.len() > DOWNLOAD_BYTES_MAX {
            return Err(Failure::named(code::TOO_LARGE));
        }
    }
    Ok(image)
}

fn explain(failure: &Failure) -> &str {
    match failure.code.as_ref() {
        code::BAD_IMAGE => "it is not a valid PNG, JPEG or GIF image",
        code::TOO_LARGE => TOO_LARGE,
        code::FILE_UPLOADS_DISABLED => "the node has no file storage",
        _ if failure.is_retryable() => code::INTERNAL_ERROR,
        code => code,
    }
}

/// Returns why an administrator's import may not make a request: it changes no profile of a user that it has not
/// created, and adds no more emoji than the administrator could.
pub(super) async fn refusal(
    context: &Context,
    job: &Job,
    args: &Value,
) -> Result<Option<&'static str>, AdminError> {
    if let Some(user) = args["photo_of"].as_str().filter(|user| !user.is_empty()) {
        let user = UserId::parse(user).map_err(|_| Refusal::Named(code::USER_NOT_FOUND))?;
        let is_foreign = context.store.user(&job.workspace, &user).await?.is_some()
            && !job.has_created(context, user.as_str()).await?;
        return Ok(is_foreign.then_some("the user was already here, and keeps their profile"));
    }
    let existing = context.all_items(&Context::workspace(&job.workspace), ItemKind::Emoji).await?;
    let is_full = existing.len() >= ITEMS_MAX && existing.iter().all(|(name, _)| args["emoji"] != *name);
    Ok(is_full.then_some("the workspace has reached its limit on emoji"))
}
