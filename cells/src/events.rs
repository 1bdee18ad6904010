//! The `[events]` settings, and the connection of a node's log consumers to Kafka.

mod cursors;
mod group;
mod publisher;
mod topics;

use actors::node::Node;
use actors_channel::consumer::broker;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Maximum length of `events.topic`. Kafka allows 249 characters, and other names are derived from this one.
const TOPIC_CHARS_MAX: usize = 100;
/// Maximum value of `events.partitions`.
const PARTITIONS_MAX: u16 = 4096;

/// Event stream settings. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Kafka brokers, as `host:port` separated by commas. If set, conversations' events are published to Kafka,
    /// and search and notifications read them from there. All nodes must have the same setting.
    pub kafka: String,
    /// Name of the topic. Each installation needs its own.
    pub topic: String,
    /// Number of partitions with which a missing topic is created. It limits how many nodes share the work.
    pub partitions: u16,
}

impl Default for Config {
    fn default() -> Self {
        Self { kafka: String::new(), topic: "waggle-events".to_owned(), partitions: 16 }
    }
}

impl Config {
    fn validate(&self) -> Result<(), String> {
        let has_port = |broker: &str| {
            let parts = broker.trim().rsplit_once(':');
            parts.is_some_and(|(host, port)| {
                !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok()
            })
        };
        if let Some(broker) = self.kafka.split(',').find(|broker| !has_port(broker)) {
            return Err(format!("events.kafka must list brokers as host:port, but contains {broker:?}"));
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if !(1..=TOPIC_CHARS_MAX).contains(&self.topic.len()) || !self.topic.bytes().all(is_allowed) {
            return Err(format!(
                "events.topic must have 1 to {TOPIC_CHARS_MAX} letters, digits, '.', '_' or '-'"
            ));
        }
        if !(1..=PARTITIONS_MAX).contains(&self.partitions) {
            return Err(format!("events.partitions must be from 1 to {PARTITIONS_MAX}"));
        }
        Ok(())
    }
}

/// Connects the node's consumers to Kafka, if it is configured. It does not wait for the brokers. The error names an
/// invalid setting.
pub(crate) fn start(node: &Node, config: &Config) -> Result<(), String> {
    if config.kafka.is_empty() {
        return Ok(());
    }
    config.validate()?;
    let context = &node.context;
    let topics = topics::Topics::start(context.host.clone(), config.clone(), node.me.id.to_string());
    let publisher = Arc::new(publisher::Publisher::start(topics.clone()));
    broker::connect(&context.router, context.store.clone(), publisher, Arc::new(topics));
    Ok(())
}
