//! Cross-origin resource sharing (CORS), which lets web pages of any origin call the Web API.
//!
//! This is safe because these routes read no cookies: a page can do only what the token or secret URL that it sends
//! allows. `Access-Control-Allow-Credentials` is never sent.

use crate::route::Route;
use crate::{HttpResponse, full_body};
use hyper::{
    Response, StatusCode,
    header::{self, HeaderValue},
};

/// The wildcard does not cover `Authorization`.
const REQUEST_HEADERS: &str = "authorization, content-type, idempotency-key, range, *";
const RESPONSE_HEADERS: &str = "retry-after, x-oauth-scopes, x-accepted-oauth-scopes, x-slack-req-id, \
                                content-disposition, content-range";
/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_TTL_S: u32 = 7200;

/// Returns whether other origins may use a route. No route that reads the session cookie may be listed.
pub(super) fn is_shared(route: Route<'_>) -> bool {
    matches!(
        route,
        Route::Api(_)
            | Route::Webhook(_)
            | Route::Respond(_)
            | Route::Upload(_)
            | Route::File(_)
            | Route::PublicFile(_)
    )
}

/// Answers a browser's preflight request.
pub(super) fn preflight() -> HttpResponse {
    let mut response = Response::new(full_body(""));
    *response.status_mut() = StatusCode::NO_CONTENT;
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, HEAD, POST, PUT"));
    headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(REQUEST_HEADERS));
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_TTL_S.into());
    response
}

/// Lets a page of any origin read the response.
pub(super) fn share(response: &mut HttpResponse) {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(RESPONSE_HEADERS));
    headers.insert(header::VARY, HeaderValue::from_static("origin"));
}
