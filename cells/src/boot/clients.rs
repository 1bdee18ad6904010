//! Opens the address for clients. It reports "not ready" until the node has started.

use super::BootError;
use super::scrape::Scrape;
use cells_config::{Config, OWN_URL};
use cells_http::{Gateway, listener, tls::Tls};
use cells_telemetry::{Telemetry, ready};
use cluster::host::Host;
use std::sync::Arc;

/// Starts to listen, and fills in the URLs that default to that address. Also returns the node's own URL.
pub(super) async fn listen(
    host: &Host,
    config: &mut Config,
    telemetry: &Telemetry,
) -> Result<(Gateway, String, Arc<Scrape>), BootError> {
    let address = config.gateway.listen.clone();
    let failed = |error| BootError::Listen(address.clone(), error);
    let tls = Tls::start(host, &config.gateway)?;
    let listener = listener::bind(&address).await.map_err(failed)?;
    let url = ready::url(listener.local_addr().map_err(failed)?);
    let own_url = if tls.is_some() { url.replacen("http", "https", 1) } else { url };
    resolve_urls(&mut config.actors, &own_url);
    let scrape = Scrape::start(host, config, telemetry).await?;
    let gateway = Gateway::new(host.clone(), config.gateway.clone(), scrape.renderer());
    host.spawn_critical("listener", gateway.clone().with_tls(tls).listen(listener));
    Ok((gateway, own_url, scrape))
}

fn resolve_urls(actors: &mut actors_channel::config::Config, own_url: &str) {
    if actors.public_url.is_empty() {
        own_url.clone_into(&mut actors.public_url);
    }
    if actors.gateway_url == OWN_URL {
        actors.gateway_url = ready::reachable(own_url, &actors.public_url).to_owned();
    }
}
