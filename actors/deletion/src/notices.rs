//! Passes a deletion on to the other regions. Their copies of the logs follow by replication, but their operators'
//! audit logs and their archives do not.
//!
//! A notice is an item beside the records, and stays until every other region has applied it. It holds hashes in place
//! of the subject's names, so a deletion can finish while a region is down.

use crate::{StepResult, logs, records};
use actors_access::auth;
use actors_context::Context;
use actors_model::command::Operation;
use actors_model::item_table::PutCondition;
use futures::FutureExt;
use proto::id::WorkspaceId;
use proto::v1::item_row::What;
use proto::v1::{Deletion, FileRecord, ItemKind};

fn hash(record: &Deletion, name: &str) -> String {
    auth::hash(&format!("{} {name}", record.subject))
}

/// Stores the notice of a deletion, if there are other regions.
pub(crate) async fn add(context: &Context, record: &Deletion) -> StepResult {
    if !context.router.has_homes() {
        return Ok(());
    }
    let names = record.names.iter().map(|name| hash(record, name)).collect();
    let text = serde_json::to_string(&Deletion { names, ..record.clone() })?;
    let what = What::FileRecord(FileRecord { text, ..FileRecord::default() });
    let id = auth::hash(&format!("{} {}", records::id_of(record), record.started_us));
    Ok(context.put_item(&records::log(), &id, what, PutCondition::Either).await?)
}

/// Returns the notices after this id, each with its id. The list is empty at the end.
pub async fn list(context: &Context, after: Option<String>) -> StepResult<Vec<(String, Deletion)>> {
    let page = context.store.items(&records::log(), ItemKind::FileRecord, after, logs::PAGE_ITEMS).await?;
    let mut notices = Vec::new();
    for (id, item) in page.rows {
        if let Some(What::FileRecord(record)) = item.what {
            notices.push((id, serde_json::from_str(&record.text)?));
        }
    }
    Ok(notices)
}

/// Removes a notice that all other regions have applied.
pub async fn remove(context: &Context, id: String) -> StepResult {
    logs::remove(context, &records::log(), Operation::Drop { kind: ItemKind::FileRecord, id }).await
}

/// Applies another region's notice. It can be repeated, and needs the `channels` role.
pub async fn apply(context: &Context, notice: &Deletion) -> StepResult {
    let workspace = &WorkspaceId::parse(&notice.workspace)?;
    actors_files::forget_if_elsewhere(context, workspace).boxed().await?;
    let is_name = |text: &str| notice.names.contains(&hash(notice, text));
    Ok(actors_audit::names::forget_matching(context, workspace, &notice.subject, &[], &is_name).await?)
}
