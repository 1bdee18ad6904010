//! Serves the web client's files from the bundle in the binary, compressed and with validators for caches.

use super::cookie::Site;
use crate::{Gateway, HttpResponse, ResponseExt, page};
use bytes::Bytes;
use cluster::host::Host;
use flate2::{Compression, write::GzEncoder};
use hyper::{
    StatusCode,
    header::{self, HeaderMap, HeaderValue},
};
use proto::code;
use sha2::{Digest, Sha256};
use std::{io::Write, path::Path, sync::Arc};
use tokio::sync::OnceCell;

/// The names and contents of the files in `cells/web/dist`.
static BUNDLE: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/bundle.rs"));
/// The page that answers all of the client's routes.
pub(crate) const INDEX: &str = "index.html";
/// A debug build reads the files from the folder in this environment variable, at each request.
const FOLDER_VARIABLE: &str = "WAGGLE_WEB_DIR";
/// Number of bytes of a file's SHA-256 in its entity tag.
const ETAG_BYTES: usize = 12;

const MEDIA_TYPES: [(&str, &str); 10] = [
    ("css", "text/css; charset=utf-8"),
    ("html", "text/html; charset=utf-8"),
    ("js", "text/javascript; charset=utf-8"),
    ("json", "application/json"),
    ("map", "application/json"),
    ("png", "image/png"),
    ("svg", "image/svg+xml"),
    ("txt", "text/plain; charset=utf-8"),
    ("webmanifest", "application/manifest+json"),
    ("woff2", "font/woff2"),
];

/// Builds the Content-Security-Policy. Images may come from anywhere, because apps post their URLs. Sockets may go
/// anywhere, because a draining node can name a gateway that did not exist when the page was loaded.
fn policy(site: &Site) -> HeaderValue {
    let (images, sockets) = if site.is_secure { ("https:", "wss:") } else { ("https: http:", "ws: wss:") };
    let own = site.region_origins.iter().fold("'self'".to_owned(), |sources, origin| sources + " " + origin);
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data: blob: {images}; \
         media-src {own} blob:; font-src 'self'; connect-src {own} {sockets}; manifest-src 'self'; \
         worker-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    );
    HeaderValue::try_from(policy.into_bytes()).expect("origins have no control characters")
}

/// Returns the media type of a path that may name a file of the bundle. Such a path cannot leave its folder.
pub(crate) fn media_type(name: &str) -> Option<&'static str> {
    let is_plain = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    };
    if !name.split('/').all(is_plain) {
        return None;
    }
    let (_, extension) = name.rsplit_once('.')?;
    MEDIA_TYPES.iter().find(|(known, _)| *known == extension).map(|(_, kind)| *kind)
}

/// A file that is ready to be sent.
struct Asset {
    plain: Bytes,
    gzip: Bytes,
    /// A weak tag, because both encodings share it.
    etag: String,
}

impl Asset {
    fn new(plain: Bytes) -> Option<Arc<Self>> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(&plain).ok()?;
        let etag = format!("W/\"{}\"", hex::encode(&Sha256::digest(&plain)[..ETAG_BYTES]));
        Some(Arc::new(Self { plain, gzip: encoder.finish().ok()?.into(), etag }))
    }
}

/// The files of the bundle, in its order. Each is compressed at its first request.
pub(crate) struct Assets(Vec<OnceCell<Arc<Asset>>>);

impl Default for Assets {
    fn default() -> Self {
        Self(BUNDLE.iter().map(|_| OnceCell::new()).collect())
    }
}

impl Assets {
    async fn find(&self, host: &Host, name: &str) -> Option<Arc<Asset>> {
        if let Some(folder) = cfg!(debug_assertions).then(|| std::env::var_os(FOLDER_VARIABLE)).flatten() {
            let file = Path::new(&folder).join(name);
            return host.blocking(move || Asset::new(std::fs::read(file).ok()?.into())).await?;
        }
        let at = BUNDLE.iter().position(|(known, _)| *known == name)?;
        let plain = Bytes::from_static(BUNDLE[at].1);
        let compress = || async move { host.blocking(move || Asset::new(plain)).await.flatten().ok_or(()) };
        self.0[at].get_or_try_init(compress).await.ok().cloned()
    }
}

/// Serves one file. Browsers revalidate it at each use, so an upgrade takes effect at the next reload.
pub(crate) async fn serve(gateway: &Gateway, name: &str, request: &HeaderMap) -> HttpResponse {
    let not_found = || page::refusal(StatusCode::NOT_FOUND, code::NOT_FOUND, None);
    let Some(kind) = media_type(name) else { return not_found() };
    let Some(asset) = gateway.0.assets.find(&gateway.0.host, name).await else { return not_found() };
    let is_known = |tag: &str| tag == "*" || tag.trim_start_matches("W/") == &asset.etag[2..];
    let mut answer = if list(request, header::IF_NONE_MATCH).any(is_known) {
        page::answer(StatusCode::NOT_MODIFIED, kind, "")
    } else if list(request, header::ACCEPT_ENCODING).any(allows_gzip) {
        page::answer(StatusCode::OK, kind, asset.gzip.clone()).with_header(header::CONTENT_ENCODING, "gzip")
    } else {
        page::answer(StatusCode::OK, kind, asset.plain.clone())
    };
    let headers = answer.headers_mut();
    headers.extend(HeaderValue::try_from(&asset.etag).ok().map(|etag| (header::ETAG, etag)));
    headers.insert(header::CONTENT_SECURITY_POLICY, policy(&Site::of(gateway)));
    answer
        .with_header(header::CACHE_CONTROL, "no-cache")
        .with_header(header::VARY, "accept-encoding")
        // The address of a page may contain a sign-in link's secret.
        .with_header(header::REFERRER_POLICY, "same-origin")
}

/// Returns the elements of a header that holds a comma-separated list.
fn list(headers: &HeaderMap, name: header::HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

/// Returns whether an element of `Accept-Encoding` names gzip with a weight above 0 (RFC 9110, 12.5.3).
fn allows_gzip(element: &str) -> bool {
    let (coding, weight) = element.split_once(';').unwrap_or((element, ""));
    let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
    coding.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|weight| weight > 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_of_the_bundle_can_be_served() {
        assert!(BUNDLE.iter().any(|(name, _)| *name == INDEX));
        for (name, _) in BUNDLE {
            assert!(media_type(name).is_some(), "{name} has an unknown extension or an unusual character");
        }
    }

    #[test]
    fn a_name_cannot_leave_the_folder() {
        for name in
            ["../app.js", "a/../../app.js", "/app.js", "a//b.js", ".hidden.js", "%2e%2e/a.js", "a\\b.js"]
        {
            assert_eq!(media_type(name), None, "{name}");
        }
    }
}
