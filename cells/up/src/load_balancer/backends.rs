//! The load balancer's backend nodes, and the order in which they are tried.

use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};
use tokio::sync::watch;

/// A node behind the load balancer.
pub(super) struct Backend {
    name: String,
    pub(super) address: String,
    pub(super) operator: PathBuf,
    /// 0 for a node of the load balancer's own region. Ready nodes of a lower tier are preferred.
    pub(super) tier: usize,
    pub(super) is_ready: AtomicBool,
    /// The number of consecutive probes without a response.
    pub(super) misses: watch::Sender<u32>,
    /// The number of open connections to the node.
    connections: AtomicUsize,
}

/// Counts one connection to a node until it is dropped.
pub(super) struct ConnectionGuard<'a> {
    pub(super) backend: &'a Backend,
}

/// The policy for choosing among ready nodes.
#[derive(Debug, Clone, Copy)]
pub(super) enum BalancePolicy {
    /// For short-lived requests.
    RoundRobin,
    /// For long-lived sockets. With round robin they would accumulate on the longest-lived node, which inherits a share
    /// whenever another node dies. Its own death would then make nearly all clients reconnect at once.
    LeastConnections,
}

impl Backend {
    /// Creates a backend that is initially not ready.
    pub(super) fn new(name: &str, address: &str, operator: &Path) -> Self {
        Self {
            name: name.into(),
            address: address.into(),
            operator: operator.into(),
            tier: 0,
            is_ready: AtomicBool::new(false),
            misses: watch::Sender::new(0),
            connections: AtomicUsize::new(0),
        }
    }

    pub(super) fn set_ready(&self, is_ready: bool) {
        if self.is_ready.swap(is_ready, Ordering::Relaxed) != is_ready {
            tracing::info!(node = self.name, is_ready, "load balancer: node readiness changed");
        }
    }

    /// Counts a probe. Every open connection watches the count, so they are woken only if it changes.
    pub(super) fn record_probe(&self, is_answered: bool) {
        self.misses.send_if_modified(|misses| {
            let now = if is_answered { 0 } else { misses.saturating_add(1) };
            std::mem::replace(misses, now) != now
        });
    }

    pub(super) fn open(&self) -> ConnectionGuard<'_> {
        self.connections.fetch_add(1, Ordering::Relaxed);
        ConnectionGuard { backend: self }
    }
}

impl Drop for ConnectionGuard<'_> {
    fn drop(&mut self) {
        self.backend.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BalancePolicy {
    /// Orders the nodes: ready ones first, then the others, which may have become ready since. Ties rotate.
    pub(super) fn order(self, backends: &[Backend], round_robin: usize) -> Vec<&Backend> {
        let count = backends.len();
        let mut backends: Vec<&Backend> =
            (0..count).map(|at| &backends[(round_robin + at) % count]).collect();
        // Read each sort key once, because the values change concurrently.
        backends.sort_by_cached_key(|backend| {
            let load = match self {
                Self::RoundRobin => 0,
                Self::LeastConnections => backend.connections.load(Ordering::Relaxed),
            };
            (!backend.is_ready.load(Ordering::Relaxed), backend.tier, load)
        });
        backends
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOCKETS: usize = 600;

    /// Returns the most sockets on any of six nodes, after all but the first die in turn. Each restarts after its
    /// sockets have reconnected.
    fn most_at_one(balance: BalancePolicy) -> usize {
        let backends: Vec<Backend> =
            (0..6).map(|at| Backend::new(&at.to_string(), "", Path::new(""))).collect();
        backends.iter().for_each(|backend| backend.set_ready(true));
        let mut turns = 0..;
        let mut connect = || balance.order(&backends, turns.next().unwrap())[0].open();
        let mut sockets: Vec<ConnectionGuard<'_>> = (0..SOCKETS).map(|_| connect()).collect();
        for dead in backends[1..].iter().cycle().take(30) {
            dead.set_ready(false);
            sockets.retain(|socket| socket.backend.name != dead.name);
            sockets.resize_with(SOCKETS, &mut connect);
            assert_eq!(
                dead.connections.load(Ordering::Relaxed),
                0,
                "a node that is not ready gets no sockets"
            );
            dead.set_ready(true);
        }
        backends.iter().map(|backend| backend.connections.load(Ordering::Relaxed)).max().unwrap()
    }

    #[test]
    fn sockets_do_not_accumulate_on_the_longest_lived_node() {
        assert_eq!(most_at_one(BalancePolicy::LeastConnections), SOCKETS / 5);
        assert!(most_at_one(BalancePolicy::RoundRobin) > SOCKETS * 3 / 4);
    }
}
