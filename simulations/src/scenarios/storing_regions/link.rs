//! The link between the regions. It delays and reorders messages, and while faults are on, drops and repeats them.

use super::fixture::{Callee, Fixture, WITNESS, region_id};
use crate::world::machine::MachineIncarnation;
use actors_replication::RegionLink;
use bytes::Bytes;
use cells_http::forwarding::{PeerRegions, RegionStream};
use cluster::node::NodeId;
use cluster::region::RegionId;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// The least delay in one direction, and the most that is added to it, in microseconds.
const DELAY_US: u64 = 40_000;
const JITTER_US: u64 = 20_000;
/// Maximum delay of a duplicate, in microseconds. It can outlast a copy or a change of home.
const DUPLICATE_US_MAX: u64 = 8_000_000;
const DUPLICATE_PERCENT: u64 = 8;
const DROP_PERCENT: u64 = 1;
/// The capacity of a connection between two gateways.
const BUFFER_BYTES: usize = 64 * 1024;

/// One node's end of the link.
#[derive(Clone)]
pub(super) struct Link {
    pub(super) fixture: Arc<Fixture>,
    pub(super) region: usize,
    /// The place that is called.
    pub(super) to: usize,
    pub(super) caller: MachineIncarnation,
}

impl Link {
    fn has_fault(&self, name: &str, percent: u64) -> bool {
        let happens = self.fixture.is_faulty.load(Relaxed) && self.fixture.rng.chance(percent, 100);
        self.fixture.world.count(name, u64::from(happens));
        happens
    }

    fn is_lost(&self, from: usize, to: usize) -> bool {
        let percent = self.fixture.loss_percent.lock()[from][to];
        percent > 0 && self.fixture.rng.chance(percent, 100)
    }

    fn callee(&self) -> Option<Callee> {
        if self.to == WITNESS {
            return self.fixture.witness.lock().clone();
        }
        let running = self.fixture.any_node(self.to)?;
        Some((running.incarnation, running.node.context.host.clone(), running.services))
    }

    /// Runs `arrive` at a node after a delay, unless the message is lost.
    fn carry(&self, to: MachineIncarnation, jitter_us: u64, arrive: impl FnOnce() + Send + 'static) {
        let link = self.clone();
        let delay = Duration::from_micros(DELAY_US + self.fixture.rng.below(jitter_us));
        self.fixture.world.schedule(delay, Some(to), "region link", [0, 0], move || {
            let is_cut = link.to != WITNESS && link.fixture.is_cut.load(Relaxed);
            if !is_cut && !link.has_fault("homes.dropped", DROP_PERCENT) {
                arrive();
            }
        });
    }

    fn send(
        &self,
        service: &str,
        request: Bytes,
        jitter_us: u64,
    ) -> oneshot::Receiver<Result<Bytes, String>> {
        let (reply, response) = oneshot::channel();
        let Some((incarnation, host, services)) = self.callee() else { return response };
        let link = self.clone();
        let service = service.to_owned();
        self.carry(incarnation, jitter_us, move || {
            let handling = services.handle(region_id(link.region), &service, request);
            host.spawn("region call", async move {
                let result = handling.await;
                if let Err(error) = &result {
                    link.fixture
                        .world
                        .narrate(|| format!("{service} from {}: {error}", region_id(link.region)));
                }
                link.carry(link.caller, JITTER_US, move || drop(reply.send(result)));
            });
        });
        response
    }
}

impl RegionLink for Link {
    fn call(
        &self,
        to: &RegionId,
        service: &str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        let link = Self { to: if *to == region_id(WITNESS) { WITNESS } else { self.to }, ..self.clone() };
        if link.is_lost(link.region, link.to) {
            return Box::pin(std::future::pending());
        }
        if self.has_fault("homes.duplicated", DUPLICATE_PERCENT) {
            drop(link.send(service, request.clone(), DUPLICATE_US_MAX));
        }
        let response = link.send(service, request, JITTER_US);
        Box::pin(async move {
            if let Ok(result) = response.await {
                return if link.is_lost(link.to, link.region) {
                    std::future::pending().await
                } else {
                    result
                };
            }
            link.fixture.world.sleep_of(Some(link.caller), Duration::from_micros(DELAY_US)).await;
            Err("the connection was lost".to_owned())
        })
    }
}

/// Forwarded clients have connections of their own, without faults.
impl PeerRegions for Link {
    fn connect(&self, _: RegionId) -> BoxFuture<'_, Result<(RegionStream, CancellationToken), String>> {
        Box::pin(async move {
            self.fixture.world.sleep_of(Some(self.caller), Duration::from_micros(DELAY_US)).await;
            let (here, there) = tokio::io::duplex(BUFFER_BYTES);
            self.fixture.any_node(self.to).ok_or("no node runs")?.gateway.serve_forwarded(Box::new(there));
            Ok((Box::new(here) as RegionStream, CancellationToken::new()))
        })
    }

    fn is_own_node(&self, node: &NodeId) -> bool {
        node.as_str().starts_with(region_id(self.region).as_str())
    }
}
