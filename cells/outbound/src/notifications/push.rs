//! Sends Web Push messages (RFC 8030), encrypted for the browser (RFC 8291) and signed with the cluster's VAPID key
//! (RFC 8292). Users choose the endpoints, so every request passes the outbound client's address guard.

mod crypto;
mod tokens;

use crate::http_client::{self, HyperHttpClient, REDIRECTS_MAX};
use actors_context::Context;
use actors_context::http_client::{WebhookRequest, WebhookResponse};
use actors_notifications::transport::{Pusher, SendError};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use cells_network::Network;
use cluster::cache::Cache;
use cluster::host::Host;
use futures::{FutureExt, future::BoxFuture};
use hyper::header::RETRY_AFTER;
use jiff::fmt::rfc2822::DateTimeParser;
use parking_lot::Mutex;
use proto::ts::Micros;
use proto::v1::PushDevice;
use std::sync::OnceLock;
use tokens::Tokens;
use url::Url;

/// A push service must respond within this time, in ms.
const TIMEOUT_MS: u64 = 10_000;
/// Maximum size of a push service's response body, in bytes.
const RESPONSE_BYTES_MAX: usize = 4096;
/// The time for which a push service keeps a message for a device that is offline, in seconds.
const TTL_S: u64 = 4 * 3600;
/// The longest pause that a push service can ask for: one day.
const PAUSE_MAX_US: Micros = 86_400_000_000;
/// Maximum number of endpoints whose pause is remembered.
const PAUSES_MAX: usize = 10_000;

pub(super) struct WebPusher {
    host: Host,
    outbound: http_client::Config,
    network: Network,
    tokens: Tokens,
    /// The end of each endpoint's `Retry-After`.
    pauses: Mutex<Cache<String, Micros>>,
    /// Created at the first push, because it loads the system's root certificates.
    client: OnceLock<HyperHttpClient>,
}

impl WebPusher {
    /// The error names an invalid setting.
    pub(super) fn new(
        context: &Context,
        outbound: &http_client::Config,
        contact: &str,
        public_url: &str,
    ) -> Result<Self, String> {
        let outbound = http_client::Config {
            timeout_ms: TIMEOUT_MS,
            answer_bytes_max: RESPONSE_BYTES_MAX,
            ..outbound.clone()
        };
        let host = context.host.clone();
        let network = http_client::network_of(context);
        Ok(Self {
            host,
            outbound,
            network,
            tokens: Tokens::new(contact, public_url)?,
            pauses: Mutex::new(Cache::new(PAUSES_MAX)),
            client: OnceLock::new(),
        })
    }

    fn parse(&self, device: &PushDevice) -> Option<(Url, crypto::Recipient)> {
        let url = Url::parse(&device.endpoint).ok()?;
        let is_allowed = url.scheme() == "https" || (url.scheme() == "http" && self.outbound.private);
        is_allowed.then_some((url, crypto::Recipient::new(&device.public_key, &device.auth)?))
    }

    fn request(&self, key: &[u8; 32], device: &PushDevice, payload: String) -> Option<WebhookRequest> {
        let (url, recipient) = self.parse(device)?;
        let token = self.tokens.get(key, &url, self.host.now_us() / 1_000_000)?;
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

    fn paused_until_us(&self, device: &PushDevice) -> Option<Micros> {
        self.pauses.lock().get(&device.endpoint).copied().filter(|until_us| *until_us > self.host.now_us())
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

            let client = self.client.get_or_init(|| {
                HyperHttpClient::new(self.host.clone(), self.outbound.clone(), self.network.clone())
            });
            let unreachable =
                |error| SendError::Unreachable(format!("cannot reach the push service: {error}"));
            let (response, headers) = client.deliver(request, REDIRECTS_MAX).await.map_err(unreachable)?;

            let retry_after = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok());
            if let Some(until_us) = retry_after.and_then(|text| pause_end_us(text, self.host.now_us())) {
                self.pauses.lock().insert(device.endpoint.clone(), until_us);
            }

            let reason = || reason(&device, &response);
            match response.status {
                200..=299 => Ok(()),
                404 | 410 => Err(SendError::Gone(format!("the push subscription has expired: {}", reason()))),
                _ => Err(SendError::Refused(reason())),
            }
        }
        .boxed()
    }
}

/// Reads a `Retry-After`, which is a number of seconds or a date.
fn pause_end_us(text: &str, now_us: Micros) -> Option<Micros> {
    let until_us = match text.parse::<u64>() {
        Ok(seconds) => now_us.saturating_add(seconds.saturating_mul(1_000_000)),
        Err(_) => DateTimeParser::new().parse_timestamp(text).ok()?.as_microsecond().try_into().ok()?,
    };
    Some(until_us.min(now_us + PAUSE_MAX_US))
}

/// Describes a refusal on one line. It leaves out the endpoint's path, which identifies the device.
fn reason(device: &PushDevice, response: &WebhookResponse) -> String {
    let url = Url::parse(&device.endpoint).ok();
    let service = url.as_ref().and_then(Url::host_str).unwrap_or_default();
    let body = super::one_line(&String::from_utf8_lossy(&response.body));
    let separator = if body.is_empty() { "" } else { ": " };
    format!("the push service {service} answered with status {}{separator}{body}", response.status)
}
