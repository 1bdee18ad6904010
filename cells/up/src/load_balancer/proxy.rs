//! Proxies clients' calls to nodes.
//!
//! If a node dies or pauses with a call in flight, the call is retried on another node with the same `Idempotency-Key`.
//! It takes effect once, and the client sees only a delay.

use super::{Backend, BalancePolicy, ConnectionGuard, LoadBalancer, PROBE_TIMEOUT, request_readiness};
use bytes::Bytes;
use cells_http::api::IDEMPOTENCY_KEY;
use cells_http::forwarding::Duplex;
use cells_http::linger::linger;
use cells_http::route::Route;
use cells_http::timer::HeaderTimer;
use cells_http::write_timeout::WriteTimeout;
use futures::future::{Either, select};
use http_body_util::{BodyExt, Either as Said, Full};
use hyper::{
    Method, Request, Response, StatusCode,
    body::{Body, Incoming},
    client::conn::http1::SendRequest,
    header::{self, HeaderValue},
    http::request,
    server,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use std::{
    convert::Infallible,
    future::poll_fn,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncWriteExt, copy, split},
    net::TcpStream,
    sync::{Mutex, OwnedSemaphorePermit, oneshot},
};

/// Calls up to this size are buffered for retries, in bytes.
const BUFFERED_REQUEST_BYTES_MAX: u32 = 1024 * 1024;
/// Responses up to this size are buffered until they are complete. Larger ones are streamed.
const BUFFERED_RESPONSE_BYTES_MAX: u64 = 64 * 1024;
/// A client that reads none of its response for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// A call that cannot be retried fails after its node has been paused for this long.
const PAUSED_NODE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a request line and its headers, in bytes.
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// Timeout for the headers of a connection's first request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Extra time allowed for the headers of later requests.
const KEEP_ALIVE_EXTRA: Duration = Duration::from_secs(55);
/// Timeout for receiving a body that is buffered.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// A call is not retried after this many nodes died while handling it, because it may be what crashes them.
const NODE_LOSSES_MAX: u32 = 3;
/// Maximum number of attempts while no node accepts a call. The backoff doubles up to 0.8 s, for about ten seconds in
/// total.
const RETRIES_MAX: u32 = 15;
/// How long a closing connection may take to shut down.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

type ProxyResponse = Response<Said<Full<Bytes>, Incoming>>;
type ProxyRequest = Request<Said<Full<Bytes>, Incoming>>;
/// A socket that has been upgraded from HTTP, and the bytes already read from it.
type UpgradedStream = (TcpStream, Bytes);

/// The reason a forwarded call got no response.
enum ForwardError {
    /// No node accepts the call.
    NoBackend,
    /// The node that has the call is unresponsive.
    BackendPaused,
    /// The connection to the node that had the call was lost.
    BackendLost,
}

/// A connection to a node.
struct BackendConnection<'a> {
    open: ConnectionGuard<'a>,
    sender: SendRequest<Said<Full<Bytes>, Incoming>>,
    upgraded: oneshot::Receiver<UpgradedStream>,
}

/// A client's connection. It has one request in flight at a time.
struct ClientConnection<'a> {
    balancer: &'a LoadBalancer,
    backend: Mutex<Option<BackendConnection<'a>>>,
    answered: Arc<AtomicBool>,
    /// The node's side of the connection, after a protocol upgrade.
    upgraded: Mutex<Option<(UpgradedStream, ConnectionGuard<'a>)>>,
}

