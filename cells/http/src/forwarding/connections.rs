//! The pool of HTTP connections to other regions' gateways.

use super::{PAUSE_WAIT_MAX, PeerRegions};
use crate::config::Config;
use crate::request_body::RequestBody;
use crate::{HttpResponse, count_refusal, full_body};
use actors_files::blobs::BlobError;
use cluster::host::Host;
use cluster::region::RegionId;
use futures::StreamExt;
use http_body_util::{BodyExt, BodyStream, Either, StreamBody};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, Response, StatusCode, Version, body::Body, header};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// The maximum number of connections that are kept for later requests.
const POOLED_MAX: usize = 256;
/// A response up to this size is read whole, so that its request can be repeated if the connection ends.
const BUFFERED_BYTES_MAX: u64 = 64 * 1024;

/// The reason a request has no response.
pub(super) enum SendError {
    /// The request had no effect.
    NotSent,
    /// The request may have taken effect.
    Lost,
}

struct Connection {
    region: RegionId,
    sender: SendRequest<RequestBody>,
    node_lost: CancellationToken,
    used_at: Duration,
}

pub(super) struct Connections {
    pub(super) transport: Arc<dyn PeerRegions>,
    host: Host,
    pool: Mutex<Vec<Connection>>,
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

    fn take_idle(&self, region: &RegionId) -> Option<Connection> {
        let (mut pool, now) = (self.pool.lock(), self.host.monotonic());
        pool.retain(|pooled| !pooled.sender.is_closed() && now < pooled.used_at + self.idle_max);
        let index = pool.iter().rposition(|pooled| pooled.region == *region && pooled.sender.is_ready())?;
        Some(pool.remove(index))
    }

    fn put_back(&self, connection: Connection) {
        let mut pool = self.pool.lock();
        if pool.len() < POOLED_MAX {
            pool.push(Connection { used_at: self.host.monotonic(), ..connection });
        }
    }

    async fn open(&self, region: &RegionId) -> Result<Connection, SendError> {
        let (stream, node_lost) = self.transport.connect(region.clone()).await.map_err(|cause| {
            tracing::debug!(%region, cause, "cannot forward a request");
            SendError::NotSent
        })?;
        let (sender, driver) = handshake(TokioIo::new(stream)).await.map_err(|_| SendError::NotSent)?;
        let (lost, driver) = (node_lost.clone(), futures::FutureExt::boxed(driver.with_upgrades()));
        self.host.spawn("region connection", async move { drop(lost.run_until_cancelled(driver).await) });
        Ok(Connection { region: region.clone(), sender, node_lost, used_at: self.host.monotonic() })
    }

    /// Sends a request once. A response that switches protocols has the token of its connection as an extension.
    pub(super) async fn send(
        &self,
        region: &RegionId,
        mut request: Request<RequestBody>,
    ) -> Result<HttpResponse, SendError> {
        let Ok(permit) = self.permits.clone().try_acquire_owned() else {
            count_refusal("calls_max");
            return Err(SendError::NotSent);
        };
        *request.version_mut() = Version::HTTP_11;
        let headers = request.headers_mut();
        if !headers.contains_key(header::SEC_WEBSOCKET_KEY) {
            headers.remove(header::CONNECTION);
            headers.remove(header::UPGRADE);
        }
        // The body's own length frames it on this connection.
        for name in [header::EXPECT, header::TRANSFER_ENCODING, header::CONTENT_LENGTH] {
            headers.remove(name);
        }
        let mut connection = match self.take_idle(region) {
            Some(connection) => connection,
            None => Box::pin(self.open(region)).await?,
        };
        // An upload may take long. The home ends it if it stalls.
        let is_streamed = request.body().rest.is_some();
        let sent = Box::pin(connection.sender.send_request(request));
        let response = match is_streamed {
            true => sent.await,
            false => self.host.timeout(self.response_timeout, sent).await.map_err(|_| SendError::Lost)?,
        };
        let (mut head, body) = response.map_err(|_| SendError::Lost)?.into_parts();
        if head.status == StatusCode::SWITCHING_PROTOCOLS {
            head.extensions.insert(connection.node_lost);
            return Ok(Response::from_parts(head, full_body("")));
        }
        if !head.headers.contains_key(header::CONNECTION) {
            self.put_back(connection);
        }
        let body = match body.size_hint().exact() {
            Some(..=BUFFERED_BYTES_MAX) => {
                full_body(body.collect().await.map_err(|_| SendError::Lost)?.to_bytes())
            }
            _ => Either::Right(StreamBody::new(StreamExt::boxed(BodyStream::new(body).map(move |frame| {
                let _held = &permit;
                frame.map_err(|error| BlobError::Broken(error.to_string()))
            })))),
        };
        Ok(Response::from_parts(head, body))
    }
}
