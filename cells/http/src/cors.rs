//! Cross-origin resource sharing (CORS), which lets web pages of any origin call the Web API.
//!
//! This is safe because these routes read no cookies: a page can do only what the token or secret URL that it sends
//! allows. The routes that read the session cookie are shared only with the pages of the other storing regions.

use crate::route::Route;
use crate::web::cookie::Site;
use crate::{Gateway, HttpResponse, ResponseExt, full_body};
use hyper::{
    Response, StatusCode,
    header::{self, HeaderMap, HeaderValue},
};

/// The wildcard does not cover `Authorization`, nor any header of a request with cookies.
const REQUEST_HEADERS: &str =
    "authorization, content-type, idempotency-key, if-range, range, waggle-workspace, *";
const RESPONSE_HEADERS: &str = "retry-after, x-oauth-scopes, x-accepted-oauth-scopes, x-slack-req-id, \
                                content-disposition, content-range, etag";
/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_TTL_S: u32 = 7200;

/// Returns whether other origins may use a route. No route that reads the session cookie may be listed.
fn is_shared(route: Route<'_>) -> bool {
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

/// Returns the value of `Access-Control-Allow-Origin` for a request, if it comes from a page that may use the route.
pub(super) fn allowed_origin(
    gateway: &Gateway,
    route: Route<'_>,
    request: &HeaderMap,
) -> Option<HeaderValue> {
    request.get(header::ORIGIN)?;
    match route {
        Route::Web(action) if action.starts_with("console/") => None,
        Route::Web(_) | Route::WebFile(_) | Route::Ready => Site::of(gateway).listed_origin(request).cloned(),
        _ => is_shared(route).then(|| HeaderValue::from_static("*")),
    }
}

/// Answers a browser's preflight request.
pub(super) fn preflight() -> HttpResponse {
    let mut response = Response::new(full_body("")).with_status(StatusCode::NO_CONTENT);
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, HEAD, POST, PUT"));
    headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(REQUEST_HEADERS));
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_TTL_S.into());
    response
}

/// Lets a page of the allowed origin read the response.
pub(super) fn share(response: &mut HttpResponse, origin: HeaderValue) {
    let headers = response.headers_mut();
    if origin != "*" {
        headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(RESPONSE_HEADERS));
    // A forwarded response already has it.
    if !headers.get_all(header::VARY).iter().any(|name| name == "origin") {
        headers.append(header::VARY, HeaderValue::from_static("origin"));
    }
}
