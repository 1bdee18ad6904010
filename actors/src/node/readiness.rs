//! Finds out whether posts through this node can succeed, for `/readyz` and `waggle cluster health`.
//!
//! Health reports an obstacle at once. Readiness ignores one that a failover or a restart usually removes, because all
//! gateways see it at the same time, and a load balancer would drop them all.

use super::Node;
use super::health::{Sentences, Topic};
use super::inspect::{ClusterAccess, NODE_STATS_SERVICE, disk_full_issue};
use actors_channel::extensions::Service;
use actors_session::write_behind::WriteBehind;
use cluster::node::NodeId;
use cluster::ownership::claims::SLOTS_PER_PARTITION;
use cluster::ownership::slots::{SLOTS, Slot};
use cluster::transport::link::roles::Role;
use parking_lot::{Mutex, MutexGuard};
use proto::v1::{FactsAnswer, FactsCall};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Interval between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between two checks of the standby regions.
const STANDBY_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A standalone node's read of the database counts as failed after this time.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node stays ready without the store or the home region. A store node restarts within this time.
const OUTAGE_GRACE: Duration = Duration::from_secs(5);
/// How long a node stays ready while slots have no working owner. A failover ends within this time.
const FAILOVER_GRACE: Duration = Duration::from_secs(10);

/// The kinds of obstacle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    OtherStore,
    DiskFull,
    HomeRegionDown,
    StoreUnreachable,
    NoOwner,
    WritesFail,
    StandbyLost,
}

impl Kind {
    fn topic(self) -> Topic {
        match self {
            Self::DiskFull => Topic::Disk,
            Self::OtherStore | Self::StoreUnreachable | Self::WritesFail => Topic::Store,
            Self::HomeRegionDown | Self::NoOwner | Self::StandbyLost => Topic::Cluster,
        }
    }
}

/// A cause for which posts fail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    kind: Kind,
    cause: String,
}

impl Obstacle {
    /// Returns the name that `/readyz` reports.
    pub fn reason(&self) -> &'static str {
        match self.kind {
            Kind::OtherStore => "other_store",
            Kind::DiskFull => "disk_full",
            Kind::HomeRegionDown => "home_region_down",
            Kind::StoreUnreachable => "store_unreachable",
            Kind::NoOwner => "no_owner",
            Kind::WritesFail => "writes_fail",
            Kind::StandbyLost => "standby_lost",
        }
    }

    /// Returns a sentence for the operator.
    pub fn cause(&self) -> &str {
        &self.cause
    }

    /// Returns whether a node must report this obstacle, after posts have been obstructed for this long.
    fn ends_readiness(&self, lasted: Duration, is_journaling: bool) -> bool {
        match self.kind {
            Kind::OtherStore => true,
            _ if is_journaling => false,
            Kind::DiskFull | Kind::WritesFail => true,
            Kind::HomeRegionDown | Kind::StoreUnreachable | Kind::StandbyLost => lasted >= OUTAGE_GRACE,
            Kind::NoOwner => lasted >= FAILOVER_GRACE,
        }
    }
}

/// The results of the periodic checks.
#[derive(Default)]
struct Checked {
    /// The first of the latest consecutive checks that found an obstacle.
    obstructed_since: Option<Duration>,
    /// Whether a standalone node's last read of the database failed.
    is_database_silent: bool,
    /// The store node, if it has reported a full disk.
    full_store: Option<NodeId>,
    /// Why no workspace can be written, if all wait for their standbys.
    blocked_writes: Option<String>,
    /// The database's settings that can lose writes.
    store_issues: Vec<String>,
    /// The risks in the database that are accepted, or could not be ruled out.
    store_warnings: Vec<String>,
}

/// A node's latest results. Clones share them.
#[derive(Clone, Default)]
struct Checks(Arc<Mutex<Checked>>);

impl Checks {
    fn lock(&self) -> MutexGuard<'_, Checked> {
        self.0.lock()
    }
}

fn listed<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> String {
    nodes.into_iter().map(NodeId::as_str).collect::<Vec<_>>().join(", ")
}

impl Node {
    /// Starts the periodic checks. Call it at most once. A standalone node with the embedded store needs them
    /// only if it has peer regions.
    pub fn watch_readiness(&self) {
        let checks = Checks::default();
        self.context.router.extensions().register(Service::Readiness, checks.clone());
        if self.context.router.has_homes() {
            self.context
                .host
                .spawn_critical("readiness of standbys", self.clone().check_standbys(checks.clone()));
        }
        self.context.host.spawn_critical("readiness", self.clone().check_periodically(checks));
    }

