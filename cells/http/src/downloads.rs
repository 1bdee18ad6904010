//! Streams file downloads. Files are always served as attachments, never rendered as pages of this origin.

use crate::route::Route;
use crate::upgrade::bearer;
use crate::web::cookie::Site;
use crate::{Gateway, HttpResponse, ResponseExt, count_refusal, page};
use actors_files::download::Download;
use actors_files::photos;
use actors_slack::failure::Failure;
use futures::StreamExt;
use http_body_util::{Either, StreamBody};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Frame,
    header::{self, HeaderMap, HeaderValue},
};
use proto::code;
use std::{fmt::Write, ops::Range, sync::Arc, time::Duration};

/// Prevents a browser that renders a file from running scripts or loading resources.
const POLICY: &str = "sandbox; default-src 'none'";

/// Serves a file, or the requested range of it. Requires a token or session with access to it, or its public URL.
pub(super) async fn download<B>(gateway: &Gateway, route: Route<'_>, request: &Request<B>) -> HttpResponse {
    let Some(node) = gateway.node() else {
        return page::refusal(StatusCode::SERVICE_UNAVAILABLE, code::SERVICE_UNAVAILABLE, Some(1));
    };
    let Ok(permit) = Arc::clone(&gateway.0.transfers).try_acquire_owned() else {
        count_refusal("transfers_max");
        return page::refusal(StatusCode::SERVICE_UNAVAILABLE, code::RATELIMITED, Some(1));
    };

    let limit = Duration::from_millis(gateway.0.config.call_timeout_ms);
    let opening = async {
        match (route, bearer(request)) {
            (Route::PublicFile(address), _) => Download::open_public(&node.context, address).await,
            (Route::File(address), Some(token)) => Download::open(&node.context, token, address).await,
            (Route::WebFile(address), _) => {
                let token = session_token(gateway, request.headers(), address)?;
                Download::open(&node.context, &token, address).await
            }
            _ => Err(Failure::named(code::NOT_AUTHED)),
        }
    };
    let file = match gateway.0.host.timeout(limit, opening).await {
        Ok(Ok(file)) => file,
        Ok(Err(failure)) => return refusal(&failure),
        Err(_) => {
            count_refusal("call_timeout_ms");
            return page::refusal(StatusCode::SERVICE_UNAVAILABLE, code::SERVICE_UNAVAILABLE, Some(1));
        }
    };

    if let Some(url) = file.signed_url(gateway.0.host.now_us())
        && may_redirect(route, request.headers())
    {
        return redirect(url);
    }
    let answer = respond(route, request.method(), request.headers(), &file, permit).await;
    match route {
        Route::WebFile(_) => {
            answer.with_header("cross-origin-resource-policy", Site::of(gateway).embedding_scope())
        }
        _ => answer,
    }
}

/// Returns whether the client can follow a redirect to another origin. The web client's policy allows that only for
/// images and navigations.
fn may_redirect(route: Route<'_>, headers: &HeaderMap) -> bool {
    let has = |name: &str, value: &str| headers.get(name).is_some_and(|given| given == value);
    !matches!(route, Route::WebFile(_)) || has("sec-fetch-dest", "image") || has("sec-fetch-mode", "navigate")
}

fn redirect(url: String) -> HttpResponse {
    let mut answer = Response::new(crate::full_body("")).with_status(StatusCode::FOUND);
    set(answer.headers_mut(), header::LOCATION, url);
    answer
}

