//! Queries on the failover cluster: slot owners, node health and preferred gateways.

use super::fixture::{FailoverCluster, user};
use super::{INVARIANT, POLL_INTERVAL};
use crate::harness::operations;
use crate::invariants::cell_placement::Owners;
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_context::placement::Placement;
use actors_store::LogId;
use cluster::node::NodeId;
use cluster::ownership::claimant::read_rows;
use serde_json::Value;
use std::{collections::BTreeSet, time::Duration};

/// Number of users per workspace, and of workspaces, whose preferred gateways are sampled.
const USERS: usize = 40;
const WORKSPACES: usize = 8;
/// Time within which a degraded node must be healthy again. A node that was degraded repeatedly waits 160 s.
const HEALTHY_WITHIN: Duration = Duration::from_secs(240);
/// Once all nodes are healthy, slots may keep moving for the first duration. They are stable when none has moved for
/// the second.
const SETTLED_WITHIN: Duration = Duration::from_secs(60);
const STABLE_FOR: Duration = Duration::from_secs(12);

impl FailoverCluster {
    /// Checks that all other nodes see a degraded node as owning no slots.
    pub(super) fn check_owns_nothing(&self, number: usize) -> Checked {
        let others = (0..self.node_count()).filter(|other| *other != number);
        for (_, other) in others.filter_map(|other| self.node(other)) {
            let slots = other.context.router.slots_of(&self.name(number)).len();
            let id = self.name(number);
            let by = &other.me.id;
            INVARIANT
                .check(slots == 0, || format!("{id} is degraded but owns {slots} slots according to {by}"))?;
        }
        Ok(())
    }

    /// Returns whether any node advertises this node as some user's preferred gateway.
    pub(super) fn is_preferred_gateway(&self, number: usize) -> bool {
        let url = format!("ws://{}/", self.name(number));
        let names = |by: &Placement, workspace| {
            (0..USERS).any(|person| by.preferred_url(&workspace, &user(person), "").as_ref() == Some(&url))
        };
        let workspaces = || (0..WORKSPACES).map(operations::workspace_id);
        self.running().any(|(_, node)| workspaces().any(|at| names(&node.context.placement, at)))
    }

    /// Reads the slots' owners from the store.
    pub(super) async fn owners(&self) -> Owners {
        read_rows(&*self.store).await.expect("the in-memory store cannot fail")
    }

    pub(super) fn number_of(&self, owner: &NodeId) -> usize {
        (0..self.nodes).find(|number| self.name(*number) == *owner).expect("only members own slots")
    }

    /// Returns a log's owner according to a router's table.
    pub(super) fn owner_known_to(&self, router: &Router, log: &LogId) -> Option<usize> {
        Some(self.number_of(&router.table().now().owner(Router::slot(log))?.node.id))
    }

    /// Returns the first running node that takes itself for a log's owner.
    pub(super) fn acting_owner(&self, log: &LogId) -> Option<usize> {
        let slot = Router::slot(log);
        (0..self.nodes).find(|at| self.node(*at).is_some_and(|(_, node)| node.context.router.is_local(slot)))
    }

    /// Returns the number of slots that each node owns according to the store.
    pub(super) async fn slot_counts(&self) -> Vec<usize> {
        let rows = self.owners().await;
        let owned = |number| rows.values().filter(|owner| owner.node.id == self.name(number)).count();
        (0..self.nodes).map(owned).collect()
    }

    /// Returns the node that owns a log according to the store.
    pub(super) async fn owner(&self, log: &LogId) -> usize {
        self.number_of(&self.owners().await[&Router::slot(log)].node.id)
    }

    /// Returns the total number of ownership changes.
    pub(super) async fn changes(&self) -> u64 {
        self.owners().await.values().map(|owner| owner.epoch).sum()
    }

    /// Waits until all nodes are running and healthy, and then until slots stop moving. Each wait has a timeout.
    pub(super) async fn wait_until_stable(&self) -> Checked {
        let deadline = self.world.deadline(HEALTHY_WITHIN, POLL_INTERVAL * 5);
        while !self.all_run() || !self.degraded().await.is_empty() {
            let detail = "a node is still degraded or down although no fault is active";
            deadline.retry(INVARIANT.violation(detail)).await?;
        }
        let healthy_at = self.world.now();
        let mut moved_at = self.world.now();
        let mut changes = 0;
        while self.world.now() < moved_at + STABLE_FOR {
            let now = self.changes().await;
            if now != changes {
                moved_at = self.world.now();
                changes = now;
            }
            INVARIANT.check(moved_at < healthy_at + SETTLED_WITHIN, || {
                format!("slots still move {SETTLED_WITHIN:?} after all nodes became healthy")
            })?;
            self.world.sleep(POLL_INTERVAL * 10).await;
        }
        Ok(())
    }

    /// Returns the nodes that any node considers degraded.
    pub(super) async fn degraded(&self) -> BTreeSet<usize> {
        let mut degraded = BTreeSet::new();
        for at in self.running() {
            let Some(status) = self.operate(&at, "cluster.status", Value::Null).await else { continue };
            let lines = status["nodes"].as_array().cloned().unwrap_or_default();
            let is_degraded = |number: &usize| {
                let is_it = |line: &&Value| line["node"] == self.name(*number).as_str();
                lines.iter().find(is_it).is_some_and(|line| line["state"] == "gray")
            };
            degraded.extend((0..self.node_count()).filter(is_degraded));
        }
        degraded
    }
}
