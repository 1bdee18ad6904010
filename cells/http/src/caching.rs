//! The headers that tell caches what they may do with a response. Every response of the gateway passes through here.
//!
//! A response may not be stored unless its handler has set `Cache-Control`. Some proxies are configured to ignore that
//! header for addresses that look like images. They still obey `Vary`, so it says the same again.

use crate::HttpResponse;
use crate::route::Route;
use hyper::StatusCode;
use hyper::header::{CACHE_CONTROL, HeaderMap, HeaderValue, VARY};

/// The request headers that carry credentials.
const CREDENTIALS: &str = "authorization, cookie";
/// The value of `Vary` with which a stored response matches no request.
const EVERYTHING: &str = "*";

/// Returns whether a route gives everyone the same response for one address. A new route does not.
fn ignores_credentials(route: Route<'_>) -> bool {
    matches!(route, Route::PublicFile(_) | Route::Home | Route::SignIn(_) | Route::Asset(_))
}

/// Completes a response's `Cache-Control` and `Vary`. A forwarded response may have them already.
pub(super) fn restrict(response: &mut HttpResponse, route: Route<'_>) {
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        return;
    }
    let is_file = matches!(route, Route::File(_) | Route::PublicFile(_) | Route::WebFile(_));
    let default = HeaderValue::from_static(if is_file { "private, no-store" } else { "no-store" });
    let headers = response.headers_mut();
    let is_unstorable = headers.entry(CACHE_CONTROL).or_insert(default).as_bytes().ends_with(b"no-store");
    if !ignores_credentials(route) {
        vary_by_credentials(headers);
    }
    // This also keeps a file from being served to a token, or at a public link, that has been revoked since. nginx
    // recognises the wildcard only on a line of its own.
    if is_unstorable && !headers.get_all(VARY).iter().any(|line| line == EVERYTHING) {
        headers.append(VARY, HeaderValue::from_static(EVERYTHING));
    }
}

/// Puts all names on one line, because nginx before 1.23 reads only the last one.
fn vary_by_credentials(headers: &mut HeaderMap) {
    let lines = headers.get_all(VARY).iter().filter_map(|line| line.to_str().ok());
    let mut others: Vec<&str> = Vec::new();
    for name in lines.flat_map(|line| line.split(", ")) {
        if name != EVERYTHING && !CREDENTIALS.split(", ").any(|own| own == name) && !others.contains(&name) {
            others.push(name);
        }
    }
    let value = if others.is_empty() {
        HeaderValue::from_static(CREDENTIALS)
    } else {
        HeaderValue::try_from(format!("{CREDENTIALS}, {}", others.join(", ")))
            .expect("the names were in a header")
    };
    headers.insert(VARY, value);
}
