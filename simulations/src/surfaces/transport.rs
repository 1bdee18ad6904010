//! Sends a call to a random node: over HTTP, or as an operator's request.

use super::peers::Peers;
use super::table::Row;
use super::{Installation, pick, text};
use crate::clients::PORT;
use crate::world::World;
use crate::world::machine::MachineId;
use crate::world::stream::SimStream;
use actors::node::Node;
use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use cells_operator::{OperatorErrorKind, OperatorService};
use cluster::host::Host;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::handshake;
use hyper::{Request, header};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The time after which a call's outcome is unknown.
const CALL_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Outcome {
    Done,
    /// The server says that it has changed nothing.
    Refused(String),
    Unknown,
}

impl Outcome {
    /// Returns whether this is what a row's rightful caller gets.
    pub(super) fn passes(&self, row: &Row) -> bool {
        match (self, &row.allowed_error) {
            (Self::Refused(error), Some(expected)) => error.contains(expected),
            _ => *self == Self::Done,
        }
    }

    pub(super) fn of_error(code: &Value) -> Self {
        match code.as_str() {
            None => Self::Done,
            Some("internal_error") => Self::Unknown,
            Some(code) => Self::Refused(code.to_owned()),
        }
    }
}

pub(super) type Reply = (Outcome, Value);

#[derive(Debug, Clone, Default)]
pub(super) struct Call {
    pub(super) workspace: String,
    /// A user's id, `operator` or `stranger`.
    pub(super) user: String,
    /// A token, or the value of a session cookie.
    pub(super) credential: String,
    pub(super) surface: String,
    pub(super) arguments: Value,
    /// Whether it names something foreign, deleted or missing, so that its success promises no change.
    pub(super) has_wrong_id: bool,
}

#[derive(Clone)]
pub(super) struct Transport {
    pub(super) world: World,
    pub(super) machine: MachineId,
    pub(super) host: Host,
    pub(super) installation: Arc<dyn Installation>,
    pub(super) peers: Peers,
}

/// Returns a URL without its scheme and host.
pub(super) fn path(url: &str) -> String {
    let rest = url.split_once("//").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or("/none/none", |at| &rest[at..]).to_owned()
}

/// Returns the fields of a form, or of a URL's query.
pub(super) fn fields(form: &str) -> Value {
    let form = form.split_once('?').map_or(form, |(_, query)| query);
    form_urlencoded::parse(form.as_bytes()).into_owned().collect()
}

