//! Slack's Events API over HTTP, for apps that have a request URL instead of connections.
//!
//! Owns: nothing. It runs on the owner of the bot's log, so there is one instance per app.
//! Promises: the app receives the same envelopes as over Socket Mode, signed. Events wait until their URL is verified,
//! and are retried on Slack's schedule. Interactions are sent once, whatever the state of the events URL.
//! May lose: responses; the event is then redelivered.
//! Never does: queue requests for an unreachable app. The dispatcher retains what the app missed.

use crate::dispatcher::{JoinRequest, ToAppDispatcher};
use crate::failure_rate::{FAILURE_WINDOW, FailureRate};
use crate::outbox::{Envelope, Lane, PENDING_MAX, RetryInfo};
use crate::socket_mode::ToAppConnection;
use actors_access::auth;
use actors_channel::router::Router;
use actors_context::Context;
use actors_context::app_registry::app_settings;
use actors_context::http_client::{DeliveryError, OutboundHttpClient, WebhookRequest, WebhookResponse};
use actors_model::access::{Actor, InWorkspace};
use actors_model::login::Login;
use actors_model::schedule::uses_http;
use actors_slack::json::stored;
use actors_store::LogId;
use cluster::backoff::Backoff;
use form_urlencoded::Serializer;
use futures::future::{join3, try_join};
use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use proto::v1::App;
use serde_json::{Value, json};
use sha2::Sha256;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// Maximum number of concurrent requests in each lane of an app.
const CONCURRENT_REQUESTS_MAX: usize = 16;
/// Initial and maximum backoff for an unreachable app.
const BACKOFF_INITIAL: Duration = Duration::from_millis(500);
const BACKOFF: Backoff = Backoff::new(BACKOFF_INITIAL, Duration::from_secs(60));
/// Interval between checks that this node still owns the log and that the app's settings are unchanged.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Number of random bytes in a verification challenge.
const CHALLENGE_BYTES: usize = 24;

/// HTTP delivery to one app.
pub(super) struct HttpDelivery {
    pub(super) context: Context,
    pub(super) login: Login,
    pub(super) http_client: Arc<dyn OutboundHttpClient>,
}

impl HttpDelivery {
    /// Runs while this node owns the log and the app uses HTTP delivery. The closure returns the app's dispatcher.
    pub(super) async fn run(self, dispatcher: impl Fn() -> mpsc::Sender<ToAppDispatcher>) {
        let log = Context::user(&self.login.workspace, &self.login.user);
        while let Some(app) = self.app(&log).await {
            // Both lanes start afresh when the settings change.
            let stop = CancellationToken::new();
            let watch = async {
                self.pause(POLL_INTERVAL, &stop).await;
                while !stop.is_cancelled() && self.is_current(&log, &app).await {
                    self.pause(POLL_INTERVAL, &stop).await;
                }
                stop.cancel();
            };
            let interactions = async {
                // A user is waiting for each interaction, so their failures suspend nothing.
                while self.should_continue(&log, &stop) {
                    self.serve(Lane::Interactions, &app, dispatcher(), None, &stop).await;
                }
            };
            Box::pin(join3(watch, interactions, self.deliver_events(&log, &app, &dispatcher, &stop))).await;
        }
    }

    /// Delivers events whenever their URL passes verification and is not suspended.
    async fn deliver_events(
        &self,
        log: &LogId,
        app: &App,
        dispatcher: &impl Fn() -> mpsc::Sender<ToAppDispatcher>,
        stop: &CancellationToken,
    ) {
        let bot = &self.login.user;
        let url = &app.request_url;
        let mut backoff = BACKOFF;
        let failure_rate = Arc::new(Mutex::new(FailureRate::default()));

        while self.should_continue(log, stop) {
            if let Err(why) = self.verify(app).await {
                tracing::info!(%bot, url, %why, "failed to verify an app's request URL; will retry");
                self.pause(backoff.next_delay(), stop).await;
                continue;
            }

            backoff = BACKOFF;
            self.serve(Lane::Events, app, dispatcher(), Some(&failure_rate), stop).await;
            if failure_rate.lock().is_hopeless() {
                tracing::warn!(%bot, url, "an app rejects almost all events; suspending them for one hour");
                self.pause(FAILURE_WINDOW, stop).await;
                *failure_rate.lock() = FailureRate::default();
            }
        }
    }

