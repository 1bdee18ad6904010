//! Finds the part of a request that identifies its workspace. It only selects a region, which then authenticates.

use super::Forwarder;
use crate::route::Route;
use crate::web::cookie::{Site, wanted_workspace};
use crate::{multipart, scim, upgrade};
use actors_access::auth;
use actors_api::args;
use bytes::Bytes;
use cluster::node::NodeId;
use hyper::{header, http::request::Parts};
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};

/// A longer text is no workspace's name, and is neither cached nor sent to other regions.
const NAME_BYTES_MAX: usize = 512;

/// A value by which a region recognises one of its workspaces.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RoutingKey {
    /// A workspace's id.
    Workspace(String),
    /// The hash of a token or a browser session.
    Token(String),
    /// A workspace's name, domain or id, as a person has typed it.
    Name(String),
    /// The node that has issued a ticket.
    Issuer(NodeId),
    /// The only workspace of all regions.
    Only,
}

impl RoutingKey {
    /// Takes the first workspace id in a path, a code or a SCIM token.
    fn of_id_in(text: &str) -> Option<Self> {
        let id = text.split(['/', '-', '.']).find(|part| WorkspaceId::parse(part).is_ok())?;
        Some(Self::Workspace(id.to_owned()))
    }

    fn of_ticket(ticket: &str) -> Option<Self> {
        NodeId::parse(ticket.split_once('.')?.1).ok().map(Self::Issuer)
    }
}

/// Returns false for the paths that every region serves itself.
pub(super) fn may_have_key(path: &str) -> bool {
    match Route::of(path) {
        Route::Home
        | Route::SignIn(_)
        | Route::Asset(_)
        | Route::Health
        | Route::Ready
        | Route::Metrics
        | Route::Unknown => scim::path(path).is_some(),
        Route::Web(action) => action != "workspaces" && !action.starts_with("console/"),
        _ => true,
    }
}

/// Returns an argument from the query or from the start of the body.
async fn argument(head: &Parts, body: &Bytes, name: &str) -> Option<String> {
    let kind = head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    if let Some(boundary) = kind.and_then(|kind| multer::parse_boundary(kind).ok()) {
        let mut parts = multipart::open(futures::stream::iter([Ok(body.clone())]), boundary);
        while let Ok(Some(part)) = parts.next_field().await {
            if part.name() == Some(name) {
                return part.text().await.ok();
            }
        }
    }
    args::text(&args::parse(kind, head.uri.query(), body, &[]).ok()?, name)
}

impl Forwarder<'_> {
    pub(super) fn token_key(self, token: &str) -> Option<RoutingKey> {
        auth::hash_of(self.context, token).ok().map(RoutingKey::Token)
    }

    /// Returns `None` if any region would give the same response.
    pub(super) async fn routing_key(self, head: &Parts, body: &Bytes) -> Option<RoutingKey> {
        let bearer = upgrade::bearer_in(&head.headers);
        match Route::of(head.uri.path()) {
            Route::Api("oauth.v2.access") => RoutingKey::of_id_in(&argument(head, body, "code").await?),
            Route::Api(_) if bearer.is_some() => self.token_key(bearer?),
            Route::Api(_) => self.token_key(&argument(head, body, "token").await?),
            Route::Webhook(path)
            | Route::Respond(path)
            | Route::Upload(path)
            | Route::Unsubscribe(path)
            | Route::File(path)
            | Route::PublicFile(path)
            | Route::WebFile(path) => RoutingKey::of_id_in(path),
            Route::Authorize => RoutingKey::of_id_in(&argument(head, body, "client_id").await?),
            Route::Rtm(ticket) | Route::App(ticket) => RoutingKey::of_ticket(ticket),
            Route::Connect => match argument(head, body, "ticket").await {
                Some(ticket) => RoutingKey::of_ticket(&ticket),
                None => self.token_key(bearer?),
            },
            Route::Web(action) => self.browser_key(action, head, body).await,
            // Of the other paths, only those of SCIM get here.
            Route::Home
            | Route::SignIn(_)
            | Route::Asset(_)
            | Route::Health
            | Route::Ready
            | Route::Metrics
            | Route::Unknown => RoutingKey::of_id_in(bearer?),
        }
    }

    async fn browser_key(self, action: &str, head: &Parts, body: &Bytes) -> Option<RoutingKey> {
        let by_cookie = || {
            let session = Site::of(self.gateway).session_key(&head.headers)?;
            Some(
                RoutingKey::of_id_in(wanted_workspace(&head.headers))
                    .unwrap_or(RoutingKey::Token(session.hash())),
            )
        };
        match action.split_once('/').unwrap_or((action, "")) {
            ("info" | "signin", "") | ("password", "reset") | ("sso", "info" | "start" | "finish") => {
                match argument(head, body, "workspace").await.unwrap_or_default().trim() {
                    "" => Some(RoutingKey::Only),
                    name => (name.len() <= NAME_BYTES_MAX).then(|| RoutingKey::Name(name.to_owned())),
                }
            }
            ("link" | "invitation", _) => RoutingKey::of_id_in(&argument(head, body, "code").await?),
            ("challenge", _) => match argument(head, body, "challenge").await {
                Some(challenge) => RoutingKey::of_id_in(&challenge),
                None => by_cookie(),
            },
            _ => by_cookie(),
        }
    }
}
