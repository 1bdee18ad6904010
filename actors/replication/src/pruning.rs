//! Repeats the bulk removals of retention and deletion in the standby. They are no appends, so no outbox holds them.
//!
//! The standby prunes first. If it cannot, the home stores the request before it prunes, and resends it later.

use crate::follower::Shipment;
use crate::shipper::Cause;
use crate::table::Write;
use crate::{HomeRecord, Replication, Result, from_json, malformed, to_json, workspace_of};
use actors_channel::home;
use actors_store::{LogId, READ_ROWS_MAX, Store, StoreFuture};
use proto::id::{ChannelId, WorkspaceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which stored requests are resent.
pub(crate) const INTERVAL: Duration = Duration::from_secs(10);
/// Number of stored requests that are read at a time.
const PAGE: usize = 100;

/// A call of [`Store::retain_log`], or of [`Store::retain_views`] if it has no number of buckets.
#[derive(Clone, Copy, Serialize, Deserialize, prost::Message)]
pub(crate) struct Pruning {
    #[prost(uint64, tag = "1")]
    pub(crate) before_us: u64,
    #[prost(uint64, optional, tag = "2")]
    pub(crate) buckets_kept: Option<u64>,
}

impl Pruning {
    pub(crate) fn apply(self, store: &dyn Store, log: &LogId) -> StoreFuture<usize> {
        match self.buckets_kept {
            Some(kept) => store.retain_log(log, self.before_us, kept as usize),
            None => store.retain_views(log, self.before_us),
        }
    }
}

/// Returns the workspace and the log in the key of a stored request.
fn parse_key(key: &str) -> Option<(WorkspaceId, LogId)> {
    let mut parts = key.split('/').skip(1);
    let log = LogId::new(WorkspaceId::parse(parts.next()?).ok()?, ChannelId::parse(parts.next()?).ok()?);
    Some((workspace_of(&log)?, log))
}

impl Replication {
    #[cluster::boxed]
    pub(crate) async fn prune(self, log: LogId, pruning: Pruning) -> Result<usize> {
        if let Some(workspace) = workspace_of(&log)
            && let Some(record) = self.record(&workspace).await?
        {
            // Every activation prunes its log, and nearly always finds nothing.
            if !self.may_remove_rows(&log, pruning).await? {
                return Ok(0);
            }
            self.check_home(Some(&record))?;
            let sent = self.send_pruning(&log, &record, pruning).await;
            if record.needs_confirmation() {
                sent?;
            } else if sent.is_err() && record.standby.is_some() {
                let kind = pruning.buckets_kept.map_or("views".to_owned(), |kept| kept.to_string());
                let key = format!("{workspace}/{}/{}/{kind}", log.workspace, log.channel);
                let write = Write::new(&key, Some(to_json(&pruning))).when(move |stored| {
                    let stored = stored.and_then(|stored| from_json::<Pruning>(stored.as_bytes()).ok());
                    stored.is_none_or(|stored| stored.before_us < pruning.before_us)
                });
                self.0.prunings.write(vec![write]).await?;
            }
        }
        pruning.apply(&*self.0.store, &log).await
    }

    async fn may_remove_rows(&self, log: &LogId, pruning: Pruning) -> Result<bool> {
        let Some(kept) = pruning.buckets_kept else { return Ok(true) };
        let buckets = self.0.store.directory(log, READ_ROWS_MAX).await?;
        let mut closed = buckets.iter().rev().skip(kept.max(1) as usize);
        Ok(buckets.len() == READ_ROWS_MAX
            || closed.any(|(_, row)| !row.dropped && row.last_us < pruning.before_us))
    }

    async fn send_pruning(&self, log: &LogId, record: &Arc<HomeRecord>, pruning: Pruning) -> Result<()> {
        let standby = self.ships_to(record).ok_or_else(home::elsewhere)?;
        // An earlier append that arrived afterwards would bring rows back.
        self.confirm(log, record, Cause::Asked).await?;
        let generation = record.generation;
        let pruning = Some(pruning);
        self.send(standby, Shipment { log: log.into(), generation, pruning, ..Shipment::default() })
            .await
            .map(drop)
    }

    pub(crate) async fn resend_prunings(self) -> Result<()> {
        if self.is_leader() { self.resend_prunings_of(None).await } else { Ok(()) }
    }

    /// Resends the stored requests of one workspace, or of all.
    pub(crate) async fn resend_prunings_of(&self, only: Option<&WorkspaceId>) -> Result<()> {
        let mut after = only.map(ToString::to_string);
        let mut more = true;
        let mut result = Ok(());
        let mut failed = BTreeSet::new();
        while more {
            let page = self.0.prunings.page(after, PAGE).await?;
            after = page.rows.last().map(|(key, _)| key.clone());
            more = page.more;

            for (key, value) in page.rows {
                let (workspace, log) = parse_key(&key).ok_or_else(|| malformed(&key))?;
                if only.is_some_and(|only| *only != workspace) {
                    return result;
                }

                let record = self.record(&workspace).await?;
                if let Some(record) =
                    record.filter(|record| record.home == *self.region() && record.standby.is_some())
                {
                    if record.follower().is_none() || failed.contains(&workspace) {
                        continue;
                    }
                    let pruning = from_json(value.as_bytes())?;
                    if let Err(error) = self.send_pruning(&log, &record, pruning).await {
                        result = Err(error);
                        failed.insert(workspace);
                        continue;
                    }
                }

                self.0.prunings.write(vec![Write::new(&key, None).replacing(Some(value))]).await?;
            }
        }
        result
    }
}
