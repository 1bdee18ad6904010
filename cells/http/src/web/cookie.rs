//! The session cookie, and the origin checks for the requests that use it.

use crate::Gateway;
use actors_access::session_key::SessionKey;
use actors_accounts::sessions::SESSION_TTL;
use cookie::{Cookie, SameSite, time::Duration};
use hyper::header::{self, HeaderMap, HeaderValue};
use url::Url;

const NAME: &str = "waggle_session";
/// Browsers accept a cookie with this prefix only over https and from the host itself, not from a sibling domain.
const SECURE_NAME: &str = "__Host-waggle_session";
/// The names with `gateway.cookie_domain`, which an earlier cookie of one host cannot hide.
const SHARED_NAME: &str = "waggle_shared_session";
const SECURE_SHARED_NAME: &str = "__Secure-waggle_shared_session";
/// Maximum number of workspaces to which a browser is signed in. A further sign-in ends one of the other sessions.
pub(super) const WORKSPACES_MAX: usize = 20;

/// Returns the id of the workspace that a request's tab shows, or an empty string.
pub(crate) fn wanted_workspace(headers: &HeaderMap) -> &str {
    headers.get("waggle-workspace").and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns a request's cookies. Another program on the same host may have set one that is not ASCII.
pub(super) fn cookies(headers: &HeaderMap) -> impl Iterator<Item = Cookie<'_>> {
    let lines = headers.get_all(header::COOKIE).iter().map(|line| String::from_utf8_lossy(line.as_bytes()));
    lines.flat_map(Cookie::split_parse).flatten()
}

/// The address under which browsers know this server.
pub(crate) struct Site {
    /// The origin of `actors.public_url`.
    public_origin: Option<String>,
    /// Whether browsers connect by https, to this node or to a load balancer.
    pub(crate) is_secure: bool,
    /// The origins of `actors.region_urls`.
    pub(super) region_origins: Vec<String>,
    /// The value of `gateway.cookie_domain`.
    cookie_domain: String,
}

impl Site {
    pub(crate) fn of(gateway: &Gateway) -> Self {
        let public_url = gateway.node().map_or("", |node| &node.context.config.public_url);
        let regions = gateway.node().into_iter().flat_map(|node| &node.context.config.region_urls);
        Self {
            region_origins: regions
                .filter_map(|url| Some(Url::parse(url).ok()?.origin().ascii_serialization()))
                .collect(),
            cookie_domain: gateway.0.config.cookie_domain.clone(),
            ..Self::new(public_url, gateway.0.tls.get().is_some())
        }
    }

    fn new(public_url: &str, has_tls: bool) -> Self {
        let url = Url::parse(public_url).ok().filter(|url| url.origin().is_tuple());
        let is_secure = has_tls || url.as_ref().is_some_and(|url| url.scheme() == "https");
        let public_origin = url.map(|url| url.origin().ascii_serialization());
        Self { public_origin, is_secure, region_origins: Vec::new(), cookie_domain: String::new() }
    }

