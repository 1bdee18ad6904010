//! Which links of this node are bad, though they are up: late, or lost again and again, in many more seconds than
//! most of its links are. A network that is bad for all makes no link bad.

use super::fitness::OUT_OF_REACH_MAX;
use crate::node::{BootId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Seconds that are looked back to.
const SECONDS: u64 = 20;
/// In so many more of them than most others a bad link is late. Where a tenth of what is sent is lost, 11 are to be
/// expected of a link that carries heart-beats alone; of a hundredth, 2.
const MORE: usize = 8;
/// A link that is back is bad until it has held for this long: one that is up for moments carries nothing, and must not
/// begin the time anew for which it has been missed.
const ON_TRIAL: Duration = Duration::from_secs(1);

/// How the links of a node have been of late.
#[derive(Debug, Default)]
pub(super) struct Pulse {
    peers: BTreeMap<NodeId, Beats>,
    /// When it has looked last.
    looked: Duration,
}

#[derive(Debug, Default)]
struct Beats {
    /// Seconds since the start of this node in which it was late.
    late: BTreeSet<u64>,
    /// The peer's life and when its link was last seen to be up.
    up: Option<(BootId, Duration)>,
    /// Until when it is on trial.
    trial_ends: Duration,
    /// The second in which the peer was there in another life than before.
    renewed: Option<u64>,
}

impl Pulse {
    /// Looks; which links are bad. `late`: those that were late, or went down, since the last look.
    pub(super) fn look(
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
            let beats = self.peers.entry(peer.clone()).or_default();
            // A peer that was started again is new: that its links were late while it died, and while it started, says
            // nothing about them.
            if beats.up.is_some_and(|(life, _)| life != *boot) {
                (beats.late, beats.up, beats.renewed) = (BTreeSet::new(), None, Some(second));
            }
            // One that was lost for longer was missed, and that is another matter.
            let lost = beats.up.filter(|(_, seen)| now.saturating_sub(*seen) < OUT_OF_REACH_MAX);
            beats.late.extend(lost.into_iter().flat_map(|(_, seen)| seen.as_secs() + 1..second));
            if beats.up.is_some_and(|(_, seen)| seen < self.looked) {
                beats.trial_ends = now + ON_TRIAL;
            }
            beats.up = Some((*boot, now));
        }
        self.looked = now;
        let first = (second + 1).saturating_sub(SECONDS);
        self.peers.retain(|peer, beats| {
            beats.late = beats.late.split_off(&first);
            beats.renewed = beats.renewed.filter(|renewed| *renewed >= first);
            links.contains_key(peer) || !beats.late.is_empty()
        });
        links
            .keys()
            .filter(|peer| now < self.peers[*peer].trial_ends || self.is_bad(peer, links))
            .cloned()
            .collect()
    }

    fn late(&self, peer: &NodeId) -> usize {
        self.peers.get(peer).map_or(0, |beats| beats.late.len())
    }

    fn is_bad(&self, peer: &NodeId, links: &BTreeMap<NodeId, BootId>) -> bool {
        let here = self.late(peer);
        if here < MORE {
            return false;
        }
        // One that was started again has had no time to be late.
        let is_new = |other: &NodeId| self.peers.get(other).is_some_and(|beats| beats.renewed.is_some());
        let others = links.keys().filter(|other| *other != peer && !is_new(other));
        let mut others: Vec<usize> = others.map(|other| self.late(other)).collect();
        others.sort_unstable();
        others.get(others.len() / 2).is_some_and(|elsewhere| here >= elsewhere + MORE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOOK: Duration = Duration::from_millis(100);

    /// Looks at links to `a` to `e` for some seconds; after how many the bad ones were found, and which. `is_late`:
    /// of a link in a second.
    fn bad(seconds: u64, is_late: impl Fn(&str, u64) -> bool) -> (u64, String) {
        let links = ["a", "b", "c", "d", "e"].map(|name| (NodeId::parse(name).unwrap(), BootId(1)));
        let (links, mut pulse, mut found) = (BTreeMap::from(links), Pulse::default(), None);
        for look in 0..seconds * 10 {
            let (now, second) = (LOOK * u32::try_from(look).unwrap(), look / 10);
            let late = links.keys().filter(|peer| is_late(peer.as_str(), second)).cloned().collect();
            let bad = pulse.look(now, late, &links);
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
    fn a_link_that_is_late_again_and_again_is_bad_and_one_that_was_late_for_a_while_is_not() {
        assert_eq!(bad(60, |peer, _| peer == "b"), (7, "b".into()));
        assert_eq!(bad(60, |peer, second| peer == "b" && second % 2 == 0), (14, "b".into()));
        assert_eq!(bad(60, |peer, second| peer == "b" && second % 4 == 0).1, "");
        assert_eq!(bad(60, |peer, second| peer == "b" && second > 52).1, "", "seven seconds");
        assert_eq!(bad(60, |peer, second| peer == "b" && second < 45).1, "", "it has been well since then");
    }

    #[test]
    fn where_most_links_are_late_none_is_bad() {
        assert_eq!(bad(60, |peer, _| peer < "c").1, "a b");
        assert_eq!(bad(60, |peer, _| peer < "d").1, "");
        assert_eq!(bad(60, |_, _| true).1, "");
        let worse = |peer: &str, second: u64| peer == "b" || second.is_multiple_of(5);
        assert_eq!(bad(60, worse).1, "b", "all are a little late");
    }

    #[test]
    fn a_link_that_is_lost_again_and_again_is_bad_unless_the_peer_is_started_again_each_time() {
        let peers = ["a", "b", "c"].map(|name| NodeId::parse(name).unwrap());
        let after = |is_same_life: bool| {
            let (mut pulse, mut bad) = (Pulse::default(), BTreeSet::new());
            for look in 0..300u32 {
                // Down for three seconds of four.
                let (is_up, boot) = (look % 40 < 10, if is_same_life { 0 } else { look / 40 });
                let there = peers.iter().filter(|peer| is_up || **peer != peers[1]);
                let links = there.map(|peer| (peer.clone(), BootId(boot.into()))).collect();
                // Late as long as it is up, and when it goes.
                let late = if look % 40 <= 10 { [peers[1].clone()].into() } else { BTreeSet::new() };
                bad.extend(pulse.look(LOOK * look, late, &links));
            }
            bad
        };
        assert_eq!(after(true), [peers[1].clone()].into());
        assert!(after(false).is_empty());
    }

    #[test]
    fn a_link_that_is_back_is_good_when_it_has_held_for_a_second() {
        let (mut pulse, peer) = (Pulse::default(), NodeId::parse("a").unwrap());
        let mut is_bad = |look: u32| {
            let links = (look != 5).then(|| (peer.clone(), BootId(1))).into_iter().collect();
            let late = (look == 5).then(|| peer.clone()).into_iter().collect();
            !pulse.look(LOOK * look, late, &links).is_empty()
        };
        assert_eq!((0..30).filter(|look| is_bad(*look)).collect::<Vec<_>>(), Vec::from_iter(6..16));
    }

    #[test]
    fn a_peer_that_was_started_again_makes_the_others_no_worse() {
        let peers = ["a", "b"].map(|name| NodeId::parse(name).unwrap());
        let (mut pulse, mut bad) = (Pulse::default(), BTreeSet::new());
        for look in 0..300u32 {
            // All are late, and one is started again after 25 seconds.
            let boots = [1, if look < 250 { 1 } else { 2 }];
            let links = peers.iter().cloned().zip(boots.map(BootId)).collect();
            bad.extend(pulse.look(LOOK * look, peers.iter().cloned().collect(), &links));
        }
        assert_eq!(bad, BTreeSet::new());
    }
}
