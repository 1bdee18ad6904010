//! A node's membership of a Kafka consumer group.

use super::topics::Topics;
use actors_channel::consumer::broker::{Broker, Delivery, Record};
use actors_channel::consumer::changes::parse_log_name;
use actors_channel::consumer::{ConsumerError, Scope};
use prost::Message as _;
use proto::v1::Event;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance};
use rdkafka::error::KafkaError;
use rdkafka::message::BorrowedMessage;
use rdkafka::{ClientContext, Message};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum number of records in one delivery.
const RECORDS_MAX: usize = 8000;
/// A delivery takes no further record once it has this size, in bytes.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// Maximum size of the records that the client fetches ahead, in KiB.
const PREFETCH_KIB_MAX: &str = "16384";
/// Time after which the group replaces a member that has died, in ms. Brokers refuse less by default.
const SESSION_TIMEOUT_MS: &str = "6000";
/// Interval at which an idle reader checks whether it is still needed.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// Records that partitions were assigned.
#[derive(Default)]
struct Reassigned(AtomicBool);

impl ClientContext for Reassigned {}

impl ConsumerContext for Reassigned {
    fn post_rebalance(&self, _: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        self.0.fetch_or(matches!(rebalance, Rebalance::Assign(_)), Ordering::AcqRel);
    }
}

impl Broker for Topics {
    fn join(&self, purpose: &'static str, scope: Scope) -> mpsc::Receiver<Delivery> {
        let group = match scope {
            Scope::Owned => format!("{}.{purpose}", self.config.topic),
            Scope::All => format!("{}.{purpose}.{}", self.config.topic, self.node),
        };
        let (deliveries, receiver) = mpsc::channel(1);
        self.spawn_reader(move |topics| read(topics, &group, &deliveries));
        receiver
    }
}

/// Passes on the group's records until the receiver is dropped.
fn read(topics: &Topics, group: &str, deliveries: &mpsc::Sender<Delivery>) -> Result<(), ConsumerError> {
    let failed = |error: KafkaError| topics.error(&format!("read as group {group}"), error);
    let mut client = topics.client();
    client.set("group.id", group).set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
    client.set("session.timeout.ms", SESSION_TIMEOUT_MS).set("heartbeat.interval.ms", "1000");
    client.set("queued.max.messages.kbytes", PREFETCH_KIB_MAX).set("fetch.queue.backoff.ms", "50");
    let consumer: BaseConsumer<Reassigned> =
        client.create_with_context(Reassigned::default()).map_err(failed)?;
    consumer.subscribe(&[&topics.config.topic]).map_err(failed)?;
    while !deliveries.is_closed() {
        let (mut records, mut bytes, mut published_us) = (Vec::new(), 0, topics.host.now_us());
        let (mut timeout, mut has_more) = (POLL_TIMEOUT, false);
        while !has_more && let Some(polled) = consumer.poll(std::mem::take(&mut timeout)) {
            match polled {
                Ok(message) => {
                    let time_ms = message.timestamp().to_millis().and_then(|ms| u64::try_from(ms).ok());
                    published_us =
                        time_ms.map_or(published_us, |ms| published_us.min(ms.saturating_mul(1000)));
                    bytes += message.payload_len();
                    records.extend(decode(&message));
                    has_more = records.len() >= RECORDS_MAX || bytes >= BYTES_MAX;
                }
                Err(error @ KafkaError::MessageConsumptionFatal(_)) => return Err(failed(error)),
                // The client reconnects by itself.
                Err(error) => tracing::debug!(group, %error, "cannot read from Kafka; retrying"),
            }
        }
        let is_reassigned = consumer.context().0.swap(false, Ordering::AcqRel);
        if records.is_empty() && !is_reassigned {
            continue;
        }
        let (done, completed) = oneshot::channel();
        let delivery = Delivery { records, published_us, is_reassigned, has_more, done };
        if deliveries.blocking_send(delivery).is_err() || completed.blocking_recv().is_err() {
            break;
        }
        // After a failed commit, the group reads some records again, and the sinks' cursors discard them.
        if let Err(error) = consumer.commit_consumer_state(CommitMode::Async) {
            tracing::debug!(group, %error, "cannot commit the group's position");
        }
    }
    Ok(())
}

/// Returns `None` for a record that Waggle did not publish.
fn decode(message: &BorrowedMessage<'_>) -> Option<Record> {
    let Some(log) = message.key_view::<str>().and_then(|key| parse_log_name(key.ok()?)) else {
        metrics::counter!("waggle_kafka_invalid_records_total").increment(1);
        return None;
    };
    let event = message.payload().and_then(|payload| Event::decode(payload).ok());
    Some(Record { log, event: event.filter(|event| event.seq > 0) })
}
