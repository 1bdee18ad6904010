//! Downloads a file through the address guard, which also checks the target of every redirect.

use super::{HyperHttpClient, Target, host_header};
use actors_context::http_client::{DeliveryError, DownloadHeaders, RemoteFile};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use http_body_util::{BodyExt, Full};
use hyper::{Request, header};
use url::Url;

/// Maximum number of redirects that one download follows.
const REDIRECTS_MAX: usize = 5;

/// Returns the response after the last redirect. No error quotes a URL, because its query may hold a token.
pub(super) async fn get(
    client: HyperHttpClient,
    url: String,
    headers: DownloadHeaders,
) -> Result<RemoteFile, DeliveryError> {
    let invalid = |why: &dyn std::fmt::Display| DeliveryError::Unreached(format!("invalid URL: {why}"));
    // Parsing encodes the spaces and other characters that file names have.
    let mut url = Url::parse(&url).map_err(|error| invalid(&error))?;
    for _ in 0..=REDIRECTS_MAX {
        let target = Target::parse(url.as_str())?;
        let mut request = Request::get(&target.url).header(header::HOST, host_header(&target.url));
        for (name, value) in &headers {
            request = request.header(*name, value.as_bytes());
        }
        let request = request.header(header::USER_AGENT, "Waggle").body(Full::<Bytes>::default());
        let response = Box::pin(client.send(&target, request.map_err(|error| invalid(&error))?)).await;
        let (head, body) = response?.into_parts();

        let text = |name: header::HeaderName| {
            head.headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        let location = if head.status.is_redirection() { text(header::LOCATION) } else { None };
        let Some(location) = location else {
            let lost = |error: hyper::Error| DeliveryError::Lost(format!("the connection was lost: {error}"));
            let pieces = StreamExt::boxed(TryStreamExt::map_err(body.into_data_stream(), lost));
            let content_type = text(header::CONTENT_TYPE).unwrap_or_default().to_ascii_lowercase();
            let content_encoding = text(header::CONTENT_ENCODING).unwrap_or_default().to_ascii_lowercase();
            let status = head.status.as_u16();
            return Ok(RemoteFile { url: url.into(), status, content_type, content_encoding, pieces });
        };

        let next = url.join(&location).map_err(|error| invalid(&error))?;
        if next.scheme() != "https" && (url.scheme() == "https" || next.scheme() != "http") {
            return Err(DeliveryError::Lost("a redirect leaves HTTPS".into()));
        }
        url = next;
    }
    Err(DeliveryError::Lost(format!("more than {REDIRECTS_MAX} redirects")))
}
