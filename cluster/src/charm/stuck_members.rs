//! Detects members that are stuck in startup: the process runs and has links, but does not manage slots. This happens,
//! for example, when a node has the wrong gossip keys and never finds the store.

use super::failure_detector::STARTUP_GRACE;
use super::peer_report::PeerReports;
use crate::node::{BootId, NodeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A member sends a report soon after its link comes up, unless it is still starting. If it stays silent for this long,
/// other nodes take the slots of its previous incarnation.
const SILENT_MAX: Duration = Duration::from_secs(1);

/// Tracks since when connected members have sent no report.
#[derive(Debug)]
pub(super) struct StuckMembers {
    /// The time at which this node started to observe.
    began: Duration,
    silent: BTreeMap<NodeId, Duration>,
}

impl StuckMembers {
    /// Creates a tracker that starts to observe at `now`.
    pub(super) fn new(now: Duration) -> Self {
        Self { began: now, silent: BTreeMap::new() }
    }

    /// Evaluates one tick and returns the stuck members, given the reports of connected peers.
    pub(super) fn tick(
        &mut self,
        now: Duration,
        (members, links): (&BTreeSet<NodeId>, &BTreeMap<NodeId, BootId>),
        reports: &PeerReports,
    ) -> BTreeSet<NodeId> {
        let silent = links.keys().filter(|peer| members.contains(*peer) && !reports.contains_key(*peer));
        let since = |peer: &NodeId| (peer.clone(), self.silent.get(peer).copied().unwrap_or(now));
        self.silent = silent.map(since).collect();
        // All nodes may have started together, and reports sent before this node was listening must first be repeated.
        let is_past_grace = now.saturating_sub(self.began) >= STARTUP_GRACE;
        let is_stuck = |since: &Duration| is_past_grace && now.saturating_sub(*since) >= SILENT_MAX;
        self.silent.iter().filter(|(_, since)| is_stuck(since)).map(|(peer, _)| peer.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connected_member_without_a_report_is_stuck_after_one_second() {
        let [a, b, gateway] = ["a", "b", "gate"].map(|name| NodeId::parse(name).unwrap());
        let links = [&a, &b, &gateway].map(|node| (node.clone(), BootId(1))).into();
        let members = [a.clone(), b.clone()].into();
        let mut detector = StuckMembers::new(Duration::ZERO);
        let mut stuck = |ms, speakers: &[&NodeId]| {
            let reports = speakers.iter().map(|node| ((*node).clone(), Default::default())).collect();
            detector.tick(Duration::from_millis(ms), (&members, &links), &reports)
        };
        assert!(stuck(100, &[]).is_empty() && stuck(4900, &[]).is_empty(), "they may be starting together");
        assert_eq!(stuck(5000, &[&a]), [b.clone()].into(), "a gateway without slots is ignored");
        assert!(stuck(6000, &[&a, &b]).is_empty(), "it has finished starting");
        assert!(stuck(7000, &[&a]).is_empty() && stuck(7900, &[&a]).is_empty(), "it restarts");
        assert_eq!(stuck(8000, &[&a]), [b].into());
    }
}
