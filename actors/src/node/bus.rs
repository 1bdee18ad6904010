//! Connects a node to the optional bus.

use super::Node;
use actors_channel::bus::{Bus, BusServer};

impl Node {
    /// Uses this server for wide channels and rate limits; see [`Bus::start`]. Call it at most once.
    pub fn use_bus(&self, server: impl BusServer, gateways_min: usize) {
        let Some(cluster) = &self.cluster else {
            return tracing::warn!("bus.url has no effect on a standalone node");
        };
        self.context.rates.count_on(Bus::start(&self.context.router, &cluster.rpc, server, gateways_min));
    }
}
