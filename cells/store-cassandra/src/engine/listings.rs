//! Lists that span partitions: tokens, schedules and logs.

use super::rows::{FAN_OUT_MAX, after_name, all, first_page};
use super::{CassandraStore, Result, keys};
use crate::statement::{Partition, Register, Row, Table};
use actors_store::page::rows_max;
use actors_store::row_keys::earliest;
use actors_store::{ListPage, LogId};
use proto::ts::Micros;
use proto::v1::TokenRow;

impl CassandraStore {
    /// Lists up to `limit` logs that follow `after`, in an arbitrary but stable order. A short page is the last.
    #[cluster::boxed]
    pub async fn logs(&self, after: Option<&LogId>, limit: usize) -> Result<Vec<LogId>> {
        let after = after.map(keys::log_name);
        let limit = limit.max(1);
        let names =
            self.0.gate.run("list", |statements| statements.list(Register::Head, after, limit)).await?;
        let parse = |name: &String| {
            keys::parse_log(name).ok_or_else(|| Register::Head.damaged(name, "its key does not parse"))
        };
        names.iter().map(parse).collect()
    }

    pub(super) async fn read_tokens(
        &self,
        after: Option<String>,
        limit: usize,
    ) -> Result<ListPage<String, TokenRow>> {
        let limit = rows_max(limit);
        let mut rows = Vec::new();
        let mut prefixes =
            after.as_deref().map_or(0, |after| keys::of_token(after).part)..keys::TOKEN_PREFIXES;
        // Full partitions need one query. Empty ones are read more and more at a time.
        let mut width = 1;
        while rows.len() <= limit && !prefixes.is_empty() {
            let wanted = limit + 1 - rows.len();
            let read =
                |prefix: u64| self.named_rows(keys::global(Table::Token, prefix), after.as_deref(), wanted);
            let reads: Vec<_> = prefixes.by_ref().take(width).map(read).collect();
            rows.extend(all(reads).await?.into_iter().flatten());
            width = FAN_OUT_MAX.min(width * 2);
        }
        Ok(first_page(rows, limit))
    }

    pub(super) async fn read_all_due(
        &self,
        after: Option<LogId>,
        limit: usize,
    ) -> Result<ListPage<LogId, Micros>> {
        let after = after.as_ref().map(keys::log_name);
        let limit = rows_max(limit);
        let select = |shard: u64| after_name(keys::global(Table::Due, shard), after.as_deref());
        let reads: Vec<_> =
            (0..keys::DUE_SHARDS).map(|shard| self.collect(select(shard), limit + 1, due_time)).collect();
        let mut rows = all(reads).await?.concat();
        rows.sort_by_cached_key(|(log, _)| keys::log_name(log));
        Ok(first_page(rows, limit))
    }
}

/// Decodes a schedule's log and earliest time. A damaged one is due at once, so that its log reports it.
fn due_time(partition: &Partition, row: &Row) -> Result<(LogId, Micros)> {
    let log = keys::parse_text(&row.key).and_then(keys::parse_log);
    let log = log.ok_or_else(|| partition.damaged(&row.key, "its key does not parse"))?;
    Ok((log, partition.open(row).map_or(0, |due| earliest(&due))))
}
