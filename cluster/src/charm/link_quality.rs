//! Detects links that are up but bad: late or down in many more seconds than most of this node's links. If the whole
//! network is bad, no link counts as bad.

use super::health::UNREACHABLE_MAX;
use crate::node::{BootId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The length of the observation window.
const WINDOW_SECONDS: u64 = 20;
/// A link is bad if it was late in this many more seconds of the window than most other links. A link that carries only
/// heartbeats is expected to be late in 11 seconds at 10 % packet loss, and in 2 at 1 %.
const EXCESS_LATE_SECONDS: usize = 8;
/// A reconnected link counts as bad until it has stayed up for this long. A link that is up only briefly carries
/// nothing, and must not reset the time for which the peer has been unreachable.
const PROBATION: Duration = Duration::from_secs(1);

/// The recent quality of a node's links.
#[derive(Debug, Default)]
pub(super) struct LinkQuality {
    peers: BTreeMap<NodeId, LinkHistory>,
    /// The time of the last tick.
    last_tick: Duration,
}

#[derive(Debug, Default)]
struct LinkHistory {
    /// The seconds, counted from this node's start, in which the link was late.
    late: BTreeSet<u64>,
    /// The peer's incarnation, and the time at which its link was last seen up.
    up: Option<(BootId, Duration)>,
    /// The end of the link's probation.
    probation_ends: Duration,
    /// The second in which the peer appeared with a new incarnation, or last had no connection.
    restarted: Option<u64>,
}

impl LinkQuality {
    /// Evaluates one tick and returns the bad links. `late` holds the links that were late or went down since the last
    /// tick.
    pub(super) fn tick(
        &mut self,
        now: Duration,
        late: BTreeSet<NodeId>,
        links: &BTreeMap<NodeId, BootId>,
    ) -> BTreeSet<NodeId> {
        let second = now.as_secs();
        for peer in late {
            self.peers.entry(peer).or_default().late.insert(second);
        }

        for (peer, boot) in links {
            let history = self.peers.entry(peer.clone()).or_default();
            // Reset the history of a restarted peer: lateness while it died or started says nothing about the link.
            if history.up.is_some_and(|(last_boot, _)| last_boot != *boot) {
                history.late = BTreeSet::new();
                history.up = None;
                history.restarted = Some(second);
            }
            // A longer outage counts as unreachability, which is handled separately.
            let lost = history.up.filter(|(_, seen)| now.saturating_sub(*seen) < UNREACHABLE_MAX);
            history.late.extend(lost.into_iter().flat_map(|(_, seen)| seen.as_secs() + 1..second));
            if history.up.is_some_and(|(_, seen)| seen < self.last_tick) {
                history.probation_ends = now + PROBATION;
            }
            history.up = Some((*boot, now));
        }
        self.last_tick = now;

        let first = (second + 1).saturating_sub(WINDOW_SECONDS);
        self.peers.retain(|peer, history| {
            history.late = history.late.split_off(&first);
            history.restarted = history.restarted.filter(|renewed| *renewed >= first);
            links.contains_key(peer) || !history.late.is_empty()
        });

        links
            .keys()
            .filter(|peer| now < self.peers[*peer].probation_ends || self.is_bad(peer, links))
            .cloned()
            .collect()
    }

    /// Leaves the links without a connection out of the comparison, like those of restarted peers. They cannot be late.
    pub(super) fn compare_only(&mut self, connected: &BTreeSet<NodeId>) {
        let idle = self.peers.iter_mut().filter(|(peer, _)| !connected.contains(*peer));
        idle.for_each(|(_, history)| history.restarted = Some(self.last_tick.as_secs()));
    }

    fn late(&self, peer: &NodeId) -> usize {
        self.peers.get(peer).map_or(0, |history| history.late.len())
    }

    fn is_bad(&self, peer: &NodeId, links: &BTreeMap<NodeId, BootId>) -> bool {
        let here = self.late(peer);
        if here < EXCESS_LATE_SECONDS {
            return false;
        }
        // Leave out restarted peers, which have had no time to be late.
        let is_new =
            |other: &NodeId| self.peers.get(other).is_some_and(|history| history.restarted.is_some());
        let others = links.keys().filter(|other| *other != peer && !is_new(other));
        let mut others: Vec<usize> = others.map(|other| self.late(other)).collect();
        others.sort_unstable();
        others.get(others.len() / 2).is_some_and(|elsewhere| here >= elsewhere + EXCESS_LATE_SECONDS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    /// Ticks links to `a` through `e` for `seconds`. Returns the second in which bad links were found, and their peers.
    /// `is_late` decides whether a link is late in a given second.
    fn bad(seconds: u64, is_late: impl Fn(&str, u64) -> bool) -> (u64, String) {
        let links = ["a", "b", "c", "d", "e"].map(|name| (NodeId::parse(name).unwrap(), BootId(1)));
        let links = BTreeMap::from(links);
        let mut quality = LinkQuality::default();
        let mut found = None;
        for tick in 0..seconds * 10 {
            let now = TICK * u32::try_from(tick).unwrap();
            let second = tick / 10;
            let late = links.keys().filter(|peer| is_late(peer.as_str(), second)).cloned().collect();
            let bad = quality.tick(now, late, &links);
            match (bad.is_empty(), &found) {
                (true, _) => found = None,
                (false, None) => found = Some((second, bad)),
                (false, Some((since, _))) => found = Some((*since, bad)),
            }
        }
        let (since, bad) = found.unwrap_or_default();
        (since, bad.iter().map(NodeId::as_str).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn only_a_persistently_late_link_is_bad() {
        assert_eq!(bad(60, |peer, _| peer == "b"), (7, "b".into()));
        assert_eq!(bad(60, |peer, second| peer == "b" && second % 2 == 0), (14, "b".into()));
        assert_eq!(bad(60, |peer, second| peer == "b" && second % 4 == 0).1, "");
        assert_eq!(bad(60, |peer, second| peer == "b" && second > 52).1, "", "seven seconds");
        assert_eq!(bad(60, |peer, second| peer == "b" && second < 45).1, "", "it has been healthy since");
    }

    #[test]
    fn no_link_is_bad_when_most_are_late() {
        assert_eq!(bad(60, |peer, _| peer < "c").1, "a b");
        assert_eq!(bad(60, |peer, _| peer < "d").1, "");
        assert_eq!(bad(60, |_, _| true).1, "");
        let worse = |peer: &str, second: u64| peer == "b" || second.is_multiple_of(5);
        assert_eq!(bad(60, worse).1, "b", "all are a little late");
    }

    #[test]
    fn flapping_link_is_bad_unless_the_peer_restarts() {
        let peers = ["a", "b", "c"].map(|name| NodeId::parse(name).unwrap());
        let after = |is_same_incarnation: bool| {
            let mut quality = LinkQuality::default();
            let mut bad = BTreeSet::new();
            for tick in 0..300u32 {
                // Down for three seconds of four.
                let is_up = tick % 40 < 10;
                let boot = if is_same_incarnation { 0 } else { tick / 40 };
                let there = peers.iter().filter(|peer| is_up || **peer != peers[1]);
                let links = there.map(|peer| (peer.clone(), BootId(boot.into()))).collect();
                // Late whenever it is up, and when it goes down.
                let late = if tick % 40 <= 10 { [peers[1].clone()].into() } else { BTreeSet::new() };
                bad.extend(quality.tick(TICK * tick, late, &links));
            }
            bad
        };
        assert_eq!(after(true), [peers[1].clone()].into());
        assert!(after(false).is_empty());
    }

    #[test]
    fn reconnected_link_is_healthy_after_one_second() {
        let mut quality = LinkQuality::default();
        let peer = NodeId::parse("a").unwrap();
        let mut is_bad = |tick: u32| {
            let links = (tick != 5).then(|| (peer.clone(), BootId(1))).into_iter().collect();
            let late = (tick == 5).then(|| peer.clone()).into_iter().collect();
            !quality.tick(TICK * tick, late, &links).is_empty()
        };
        assert_eq!((0..30).filter(|tick| is_bad(*tick)).collect::<Vec<_>>(), Vec::from_iter(6..16));
    }

    #[test]
    fn restarted_peer_does_not_skew_the_comparison() {
        let peers = ["a", "b"].map(|name| NodeId::parse(name).unwrap());
        let mut quality = LinkQuality::default();
        let mut bad = BTreeSet::new();
        for tick in 0..300u32 {
            // All links are late, and one peer restarts after 25 seconds.
            let boots = [1, if tick < 250 { 1 } else { 2 }];
            let links = peers.iter().cloned().zip(boots.map(BootId)).collect();
            bad.extend(quality.tick(TICK * tick, peers.iter().cloned().collect(), &links));
        }
        assert_eq!(bad, BTreeSet::new());
    }
}