/// Serves a client's connection until it closes. A WebSocket is also closed when its node stops responding.
pub(super) async fn serve(balancer: Arc<LoadBalancer>, stream: TcpStream) {
    let stream: Box<dyn Duplex> = match &balancer.tls {
        Some(tls) => match balancer.host.timeout(HEADER_TIMEOUT, tls.accept(stream)).await {
            Ok(Ok(stream)) => stream,
            _ => return tracing::debug!("TLS handshake failed"),
        },
        None => Box::new(stream),
    };
    let answered = Arc::new(AtomicBool::new(false));
    let client = ClientConnection {
        balancer: &balancer,
        backend: Mutex::default(),
        answered,
        upgraded: Mutex::default(),
    };
    let mut builder = server::conn::http1::Builder::new();
    builder
        .timer(HeaderTimer::new(balancer.host.clone(), KEEP_ALIVE_EXTRA, client.answered.clone()))
        .header_read_timeout(HEADER_TIMEOUT)
        .max_header_size(HEAD_BYTES_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .half_close(true);
    let answer = service_fn(|request| Box::pin(async { Ok::<_, Infallible>(client.handle(request).await) }));
    let mut connection = builder.serve_connection(
        TokioIo::new(WriteTimeout::new(stream, balancer.host.clone(), WRITE_TIMEOUT)),
        answer,
    );
    let ended = poll_fn(|cx| connection.poll_without_shutdown(cx)).await;
    let parts = connection.into_parts();
    let mut stream = parts.io.into_inner().into_inner();
    let beyond = client.upgraded.lock().await.take().filter(|_| ended.is_ok());
    let Some(((mut node, buffered), open)) = beyond else {
        let _ = balancer.host.timeout(CLOSE_TIMEOUT, linger(&mut stream)).await;
        return;
    };
    if node.write_all(&parts.read_buf).await.is_ok()
        && stream.write_all(&buffered).await.is_ok()
        && stream.flush().await.is_ok()
    {
        tokio::select! {
            () = tunnel(&balancer, stream, node) => {}
            () = balancer.wait_until_abandoned(open.backend) => {}
        }
    }
}

/// Copies bytes in both directions. After one side closes, the other gets only a short time to close too. A paused node
/// never would, and its clients have reconnected elsewhere.
async fn tunnel(balancer: &LoadBalancer, client: Box<dyn Duplex>, mut node: TcpStream) {
    let (mut from_client, mut to_client) =
        split(WriteTimeout::new(client, balancer.host.clone(), WRITE_TIMEOUT));
    let (mut from_node, mut to_node) = node.split();
    let up = pin!(async {
        let _ = copy(&mut from_client, &mut to_node).await; // an error ends this direction just like EOF
        to_node.shutdown().await
    });
    let down = pin!(async {
        let _ = copy(&mut from_node, &mut to_client).await;
        to_client.shutdown().await
    });
    match select(up, down).await {
        Either::Left((_, rest)) => _ = balancer.host.timeout(CLOSE_TIMEOUT, rest).await,
        Either::Right((_, rest)) => _ = balancer.host.timeout(CLOSE_TIMEOUT, rest).await,
    }
}

impl<'a> ClientConnection<'a> {
    async fn handle(&self, request: Request<Incoming>) -> ProxyResponse {
        if self.balancer.hides_metrics && matches!(Route::of(request.uri().path()), Route::Metrics) {
            return refusal(StatusCode::NOT_FOUND, "not_found");
        }
        let upgrade = request.headers().get(header::UPGRADE);
        let answer = match upgrade.is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket")) {
            true => self.upgrade(request).await,
            false => self.call(request).await,
        };
        self.answered.store(true, Ordering::Relaxed);
        answer
    }

    async fn call(&self, request: Request<Incoming>) -> ProxyResponse {
        let (mut head, body) = request.into_parts();
        // Remove the hop-by-hop headers, which apply only to the client's connection.
        for name in [header::CONNECTION, header::UPGRADE, header::EXPECT] {
            head.headers.remove(name);
        }
        let Some(_room) = self.reserve_buffer(&head, &body) else {
            // Stream the call without buffering. Only the client can retry it.
            let forwarded = self.forward(Request::from_parts(head, Said::Right(body)), false).await;
            return forwarded.unwrap_or_else(|why| failure_response(!matches!(why, ForwardError::NoBackend)));
        };
        let Ok(Ok(body)) = self.balancer.host.timeout(BODY_TIMEOUT, body.collect()).await else {
            return refusal(StatusCode::REQUEST_TIMEOUT, "request_timeout");
        };
        if head.headers.get(IDEMPOTENCY_KEY).is_none_or(HeaderValue::is_empty) {
            head.headers.insert(IDEMPOTENCY_KEY, self.key());
        }
        self.forward_with_retries(&head, &body.to_bytes()).await
    }

    /// Reserves buffer space for retrying a call. Returns `None` if the call does not fit or is not safe to retry.
    fn reserve_buffer(&self, head: &request::Parts, body: &Incoming) -> Option<OwnedSemaphorePermit> {
        let size = u32::try_from(body.size_hint().exact()?)
            .ok()
            .filter(|size| *size <= BUFFERED_REQUEST_BYTES_MAX)?;
        let is_retryable = Route::of(head.uri.path()).is_safe_to_retry();
        if is_retryable { self.balancer.retry_buffer.clone().try_acquire_many_owned(size).ok() } else { None }
    }

    fn key(&self) -> HeaderValue {
        let (host, random) = (&self.balancer.host, || u128::from(self.balancer.host.entropy().next_u64()));
        let key = proto::key::mint(host.now_us(), (random() << 64) | random());
        HeaderValue::try_from(key).expect("a UUID is a valid header value")
    }

    /// Tries one node after another until one responds.
    async fn forward_with_retries(&self, head: &request::Parts, body: &Bytes) -> ProxyResponse {
        let (mut lost, mut looks, mut is_sent) = (0, 0, false);
        while lost < NODE_LOSSES_MAX && looks < RETRIES_MAX {
            let call = Request::from_parts(head.clone(), Said::Left(Full::new(body.clone())));
            match self.forward(call, lost > 0).await {
                Ok(answer) if is_sent && may_write(head) => match after_lost_attempt(&answer).await {
                    None => return answer,
                    Some(unknown) if looks + 1 == RETRIES_MAX => return unknown,
                    Some(_) => *self.backend.lock().await = None,
                },
                Ok(answer) => return answer,
                Err(ForwardError::BackendLost) => (lost, is_sent) = (lost + 1, true),
                Err(why) => is_sent |= matches!(why, ForwardError::BackendPaused),
            }
            self.balancer.host.sleep(Duration::from_millis(50 << looks.min(4))).await;
            looks += 1;
            tracing::debug!(path = head.uri.path(), lost, looks, "load balancer is retrying a call");
        }
        tracing::warn!(path = head.uri.path(), lost, looks, "load balancer got no response to a call");
        failure_response(is_sent)
    }

    /// Forwards a call to one node. Reuses the previous connection while its node is ready.
    async fn forward(&self, call: ProxyRequest, is_after_loss: bool) -> Result<ProxyResponse, ForwardError> {
        let is_work =
            matches!(Route::of(call.uri().path()), Route::Api(_) | Route::Webhook(_) | Route::Respond(_));
        let mut last = self.backend.lock().await;
        let usable = |line: &BackendConnection<'_>| {
            line.open.backend.is_ready.load(Ordering::Relaxed) && !line.sender.is_closed()
        };
        let mut line = match last.take().filter(usable) {
            Some(line) => line,
            None => self.dial(BalancePolicy::RoundRobin).await.ok_or(ForwardError::NoBackend)?,
        };
        let (is_buffered, backend) = (matches!(call.body(), Said::Left(_)), line.open.backend);
        if is_after_loss && !is_alive(self.balancer, backend).await {
            return Err(ForwardError::NoBackend);
        }
        let forwarded = async {
            line.sender.ready().await?;
            buffer_response(line.sender.send_request(call).await?).await
        };
        let paused = async {
            self.balancer.wait_until_unresponsive(backend).await;
            // Wait longer for a call that cannot be retried, because giving up early gains nothing.
            let mut misses = backend.misses.subscribe();
            let mut answers = async || misses.wait_for(|misses| *misses == 0).await.is_ok();
            while !is_buffered && self.balancer.host.timeout(PAUSED_NODE_TIMEOUT, answers()).await.is_ok() {
                self.balancer.wait_until_unresponsive(backend).await;
            }
        };
        let answer = match select(pin!(forwarded), pin!(paused)).await {
            Either::Left((Ok(answer), _)) => answer,
            Either::Left((Err(_), _)) => return Err(ForwardError::BackendLost),
            Either::Right(_) => return Err(ForwardError::BackendPaused),
        };
        let takes_work = line.open.backend.is_ready.load(Ordering::Relaxed);
        *last = Some(line);
        if is_work && !takes_work && answer.status() == StatusCode::SERVICE_UNAVAILABLE {
            return Err(ForwardError::NoBackend);
        }
        Ok(answer)
    }

    /// Opens a new connection to a node, preferring a ready one.
    async fn dial(&self, balance: BalancePolicy) -> Option<BackendConnection<'a>> {
        let (open, stream) = self.balancer.connect_gateway(balance).await?;
        let (sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.ok()?;
        let (upgraded_tx, over) = oneshot::channel();
        self.balancer.host.spawn("front line", async move {
            if let Ok(parts) = connection.without_shutdown().await {
                let _ = upgraded_tx.send((parts.io.into_inner(), parts.read_buf));
            }
        });
        Some(BackendConnection { open, sender, upgraded: over })
    }

    /// Forwards an upgrade request on a dedicated connection, and tries another node if that one dies. A node that was
    /// just killed has the fewest connections, so its own clients are sent to it first.
    async fn upgrade(&self, request: Request<Incoming>) -> ProxyResponse {
        let (mut head, mut lost) = (request.into_parts().0, 0);
        // An upgrade has no body.
        for name in [header::CONTENT_LENGTH, header::TRANSFER_ENCODING] {
            head.headers.remove(name);
        }
        for _ in 0..RETRIES_MAX {
            let Some(mut line) = self.dial(BalancePolicy::LeastConnections).await else { break };
            if lost > 0 && !is_alive(self.balancer, line.open.backend).await {
                continue;
            }
            let forwarded =
                line.sender.send_request(Request::from_parts(head.clone(), Said::Left(Full::default())));
            match select(pin!(forwarded), pin!(self.balancer.wait_until_unresponsive(line.open.backend)))
                .await
            {
                Either::Left((Ok(answer), _)) if answer.status() == StatusCode::SWITCHING_PROTOCOLS => {
                    *self.upgraded.lock().await = line.upgraded.await.ok().map(|beyond| (beyond, line.open));
                    return answer.map(|_| Said::Left(Full::default()));
                }
                Either::Left((Ok(answer), _)) => return answer.map(Said::Right),
                _ if lost + 1 == NODE_LOSSES_MAX => break,
                _ => lost += 1,
            }
        }
        failure_response(false)
    }
}

