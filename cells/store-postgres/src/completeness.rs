//! Finds the rows that a restore has left out. `pg_restore` goes on after an error, so any table can stay empty.

use crate::OpenError;
use crate::connection::{Parameters, only_row};
use crate::error::Failure;
use crate::pool::Pool;
use actors_store::keys::Key;
use cells_store_rows::Entry;
use cells_store_rows::completeness::{heads, last_event, unfinished_copy};
use tokio_postgres::types::Type;

/// The number of logs that one statement checks.
const LOGS_PER_READ: i64 = 1000;

const TABLES: &str = "SELECT EXISTS (SELECT FROM {schema}.head WHERE key = $1),
    EXISTS (SELECT FROM {schema}.head WHERE key >= $2 AND key < $3 AND value <> ''),
    EXISTS (SELECT FROM {schema}.head), EXISTS (SELECT FROM {schema}.state), EXISTS (SELECT FROM {schema}.history),
    EXISTS (SELECT FROM {schema}.writer) OR went_back_s > 0 FROM {schema}.store";
const HEADS: &str = "SELECT key, value FROM {schema}.head WHERE key > $1 AND key < $2 AND value <> ''
    ORDER BY key LIMIT $3";
/// A log whose head has changed since it was read is in use, and may have been deleted.
const LOGS_WITHOUT_EVENT: &str = "SELECT count(*) FROM unnest($1, $2, $3) AS log (key, value, event)
    JOIN {schema}.head USING (key, value) WHERE NOT EXISTS (SELECT FROM {schema}.history WHERE key = log.event)";

fn incomplete(what: impl std::fmt::Display) -> OpenError {
    OpenError::Failed(format!(
        "the schema was restored only in part: {what}. It was left unchanged. Restore it again, and pass \
         --single-transaction to pg_restore, so that it stops at an error"
    ))
}

/// What the tables of a schema lack.
pub(crate) struct Tables {
    is_copying: bool,
    /// The tables of data that are empty, although the others refer to their rows.
    empty: Vec<&'static str>,
    lacks_writers: bool,
    /// Whether rows were restored into a schema that already had its own.
    has_two_stores: bool,
}

impl Tables {
    pub async fn read(pool: &Pool) -> Result<Self, Failure> {
        let copy = unfinished_copy();
        let heads = heads();
        let parameters: Parameters<'_> =
            &[(&copy.bytes(), Type::BYTEA), (&heads.low, Type::BYTEA), (&heads.high, Type::BYTEA)];
        let rows = pool.query(&TABLES.replace("{schema}", &pool.schema), parameters).await?;

        let has_two_stores = rows.len() > 1;
        let row = only_row(rows)?;
        let has_logs: bool = row.try_get(1)?;
        let has_head: bool = row.try_get(2)?;
        let has_state: bool = row.try_get(3)?;
        let has_history: bool = row.try_get(4)?;
        let has_writers: bool = row.try_get(5)?;

        // Each append writes to all three tables, and no deletion empties one while a log remains.
        let tables = [
            ("head", !has_head && (has_state || has_history)),
            ("state", !has_state && has_logs),
            ("history", !has_history && has_logs),
        ];
        Ok(Self {
            is_copying: row.try_get(0)?,
            empty: tables.into_iter().filter_map(|(name, is_empty)| is_empty.then_some(name)).collect(),
            lacks_writers: !has_writers && has_logs,
            has_two_stores,
        })
    }

    /// Fails if data is missing. An unfinished copy passes, so that it can be resumed.
    pub fn check_data(&self) -> Result<(), OpenError> {
        if self.has_two_stores {
            return Err(incomplete("the table store has more than one row, so the schema was not empty"));
        }
        match self.empty.first() {
            Some(table) if !self.is_copying => Err(incomplete(format!("the table {table} is empty"))),
            _ => Ok(()),
        }
    }

    /// Fails at any sign of an incomplete copy or restore, also one with which nodes could run.
    pub fn check_all(&self) -> Result<(), OpenError> {
        if self.is_copying {
            return Err(OpenError::UnfinishedCopy);
        }
        self.check_data()?;
        if self.lacks_writers { Err(incomplete("the table writer is empty")) } else { Ok(()) }
    }
}

/// Fails if any log lacks its last event. That finds a partial restore even after nodes have written to it.
pub(crate) async fn check_logs(pool: &Pool) -> Result<(), OpenError> {
    let mut after = heads().low;
    let mut lacking = 0;
    loop {
        let heads = read_heads(pool, &after).await?;
        let Some(last) = heads.last() else { break };
        after.clone_from(&last.key);
        let events: Result<Vec<_>, _> = heads.iter().map(last_event).collect();
        let events = events.map_err(|error| OpenError::Failed(error.to_string()))?;
        lacking += count_lacking(pool, &heads, &events).await?;
    }
    if lacking > 0 { Err(incomplete(format!("{lacking} logs lack their last event"))) } else { Ok(()) }
}

async fn read_heads(pool: &Pool, after: &[u8]) -> Result<Vec<Entry>, Failure> {
    let end = heads().high;
    let parameters: Parameters<'_> =
        &[(&after, Type::BYTEA), (&end, Type::BYTEA), (&LOGS_PER_READ, Type::INT8)];
    let rows = pool.query(&HEADS.replace("{schema}", &pool.schema), parameters).await?;
    rows.iter().map(|row| Ok(Entry::new(row.try_get(0)?, row.try_get(1)?))).collect()
}

async fn count_lacking(pool: &Pool, heads: &[Entry], events: &[Key]) -> Result<i64, Failure> {
    let events: Vec<&[u8]> = events.iter().map(Key::bytes).collect();
    let keys: Vec<&[u8]> = heads.iter().map(|head| &*head.key).collect();
    let values: Vec<&[u8]> = heads.iter().map(|head| &*head.value).collect();
    let parameters: Parameters<'_> =
        &[(&keys, Type::BYTEA_ARRAY), (&values, Type::BYTEA_ARRAY), (&events, Type::BYTEA_ARRAY)];
    let rows = pool.query(&LOGS_WITHOUT_EVENT.replace("{schema}", &pool.schema), parameters).await?;
    Ok(only_row(rows)?.try_get(0)?)
}
