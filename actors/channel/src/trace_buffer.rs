//! Trace spans of the most recent messages on this node, so that operators can see where a message was delayed.
//!
//! Owns: a bounded buffer of spans, shared by all actors of a node.
//! Promises: recording a batch's spans takes one rarely contended lock.
//! May lose: the oldest spans.
//! Never does: store any message content.

pub mod latency;
pub mod recent;
pub mod sampler;

use actors_slack::delivery::Delivery;
use actors_store::LogId;
use parking_lot::{Mutex, MutexGuard};
use proto::ts::Micros;
use proto::v1::Event;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

/// Number of lock stripes. Each log maps to one stripe, so it does not contend with logs in the others.
const STRIPES: usize = 8;

/// A stage in the processing of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TraceStage {
    /// Received: a client of this node sent the command.
    Asked,
    /// Sequenced: the channel assigned its seq.
    Ordered,
    /// Durable: it is known to be in the store. The count is the number of gateways that it was sent to.
    Durable,
    /// Relayed: a gateway received it.
    Arrived,
    /// Enqueued: it was queued for the last local session. The count is the number of sessions.
    Handed,
    /// Written: that last session wrote it to its socket. Recorded once per write, for the write's last event. The
    /// count is the number of events.
    Pushed,
    /// Acknowledged: the sender has the reply.
    Answered,
}

/// One stage of one event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TraceSpan {
    /// The event's timestamp, which identifies it.
    pub us: Micros,
    /// The event's seq.
    pub seq: u64,
    /// The stage.
    pub hop: TraceStage,
    /// When the stage was reached, by this node's clock.
    pub at_us: Micros,
    /// A count whose meaning depends on the [`TraceStage`]. 0 if the stage has none.
    pub count: u32,
}

impl TraceSpan {
    /// Returns a span for each of several events that reach a stage together.
    pub fn for_events(
        events: &[Arc<Delivery>],
        stage: TraceStage,
        at_us: Micros,
        count: usize,
    ) -> impl Iterator<Item = Self> {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        events.iter().map(move |delivery| {
            let Event { us, seq, .. } = delivery.event;
            Self { us, seq, hop: stage, at_us, count }
        })
    }
}

/// The trace buffer of one node. Cheap to clone.
#[derive(Debug, Clone)]
pub struct TraceBuffer(Arc<Shared>);

#[derive(Debug, Default)]
struct Stripe {
    /// The spans, each with the hash of its log id.
    spans: VecDeque<(u64, TraceSpan)>,
    latencies: latency::Latencies,
}

#[derive(Debug)]
struct Shared {
    stripes: [Mutex<Stripe>; STRIPES],
    sampler: OnceLock<sampler::Sampler>,
    /// Maximum number of spans per stripe.
    stripe_max: usize,
    sequenced: AtomicU64,
    enqueued: AtomicU64,
}

fn log_hash(log: &LogId) -> u64 {
    let workspace = xxhash_rust::xxh3::xxh3_64(log.workspace.as_str().as_bytes());
    xxhash_rust::xxh3::xxh3_64_with_seed(log.channel.text().as_bytes(), workspace)
}

impl TraceBuffer {
    /// Creates a buffer for at most `spans_max` spans.
    pub fn new(spans_max: usize) -> Self {
        let ordered = Default::default();
        let handed = Default::default();
        Self(Arc::new(Shared {
            stripes: Default::default(),
            sampler: OnceLock::new(),
            stripe_max: spans_max / STRIPES,
            sequenced: ordered,
            enqueued: handed,
        }))
    }

    /// Records spans of a log's events.
    pub fn record(&self, log: &LogId, spans: impl IntoIterator<Item = TraceSpan>) {
        let log = log_hash(log);
        let mut guard = self.lock_stripe(log);
        let Stripe { spans: stripe, latencies } = &mut *guard;
        let spans = spans.into_iter();
        // Make room first. A full queue would otherwise double its capacity.
        let needed = stripe.len() + spans.size_hint().0;
        stripe.drain(..needed.saturating_sub(self.0.stripe_max).min(stripe.len()));
        let first = stripe.len();
        for span in spans {
            match span.hop {
                TraceStage::Ordered => _ = self.0.sequenced.fetch_add(1, Relaxed),
                TraceStage::Handed => _ = self.0.enqueued.fetch_add(span.count.into(), Relaxed),
                _ => {}
            }
            // A batch's sequenced spans come first, in the order of their seqs.
            let ordered = stripe.get(first).and_then(|(_, head)| span.seq.checked_sub(head.seq));
            let ordered = ordered.and_then(|offset| stripe.get(first + offset as usize));
            latencies.count(&span, ordered.map(|(_, ordered)| ordered.at_us));
            stripe.push_back((log, span));
        }
        let over = stripe.len().saturating_sub(self.0.stripe_max);
        stripe.drain(..over);
        stripe.shrink_to(self.0.stripe_max);
    }

