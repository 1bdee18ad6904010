//! Reads Web API calls within size and time limits. The actors interpret the arguments and produce the responses.

use crate::request_body::RequestBody;
use crate::route::Route;
use crate::upgrade::bearer;
use crate::{Gateway, HttpResponse, ResponseExt, count_refusal, full_body, multipart, page, uploads};
use actors::dispatch;
use actors::node::trace::TraceParent;
use actors_api::{args, webhook};
use actors_apps::response;
use actors_context::Context;
use actors_model::idempotency::Args;
use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use cluster::host::Host;
use cluster::memory::{LARGE_REQUEST_BYTES, Lease, REQUEST_FACTOR};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::{
    Request, Response, StatusCode,
    header::{self, HeaderName, HeaderValue},
};
use proto::code;
use proto::refusal::Refusal;
use serde_json::json;
use std::{borrow::Cow, time::Duration};

/// The time after which a call gets its status 429. It is a small part of the shortest `Retry-After`.
const REFUSAL_HELD_FOR: Duration = Duration::from_millis(200);
/// Maximum number of refusals that are held back at once. Each occupies a connection.
pub(super) const HELD_REFUSALS_MAX: usize = 1024;

/// A call repeated under the same key takes effect once (draft-ietf-httpapi-idempotency-key-header).
pub const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// What a request's body holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyKind {
    /// The arguments of a call.
    Arguments,
    /// The arguments of a call, and a file to upload.
    ArgumentsAndFile,
    /// A message for a webhook or a response URL.
    Payload,
}

/// The reason a call was refused: Slack's error code, and the gateway limit that caused it, if any.
pub(super) struct RequestRefusal {
    error: Cow<'static, str>,
    message: String,
    limit: Option<&'static str>,
}

impl RequestRefusal {
    pub(super) fn named(error: impl Into<Cow<'static, str>>) -> Self {
        Self { error: error.into(), message: String::new(), limit: None }
    }
    /// Returns Slack's error code.
    pub(super) fn error(&self) -> &str {
        &self.error
    }
    pub(super) fn limit(error: &'static str, limit: &'static str, message: String) -> Self {
        Self { error: error.into(), message, limit: Some(limit) }
    }
    /// If a limit caused the refusal, counts it and closes the connection, because the rest of the body is unread.
    pub(super) fn finish(&self, answer: HttpResponse) -> HttpResponse {
        match self.limit {
            Some(limit) => {
                count_refusal(limit);
                answer.closing()
            }
            None => answer,
        }
    }
}

/// Handles one call. Refusals use Slack's format and status 200, because SDKs treat other statuses as connection
/// failures and retry.
pub(super) async fn call(
    gateway: &Gateway,
    method: &str,
    request: Request<RequestBody>,
    id: &str,
) -> HttpResponse {
    let method = method.to_owned();
    let bearer = bearer(&request).map(str::to_owned);
    let takes_files = ["files.upload", "users.setPhoto"].contains(&method.as_str());
    let expected = if takes_files { BodyKind::ArgumentsAndFile } else { BodyKind::Arguments };
    let client = if method.starts_with("oauth.") { basic_credentials(&request) } else { None };
    let key = idempotency_key(&request);
    let answer = run_call(gateway, request, expected, async |context, mut args| {
        args.extend(client.into_iter().flatten());
        let request_id = id.to_owned();
        to_http(dispatch::call(context, actors_api::Request { method, args, bearer, request_id, key }).await)
    });
    answer.await.unwrap_or_else(|why| refusal(&why))
}

/// Returns the request's idempotency key. An invalid key is refused later. An empty key counts as absent, as when a
/// script's variable is unset.
fn idempotency_key(request: &Request<RequestBody>) -> Option<String> {
    let key = request.headers().get(IDEMPOTENCY_KEY).filter(|key| !key.is_empty())?;
    Some(String::from_utf8_lossy(key.as_bytes()).into_owned())
}

/// Returns the OAuth client credentials from HTTP Basic authentication (RFC 6749, 2.3.1).
fn basic_credentials(request: &Request<RequestBody>) -> Option<[(String, serde_json::Value); 2]> {
    let (scheme, credentials) =
        request.headers().get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let credentials = BASE64_STANDARD.decode(credentials.trim()).ok()?;
    let credentials = String::from_utf8(credentials).ok()?;
    let (id, secret) = credentials.split_once(':')?;
    Some([("client_id".to_owned(), id.into()), ("client_secret".to_owned(), secret.into())])
}

