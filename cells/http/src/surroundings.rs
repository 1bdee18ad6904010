//! Names the faults of the proxies and browsers around a gateway in its log, each with its remedy.

use crate::client_address::FORWARDED_FOR;
use crate::route::Route;
use crate::{Gateway, HttpResponse, ResponseExt, page};
use hyper::{HeaderMap, Request, StatusCode, header};
use parking_lot::Mutex;
use proto::code;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// Each fault is logged at most once in this time, because it repeats with every request.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);
/// A browser's clock is wrong if it differs from the node's by more than this. The web client has the same limit.
const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(300);
/// The bytes of a header line beside its name and value.
const HEADER_LINE_BYTES: usize = ": \r\n".len();

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    UntrustedProxy,
    DroppedUpgrade,
    LargeHeaders,
    BrowserClock,
}

/// The time at which each fault was last logged.
#[derive(Default)]
pub(crate) struct Warnings(Mutex<BTreeMap<Fault, Duration>>);

fn is_due(gateway: &Gateway, fault: Fault) -> bool {
    let now = gateway.0.host.monotonic();
    let mut logged = gateway.0.warnings.0.lock();
    let is_due = logged.get(&fault).is_none_or(|last| now.saturating_sub(*last) >= WARNING_INTERVAL);
    if is_due {
        logged.insert(fault, now);
    }
    is_due
}

/// Reports a proxy that is missing from `gateway.trusted`. Any client on the internet can send the header too, so only
/// a private address counts as a proxy's.
pub(crate) fn check_proxy(gateway: &Gateway, peer: IpAddr, headers: &HeaderMap) {
    let is_private = match peer {
        IpAddr::V4(peer) => peer.is_loopback() || peer.is_private(),
        IpAddr::V6(peer) => peer.is_loopback() || peer.is_unique_local(),
    };
    if is_private
        && headers.contains_key(FORWARDED_FOR)
        && !gateway.0.admission.trusted().contains(peer)
        && is_due(gateway, Fault::UntrustedProxy)
    {
        tracing::warn!(
            %peer,
            "ignoring X-Forwarded-For from an address that is not trusted, so its clients cannot be told apart; if \
             this is your proxy, add it to gateway.trusted"
        );
    }
}

/// Reports a refused WebSocket handshake, if it began as a valid one and lost its upgrade on the way.
pub(crate) fn check_refused_handshake(gateway: &Gateway, peer: IpAddr, request: &Request<impl Sized>) {
    let has_word = |name: header::HeaderName, word: &str| {
        let mut lines = request.headers().get_all(name).iter().filter_map(|line| line.to_str().ok());
        lines.any(|line| line.to_ascii_lowercase().contains(word))
    };
    let is_intact = has_word(header::UPGRADE, "websocket")
        && has_word(header::CONNECTION, "upgrade")
        && request.version() >= hyper::Version::HTTP_11;
    if request.headers().contains_key(header::SEC_WEBSOCKET_KEY)
        && !is_intact
        && is_due(gateway, Fault::DroppedUpgrade)
    {
        tracing::warn!(
            %peer,
            "a proxy has dropped a WebSocket upgrade, so its clients cannot send or receive messages; make it use \
             HTTP/1.1 and pass on the headers Upgrade and Connection for every path, then run `waggle doctor`"
        );
    }
}

/// Reports a browser whose clock is wrong.
pub(crate) fn check_browser_clock(gateway: &Gateway, user: &str, browser_ms: u64) {
    let node_ms = gateway.0.host.now_us() / 1000;
    let offset = Duration::from_millis(node_ms.abs_diff(browser_ms));
    if offset > CLOCK_OFFSET_MAX && is_due(gateway, Fault::BrowserClock) {
        let direction = if browser_ms > node_ms { "ahead of" } else { "behind" };
        tracing::warn!(
            user,
            "a browser's clock is {} s {direction} this node's; correct the wrong one. The messages of a browser \
             that is 7 days behind are refused",
            offset.as_secs()
        );
    }
}

/// Reports a request whose head exceeds `header_bytes_max`.
pub(crate) fn report_large_headers(gateway: &Gateway, peer: IpAddr) {
    if is_due(gateway, Fault::LargeHeaders) {
        tracing::warn!(
            %peer,
            limit = gateway.0.config.header_bytes_max,
            "refused a request whose headers are too large or too many; raise gateway.header_bytes_max, or make the \
             proxy add fewer cookies and tokens"
        );
    }
}

/// Returns the refusal of a request whose head exceeds `header_bytes_max`.
pub(crate) fn refuse_large_headers(
    gateway: &Gateway,
    peer: IpAddr,
    route: Route<'_>,
    request: &Request<impl Sized>,
) -> Option<HttpResponse> {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let lines =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + HEADER_LINE_BYTES);
    let bytes = target + lines.sum::<usize>();
    let limit = gateway.0.config.header_bytes_max;
    if bytes <= limit {
        return None;
    }

    metrics::counter!("waggle_http_errors_total", "kind" => "header_bytes_max").increment(1);
    report_large_headers(gateway, peer);

    let language = page::accepted_language(request.headers());
    let message = language.fill(
        "The request's headers have {bytes} bytes, but the server accepts only {limit}. Delete this site's cookies, \
         or ask its operator to raise gateway.header_bytes_max.",
        &[("bytes", &bytes.to_string()), ("limit", &limit.to_string())],
    );
    let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
    let answer = match route {
        Route::Home | Route::SignIn(_) | Route::Authorize => {
            let title = language.text("The headers are too large");
            page::html(language, title, &format!("<p>{message}</p>")).with_status(status)
        }
        _ => page::json(
            status,
            &serde_json::json!({ "ok": false, "error": code::HEADERS_TOO_LARGE, "message": message }),
        ),
    };
    Some(answer.closing())
}
