//! The drafts that a person's browsers share. Only a session cookie reaches them, so no app can read them.
//!
//! A save names the version that it replaces, and the browser merges after a conflict. A sent draft stays as a row
//! without content. Its `saves` tell a browser that missed an answer that its text did arrive, and has been sent.

use crate::args;
use actors_api::{ApiResult, Call};
use actors_channel::channel::load;
use actors_context::{Context, items};
use actors_model::command::Command;
use actors_model::item_table::{DRAFT_PREFIX, PutCondition};
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_store::LogId;
use proto::code;
use proto::id::ConversationId;
use proto::v1::item_row::What;
use proto::v1::{FileRecord, ItemKind, ItemRow};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Maximum number of a user's drafts, including empty ones. Concurrent saves can each add one more.
const DRAFTS_MAX: usize = 100;
/// Maximum size of a stored draft, in bytes.
const DRAFT_BYTES_MAX: usize = 48 * 1024;
/// Number of drafts in one read.
const PAGE_DRAFTS: usize = 32;

/// The part of a draft that browsers write. The server does not interpret it.
#[derive(Default, Serialize, Deserialize)]
struct Written {
    content: String,
    /// The id of each browser's latest save.
    saves: Vec<String>,
}

#[derive(Default, Serialize)]
struct Draft {
    /// `CHANNEL/THREAD_US`.
    id: String,
    /// 0 if nothing is stored.
    version: u64,
    updated_us: u64,
    #[serde(flatten)]
    written: Written,
}

impl Draft {
    fn new(item_id: &str, row: Option<ItemRow>) -> Self {
        let id = item_id.trim_start_matches(DRAFT_PREFIX).replace(':', "/");
        let Some(ItemRow { what: Some(What::FileRecord(record)), updated_us, .. }) = row else {
            return Self { id, ..Self::default() };
        };
        let written = serde_json::from_str(&record.text).unwrap_or_default();
        Self { id, version: record.text_seq, updated_us, written }
    }
}

/// Returns all drafts, or only the one that `id` names.
pub(crate) async fn list(call: &Call) -> ApiResult {
    let args = args::ListDrafts::parse(&call.args);
    let drafts = match args.id {
        Some(id) => vec![read(call, &item_id(&id)?).await?],
        None => all(call).await?,
    };
    Ok(json::object(json!({ "drafts": drafts })))
}

/// Replaces a draft if it still has this `version`. In either case, returns the draft that is stored now.
#[cluster::boxed]
pub(crate) async fn save(call: &Call) -> ApiResult {
    let args = args::SaveDraft::parse(&call.args);
    let id = item_id(args.id.get()?)?;
    let version = args.version.get()?.parse();
    let version = version.map_err(|_| Failure::argument("version", "must be a whole number"))?;
    let text = json!(Written { content: args.content, saves: args.saves.read()? }).to_string();
    if text.len() > DRAFT_BYTES_MAX {
        return Err(Failure::named(code::DRAFT_TOO_LONG));
    }
    if version == 0 {
        make_room(call, &id).await?;
    }
    Box::pin(replace(call, id.clone(), version, text)).await?;
    let stored = read(call, &id).await.map_err(crate::after_change)?;
    Ok(json::object(json!({ "drafts": [stored] })))
}

/// Removes the oldest empty drafts if another draft would exceed the limit.
#[cluster::boxed]
async fn make_room(call: &Call, new_id: &str) -> Result<(), Failure> {
    let mut others = all(call).await?;
    others.retain(|draft| item_id(&draft.id).is_ok_and(|id| id != new_id));
    let excess = (others.len() + 1).saturating_sub(DRAFTS_MAX);
    others.retain(|draft| draft.written.content.is_empty());
    others.sort_by_key(|draft| draft.version);
    for draft in others.get(..excess).ok_or_else(|| Failure::named(code::TOO_MANY_DRAFTS))? {
        replace(call, item_id(&draft.id)?, draft.version, String::new()).await?;
    }
    Ok(())
}

/// Replaces one version of a row, or removes it if `text` is empty. Does nothing if the row has another version.
async fn replace(call: &Call, id: String, version: u64, text: String) -> Result<(), Failure> {
    let record = FileRecord { text, text_seq: version, ..FileRecord::default() };
    let command = Command::by(call.user(), items::keep(id, What::FileRecord(record), PutCondition::Either));
    match call.execute(log(call), command).await {
        Err(failure) if failure.code != code::ITEM_EXISTS => Err(failure),
        _ => Ok(()),
    }
}

async fn read(call: &Call, item_id: &str) -> Result<Draft, Failure> {
    Ok(Draft::new(item_id, call.context.store.item(&log(call), ItemKind::FileRecord, item_id).await?))
}

async fn all(call: &Call) -> Result<Vec<Draft>, Failure> {
    let log = log(call);
    let read = |after: Option<String>| {
        let after = after.unwrap_or_else(|| DRAFT_PREFIX.to_owned());
        call.context.store.items(&log, ItemKind::FileRecord, Some(after), PAGE_DRAFTS)
    };
    let rows = load::all_pages(read).await?.into_iter().filter(|(id, _)| id.starts_with(DRAFT_PREFIX));
    Ok(rows.map(|(id, row)| Draft::new(&id, Some(row))).collect())
}

/// The deletion of a channel finds its id between the colons.
fn item_id(id: &str) -> Result<String, Failure> {
    let parts = id.split_once('/').and_then(|(channel, thread_us)| {
        Some((ConversationId::parse(channel).ok()?, thread_us.parse::<u64>().ok()?))
    });
    let (channel, thread_us) = parts.ok_or_else(|| Failure::argument("id", "must be CHANNEL/THREAD_US"))?;
    Ok(format!("{DRAFT_PREFIX}{channel}:{thread_us}"))
}

fn log(call: &Call) -> LogId {
    Context::user(call.workspace(), call.user())
}
