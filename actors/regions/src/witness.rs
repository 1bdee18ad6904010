//! The job that continues without a lost peer once the witness has agreed, and that ends the suspension afterwards.
//!
//! Owns: nothing durable. The terms and the suspensions are in the home records.
//! Promises: it promotes or suspends a standby only under a granted term, by a compare-and-set on a record that names
//! the term. One call to the witness decides for all workspaces.
//! May lose: the results of its probes, when the job moves to another node. Detection then starts again.
//! Never does: move a workspace back, or rely on a probe or a clock for safety.
//!
//! `actors/replication/src/witness.rs` explains terms, with the failure that they prevent.

mod detector;
mod grants;

pub(crate) use grants::Grants;

use crate::plan::Home;
use crate::region::{Records, Region};
use actors_replication::{Divergence, HomeRecord, Mode, Stage, Term};
use actors_store::StoreError;
use bytes::Bytes;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::node::RegionId;
use detector::Detector;
use futures::FutureExt;
use futures::future::join;
use proto::id::WorkspaceId;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;

/// Writes to the peer's store, and returns the name of the peer's witness.
const PROBE_SERVICE: &str = "regions.probe";
/// A probe takes several packets, because a link may lose only the large ones.
const PROBE_BYTES: usize = 4096;
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two runs.
const INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of records that get a term, or are resumed, between two probes.
const UPKEEP_RECORDS_MAX: usize = 1024;
/// Writes wait for a returned standby again once its lag is below this, or after this many periods in any case.
const RESUME_LAG_MAX: Duration = Duration::from_secs(5);
const RESUME_PERIODS_MAX: u32 = 10;

#[derive(Clone, Copy)]
enum Decision {
    Failover,
    Suspend,
    Resume,
}

impl Decision {
    fn name(self) -> &'static str {
        match self {
            Self::Failover => "failover",
            Self::Suspend => "suspend",
            Self::Resume => "resume",
        }
    }

    fn counter(self) -> metrics::Counter {
        metrics::counter!("waggle_witness_decisions_total", "decision" => self.name())
    }
}

pub(crate) fn start(region: &Region) {
    let own = region.clone();
    region.replication.services().register(PROBE_SERVICE, move |from, _| {
        let own = own.clone();
        Box::pin(async move {
            own.check_writable().await.map_err(|error| error.to_string())?;
            Ok(own.witness_name(&from).to_owned().into())
        })
    });
    for decision in [Decision::Failover, Decision::Suspend, Decision::Resume] {
        decision.counter().increment(0);
    }
    for peer in region.replication.peers() {
        let watch = Watch {
            region: region.clone(),
            peer: peer.clone(),
            changes: None,
            homes: BTreeMap::new(),
            detector: Detector::default(),
        };
        let job = Job::every(format!("failover with {peer}"), INTERVAL).backoff(INTERVAL, INTERVAL);
        job.spawn(&region.context.host, watch);
    }
}

impl Region {
    async fn check_writable(&self) -> Result<(), StoreError> {
        let value = self.context.host.entropy().next_u64().to_string();
        self.replication.set_note("probe", Some(value)).await
    }

    fn witness_name(&self, peer: &RegionId) -> &str {
        self.replication.witness_of(peer).map_or("", RegionId::as_str)
    }

    /// Returns whether the settings ask for automatic failover of a workspace that is homed here.
    pub(crate) fn wants_term(&self, home: &Home) -> bool {
        let Home { record, plan } = home;
        let is_sync =
            home.wanted().mode == Mode::Sync || (record.mode == Mode::Sync && !plan.is_sync_temporary);
        record.home == *self.id()
            && record.standby.as_ref().is_some_and(|standby| self.replication.witness_of(standby).is_some())
            && (is_sync || !self.replication.witness_settings().async_loss_max.is_zero())
    }
}

/// The job for one peer.
struct Watch {
    region: Region,
    peer: RegionId,
    /// Present while `homes` is complete.
    changes: Option<Receiver<(WorkspaceId, Arc<HomeRecord>)>>,
    /// The workspaces of the two regions that have or need a term. A stale entry only makes a compare-and-set fail.
    homes: BTreeMap<WorkspaceId, Home>,
    detector: Detector,
}

impl Watch {
    fn note(&mut self, id: WorkspaceId, home: Home) {
        let Home { record, plan } = &home;
        let has = |region: &RegionId| record.home == *region || record.standby.as_ref() == Some(region);
        let is_marked = plan.term.is_some() || plan.is_term_unshared || plan.is_suspended;
        if has(self.region.id()) && has(&self.peer) && (is_marked || self.region.wants_term(&home)) {
            self.homes.insert(id, home);
        } else {
            self.homes.remove(&id);
        }
    }

