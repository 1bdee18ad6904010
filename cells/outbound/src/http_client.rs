//! The outbound HTTP client that posts to apps.
//!
//! It refuses private addresses unless configured otherwise. This prevents server-side request forgery: a user who can
//! set an app's URL must not reach services that only this machine can reach.

pub(crate) mod connector;
mod download;
mod proxy;

pub use cells_settings::outbound::Config;
pub use connector::tls_connector;

use actors_context::Context;
use actors_context::http_client::{
    DeliveryError, DownloadHeaders, OutboundHttpClient, RemoteFile, WebhookRequest, WebhookResponse,
};
use bytes::Bytes;
use cells_network::Network;
use cluster::host::Host;
use connector::{GuardedConnector, HostExecutor};
use futures::{FutureExt, future::BoxFuture};
use http_body_util::{BodyExt, Full, Limited};
use hyper::{HeaderMap, Request, Response, StatusCode, Uri, body::Incoming, header};
use hyper_util::client::legacy::{self, Client, connect::capture_connection};
use hyper_util::rt::TokioTimer;
use proxy::Route;
use std::{
    error::Error,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};
use tokio::net::lookup_host;
use url::Url;

/// Maximum number of redirects that one request follows (Slack's limit).
pub(crate) const REDIRECTS_MAX: usize = 2;
/// An idle connection is closed after this time. Many servers close theirs after 5 s, and would lose a request that is
/// sent at that moment.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// Maximum number of idle connections to one server.
const IDLE_CONNECTIONS_MAX: usize = 32;
/// The response header with which an app asks not to retry a delivery.
const NO_RETRY: &str = "x-slack-no-retry";

/// Posts over HTTP/1.1 and follows redirects. Clones share the pool of connections.
#[derive(Clone)]
pub struct HyperHttpClient {
    host: Host,
    config: Config,
    network: Network,
    pool: Client<GuardedConnector, Full<Bytes>>,
}

impl HyperHttpClient {
    /// Creates a client with a node's `[network]` settings.
    pub fn for_node(context: &Context, config: Config) -> Self {
        Self::new(context.host.clone(), config, network_of(context))
    }

    /// Creates a client. The network names any proxy and private certificate authorities.
    pub fn new(host: Host, config: Config, network: Network) -> Self {
        let pool = Client::builder(HostExecutor(host.clone()))
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
            .build(GuardedConnector::new(host.clone(), config.clone(), network.clone()));
        Self { host, config, network, pool }
    }

    /// Sends one request. The proxy's login is added only if the proxy is the request's first recipient.
    async fn send(
        &self,
        target: &Target,
        mut request: Request<Full<Bytes>>,
    ) -> Result<Response<Incoming>, DeliveryError> {
        let route = Route::of(&self.network, &self.config, target);
        if let Route::Forward(via) = &route {
            let login = via.basic_auth().map(|login| (header::PROXY_AUTHORIZATION, login.clone()));
            request.headers_mut().extend(login);
            // The proxy gets no user information, which it might take for the host.
            let path = target.url.path_and_query().map_or("", |path| path.as_str());
            let url = format!("http://{}{path}", host_header(&target.url));
            *request.uri_mut() = Target::parse(&url)?.url;
        }
        let response = self.pool.request(request).await.map_err(|error| delivery_error(&error))?;
        match (route, response.status()) {
            (Route::Forward(_), status @ StatusCode::PROXY_AUTHENTICATION_REQUIRED) => {
                Err(DeliveryError::Unreached(proxy::refusal(status, &target.name)))
            }
            _ => Ok(response),
        }
    }

    /// Posts the same headers and body to the URL and to the targets of its redirects, within one timeout.
    pub(crate) async fn deliver(
        &self,
        webhook: WebhookRequest,
        redirects_max: usize,
    ) -> Result<(WebhookResponse, HeaderMap), DeliveryError> {
        let deadline = self.host.monotonic() + Duration::from_millis(self.config.timeout_ms);
        let mut url = webhook.url.clone();
        let (mut response, mut headers) = self.exchange(&url, &webhook, deadline).await?;
        for _ in 0..redirects_max {
            // 303 is excluded: it says that the request was processed, so posting it again would repeat its effect.
            let is_redirect = matches!(response.status, 301 | 302 | 307 | 308);
            if !is_redirect {
                break;
            }
            let Some(next) = headers.get(header::LOCATION) else { break };
            url = redirect_target(&url, &String::from_utf8_lossy(next.as_bytes()))?;
            (response, headers) = match self.exchange(&url, &webhook, deadline).await {
                // The app's first URL was reached, so this counts as an attempt.
                Err(DeliveryError::Unreached(why)) => return Err(redirect_failure(&why)),
                result => result?,
            };
        }
        Ok((response, headers))
    }

