//! Builds a node's view of the cell on each tick, from gossip, its links and the reports of its peers.

use super::Charm;
use super::failure_detector::FailureSignals;
use super::health::{self, DegradedReason, PeerComparison};
use super::peer_report::{self, PeerReport, PeerReports};
use crate::membership::gossip::Member;
use crate::node::{BootId, NodeId};
use crate::ownership::claimant::CellView;
use crate::ownership::fence::CONFIRMED_FOR;
use crate::transport::link::roles::{Role, Roles};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

impl Charm {
    /// Returns this node's view of the cell, and the report to send to peers.
    pub(super) fn observe(&mut self, loop_lag: Duration) -> (CellView, PeerReport) {
        self.members = self.stored_members.load_full();
        let view = self.gossip.view();
        let links = self.rpc.peers();
        let reports_by = |roles| {
            let mut reports = self.reports.reports_by(roles);
            reports.retain(|speaker, _| links.contains_key(speaker));
            reports
        };
        // A node that cannot own slots is trusted about itself, but only in a few cases about other nodes.
        let (reports, by_all) = (reports_by(Roles::of(&[Role::Channels])), reports_by(Roles::ALL));
        let by_gateways = reports_by(Roles::of(&[Role::Gateway]));
        self.ever_linked.extend(links.keys().cloned());
        let up_for = self.host.monotonic().saturating_sub(self.started);
        // Links reject a node of another cell, so it serves no clients here even if gossip reaches it.
        let is_doubtful = |member: &Member| member.is_suspected || member.identity.cell != self.me.cell;
        let suspects =
            |node: &NodeId| view.members.get(node).is_none_or(is_doubtful) || self.rpc.refuses(node);
        let signs = FailureSignals {
            links: &links,
            suspects: &suspects,
            ever_linked: &self.ever_linked,
            up_for,
            reports: &reports,
        };
        let gone =
            signs.dead(self.plan_cache.owners().chain(&*self.members).filter(|node| **node != self.me.id));
        let leaving = by_all.iter().filter(|(_, report)| report.is_leaving).map(|(node, _)| node.clone());
        let leaving = leaving.chain(self.is_leaving.then(|| self.me.id.clone())).collect();
        let store_takes = self.store_health.latency();
        let late = self.rpc.take_late();
        self.record_evidence(&late, loop_lag);
        let bad = self.link_quality.tick(self.host.monotonic(), late, &links);
        let good = health::healthy_links(&self.me.id, (&links, &bad), &by_all);
        let storeless = self.store_health.unreachable_for(self.host.monotonic());
        let storeless_since = storeless.map(|(_, since)| since);
        let reason = self.assess_health((loop_lag, store_takes), &good, (&reports, &by_gateways));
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
        cell.gray = cell.accepted_degraded(health::with_relayed_reports(
            (&self.me.id, &cell.lives),
            ailing.clone(),
            (&reports, &by_all),
        ));
        cell.storeless =
            peer_report::store_unreachable_since(storeless_since.map(|since| (&self.me.id, since)), &reports);
        // Nodes notice a store outage at different times.
        let is_storeless = storeless.is_some_and(|(lasts, _)| lasts >= CONFIRMED_FOR);
        cell.is_storeless_alone = is_storeless && peer_report::most_reach_store(&reports);
        let gateway = self.endpoint.url();
        self.observe_gateways(&mut cell, &gateway, reason.as_ref(), &by_gateways);
        // A peer without a link to a stuck node cannot distinguish it from one that only this peer cannot reach.
        let gone: BTreeSet<NodeId> = cell.gone.keys().chain(&cell.stuck).cloned().collect();
        let reaches = cell.lives.keys().filter(|peer| !bad.contains(*peer)).cloned().collect();
        let missed = self.ever_linked.intersection(&gone).cloned().collect();
        let is_leaving = self.is_leaving;
        (
            cell,
            PeerReport { gone, missed, is_leaving, ailing, reaches, gateway, store_takes, storeless_since },
        )
    }

    /// Records in the view which gateways accept clients, and whether this node should leave its clients to them.
    fn observe_gateways(
        &self,
        cell: &mut CellView,
        own_url: &Arc<str>,
        reason: Option<&DegradedReason>,
        by_gateways: &PeerReports,
    ) {
        let others = by_gateways.iter().map(|(peer, report)| (peer, &report.gateway));
        // If gateways have no URLs of their own, there is no way to tell which of them accept clients.
        let takes_users = |(peer, url): (&NodeId, &Arc<str>)| {
            cell.is_eligible(peer) && (own_url.is_empty() || !url.is_empty())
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
        linked.retain(|peer, _| self.members.contains(peer));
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
        let (me, members, stores) = (&self.me.id, &self.members, &self.stores);
        let around = PeerComparison {
            me,
            members,
            stores,
            links,
            store_latency: store_takes,
            by_members: reports,
            by_gateways,
        };
        self.health.tick(self.host.monotonic(), loop_lag, &around).cloned()
    }
}
