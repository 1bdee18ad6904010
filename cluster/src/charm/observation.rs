//! Builds a node's view of the cluster on each tick, from gossip, its links and the reports of its peers.

use super::Charm;
use super::failure_detector::FailureSignals;
use super::health::{self, DegradedReason, PeerComparison};
use super::peer_report::{self, PeerReport, PeerReports};
use crate::node::{BootId, CellId, NodeId};
use crate::ownership::claimant::CellView;
use crate::ownership::cluster_view::ClusterView;
use crate::ownership::fence::CONFIRMED_FOR;
use crate::ownership::layout::Layout;
use crate::transport::link::roles::{Role, Roles};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

impl Charm {
    /// Returns this node's view of the cluster, and the report to send to peers.
    pub(super) fn observe(&mut self, loop_lag: Duration) -> (ClusterView, PeerReport) {
        self.members = self.stored_members.load_full();
        let mut links = self.rpc.peers();
        let layout = self.layout.known.now();
        self.manage_connections(&mut links);
        let gateways = links.keys().filter(|peer| self.rpc.roles(peer).has(Role::Gateway));
        self.cell_map.update((&self.me, &self.members), gateways, (&self.gossip.view(), &layout));

        let regions = self.observe_regions();
        let (distant, near): (BTreeMap<_, _>, _) =
            links.clone().into_iter().partition(|(peer, _)| regions.is_distant(peer));
        let late = self.rpc.take_late();
        if !regions.is_remote(&self.me.id) {
            self.record_evidence(&late, loop_lag);
        }
        let bad = self.link_quality.tick(self.host.monotonic(), late, &near);

        // A node that cannot own slots is trusted about itself, but only in a few cases about other nodes.
        let [reports, by_gateways, by_all] = self.peer_reports(&links, &bad);
        self.ever_linked.extend(links.keys().cloned());
        let gone = self.dead_nodes(&links, &reports);
        let leaving = by_all.iter().filter(|(_, report)| report.is_leaving).map(|(node, _)| node.clone());
        let leaving = leaving.chain(self.is_leaving.then(|| self.me.id.clone())).collect();

        let store_takes = self.store_health.latency();
        let mut good = health::healthy_links(&self.me.id, (&near, &bad), &by_all);
        good.extend(distant.into_iter().chain(self.excused_links(&links, &layout)));
        let storeless = self.store_health.unreachable_for(self.host.monotonic());
        let storeless_since = storeless.map(|(_, since)| since);
        let mut by_home_gateways = by_gateways.clone();
        by_home_gateways.retain(|gateway, _| !regions.is_remote(gateway));
        let reason = self.assess_health((loop_lag, store_takes), &good, (&reports, &by_home_gateways));
        let ailing = health::self_reported(reason.as_ref().map(|reason| (&self.me.id, reason)), &by_all);
        let stuck = self.stuck_members.tick(self.host.monotonic(), (&self.members, &links), &reports);

        let mut cell = CellView {
            lives: links,
            gone,
            leaving,
            stuck,
            loop_lag,
            ..CellView::starting(BTreeSet::clone(&self.members))
        };
        // Drained members own nothing, so they do not use up the number of members that may be degraded.
        let voters = self.members.iter().filter(|node| !self.is_drained(node, &layout)).cloned().collect();
        cell.gray = CellView { gone: cell.gone.clone(), ..CellView::starting(voters) }.accepted_degraded(
            health::with_relayed_reports((&self.me.id, &cell.lives), ailing.clone(), (&reports, &by_all)),
        );

        cell.storeless =
            peer_report::store_unreachable_since(storeless_since.map(|since| (&self.me.id, since)), &reports);
        // Nodes notice a store outage at different times.
        let is_storeless = storeless.is_some_and(|(lasts, _)| lasts >= CONFIRMED_FOR);
        cell.is_storeless_alone = is_storeless && peer_report::most_reach_store(&reports);
        let gateway = self.endpoint.url();
        self.observe_gateways(&mut cell, &gateway, reason.as_ref(), (&by_gateways, &layout));

        // A peer without a link to a stuck node cannot distinguish it from one that only this peer cannot reach.
        let gone: BTreeSet<NodeId> = cell.gone.keys().chain(&cell.stuck).cloned().collect();
        let is_reached = |peer: &&NodeId| !bad.contains(*peer) && !regions.is_remote(peer);
        let reaches = cell.lives.keys().filter(is_reached).cloned().collect();
        let missed = self.ever_linked.intersection(&gone).cloned().collect();
        let is_leaving = self.is_leaving;
        let view = self.view.load().next(Arc::new(cell), layout, self.cell_map.cells().clone());
        let report =
            PeerReport { gone, missed, is_leaving, ailing, reaches, gateway, store_takes, storeless_since };
        (view.with_regions(regions), report)
    }