    /// Returns whether a lane should go on. If the log has moved, it also stops the other lane.
    fn should_continue(&self, log: &LogId, stop: &CancellationToken) -> bool {
        if !self.owns(log) {
            stop.cancel();
        }
        !stop.is_cancelled()
    }

    fn owns(&self, log: &LogId) -> bool {
        let router = &self.context.router;
        router.is_local(Router::slot(log)) && !router.is_known_elsewhere(&log.workspace)
    }

    /// Sleeps until the time is up or delivery stops.
    async fn pause(&self, time: Duration, stop: &CancellationToken) {
        stop.run_until_cancelled(self.context.host.sleep(time)).await;
    }

    /// Returns whether this node should still deliver with these settings. A failed read changes nothing.
    async fn is_current(&self, log: &LogId, app: &App) -> bool {
        let bot = self.context.store.user(&self.login.workspace, &self.login.user);
        let is_changed = try_join(app_settings(&self.context, log), bot)
            .await
            .is_ok_and(|(now, bot)| now.as_ref() != Some(app) || bot.as_ref().is_some_and(is_stopped));
        !is_changed && self.owns(log)
    }

    /// Returns the app's settings, or `None` if this node should no longer deliver to it.
    async fn app(&self, log: &LogId) -> Option<App> {
        while self.owns(log) {
            let bot = self.context.store.user(&self.login.workspace, &self.login.user);
            match try_join(app_settings(&self.context, log), bot).await {
                // The bot may be reactivated.
                Ok((_, Some(row))) if is_stopped(&row) => self.context.host.sleep(POLL_INTERVAL).await,
                Ok((app, _)) => return app.filter(uses_http),
                Err(_) => self.context.host.sleep(BACKOFF_INITIAL).await,
            }
        }
        None
    }

    /// Verifies the request URL: the app must echo a challenge.
    async fn verify(&self, app: &App) -> Result<(), String> {
        if app.request_url.is_empty() {
            return Ok(());
        }
        let challenge = auth::secret::<CHALLENGE_BYTES>(&self.context);
        let body = json!({ "token": "", "challenge": challenge, "type": "url_verification" }).to_string();
        let letter =
            self.signed_request(app, &app.request_url, "application/json", body, RetryInfo::default());
        let reply = self.http_client.post(letter).await.map_err(|why| why.to_string())?;
        if String::from_utf8_lossy(&reply.body).contains(&challenge) {
            Ok(())
        } else {
            Err(format!("the response (HTTP {}) does not contain the challenge", reply.status))
        }
    }

    /// Acts as one of the app's connections until the app is unreachable, the log moves or delivery stops.
    async fn serve(
        &self,
        lane: Lane,
        app: &App,
        dispatcher: mpsc::Sender<ToAppDispatcher>,
        failure_rate: Option<&Arc<Mutex<FailureRate>>>,
        stop: &CancellationToken,
    ) {
        let number = self.context.host.entropy().next_u64();
        // One event can produce several envelopes.
        let (line, mut deliveries) = mpsc::channel(2 * PENDING_MAX);
        let (answer, joined) = oneshot::channel();
        if dispatcher
            .send(ToAppDispatcher::Join(JoinRequest { number, sender: line, answer, lane }))
            .await
            .is_err()
            || joined.await.ok().flatten().is_none()
        {
            return self.context.host.sleep(BACKOFF_INITIAL).await;
        }

        let permits = Arc::new(Semaphore::new(CONCURRENT_REQUESTS_MAX));
        let (lost, mut is_lost) = mpsc::channel::<()>(1);
        while !failure_rate.is_some_and(|rate| rate.lock().is_hopeless()) {
            let (envelope, retry) = tokio::select! {
                biased;
                _ = is_lost.recv() => break,
                () = stop.cancelled() => break,
                message = deliveries.recv() => match message {
                    Some(ToAppConnection::Deliver(envelope, retry)) => (envelope, retry),
                    // The log moved, the node is stopping or the bot lost access. Wait before trying another
                    // dispatcher.
                    Some(ToAppConnection::Disconnect(_)) | None => {
                        wait_for_in_flight(&permits).await;
                        let _ = dispatcher.send(ToAppDispatcher::Leave(number)).await;
                        return self.pause(POLL_INTERVAL, stop).await;
                    }
                    Some(ToAppConnection::Joined(_) | ToAppConnection::DeliverText(_)) => continue,
                },
            };

            let Ok(permit) = permits.clone().acquire_owned().await else { break };
            let letter = self.envelope_request(app, &envelope, retry);
            let http_client = self.http_client.clone();
            let dispatcher = dispatcher.clone();
            let lost = lost.clone();
            let host = self.context.host.clone();
            let failure_rate = failure_rate.cloned();
            self.context.host.spawn("app post", async move {
                let reply = http_client.post(letter).await;
                match outcome(&envelope, &reply) {
                    Some(outcome) => {
                        if let Some(rate) = &failure_rate {
                            rate.lock()
                                .count(host.monotonic(), matches!(outcome, ToAppDispatcher::Acked(..)));
                        }
                        let _ = dispatcher.send(outcome).await; // redelivered if it has stopped
                    }
                    None => _ = lost.try_send(()), // one signal is enough
                }
                drop(permit);
            });
        }

        wait_for_in_flight(&permits).await;
        let _ = dispatcher.send(ToAppDispatcher::Unreachable(number)).await; // harmless if it has stopped
    }

