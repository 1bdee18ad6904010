//! Imports the contents of the files that imported messages link to.

use super::commands;
use super::results::{FailedFile, FileLimits, ImportedFiles, Received};
use super::{ImportCounts, items, target, text, time};
use crate::{AdminError, usage};
use actors_context::Context;
use actors_files::FileStore;
use actors_files::import;
use actors_files::import::{Link, Progress};
use actors_files::upload::FileUploadError;
use proto::id::{ConversationId, WorkspaceId};
use serde_json::{Value, json};
use std::time::Duration;

/// Maximum number of files in one request.
const FILES_MAX: usize = 16;
/// Maximum length of a file's id in an archive, in characters.
const ID_CHARS_MAX: usize = 255;
/// Maximum time for which a request waits for its downloads, and the interval at which it checks them.
const WAIT_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

fn store(context: &Context) -> Result<&FileStore, AdminError> {
    let off = || AdminError::Usage(format!("--fetch-files needs a gateway: {}", FileUploadError::Off));
    context.files.store().ok_or_else(off)
}

/// Fails unless this node stores files.
pub(super) fn check(context: &Context) -> Result<Value, AdminError> {
    Ok(json!(FileLimits { size_max: store(context)?.limits.size_max }))
}

pub(super) fn link(workspace: &WorkspaceId, channel: &ConversationId, file: &Value) -> Link {
    let us = time(&file["ts"]).unwrap_or_default();
    let id = text(&file["id"], ID_CHARS_MAX);
    Link { workspace: workspace.clone(), channel: channel.clone(), us, id }
}

fn explained(why: &str) -> &str {
    if why == actors_files::quota::EXCEEDED { "the storage is full, or a quota is reached" } else { why }
}

/// Handles `files`, each with `ts`, `id` and `in_archive`.
pub(super) async fn import_files(context: &Context, args: &commands::Files) -> Result<Value, AdminError> {
    let (workspace, channel, _) = target(context, &args.workspace, &args.channel).await?;
    let store = store(context)?;
    let mut unfinished: Vec<&Value> = items(&args.files).iter().collect();
    if unfinished.len() > FILES_MAX {
        return usage(format!("files must have at most {FILES_MAX} entries"));
    }

    let mut counts = ImportCounts::default();
    let mut wanted = Vec::new();
    let mut failed = Vec::new();
    let deadline = context.host.monotonic() + WAIT_MAX;
    loop {
        for file in std::mem::take(&mut unfinished) {
            let link = link(&workspace, &channel, file);
            let progress = import::advance(context, store, &link, file["in_archive"] == true).await;
            match progress.unwrap_or_else(|failure| Progress::Skipped(failure.code.into_owned())) {
                Progress::Attached => counts.new += 1,
                Progress::Known => counts.known += 1,
                Progress::Downloading => unfinished.push(file),
                Progress::Wanted => wanted.push(file.clone()),
                Progress::Skipped(why) => {
                    failed.push(FailedFile { id: link.id, why: explained(&why).into() })
                }
            }
        }
        if unfinished.is_empty() || !wanted.is_empty() || context.host.monotonic() >= deadline {
            break;
        }
        context.host.sleep(POLL_INTERVAL).await;
    }

    actors_retention::record_import(context, &workspace).await?;
    Ok(json!(ImportedFiles { counts, wanted, unfinished: unfinished.into_iter().cloned().collect(), failed }))
}

/// Takes the base64 `content` of a wanted `file` at `offset`.
pub(super) async fn receive(context: &Context, args: &commands::FileContent) -> Result<Value, AdminError> {
    let (workspace, channel, _) = target(context, &args.workspace, &args.channel).await?;
    let store = store(context)?;
    let link = link(&workspace, &channel, &args.file);
    let offset = args.offset.unwrap_or(0);
    let content = args.content.as_str().unwrap_or("");
    let failure = import::receive(context, store, &link, offset, content).await.err();
    Ok(json!(Received { failed: failure.map(|failure| explained(&failure.code).into()) }))
}
