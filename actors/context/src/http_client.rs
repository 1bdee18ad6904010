//! The outbound HTTP client interface, for apps' request URLs, imported files and link previews.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use std::sync::{Arc, OnceLock};

/// A POST request to an app's URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookRequest {
    /// The target URL, `http` or `https`.
    pub url: String,
    /// Header names and values.
    pub headers: Vec<(&'static str, String)>,
    /// The body, exactly as signed.
    pub body: Vec<u8>,
}

/// An app's response. The client limits its size and the time to receive it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookResponse {
    /// The HTTP status code.
    pub status: u16,
    /// Whether the app asked not to retry the request (`X-Slack-No-Retry`).
    pub is_final: bool,
    /// The body.
    pub body: Vec<u8>,
}

/// Names and values of the headers of a GET request.
pub type DownloadHeaders = Vec<(&'static str, &'static str)>;

/// The response at the end of a GET request's redirects. Its body is still to be read.
pub struct RemoteFile {
    /// The URL that gave the response.
    pub url: String,
    /// The HTTP status code.
    pub status: u16,
    /// The `Content-Type` header, or an empty string.
    pub content_type: String,
    /// The `Content-Encoding` header in lower case, or an empty string.
    pub content_encoding: String,
    /// The body as it was sent. It ends with an error if it is incomplete.
    pub pieces: BoxStream<'static, Result<Bytes, DeliveryError>>,
}

/// The reason a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DeliveryError {
    /// The app was unreachable, so the request did not arrive.
    #[error("{0}")]
    Unreached(String),
    /// The request probably arrived, but the response timed out.
    #[error("timed out waiting for the app's response")]
    Late,
    /// The request probably arrived, but the connection was lost.
    #[error("{0}")]
    Lost(String),
}

/// Sends requests, only to hosts that the server is allowed to contact. That includes the targets of redirects.
pub trait OutboundHttpClient: Send + Sync + 'static {
    /// Sends one request, without retries.
    fn post(&self, letter: WebhookRequest) -> BoxFuture<'static, Result<WebhookResponse, DeliveryError>>;
    /// Starts a download, and follows its redirects. The caller limits its size and duration.
    fn download(
        &self,
        _url: &str,
        _headers: DownloadHeaders,
    ) -> BoxFuture<'static, Result<RemoteFile, DeliveryError>> {
        Box::pin(std::future::ready(Err(DeliveryError::Unreached("this node cannot download files".into()))))
    }
}

/// The node's HTTP client, shared by all clones. Until it is set, nothing is delivered over HTTP.
#[derive(Clone, Default)]
pub struct SharedHttpClient(Arc<OnceLock<Arc<dyn OutboundHttpClient>>>);

impl SharedHttpClient {
    /// Sets the client. Later calls are ignored.
    pub fn set(&self, http_client: Arc<dyn OutboundHttpClient>) {
        let _ = self.0.set(http_client);
    }
    /// Returns the client if it has been set.
    pub fn get(&self) -> Option<&Arc<dyn OutboundHttpClient>> {
        self.0.get()
    }
}