    async fn read_changes(&mut self) -> Result<(), StoreError> {
        while let Some(changes) = &mut self.changes {
            match changes.try_recv() {
                Ok((id, record)) => self.note(id, Home::of((*record).clone())),
                Err(TryRecvError::Empty) => return Ok(()),
                Err(_) => self.changes = None,
            }
        }
        let region = self.region.clone();
        let changes = self.region.replication.changes();
        region.scan(&mut |id, home| self.note(id, home)).await?;
        self.changes = Some(changes);
        Ok(())
    }

    /// Returns some of the records of a region's workspaces.
    fn select(&self, region: &RegionId, limit: usize, is_wanted: &dyn Fn(&Home) -> bool) -> Records {
        let found = self.homes.iter().filter(|(_, home)| home.record.home == *region && is_wanted(home));
        found.take(limit).map(|(id, home)| (id.clone(), Some(home.record.clone()))).collect()
    }

    /// Returns the name of the peer's witness, if the peer can write.
    async fn probe(&self) -> Option<Bytes> {
        let call = self.region.replication.call(&self.peer, PROBE_SERVICE, vec![0; PROBE_BYTES].into());
        self.region.context.host.timeout(PROBE_TIMEOUT, call.boxed()).await.ok()?.ok()
    }

    /// Records a decision before it takes effect, so that a crash cannot hide it.
    async fn announce(&self, decision: Decision, workspaces: usize) {
        let name = decision.name();
        let peer = &self.peer;
        tracing::warn!(decision = name, %peer, workspaces, "changing home records without an operator");
        decision.counter().increment(1);
        self.region
            .audit(&format!("witness.{name}"), json!({ "target": peer, "workspaces": workspaces }))
            .await;
    }

    /// Claims the terms of the eligible workspaces of `home`, and changes those whose term is granted.
    async fn decide(
        &self,
        decision: Decision,
        home: &RegionId,
        is_eligible: &(dyn Fn(&Home) -> bool + Sync),
        change: &(dyn Fn(&mut Home) + Sync),
    ) -> Result<(), JobError> {
        let eligible = self.homes.values().filter(|it| it.record.home == *home && is_eligible(it));
        let mut grants = Grants::needed_by(eligible);
        if grants.is_empty() {
            return Ok(());
        }

        // A region that cannot use a grant must leave it to the other one.
        self.region.context.host.timeout(PROBE_TIMEOUT, self.region.check_writable().boxed()).await??;
        let claimed = grants.claim(&self.region, &self.peer, false).boxed().await;

        let is_due = |it: &Home| is_eligible(it) && grants.covers(it);
        let records = self.select(home, usize::MAX, &is_due);
        if !records.is_empty() {
            self.announce(decision, records.len()).boxed().await;
            let apply = |it: &mut Home| {
                if is_due(it) {
                    change(it);
                }
            };
            self.region.update(home, records, &apply).await?;
        }
        Ok(claimed.map_err(|why| format!("cannot continue without {}, because {why}", self.peer))?)
    }

    async fn continue_alone(&self) -> Result<(), JobError> {
        let Region { context, replication } = &self.region;
        let own = self.region.id();
        if !replication.has_heard(&self.peer) {
            let why = "since it started, so its store may be a snapshot; an operator must decide";
            return Err(format!("{own} has not heard from {} {why}", self.peer).into());
        }

        let store = replication.store_id().await?;
        let is_sound = |home: &Home| home.record.is_for_store(own, store);
        let is_blocked = |home: &Home| {
            is_sound(home)
                && home.record.divergence == Divergence::None
                && !home.plan.is_suspended
                && !home.plan.is_term_unshared
        };
        let suspended = self.decide(Decision::Suspend, own, &is_blocked, &Home::suspend).boxed().await;
        if !self.detector.is_down() {
            return suspended;
        }

        let loss_max = replication.witness_settings().async_loss_max;
        let is_recent =
            |until_us| Duration::from_micros(context.host.now_us().abs_diff(until_us)) <= loss_max;
        let allows_async =
            !loss_max.is_zero() && replication.complete_until(&self.peer).await?.is_some_and(is_recent);
        let can_take_over = |home: &Home| {
            let is_async = home.record.is_ready() && home.wanted().mode == Mode::Async;
            is_sound(home) && (home.is_lossless() || (is_async && allows_async))
        };
        let promote = |home: &mut Home| home.fail_over(store);
        self.decide(Decision::Failover, &self.peer, &can_take_over, &promote).boxed().await.and(suspended)
    }

    /// Writes the open term into the records that want one, and removes the terms of the others.
    async fn write_terms(&self, open: Option<Term>, is_steady: bool) -> Result<(), StoreError> {
        let wanted = |home: &Home| if self.region.wants_term(home) { open } else { None };
        let is_due = |home: &Home| {
            // A new record makes a copy or a recovery start again.
            let is_busy = !home.is_shipped() && home.plan.term.is_some();
            home.record.standby.as_ref() == Some(&self.peer)
                && home.plan.term != wanted(home)
                && !is_busy
                && (is_steady || !home.plan.is_suspended)
        };
        let write = |home: &mut Home| {
            if is_due(home) {
                home.plan.term = wanted(home);
                home.plan.is_term_unshared = true;
            }
        };
        let records = self.select(self.region.id(), UPKEEP_RECORDS_MAX, &is_due);
        self.region.update(self.region.id(), records, &write).await.map(drop)
    }