    fn envelope_request(&self, app: &App, envelope: &Envelope, retry: RetryInfo) -> WebhookRequest {
        let payload = &envelope.payload;
        let (url, kind, body) = match envelope.kind {
            "slash_commands" => (&envelope.url, FORM, form(payload)),
            "interactive" => {
                let payload = [("payload", stored::to_text(payload))];
                (
                    if envelope.url.is_empty() { &app.interactivity_url } else { &envelope.url },
                    FORM,
                    Serializer::new(String::new()).extend_pairs(payload).finish(),
                )
            }
            _ => (&app.request_url, "application/json", stored::to_text(payload)),
        };
        let url = [url, &app.request_url, &app.interactivity_url].into_iter().find(|url| !url.is_empty());
        self.signed_request(app, url.map_or("", String::as_str), kind, body, retry)
    }

    fn signed_request(
        &self,
        app: &App,
        url: &str,
        kind: &str,
        body: String,
        retry: RetryInfo,
    ) -> WebhookRequest {
        let now = self.context.host.now_us() / 1_000_000;
        let mut headers = vec![
            ("Content-Type", kind.to_owned()),
            ("X-Slack-Request-Timestamp", now.to_string()),
            ("X-Slack-Signature", signature(&app.signing_secret, now, &body)),
        ];
        if retry.retries > 0 {
            headers.push(("X-Slack-Retry-Num", retry.retries.to_string()));
            headers.push(("X-Slack-Retry-Reason", retry.why.to_owned()));
        }
        WebhookRequest { url: url.to_owned(), headers, body: body.into_bytes() }
    }
}

const FORM: &str = "application/x-www-form-urlencoded";
/// Slack's retry reason for an HTTP timeout.
pub(super) const HTTP_TIMEOUT: &str = "http_timeout";

/// Waits for all requests in flight, so that their outcomes are reported before any redelivery.
async fn wait_for_in_flight(permits: &Semaphore) {
    let _ = permits.acquire_many(CONCURRENT_REQUESTS_MAX as u32).await; // the semaphore is never closed
}

/// Converts a request's result into a message for the dispatcher. Returns `None` if the app was unreachable and the
/// event should be delivered later.
fn outcome(envelope: &Envelope, reply: &Result<WebhookResponse, DeliveryError>) -> Option<ToAppDispatcher> {
    let why = match reply {
        Ok(reply) if (200..300).contains(&reply.status) || reply.is_final => {
            return Some(ToAppDispatcher::Acked(envelope.id.clone(), response_payload(envelope, reply)));
        }
        Ok(WebhookResponse { status: 300..400, .. }) => "too_many_redirects",
        Ok(_) => "http_error",
        Err(DeliveryError::Late) => HTTP_TIMEOUT,
        Err(DeliveryError::Lost(_)) => "connection_failed",
        // A user is waiting for the interaction, so it fails now.
        Err(DeliveryError::Unreached(_)) if envelope.is_interaction() => "connection_failed",
        Err(DeliveryError::Unreached(why)) => {
            tracing::info!(why, "an app's URL is unreachable; its events will be delivered later");
            return None;
        }
    };
    Some(ToAppDispatcher::Rejected(envelope.id.clone(), why))
}

