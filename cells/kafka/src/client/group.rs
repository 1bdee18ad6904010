//! A node's membership of a Kafka consumer group.

use super::context::Context;
use super::progress::{Offsets, Progress};
use super::topics::{HISTORY_HEADER, Topics, has_topic};
use actors_channel::consumer::broker::{Broker, Delivery, ReaderStatus, Record};
use actors_channel::consumer::changes::parse_log_name;
use actors_channel::consumer::{ConsumerError, Scope};
use prost::Message as _;
use proto::v1::Event;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{Message, Offset, TopicPartitionList};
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
/// Interval at which a reader compares its position with the ends of its partitions.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout of each request of that comparison. The reader passes on no records meanwhile.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

impl Broker for Topics {
    fn join(&self, purpose: &'static str, scope: Scope) -> mpsc::Receiver<Delivery> {
        let group = match scope {
            Scope::Owned => format!("{}.{purpose}", self.config.topic),
            Scope::All => format!("{}.{purpose}.{}", self.config.topic, self.node),
        };
        let (deliveries, receiver) = mpsc::channel(1);
        let status = Progress::new(ReaderStatus::default(), self.host.now_us()).status;
        self.readers.send_modify(|readers| _ = readers.insert(purpose, status));
        self.spawn_reader(move |topics| {
            let progress = Progress::new(topics.status(purpose), topics.host.now_us());
            let mut reader = Reader { topics, purpose, group: &group, progress };
            reader.run(&deliveries).inspect_err(|error| reader.fail(error.clone()))
        });
        receiver
    }

    fn status(&self, purpose: &'static str) -> ReaderStatus {
        let mut status = self.readers.borrow().get(purpose).cloned().unwrap_or_default();
        status.error = status.error.or_else(|| self.creation_error());
        status
    }
}

/// The node's member of one group.
struct Reader<'a> {
    topics: &'a Topics,
    purpose: &'static str,
    group: &'a str,
    progress: Progress,
}

