//! The Kafka client, on librdkafka.

mod context;
mod cursors;
mod group;
mod progress;
mod publisher;
mod security;
mod topics;

use crate::Config;
use actors::node::Node;
use actors_channel::consumer::broker;
use std::sync::Arc;

pub(super) fn connect(node: &Node, config: &Config) -> Result<(), String> {
    let (context, security) = (&node.context, security::settings(config)?);
    let topics =
        topics::Topics::start(context.host.clone(), config.clone(), security, node.me.id.to_string());
    let publisher = Arc::new(publisher::Publisher::start(topics.clone()));
    broker::connect(&context.router, context.store.clone(), publisher, Arc::new(topics));
    Ok(())
}
