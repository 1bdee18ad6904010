//! The audit of commands: who changed what, when, and with which outcome. [`actors_audit`] stores the entries.
//!
//! An entry is a message whose text is JSON. It is posted before the action runs and edited when the outcome is known,
//! so an action that a crash interrupts is listed with an unknown outcome.

mod action;
pub mod console;
pub mod policy;
pub mod workspace;

pub use action::{Action, Caller, Outcome};
pub use actors_store::audit_log::log_id;

use crate::command::{Command, Definition, Effect, Right, define};
use crate::{AdminError, arguments};
use actors_audit::appender::{Appender, Write};
use actors_context::Context;
use actors_store::{LogId, MessageRange, Store, StoreError};
use cluster::host::Host;
use proto::ts::Micros;
use proto::v1::MessageRow;
use serde_json::{Value, json};
use std::sync::Arc;

/// Maximum number of entries in one page. A full page fits an operator response.
pub const PAGE_ENTRIES_MAX: u64 = 100;

pub(crate) const COMMANDS: &[Definition<Context>] = &[define::<List>(), define::<console::Revoke>()];

/// Writes to the audit log. Concurrent writes through one instance and its clones share appends.
#[derive(Clone)]
pub struct AuditLog {
    host: Host,
    appender: Arc<Appender>,
}

/// A stored entry whose outcome is still unknown.
#[derive(Debug)]
pub struct OpenEntry {
    action: Action,
    at_us: Micros,
    row: MessageRow,
}

impl AuditLog {
    /// Creates a writer. Does not access the store.
    pub fn new(host: Host, store: Arc<dyn Store>) -> Self {
        Self { appender: Appender::new(host.clone(), store, log_id()), host }
    }

    /// Records an action that is about to run.
    pub async fn begin(&self, action: Action) -> Result<OpenEntry, StoreError> {
        let at_us = self.host.now_us();
        let text = action.entry(at_us, &Outcome::Unknown, &Value::Null).to_string();
        let row = self.appender.write(Write::new(text)).await?;
        Ok(OpenEntry { action, at_us, row })
    }

    /// Adds the outcome to an entry. Of `result`, only the id of the affected object is stored.
    pub async fn finish(&self, entry: OpenEntry, outcome: Outcome, result: &Value) -> Result<(), StoreError> {
        let text = entry.action.entry(entry.at_us, &outcome, result).to_string();
        self.appender.write(Write::edit(entry.row, text)).await.map(drop)
    }

    /// Records an action that has already ended.
    pub async fn record(&self, action: Action, outcome: Outcome) -> Result<(), StoreError> {
        self.record_copied(action.entry(self.host.now_us(), &outcome, &Value::Null).to_string()).await
    }

    /// Stores a finished entry as it is, such as one from another store's audit log.
    pub async fn record_copied(&self, text: String) -> Result<(), StoreError> {
        self.appender.write(Write::new(text)).await.map(drop)
    }
}

/// Returns up to `limit` entries, newest first. If older ones exist, `next` is the `before` of the next page.
pub async fn page(store: &dyn Store, before: Option<Micros>, limit: usize) -> Result<Value, StoreError> {
    page_of(store, &log_id(), before, limit).await
}

async fn page_of(
    store: &dyn Store,
    log: &LogId,
    before: Option<Micros>,
    limit: usize,
) -> Result<Value, StoreError> {
    let to_us = before.map_or(Micros::MAX, |before| before.saturating_sub(1));
    let range = MessageRange { from_us: 0, to_us, newest_first: true, limit: limit + 1 };
    let rows = store.messages(log, range).await?;
    let (shown, older) = rows.split_at(rows.len().min(limit));
    let mut page =
        json!({ "entries": shown.iter().map(actors_audit::entry).collect::<Result<Vec<_>, _>>()? });
    if let Some(last) = shown.last().filter(|_| !older.is_empty()) {
        page["next"] = last.us.to_string().into();
    }
    Ok(page)
}

arguments! {
    /// List the changes that operators have made, newest first.
    pub struct List {
        /// Number of entries per page.
        #[arg(long, value_name = "N", default_value = "100",
              value_parser = clap::value_parser!(u64).range(1..=PAGE_ENTRIES_MAX))]
        limit: Option<u64>,
        /// Continue with older entries, from the cursor that the previous page printed.
        #[arg(long, value_name = "CURSOR")]
        before: Option<String>,
    }
}

impl Command for List {
    const VERB: &'static str = "audit.list";
    const RIGHT: Right = Right::Observe;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        self.read(context, &log_id()).await
    }
}

impl List {
    async fn read(self, context: &Context, log: &LogId) -> Result<Value, AdminError> {
        let limit = self.limit.unwrap_or(PAGE_ENTRIES_MAX);
        if !(1..=PAGE_ENTRIES_MAX).contains(&limit) {
            return Err(AdminError::Usage(format!("limit must be between 1 and {PAGE_ENTRIES_MAX}")));
        }
        let invalid = |_| AdminError::Usage("before must be the `next` of the previous page".to_owned());
        let before = self.before.map(|cursor| cursor.parse().map_err(invalid)).transpose()?;
        Ok(page_of(&*context.store, log, before, limit as usize).await?)
    }
}