/// Buffers the whole response if it is small enough, and streams it otherwise.
async fn buffer_response(answer: Response<Incoming>) -> hyper::Result<ProxyResponse> {
    let (head, body) = answer.into_parts();
    let is_small = body.size_hint().exact().is_some_and(|size| size <= BUFFERED_RESPONSE_BYTES_MAX);
    let body =
        if is_small { Said::Left(Full::new(body.collect().await?.to_bytes())) } else { Said::Right(body) };
    Ok(Response::from_parts(head, body))
}

fn may_write(head: &request::Parts) -> bool {
    head.method == Method::POST || matches!(Route::of(head.uri.path()), Route::Api(_))
}

/// Probes a node before a retry. A killed process accepts connections until the kernel has closed its listener, so
/// nodes that died together would otherwise count as several losses.
async fn is_alive(balancer: &LoadBalancer, backend: &Backend) -> bool {
    let probe = balancer.host.timeout(PROBE_TIMEOUT, request_readiness(&backend.address)).await;
    let has_died = matches!(probe, Ok(Err(_)));
    if has_died {
        backend.set_ready(false);
    }
    !has_died
}

/// Returns a replacement for the response to a retry that says that nothing was applied. The lost attempt may have
/// been.
async fn after_lost_attempt(answer: &ProxyResponse) -> Option<ProxyResponse> {
    let Said::Left(body) = answer.body() else { return None };
    let Ok(body) = body.clone().collect().await;
    let body: serde_json::Value = serde_json::from_slice(&body.to_bytes()).unwrap_or_default();
    match answer.status() {
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => Some(failure_response(true)),
        status if body["error"] == "service_unavailable" => Some(refusal(status, "internal_error")),
        _ => None,
    }
}