/// Sends the content of an open file.
async fn respond(
    route: Route<'_>,
    method: &Method,
    request_headers: &HeaderMap,
    file: &Download,
    permit: tokio::sync::OwnedSemaphorePermit,
) -> HttpResponse {
    let etag = file.etag();
    if lists_tag(request_headers, header::IF_MATCH, |tag| tag == etag) == Some(false) {
        return page::refusal(StatusCode::PRECONDITION_FAILED, code::PRECONDITION_FAILED, None);
    }

    let is_cached =
        lists_tag(request_headers, header::IF_NONE_MATCH, |tag| tag.trim_start_matches("W/") == etag)
            == Some(true);
    let (status, range) = match requested_range(request_headers, file.size, &etag) {
        _ if is_cached => (StatusCode::NOT_MODIFIED, 0..file.size),
        RequestedRange::All => (StatusCode::OK, 0..file.size),
        RequestedRange::Part(range) => (StatusCode::PARTIAL_CONTENT, range),
        RequestedRange::Unsatisfiable => {
            let mut answer = page::refusal(StatusCode::RANGE_NOT_SATISFIABLE, code::INVALID_RANGE, None);
            set(answer.headers_mut(), header::CONTENT_RANGE, format!("bytes */{}", file.size));
            return answer;
        }
    };

    let response_body = if method == Method::HEAD || is_cached {
        crate::full_body("")
    } else {
        match file.read(range.clone()).await {
            Ok(reading) => {
                let piece = move |piece: Result<_, _>| {
                    let _held = &permit; // hold the permit until the last chunk is sent
                    piece.map(Frame::data)
                };
                Either::Right(StreamBody::new(reading.pieces.map(piece).boxed()))
            }
            Err(failure) => return refusal(&failure),
        }
    };

    let mut answer = Response::new(response_body).with_status(status);
    let headers = answer.headers_mut();
    set(headers, header::ETAG, etag);
    if !is_cached {
        set(headers, header::CONTENT_LENGTH, (range.end - range.start).to_string());
    }
    if status == StatusCode::PARTIAL_CONTENT {
        let part = format!("bytes {}-{}/{}", range.start, range.end - 1, file.size);
        set(headers, header::CONTENT_RANGE, part);
    }
    describe(headers, file);
    allow_caching(headers, route);
    if let Some(seconds) = file.cache_seconds() {
        headers.remove(header::CACHE_CONTROL);
        set(headers, header::CACHE_CONTROL, format!("public, max-age={seconds}, immutable"));
    }
    answer
}

/// Returns an access token for the browser's session in the workspace with which a file's address starts.
fn session_token(gateway: &Gateway, headers: &HeaderMap, address: &str) -> Result<String, Failure> {
    let site = Site::of(gateway);
    if !site.is_own_fetch(headers) {
        return Err(Failure::named(code::BAD_ORIGIN));
    }
    let workspace = address.split('-').next().unwrap_or_default();
    let key = site.session_key_for(headers, workspace).ok_or_else(|| Failure::named(code::NOT_AUTHED))?;
    Ok(key.token(gateway.0.host.now_us()))
}

/// Lets a browser keep the images that the web client shows again and again while the user scrolls.
pub(super) fn allow_caching(headers: &mut HeaderMap, route: Route<'_>) {
    match route {
        Route::WebFile(_) => {}
        Route::PublicFile(address) if address.starts_with(photos::PATH_PREFIX) => {}
        _ => return,
    }
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, max-age=300"));
}

