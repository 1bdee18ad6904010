//! The two Kafka topics: one for events, and a compacted one for how far each log has been published.

use super::Config;
use super::context::Context;
use actors_channel::consumer::ConsumerError;
use actors_channel::consumer::broker::ReaderStatus;
use actors_channel::consumer::changes::log_name;
use actors_store::LogId;
use cluster::host::Host;
use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;
use tokio::sync::watch;

/// The header of the records that were published after a rollback. Its value is [`Topics::history`].
pub(super) const HISTORY_HEADER: &str = "waggle-history";
/// Time for which a new topic keeps events, in ms: 7 days.
const RETENTION_MS: &str = "604800000";
/// Size of a segment of the cursor topic, in bytes. Kafka compacts only closed segments.
const CURSOR_SEGMENT_BYTES: &str = "16777216";
/// Timeout of a request.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which a new client checks whether the brokers have refused its connection.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed attempt to create the topics or a client.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The topics of one node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Topics {
    pub(super) host: Host,
    pub(super) config: Config,
    /// The node's name.
    pub(super) node: String,
    /// The tag of the store's last rollback. The topics may hold events that the store has lost before it.
    pub(super) history: Option<String>,
    /// The status of the node's member of each purpose's group.
    pub(super) readers: watch::Sender<BTreeMap<&'static str, ReaderStatus>>,
    /// The settings for TLS and SASL, with the password.
    security: ClientConfig,
    /// The result of the first successful attempt to find or create the topics, or else of the latest one.
    creation: watch::Sender<Option<Result<(), ConsumerError>>>,
}

impl Topics {
    /// Creates the topics in the background, unless they exist.
    pub(super) fn start(
        host: Host,
        config: Config,
        security: ClientConfig,
        node: String,
        history: Option<String>,
    ) -> Self {
        let topics = Self {
            host,
            config,
            node,
            history,
            readers: Default::default(),
            security,
            creation: Default::default(),
        };

        let this = topics.clone();
        topics.host.spawn_critical("kafka topics", async move {
            while let Err(error) = this.create().await {
                if this.creation.send_replace(Some(Err(error.clone()))).is_none() {
                    tracing::warn!(%error, "search and notifications wait for Kafka; posts are not affected");
                }
                this.host.sleep(RETRY_INTERVAL).await;
            }
            this.creation.send_replace(Some(Ok(())));
        });
        topics
    }

    /// Returns the reason why the readers have not started, if it is known.
    pub(super) fn creation_error(&self) -> Option<ConsumerError> {
        self.creation.borrow().clone()?.err()
    }

    /// Returns the key of a log's cursor. After a rollback, the store's cursors replace those of the lost history.
    pub(super) fn cursor_key(&self, log: &LogId) -> String {
        let name = log_name(log);
        match &self.history {
            Some(history) => format!("{name}@{history}"),
            None => name,
        }
    }

    pub(super) fn cursor_topic(&self) -> String {
        format!("{}-cursors", self.config.topic)
    }

    pub(super) fn error(&self, operation: &str, cause: impl Display) -> ConsumerError {
        ConsumerError(format!("cannot {operation} on Kafka at {}: {cause}", self.config.kafka))
    }

    /// Returns the settings that all clients share.
    pub(super) fn client(&self) -> ClientConfig {
        let mut client = self.security.clone();
        client.set("bootstrap.servers", &self.config.kafka).set("client.id", format!("waggle-{}", self.node));
        client.set("allow.auto.create.topics", "false").set("reconnect.backoff.max.ms", "1000");
        client.set("topic.metadata.refresh.interval.ms", "30000");
        client
    }

    /// Returns whether both topics exist. Unlike the admin client, a consumer learns why a connection was refused.
    fn exist(&self) -> Result<bool, ConsumerError> {
        let consumer: BaseConsumer<Context> = self
            .client()
            .create_with_context(Context::default())
            .map_err(|error| self.error("connect", error))?;
        let find = |timeout: Duration| -> Result<bool, KafkaError> {
            let found = has_topic(&consumer, &self.config.topic, timeout)
                .and_then(|found| Ok(found && has_topic(&consumer, &self.cursor_topic(), timeout)?));
            // This passes the queued errors to the context.
            while found.is_err() && consumer.poll(REFUSAL_TIMEOUT / 10).is_some() {}
            found
        };
        let context = consumer.context();
        find(REFUSAL_TIMEOUT)
            .or_else(|error| if context.is_refused() { Err(error) } else { find(TIMEOUT) })
            .map_err(|error| self.error("connect", context.explain(&error)))
    }

    /// Creates whichever topic is missing, with the brokers' default replication. If both exist, the user needs no
    /// permission to create them.
    pub(super) async fn create(&self) -> Result<(), ConsumerError> {
        if self.on_thread(Self::exist).await? {
            return Ok(());
        }

        let failed = |cause: &dyn Display| self.error("create the topics", cause);
        let admin: AdminClient<DefaultClientContext> =
            self.client().create().map_err(|error| failed(&error))?;
        let cursor_topic = self.cursor_topic();
        let partitions = i32::from(self.config.partitions);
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
        Ok(())
    }

    /// Runs a reader once the topics exist, and again whenever it fails.
    pub(super) fn spawn_reader(
        &self,
        read: impl Fn(&Self) -> Result<(), ConsumerError> + Clone + Send + Sync + 'static,
    ) {
        let this = self.clone();
        self.host.spawn_critical("kafka reader", async move {
            let _ = this.creation.subscribe().wait_for(|result| *result == Some(Ok(()))).await.map(drop);
            while let Err(error) = this.on_thread(read.clone()).await {
                tracing::warn!(%error, "a Kafka reader failed; restarting it");
                this.host.sleep(RETRY_INTERVAL).await;
            }
        });
    }

    /// Runs work on a thread of its own. librdkafka's consumers block, also when they are closed, so they cannot run on
    /// the node's runtime.
    async fn on_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, ConsumerError> + Send + 'static,
    ) -> Result<T, ConsumerError> {
        let topics = self.clone();
        let (result, ended) = tokio::sync::oneshot::channel();
        // If no thread starts, the sender is dropped.
        drop(cells_machine::spawn_detached("waggle-kafka", move || drop(result.send(work(&topics)))));
        ended.await.unwrap_or_else(|_| Err(self.error("read", "the client's thread failed")))
    }
}

/// Returns whether the brokers list a topic to this client.
pub(super) fn has_topic(
    consumer: &BaseConsumer<Context>,
    topic: &str,
    timeout: Duration,
) -> Result<bool, KafkaError> {
    Ok(consumer.fetch_metadata(Some(topic), timeout)?.topics().iter().any(|topic| topic.error().is_none()))
}
