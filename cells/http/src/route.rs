//! Maps request paths to routes.

use crate::web::assets;
use actors::methods;

/// The actions under `/web/` that change nothing. The balancers' files in `cells/config` match them too.
const WEB_READS: &[&str] = &[
    "account",
    "boot",
    "console/session",
    "drafts/list",
    "imported/links",
    "info",
    "invitation/check",
    "invitations/list",
    "link/check",
    "members/absent",
    "notifications/info",
    "notifications/thread",
    "people",
    "previews/list",
    "sessions/list",
    "sso/info",
    "sso/ldap/status",
    "sso/status",
    "token",
    "unread",
    "workspaces",
];

/// An endpoint of the gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route<'a> {
    /// A method of Slack's Web API.
    Api(&'a str),
    /// An incoming webhook, by workspace, bot and token.
    Webhook(&'a str),
    /// An app's response URL, by workspace, bot, interaction and secret.
    Respond(&'a str),
    /// A file upload, by the suffix of its upload URL.
    Upload(&'a str),
    /// A file download, by workspace and file.
    File(&'a str),
    /// A file download that needs only the URL and no token.
    PublicFile(&'a str),
    /// The OAuth consent page.
    Authorize,
    /// The unsubscribe link of a notification email, by workspace, user and signature.
    Unsubscribe(&'a str),
    /// An RTM socket, by ticket.
    Rtm(&'a str),
    /// An app's socket, by ticket.
    App(&'a str),
    /// A native socket.
    Connect,
    /// A page of the web client.
    Home,
    /// The page behind a sign-in link.
    SignIn(&'a str),
    /// A script, style sheet or other file of the web client.
    Asset(&'a str),
    /// A call of the web client that uses the session cookie.
    Web(&'a str),
    /// A file download that uses the session cookie.
    WebFile(&'a str),
    /// The liveness probe.
    Health,
    /// The readiness probe.
    Ready,
    /// Metrics in Prometheus text format.
    Metrics,
    /// An unknown path.
    Unknown,
}

impl<'a> Route<'a> {
    /// Parses a path. Clients join the base URL and the method in different ways, so double slashes, a trailing slash,
    /// and a missing `api` segment are all accepted.
    pub fn of(path: &'a str) -> Self {
        let trimmed = path.trim_matches('/');
        let (first, rest) = trimmed.split_once('/').unwrap_or((trimmed, ""));
        let rest = rest.trim_start_matches('/');
        match (first, rest) {
            ("", "") => Self::Home,
            ("api", method) => Self::Api(method),
            ("services", path) => Self::Webhook(path),
            ("respond", path) => Self::Respond(path),
            ("app", ticket) if !ticket.is_empty() => Self::App(ticket),
            ("upload", rest) if rest.starts_with("v1/") => Self::Upload(&rest[3..]),
            ("files-pri", rest) if !rest.is_empty() => Self::File(rest),
            ("files-pub", rest) if !rest.is_empty() => Self::PublicFile(rest),
            ("oauth", "v2/authorize") => Self::Authorize,
            ("unsubscribe", link) => Self::Unsubscribe(link),
            ("rtm", ticket) if !ticket.is_empty() => Self::Rtm(ticket),
            ("signin", ticket) if !ticket.is_empty() => Self::SignIn(ticket),
            ("signin" | "invite" | "client" | "archives", _) => Self::Home,
            ("web", rest) => rest.strip_prefix("files/").map_or(Self::Web(rest), Self::WebFile),
            ("console", "") => Self::Asset(crate::web::console::PAGE),
            ("connect", "") => Self::Connect,
            ("healthz", "") => Self::Health,
            ("readyz", "") => Self::Ready,
            ("metrics", "") => Self::Metrics,
            (name, "") if methods::find(name).is_some() => Self::Api(name),
            _ if assets::media_type(trimmed).is_some() => Self::Asset(trimmed),
            _ => Self::Unknown,
        }
    }
    /// Returns whether a call that is retried under its key takes effect once, whatever its HTTP method.
    pub fn is_safe_to_retry(self) -> bool {
        match self {
            // The paths of SCIM are among the unknown ones.
            Self::Upload(_) | Self::Authorize | Self::Unknown => false,
            Self::Web(action) => WEB_READS.contains(&action),
            Self::Api(method) => actors_api::retries::is_repeatable(method),
            _ => true,
        }
    }
    /// Returns the route's metric label, which excludes client-supplied parts.
    pub fn label(self) -> &'static str {
        match self {
            Self::Api(_) => "api",
            Self::Webhook(_) => "webhook",
            Self::Respond(_) => "respond",
            Self::Upload(_) => "upload",
            Self::File(_) => "file",
            Self::PublicFile(_) => "public_file",
            Self::Authorize => "authorize",
            Self::Unsubscribe(_) => "unsubscribe",
            Self::Rtm(_) => "rtm",
            Self::App(_) => "app",
            Self::Connect => "connect",
            Self::Home => "home",
            Self::SignIn(_) => "signin",
            Self::Asset(_) => "asset",
            Self::Web(_) => "web",
            Self::WebFile(_) => "web_file",
            Self::Health => "healthz",
            Self::Ready => "readyz",
            Self::Metrics => "metrics",
            Self::Unknown => "unknown",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tolerates_variations_in_api_paths() {
        for path in ["/api/auth.test", "/api//auth.test", "//api/auth.test", "/api/auth.test/", "/auth.test"]
        {
            assert_eq!(Route::of(path), Route::Api("auth.test"), "{path}");
        }
        assert_eq!(
            Route::of("/api/no.such"),
            Route::Api("no.such"),
            "the API itself reports an unknown method"
        );
        assert_eq!(Route::of("/no.such"), Route::Unknown);
    }

    #[test]
    fn parses_non_api_routes() {
        for (path, route) in [
            ("/", Route::Home),
            ("", Route::Home),
            ("/services/T1/B1/xoxb-1", Route::Webhook("T1/B1/xoxb-1")),
            ("/respond/T1/U1/7/ab", Route::Respond("T1/U1/7/ab")),
            ("/upload/v1/T1-F1/secret", Route::Upload("T1-F1/secret")),
            ("/upload", Route::Unknown),
            ("/files-pri/T1-F1/download/a.txt", Route::File("T1-F1/download/a.txt")),
            ("/files-pri/", Route::Unknown),
            ("/files-pub/T1-F1/secret", Route::PublicFile("T1-F1/secret")),
            ("/oauth/v2/authorize", Route::Authorize),
            ("/oauth/authorize", Route::Unknown),
            ("/rtm/abc", Route::Rtm("abc")),
            ("/app/abc", Route::App("abc")),
            ("/rtm/", Route::Unknown),
            ("/signin/abc", Route::SignIn("abc")),
            ("/archives/C1/p1", Route::Home),
            ("/app.js", Route::Asset("app.js")),
            ("/web/link/check", Route::Web("link/check")),
            ("/web/files/T1-F1/a.js", Route::WebFile("T1-F1/a.js")),
            ("/connect", Route::Connect),
            ("/connect/x", Route::Unknown),
            ("/healthz", Route::Health),
            ("/readyz", Route::Ready),
            ("/metrics", Route::Metrics),
            ("/favicon.ico", Route::Unknown),
            ("/../etc/passwd", Route::Unknown),
        ] {
            assert_eq!(Route::of(path), route, "{path}");
        }
    }
}
