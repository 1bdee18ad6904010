//! The audit log's part in a copy or a restore.

use crate::database::Engine;
use actors_admin::audit::{Action, AuditLog, Outcome};
use actors_store::bulk::{BulkStore, Part, Row};
use actors_store::{Store, ViewWrite, audit_log};
use anyhow::{Result, ensure};
use cells_operator::caller::this_process;
use cells_store_redb::RedbStore;
use cluster::host::Host;
use futures::future::try_join;
use std::collections::BTreeSet;
use std::{path::Path, sync::Arc};
use tokio::sync::mpsc;

/// Appends the source's entries to an audit log that the target already has, because `store migrate` has created it.
/// Skips the entries that are there, so it can be repeated.
#[cluster::boxed]
pub(super) async fn merge(host: &Host, source: &dyn BulkStore, target: Arc<dyn Engine>) -> Result<()> {
    let wanted = entries(source).await?;
    let log = AuditLog::new(host.clone(), target.clone());
    let present: BTreeSet<String> = entries(&*target).await?.into_iter().collect();
    for text in wanted.iter().filter(|text| !present.contains(*text)) {
        log.record_copied(text.clone()).await?;
    }
    let present: BTreeSet<String> = entries(&*target).await?.into_iter().collect();
    ensure!(
        wanted.iter().all(|text| present.contains(text)),
        "verification failed: audit entries are missing"
    );
    Ok(())
}

/// Returns the texts of a store's entries, oldest first.
async fn entries(store: &dyn BulkStore) -> Result<Vec<String>> {
    let (sender, mut chunks) = mpsc::channel::<Vec<Row>>(1);
    let text = |row| match row {
        Row::View(ViewWrite::Message(row)) => Some(row.content?.text),
        _ => None,
    };
    let receive = async move {
        let mut texts = Vec::new();
        while let Some(rows) = chunks.recv().await {
            texts.extend(rows.into_iter().filter_map(text));
        }
        Ok(texts)
    };
    Ok(try_join(store.export(&Part::Log(audit_log::log_id()), sender), receive).await?.1)
}

/// Records that this process has filled a store. The data is complete either way, so a failure is only a warning.
pub(super) async fn record(host: &Host, store: Arc<dyn Store>, verb: &str) {
    let action = Action::new(this_process(), "", verb, &serde_json::Value::Null);
    if let Err(error) = AuditLog::new(host.clone(), store).record(action, Outcome::Done).await {
        warn(&error);
    }
}

/// Like [`record`], for a store file that is closed.
pub(crate) async fn record_in_file(host: &Host, file: &Path, verb: &str) {
    match RedbStore::open_file_briefly(host.clone(), file) {
        Ok(store) => {
            record(host, Arc::new(store.clone()), verb).await;
            store.close().await;
        }
        Err(error) => warn(&error),
    }
}

fn warn(error: &dyn std::fmt::Display) {
    eprintln!(
        "waggle: warning: the data is complete, but the audit log has no entry for this command: {error}"
    );
}
