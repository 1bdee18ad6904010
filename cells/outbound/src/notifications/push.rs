//! Sends Web Push messages (RFC 8030), encrypted for the browser (RFC 8291) and signed with the cluster's VAPID key
//! (RFC 8292). Users choose the endpoints, so every request passes the outbound client's address guard.

mod crypto;

use crate::http_client::{self, HyperHttpClient};
use actors_context::http_client::{OutboundHttpClient, WebhookRequest};
use actors_notifications::transport::{Pusher, SendError};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use cluster::host::Host;
use futures::{FutureExt, future::BoxFuture};
use proto::v1::PushDevice;
use serde_json::json;
use std::sync::OnceLock;
use url::Url;

/// A push service must respond within this time, in ms.
const TIMEOUT_MS: u64 = 10_000;
/// Maximum size of a push service's response body, in bytes.
const RESPONSE_BYTES_MAX: usize = 4096;
/// The time for which a push service keeps a message for a device that is offline, in seconds.
const TTL_S: u64 = 4 * 3600;
/// Lifetime of a VAPID token, in seconds.
const TOKEN_TTL_S: u64 = 12 * 3600;

pub(super) struct WebPusher {
    host: Host,
    outbound: http_client::Config,
    /// The URL by which push services identify the sender.
    contact: String,
    /// Created at the first push, because it loads the system's root certificates.
    client: OnceLock<HyperHttpClient>,
}

impl WebPusher {
    pub(super) fn new(host: Host, outbound: &http_client::Config, public_url: &str) -> Self {
        let outbound = http_client::Config {
            timeout_ms: TIMEOUT_MS,
            answer_bytes_max: RESPONSE_BYTES_MAX,
            ..outbound.clone()
        };
        // The contact must be an https or mailto URL.
        let contact = match Url::parse(public_url) {
            Ok(url) if url.scheme() == "https" => url.origin().ascii_serialization(),
            Ok(url) => format!("mailto:postmaster@{}", url.host_str().unwrap_or_default()),
            Err(_) => public_url.to_owned(),
        };
        Self { host, outbound, contact, client: OnceLock::new() }
    }

    fn parse(&self, device: &PushDevice) -> Option<(Url, crypto::Recipient)> {
        let url = Url::parse(&device.endpoint).ok()?;
        let is_allowed = url.scheme() == "https" || (url.scheme() == "http" && self.outbound.private);
        is_allowed.then_some((url, crypto::Recipient::new(&device.public_key, &device.auth)?))
    }

    fn request(&self, key: &[u8; 32], device: &PushDevice, payload: String) -> Option<WebhookRequest> {
        let (url, recipient) = self.parse(device)?;
        let claims = json!({
            "aud": url.origin().ascii_serialization(),
            "exp": self.host.now_us() / 1_000_000 + TOKEN_TTL_S,
            "sub": self.contact,
        });
        let signed = format!(
            "{}.{}",
            BASE64.encode(r#"{"typ":"JWT","alg":"ES256"}"#),
            BASE64.encode(claims.to_string())
        );
        let token = format!("{signed}.{}", BASE64.encode(crypto::sign(key, signed.as_bytes())?));
        let headers = vec![
            ("authorization", format!("vapid t={token}, k={}", self.public_key(key)?)),
            ("content-encoding", "aes128gcm".to_owned()),
            ("content-type", "application/octet-stream".to_owned()),
            ("ttl", TTL_S.to_string()),
            ("urgency", "high".to_owned()),
        ];
        let body = recipient.encrypt(payload.into_bytes())?;
        Some(WebhookRequest { url: url.into(), headers, body })
    }
}

impl Pusher for WebPusher {
    fn public_key(&self, key: &[u8; 32]) -> Option<String> {
        crypto::public_key(key).map(|point| BASE64.encode(point))
    }

    fn is_valid(&self, device: &PushDevice) -> bool {
        self.parse(device).is_some()
    }

    fn send(
        &self,
        key: [u8; 32],
        device: PushDevice,
        payload: String,
    ) -> BoxFuture<'_, Result<(), SendError>> {
        async move {
            let request = self.request(&key, &device, payload);
            let request =
                request.ok_or_else(|| SendError::Gone("the subscription is not usable".to_owned()))?;
            let client =
                self.client.get_or_init(|| HyperHttpClient::new(self.host.clone(), self.outbound.clone()));
            match client.post(request).await.map(|response| response.status) {
                Ok(200..=299) => Ok(()),
                Ok(404 | 410) => Err(SendError::Gone("the push subscription has expired".to_owned())),
                Ok(status) => {
                    Err(SendError::Refused(format!("the push service answered with status {status}")))
                }
                Err(error) => Err(SendError::Unreachable(format!("cannot reach the push service: {error}"))),
            }
        }
        .boxed()
    }
}