    /// Returns the obstacle for which a load balancer should avoid this node, if there is one.
    pub fn unready(&self) -> Option<Obstacle> {
        let obstacle = self.obstacle()?;
        let now = self.context.host.monotonic();
        let since = self.checks().lock().obstructed_since.unwrap_or(now);
        // The journal shares the disk with a store on this node.
        let is_journaling = self.gateway.write_behind().is_some_and(WriteBehind::is_accepting)
            && !self.context.store.is_disk_full();
        obstacle.ends_readiness(now.saturating_sub(since), is_journaling).then_some(obstacle)
    }

    /// Replaces the health issues about the database's settings, and logs new ones. They do not affect readiness.
    pub fn set_store_issues(&self, issues: Vec<String>) {
        let known = std::mem::replace(&mut self.checks().lock().store_issues, issues.clone());
        issues.iter().filter(|issue| !known.contains(issue)).for_each(|issue| tracing::warn!("{issue}"));
    }

    /// Replaces the warnings about the database, which the cluster's health shows without failing.
    pub fn set_store_warnings(&self, warnings: Vec<String>) {
        self.checks().lock().store_warnings = warnings;
    }

    /// Returns the warnings about the database.
    pub(crate) fn store_warnings(&self) -> Vec<String> {
        self.checks().lock().store_warnings.clone()
    }

    /// Adds the sentences about obstacles that a list of health issues lacks.
    pub(super) fn add_obstacles(&self, issues: &mut Sentences) {
        // The other issues name the nodes that a failover waits for.
        let is_news = |obstacle: &Obstacle| obstacle.kind != Kind::NoOwner || issues.0.is_empty();
        let obstacle = self.obstacle().filter(is_news);
        for Obstacle { kind, cause } in self.other_stores().into_iter().chain(obstacle) {
            if issues.0.iter().all(|issue| issue.text != cause) {
                issues.add(kind.topic(), [cause]);
            }
        }

        let refused = self.cluster.iter().flat_map(|access| access.rpc.on_other_releases());
        let describe = |(peer, release)| {
            format!(
                "{peer} runs Waggle {release}, which cannot share a cluster with {}; stop and upgrade the older one",
                self.me.id
            )
        };
        issues.add(Topic::Cluster, refused.map(describe));

        issues.add(Topic::Store, self.checks().lock().store_issues.clone());
        let journal = self.gateway.write_behind();
        issues.add(Topic::Store, journal.and_then(|queues| queues.missing_workspace_issue(&self.me.id)));
    }

    /// Returns the cause, if more nodes of this cluster use another store than use this node's.
    pub fn outnumbered(&self) -> Option<Obstacle> {
        let (others, same) = self.count_by_store();
        if others > same { self.other_stores() } else { None }
    }

    fn checks(&self) -> Checks {
        self.context.router.extensions().get().unwrap_or_default()
    }

    async fn check_periodically(self, checks: Checks) {
        let host = &self.context.host;
        for slot in Slot::all().step_by(SLOTS_PER_PARTITION.into()).collect::<Vec<_>>().into_iter().cycle() {
            host.tick(CHECK_INTERVAL).await;
            match &self.cluster {
                Some(access) => {
                    let full_store = full_store(access).await;
                    checks.lock().full_store = full_store;
                }
                // The read also shows whether another node has taken slots.
                None => {
                    let read = Box::pin(host.timeout(READ_TIMEOUT, self.ownership.read(slot))).await;
                    checks.lock().is_database_silent = !matches!(read, Ok(Ok(_)));
                }
            }
            let kind = self.obstacle().map(|obstacle| obstacle.kind);
            if kind.is_some_and(|kind| !matches!(kind, Kind::WritesFail | Kind::NoOwner)) {
                self.meter.forget_failed_appends();
            }
            let since = &mut checks.lock().obstructed_since;
            *since = kind.map(|_| since.unwrap_or(host.monotonic()));
        }
    }

    /// Runs apart from the other checks, because it may wait for another region.
    async fn check_standbys(self, checks: Checks) {
        loop {
            self.context.host.sleep(STANDBY_CHECK_INTERVAL).await;
            // The other checks report a store that cannot be read.
            let blocked = actors_regions::blocked_writes(&self.context).await.ok().flatten();
            checks.lock().blocked_writes = blocked;
        }
    }

