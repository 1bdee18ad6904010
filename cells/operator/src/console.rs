//! The operator console's requests: signing in and out, and running commands under the operator's name.

use super::dispatcher::Dispatcher;
use super::{OperatorService, Request};
use actors::node::commands::describe;
use actors_admin::audit::Caller;
use actors_admin::audit::console::{ConsoleAccess, Grant, SESSION_TTL, caller};
use actors_admin::audit::policy::Recording;
use actors_admin::command::Right;
use actors_store::StoreError;
use cells_http::{Console, ConsoleRequest, ConsoleResponse};
use cluster::cache::{Cache, Expiring};
use cluster::host::Host;
use futures::FutureExt;
use hyper::StatusCode;
use parking_lot::Mutex;
use proto::code;
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use tokio::sync::{Semaphore, oneshot};

/// The rights of a console session. No command with one of them issues a credential, so a stolen session cannot outlast
/// its end.
const RIGHTS: [Right; 3] = [Right::Observe, Right::Inspect, Right::Drain];
/// Maximum number of concurrent requests from operators, and separately from callers that are not yet known.
const REQUESTS_MAX: usize = 32;
/// A request's outcome is reported as unknown after this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(50);
/// Maximum time for the store to confirm a session.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of remembered sessions. The least recently used one is forgotten first.
const KNOWN_MAX: usize = 64;
/// A session is remembered until it has been unused for this long.
const KNOWN_IDLE_MAX: Duration = Duration::from_secs(300);

struct Server {
    host: Host,
    access: ConsoleAccess,
    dispatcher: Dispatcher,
    /// The sessions that the store has confirmed. They stay usable while it is down, when they are needed most.
    known: Mutex<Cache<String, Expiring<Grant>>>,
    operators: Arc<Semaphore>,
    strangers: Arc<Semaphore>,
}

/// Creates a node's console.
pub fn new(host: &Host, service: &OperatorService) -> Console {
    let server = Arc::new(Server {
        host: host.clone(),
        access: ConsoleAccess::new(service.node.context.clone()),
        dispatcher: Dispatcher::new(host.clone(), service.clone()),
        known: Mutex::new(Cache::new(KNOWN_MAX)),
        operators: Arc::new(Semaphore::new(REQUESTS_MAX)),
        strangers: Arc::new(Semaphore::new(REQUESTS_MAX)),
    });
    Arc::new(move |request| server.clone().serve(request).boxed())
}

impl Server {
    /// Runs a request in a task of its own, so that it is finished and recorded even if the browser leaves.
    async fn serve(self: Arc<Self>, request: ConsoleRequest) -> ConsoleResponse {
        let is_known = self.known.lock().get_fresh(&request.key, self.host.monotonic()).is_some();
        let permits = if is_known { &self.operators } else { &self.strangers };
        let Ok(permit) = permits.clone().try_acquire_owned() else {
            let why = format!(
                "the node already serves {REQUESTS_MAX} console requests; nothing was done, so try again"
            );
            return ConsoleResponse::Refused(StatusCode::TOO_MANY_REQUESTS, "busy", why);
        };
        let (sender, response) = oneshot::channel();
        let server = self.clone();
        self.host.spawn("console", async move {
            let handled = server.handle(&request).await;
            let _ = sender.send(handled.unwrap_or_else(|error| store_failure(&error))); // the browser may have left
            drop(permit);
        });
        match self.host.timeout(REQUEST_TIMEOUT, response).await {
            Ok(Ok(response)) => response,
            _ => {
                let why = "the request did not finish in time and may still take effect; check the audit log";
                ConsoleResponse::Refused(StatusCode::INTERNAL_SERVER_ERROR, "unknown", why.to_owned())
            }
        }
    }