/// Handles a post to a URL that contains its own secret: an incoming webhook or an app's response URL. Callers of these
/// URLs read the HTTP status.
#[cluster::boxed]
pub(super) async fn handle_post(
    gateway: &Gateway,
    route: Route<'_>,
    request: Request<RequestBody>,
) -> HttpResponse {
    let key = idempotency_key(&request);
    let answer = run_call(gateway, request, BodyKind::Payload, async |context, args| {
        let path = match route {
            Route::Respond(path) | Route::Webhook(path) => path,
            _ => unreachable!("no other route accepts posts"),
        };
        let once = match key.map(|key| context.with_idempotency_key((path, "post"), &args, &key)).transpose()
        {
            Ok(once) => once,
            Err(error) => return to_http(actors_api::Response::plain(Err(Refusal::from(error).into()))),
        };
        let context = once.as_ref().unwrap_or(context);
        to_http(match route {
            Route::Respond(path) => response::call(context, path, args).await,
            _ => webhook::call(context, path, args).await,
        })
    });

    Box::pin(answer).await.unwrap_or_else(|why| {
        let (status, error) = match why.error() {
            code::RATELIMITED => return refusal(&why),
            code::INTERNAL_ERROR => (StatusCode::INTERNAL_SERVER_ERROR, code::INTERNAL_ERROR),
            _ => (StatusCode::BAD_REQUEST, code::INVALID_PAYLOAD),
        };
        why.finish(page::answer(status, "text/plain; charset=utf-8", error)).closing()
    })
}

/// Runs a call, and holds a refusal for load back. A client that ignores `Retry-After` would otherwise make the node
/// read, authenticate and refuse as fast as it can, while other workspaces wait.
pub(super) async fn run_call(
    gateway: &Gateway,
    request: Request<RequestBody>,
    expected: BodyKind,
    handler: impl AsyncFnOnce(&Context, Args) -> HttpResponse,
) -> Result<HttpResponse, RequestRefusal> {
    let response = run_within_limits(gateway, request, expected, handler).await?;

    if response.status() == StatusCode::TOO_MANY_REQUESTS
        && let Ok(_held) = gateway.0.held_refusals.try_acquire()
    {
        gateway.0.host.sleep(REFUSAL_HELD_FOR).await;
    }
    Ok(response)
}

/// Reads the arguments and runs the handler, within the limits on API calls.
async fn run_within_limits(
    gateway: &Gateway,
    request: Request<RequestBody>,
    expected: BodyKind,
    handler: impl AsyncFnOnce(&Context, Args) -> HttpResponse,
) -> Result<HttpResponse, RequestRefusal> {
    let Some(node) = gateway.node() else {
        return Ok(page::refusal(StatusCode::SERVICE_UNAVAILABLE, code::SERVICE_UNAVAILABLE, Some(1)));
    };
    let Ok(_permit) = gateway.0.calls.try_acquire() else {
        count_refusal("calls_max");
        return Ok(page::refusal(StatusCode::TOO_MANY_REQUESTS, code::RATELIMITED, Some(1)));
    };
    let parent =
        request.headers().get("traceparent").and_then(|value| TraceParent::parse(value.to_str().ok()?));
    let mut lease = Lease::for_request(&gateway.0.host);
    let args = arguments(gateway, request, &node.context, expected, &mut lease).await?;
    let limit = Duration::from_millis(gateway.0.config.call_timeout_ms);
    let late = "the call timed out; its outcome is unknown";
    let answer =
        gateway.0.host.timeout(limit, TraceParent::scope(parent, handler(&node.context, args))).await;
    answer.map_err(|_| RequestRefusal::limit(code::INTERNAL_ERROR, "call_timeout_ms", late.into()))
}

/// Merges the arguments from the query and the body. A file in the body is not an argument; it is uploaded if one is
/// expected.
async fn arguments(
    gateway: &Gateway,
    request: Request<RequestBody>,
    context: &Context,
    expected: BodyKind,
    lease: &mut Lease,
) -> Result<Args, RequestRefusal> {
    let bearer = bearer(&request).map(str::to_owned);
    let (head, body) = request.into_parts();
    let max = gateway.0.config.args_max;
    let query = head.uri.query();
    let kind = match head.headers.get(header::CONTENT_TYPE) {
        Some(kind) if expected == BodyKind::Payload => kind.to_str().ok(),
        Some(kind) => Some(kind.to_str().map_err(|_| RequestRefusal::named(code::INVALID_POST_TYPE))?),
        None => None,
    };
    let kind_is =
        |name: &str| kind.is_some_and(|kind| kind.trim_start().to_ascii_lowercase().starts_with(name));

    if expected == BodyKind::ArgumentsAndFile && kind_is("multipart/") {
        let query = args::parse(None, query, b"", &[]).map_err(RequestRefusal::named)?;
        let token = bearer.or_else(|| args::text(&query, "token"));
        let fields = uploads::fields(gateway, context, token, kind.unwrap_or_default(), body).await?;
        let fields = fields.into_iter().map(|(name, value)| (name, value.into()));
        return Ok(query.into_iter().chain(fields).collect());
    }

    let body = read(gateway, body, lease).await?;
    let many = |count: usize| {
        let message = format!("more than {max} arguments");
        if count > max {
            Err(RequestRefusal::limit(code::INVALID_ARGUMENTS, "args_max", message))
        } else {
            Ok(())
        }
    };
    many(separators_in(query.unwrap_or_default().as_bytes()))?;

    let is_payload = expected == BodyKind::Payload;
    let is_json_payload = is_payload && args::is_json(&body);
    let mut fields = Vec::new();
    if kind_is("multipart/") && !is_json_payload {
        fields = multipart::text_fields(kind.unwrap_or_default(), body.clone(), max).await?;
    }
    // Under any type but multipart, a payload that is not JSON is read as a form.
    let is_form_payload = is_payload && !kind_is("multipart/form-data");
    if !is_json_payload && (is_form_payload || kind_is("application/x-www-form-urlencoded")) {
        many(separators_in(&body))?;
    }

    let parse = if is_payload { args::parse_payload } else { args::parse };
    let args = parse(kind, query, &body, &fields).map_err(RequestRefusal::named)?;
    many(args.len())?;
    Ok(args)
}

