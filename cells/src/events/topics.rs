//! The two Kafka topics: one for events, and a compacted one for how far each log has been published.

use super::Config;
use actors_channel::consumer::ConsumerError;
use cluster::host::Host;
use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::error::RDKafkaErrorCode;
use std::fmt::Display;
use std::thread;
use std::time::Duration;
use tokio::sync::watch;

/// Time for which a new topic keeps events, in ms: 7 days.
const RETENTION_MS: &str = "604800000";
/// Size of a segment of the cursor topic, in bytes. Kafka compacts only closed segments.
const CURSOR_SEGMENT_BYTES: &str = "16777216";
/// Timeout of a request.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a failed attempt to create the topics or a client.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The topics of one node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Topics {
    pub(super) host: Host,
    pub(super) config: Config,
    /// The node's name.
    pub(super) node: String,
    exist: watch::Sender<bool>,
}

impl Topics {
    /// Creates the topics in the background, unless they exist.
    pub(super) fn start(host: Host, config: Config, node: String) -> Self {
        let topics = Self { host, config, node, exist: watch::Sender::new(false) };
        let this = topics.clone();
        topics.host.spawn_critical("kafka topics", async move {
            let mut is_reported = false;
            while let Err(error) = this.create().await {
                if !std::mem::replace(&mut is_reported, true) {
                    tracing::warn!(%error, "search and notifications wait for Kafka; posts are not affected");
                }
                this.host.sleep(RETRY_INTERVAL).await;
            }
        });
        topics
    }

    pub(super) fn cursor_topic(&self) -> String {
        format!("{}-cursors", self.config.topic)
    }

    pub(super) fn error(&self, operation: &str, cause: impl Display) -> ConsumerError {
        ConsumerError(format!("cannot {operation} on Kafka at {}: {cause}", self.config.kafka))
    }

    /// Returns the settings that all clients share.
    pub(super) fn client(&self) -> ClientConfig {
        let mut client = ClientConfig::new();
        client.set("bootstrap.servers", &self.config.kafka).set("client.id", format!("waggle-{}", self.node));
        client.set("allow.auto.create.topics", "false").set("reconnect.backoff.max.ms", "1000");
        client.set("topic.metadata.refresh.interval.ms", "30000");
        client
    }

    /// Creates whichever topic is missing, with the brokers' default replication.
    pub(super) async fn create(&self) -> Result<(), ConsumerError> {
        let failed = |cause: &dyn Display| self.error("create the topics", cause);
        let admin: AdminClient<DefaultClientContext> =
            self.client().create().map_err(|error| failed(&error))?;
        let (cursor_topic, partitions) = (self.cursor_topic(), i32::from(self.config.partitions));
        let request = {
            let events = NewTopic::new(&self.config.topic, partitions, TopicReplication::Fixed(-1));
            let cursors = NewTopic::new(&cursor_topic, 1, TopicReplication::Fixed(-1));
            let topics = [
                events.set("retention.ms", RETENTION_MS),
                cursors.set("cleanup.policy", "compact").set("segment.bytes", CURSOR_SEGMENT_BYTES),
            ];
            admin.create_topics(&topics, &AdminOptions::new().request_timeout(Some(TIMEOUT))).await
        };
        // Dropping a client waits for its threads.
        self.host.blocking(move || drop(admin)).await;
        let mut errors = request.map_err(|error| failed(&error))?.into_iter().filter_map(Result::err);
        if let Some((topic, code)) = errors.find(|(_, code)| *code != RDKafkaErrorCode::TopicAlreadyExists) {
            return Err(failed(&format_args!("{topic}: {code}")));
        }
        self.exist.send_replace(true);
        Ok(())
    }

    /// Runs a reader on a thread of its own once the topics exist, and again whenever it fails. librdkafka's consumers
    /// block, also when they are closed, so they cannot run on the node's runtime.
    pub(super) fn spawn_reader(
        &self,
        read: impl Fn(&Self) -> Result<(), ConsumerError> + Clone + Send + Sync + 'static,
    ) {
        let this = self.clone();
        self.host.spawn_critical("kafka reader", async move {
            let _ = this.exist.subscribe().wait_for(|exist| *exist).await.map(drop);
            loop {
                let (topics, read) = (this.clone(), read.clone());
                let (result, ended) = tokio::sync::oneshot::channel();
                let thread = thread::Builder::new().name("waggle-kafka".into());
                // If no thread starts, the sender is dropped.
                drop(thread.spawn(move || result.send(read(&topics))));
                match ended.await.unwrap_or_else(|_| Err(this.error("read", "the reader's thread failed"))) {
                    Ok(()) => return,
                    Err(error) => tracing::warn!(%error, "a Kafka reader failed; restarting it"),
                }
                this.host.sleep(RETRY_INTERVAL).await;
            }
        });
    }
}
