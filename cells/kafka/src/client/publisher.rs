//! The sink that publishes events to Kafka.
//!
//! A record's key is `WORKSPACE/CONVERSATION`, so one log's events stay in order. Its value is the event in protobuf.
//! An empty value stands for an event that is too large or has expired, and makes consumers read the store.

use super::positions::Positions;
use super::topics::{HISTORY_HEADER, TIMEOUT, Topics};
use actors_channel::consumer::changes::log_name;
use actors_channel::consumer::stored::StoredCursors;
use actors_channel::consumer::{Batch, ConsumerError, Sink, SinkFuture};
use actors_store::LogId;
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use futures::future::try_join_all;
use prost::Message;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord};
use tokio::sync::Mutex;

/// Maximum size of a published event. Kafka's default limit for a record is 1 MiB.
const EVENT_BYTES_MAX: usize = 512 * 1024;

pub(super) struct Publisher {
    topics: Topics,
    positions: Positions,
    /// `None` at first and after a failure, which may have been the loss of the topics.
    producer: Mutex<Option<FutureProducer>>,
}

impl Publisher {
    pub(super) fn start(topics: Topics, stored: StoredCursors) -> Self {
        Self { positions: Positions::start(topics.clone(), stored), topics, producer: Mutex::new(None) }
    }

    async fn connect(&self) -> Result<FutureProducer, ConsumerError> {
        self.topics.create().await?;
        let mut client = self.topics.client();
        client.set("enable.idempotence", "true").set("message.timeout.ms", TIMEOUT.as_millis().to_string());
        // A delivery is limited by its size in bytes, and the next one waits for it.
        client.set("queue.buffering.max.messages", "0").set("compression.type", "lz4");
        client.create().map_err(|error| self.topics.error("create a producer", error))
    }

    /// Sends records, and waits until all in-sync replicas have them.
    async fn send(
        &self,
        producer: &FutureProducer,
        topic: &str,
        records: Vec<(&str, Vec<u8>)>,
    ) -> Result<(), ConsumerError> {
        let mut receipts = Vec::new();
        for (key, value) in records {
            let mut record = FutureRecord::to(topic).key(key).payload(&value);
            if let Some(history) = &self.topics.history {
                let header = Header { key: HISTORY_HEADER, value: Some(history) };
                record = record.headers(OwnedHeaders::new().insert(header));
            }
            let queued = producer.send_result(record);
            receipts.push(queued.map_err(|(error, _)| self.topics.error("publish", error))?);
        }
        let receipts = try_join_all(receipts).await.map_err(|error| self.topics.error("publish", error))?;
        match receipts.into_iter().find_map(Result::err) {
            Some((error, _)) => Err(self.topics.error("publish", error)),
            None => Ok(()),
        }
    }

    async fn publish(&self, producer: &FutureProducer, batches: &[Batch]) -> Result<(), ConsumerError> {
        let names: Vec<String> = batches.iter().map(|batch| log_name(&batch.log)).collect();
        let mut events = Vec::new();
        let mut cursors = Vec::new();
        for (batch, name) in batches.iter().zip(&names) {
            let name = name.as_str();
            if batch.has_gap {
                events.push((name, Vec::new()));
            }
            for event in &batch.events {
                let fits = event.encoded_len() <= EVENT_BYTES_MAX;
                events.push((name, if fits { event.encode_to_vec() } else { Vec::new() }));
            }
            let cursor = self.positions.next(&batch.log, batch.end()).await?;
            cursors.push((self.topics.cursor_key(&batch.log), cursor));
        }

        self.send(producer, &self.topics.config.topic, events).await?;
        let records =
            cursors.iter().map(|(key, cursor)| (key.as_str(), cursor.encode().into_bytes())).collect();
        self.send(producer, &self.topics.cursor_topic(), records).await?;
        batches
            .iter()
            .zip(cursors)
            .for_each(|(batch, (_, cursor))| self.positions.record(&batch.log, cursor));
        Ok(())
    }
}

impl Sink for Publisher {
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.positions.of_logs(logs).boxed()
    }

    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        self.positions.of_slots(slots).boxed()
    }

    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        self.positions.save_slots(moves).boxed()
    }

    fn appends_slot_cursors(&self) -> bool {
        true
    }

    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        async move {
            let mut kept = self.producer.lock().await;
            let producer = match kept.take() {
                Some(producer) => producer,
                None => self.connect().await?,
            };
            let result = self.publish(&producer, &batches).await;
            match result {
                Ok(()) => *kept = Some(producer),
                Err(_) => _ = self.topics.host.blocking(move || drop(producer)).await,
            }
            result
        }
        .boxed()
    }
}
