//! Maintains a link to each gossip member at its advertised address, and drops peers that have been absent for long.

use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::membership::gossip::Gossip;
use cluster::node::NodeId;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A peer is no longer dialled after it has been both absent from gossip and unlinked for this long.
const PEER_EXPIRY: Duration = Duration::from_secs(60);

/// Known peers, each with the time since which it has been absent. Performs no I/O.
#[derive(Default)]
pub(super) struct PeerTracker(BTreeMap<NodeId, Option<Duration>>);

impl PeerTracker {
    pub(super) fn record(&mut self, peer: &NodeId) {
        self.0.insert(peer.clone(), None);
    }
    /// Removes and returns the peers that have been absent for `PEER_EXPIRY`.
    pub(super) fn remove_expired(
        &mut self,
        now: Duration,
        is_present: impl Fn(&NodeId) -> bool,
    ) -> Vec<NodeId> {
        let is_forgotten = |peer: &NodeId, absent_since: &mut Option<Duration>| {
            *absent_since = (!is_present(peer)).then(|| absent_since.unwrap_or(now));
            absent_since.is_some_and(|since| now.saturating_sub(since) >= PEER_EXPIRY)
        };
        self.0.extract_if(.., is_forgotten).map(|(peer, _)| peer).collect()
    }
}

/// Keeps the set of dialled peers in sync with gossip, until gossip stops.
pub(super) async fn track_peers(host: Host, links: Arc<StreamLinks<TlsTransport>>, mut gossip: Gossip) {
    let mut known = PeerTracker::default();
    loop {
        let view = gossip.view();
        for (peer, member) in &view.members {
            links.meet(peer, member.identity.link.to_string());
            known.record(peer);
        }
        // Keep a working link even if a firewall blocks the peer's gossip datagrams.
        let is_present = |peer: &NodeId| view.members.contains_key(peer) || links.is_linked(peer);
        known.remove_expired(host.monotonic(), is_present).iter().for_each(|peer| links.forget(peer));
        if let Ok(false) = host.timeout(PEER_EXPIRY, gossip.changed()).await {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_expires_once_after_a_minute_of_continuous_absence() {
        let mut known = PeerTracker::default();
        let peer = NodeId::parse("a").unwrap();
        known.record(&peer);
        let checks =
            [(0, false), (59, true), (600, true), (601, false), (660, false), (661, false), (999, false)];
        let forgotten = checks
            .map(|(second, is_present)| known.remove_expired(Duration::from_secs(second), |_| is_present));
        assert_eq!(forgotten.map(|peers| peers.len()), [0, 0, 0, 0, 0, 1, 0]);
    }
}
