//! Remembers the mentions, links and deleted files that an app was told of, so that other events do not repeat them.
//! Pure.

use actors_slack::json::Object;
use proto::id::ConversationId;
use proto::ts::Micros;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// Maximum number of mentions, links and deleted files that are remembered for one app.
const REMEMBERED_MAX: usize = 4096;

#[derive(Default)]
pub(super) struct Announced {
    /// The position of the first announcement, by a hash of its subject.
    positions: BTreeMap<u64, u64>,
    /// The keys of `positions`, oldest first.
    order: VecDeque<u64>,
}

impl Announced {
    /// Records the `app_mention` or `link_shared` that the log event `seq` causes for a message. Unless `is_exact`,
    /// it removes what an earlier log event has announced. Returns whether anything is left to send.
    pub(super) fn record(
        &mut self,
        (channel, us): (&ConversationId, Micros),
        seq: u64,
        is_exact: bool,
        event: &mut Object,
    ) -> bool {
        let mut is_new =
            |link: &str| self.first_position(&format!("{channel}/{us}/{link}"), seq) >= seq || is_exact;
        let Some(Value::Array(links)) = event.get_mut("links") else { return is_new("") };
        links.retain(|link| is_new(&link.to_string()));
        !links.is_empty()
    }

    /// Records that a message has lost a deleted file. Returns whether it is the first such message of that file.
    pub(super) fn record_deletion(&mut self, file: &str, channel: &ConversationId, seq: u64) -> bool {
        let position = xxhash_rust::xxh3::xxh3_64(format!("{channel}/{seq}").as_bytes());
        self.first_position(file, position) == position
    }

    fn first_position(&mut self, name: &str, position: u64) -> u64 {
        let key = xxhash_rust::xxh3::xxh3_64(name.as_bytes());
        if let Some(first) = self.positions.get(&key) {
            return *first;
        }
        if self.order.len() == REMEMBERED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.positions.remove(&oldest);
        }
        self.order.push_back(key);
        self.positions.insert(key, position);
        position
    }
}
