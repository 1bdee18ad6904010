//! The receiver rule, as a pure state machine:
//! - `seq = last + 1`: apply the event;
//! - `seq <= last`: drop it;
//! - otherwise: hold it (at most 256 per channel) and request the missing range.

use proto::v1::event::Body;
use proto::v1::{Cursor, Event};
use std::collections::BTreeMap;

/// Maximum number of events held behind a gap in one channel. Further ones are dropped and fetched by a range request.
pub const HELD_MAX: usize = 256;
/// Maximum number of events per range request.
pub const RANGE_MAX: u32 = 1000;

/// An action that the client must take.
#[derive(Debug, Clone, PartialEq)]
pub enum ReceiverStep {
    /// Apply this event, which is the next in order.
    Apply(String, Box<Event>),
    /// Request the range (after, after + limit].
    Ask {
        /// Channel with the gap.
        channel: String,
        /// The last seq applied.
        after: u64,
        /// The number of missing events, at most [`RANGE_MAX`].
        limit: u32,
    },
}

#[derive(Debug, Default)]
struct Position {
    /// The last seq applied.
    last: u64,
    /// The highest seq that the server is known to have.
    tail: u64,
    held: BTreeMap<u64, Event>,
    range_in_flight: bool,
    /// Whether an event arrived since the last beacon.
    moved: bool,
}

/// The client's position in each channel.
#[derive(Debug, Default)]
pub struct Receiver {
    channels: BTreeMap<String, Position>,
    duplicates: u64,
}

impl Receiver {
    /// Starts tracking a channel after `seq`, unless it is already tracked.
    pub fn start(&mut self, channel: &str, seq: u64) {
        let fresh = || Position { last: seq, tail: seq, ..Position::default() };
        self.channels.entry(channel.to_owned()).or_insert_with(fresh);
    }
    /// Returns the last seq applied.
    pub fn last(&self, channel: &str) -> Option<u64> {
        self.channels.get(channel).map(|position| position.last)
    }
    /// Returns the cursors to resume from.
    pub fn cursors(&self) -> Vec<Cursor> {
        let cursor = |(channel, position): (&String, &Position)| Cursor {
            channel: channel.clone(),
            seq: position.last,
        };
        self.channels.iter().map(cursor).collect()
    }
    /// Returns the number of duplicate events received.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }
    /// Handles a lost connection. Pending range requests will get no response, and the server resumes from the cursors.
    pub fn on_disconnect(&mut self) {
        for position in self.channels.values_mut() {
            position.held.clear();
            position.range_in_flight = false;
            position.moved = false;
            position.tail = position.last;
        }
    }

    /// Rewinds to `seq` because the server's log ends there and no longer contains the later events.
    pub fn truncate(&mut self, channel: &str, seq: u64) {
        if let Some(position) = self.channels.get_mut(channel).filter(|position| position.last > seq) {
            *position = Position { last: seq, tail: seq, ..Position::default() };
        }
    }
    /// Handles delivered events. An unknown channel starts at the first of them.
    pub fn deliver(&mut self, channel: &str, events: Vec<Event>) -> Vec<ReceiverStep> {
        if let Some(first) = events.first() {
            self.start(channel, first.seq.saturating_sub(1));
        }
        let mut steps = Vec::new();
        for event in events {
            self.take(channel, event, &mut steps);
        }
        if self.channels.get(channel).is_some_and(|position| !position.held.is_empty()) {
            self.request_if_behind(channel, &mut steps);
        }
        steps
    }
    /// Handles a beacon, which announces the log's `tail`. While events keep arriving, the rest is assumed to be in
    /// flight. If none arrived since the last beacon, the missing range is requested.
    pub fn beacon(&mut self, channel: &str, tail: u64) -> Vec<ReceiverStep> {
        let mut steps = Vec::new();
        if let Some(position) = self.channels.get_mut(channel) {
            position.tail = position.tail.max(tail);
            if !std::mem::take(&mut position.moved) {
                self.request_if_behind(channel, &mut steps);
            }
        }
        steps
    }
    /// Handles the response to a range request, which may be partial. After an empty page, nothing is requested until
    /// another event or beacon arrives.
    pub fn page(&mut self, channel: &str, events: Vec<Event>, tail: u64) -> Vec<ReceiverStep> {
        let empty = events.is_empty();
        if let Some(position) = self.channels.get_mut(channel) {
            position.range_in_flight = false;
            position.tail = position.tail.max(tail);
        }
        let mut steps = Vec::new();
        for event in events {
            self.take(channel, event, &mut steps);
        }
        if !empty {
            self.request_if_behind(channel, &mut steps);
        }
        steps
    }
    /// Handles a refused range request, so it can be sent again.
    pub fn on_range_refused(&mut self, channel: &str) {
        if let Some(position) = self.channels.get_mut(channel) {
            position.range_in_flight = false;
        }
    }
    /// Continues at `seq`, because earlier events have expired or are not visible to this user. Never moves backwards.
    pub fn skip_to(&mut self, channel: &str, seq: u64) -> Vec<ReceiverStep> {
        self.start(channel, seq.saturating_sub(1));
        let mut steps = Vec::new();
        if let Some(position) = self.channels.get_mut(channel) {
            position.last = position.last.max(seq.saturating_sub(1));
            position.range_in_flight = false;
            self.drain(channel, &mut steps);
        }
        steps
    }

    fn take(&mut self, channel: &str, event: Event, steps: &mut Vec<ReceiverStep>) {
        let Some(position) = self.channels.get_mut(channel) else { return };
        position.tail = position.tail.max(event.seq);
        position.moved = true;
        if event.seq <= position.last || position.held.contains_key(&event.seq) {
            self.duplicates += 1;
            return;
        }
        if event.seq == position.last + 1 || position.held.len() < HELD_MAX {
            position.held.insert(event.seq, event);
            self.drain(channel, steps);
        }
    }

    /// Applies the held events that are next in order.
    fn drain(&mut self, channel: &str, steps: &mut Vec<ReceiverStep>) {
        let mut begun = Vec::new();
        let Some(position) = self.channels.get_mut(channel) else { return };
        position.held.retain(|seq, _| *seq > position.last);
        while let Some(next) = position.last.checked_add(1)
            && let Some(event) = position.held.remove(&next)
        {
            position.last = event.seq;
            if let Some(Body::ConversationJoined(joined)) = &event.body {
                begun.push((joined.channel.clone(), joined.seq));
            }
            steps.push(ReceiverStep::Apply(channel.to_owned(), Box::new(event)));
        }
        for (channel, seq) in begun {
            // After a rejoin, skip the events from the time when the user was not a member.
            steps.extend(self.skip_to(&channel, seq));
        }
    }

    fn request_if_behind(&mut self, channel: &str, steps: &mut Vec<ReceiverStep>) {
        let Some(position) = self.channels.get_mut(channel) else { return };
        let next_held = position.held.keys().next().copied();
        let missing = next_held.map_or(position.tail, |held| held - 1).saturating_sub(position.last);
        if missing == 0 || position.range_in_flight {
            return;
        }
        position.range_in_flight = true;
        let limit = u32::try_from(missing).unwrap_or(RANGE_MAX).min(RANGE_MAX);
        steps.push(ReceiverStep::Ask { channel: channel.to_owned(), after: position.last, limit });
    }
}

#[cfg(test)]
mod tests;
