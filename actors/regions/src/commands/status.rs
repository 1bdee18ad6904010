//! The commands that show homes, standbys and their lag, and the regions' part of `cluster health`.

use crate::peer::LOOKUP_TIMEOUT;
use crate::plan::Home;
use crate::region::{PAGE_WORKSPACES, Region};
use crate::results::{HomeRow, Peer, RegionStatus, Witness};
use crate::steps::Progress;
use actors_admin::regions::Directory;
use actors_admin::{AdminError, arguments, define_commands, usage};
use actors_context::Context;
use actors_replication::{HomeRecord, Mode};
use actors_store::StoreError;
use cluster::node::RegionId;
use futures::future::{BoxFuture, join_all, join3, try_join_all};
use proto::id::WorkspaceId;
use serde::Serialize;
use serde_json::{Value, json};

define_commands! {
    pub(super) const COMMANDS for Context;

    Status {
        verb: "region.status",
        words: "region status",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: RegionStatus,
    }
    List {
        verb: "region.workspaces",
        words: "region workspaces",
        right: Observe,
        effect: FrequentRead,
        apply_takes: (Context),
        output: Homes,
    }
    Show {
        verb: "workspace.home",
        words: "workspace home",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: HomeRow,
    }
}

/// `cluster health` reports a longer lag. The alert has the same threshold.
const LAG_MS_MAX: u64 = 30_000;

arguments! {
    /// Show the other storing regions, the workspaces that this one shares with each, and the lag.
    struct Status {}

    /// List the workspaces that this region stores, with their home and standby.
    struct List { ..after }

    /// Show a workspace's home and standby, and the progress of a copy or move.
    struct Show { ..workspace }
}

impl Peer {
    fn count(&mut self, own: &RegionId, home: &Home) {
        let record = &home.record;
        if record.home == *own && home.peer().is_some_and(|peer| peer.as_str() == self.region) {
            self.standby_for += usize::from(record.standby.is_some());
            self.sync += usize::from(record.mode == Mode::Sync);
            self.unfinished += usize::from(home.next_step().is_some() || home.plan.is_suspended);
            if let Some(witness) = &mut self.witness {
                witness.protected += usize::from(home.is_protected(witness.open));
            }
        }
        self.copies_here +=
            usize::from(record.home.as_str() == self.region && record.standby.as_ref() == Some(own));
    }

    fn issue(&self) -> Option<String> {
        let Self { region, standby_for, sync, copies_here, .. } = self;
        if !self.reachable {
            let noun = if *standby_for == 1 { "workspace" } else { "workspaces" };
            return Some(format!(
                "the storing region {region} is unreachable: it is the standby of {standby_for} {noun} ({sync} in \
                 sync), and the home of {copies_here} with a copy here"
            ));
        }
        let Some(lag_ms) = self.lag_ms.filter(|ms| *ms > LAG_MS_MAX) else {
            let name = &self.witness.as_ref().filter(|witness| !witness.reachable)?.name;
            return Some(format!(
                "the witness {name} is unreachable, so failover with {region} is not automatic"
            ));
        };
        Some(format!("the standby {region} lags by {} s, which a failover would lose", lag_ms / 1000))
    }
}

impl Region {
    async fn probe(&self, peer: &RegionId) -> Peer {
        let lag = self.context.host.timeout(LOOKUP_TIMEOUT, Box::pin(self.replication.lag(peer)));
        let (reachable, lag, open) = join3(self.reaches(peer), lag, self.replication.open_term(peer)).await;
        let name = self.replication.witness_of(peer).map(RegionId::to_string);
        let open = open.ok();
        let witness = name.map(|name| Witness { name, reachable: open.is_some(), protected: 0, open });
        let lag_ms = lag.ok().and_then(Result::ok).flatten().map(|lag| lag.as_millis() as u64);
        Peer { region: peer.to_string(), reachable, lag_ms, witness, ..Peer::default() }
    }

    async fn peers(&self) -> Result<Vec<Peer>, StoreError> {
        let probes: Vec<_> = self.replication.peers().iter().map(|peer| self.probe(peer)).collect();
        let mut peers = join_all(probes).await;
        self.scan(&mut |_, home| peers.iter_mut().for_each(|peer| peer.count(self.id(), &home))).await?;
        peers.iter_mut().filter(|peer| peer.standby_for == 0).for_each(|peer| peer.lag_ms = None);
        for (peer, id) in peers.iter_mut().zip(self.replication.peers()) {
            if peer.copies_here > 0 {
                let until_us = self.replication.complete_until(id).await?;
                peer.copies_lag_ms = until_us.map(|us| self.context.host.now_us().saturating_sub(us) / 1000);
            }
        }
        Ok(peers)
    }