    /// Sends one request. Returns the response and its headers.
    async fn exchange(
        &self,
        url: &str,
        webhook: &WebhookRequest,
        deadline: Duration,
    ) -> Result<(WebhookResponse, HeaderMap), DeliveryError> {
        let target = Target::parse(url)?;
        let mut request = Request::post(&target.url).header(header::HOST, host_header(&target.url));
        request = request.header(header::USER_AGENT, "Waggle");
        for (name, value) in &webhook.headers {
            request = request.header(*name, value.as_bytes());
        }
        let request = request.body(Full::<Bytes>::from(webhook.body.clone()));
        let mut request =
            request.map_err(|error| DeliveryError::Unreached(format!("invalid request: {error}")))?;

        let connection = capture_connection(&mut request);
        let exchange = Box::pin(async {
            let response = self.send(&target, request).await?;
            Ok(self.read(response).await)
        });
        match self.host.timeout(deadline.saturating_sub(self.host.monotonic()), exchange).await {
            Ok(result) => result,
            // With a connection, the server may have received the request.
            Err(_) if connection.connection_metadata().is_some() => Err(DeliveryError::Late),
            Err(_) => Err(connect_timeout(&self.config)),
        }
    }

    async fn read(&self, response: Response<Incoming>) -> (WebhookResponse, HeaderMap) {
        let (head, body) = response.into_parts();
        let status = head.status.as_u16();
        let is_final = head.headers.get(NO_RETRY).is_some_and(|value| value == "1");
        let body = Limited::new(body, self.config.answer_bytes_max).collect().await;
        // Discard an oversized body. The status still shows whether the app accepted the request.
        let body = body.map_or_default(|body| body.to_bytes().to_vec());
        (WebhookResponse { status, is_final, body }, head.headers)
    }
}

impl OutboundHttpClient for HyperHttpClient {
    fn post(&self, webhook: WebhookRequest) -> BoxFuture<'static, Result<WebhookResponse, DeliveryError>> {
        let client = self.clone();
        async move { Ok(client.deliver(webhook, REDIRECTS_MAX).await?.0) }.boxed()
    }
    fn download(
        &self,
        url: &str,
        headers: DownloadHeaders,
    ) -> BoxFuture<'static, Result<RemoteFile, DeliveryError>> {
        download::get(self.clone(), url.to_owned(), headers).boxed()
    }
}

/// Returns the `[network]` settings with which a node was started.
pub(crate) fn network_of(context: &Context) -> Network {
    context.router.extensions().get().unwrap_or_default()
}

/// Resolves a redirect's `Location`. A request that was meant to be encrypted is never sent in the clear.
fn redirect_target(from: &str, location: &str) -> Result<String, DeliveryError> {
    let invalid = |error: url::ParseError| redirect_failure(&format!("invalid URL: {error}"));
    let from = Url::parse(from).map_err(invalid)?;
    let to = from.join(location).map_err(invalid)?;
    if from.scheme() == "https" && to.scheme() != "https" {
        return Err(redirect_failure("it leaves HTTPS"));
    }
    Ok(to.into())
}

fn redirect_failure(why: &str) -> DeliveryError {
    DeliveryError::Lost(format!("cannot follow the app's redirect: {why}"))
}

fn connect_timeout(config: &Config) -> DeliveryError {
    DeliveryError::Unreached(format!("cannot connect within {} ms", config.timeout_ms))
}

fn delivery_error(error: &legacy::Error) -> DeliveryError {
    let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
    if error.is_connect() {
        DeliveryError::Unreached(cause)
    } else {
        DeliveryError::Lost(format!("the connection was lost: {cause}"))
    }
}

/// The server to which a request goes.
struct Target {
    url: Uri,
    /// The host name or address, without brackets.
    name: String,
    port: u16,
    is_https: bool,
}