    /// Returns a request's `Origin`, if the pages of that origin may use their session in every storing region.
    pub(crate) fn listed_origin<'a>(&self, headers: &'a HeaderMap) -> Option<&'a HeaderValue> {
        if self.region_origins.is_empty() {
            return None;
        }
        let origin = headers.get(header::ORIGIN)?;
        self.region_origins.iter().chain(&self.public_origin).any(|listed| origin == listed).then_some(origin)
    }

    /// Returns the origins of the storing regions to which the browser of a request also sends its session cookie.
    pub(super) fn regions_with_session(&self, headers: &HeaderMap) -> Vec<String> {
        let host = |origin: &str| Url::parse(origin).ok()?.host_str().map(str::to_owned);
        let Some(page) = self.listed_origin(headers).and_then(|origin| origin.to_str().ok()) else {
            return Vec::new();
        };
        let gets_cookie = |origin: &&String| !self.cookie_domain.is_empty() || host(origin) == host(page);
        self.region_origins.iter().filter(gets_cookie).cloned().collect()
    }

    /// Like [`Self::is_own_origin`], but also true for a page that another storing region has served.
    pub(crate) fn is_own_page(&self, headers: &HeaderMap) -> bool {
        self.is_own_origin(headers) || self.listed_origin(headers).is_some()
    }

    /// Returns which pages may embed a session's files. A request for an image does not name the region of its page.
    pub(crate) fn embedding_scope(&self) -> &'static str {
        if self.region_origins.is_empty() { "same-origin" } else { "same-site" }
    }

    /// Returns whether a request's `Origin` is the public URL's, or the host to which the browser sent the request.
    pub(crate) fn is_own_origin(&self, headers: &HeaderMap) -> bool {
        let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        let Some(origin) = text(header::ORIGIN) else { return false };
        let plain = if self.is_secure { None } else { origin.strip_prefix("http://") };
        let host = origin.strip_prefix("https://").or(plain);
        self.public_origin.as_deref() == Some(origin) || (host.is_some() && host == text(header::HOST))
    }

    /// Returns whether a GET request comes from one of this site's pages or from the address bar. Browsers send no
    /// `Origin` for an image or a link, but they send `Sec-Fetch-Site`, except over plain http to another machine.
    pub(crate) fn is_own_fetch(&self, headers: &HeaderMap) -> bool {
        let site = headers.get("sec-fetch-site");
        let is_own_site =
            site.is_none_or(|site| site == "same-origin" || site == "none" || site == self.embedding_scope());
        is_own_site && (!headers.contains_key(header::ORIGIN) || self.is_own_page(headers))
    }

    fn cookie_name(&self) -> &'static str {
        match (self.cookie_domain.is_empty(), self.is_secure) {
            (true, false) => NAME,
            (true, true) => SECURE_NAME,
            (false, false) => SHARED_NAME,
            (false, true) => SECURE_SHARED_NAME,
        }
    }

    /// Like [`Self::session_key_for`], for the workspace in the request's `Waggle-Workspace` header.
    pub(crate) fn session_key(&self, headers: &HeaderMap) -> Option<SessionKey> {
        self.session_key_for(headers, wanted_workspace(headers))
    }

    /// Returns the key in a workspace's cookie, or else the latest one, which may belong to any workspace.
    pub(crate) fn session_key_for(&self, headers: &HeaderMap, workspace: &str) -> Option<SessionKey> {
        self.session_cookies(headers)
            .into_iter()
            .min_by_key(|(name, _)| name != workspace)
            .map(|(_, key)| key)
    }

    /// Returns the keys of all of a browser's sessions, the latest first.
    pub(crate) fn session_keys(&self, headers: &HeaderMap) -> Vec<SessionKey> {
        self.session_cookies(headers).into_iter().map(|(_, key)| key).collect()
    }

    /// Returns each key with the workspace in its cookie's name. The main cookie has none, and comes first.
    pub(super) fn session_cookies(&self, headers: &HeaderMap) -> Vec<(String, SessionKey)> {
        let read = |cookie: Cookie<'_>| {
            let workspace = match cookie.name().strip_prefix(self.cookie_name())? {
                "" => String::new(),
                suffix => proto::id::WorkspaceId::parse(suffix.strip_prefix('_')?).ok()?.to_string(),
            };
            Some((workspace, SessionKey::from_cookie(cookie.value())?))
        };
        let mut cookies: Vec<_> = cookies(headers).filter_map(read).take(WORKSPACES_MAX).collect();
        cookies.sort_by_key(|(workspace, _)| !workspace.is_empty());
        cookies
    }

    /// Sets a workspace's cookie or the main one, or removes it if there is no value. It is `Lax` and not `Strict`,
    /// because an app's site sends the user to the consent page.
    pub(super) fn set_cookie(&self, headers: &mut HeaderMap, workspace: &str, value: Option<String>) {
        let name = [self.cookie_name(), if workspace.is_empty() { "" } else { "_" }, workspace].concat();
        let seconds = if value.is_some() { SESSION_TTL.as_secs() as i64 } else { 0 };
        let cookie = Cookie::build((name, value.unwrap_or_default()))
            .path("/")
            .http_only(true)
            .same_site(SameSite::Lax)
            .secure(self.is_secure)
            .max_age(Duration::seconds(seconds));
        let cookie = if self.cookie_domain.is_empty() { cookie } else { cookie.domain(&self.cookie_domain) };
        let value = HeaderValue::try_from(cookie.to_string()).expect("the cookie's value is base64");
        headers.append(header::SET_COOKIE, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PUBLIC: &str = "https://chat.example";
    const REGIONS: [&str; 2] = ["https://chat.example:8443", "https://b.chat.example"];

    fn site(domain: &str) -> Site {
        Site {
            region_origins: REGIONS.map(String::from).into(),
            cookie_domain: domain.into(),
            ..Site::new(PUBLIC, false)
        }
    }

    fn from(origin: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(header::ORIGIN, HeaderValue::from_static(origin))])
    }

    #[test]
    fn a_page_learns_only_the_regions_that_get_its_cookie() {
        assert_eq!(site("").regions_with_session(&from(PUBLIC)), REGIONS[..1]);
        assert_eq!(site("chat.example").regions_with_session(&from(PUBLIC)), REGIONS);
        let mut set = HeaderMap::new();
        site("chat.example").set_cookie(&mut set, "", None);
        let set = set[header::SET_COOKIE].to_str().expect("ASCII");
        assert!(set.starts_with("__Secure-") && set.contains("Domain=chat.example"), "{set}");
    }

    #[test]
    fn only_listed_origins_may_use_the_session() {
        let site = site("chat.example");
        assert!(site.is_own_page(&from(REGIONS[1])) && !site.is_own_origin(&from(REGIONS[1])));
        for other in ["https://c.chat.example", "http://b.chat.example", "null"].map(from) {
            assert!(!site.is_own_page(&other) && !site.is_own_fetch(&other), "{other:?}");
            assert!(site.regions_with_session(&other).is_empty());
        }
        assert_eq!(Site::new(PUBLIC, false).listed_origin(&from(PUBLIC)), None);
    }
}