/// Estimates a form's argument count before any memory is allocated for the arguments.
fn separators_in(form: &[u8]) -> usize {
    form.iter().filter(|byte| **byte == b'&').count()
}

/// Reads the whole body, within the limits on size, time and memory. The caller keeps the lease until it has responded.
pub(super) async fn read(
    gateway: &Gateway,
    body: RequestBody,
    lease: &mut Lease,
) -> Result<Bytes, RequestRefusal> {
    let config = &gateway.0.config;
    let max = config.body_bytes_max;
    let too_large = || {
        RequestRefusal::limit(
            code::INVALID_ARGUMENTS,
            "body_bytes_max",
            format!("the body is larger than {max} bytes"),
        )
    };
    if hyper::body::Body::size_hint(&body).lower() > max as u64 {
        return Err(too_large());
    }

    let limit = Duration::from_millis(config.body_timeout_ms);
    match gateway.0.host.timeout(limit, collect(&gateway.0.host, Limited::new(body, max), lease)).await {
        Ok(Ok(full_body)) => full_body.ok_or_else(|| RequestRefusal::named(code::RATELIMITED)),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
        Ok(Err(_)) => Err(RequestRefusal::named(code::REQUEST_TIMEOUT)), // the body was truncated
        Err(_) => {
            let message = format!("the body did not arrive within {} ms", config.body_timeout_ms);
            Err(RequestRefusal::limit(code::REQUEST_TIMEOUT, "body_timeout_ms", message))
        }
    }
}

/// Collects a body. Returns `None` if the memory budget has no room for it. The rest is then read and dropped, so that
/// the client receives the refusal.
async fn collect(
    host: &Host,
    mut body: Limited<RequestBody>,
    lease: &mut Lease,
) -> Result<Option<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
    let mut fits = |bytes: usize, factor: u64| {
        bytes < LARGE_REQUEST_BYTES || lease.grow_to(host, factor * bytes as u64).is_ok()
    };

    // The lease follows the bytes that have arrived, because announcing a size costs a client nothing.
    let mut whole = RequestBody::default();
    while let Some(frame) = body.frame().await.transpose()? {
        whole.push(frame.into_data().unwrap_or_default());
        if !fits(whole.start.len(), 2) {
            drop(whole);
            while body.frame().await.transpose()?.is_some() {}
            return Ok(None);
        }
    }
    Ok(fits(whole.start.len(), REQUEST_FACTOR).then_some(whole.start))
}

/// Builds a refusal in Slack's format.
fn refusal(why: &RequestRefusal) -> HttpResponse {
    let mut body = json!({ "ok": false, "error": why.error });
    if !why.message.is_empty() {
        body["response_metadata"] = json!({ "messages": [format!("[ERROR] {}", why.message)] });
    }
    let answer = match why.error.as_ref() {
        code::RATELIMITED => page::refusal(StatusCode::TOO_MANY_REQUESTS, code::RATELIMITED, Some(1)),
        _ => page::json(StatusCode::OK, &body),
    };
    why.finish(answer)
}

/// Converts the actors' response to HTTP.
fn to_http(response: actors_api::Response) -> HttpResponse {
    let mut answer = Response::new(full_body(response.body));
    *answer.status_mut() = StatusCode::from_u16(response.status).unwrap_or(StatusCode::OK);
    for (name, value) in response.headers {
        // Omit invalid header values, such as a scope that contains a line break.
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
        {
            answer.headers_mut().insert(name, value);
        }
    }
    answer
}
