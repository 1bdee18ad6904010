//! Records the location of each peer as its link comes up, and remembers lost remote nodes for a while.

use super::{Location, RegionMap, RegionSettings};
use crate::node::{CellId, Node, NodeId};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A remote node is forgotten after its link has been down for this long. Until then its region is reported as down,
/// and can be drained.
const FORGET_AFTER: Duration = Duration::from_secs(3600);

/// The source of a node's [`RegionMap`].
#[derive(Default)]
pub struct RegionTracker(Mutex<State>);

#[derive(Default)]
struct State {
    map: Arc<RegionMap>,
    /// The time at which the link to each unconnected remote node went down.
    lost: BTreeMap<NodeId, Duration>,
}

impl RegionTracker {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Creates the tracker of this node.
    pub fn new(me: &Node, settings: RegionSettings) -> Self {
        let Location { region, is_remote } = settings.location();
        let map = RegionMap::new(settings);
        let map = if is_remote { map.with_remote(me.id.clone(), region, me.cell.clone()) } else { map };
        Self(Mutex::new(State { map: Arc::new(map), lost: BTreeMap::new() }))
    }

    /// Returns the current map.
    pub fn map(&self) -> Arc<RegionMap> {
        self.state().map.clone()
    }

    /// Records a link that has come up, with the location and cell that the peer has named.
    pub(crate) fn link_up(&self, peer: &NodeId, named: Option<(Location, CellId)>) {
        let mut state = self.state();
        state.lost.remove(peer);
        let Some((Location { region, is_remote }, cell)) = named else { return };
        let map = Arc::make_mut(&mut state.map);
        map.remote.remove(peer);
        if is_remote {
            map.remote.insert(peer.clone(), (region, cell));
        } else if region != map.settings.home {
            map.misnamed.insert(peer.clone(), region);
        }
    }

    /// Records a link that has gone down.
    pub(crate) fn link_down(&self, peer: &NodeId, now: Duration) {
        let mut state = self.state();
        Arc::make_mut(&mut state.map).misnamed.remove(peer);
        if state.map.is_remote(peer) {
            state.lost.insert(peer.clone(), now);
        }
    }

    /// Forgets the remote nodes that have been lost for long.
    pub(crate) fn expire(&self, now: Duration) {
        let State { map, lost } = &mut *self.state();
        for (node, _) in lost.extract_if(.., |_, since| now.saturating_sub(*since) >= FORGET_AFTER) {
            Arc::make_mut(map).remote.remove(&node);
        }
    }
}
