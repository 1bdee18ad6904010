//! `/scim/v2/…`: reads a directory's request within the limits on API calls. The actors implement SCIM.

use crate::request_body::RequestBody;
use crate::upgrade::bearer;
use crate::{Gateway, HttpResponse, api, count_refusal, page};
use actors_sso::scim::{self, Response};
use cluster::memory::Lease;
use hyper::header::{self, HeaderValue};
use hyper::{Request, StatusCode};
use proto::code;
use std::time::Duration;

const BUSY: &str = "The server is busy. Repeat the request in a moment.";

/// Returns the rest of a path that belongs to SCIM.
pub(super) fn path(path: &str) -> Option<&str> {
    path.trim_start_matches('/')
        .strip_prefix(scim::PATH)
        .filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(super) async fn serve(gateway: &Gateway, request: Request<RequestBody>) -> HttpResponse {
    let Some(node) = gateway.node() else {
        return to_http(&Response::error(503, "The server is starting. Repeat the request in a moment."));
    };
    let Ok(_permit) = gateway.0.calls.try_acquire() else {
        count_refusal("calls_max");
        return to_http(&Response::error(429, BUSY));
    };

    let token = bearer(&request).unwrap_or_default().to_owned();
    let (head, body) = request.into_parts();
    let mut lease = Lease::for_request(&gateway.0.host);
    let body = match api::read(gateway, body, &mut lease).await {
        Ok(body) => body,
        Err(why) if why.error() == code::RATELIMITED => return to_http(&Response::error(429, BUSY)),
        Err(why) if why.error() == code::REQUEST_TIMEOUT => {
            return why
                .finish(to_http(&Response::error(408, "The body is incomplete. Nothing was changed.")));
        }
        Err(why) => {
            return why.finish(to_http(&Response::error(413, "The body is too large. Nothing was changed.")));
        }
    };

    let path = path(head.uri.path()).unwrap_or_default();
    let query = head.uri.query().unwrap_or_default();
    let call = scim::call(&node.context, &token, head.method.as_str(), path, query, &body);
    let response =
        gateway.0.host.timeout(Duration::from_millis(gateway.0.config.call_timeout_ms), call).await;
    to_http(&response.unwrap_or_else(|_| {
        count_refusal("call_timeout_ms");
        Response::error(500, "The request timed out, and may have taken effect. Repeat it.")
    }))
}

fn to_http(response: &Response) -> HttpResponse {
    let status = StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body = if response.body.is_null() { String::new() } else { response.body.to_string() };
    let mut answer = page::answer(status, "application/scim+json; charset=utf-8", body);
    let (name, value) = match (response.status, response.body["meta"]["location"].as_str()) {
        (201, Some(location)) => (header::LOCATION, location),
        (401, _) => (header::WWW_AUTHENTICATE, "Bearer"),
        (429 | 503, _) => (header::RETRY_AFTER, "1"),
        _ => return answer,
    };
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
        answer.headers_mut().insert(name, value);
    }
    answer
}