fn describe(headers: &mut HeaderMap, file: &Download) {
    set(headers, header::CONTENT_TYPE, file.mimetype.clone());
    set(headers, header::CONTENT_DISPOSITION, disposition(&file.name));
    for (name, value) in [
        (header::ACCEPT_RANGES, "bytes"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// Sets a header, omitting it if the value is invalid.
fn set(headers: &mut HeaderMap, name: header::HeaderName, value: String) {
    headers.extend(HeaderValue::try_from(value.into_bytes()).ok().map(|value| (name, value)));
}

/// Builds the `Content-Disposition` value for an attachment (RFC 6266, with the name encoded as in RFC 8187).
fn disposition(name: &str) -> String {
    let mut text = "attachment; filename*=UTF-8''".to_owned();
    for byte in name.bytes() {
        if byte.is_ascii_alphanumeric() || b"!#$&+-.^_`|~".contains(&byte) {
            text.push(char::from(byte));
        } else {
            let _ = write!(text, "%{byte:02X}"); // writing to a string cannot fail
        }
    }
    text
}

fn refusal(failure: &Failure) -> HttpResponse {
    let status = match failure.code.as_ref() {
        code::NOT_AUTHED
        | code::INVALID_AUTH
        | code::TOKEN_REVOKED
        | code::TOKEN_EXPIRED
        | code::ACCOUNT_INACTIVE => StatusCode::UNAUTHORIZED,
        code::MISSING_SCOPE | code::BAD_ORIGIN => StatusCode::FORBIDDEN,
        code::FILE_QUARANTINED | code::INVALID_SIGNATURE | code::URL_EXPIRED => StatusCode::FORBIDDEN,
        code::FILE_SCAN_PENDING => return page::refusal(StatusCode::CONFLICT, &failure.code, Some(1)),
        code::FILE_NOT_FOUND => StatusCode::NOT_FOUND,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let answer = page::refusal(status, &failure.code, None);
    if status == StatusCode::UNAUTHORIZED {
        return answer.with_header(header::WWW_AUTHENTICATE, "Bearer").closing();
    }
    answer
}

/// Returns whether a conditional header has `*` or a matching entity tag, or `None` if it is absent.
fn lists_tag(headers: &HeaderMap, name: header::HeaderName, matches: impl Fn(&str) -> bool) -> Option<bool> {
    let tags = headers.get(name)?.to_str().unwrap_or_default();
    Some(tags.split(',').map(str::trim).any(|tag| tag == "*" || matches(tag)))
}

/// The byte range that a request asks for.
#[derive(Debug, PartialEq, Eq)]
enum RequestedRange {
    All,
    Part(Range<u64>),
    /// The range lies outside the file.
    Unsatisfiable,
}

/// Parses the `Range` header (RFC 9110, 14.2). Multiple ranges get the whole file, as the RFC allows. So does an
/// `If-Range` that is not the file's entity tag.
fn requested_range(headers: &HeaderMap, size: u64, etag: &str) -> RequestedRange {
    let is_current = headers.get(header::IF_RANGE).is_none_or(|known| known == etag);
    if !is_current {
        return RequestedRange::All;
    }
    let range = headers.get(header::RANGE);
    let range = range.and_then(|range| range.to_str().ok()?.strip_prefix("bytes=")?.split_once('-'));
    let Some((first, last)) = range else { return RequestedRange::All };
    let range = match (first.trim().parse::<u64>(), last.trim().parse::<u64>()) {
        (Ok(first), Ok(last)) if first <= last => first..size.min(last.saturating_add(1)),
        (Ok(first), Err(_)) if last.trim().is_empty() => first..size,
        (Err(_), Ok(count)) if first.trim().is_empty() => size.saturating_sub(count)..size,
        _ => return RequestedRange::All,
    };
    if range.start < range.end { RequestedRange::Part(range) } else { RequestedRange::Unsatisfiable }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_ranges_and_ignores_invalid_ones() {
        let of = |range: &'static str| {
            requested_range(
                &HeaderMap::from_iter([(header::RANGE, HeaderValue::from_static(range))]),
                100,
                "",
            )
        };
        assert_eq!(requested_range(&HeaderMap::new(), 100, ""), RequestedRange::All);
        for (range, part) in
            [("bytes=0-0", 0..1), ("bytes=10-", 10..100), ("bytes=90-200", 90..100), ("bytes=-7", 93..100)]
        {
            assert_eq!(of(range), RequestedRange::Part(part), "{range}");
        }
        for nothing in ["bytes=100-", "bytes=100-200", "bytes=-0"] {
            assert_eq!(of(nothing), RequestedRange::Unsatisfiable, "{nothing}");
        }
        for all in ["bytes=5-4", "bytes=0-1,3-4", "bytes=-", "items=0-1", "bytes=x-y"] {
            assert_eq!(of(all), RequestedRange::All, "{all}");
        }
    }

    #[test]
    fn a_name_is_safe_in_a_header() {
        assert_eq!(disposition("a \"b\"\u{fc}.txt"), "attachment; filename*=UTF-8''a%20%22b%22%C3%BC.txt");
    }
}