    /// Returns the reports of the linked peers: of those that may own slots, of the gateways, and of all.
    fn peer_reports(&self, links: &BTreeMap<NodeId, BootId>, bad: &BTreeSet<NodeId>) -> [PeerReports; 3] {
        let recorded = self.mesh.as_ref().map(|_| self.reports.records().state().reports(&self.me.id, bad));
        [Roles::of(&[Role::Channels]), Roles::of(&[Role::Gateway]), Roles::ALL].map(|roles| {
            let mut reports = self.reports.reports_by(roles);
            let of_role = recorded.iter().flatten().filter(|(_, own, _)| own.has_any(roles));
            reports.append(&mut of_role.map(|(node, _, report)| (node.clone(), report.clone())).collect());
            reports.retain(|speaker, _| links.contains_key(speaker));
            reports
        })
    }

    /// Returns the owners and members that this node declares dead, each with whether a second observer confirms it.
    fn dead_nodes(&self, links: &BTreeMap<NodeId, BootId>, reports: &PeerReports) -> BTreeMap<NodeId, bool> {
        let gossip = self.gossip.view();
        let suspects = |node: &NodeId| {
            gossip.members.get(node).is_none_or(|member| member.is_suspected)
                || self.rpc.refuses(node)
                || self.is_shut_out(node)
        };
        let signs = FailureSignals {
            links,
            suspects: &suspects,
            ever_linked: &self.ever_linked,
            up_for: self.host.monotonic().saturating_sub(self.started),
            reports,
            cell: &self.me.cell,
            cells: self.cell_map.cells(),
        };
        signs.dead(self.plan_cache.owners().chain(&*self.members).filter(|node| **node != self.me.id))
    }

    /// Returns whether gossip places a node in another cell that the node has not registered. Links reject a node whose
    /// certificate does not allow its cell, so it serves no clients even though gossip reaches it.
    fn is_shut_out(&self, node: &NodeId) -> bool {
        let cell = self.cell_map.cells().get(node).filter(|cell| **cell != self.me.cell);
        cell.is_some() && self.layout.known.now().cells().get(node) != cell
    }

    fn is_drained(&self, node: &NodeId, layout: &Layout) -> bool {
        layout.is_drained(node, self.cell_map.cells().get(node))
    }

    /// Returns the peers for which this node does not step back, however bad the link is: drained nodes, which serve
    /// nothing, and connected nodes of other cells, whose packet loss must not move this cell's slots.
    fn excused_links(&self, links: &BTreeMap<NodeId, BootId>, layout: &Layout) -> BTreeMap<NodeId, BootId> {
        let is_excused = |(node, cell): &(&NodeId, &CellId)| {
            let is_elsewhere = **cell != self.me.cell && !crate::planted!(YieldsToOtherCell);
            let is_linked_elsewhere = is_elsewhere && links.contains_key(*node);
            !self.stores.contains(*node) && (is_linked_elsewhere || self.is_drained(node, layout))
        };
        let boot = |node: &NodeId| links.get(node).copied().unwrap_or(BootId(0));
        self.cell_map.cells().iter().filter(is_excused).map(|(node, _)| (node.clone(), boot(node))).collect()
    }

    /// Records in the view which gateways accept clients, and whether this node should leave its clients to them.
    fn observe_gateways(
        &self,
        cell: &mut CellView,
        own_url: &Arc<str>,
        reason: Option<&DegradedReason>,
        (by_gateways, layout): (&PeerReports, &Layout),
    ) {
        let others = by_gateways.iter().map(|(peer, report)| (peer, &report.gateway));
        // If gateways have no URLs of their own, there is no way to tell which of them accept clients.
        let takes_users = |(peer, url): (&NodeId, &Arc<str>)| {
            cell.is_eligible(peer)
                && !self.is_drained(peer, layout)
                && (own_url.is_empty() || !url.is_empty())
        };
        cell.is_cut_off = cell.gray.contains_key(&self.me.id)
            && matches!(reason, Some(DegradedReason::CutOff(_)))
            && others.clone().any(takes_users);
        let gateways = others.chain([(&self.me.id, own_url)]);
        let gateways = gateways.filter(|(node, url)| !url.is_empty() && cell.is_eligible(node));
        cell.gateways = gateways.map(|(node, url)| (node.clone(), url.clone())).collect();
    }

    /// Records the state of the links to other members, as evidence about gray cells.
    fn record_evidence(&self, late: &BTreeSet<NodeId>, loop_lag: Duration) {
        let mut linked = self.rpc.traffic().cells();
        linked.retain(|peer, _| self.has_heartbeats(peer) && self.members.contains(peer));
        self.rpc.evidence().record_tick(&self.me.cell, linked, late, loop_lag);
    }

    /// Returns why this node is degraded, if it is. The reports are from slot-owning peers and from gateways.
    fn assess_health(
        &mut self,
        (loop_lag, store_takes): (Duration, Option<Duration>),
        links: &BTreeMap<NodeId, BootId>,
        (reports, by_gateways): (&PeerReports, &PeerReports),
    ) -> Option<DegradedReason> {
        let keeps = |peer: &&NodeId| self.rpc.roles(peer).has(Role::Store);
        self.stores.extend(links.keys().filter(keeps).cloned());
        let me = &self.me.id;
        let members = &self.members;
        let stores = &self.stores;
        let around = PeerComparison {
            me,
            members,
            stores,
            cells: self.cell_map.cells(),
            links,
            store_latency: store_takes,
            by_members: reports,
            by_gateways,
        };
        self.health.tick(self.host.monotonic(), loop_lag, &around).cloned()
    }
}