    #[cluster::boxed]
    async fn handle(&self, request: &ConsoleRequest) -> Result<ConsoleResponse, StoreError> {
        let from =
            request.address.map_or_else(|| "a trusted address".to_owned(), |address| address.to_string());
        if request.action == "sign-in" {
            let key = self.access.sign_in(request.body["key"].as_str().unwrap_or_default(), &from).await?;
            let invalid = || not_signed_in("this link is invalid, has expired or was already used");
            return Ok(key.map_or_else(invalid, |key| ConsoleResponse::SetCookie(key, SESSION_TTL)));
        }

        let Some(grant) = self.session(&request.key).await? else {
            return Ok(not_signed_in("the console is open only to operators"));
        };
        Ok(match request.action.as_str() {
            "session" => ConsoleResponse::Reply(
                json!({ "ok": true, "result": { "who": grant.who, "ends_us": grant.ends_us } }),
            ),
            "sign-out" => {
                self.access.sign_out(&request.key, &from).await?;
                self.known.lock().remove(&request.key);
                ConsoleResponse::SetCookie(String::new(), Duration::ZERO)
            }
            "run" => self.run(&caller(&grant, &from), &request.body).await,
            _ => ConsoleResponse::Refused(
                StatusCode::NOT_FOUND,
                code::NOT_FOUND,
                "there is no such action".to_owned(),
            ),
        })
    }

    #[cluster::boxed]
    async fn run(&self, caller: &Caller, body: &Value) -> ConsoleResponse {
        let verb = body["verb"].as_str().unwrap_or_default();
        let Some(command) = describe(verb).filter(|command| RIGHTS.contains(&command.right)) else {
            let why = "the console cannot run this request; use `waggle admin` or `waggle cluster`";
            return ConsoleResponse::Refused(StatusCode::FORBIDDEN, code::NOT_ALLOWED, why.to_owned());
        };
        let args = body["args"].as_object().cloned().unwrap_or_default().into();
        let request = Request { verb: verb.to_owned(), args };
        let reply = self.dispatcher.dispatch(caller, &request).await;
        // The page observes by itself. What an operator chooses is recorded even if it changes nothing.
        if command.right != Right::Observe && command.recording(&request.args) == Recording::Never {
            // A read must work while the log cannot be written, so its reply waits for the entry only briefly.
            let _ =
                self.host.timeout(CHECK_TIMEOUT, self.dispatcher.record_read(caller, &request, &reply)).await;
        }
        ConsoleResponse::Reply(json!(reply))
    }

    /// Returns the session with this key. If the store does not respond, a remembered session counts.
    async fn session(&self, key: &str) -> Result<Option<Grant>, StoreError> {
        let checked = self.host.timeout(CHECK_TIMEOUT, self.access.session(key)).await;
        let checked =
            checked.unwrap_or_else(|_| Err(StoreError::Unavailable("it did not respond in time".to_owned())));
        let mut known = self.known.lock();
        let now = self.host.monotonic();
        let grant = match (checked, known.get_fresh(key, now)) {
            (Err(_), Some(grant)) => (self.host.now_us() < grant.ends_us).then(|| grant.clone()),
            (checked, _) => checked?,
        };
        match &grant {
            Some(grant) => known.insert_until(key.to_owned(), grant.clone(), now + KNOWN_IDLE_MAX),
            None => _ = known.remove(key),
        }
        Ok(grant)
    }
}

fn not_signed_in(why: &str) -> ConsoleResponse {
    let why = format!("{why}; run `waggle admin console link` for a new sign-in link");
    ConsoleResponse::Refused(StatusCode::UNAUTHORIZED, code::NOT_SIGNED_IN, why)
}

/// The caller may be anyone, so only the node's log gets the cause.
fn store_failure(error: &StoreError) -> ConsoleResponse {
    tracing::warn!(%error, "cannot check or change a console session");
    let why = "the store cannot confirm the sign-in or sign-out; try again, or run `waggle cluster health`";
    ConsoleResponse::Refused(StatusCode::INTERNAL_SERVER_ERROR, code::STORE_UNAVAILABLE, why.to_owned())
}