    /// Makes the standby store the new terms. It can then no longer use earlier ones.
    async fn share_terms(&self) -> Result<(), StoreError> {
        let records = self.select(self.region.id(), UPKEEP_RECORDS_MAX, &|home| home.plan.is_term_unshared);
        if records.is_empty() {
            return Ok(());
        }
        let ids: Vec<_> = records.iter().map(|(id, _)| id.clone()).collect();
        self.region.replication.publish(&self.peer, &ids).await?;
        let mut writes = Vec::new();
        for (id, record) in records {
            let mut home = self.region.decode(record.clone());
            home.plan.is_term_unshared = false;
            writes.push((id, record, home.into_record()));
        }
        // A record that has changed meanwhile may not be the published one, so it waits for the next run.
        self.region.replication.replace(writes).await.map(drop)
    }

    /// Ends the suspensions. While there is an open term, a workspace gets it first.
    async fn resume(&self, open: Option<Term>) -> Result<(), JobError> {
        let Region { context, replication } = &self.region;
        let own = self.region.id();
        let is_due = |home: &Home| {
            let has_term = open.is_none() || !self.region.wants_term(home) || home.plan.term == open;
            home.plan.is_suspended
                && home.record.stage == Stage::Following
                && has_term
                && !home.plan.is_term_unshared
        };
        let records = self.select(own, UPKEEP_RECORDS_MAX, &is_due);
        if records.is_empty() {
            return Ok(());
        }

        if self.detector.steady_for() < replication.witness_settings().period * RESUME_PERIODS_MAX {
            let lag = context.host.timeout(PROBE_TIMEOUT, replication.lag(&self.peer).boxed()).await??;
            if lag.is_none_or(|lag| lag > RESUME_LAG_MAX) {
                return Ok(());
            }
        }

        self.announce(Decision::Resume, records.len()).boxed().await;
        let resume = |home: &mut Home| {
            if is_due(home) {
                home.end_suspension();
            }
        };
        Ok(self.region.update(own, records, &resume).await.map(drop)?)
    }

    /// Prepares the next decision, while the peer answers.
    async fn prepare(&mut self, theirs: &[u8], open: Result<Term, StoreError>) -> Result<(), JobError> {
        let own = self.region.witness_name(&self.peer).to_owned();
        let is_agreed = !own.is_empty() && own.as_bytes() == theirs;
        let term = if is_agreed { open.as_ref().ok().copied() } else { None };
        let is_steady = self.detector.steady_for() >= self.region.replication.witness_settings().period;
        // A witness that does not answer may still know the present terms.
        if term.is_some() || !is_agreed {
            self.write_terms(term, is_steady).boxed().await?;
            self.read_changes().await?;
        }
        self.share_terms().boxed().await?;
        if is_steady {
            self.read_changes().await?;
            self.resume(term).boxed().await?;
        }
        if !own.is_empty() && !is_agreed {
            let advice = "give all nodes the same replication.witnesses";
            return Err(format!("{} does not use the witness {own}; {advice}", self.peer).into());
        }
        Ok(())
    }

    fn record_unprotected(&self, open: Option<Term>) {
        let unprotected = self.homes.values().filter(|home| {
            if home.record.home == self.peer {
                // The home cannot tell whether its standby reaches the witness.
                open.is_none()
            } else {
                self.region.wants_term(home) && !home.is_protected(open)
            }
        });
        metrics::gauge!("waggle_witness_unprotected_workspaces", "peer" => self.peer.to_string())
            .set(unprotected.count() as f64);
    }
}

impl Work for Watch {
    async fn run(&mut self) -> Result<Next, JobError> {
        let Region { context, replication } = self.region.clone();
        if self.region.is_leader() {
            self.read_changes().await?;
        } else {
            (self.changes, self.homes) = Default::default();
        }
        if self.homes.is_empty() {
            self.detector = Detector::default();
            self.record_unprotected(None);
            return Ok(Next::AsScheduled);
        }
        let began = context.host.monotonic();
        let (answer, open) = join(self.probe().boxed(), replication.open_term(&self.peer)).await;
        self.detector.note(began..context.host.monotonic(), answer.is_some());
        self.read_changes().await?;
        self.record_unprotected(open.as_ref().ok().copied());
        match answer {
            None if self.detector.is_failing() => self.continue_alone().boxed().await?,
            // Before the first contact, this region's records may be those of a snapshot.
            Some(theirs) if replication.has_heard(&self.peer) => self.prepare(&theirs, open).boxed().await?,
            _ => {}
        }
        Ok(Next::AsScheduled)
    }
}