    /// Returns an event's retained spans, in the order in which they were recorded.
    pub fn spans_of(&self, log: &LogId, us: Micros) -> Vec<TraceSpan> {
        let log = log_hash(log);
        let mut found: Vec<TraceSpan> = Vec::new();
        for (_, span) in self.lock_stripe(log).spans.iter().filter(|(of, _)| *of == log) {
            let is_in_write =
                |seq| span.seq.checked_sub(seq).is_some_and(|behind| behind < span.count.into());
            match found.first() {
                Some(&TraceSpan { seq, .. }) if span.hop == TraceStage::Pushed && is_in_write(seq) => {
                    found.push(TraceSpan { us, seq, ..*span });
                }
                _ if span.us == us => found.push(*span),
                _ => {}
            }
        }
        found
    }

    /// Returns the number of events sequenced on this node since it started.
    pub fn sequenced_total(&self) -> u64 {
        self.0.sequenced.load(Relaxed)
    }

    /// Returns the number of events enqueued for this node's sessions since it started, counted once per session.
    pub fn enqueued_total(&self) -> u64 {
        self.0.enqueued.load(Relaxed)
    }

    fn lock_stripe(&self, log: u64) -> MutexGuard<'_, Stripe> {
        self.0.stripes[(log % STRIPES as u64) as usize].lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_store::LogId;
    use proto::id::{ConversationId, WorkspaceId};

    fn log(channel: &str) -> LogId {
        LogId::new(WorkspaceId::parse("T1").expect("an id"), ConversationId::parse(channel).expect("an id"))
    }

    #[test]
    fn records_spans_and_evicts_the_oldest() {
        let buffer = TraceBuffer::new(4 * STRIPES);
        let one = log("C1");
        let other = log("C2");
        let note = |log, us, stage, at_us| {
            buffer.record(log, [TraceSpan { us, seq: us, hop: stage, at_us, count: 3 }])
        };
        note(&one, 7, TraceStage::Ordered, 70);
        note(&other, 7, TraceStage::Ordered, 71);
        note(&one, 7, TraceStage::Handed, 72);
        let seen: Vec<(TraceStage, u64)> =
            buffer.spans_of(&one, 7).iter().map(|span| (span.hop, span.at_us)).collect();
        assert_eq!(seen, [(TraceStage::Ordered, 70), (TraceStage::Handed, 72)]);
        assert_eq!((buffer.sequenced_total(), buffer.enqueued_total()), (2, 3));
        (8..12).for_each(|us| note(&one, us, TraceStage::Ordered, us * 10));
        assert_eq!(buffer.spans_of(&one, 7), []);
        assert_eq!(buffer.spans_of(&one, 11).len(), 1);
    }

    #[test]
    fn write_span_applies_to_exactly_the_events_in_the_write() {
        let buffer = TraceBuffer::new(9 * STRIPES);
        let log = log("C1");
        let span = |seq, stage, count| TraceSpan { us: seq * 10, seq, hop: stage, at_us: 99, count };
        buffer.record(&log, (1..=4).map(|seq| span(seq, TraceStage::Handed, 1)));
        buffer.record(&log, [span(3, TraceStage::Pushed, 2)]);
        let is_pushed = |seq| buffer.spans_of(&log, seq * 10).contains(&span(seq, TraceStage::Pushed, 2));
        assert_eq!([1, 2, 3, 4].map(is_pushed), [false, true, true, false]);
    }

    #[test]
    fn zero_capacity_keeps_only_the_counters() {
        let buffer = TraceBuffer::new(0);
        let log = log("C1");
        buffer.record(&log, [TraceSpan { us: 1, seq: 1, hop: TraceStage::Ordered, at_us: 1, count: 0 }]);
        assert_eq!((buffer.spans_of(&log, 1), buffer.sequenced_total()), (vec![], 1));
    }
}