    /// Finds a workspace of any region, with its record as far as this region knows it.
    pub(super) async fn find_home(&self, name: &str) -> Result<(WorkspaceId, Home), AdminError> {
        // A home on empty disks has the record, but not the workspace.
        if let Ok(id) = WorkspaceId::parse(name)
            && let Some(record) = self.record(&id).await?
        {
            return Ok((id, Home::of(record)));
        }
        let (id, home) = self.locate(name).await?;
        let record = self.record(&id).await?.unwrap_or_else(|| HomeRecord::new(home));
        Ok((id, Home::of(record)))
    }

    pub(super) async fn row(&self, id: &WorkspaceId, home: Home) -> Result<HomeRow, StoreError> {
        let record = &home.record;
        let step = home.describe();
        let name = self.context.store.workspace(id).await?.map(|row| row.name);
        let logs_done = match step {
            Some(_) => Some(Progress::read(self, id, record).await?.logs),
            None => None,
        };

        // The home may not know yet that this region's store has changed.
        let is_unproved = step.is_none()
            && record.standby.is_some()
            && !record.is_for_store(self.id(), self.replication.store_id().await?);
        let state = if is_unproved { "copying" } else { home.state() };

        Ok(HomeRow {
            workspace: id.to_string(),
            name,
            home: record.home.to_string(),
            standby: record.standby.clone(),
            mode: record.standby.is_some().then_some(record.mode),
            generation: record.generation,
            state: state.to_owned(),
            moving_to: home.plan.moving_to,
            step,
            logs_done,
            overridden: home.plan.overridden,
            ..HomeRow::default()
        })
    }
}

/// Returns the other storing regions and their issues, or `None` on a node without peer regions.
pub fn health(context: &Context) -> Option<BoxFuture<'static, (Value, Vec<String>)>> {
    let region = Region::of(context)?;
    Some(Box::pin(async move {
        let mut loss =
            region.replication.health_issues().await.unwrap_or_else(|error| vec![error.to_string()]);
        loss.extend(region.lost_protection().await);
        match region.peers().await {
            Ok(peers) => (json!(peers), peers.iter().filter_map(Peer::issue).chain(loss).collect()),
            Err(error) => (json!([]), vec![format!("the home records cannot be read: {error}")]),
        }
    }))
}

impl Status {
    async fn apply(self, context: &Context) -> Result<RegionStatus, AdminError> {
        let region = Region::required(context)?;
        let peers = region.peers().await?;
        let default = region.default_protection().await?.wanted;
        let sum = |count: fn(&Peer) -> usize| peers.iter().map(count).sum::<usize>();
        Ok(RegionStatus {
            region: region.id().to_string(),
            homed: sum(|peer| peer.standby_for),
            unfinished: sum(|peer| peer.unfinished),
            standby_copies: sum(|peer| peer.copies_here),
            default_mode: default.standby.is_some().then_some(default.mode),
            default_standby: default.standby,
            peers,
        })
    }
}

#[derive(Serialize)]
struct Homes {
    workspaces: Vec<HomeRow>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

impl List {
    async fn apply(self, context: &Context) -> Result<Homes, AdminError> {
        let region = Region::required(context)?;
        let Ok(after) = self.after.as_deref().map(WorkspaceId::parse).transpose() else {
            return usage("after must be the `next` of the previous page");
        };
        let page = context.store.workspace_page(after, PAGE_WORKSPACES).await?;
        let ids = page.rows.into_iter().map(|(id, _)| id).collect();
        let records = region.records_of(ids).await?;
        let rows: Vec<_> =
            records.iter().map(|(id, record)| region.row(id, region.decode(record.clone()))).collect();
        let next = if page.more { records.last().map(|(last, _)| last.to_string()) } else { None };
        Ok(Homes { workspaces: try_join_all(rows).await?, next })
    }
}

impl Show {
    async fn apply(self, context: &Context) -> Result<HomeRow, AdminError> {
        let region = Region::required(context)?;
        let (id, home) = region.find_home(&self.workspace).await?;
        Ok(region.row(&id, home).await?)
    }
}
