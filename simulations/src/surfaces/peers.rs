//! The simulated systems around the nodes: apps, mail and push services, an identity provider, a directory and a web
//! site. All that they receive for a user goes to the oracle.

mod archives;
mod provider;

use super::transport::fields;
use super::{Installation, RETRY_DELAY, text};
use crate::harness::sim_directory::{BASE, SimDirectory};
use crate::world::World;
use crate::world::machine::MachineId;
use actors::node::Node;
use actors_context::http_client::{
    DeliveryError, DownloadHeaders, OutboundHttpClient, RemoteFile, WebhookRequest, WebhookResponse,
};
use actors_files::FileLimits;
use actors_files::blobs::BlobReader;
use actors_files::memory::MemoryBlobs;
use actors_files::pipeline::PipelineOptions;
use actors_files::text::{ExtractError, TextExtractor, TextFormat};
use actors_notifications::transport::{Mail, Mailer, Pusher, SendError};
use actors_notifications::{Notifier, Settings};
use actors_search::memory::MemoryIndex;
use base64::{Engine, prelude::BASE64_STANDARD};
use cluster::host::Host;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use proto::v1::PushDevice;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use totp_rs::{Builder, Secret};

/// Unfinished uploads expire within a run.
pub(crate) const FILE_LIMITS: FileLimits = FileLimits { size_max: 100_000, upload_ms: 10_000 };
/// A PNG of one pixel, in base64.
pub(super) const PNG: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNoAAAAggCBd81ytgAAAABJRU5ErkJggg==";
const PAGE: &str = r#"<html><head><meta charset="utf-8"><title>Wiki</title><meta name="description" content="A page">
    <meta property="og:image" content="/a.png"><link type="application/json+oembed" rel="alternate" href="/a.json">"#;
/// The time after which an unread message is mailed and pushed.
const NOTIFICATION_DELAY: Duration = Duration::from_millis(300);
/// One in this many events fails at its app.
const APP_FAILURE_ONE_IN: u64 = 20;
/// Number of times that a step looks for an email or an interaction.
const POLLS_MAX: usize = 20;

/// The deliveries with an audience of their own: all who see the conversation, and nobody.
pub(super) const SHARED_LINKS: &str = "the links of an app's event";
pub(super) const DELETION: &str = "an app's event about a deleted message";

/// Something that a user has received.
pub(super) struct Delivery {
    /// The user's id or email address. A bot's id may follow its workspace and a slash.
    pub(super) user: String,
    pub(super) what: String,
    /// When the user asked for it. Anything else may have been sent at any time since it was written.
    pub(super) requested: Option<Duration>,
    pub(super) text: String,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) deliveries: Vec<Delivery>,
    /// Each machine's search index, which survives its crashes.
    pub(super) indexes: BTreeMap<MachineId, Arc<MemoryIndex>>,
    mails: Vec<Mail>,
    interactions: Vec<Value>,
    /// Each app event, with its bot's id as `bot`, and with the fields of its envelope that identify it.
    pub(super) events: Vec<Value>,
}

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Peers {
    world: World,
    host: Host,
    directory: SimDirectory,
    pub(super) state: Arc<Mutex<State>>,
}

impl Peers {
    /// Keeps connecting the nodes that have started.
    pub(super) fn start(world: &World, host: &Host, installation: Arc<dyn Installation>) -> Self {
        let directory = SimDirectory::new(world, world.entropy("directory").chance(1, 2));
        let peers = Self { world: world.clone(), host: host.clone(), directory, state: Arc::default() };
        let connected = peers.clone();
        host.spawn("peers", async move {
            loop {
                connected.attach_all(&*installation);
                connected.world.sleep(RETRY_DELAY).await;
            }
        });
        peers
    }

    pub(super) fn attach_all(&self, installation: &dyn Installation) {
        for site in installation.sites() {
            let new = site.nodes.iter().filter(|(_, node)| node.context.http_client.get().is_none());
            new.for_each(|(machine, node)| self.attach(*machine, node, &site.blobs));
        }
    }

