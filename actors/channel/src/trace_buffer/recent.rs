//! Finds the spans of many recent events in one pass over the newest part of the buffer.

use super::{STRIPES, TraceBuffer, TraceSpan, TraceStage, log_hash};
use actors_store::LogId;
use proto::ts::Micros;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Identifies an event in the trace buffers of all nodes: the hash of its log, and its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventKey(u64, Micros);

impl EventKey {
    /// Returns the key of a log's event.
    pub fn new(log: &LogId, us: Micros) -> Self {
        Self(log_hash(log), us)
    }
}

impl TraceBuffer {
    /// Returns the spans that were recorded for these events since `since_us`. Events without spans are left out.
    pub fn recent_spans(&self, events: &[EventKey], since_us: Micros) -> BTreeMap<EventKey, Vec<TraceSpan>> {
        let mut found: BTreeMap<_, Vec<TraceSpan>> = events.iter().map(|key| (*key, Vec::new())).collect();
        let mut by_seq = BTreeMap::<(u64, u64), EventKey>::new();
        let stripes = STRIPES as u64;
        let is_needed = |stripe: &u64| events.iter().any(|key| key.0 % stripes == *stripe);
        for (log, span) in (0..stripes).filter(is_needed).flat_map(|stripe| self.copy_since(stripe, since_us))
        {
            if span.hop == TraceStage::Pushed {
                let first = span.seq.saturating_sub(span.count.saturating_sub(1).into());
                for (&(_, seq), key) in by_seq.range((log, first)..=(log, span.seq)) {
                    found.entry(*key).or_default().push(TraceSpan { us: key.1, seq, ..span });
                }
            } else if let Some(spans) = found.get_mut(&EventKey(log, span.us)) {
                by_seq.insert((log, span.seq), EventKey(log, span.us));
                spans.push(span);
            }
        }
        found.retain(|_, spans| !spans.is_empty());
        found
    }

    /// Copies the newest spans of a stripe, so that the search does not hold its lock.
    fn copy_since(&self, stripe: u64, since_us: Micros) -> Vec<(u64, TraceSpan)> {
        let stripe = &self.lock_stripe(stripe).spans;
        // These two stages are recorded later than they happen, so their times do not mark a position in the buffer.
        let is_older = |(_, span): &(u64, TraceSpan)| {
            span.at_us < since_us && !matches!(span.hop, TraceStage::Asked | TraceStage::Ordered)
        };
        let start = stripe.iter().rposition(is_older).map_or(0, |older| older + 1);
        stripe.range(start..).copied().collect()
    }
}
