//! Requests to a provider, with the node's clock and its guarded HTTP client.

use actors_context::Context;
use actors_context::http_client::{DeliveryError, OutboundHttpClient, WebhookRequest};
use futures::TryStreamExt;
use serde::de::DeserializeOwned;
use std::time::Duration;
use url::{Host, Url};

/// Maximum duration of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of the provider's metadata, and of its keys, in bytes.
const DOCUMENT_BYTES_MAX: usize = 256 * 1024;
const INSECURE: &str = "its URLs must start with https://";

/// A status and a body.
type Response = (u16, Vec<u8>);

/// Returns whether a URL uses HTTPS, or HTTP within one machine.
fn is_secure(url: &Url) -> bool {
    match (url.scheme(), url.host()) {
        ("https", _) | ("http", Some(Host::Domain("localhost"))) => true,
        ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
        ("http", Some(Host::Ipv6(address))) => address.is_loopback(),
        _ => false,
    }
}

/// Returns a URL in its normal form, if it is secure.
pub(super) fn secure(url: &str) -> Result<String, &'static str> {
    Url::parse(url).ok().filter(is_secure).map(String::from).ok_or(INSECURE)
}

fn client(context: &Context) -> Result<&dyn OutboundHttpClient, &'static str> {
    context.http_client.get().map(AsRef::as_ref).ok_or("this node sends no HTTP requests")
}

async fn in_time(
    context: &Context,
    request: impl Future<Output = Result<Response, DeliveryError>> + Send,
) -> Result<Response, String> {
    match context.host.timeout(REQUEST_TIMEOUT, Box::pin(request)).await {
        Err(_) | Ok(Err(DeliveryError::Late)) => Err("no response in time".to_owned()),
        Ok(response) => response.map_err(|error| error.to_string()),
    }
}

/// Reads a JSON document.
pub(super) async fn get<T: DeserializeOwned>(context: &Context, url: &str) -> Result<T, String> {
    let download = client(context)?.download(&secure(url)?, Vec::new());
    let read = async {
        let mut file = download.await?;
        let mut body = Vec::new();
        while let Some(piece) = file.pieces.try_next().await? {
            body.extend_from_slice(&piece);
            if body.len() > DOCUMENT_BYTES_MAX {
                let why = format!("the response is larger than {DOCUMENT_BYTES_MAX} bytes");
                return Err(DeliveryError::Lost(why));
            }
        }
        Ok((file.status, body))
    };
    match in_time(context, read).await? {
        (200, body) => serde_json::from_slice(&body).map_err(|error| format!("invalid JSON: {error}")),
        (status, _) => Err(format!("status {status}")),
    }
}

/// Posts a form.
pub(super) async fn post(
    context: &Context,
    url: &str,
    authorization: Option<String>,
    form: String,
) -> Result<Response, String> {
    let mut headers = vec![
        ("accept", "application/json, application/jwt".to_owned()),
        ("content-length", form.len().to_string()),
        ("content-type", "application/x-www-form-urlencoded".to_owned()),
    ];
    headers.extend(authorization.map(|value| ("authorization", value)));
    let sent = client(context)?.post(WebhookRequest { url: secure(url)?, headers, body: form.into_bytes() });
    in_time(context, async { sent.await.map(|response| (response.status, response.body)) }).await
}