    /// Returns the most fundamental obstacle at this moment.
    fn obstacle(&self) -> Option<Obstacle> {
        let me = &self.me.id;
        let checks = self.checks();
        let (is_database_silent, full_store) = {
            let checked = checks.lock();
            (checked.is_database_silent, checked.full_store.clone())
        };
        let cell = self.cell_view().map(|view| view.now());
        let is_storeless = is_database_silent || cell.is_some_and(|cell| cell.storeless.contains_key(me));

        let (others, same) = self.count_by_store();
        if (others >= same || is_storeless)
            && let Some(obstacle) = self.other_stores()
        {
            return Some(obstacle);
        }
        if let Some(node) = self.context.store.is_disk_full().then_some(me).or(full_store.as_ref()) {
            return Some(Obstacle { kind: Kind::DiskFull, cause: disk_full_issue(node) });
        }

        let storeless = || {
            let effect = "posts to its channels are rejected, and reads from its memory may be stale";
            Obstacle { kind: Kind::StoreUnreachable, cause: format!("{me} cannot reach the store: {effect}") }
        };
        self.home_region_down()
            .or_else(|| is_storeless.then(storeless))
            .or_else(|| self.failing_writes())
            .or_else(|| self.slots_without_owner())
            .or_else(|| {
                Some(Obstacle { kind: Kind::StandbyLost, cause: checks.lock().blocked_writes.clone()? })
            })
    }

    /// Returns the number of nodes that use another store, and of those that use this node's, including itself.
    fn count_by_store(&self) -> (usize, usize) {
        let count =
            |access: &ClusterAccess| (access.rpc.on_other_stores().len(), access.rpc.peers().len() + 1);
        self.cluster.as_ref().map_or((0, 1), count)
    }

    fn other_stores(&self) -> Option<Obstacle> {
        let others =
            Some(self.cluster.as_ref()?.rpc.on_other_stores()).filter(|others| !others.is_empty())?;
        let cause = format!(
            "{} has no link to {}, because they use different stores. Correct the database's URL or the store's \
             data directory; after a restore or a copy, restart all nodes on the new store",
            self.me.id,
            listed(&others)
        );
        Some(Obstacle { kind: Kind::OtherStore, cause })
    }

    fn home_region_down(&self) -> Option<Obstacle> {
        let access = self.cluster.as_ref()?;
        let regions = self.regions();
        let me = &self.me.id;
        let is_down = regions.is_remote(me) && access.rpc.peers().keys().all(|peer| regions.is_remote(peer));
        is_down.then(|| Obstacle {
            kind: Kind::HomeRegionDown,
            cause: format!(
                "the home region {} is down or cut off: posts through {me} are refused",
                regions.home()
            ),
        })
    }

    /// Finds a store that serves reads but takes no writes, such as one on a failing disk.
    fn failing_writes(&self) -> Option<Obstacle> {
        let failed =
            self.meter.failed_appends().filter(|failed| failed.last - failed.first >= OUTAGE_GRACE)?;
        let cause = format!(
            "every recent write of {} has failed, so posts are refused: {}",
            self.me.id, failed.error
        );
        Some(Obstacle { kind: Kind::WritesFail, cause })
    }

    fn slots_without_owner(&self) -> Option<Obstacle> {
        let table = self.context.router.table().now().clone();
        let cell = self.cell_view().map(|view| view.now());
        let is_working = |node: &cluster::node::Node| {
            *node == *self.me
                || cell.as_ref().is_some_and(|cell| {
                    cell.lives.get(&node.id) == Some(&node.boot) && !cell.storeless.contains_key(&node.id)
                })
        };
        let (working, others): (Vec<_>, Vec<_>) =
            table.slot_counts().iter().partition(|(node, _)| is_working(node));
        let lost = usize::from(SLOTS) - working.iter().map(|(_, slots)| slots).sum::<usize>();
        if lost == 0 {
            return None;
        }
        let owners: BTreeSet<&NodeId> = others.iter().map(|(node, _)| &node.id).collect();
        let named =
            if owners.is_empty() { String::new() } else { format!(" (assigned to {})", listed(owners)) };
        let cause = format!(
            "{lost} slots have no owner that {} can use{named}: posts to their channels are refused",
            self.me.id
        );
        Some(Obstacle { kind: Kind::NoOwner, cause })
    }
}

/// Returns the store node, if it is connected and reports a full disk.
#[cluster::boxed]
async fn full_store(access: &ClusterAccess) -> Option<NodeId> {
    let store = access.rpc.peers().into_keys().find(|peer| access.rpc.roles(peer).has(Role::Store))?;
    let stats: FactsAnswer = access.call(&store, NODE_STATS_SERVICE, FactsCall {}).await?;
    stats.disk_full.then_some(store)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readiness_outlasts_a_failover_and_any_outage_that_the_journal_covers() {
        let first_unready_second = |kind, is_journaling| {
            let obstacle = Obstacle { kind, cause: String::new() };
            (0..3600).find(|second| obstacle.ends_readiness(Duration::from_secs(*second), is_journaling))
        };
        let kinds =
            [Kind::OtherStore, Kind::DiskFull, Kind::HomeRegionDown, Kind::StoreUnreachable, Kind::NoOwner];
        assert_eq!(kinds.map(|kind| first_unready_second(kind, false)), [0, 0, 5, 5, 10].map(Some));
        assert_eq!(kinds.map(|kind| first_unready_second(kind, true)), [Some(0), None, None, None, None]);
    }
}
