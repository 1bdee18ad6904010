//! Reads the registration of an app, and matches links against the domains that it unfurls.

use crate::Context;
use actors_model::message_links::text_urls;
use actors_model::scopes::upgrade_app_scopes;
use actors_store::{LogId, StoreError};
use proto::v1::item_row::What;
use proto::v1::{App, Content, ItemKind};
use std::cell::Cell;
use url::{Host, SyntaxViolation, Url};

/// The id of the item in a bot's log that holds its app's settings.
pub const APP: &str = "app";

/// The id of the item in a bot's log that exists while its app is uninstalled from the workspace.
pub const UNINSTALLED: &str = "uninstalled";

/// Returns whether the app of the bot with this log is uninstalled.
pub async fn is_uninstalled(context: &Context, log: &LogId) -> Result<bool, StoreError> {
    Ok(context.store.item(log, ItemKind::App, UNINSTALLED).await?.is_some())
}

/// Reads the app settings from a bot's log, if it has any.
#[cluster::boxed]
pub async fn app_settings(context: &Context, log: &LogId) -> Result<Option<App>, StoreError> {
    let row = context.store.item(log, ItemKind::App, APP).await?;
    let Some(What::App(mut app)) = row.and_then(|row| row.what) else { return Ok(None) };
    upgrade_app_scopes(&mut app.scopes);
    Ok(Some(app))
}

/// Returns the domain in this list that matches a URL's host, including subdomains. A URL whose host is ambiguous or
/// follows user information matches none.
pub fn domain_of<'a>(url: &str, domains: &'a [String]) -> Option<&'a String> {
    let host = unambiguous_host(url)?;
    domains.iter().find(|domain| match (&host, Host::parse(domain)) {
        (Host::Domain(host), Ok(Host::Domain(domain))) => {
            host.strip_suffix(&domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
        }
        (host, domain) => domain.is_ok_and(|domain| domain == *host),
    })
}

/// Returns the links outside the code of a message that belong to these domains, each with its domain. The message's
/// blocks may show that a link is in code.
pub fn links_to<'a>(content: &Content, domains: &'a [String]) -> Vec<(String, &'a String)> {
    if domains.is_empty() {
        return Vec::new();
    }
    let urls = text_urls(content).into_iter();
    urls.filter_map(|url| domain_of(&url, domains).map(|domain| (url, domain))).collect()
}

/// Returns whether an entry of `unfurl_domains` is a host name or an IP address. No link matches any other entry.
pub fn is_host(domain: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    match Host::parse(domain) {
        Ok(Host::Domain(name)) => name.split('.').all(is_label),
        address => address.is_ok(),
    }
}

/// Returns a URL's host in canonical form, unless URL parsers could disagree about it.
fn unambiguous_host(url: &str) -> Option<Host> {
    use SyntaxViolation::{C0SpaceIgnored, EmbeddedCredentials, ExpectedDoubleSlash, TabOrNewlineIgnored};
    let is_ambiguous = Cell::new(false);
    let on_violation = |violation| {
        if matches!(
            violation,
            C0SpaceIgnored | EmbeddedCredentials | ExpectedDoubleSlash | TabOrNewlineIgnored
        ) {
            is_ambiguous.set(true);
        }
    };
    // Only some parsers read a backslash as a slash. Once escaped, it is invalid in a host and harmless in a path.
    let escaped = url.replace('\\', "%5C");
    let url = Url::options().syntax_violation_callback(Some(&on_violation)).parse(&escaped).ok()?;
    if is_ambiguous.get() {
        return None;
    }
    Host::parse(url.host_str()?).ok()
}
