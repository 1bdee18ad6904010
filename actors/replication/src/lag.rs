//! Measures how far each standby is behind, and tells it, so that it can bound the loss of a failover on its own.

use crate::table::{Table, Write};
use crate::{Replication, Result, TICK, from_json, to_json};
use actors_channel::channel::load::all_pages;
use actors_store::{READ_ROWS_MAX, Store, StoreError};
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::{NodeId, RegionId};
use cluster::ownership::slots::SLOTS;
use futures::FutureExt;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const REPORT: &str = "replication.report";
const COMPLETE: &str = "replication.complete";
/// Number of tables that hold reports, so that few nodes compete for each.
const SHARDS: usize = 8;

/// The standby has every append that was acknowledged in these slots before this time.
#[derive(Serialize, Deserialize)]
struct Report {
    node: NodeId,
    /// One bit for each slot.
    slots: Vec<u64>,
    until_us: Micros,
}

/// The latest report of each node of the other regions.
pub(crate) struct Reports(Vec<Table>);

impl Reports {
    pub(crate) fn new(host: &Host, store: &Arc<dyn Store>) -> Self {
        Self((0..SHARDS).map(|shard| Table::new(host, store, &format!("CREGIONLAG{shard}"))).collect())
    }
}

impl Replication {
    pub(crate) fn start_reports(&self) {
        self.serve(REPORT, |this, from, request| this.store_report(from, request).boxed());
        self.serve(COMPLETE, |this, from, _| {
            Box::pin(async move { Ok(to_json(&this.complete_until(&from).await?).into()) })
        });
        self.repeat("replication lag", TICK, |this| {
            this.measure();
            Box::pin(std::future::ready(Ok(())))
        });
        for peer in self.peers().clone() {
            let name = format!("reports to {peer}");
            self.repeat(&name, TICK, move |this| this.report(peer.clone()).boxed());
        }
    }

    /// Returns the time before which a peer has confirmed all of this node's appends.
    fn confirmed_until(&self, peer: &RegionId, now_us: Micros) -> Micros {
        let state = self.0.shipper.state.lock();
        let shipped = state.logs.values().filter(|progress| progress.record.standby.as_ref() == Some(peer));
        shipped.filter_map(|progress| progress.since()).fold(now_us, Micros::min)
    }

    fn measure(&self) {
        let now_us = self.0.host.now_us();
        for peer in self.peers() {
            let lag = Duration::from_micros(now_us - self.confirmed_until(peer, now_us));
            metrics::gauge!("waggle_replication_lag_seconds", "standby" => peer.to_string())
                .set(lag.as_secs_f64());
        }
        let mut state = self.0.shipper.state.lock();
        let mut behind = BTreeMap::new();
        // A standby that is working off the backlog of its copy must not stop the workspace.
        for progress in
            state.logs.values().filter(|progress| progress.record.is_ready() || progress.is_failing)
        {
            if let Some(since) = progress.since() {
                let oldest = behind.entry(progress.workspace.clone()).or_insert(since);
                *oldest = since.min(*oldest);
            }
        }
        state.behind_since = behind;
    }

    /// Refuses a write if the workspace's standby is too far behind.
    pub(crate) fn check_lag(&self, workspace: &WorkspaceId) -> Result<()> {
        let max = self.0.peering.lag_max;
        let is_too_old =
            |since: &Micros| Duration::from_micros(self.0.host.now_us().saturating_sub(*since)) > max;
        if max.is_zero() || !self.0.shipper.state.lock().behind_since.get(workspace).is_some_and(is_too_old) {
            return Ok(());
        }
        metrics::counter!("waggle_replication_refused_writes_total").increment(1);
        Err(StoreError::Full(
            "the standby region lags by more than replication.lag_max_s; retry later".into(),
        ))
    }

    async fn report(self, peer: RegionId) -> Result<()> {
        // A node that cannot read the store may have lost its slots unnoticed.
        self.refresh().await?;
        let now_us = self.0.host.now_us();
        let slots = self.swept_slots();
        if slots.iter().all(|bits| *bits == 0) {
            return Ok(());
        }
        let report = Report {
            node: self.0.routes.me().id.clone(),
            slots,
            until_us: self.confirmed_until(&peer, now_us),
        };
        self.call(&peer, REPORT, to_json(&report).into()).await.map(drop)
    }

    async fn store_report(self, from: RegionId, request: Bytes) -> Result<Bytes> {
        let mut report: Report = from_json(&request)?;
        report.slots.truncate(usize::from(SLOTS) / 64);
        let key = format!("{from}/{}", report.node);
        let shard = key.bytes().map(usize::from).sum::<usize>() % SHARDS;
        self.0.reports.0[shard].write(vec![Write::new(&key, Some(to_json(&report)))]).await?;
        Ok(Bytes::new())
    }

    /// Returns a time, on the home's clock, before which this region has all that the home acknowledged for ready
    /// workspaces. Returns `None` if a slot has no report. It calls no other region.
    #[cluster::boxed]
    pub async fn complete_until(&self, home: &RegionId) -> Result<Option<Micros>> {
        let prefix = format!("{home}/");
        let mut reports = Vec::<Report>::new();
        for table in &self.0.reports.0 {
            for (key, value) in all_pages(|after| table.page(after, READ_ROWS_MAX)).await? {
                if key.starts_with(&prefix) {
                    reports.push(from_json(value.as_bytes())?);
                }
            }
        }
        reports.sort_by_key(|report| Reverse(report.until_us));
        let mut covered = [0u64; SLOTS as usize / 64];
        for report in reports {
            covered.iter_mut().zip(report.slots).for_each(|(covered, bits)| *covered |= bits);
            if covered.iter().all(|bits| *bits == u64::MAX) {
                return Ok(Some(report.until_us));
            }
        }
        Ok(None)
    }

    /// Asks a standby for an upper bound of its lag behind this region. It includes the age of the last reports.
    pub async fn lag(&self, standby: &RegionId) -> Result<Option<Duration>> {
        let asked_us = self.0.host.now_us();
        let until_us: Option<Micros> = from_json(&self.call(standby, COMPLETE, Bytes::new()).await?)?;
        Ok(until_us.map(|until_us| Duration::from_micros(asked_us.saturating_sub(until_us))))
    }
}
