//! The searchable text of files. It is kept in the store, so that an indexer needs no access to the file storage.

mod plain;

pub use actors_files_contract::text::{DOCUMENT_BYTES_MAX, ExtractError, TextExtractor, TextFormat};
pub use plain::decode;

use super::pipeline::Pipeline;
use super::pipeline::record::JobRecord;
use super::records::Table;
use super::{BlobNames, FileStore, shares};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::{LogId, Store, StoreError};
use cluster::jobs::stored::Stopped;
use futures::FutureExt;
use proto::id::{FileId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{File, FileRecord, MessageRow};

/// Maximum size of a stored part, which must fit an item, and the maximum number of parts.
const PART_BYTES_MAX: usize = 60_000;
const PARTS_MAX: usize = 4;
/// Maximum size of a file's searchable text, in bytes.
pub const TEXT_BYTES_MAX: usize = PART_BYTES_MAX * PARTS_MAX;
/// Number of bytes read from the start of a plain-text file.
const PLAIN_BYTES_MAX: u64 = 1024 * 1024;
/// Number of bytes read from the start of a text file for its preview.
pub const PREVIEW_BYTES_MAX: u64 = 128 * 1024;

/// Returns the decoded start of a text file, without an access check. Returns `None` if the content is missing.
#[cluster::boxed]
pub async fn preview(
    context: &Context,
    store: &FileStore,
    names: &BlobNames,
    file: &File,
) -> Result<Option<String>, Failure> {
    let end = file.size.min(PREVIEW_BYTES_MAX);
    let is_cut = file.size > PREVIEW_BYTES_MAX;
    let Some(reading) = store.blobs.read(&names.content(file), Some(0..end)).await? else { return Ok(None) };
    let bytes = reading.read_to_end().await?;
    Ok(context.host.blocking(move || decode(&bytes, is_cut)).await)
}

/// Extracts and stores a file's text, unless it is stored already. Returns whether the file has text.
pub(super) async fn add(job: &JobRecord<'_>, file: &File) -> Result<bool, Stopped<Failure>> {
    let JobRecord { context, store, workspace, id, .. } = *job;
    let (Some(extractor), Some(format)) = (&store.options().extractor, TextFormat::of(file)) else {
        return Ok(false);
    };
    let rows = Table::Texts.rows(workspace, id.as_str());
    let _worker = Pipeline::of(store).texts.worker().await;
    if rows.get(&*context.store, "0").await.map_err(Failure::from)?.is_some() {
        return Ok(true);
    }

    let range = (format == TextFormat::Plain).then_some(0..file.size.min(PLAIN_BYTES_MAX));
    let blob = BlobNames::new(workspace, id).content(file);
    let Some(content) = store.blobs.read(&blob, range).await.map_err(Failure::from)? else {
        return Ok(false);
    };
    let count =
        |result: &'static str| metrics::counter!("waggle_file_texts_total", "result" => result).increment(1);
    let extracting = async { extractor.extract(format, content).await };
    let parts = match job.run(extracting.boxed()).await? {
        Ok(text) if format == TextFormat::Plain => split(&plain::without_json_escapes(text)),
        Ok(text) => split(&text),
        Err(ExtractError::Unavailable(why)) => return Err(Failure::named(why).into()),
        Err(ExtractError::Unreadable(why)) => {
            tracing::info!(file = file.id, why, "cannot read a file's text; it is found by its name only");
            count("unreadable");
            return Ok(false);
        }
    };

    // The first part is written last, so its presence shows that the text is complete.
    for (number, text) in parts.iter().enumerate().rev() {
        let record = FileRecord { text: text.clone(), ..FileRecord::default() };
        rows.put(context, &number.to_string(), record, PutCondition::Absent).await.map_err(Failure::from)?;
    }
    count(if parts.is_empty() { "empty" } else { "indexed" });
    Ok(!parts.is_empty())
}

/// Collapses white space, and cuts the start of a text into parts.
fn split(text: &str) -> Vec<String> {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    let text = words.collect::<Vec<_>>().join(" ");
    let mut rest = text.as_str();
    let mut parts = Vec::new();
    while !rest.is_empty() && parts.len() < PARTS_MAX {
        let (part, after) = rest.split_at(rest.floor_char_boundary(PART_BYTES_MAX));
        parts.push(part.to_owned());
        rest = after;
    }
    parts
}

/// Makes a file's text searchable in a further message. If the text is not stored yet, the file's job does that.
#[cluster::boxed]
pub async fn list_in_message(context: &Context, log: &LogId, us: Micros, file: &File) -> Result<(), Failure> {
    let rows = Table::Texts.rows(&log.workspace, &file.id);
    if TextFormat::of(file).is_some() && rows.get(&*context.store, "0").await?.is_some() {
        let share = shares::Share { context, log: log.clone(), us, file };
        share.list(true).await?;
    }
    Ok(())
}

/// Removes a file's text from the views and from the log.
pub(super) async fn remove(context: &Context, workspace: &WorkspaceId, id: &FileId) -> Result<(), Failure> {
    let rows = Table::Texts.rows(workspace, id.as_str());
    for (suffix, ..) in rows.list(&*context.store, "", PARTS_MAX).await? {
        rows.remove(context, &suffix).await?;
    }
    Ok(())
}

/// Returns a file's text, without an access check. It is empty if the file has none.
#[cluster::boxed]
pub async fn of_file(store: &dyn Store, workspace: &WorkspaceId, id: &str) -> Result<String, StoreError> {
    let rows = Table::Texts.rows(workspace, id);
    let mut text = String::new();
    for number in 0..PARTS_MAX {
        let Some(part) = rows.get(store, &number.to_string()).await? else { break };
        text.push_str(&part.text);
    }
    Ok(text)
}

/// Returns the text of one file of the message with this timestamp.
#[cluster::boxed]
pub async fn of_share(
    store: &dyn Store,
    log: &LogId,
    file: &File,
    us: Micros,
) -> Result<Option<String>, StoreError> {
    // The id alone proves nothing, because an imported message can name any file.
    let has_text = !file.deleted
        && TextFormat::of(file).is_some()
        && shares::get(store, log, &file.id, us).await?.is_some_and(|share| share.has_text);
    Ok(if has_text { Some(of_file(store, &log.workspace, &file.id).await?) } else { None })
}

/// Returns the texts of a message's files. A message without files costs no read.
pub async fn of_message(store: &dyn Store, log: &LogId, row: &MessageRow) -> Result<Vec<String>, StoreError> {
    let mut texts = Vec::new();
    let mut bytes = 0;
    for file in row.content.as_ref().map_or(&[][..], |content| &content.files) {
        if bytes < 2 * TEXT_BYTES_MAX
            && let Some(text) = of_share(store, log, file, row.us).await?
        {
            bytes += text.len();
            texts.push(text);
        }
    }
    Ok(texts)
}