fn form(fields: &Value) -> String {
    let pairs = fields.as_object().into_iter().flatten();
    let pairs =
        pairs.map(|(name, value)| (name, value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
    form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
}

impl Transport {
    fn any_node(&self, workspace: &str) -> Option<(MachineId, Node)> {
        self.peers.attach_all(&*self.installation);
        pick(self.host.entropy(), &self.installation.sites()[self.installation.home(workspace)].nodes)
            .cloned()
    }

    pub(super) async fn connect(&self, workspace: &str) -> Option<SimStream> {
        let machine = self.any_node(workspace)?.0;
        self.world.connect(self.machine, machine, PORT).await.ok()
    }

    pub(super) fn send(&self, call: Call) -> BoxFuture<'static, Reply> {
        let this = self.clone();
        Box::pin(async move {
            let sending = match call.surface.split_once(':') {
                Some(("command", verb)) if call.user == "operator" => this.operate(verb, &call).boxed(),
                Some(surface @ ("frame" | "rtm" | "receive", _)) => this.use_socket(surface, &call).boxed(),
                _ => this.http(&call).boxed(),
            };
            let reply = this.host.timeout(CALL_TIMEOUT, sending).await.ok().flatten();
            let (outcome, body) = reply.unwrap_or((Outcome::Unknown, Value::Null));
            let Call { user, surface, arguments, .. } = &call;
            this.world.narrate(|| {
                format!("{user} calls {surface} {arguments}: {outcome:?} {:.600}", body.to_string())
            });
            (outcome, body)
        })
    }

    async fn operate(&self, verb: &str, call: &Call) -> Option<Reply> {
        let mut request = cells_operator::Request { verb: verb.to_owned(), args: call.arguments.clone() };
        if !verb.starts_with("workspace.create") {
            request.args["workspace"] = call.workspace.as_str().into();
        }
        let service = OperatorService { node: self.any_node(&call.workspace)?.1, certificates: None };
        let (sender, receiver) = tokio::sync::oneshot::channel();
        service.node.context.host.clone().spawn("operator", async move {
            let caller = actors_admin::audit::Caller::system("simulator");
            drop(sender.send(service.dispatch(&caller, &request).await));
        });
        let reply = receiver.await.ok().filter(|reply| reply.kind != Some(OperatorErrorKind::Unknown))?;
        Some((reply.error.map_or(Outcome::Done, Outcome::Refused), reply.result.unwrap_or_default()))
    }

    fn request(&self, call: &Call) -> Option<Request<Full<Bytes>>> {
        const FORM: &str = "application/x-www-form-urlencoded";
        const JSON: &str = "application/json; charset=utf-8";
        let mut arguments = call.arguments.clone();
        let rng = self.host.entropy();
        let token = arguments["token"].as_str().unwrap_or(&call.credential).to_owned();
        let url = path(&text(&arguments["url"]));
        let content = arguments["body"].to_string();
        let (method, target, kind, body) = match call.surface.split_once(':') {
            None if rng.chance(1, 2) => ("POST", format!("/api/{}", call.surface), FORM, form(&arguments)),
            None => ("POST", format!("/api/{}", call.surface), JSON, arguments.to_string()),
            Some(("web", "files")) => ("GET", url, JSON, String::new()),
            Some(("web", action)) => ("POST", format!("/web/{action}"), JSON, arguments.to_string()),
            Some(("command", verb)) => ("POST", format!("/web/admin/{verb}"), JSON, arguments.to_string()),
            Some(("scim", route)) => {
                let (method, route) = route.split_once(':')?;
                let route = route.replace("ID", &text(&arguments["id"]));
                (method, format!("/scim/v2/{route}?{}", form(&arguments["query"])), JSON, content)
            }
            Some((_, "authorize")) => {
                arguments["answer"] = "allow".into();
                ("POST", "/oauth/v2/authorize".to_owned(), FORM, form(&arguments))
            }
            Some((_, "file" | "public_file")) => ("GET", url, JSON, String::new()),
            Some((_, "upload")) if arguments["body"].is_null() => ("POST", url, "text/plain", "a".to_owned()),
            Some((_, "upload")) => {
                let size = arguments["size"].as_u64()? as usize;
                ("POST", url, "text/plain", format!("{content:size$}"))
            }
            Some(_) => ("POST", url, JSON, content),
        };
        let body = arguments["base64"].as_str().map_or(Ok(body.into()), |text| BASE64_STANDARD.decode(text));
        // A stranger's browser shows another site's page.
        let origin = if call.user == "stranger" { "http://other.example" } else { "http://waggle" };
        let mut request = Request::builder().method(method).uri(target).header(header::HOST, "waggle");
        if rng.chance(1, 2) {
            request = request.header(cells_http::api::IDEMPOTENCY_KEY, crate::clients::new_key(&self.host));
        }
        let request = match uses_session(&call.surface) {
            true => request
                .header(header::ORIGIN, origin)
                .header(header::COOKIE, format!("waggle_session={}", call.credential)),
            false => request.header(header::AUTHORIZATION, format!("Bearer {token}")),
        };
        request.header(header::CONTENT_TYPE, kind).body(Full::from(body.ok()?)).ok()
    }

    pub(super) async fn http(&self, call: &Call) -> Option<Reply> {
        let (mut sender, connection) =
            handshake(TokioIo::new(self.connect(&call.workspace).await?)).await.ok()?;
        self.host.spawn("http", async move { drop(connection.await) });
        let (head, body) = sender.send_request(self.request(call)?).await.ok()?.into_parts();
        let bytes = body.collect().await.ok()?.to_bytes();
        let body = serde_json::from_slice(&bytes).ok().filter(Value::is_object);
        let mut body = body.unwrap_or_else(|| json!({ "text": String::from_utf8_lossy(&bytes) }));
        let value = |name: header::HeaderName| head.headers.get(name).and_then(|value| value.to_str().ok());
        body["cookie"] = value(header::SET_COOKIE).and_then(|line| line.split(['=', ';']).nth(1)).into();
        body["redirect"] = value(header::LOCATION).map(fields).into();
        let outcome = match head.status.as_u16() {
            500 => Outcome::Unknown,
            _ if body["ok"] == false => Outcome::of_error(&body["error"]),
            // The consent page shows an error above its form.
            200 if call.surface == "url:authorize" => Outcome::Refused("200".to_owned()),
            200..400 => Outcome::Done,
            status => Outcome::Refused(status.to_string()),
        };
        Some((outcome, body))
    }
}

/// Returns whether a person calls a surface from a browser.
pub(super) fn uses_session(surface: &str) -> bool {
    surface.starts_with("web:") || surface.starts_with("command:")
}
