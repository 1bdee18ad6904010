//! The outbound HTTP client interface, used for apps that receive events at a request URL.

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

/// The response to a GET request, whose body is still to be read.
pub struct RemoteFile {
    /// The HTTP status code.
    pub status: u16,
    /// The `Content-Type` header, or an empty string.
    pub content_type: String,
    /// The body. It ends with an error if it is incomplete.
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

/// Sends POST requests, only to hosts that the server is allowed to contact. That includes the targets of redirects.
pub trait OutboundHttpClient: Send + Sync + 'static {
    /// Sends one request, without retries.
    fn post(&self, letter: WebhookRequest) -> BoxFuture<'static, Result<WebhookResponse, DeliveryError>>;
    /// Starts a download. The caller limits its size and duration.
    fn download(&self, _url: &str) -> BoxFuture<'static, Result<RemoteFile, DeliveryError>> {
        Box::pin(std::future::ready(Err(DeliveryError::Unreached("this node cannot download files".into()))))
    }
    /// Like [`Self::download`], and also returns the URL at which the redirects ended.
    fn download_with_url(
        &self,
        url: &str,
    ) -> BoxFuture<'static, Result<(String, RemoteFile), DeliveryError>> {
        let download = self.download(url);
        let url = url.to_owned();
        Box::pin(async move { Ok((url, download.await?)) })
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
