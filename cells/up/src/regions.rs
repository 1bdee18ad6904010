//! The regions of a local cluster: each one's address and load balancer, and the proxies between them.

use super::delay_proxy::DelayProxy;
use super::load_balancer::LoadBalancer;
use super::metrics_address::metrics_address;
use super::plan::{RegionAddresses, STORE};
use super::topology::{Topology, region_name};
use super::{UpError, UpOptions};
use cells_http::{Config, listener, tls::Tls};
use cells_telemetry::ready::{NodeReady, url};
use cluster::host::Host;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::net::{TcpListener, UnixListener};
use tokio_util::sync::CancellationToken;

/// One region of the ready line.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RegionReady {
    /// The region's name.
    pub region: String,
    /// The URL of its load balancer, with a trailing slash.
    pub base_url: String,
    /// The names of its nodes that accept clients.
    pub nodes: Vec<String>,
    /// The path of a storing region's operator socket.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub operator: String,
    /// A storing region's data directory.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub data: String,
    /// The names of all of a storing region's processes, the store first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub processes: Vec<String>,
}

/// The listeners and proxies of all regions. A cluster without regions has one listener.
pub(super) struct LocalRegions {
    /// The regions, the home region first.
    pub(super) ready: Vec<RegionReady>,
    listeners: Vec<TcpListener>,
    /// The proxy in front of each node, if the links between regions are delayed.
    proxies: BTreeMap<String, DelayProxy>,
    /// Whether the metrics have private addresses.
    hides_metrics: bool,
    tls: Option<Tls>,
}

/// Returns the address of a region's load balancer: the ports follow that of the first, unless that is 0.
pub(super) fn listen_address(first: &str, region: usize) -> String {
    let parts = first.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<usize>().ok()?)));
    match parts {
        Some((host, port @ 1..)) => format!("{host}:{}", port + region),
        _ => first.to_owned(),
    }
}

impl LocalRegions {
    /// Binds all addresses.
    pub(super) async fn bind(host: &Host, options: &UpOptions, topology: &Topology) -> Result<Self, UpError> {
        let hides_metrics = metrics_address(&options.sets, 0).is_some();
        let (tls_cert, tls_key) = topology.tls_files.clone().unwrap_or_default();
        let tls = Tls::start(host, &Config { tls_cert, tls_key, ..Config::default() })
            .map_err(|error| UpError::Listen(options.listen.clone(), io::Error::other(error)))?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let mut regions =
            Self { ready: Vec::new(), listeners: Vec::new(), proxies: BTreeMap::new(), hides_metrics, tls };

        let nodes: Vec<_> = topology.nodes(options.nodes).collect();
        for region in 0..topology.region_count() {
            let address = listen_address(&options.listen, region);
            let failed = |error: io::Error| UpError::Listen(address.clone(), error);
            let listener = listener::bind(&address).await.map_err(failed)?;
            let base_url = url(listener.local_addr().map_err(failed)?).replacen("http", scheme, 1);
            let names =
                nodes.iter().filter(|node| node.region == region).map(|node| node.name.clone()).collect();
            regions.ready.push(RegionReady {
                region: region_name(region),
                base_url,
                nodes: names,
                ..RegionReady::default()
            });
            regions.listeners.push(listener);
        }

        if !topology.region_round_trip.is_zero() {
            let names: Vec<String> =
                nodes.into_iter().map(|node| node.name).chain([STORE.to_owned()]).collect();
            for name in names {
                let proxy = DelayProxy::start(host, topology.region_round_trip).await;
                regions
                    .proxies
                    .insert(name, proxy.map_err(|error| UpError::Listen("127.0.0.1".to_owned(), error))?);
            }
        }
        Ok(regions)
    }

    /// Returns the addresses that the nodes' configurations name.
    pub(super) fn addresses(&self) -> RegionAddresses {
        RegionAddresses {
            public_urls: self.ready.iter().map(|region| region.base_url.clone()).collect(),
            proxies: self.proxies.iter().map(|(name, proxy)| (name.clone(), proxy.address.clone())).collect(),
        }
    }

    /// Lets the proxies pass connections on to these nodes.
    pub(super) fn connect_proxies(&self, nodes: &[NodeReady]) {
        for node in nodes {
            if let Some((proxy, address)) = self.proxies.get(&node.node).zip(node.address.as_ref()) {
                proxy.set_target(address);
            }
        }
    }

    /// Starts each region's load balancer. Like latency-based DNS, it uses other regions only while no node of its own
    /// is ready. The home region's also serves the operator socket.
    pub(super) async fn serve(
        &mut self,
        host: &Host,
        all: &[NodeReady],
        operators: UnixListener,
        stop: &CancellationToken,
    ) {
        let mut operators = Some(operators);
        for (at, listener) in std::mem::take(&mut self.listeners).into_iter().enumerate() {
            let regions = self.ready.iter().cycle().skip(at).take(self.ready.len());
            let nodes_of = |region: &RegionReady| {
                all.iter().filter(|node| region.nodes.contains(&node.node)).cloned().collect()
            };
            let tiers: Vec<Vec<NodeReady>> = regions.map(nodes_of).collect();
            let balancer = Arc::new(
                LoadBalancer::new(host, &tiers).hiding_metrics(self.hides_metrics).with_tls(self.tls.clone()),
            );
            balancer.probe_all().await;

            for (label, serving) in balancer.serve(listener, operators.take()) {
                let ends = stop.clone();
                host.spawn(label, async move {
                    ends.run_until_cancelled(serving).await;
                });
            }
        }
    }
}
