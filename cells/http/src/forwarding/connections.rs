//! The pool of HTTP connections to other regions' gateways.

use super::{PAUSE_WAIT_MAX, PeerRegions};
use crate::Config;
use crate::count_refusal;
use crate::proxy::{Connection, RequestBody, SendError, SendResult};
use cluster::host::Host;
use cluster::region::RegionId;
use hyper::{Request, StatusCode, header};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// The maximum number of connections that are kept for later requests.
const POOLED_MAX: usize = 256;

struct Pooled {
    region: RegionId,
    connection: Connection,
    node_lost: CancellationToken,
    used_at: Duration,
}

pub(super) struct Connections {
    pub(super) transport: Arc<dyn PeerRegions>,
    host: Host,
    pool: Mutex<Vec<Pooled>>,
    /// Separate from the permits of local calls, which a slow region must not use up.
    permits: Arc<Semaphore>,
    /// Shorter than the time after which the other gateway closes an idle connection.
    idle_max: Duration,
    response_timeout: Duration,
}

impl Connections {
    pub(super) fn new(host: &Host, config: &Config, transport: Arc<dyn PeerRegions>) -> Self {
        Self {
            transport,
            host: host.clone(),
            pool: Mutex::default(),
            permits: Arc::new(Semaphore::new(config.calls_max.min(Semaphore::MAX_PERMITS))),
            idle_max: Duration::from_millis(config.keep_alive_ms / 2),
            response_timeout: Duration::from_millis(config.call_timeout_ms) + 2 * PAUSE_WAIT_MAX,
        }
    }

    fn take_idle(&self, region: &RegionId) -> Option<Pooled> {
        let mut pool = self.pool.lock();
        let now = self.host.monotonic();
        pool.retain(|pooled| !pooled.connection.is_closed() && now < pooled.used_at + self.idle_max);
        let index =
            pool.iter().rposition(|pooled| pooled.region == *region && pooled.connection.is_idle())?;
        Some(pool.remove(index))
    }

    fn put_back(&self, pooled: Pooled) {
        let mut pool = self.pool.lock();
        if pool.len() < POOLED_MAX {
            pool.push(Pooled { used_at: self.host.monotonic(), ..pooled });
        }
    }

    async fn open(&self, region: &RegionId) -> Result<Pooled, SendError> {
        let (stream, node_lost) = self.transport.connect(region.clone()).await.map_err(|cause| {
            tracing::debug!(%region, cause, "cannot forward a request");
            SendError::NotApplied
        })?;
        let (connection, task) = Connection::open(stream).await.ok_or(SendError::NotApplied)?;
        let lost = node_lost.clone();
        self.host.spawn("region connection", async move { _ = lost.run_until_cancelled(task).await });
        Ok(Pooled { region: region.clone(), connection, node_lost, used_at: self.host.monotonic() })
    }

    /// Sends a request once. A response that switches protocols has the token of its connection as an extension.
    pub(super) async fn send(&self, region: &RegionId, request: Request<RequestBody>) -> SendResult {
        let Ok(permit) = self.permits.clone().try_acquire_owned() else {
            count_refusal("calls_max");
            return Err(SendError::NotApplied);
        };
        let mut pooled = match self.take_idle(region) {
            Some(pooled) => pooled,
            None => Box::pin(self.open(region)).await?,
        };
        // An upload may take long. The home ends it if it stalls.
        let is_streamed = request.body().rest.is_some();
        let sent = Box::pin(pooled.connection.send(request, permit));
        let mut response = if is_streamed {
            sent.await?
        } else {
            self.host.timeout(self.response_timeout, sent).await.map_err(|_| SendError::Unknown)??
        };
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            response.extensions_mut().insert(pooled.node_lost);
        } else if !response.headers().contains_key(header::CONNECTION) {
            self.put_back(pooled);
        }
        Ok(response)
    }
}
