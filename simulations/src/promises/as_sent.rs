//! What is new stands behind what its connection sent to that conversation right before it, answered or not.

use super::Promise;
use crate::world::report::Violation;
use std::collections::BTreeMap;

/// See above.
pub const PROMISE: Promise = Promise {
    name: "order is as it was sent",
    says: "What is new stands behind what its connection sent to that conversation right before it, answered or not.",
};

/// One try of a command.
#[derive(Debug)]
struct Try {
    id: u64,
    /// Of a later one nothing is promised: an earlier one may have its place already.
    is_first: bool,
    /// 0 while it has no place; for good where it was refused, or had nothing to do.
    seq: u64,
}

/// What one connection has sent, by conversation.
#[derive(Debug, Default)]
pub struct Sent(BTreeMap<String, Vec<Try>>);

impl Sent {
    /// A command goes out in the frame of this id.
    pub fn sends(&mut self, channel: &str, id: u64, is_first: bool) {
        self.0.entry(channel.to_owned()).or_default().push(Try { id, is_first, seq: 0 });
    }

    /// Its last try stands at `seq`: behind what was sent before it, and before what was sent after it.
    pub fn acked(&mut self, channel: &str, id: u64, seq: u64) -> Result<(), Violation> {
        let Some(tries) = self.0.get_mut(channel) else { return Ok(()) };
        let Some(at) = tries.iter().rposition(|one| one.id == id) else { return Ok(()) };
        tries[at].seq = seq;
        let pairs = tries[at.saturating_sub(1)..].windows(2).take(2);
        pairs.filter(|pair| pair[1].is_first && pair[1].seq > 0).try_for_each(|pair| {
            let (earlier, later) = (pair[0].seq, pair[1].seq);
            PROMISE.holds(earlier < later, || format!("{channel}: {earlier} was sent before {later}"))
        })
    }
}
