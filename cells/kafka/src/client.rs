//! The Kafka client, on librdkafka.

mod context;
mod cursors;
mod group;
mod positions;
mod progress;
mod publisher;
mod security;
mod topics;

use crate::Config;
use actors::node::Node;
use actors_channel::consumer::broker;
use actors_channel::consumer::stored::StoredCursors;
use actors_store::rollback::Rollback;
use std::sync::Arc;

pub(super) fn connect(node: &Node, config: &Config) -> Result<(), String> {
    let context = &node.context;
    let security = security::settings(config)?;
    let history = context.router.extensions().get().map(|rollback: Rollback| rollback.tag.to_string());
    let topics = topics::Topics::start(
        context.host.clone(),
        config.clone(),
        security,
        node.me.id.to_string(),
        history,
    );
    let name = format!("kafka/{}", config.topic);
    let stored = StoredCursors::new(context.router.clone(), context.store.clone(), &name);
    let publisher = Arc::new(publisher::Publisher::start(topics.clone(), stored));
    broker::connect(&context.router, context.store.clone(), publisher, Arc::new(topics));
    Ok(())
}