impl Reader<'_> {
    /// Passes on the group's records until the receiver is dropped.
    fn run(&mut self, deliveries: &mpsc::Sender<Delivery>) -> Result<(), ConsumerError> {
        let topics = self.topics;
        let group = self.group;
        let mut client = topics.client();
        client.set("group.id", group).set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
        client.set("session.timeout.ms", SESSION_TIMEOUT_MS).set("heartbeat.interval.ms", "1000");
        client.set("queued.max.messages.kbytes", PREFETCH_KIB_MAX).set("fetch.queue.backoff.ms", "50");
        let consumer: BaseConsumer<Context> =
            client.create_with_context(Context::default()).map_err(|error| self.error(error))?;
        consumer.subscribe(&[&topics.config.topic]).map_err(|error| self.error(error))?;

        let mut check_at = Duration::ZERO;
        while !deliveries.is_closed() {
            if topics.host.monotonic() >= check_at && consumer.context().is_member() {
                self.check(&consumer);
                check_at = topics.host.monotonic() + CHECK_INTERVAL;
            }

            let (done, completed) = oneshot::channel();
            let delivery = self.receive(&consumer, done)?;
            if delivery.is_reassigned || !consumer.context().is_member() {
                self.progress.reassign(topics.host.now_us());
                self.publish();
                check_at = Duration::ZERO;
            }

            if delivery.records.is_empty() && !delivery.is_reassigned {
                continue;
            }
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

    /// Waits for records, and takes those that have arrived.
    fn receive(
        &mut self,
        consumer: &BaseConsumer<Context>,
        done: oneshot::Sender<()>,
    ) -> Result<Delivery, ConsumerError> {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut published_us = self.topics.host.now_us();
        let mut timeout = POLL_TIMEOUT;
        let mut has_more = false;

        while !has_more && let Some(polled) = consumer.poll(std::mem::take(&mut timeout)) {
            match polled {
                Ok(message) => {
                    let time_ms = message.timestamp().to_millis().and_then(|ms| u64::try_from(ms).ok());
                    published_us =
                        time_ms.map_or(published_us, |ms| published_us.min(ms.saturating_mul(1000)));
                    bytes += message.payload_len();
                    records.extend(decode(&message, self.topics.history.as_deref()));
                    has_more = records.len() >= RECORDS_MAX || bytes >= BYTES_MAX;
                }
                Err(error @ KafkaError::MessageConsumptionFatal(_)) => return Err(self.error(error)),
                // The client retries by itself.
                Err(error) => self.fail(self.error(consumer.context().explain(&error))),
            }
        }

        let is_reassigned = consumer.context().take_is_reassigned();
        Ok(Delivery { records, published_us, is_reassigned, has_more, done })
    }

    /// Asks the brokers how far the reader has got, because the client does not report every reason for a stall.
    fn check(&mut self, consumer: &BaseConsumer<Context>) {
        match offsets(consumer, &self.topics.config.topic) {
            Ok((next, ends)) => {
                self.progress.compare(&next, ends, self.topics.host.now_us());
                self.publish();
            }
            Err(error) => self.fail(self.error(error)),
        }
    }

    fn error(&self, cause: impl std::fmt::Display) -> ConsumerError {
        self.topics.error(&format!("read as group {}", self.group), cause)
    }

    fn fail(&mut self, error: ConsumerError) {
        metrics::counter!("waggle_consumer_failures_total", "consumer" => self.purpose).increment(1);
        if self.progress.status.error.is_none() {
            tracing::warn!(purpose = self.purpose, %error, "a log consumer cannot read from Kafka; it retries");
        }
        self.progress.fail(error, self.topics.host.now_us());
        self.publish();
    }

    fn publish(&self) {
        self.topics
            .readers
            .send_modify(|readers| _ = readers.insert(self.purpose, self.progress.status.clone()));
    }
}

/// Returns the next offset to read and the end of each of the member's partitions.
fn offsets(consumer: &BaseConsumer<Context>, topic: &str) -> Result<(Offsets, Offsets), KafkaError> {
    let assigned = consumer.assignment()?;
    if assigned.count() == 0 {
        // A group may have more members than the topic has partitions.
        let missing = KafkaError::MetadataFetch(rdkafka::error::RDKafkaErrorCode::UnknownTopicOrPartition);
        return has_topic(consumer, topic, CHECK_TIMEOUT)?.then(Default::default).ok_or(missing);
    }
    let at = |offset: Offset| {
        let mut partitions = assigned.clone();
        partitions.set_all_offsets(offset)?;
        to_offsets(&consumer.offsets_for_times(partitions, CHECK_TIMEOUT)?)
    };
    let mut next = to_offsets(&consumer.position()?)?;
    let ends = at(Offset::End)?;
    if ends.iter().any(|(partition, end)| next.get(partition) < Some(end)) {
        // The client has no position before its first record, and earlier records may have expired.
        let committed = to_offsets(&consumer.committed(CHECK_TIMEOUT)?)?;
        for (partition, offset) in committed.into_iter().chain(at(Offset::Beginning)?) {
            next.entry(partition).and_modify(|next| *next = offset.max(*next));
        }
    }
    Ok((next, ends))
}

fn to_offsets(partitions: &TopicPartitionList) -> Result<Offsets, KafkaError> {
    let elements = partitions.elements();
    let offsets = elements.iter().map(|element| {
        element.error().map(|()| (element.partition(), element.offset().to_raw().unwrap_or(0).max(0)))
    });
    offsets.collect()
}

/// Returns `None` for a record that Waggle did not publish.
fn decode(message: &BorrowedMessage<'_>, history: Option<&str>) -> Option<Record> {
    let Some(log) = message.key_view::<str>().and_then(|key| parse_log_name(key.ok()?)) else {
        metrics::counter!("waggle_kafka_invalid_records_total").increment(1);
        return None;
    };
    let event = message.payload().and_then(|payload| Event::decode(payload).ok());
    let mut headers = message.headers().into_iter().flat_map(Headers::iter);
    let published_in = headers.find(|header| header.key == HISTORY_HEADER).and_then(|header| header.value);
    // The store may have lost an event from before its rollback, so the consumer reads that log from the store.
    let is_current = published_in == history.map(str::as_bytes);
    Some(Record { log, event: event.filter(|event| event.seq > 0 && is_current) })
}
