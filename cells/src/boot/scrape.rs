//! The contents of a node's `/metrics`: the recorded metrics, and gauges that are read from the node at each scrape.
//!
//! A scrape never waits for another node, and a node that is not scraped does no work here.

use super::BootError;
use actors::node::Node;
use cells_config::Config;
use cells_http::{Metrics, listener, metrics_listener};
use cells_telemetry::{Telemetry, render_once};
use cluster::host::Host;
use cluster::node::CellId;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio::sync::Semaphore;

/// The sources of one node's metrics.
pub(super) struct Scrape {
    host: Host,
    telemetry: Telemetry,
    /// The labels of `waggle_node_info`.
    identity: [(&'static str, String); 4],
    is_gateway: bool,
    node: OnceLock<Node>,
    /// The verdict that an earlier scrape requested.
    gray_cells: Mutex<Vec<CellId>>,
    /// One permit, held while the cells are being judged.
    judging: Arc<Semaphore>,
}

impl Scrape {
    /// Starts to aggregate samples, and serves the metrics on `gateway.metrics_listen` if that is set.
    pub(super) async fn start(
        host: &Host,
        config: &Config,
        telemetry: &Telemetry,
    ) -> Result<Arc<Self>, BootError> {
        telemetry.spawn_upkeep(host);
        let scrape = Arc::new(Self {
            host: host.clone(),
            telemetry: telemetry.clone(),
            identity: [
                ("node", config.node.name.clone()),
                ("cell", config.node.cell.clone()),
                ("region", config.node.region.clone()),
                ("version", env!("CARGO_PKG_VERSION").to_owned()),
            ],
            is_gateway: config.node.has_role("gateway"),
            node: OnceLock::new(),
            gray_cells: Mutex::default(),
            judging: Arc::new(Semaphore::new(1)),
        });

        let address = &config.gateway.metrics_listen;
        if !address.is_empty() {
            let failed = |error| BootError::Listen(format!("{address} (gateway.metrics_listen)"), error);
            let listener = listener::bind(address).await.map_err(failed)?;
            let url =
                format!("{}metrics", cells_telemetry::ready::url(listener.local_addr().map_err(failed)?));
            tracing::info!(node = %config.node.name, url, "serving metrics");
            host.spawn(
                "metrics listener",
                metrics_listener::serve(host.clone(), listener, scrape.renderer()),
            );
        }
        Ok(scrape)
    }

    /// Returns the function that renders the page.
    pub(super) fn renderer(self: &Arc<Self>) -> Metrics {
        let scrape = self.clone();
        Arc::new(move || scrape.render())
    }

    /// Adds the gauges of a node that has started.
    pub(super) fn attach(&self, node: Option<&Node>) {
        if let Some(node) = node {
            self.node.get_or_init(|| node.clone()).register_counters();
        }
    }

    fn render(self: &Arc<Self>) -> String {
        let gray = self.gray_cells.lock().clone();
        let node = self.node.get();
        let current = render_once(|| {
            metrics::gauge!("waggle_node_info", &self.identity).set(1.0);
            super::memory::record_gauges(&self.host);
            if self.is_gateway {
                let is_ready = node.is_some_and(|node| {
                    !node.gateway.is_draining()
                        && !node.gateway.relocations().is_drained()
                        && node.unready().is_none()
                });
                metrics::gauge!("waggle_gateway_ready").set(f64::from(u8::from(is_ready)));
                node.iter().for_each(|node| node.gateway.admission().record_gauges(node.gateway.sessions()));
            }
            if let Some(node) = node {
                node.record_gauges(&gray);
            }
        });
        if let Some(node) = node {
            self.judge_cells(node.clone());
        }
        self.telemetry.render() + &current
    }

    /// Updates the gray cells for the next scrape, unless an update is running.
    fn judge_cells(self: &Arc<Self>, node: Node) {
        let Ok(permit) = self.judging.clone().try_acquire_owned() else { return };
        let scrape = self.clone();
        let host = node.context.host.clone();
        host.spawn("gray cells for metrics", async move {
            let gray = node.judge_cells().await;
            *scrape.gray_cells.lock() = gray;
            drop(permit);
        });
    }
}
