//! Answers the probes that `waggle doctor` sends through the public URL.
//!
//! A probe is a request to any path with the installation's key in a header, so that a proxy treats it as it treats
//! that path. The gateway discards its body, and reports how it arrived. Without the key, the header has no effect.

use crate::client_address::forwarded_from_right;
use crate::request_body::RequestBody;
use crate::route::Route;
use crate::{Gateway, HttpResponse, ResponseExt, downloads, page};
use actors::node::Node;
use http_body_util::{BodyExt, Limited};
use hyper::header::{AUTHORIZATION, COOKIE, HeaderMap, HeaderName};
use hyper::{Request, StatusCode};
use proto::code;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::net::IpAddr;
use std::time::Duration;

/// The header with the key.
pub const HEADER: HeaderName = HeaderName::from_static("waggle-probe");
/// Maximum number of bytes that a probe sends. It may announce more.
pub const BODY_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Maximum time for which a probe's body is read.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// How a probe has arrived.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Arrival {
    /// The address from which the gateway got it.
    pub peer: IpAddr,
    /// Whether `gateway.trusted` has that address.
    pub is_trusted: bool,
    /// The last entry of `X-Forwarded-For`.
    pub last_forwarded: Option<IpAddr>,
    /// Whether it has both `Authorization` and `Cookie`.
    pub has_credentials: bool,
}

/// Returns the key that all nodes of one store share.
pub fn key(node: &Node) -> Option<String> {
    Some(hex::encode(Sha256::digest(format!("probe {}", node.store_id()?))))
}

pub(crate) fn is_probe(gateway: &Gateway, headers: &HeaderMap) -> bool {
    let Some(given) = headers.get(HEADER) else { return false };
    // Comparing hashes takes no time that depends on the key.
    gateway.node().and_then(key).is_some_and(|key| Sha256::digest(key) == Sha256::digest(given.as_bytes()))
}

pub(crate) async fn answer(
    gateway: &Gateway,
    peer: IpAddr,
    route: Route<'_>,
    request: Request<RequestBody>,
) -> HttpResponse {
    let arrival = Arrival {
        peer,
        is_trusted: gateway.0.admission.trusted().contains(peer),
        last_forwarded: forwarded_from_right(request.headers()).next().flatten(),
        has_credentials: [AUTHORIZATION, COOKIE].iter().all(|name| request.headers().contains_key(name)),
    };
    let mut body = Limited::new(request.into_body(), BODY_BYTES_MAX);
    let discard = async {
        while let Some(frame) = body.frame().await {
            frame.ok()?;
        }
        Some(())
    };
    if !matches!(gateway.0.host.timeout(BODY_TIMEOUT, discard).await, Ok(Some(()))) {
        return page::refusal(StatusCode::REQUEST_TIMEOUT, code::REQUEST_TIMEOUT, None).closing();
    }
    let mut answer = page::json(StatusCode::OK, &serde_json::json!(arrival));
    // At a file's path, a cache must get the instructions that a real file has.
    downloads::allow_caching(answer.headers_mut(), route);
    answer
}