/// Builds the response for a call that no node answered. If the call reached a node, its outcome is unknown.
fn failure_response(is_sent: bool) -> ProxyResponse {
    match is_sent {
        true => refusal(StatusCode::INTERNAL_SERVER_ERROR, "internal_error"),
        false => refusal(StatusCode::SERVICE_UNAVAILABLE, "service_unavailable"),
    }
}

fn refusal(status: StatusCode, error: &str) -> ProxyResponse {
    let body = serde_json::json!({ "ok": false, "error": error }).to_string();
    let mut answer = Response::new(Said::Left(Full::new(body.into())));
    *answer.status_mut() = status;
    let headers = answer.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json; charset=utf-8"));
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    answer
}

#[cfg(test)]
mod dying_node_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_retry_that_is_refused_for_now_has_an_unknown_outcome() {
        for (given, expected) in [
            ((200, "service_unavailable"), (200, "internal_error")),
            ((503, "service_unavailable"), (500, "internal_error")),
            ((429, "ratelimited"), (500, "internal_error")),
            ((200, "is_archived"), (200, "is_archived")),
        ] {
            let answer = refusal(StatusCode::from_u16(given.0).unwrap(), given.1);
            let answer = after_lost_attempt(&answer).await.unwrap_or(answer);
            let status = answer.status().as_u16();
            let body = answer.into_body().collect().await.unwrap().to_bytes();
            let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
            assert_eq!((status, body["error"].as_str().unwrap()), expected);
        }
    }
}
