//! The nodes behind the front, and which of them is asked first.

use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};
use tokio::sync::watch;

/// A node behind the front.
pub(super) struct Place {
    name: String,
    pub(super) address: String,
    pub(super) operator: PathBuf,
    pub(super) is_ready: AtomicBool,
    /// How often in a row it did not answer.
    pub(super) misses: watch::Sender<u32>,
    /// Connections that are open to it.
    connections: AtomicUsize,
}

/// A connection to a node, which counts until this is dropped.
pub(super) struct Open<'a> {
    pub(super) place: &'a Place,
}

/// How a node is chosen among those that are ready.
#[derive(Debug, Clone, Copy)]
pub(super) enum Balance {
    /// For what is over soon.
    RoundRobin,
    /// For sockets, which stay. Given out in turn they gather at the node that has lived longest, a share of each other
    /// one's at its death, and its own death sends nearly everybody looking for another at once.
    LeastConnections,
}

impl Place {
    /// One that is not known to be ready.
    pub(super) fn new(name: &str, address: &str, operator: &Path) -> Self {
        Self {
            name: name.into(),
            address: address.into(),
            operator: operator.into(),
            is_ready: AtomicBool::new(false),
            misses: watch::Sender::new(0),
            connections: AtomicUsize::new(0),
        }
    }

    pub(super) fn is(&self, is_ready: bool) {
        if self.is_ready.swap(is_ready, Ordering::Relaxed) != is_ready {
            tracing::info!(node = self.name, is_ready, "front");
        }
    }

    pub(super) fn open(&self) -> Open<'_> {
        self.connections.fetch_add(1, Ordering::Relaxed);
        Open { place: self }
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.place.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Balance {
    /// Nodes that are ready, then the others: one of them may be ready by now. Equals take turns.
    pub(super) fn order(self, places: &[Place], turn: usize) -> Vec<&Place> {
        let count = places.len();
        let mut places: Vec<&Place> = (0..count).map(|at| &places[(turn + at) % count]).collect();
        // Each key is read once: they change meanwhile.
        places.sort_by_cached_key(|place| {
            let load = match self {
                Self::RoundRobin => 0,
                Self::LeastConnections => place.connections.load(Ordering::Relaxed),
            };
            (!place.is_ready.load(Ordering::Relaxed), load)
        });
        places
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOCKETS: usize = 600;

    /// Most sockets at one of six nodes, while all but the first die in turn and are back after their sockets are.
    fn most_at_one(balance: Balance) -> usize {
        let places: Vec<Place> = (0..6).map(|at| Place::new(&at.to_string(), "", Path::new(""))).collect();
        places.iter().for_each(|place| place.is(true));
        let mut turns = 0..;
        let mut connect = || balance.order(&places, turns.next().unwrap())[0].open();
        let mut sockets: Vec<Open<'_>> = (0..SOCKETS).map(|_| connect()).collect();
        for dead in places[1..].iter().cycle().take(30) {
            dead.is(false);
            sockets.retain(|socket| socket.place.name != dead.name);
            sockets.resize_with(SOCKETS, &mut connect);
            assert_eq!(dead.connections.load(Ordering::Relaxed), 0, "who is not ready is given none");
            dead.is(true);
        }
        places.iter().map(|place| place.connections.load(Ordering::Relaxed)).max().unwrap()
    }

    #[test]
    fn sockets_do_not_gather_at_the_node_that_outlives_the_others() {
        assert_eq!(most_at_one(Balance::LeastConnections), SOCKETS / 5);
        assert!(most_at_one(Balance::RoundRobin) > SOCKETS * 3 / 4);
    }
}
