//! Pending commands, as a pure state machine. It numbers them, limits those in flight, and resends them under the same
//! key after a disconnection. Reads need no key for that.

use proto::v1::client_frame::Frame as Command;
use proto::v1::{ClientFrame, Ping};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The request id of a ping that checks whether the gateway is frozen. No command reaches this number.
pub(super) const PROBE_ID: u64 = 1 << 62;
/// How often a read is resent. The read itself may be what ends each connection.
const READ_RESENDS_MAX: u32 = 3;

/// A command and the caller that waits for its response.
#[derive(Debug)]
pub(super) struct PendingCommand<W> {
    /// The command.
    pub(super) command: Command,
    /// The waiting caller. `None` if the client issued the command itself.
    pub(super) waiter: Option<W>,
    /// The number of connections that ended after the command was sent on them.
    lost_connections: u32,
}

impl<W> PendingCommand<W> {
    /// Returns whether to send the command again after a lost connection. The client's own reads are not resent,
    /// because the next connection resumes from the cursors.
    fn may_be_resent(&self) -> bool {
        match self.command {
            Command::Range(_) | Command::Query(_) => {
                self.waiter.is_some() && self.lost_connections <= READ_RESENDS_MAX
            }
            _ => has_key(&self.command),
        }
    }
}

/// The outbox. `W` is the handle of a waiting caller. Each pending command is unsent, in flight or parked.
#[derive(Debug)]
pub(super) struct Outbox<W> {
    last_id: u64,
    waiting: BTreeMap<u64, PendingCommand<W>>,
    unsent: BTreeSet<u64>,
    parked: BTreeSet<u64>,
    /// Commands that have no response. They are dropped once sent.
    fire_and_forget: VecDeque<Command>,
    resent: u64,
}

impl<W> Default for Outbox<W> {
    fn default() -> Self {
        Self {
            last_id: 0,
            waiting: BTreeMap::new(),
            unsent: BTreeSet::new(),
            parked: BTreeSet::new(),
            fire_and_forget: VecDeque::new(),
            resent: 0,
        }
    }
}

/// Returns whether a command has an idempotency key, which makes resending it safe.
fn has_key(command: &Command) -> bool {
    let key = match command {
        Command::Post(c) => &c.key,
        Command::Edit(c) => &c.key,
        Command::Delete(c) => &c.key,
        Command::React(c) => &c.key,
        Command::Unreact(c) => &c.key,
        Command::Join(c) => &c.key,
        Command::Leave(c) => &c.key,
        Command::Mark(c) => &c.key,
        _ => return false,
    };
    !key.is_empty()
}

impl<W> Outbox<W> {
    /// Queues a command. Typing, `show`, activity and presence subscriptions have no response.
    pub(super) fn push(&mut self, command: Command, waiter: Option<W>) {
        if matches!(command, Command::Typing(_) | Command::Watch(_) | Command::Activity(_) | Command::Show(_))
        {
            self.fire_and_forget.push_back(command);
            return;
        }
        self.last_id += 1;
        self.waiting.insert(self.last_id, PendingCommand { command, waiter, lost_connections: 0 });
        self.unsent.insert(self.last_id);
    }
    /// Queues a ping ahead of all commands and outside the in-flight limit. Nobody waits for its response.
    pub(super) fn push_probe(&mut self) {
        self.fire_and_forget.push_front(Command::Ping(Ping::default()));
    }
    /// Returns the next frame to send, oldest first, while fewer than `in_flight_max` commands are in flight.
    pub(super) fn next(&mut self, in_flight_max: usize) -> Option<ClientFrame> {
        if let Some(command) = self.fire_and_forget.pop_front() {
            let id = if matches!(command, Command::Ping(_)) { PROBE_ID } else { 0 };
            return Some(ClientFrame { id, frame: Some(command) });
        }
        if self.in_flight() >= in_flight_max {
            return None;
        }
        let id = self.unsent.pop_first()?;
        let command = self.waiting.get(&id)?.command.clone();
        Some(ClientFrame { id, frame: Some(command) })
    }
    /// Returns the number of commands that were sent and have no response yet.
    pub(super) fn in_flight(&self) -> usize {
        self.waiting.len() - self.unsent.len() - self.parked.len()
    }
    /// Returns whether a command with this id is waiting for its response.
    pub(super) fn is_waiting(&self, re: u64) -> bool {
        self.waiting.contains_key(&re)
    }
    /// Returns whether a command with a key is waiting for its response.
    pub(super) fn has_keyed(&self) -> bool {
        self.waiting.values().any(|waiting| has_key(&waiting.command))
    }
    /// Returns whether the client issued this command itself.
    pub(super) fn is_internal(&self, re: u64) -> bool {
        self.waiting.get(&re).is_some_and(|waiting| waiting.waiter.is_none())
    }
    /// Removes and returns the command that a response refers to. Returns `None` for an unknown id.
    pub(super) fn complete(&mut self, re: u64) -> Option<PendingCommand<W>> {
        self.unsent.remove(&re);
        self.parked.remove(&re);
        self.waiting.remove(&re)
    }
    /// Keeps a refused command for a later retry. Returns false if it has no key, because a retry could apply it twice.
    pub(super) fn park(&mut self, re: u64) -> bool {
        let keyed = self.waiting.get(&re).is_some_and(|waiting| has_key(&waiting.command));
        if keyed && !self.unsent.contains(&re) {
            self.parked.insert(re);
        }
        keyed
    }
    /// Queues a parked command for resending, under the same key and number.
    pub(super) fn unpark(&mut self, id: u64) {
        if self.parked.remove(&id) {
            self.resent += 1;
            self.unsent.insert(id);
        }
    }
    /// Handles a lost connection. Commands with a key and callers' reads are queued again in their original order.
    /// Returns the waiters of the other sent commands.
    pub(super) fn on_disconnect(&mut self) -> Vec<W> {
        let mut failed = Vec::new();
        for (id, waiting) in self.waiting.iter_mut().filter(|(id, _)| !self.unsent.contains(id)) {
            waiting.lost_connections = waiting.lost_connections.saturating_add(1);
            if !waiting.may_be_resent() {
                failed.push(*id);
            }
        }
        let waiters = failed.iter().filter_map(|id| self.waiting.remove(id)?.waiter).collect();

        self.resent += (self.waiting.len() - self.unsent.len()) as u64;
        self.unsent = self.waiting.keys().copied().collect();
        self.parked.clear();
        self.fire_and_forget.clear();
        waiters
    }
    /// Clears the outbox and returns all waiters.
    pub(super) fn end(&mut self) -> Vec<W> {
        let waiting = std::mem::take(self).waiting;
        waiting.into_values().filter_map(|waiting| waiting.waiter).collect()
    }
    /// Returns the number of commands that have no response yet.
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }
    /// Returns the number of commands that were resent.
    pub(super) fn resent(&self) -> u64 {
        self.resent
    }
}

#[cfg(test)]
mod tests;
