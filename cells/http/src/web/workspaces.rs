//! Keeps one session for each workspace in a browser.
//!
//! The main cookie holds the latest sign-in. A sign-in to another workspace moves its content to a cookie that is named
//! after its workspace. A client that keeps only the main cookie therefore always has its latest session.

use super::cookie::{Site, WORKSPACES_MAX, wanted_workspace};
use crate::Gateway;
use crate::forwarding::routing_key::RoutingKey;
use actors_access::session_key::SessionKey;
use actors_accounts::{CookieChange, sessions};
use actors_context::Context;
use actors_slack::failure::Failure;
use hyper::header::HeaderMap;

/// Returns the key for the workspace that a request names, and never one that belongs to another workspace.
pub(super) async fn select(
    context: &Context,
    site: &Site,
    request: &HeaderMap,
) -> Result<Option<SessionKey>, Failure> {
    let (Some(key), wanted) = (site.session_key(request), wanted_workspace(request)) else { return Ok(None) };
    let is_wanted = wanted.is_empty() || workspace_of(context, &key).await?.as_deref() == Some(wanted);
    Ok(is_wanted.then_some(key))
}

async fn workspace_of(context: &Context, key: &SessionKey) -> Result<Option<String>, Failure> {
    Ok(sessions::holder(context, key).await?.map(|(workspace, _)| workspace.to_string()))
}

/// Returns the headers that apply a change. `used` is the key that the request selected, and `workspace` is that of a
/// new session.
#[cluster::boxed]
pub(super) async fn apply(
    gateway: &Gateway,
    context: &Context,
    site: &Site,
    request: &HeaderMap,
    change: CookieChange,
    (used, workspace): (Option<&SessionKey>, &str),
) -> HeaderMap {
    let mut response = HeaderMap::new();
    match change {
        CookieChange::Keep => {}
        CookieChange::Clear => {
            let cookies = site.session_cookies(request);
            if cookies.is_empty() {
                site.set_cookie(&mut response, "", None);
            }
            for (name, key) in cookies {
                if used.is_some_and(|used| used.hash() == key.hash()) {
                    site.set_cookie(&mut response, &name, None);
                }
            }
        }
        CookieChange::Set(value) => {
            site.set_cookie(&mut response, "", Some(value));

            let mut kept = 1;
            for (name, key) in site.session_cookies(request) {
                let own = match (name.as_str(), gateway.forwarder()) {
                    ("", Some(forwarder)) => forwarder.workspace_of(RoutingKey::Token(key.hash())).await,
                    ("", None) => workspace_of(context, &key).await.ok().flatten(),
                    _ => Some(name.clone()),
                };
                if let Some(own) = own.filter(|own| own != workspace && kept < WORKSPACES_MAX) {
                    kept += 1;
                    if name.is_empty() {
                        site.set_cookie(&mut response, &own, Some(key.cookie()));
                    }
                    continue;
                }

                // The browser forgets this session, so it must not stay valid.
                let ended = match gateway.forwarder() {
                    Some(forwarder) => forwarder.sign_out(&key).await,
                    None => sessions::sign_out(context, Some(&key)).await,
                };
                if let Err(failure) = ended {
                    tracing::warn!(%failure, "cannot end the session that a new sign-in replaces");
                }
                if !name.is_empty() {
                    site.set_cookie(&mut response, &name, None);
                }
            }
        }
    }
    response
}