    /// Does what the `waggle` binary does after a node's start.
    fn attach(&self, machine: MachineId, node: &Node, blobs: &MemoryBlobs) {
        let context = &node.context;
        let this = Arc::new(self.clone());
        context.http_client.set(this.clone());
        actors_sso::ldap::attach(context, Arc::new(self.directory.clone()));
        actors_api::previews::attach(context, this.clone());
        if context.files.store().is_none() {
            let deduplicate = self.world.entropy("files").chance(1, 2);
            let options =
                PipelineOptions { extractor: Some(this.clone()), deduplicate, ..PipelineOptions::default() };
            context.files.open(context, Arc::new(blobs.clone()), FILE_LIMITS, options);
        }
        actors_deletion::attach_file_storage(context);
        archives::attach(context, self.clone());
        let mail_delay = NOTIFICATION_DELAY;
        let push_delay = NOTIFICATION_DELAY;
        Notifier::start(
            context,
            Settings { mailer: Some(this.clone()), mail_delay, pusher: Some(this), push_delay },
            true,
        );
        let index = self
            .state
            .lock()
            .indexes
            .entry(machine)
            .or_insert_with(|| Arc::new(MemoryIndex::new(false)))
            .clone();
        node.start_search(Some(index));
        node.watch_readiness();
        context.host.spawn("retention", actors_retention::run_periodically(context.clone()));
    }

    pub(super) fn deliver(&self, user: &str, what: &str, requested: Option<Duration>, text: String) {
        self.state.lock().deliveries.push(Delivery {
            user: user.to_owned(),
            what: what.to_owned(),
            requested,
            text,
        });
    }

    pub(super) fn has_mailed(&self, marker: &str) -> bool {
        self.state.lock().mails.iter().any(|mail| mail.text.contains(marker))
    }

    fn receive_event(&self, mut payload: Value) {
        let bot = text(&payload["authorizations"][0]["user_id"]);
        let receiver = format!("{}/{bot}", text(&payload["team_id"]));
        let event = &mut payload["event"];
        if event["type"] == "link_shared" {
            self.world.count("surfaces.links_to_outside_apps", (event["is_bot_user_member"] == false).into());
            self.deliver(&receiver, SHARED_LINKS, None, event["links"].take().to_string());
        }
        // No row removes subscribed metadata by an edit, which would rightly repeat it.
        let is_deletion = event.get("deleted_ts").is_some()
            || event.pointer("/message/subtype") == Some(&json!("tombstone"));
        event["bot"] = bot.into();
        let mut event = event.clone();
        for field in ["event_id", "event_time", "team_id"] {
            event[field] = payload[field].clone();
        }
        self.state.lock().events.push(event);
        self.deliver(
            &receiver,
            if is_deletion { DELETION } else { "an app's event" },
            None,
            payload.to_string(),
        );
    }

    /// Returns an app's response to an event or an interaction.
    pub(super) fn serve_app(&self, payload: Value) -> Value {
        self.world.count("surfaces.app_requests", 1);
        let response = match payload["type"].as_str() {
            Some("url_verification") => return json!({ "challenge": payload["challenge"] }),
            Some("event_callback") => {
                self.receive_event(payload.clone());
                return Value::Null;
            }
            Some("block_suggestion") => {
                json!({ "options": [{ "text": { "type": "plain_text", "text": "a" }, "value": "a" }] })
            }
            Some("interactive_message") if payload["actions"].is_null() => json!({ "options": [] }),
            Some("view_submission") => match self.host.entropy().below(4) {
                0 => json!({ "response_action": "errors", "errors": { "b": "Too short" } }),
                1 => json!({ "response_action": "update", "view": payload["view"] }),
                2 => json!({ "response_action": "clear" }),
                _ => Value::Null,
            },
            None => json!({ "text": "Started" }),
            _ => Value::Null,
        };
        // A user who starts an interaction chooses to show its content to the app.
        self.state.lock().interactions.push(payload);
        response
    }

    /// Runs a step of the table whose actor is `peer`. Returns `None` if the awaited thing does not arrive.
    pub(super) async fn step(&self, name: &str, arguments: &Value) -> Option<Value> {
        for _ in 0..POLLS_MAX {
            if let Some(result) = self.try_step(name, arguments) {
                self.world.sleep(Duration::from_millis(arguments["ms"].as_u64().unwrap_or(0))).await;
                return Some(result);
            }
            self.world.sleep(RETRY_DELAY).await;
        }
        None
    }

