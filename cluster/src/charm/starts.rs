//! Members that are stuck in their start: the process is there and has links, and nobody in it looks after slots. So it
//! is with one that never finds the store, for want of the right gossip keys, say.

use super::{gone::GRACE, sight::Said};
use crate::node::{BootId, NodeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A member says what it sees a moment after its link has come up, unless it is starting. That may take so long before
/// others take what it had in its earlier life.
const SILENT_MAX: Duration = Duration::from_secs(1);

/// Since when peers have had a link and not said a word.
#[derive(Debug)]
pub(super) struct Starts {
    /// When this node has begun to look.
    began: Duration,
    silent: BTreeMap<NodeId, Duration>,
}

impl Starts {
    /// Of a node that begins to look now.
    pub(super) fn new(now: Duration) -> Self {
        Self { began: now, silent: BTreeMap::new() }
    }

    /// Looks; which members are stuck. `said`: by those whose links are up.
    pub(super) fn look(
        &mut self,
        now: Duration,
        (members, links): (&BTreeSet<NodeId>, &BTreeMap<NodeId, BootId>),
        said: &Said,
    ) -> BTreeSet<NodeId> {
        let silent = links.keys().filter(|peer| members.contains(*peer) && !said.contains_key(*peer));
        let since = |peer: &NodeId| (peer.clone(), self.silent.get(peer).copied().unwrap_or(now));
        self.silent = silent.map(since).collect();
        // All may have started together, and what was said before this node could hear it is said again.
        let may_judge = now.saturating_sub(self.began) >= GRACE;
        let is_stuck = |since: &Duration| may_judge && now.saturating_sub(*since) >= SILENT_MAX;
        self.silent.iter().filter(|(_, since)| is_stuck(since)).map(|(peer, _)| peer.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_with_a_link_that_says_nothing_for_a_second_is_stuck_until_it_speaks() {
        let [a, b, gate] = ["a", "b", "gate"].map(|name| NodeId::parse(name).unwrap());
        let links = [&a, &b, &gate].map(|node| (node.clone(), BootId(1))).into();
        let (members, mut starts) = ([a.clone(), b.clone()].into(), Starts::new(Duration::ZERO));
        let mut stuck = |ms, speakers: &[&NodeId]| {
            let said = speakers.iter().map(|node| ((*node).clone(), Default::default())).collect();
            starts.look(Duration::from_millis(ms), (&members, &links), &said)
        };
        assert!(stuck(100, &[]).is_empty() && stuck(4900, &[]).is_empty(), "they may start together");
        assert_eq!(stuck(5000, &[&a]), [b.clone()].into(), "a gateway that owns no slots is no matter");
        assert!(stuck(6000, &[&a, &b]).is_empty(), "it has got on");
        assert!(stuck(7000, &[&a]).is_empty() && stuck(7900, &[&a]).is_empty(), "it starts again");
        assert_eq!(stuck(8000, &[&a]), [b].into());
    }
}