impl Target {
    /// Parses an http(s) URL. Unlike `url::Url`, [`Uri`] leaves the path and query exactly as the app registered them.
    fn parse(text: &str) -> Result<Self, DeliveryError> {
        let invalid = |why: &dyn std::fmt::Display| DeliveryError::Unreached(format!("invalid URL: {why}"));
        let url: Uri = text.parse().map_err(|error| invalid(&error))?;
        let Some(authority) = url.authority().filter(|authority| !authority.host().is_empty()) else {
            return Err(DeliveryError::Unreached(format!("{url} has no host")));
        };
        let (is_https, default_port) = match url.scheme_str() {
            Some("https") => (true, 443),
            Some("http") => (false, 80),
            _ => return Err(invalid(&"it must start with http:// or https://")),
        };
        // `Uri` reports a malformed port as a missing one.
        let has_port = !authority.as_str().trim_end_matches(':').ends_with(authority.host());
        let port = authority.port_u16().or((!has_port).then_some(default_port));
        let port = port.ok_or_else(|| invalid(&"the port must be a number up to 65535"))?;
        let name = authority.host().trim_matches(['[', ']']).to_owned();
        Ok(Self { url, name, port, is_https })
    }
}

/// Returns the `Host` header for a URL. It excludes user information (RFC 9110, 7.2).
fn host_header(url: &Uri) -> String {
    let host = url.host().unwrap_or_default();
    url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

/// Resolves the host to its allowed addresses. The caller connects to exactly these, so a second DNS lookup cannot
/// bypass the check.
async fn resolve(config: &Config, name: &str, port: u16) -> Result<Vec<SocketAddr>, DeliveryError> {
    check_port(config, port)?;
    resolve_any_port(config, name, port).await
}

/// Like [`resolve`], for a caller that has checked the port against those of its own protocol.
pub(crate) async fn resolve_any_port(
    config: &Config,
    name: &str,
    port: u16,
) -> Result<Vec<SocketAddr>, DeliveryError> {
    let found = lookup_host((name, port))
        .await
        .map_err(|error| DeliveryError::Unreached(format!("cannot resolve the host: {error}")))?;
    allowed_addresses(config, name, found)
}

fn check_port(config: &Config, port: u16) -> Result<(), DeliveryError> {
    if config.private || [80, 443].contains(&port) {
        return Ok(());
    }
    Err(DeliveryError::Unreached(format!("port {port} is neither 80 nor 443 (outbound.private)")))
}

/// Returns those of a host's addresses to which the client may connect. There is at least one.
fn allowed_addresses(
    config: &Config,
    name: &str,
    addresses: impl IntoIterator<Item = SocketAddr>,
) -> Result<Vec<SocketAddr>, DeliveryError> {
    let is_allowed = |address: &SocketAddr| config.private || is_public(address.ip());
    Some(addresses.into_iter().filter(is_allowed).collect::<Vec<_>>())
        .filter(|allowed| !allowed.is_empty())
        .ok_or_else(|| not_public(name))
}

fn not_public(name: &str) -> DeliveryError {
    DeliveryError::Unreached(format!("{name} is not a public address (outbound.private)"))
}

/// Returns whether an address is on the public internet, in any notation. Based on the special-purpose registries of
/// RFC 6890 and its successors.
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => is_public_v4(v4),
        IpAddr::V6(v6) => is_public_v6(v6),
    }
}

fn is_public_v4(v4: Ipv4Addr) -> bool {
    let [a, b, c, _] = v4.octets();
    let is_special = matches!(
        (a, b, c),
        (0 | 10 | 127 | 224.., ..)
            | (100, 64..=127, _)
            | (169, 254, _)
            | (172, 16..=31, _)
            | (192, 168, _)
            | (192, 0, 0 | 2)
            | (192, 88, 99)
            | (198, 18..=19, _)
            | (198, 51, 100)
            | (203, 0, 113)
    );
    !is_special
}

fn is_public_v6(v6: Ipv6Addr) -> bool {
    let [a, b, c, d, e, f, g, h] = v6.segments();
    let v4 = |high: u16, low: u16| {
        let [a, b] = high.to_be_bytes();
        let [c, d] = low.to_be_bytes();
        is_public_v4(Ipv4Addr::new(a, b, c, d))
    };
    match (a, b, c, d, e, f) {
        // IPv6 forms that embed an IPv4 address: mapped, translated (NAT64) and tunnelled (6to4).
        (0, 0, 0, 0, 0, 0xffff) | (0x64, 0xff9b, 0, 0, 0, 0) => v4(g, h),
        (0x2002, high, low, ..) => v4(high, low),
        (0x2001, 0xdb8, ..) | (0x2001, 0..=0x1ff, ..) => false,
        // Only this range is allocated for global unicast.
        _ => (0x2000..0x4000).contains(&a),
    }
}

#[cfg(test)]
mod tests;
