//! The HTTP client for link previews. Any user can choose its URLs, so `outbound.private` does not apply to it.

pub use cells_settings::previews::Config;

use crate::http_client::{self, HyperHttpClient};
use actors_context::Context;
use std::sync::Arc;

/// Lets a node fetch previews, if they are enabled.
pub fn attach(context: &Context, config: &Config) {
    if config.enabled {
        let guard = http_client::Config { private: config.private, ..http_client::Config::default() };
        actors_api::previews::attach(context, Arc::new(HyperHttpClient::for_node(context, guard)));
    }
}