/// Encodes an object of strings as a URL-encoded form.
fn form(fields: &Value) -> String {
    let mut form = Serializer::new(String::new());
    for (name, value) in fields.as_object().into_iter().flatten() {
        form.append_pair(name, value.as_str().unwrap_or_default());
    }
    form.finish()
}

/// Computes the signature that authenticates a request to the app. Source: Slack's "Verifying requests".
fn signature(secret: &str, now_s: u64, body: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of any length");
    mac.update(format!("v0:{now_s}:{body}").as_bytes());
    format!("v0={}", hex::encode(mac.finalize().into_bytes()))
}

/// Extracts the app's response, if any: a JSON object or, for a slash command, plain text.
fn response_payload(envelope: &Envelope, reply: &WebhookResponse) -> Option<Value> {
    let text = std::str::from_utf8(&reply.body).ok()?.trim();
    match serde_json::from_str(text) {
        Ok(body @ Value::Object(_)) => Some(body),
        _ if text.is_empty() || envelope.kind != "slash_commands" => None,
        _ => Some(json!({ "text": text })),
    }
}

/// Returns whether a bot's app must receive nothing.
fn is_stopped(bot: &proto::v1::UserRow) -> bool {
    Actor::of(bot).may(InWorkspace::Act).is_err()
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_context::http_client::{DeliveryError, WebhookResponse};

    #[test]
    fn signature_matches_slacks_example() {
        // Slack's published example: "Verifying requests from Slack".
        let body = "token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow&channel_id=G8PSS9T3V\
                    &channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner&command=%2Fwebhook-collect&text=\
                    &response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands%2FT1DC2JH3J%2F397700885554\
                    %2F96rGlfmibIGlgcZRskXaIFfN&trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c";
        let signed = signature("8f742231b10e8888abcd99yyyzzz85a5", 1_531_420_618, body);
        assert_eq!(signed, "v0=a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503");
    }

    fn envelope(kind: &'static str, answer_at: &str) -> Envelope {
        let id = "e1".to_owned();
        let answer_at = answer_at.to_owned();
        let url = String::new();
        Envelope { id, kind, payload: Value::Null, answer_at, url }
    }

    #[test]
    fn plain_text_responses_apply_only_to_commands() {
        let of = |kind, body: &str| {
            response_payload(
                &envelope(kind, "x"),
                &WebhookResponse { body: body.as_bytes().to_vec(), ..WebhookResponse::default() },
            )
        };
        assert_eq!(of("interactive", r#"{"text":"x"}"#), Some(json!({ "text": "x" })));
        assert_eq!(
            (of("slash_commands", "on it"), of("slash_commands", " ")),
            (Some(json!({ "text": "on it" })), None)
        );
        assert_eq!(of("interactive", "OK"), None, "only slash commands accept plain text");
    }

    #[test]
    fn maps_http_results_to_delivery_outcomes() {
        let of = |envelope: &Envelope, reply| match outcome(envelope, &reply) {
            Some(ToAppDispatcher::Acked(..)) => "taken",
            Some(ToAppDispatcher::Rejected(_, why)) => why,
            _ => "waits",
        };
        let status =
            |status, is_final| Ok(WebhookResponse { status, is_final, ..WebhookResponse::default() });
        let event = envelope("events_api", "");
        let interaction = envelope("slash_commands", "x");
        let unreached = || Err(DeliveryError::Unreached(String::new()));
        for (reply, expected) in [
            (status(204, false), "taken"),
            (status(500, true), "taken"),
            (status(500, false), "http_error"),
            (status(302, false), "too_many_redirects"),
            (Err(DeliveryError::Late), "http_timeout"),
            (Err(DeliveryError::Lost(String::new())), "connection_failed"),
            (unreached(), "waits"),
        ] {
            assert_eq!(of(&event, reply), expected);
        }
        assert_eq!(of(&interaction, unreached()), "connection_failed");
    }
}
