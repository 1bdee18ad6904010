//! Keeps a node on a rehearsed restore away from everything that the real installation uses, even if it has that
//! installation's settings.

use super::BootError;
use super::database::{StoreFacts, shown_url};
use actors_context::http_client::{
    DeliveryError, DownloadHeaders, OutboundHttpClient, RemoteFile, WebhookRequest, WebhookResponse,
};
use actors_sso::ldap::client::{Client, ClientError, Connection, Server};
use cells_config::Config;
use cells_machine::data_directory::{DirectoryError, STORE_FILE};
use cells_machine::rehearsal_marker::RehearsalMarker;
use futures::future::{BoxFuture, ready};
use std::io;
use std::path::Path;

const REFUSAL: &str = "this server is a rehearsal of a restore, and contacts no other";

/// Fails if the data directory holds a rehearsal, and the settings lead to another store.
pub(super) fn check_store(config: &Config, data: &Path) -> Result<(), BootError> {
    let Some(marker) = RehearsalMarker::find(data) else { return Ok(()) };
    let database = config.database().map_or_default(|database| shown_url(&database));
    let leaves_own_store = data.join(STORE_FILE).exists() && !config.node.has_role("store");
    if database == marker.database && !leaves_own_store {
        return Ok(());
    }

    let remedy = match marker.database.as_str() {
        "" => "Start it without a database's URL, and with the role store".to_owned(),
        url => format!("Pass --store {url}"),
    };
    let why =
        format!("it holds a rehearsal, but the settings name another store, which was not opened. {remedy}");
    Err(DirectoryError::Unusable(data.to_owned(), io::Error::other(why)).into())
}

/// Turns off each setting that reaches outside, if the store is a rehearsal. Returns whether it is.
pub(super) fn isolate(config: &mut Config, facts: Option<StoreFacts>, data: &Path) -> bool {
    if !facts.and_then(|facts| facts.rollback).is_some_and(|rollback| rollback.is_rehearsal) {
        return false;
    }

    config.notifications.smtp_url.clear();
    config.notifications.push = false;
    config.previews.enabled = false;
    config.traces.endpoint.clear();
    config.events.kafka.clear();
    config.search.url.clear();
    config.bus.url.clear();
    config.replication = Default::default();
    config.actors.region_urls.clear();

    let directory = RehearsalMarker::find(data).map_or_else(|| data.to_owned(), |marker| marker.directory);
    config.files.folder = directory.join("files");
    config.files.store.clear();
    config.files.cdn_url.clear();
    true
}

/// Takes the place of the clients whose targets are in the store: apps, identity providers and directories.
pub(super) struct Offline;

impl OutboundHttpClient for Offline {
    fn post(&self, _: WebhookRequest) -> BoxFuture<'static, Result<WebhookResponse, DeliveryError>> {
        Box::pin(ready(Err(DeliveryError::Unreached(REFUSAL.to_owned()))))
    }

    fn download(&self, _: &str, _: DownloadHeaders) -> BoxFuture<'static, Result<RemoteFile, DeliveryError>> {
        Box::pin(ready(Err(DeliveryError::Unreached(REFUSAL.to_owned()))))
    }
}

impl Client for Offline {
    fn connect<'a>(&'a self, _: Server<'a>) -> BoxFuture<'a, Result<Box<dyn Connection>, ClientError>> {
        Box::pin(ready(Err(ClientError::Failed(REFUSAL.to_owned()))))
    }
}