    fn try_step(&self, name: &str, arguments: &Value) -> Option<Value> {
        let state = self.state.lock();
        let now_s = self.host.now_us() / 1_000_000;
        match name {
            "wait" => Some(Value::Null),
            "app" => state
                .interactions
                .iter()
                .rfind(|payload| payload.to_string().contains(&text(&arguments["text"])))
                .cloned(),
            "event" => {
                let fields = arguments.as_object()?;
                state
                    .events
                    .iter()
                    .rfind(|event| fields.iter().all(|(name, value)| event[name] == *value))
                    .cloned()
            }
            "provider" => Some(provider::authorize(arguments, now_s)),
            "directory" => {
                let name = text(&arguments["name"]);
                self.directory.state().add_person(&format!("cn={name},{BASE}"), &name);
                Some(json!({ "name": name }))
            }
            "mail" => {
                let mail = state.mails.iter().rfind(|mail| arguments["to"] == mail.address)?;
                let url = mail.text.split_whitespace().find(|word| word.starts_with("http"));
                Some(json!({ "url": url, "unsubscribe": mail.unsubscribe_url }))
            }
            "authenticator" => {
                let secret = Secret::try_from_base32(text(&arguments["secret"])).ok();
                let code = secret
                    .map(|secret| Builder::new().with_secret(secret).build_noncompliant().generate(now_s));
                Some(json!({ "code": code.map(|code| code.to_string()) }))
            }
            _ => panic!("the table names the unknown peer {name}"),
        }
    }
}

impl OutboundHttpClient for Peers {
    fn post(&self, request: WebhookRequest) -> BoxFuture<'static, Result<WebhookResponse, DeliveryError>> {
        let body = String::from_utf8_lossy(&request.body);
        let body: Value = serde_json::from_str(&body).unwrap_or_else(|_| fields(&body));
        let fails = body["type"] == "event_callback" && self.host.entropy().chance(1, APP_FAILURE_ONE_IN);
        let response = match request.url.strip_prefix(provider::ISSUER) {
            Some(path) => provider::serve(path, &body),
            None => self.serve_app(serde_json::from_str(&text(&body["payload"])).unwrap_or(body)),
        };
        let body = if response.is_null() { Vec::new() } else { response.to_string().into() };
        ready(Ok(WebhookResponse { status: if fails { 500 } else { 200 }, is_final: false, body })).boxed()
    }

    fn download(
        &self,
        url: &str,
        _: DownloadHeaders,
    ) -> BoxFuture<'static, Result<RemoteFile, DeliveryError>> {
        let (kind, body): (&str, Vec<u8>) = match url.strip_prefix(provider::ISSUER) {
            Some(path) => ("application/json", provider::serve(path, &Value::Null).to_string().into()),
            None if url.ends_with(".png") => ("image/png", BASE64_STANDARD.decode(PNG).unwrap_or_default()),
            None if url.ends_with(".json") => ("application/json", br#"{"title": "Wiki"}"#.into()),
            None => ("text/html", PAGE.into()),
        };
        let pieces = stream::iter([Ok(body.into())]).boxed();
        ready(Ok(RemoteFile {
            url: url.to_owned(),
            status: 200,
            content_type: kind.to_owned(),
            content_encoding: String::new(),
            pieces,
        }))
        .boxed()
    }
}

impl TextExtractor for Peers {
    fn extract(
        &self,
        _: TextFormat,
        content: BlobReader,
    ) -> BoxFuture<'static, Result<String, ExtractError>> {
        Box::pin(async move {
            let bytes =
                content.read_to_end().await.map_err(|error| ExtractError::Unavailable(error.to_string()))?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        })
    }
}

impl Mailer for Peers {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), SendError>> {
        self.world.count("surfaces.mails", 1);
        // An email about an account may go to someone who has none yet.
        if !mail.unsubscribe_url.is_empty() {
            self.deliver(&mail.address, "an email", None, format!("{} {}", mail.subject, mail.text));
        }
        self.state.lock().mails.push(mail);
        ready(Ok(())).boxed()
    }
}

impl Pusher for Peers {
    fn public_key(&self, _: &[u8; 32]) -> Option<String> {
        Some("key".to_owned())
    }

    fn is_valid(&self, _: &PushDevice) -> bool {
        true
    }

    fn send(&self, _: [u8; 32], device: PushDevice, payload: String) -> BoxFuture<'_, Result<(), SendError>> {
        self.deliver(device.endpoint.rsplit('/').next().unwrap_or_default(), "a push message", None, payload);
        ready(Ok(())).boxed()
    }
}
