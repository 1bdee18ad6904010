//! Reads the cursor topic. Every node follows its end, so that it repeats few events after a failover.
//!
//! A record's key names the log. Its value is the seq and a version, as decimal numbers. A wrong cursor causes repeats
//! or a gap in the topic, and consumers handle both.

use super::topics::Topics;
use actors_channel::consumer::ConsumerError;
use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::{Message, Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// Interval at which an idle reader checks whether it is still needed.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// A log's position in the topic. Of two, the one with the higher version is the later one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cursor {
    pub(super) version: u64,
    /// The seq, with the workspace's generation in the high bits.
    pub(super) seq: u64,
}

impl Cursor {
    pub(super) fn encode(self) -> String {
        format!("{} {}", self.seq, self.version)
    }

    fn decode(text: &str) -> Option<Self> {
        let (seq, version) = text.split_once(' ')?;
        Some(Self { seq: seq.parse().ok()?, version: version.parse().ok()? })
    }
}

/// The cursors in the topic, or at its end.
#[derive(Default)]
pub(super) struct Cursors {
    /// The newer and the older cursors. When there are `limit` newer ones, they replace the older ones.
    by_log: Mutex<[BTreeMap<Box<str>, Cursor>; 2]>,
    limit: Option<u32>,
    is_loaded: watch::Sender<bool>,
}

impl Cursors {
    /// Follows the topic from its last `limit` records, or from its start, until the result is dropped.
    pub(super) fn follow(topics: &Topics, limit: Option<u32>) -> Arc<Self> {
        let cursors = Arc::new(Self { limit, ..Self::default() });
        let weak = Arc::downgrade(&cursors);
        let start = limit.map_or(Offset::Beginning, |limit| Offset::OffsetTail(limit.into()));
        topics.spawn_reader(move |topics| read(topics, &weak, start));
        cursors
    }

    /// Waits until the topic has been read to its end once.
    pub(super) async fn loaded(&self) {
        let _ = self.is_loaded.subscribe().wait_for(|is_loaded| *is_loaded).await.map(drop);
    }

    pub(super) fn get(&self, log: &str) -> Option<Cursor> {
        self.by_log.lock().iter().filter_map(|cursors| cursors.get(log).copied()).max()
    }

    /// Records a cursor, unless a later one is known.
    pub(super) fn update(&self, log: &str, cursor: Cursor) {
        let [newer, older] = &mut *self.by_log.lock();
        newer.entry(log.into()).and_modify(|known| *known = cursor.max(*known)).or_insert(cursor);
        if self.limit.is_some_and(|limit| newer.len() >= limit as usize) {
            *older = std::mem::take(newer);
        }
    }
}

fn read(topics: &Topics, cursors: &Weak<Cursors>, start: Offset) -> Result<(), ConsumerError> {
    let topic = topics.cursor_topic();
    let failed = |error: KafkaError| topics.error("read the cursors", error);
    let mut client = topics.client();
    // The client needs a group's name, although it never joins the group.
    client.set("group.id", &topic).set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer = client.set("enable.partition.eof", "true").create().map_err(failed)?;

    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(&topic, 0, start).map_err(failed)?;
    consumer.assign(&partitions).map_err(failed)?;

    loop {
        let polled = consumer.poll(POLL_TIMEOUT);
        let Some(cursors) = cursors.upgrade() else { return Ok(()) };
        match polled {
            Some(Ok(message)) => {
                let cursor = message.payload_view::<str>().and_then(|text| Cursor::decode(text.ok()?));
                if let (Some(Ok(log)), Some(cursor)) = (message.key_view::<str>(), cursor) {
                    cursors.update(log, cursor);
                }
            }
            Some(Err(KafkaError::PartitionEOF(_))) => _ = cursors.is_loaded.send_replace(true),
            Some(Err(error @ KafkaError::MessageConsumptionFatal(_))) => return Err(failed(error)),
            // The client reconnects by itself.
            Some(Err(error)) => tracing::debug!(%error, "cannot read the cursors from Kafka; retrying"),
            None => {}
        }
    }
}
