//! A connection's in-flight commands and their order. Pure.
//!
//! Commands are pipelined, and after an owner dies each one is routed to the new owner independently. To preserve
//! order, each command names its predecessor in the same log. The owner rejects a command that arrives out of order,
//! and the session holds it until all earlier ones are answered. This is go-back-N as in Kafka's idempotent producer
//! (KIP-98), with keys instead of sequence numbers.

use actors_model::command::Command;
use actors_store::LogId;
use proto::ts::Micros;
use std::collections::VecDeque;

/// After this many out-of-order rejections, a command is resent only once it is first in the queue. Otherwise a run of
/// n commands that are all refused would be sent up to n times.
const OUT_OF_ORDER_MAX: u32 = 2;

/// A command, with the data needed to reply to it.
pub(super) struct PendingCommand {
    pub(super) re: u64,
    pub(super) log: LogId,
    pub(super) command: Command,
    /// The message text, which an RTM reply repeats.
    pub(super) text: String,
    /// The time at which the command was received.
    pub(super) at_us: Micros,
    /// The memory of a long message.
    pub(super) _lease: Option<Box<cluster::memory::Lease>>,
}

struct Entry {
    number: u32,
    pending: PendingCommand,
    /// Whether the command is held back instead of in flight.
    is_held: bool,
    out_of_order: u32,
}

/// The unanswered commands in arrival order. There are at most `actors.posts_in_flight_max`.
#[derive(Default)]
pub(super) struct InFlightCommands {
    entries: VecDeque<Entry>,
    last_number: u32,
}

impl InFlightCommands {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds a command and returns its number if it should be sent now. It is held if its predecessor in the same log is
    /// held.
    pub(super) fn push(&mut self, pending: PendingCommand) -> Option<u32> {
        self.last_number = self.last_number.wrapping_add(1);
        let is_held = self.before(self.len(), &pending.log).is_some_and(|before| before.is_held);
        self.entries.push_back(Entry { number: self.last_number, pending, is_held, out_of_order: 0 });
        (!is_held).then_some(self.last_number)
    }

    /// Returns a command's log, and the command with its current predecessor filled in.
    pub(super) fn to_send(&self, number: u32) -> Option<(&LogId, Command)> {
        let at = self.position(number)?;
        let PendingCommand { log, command, .. } = &self.entries[at].pending;
        let after = self.before(at, log).map(|before| before.pending.command.key.clone());
        Some((log, Command { after: after.unwrap_or_default(), ..command.clone() }))
    }

    /// Returns the oldest command to a log, with its number.
    pub(super) fn first(&self, log: &LogId) -> Option<(u32, &PendingCommand)> {
        let entry = self.entries.iter().find(|entry| entry.pending.log == *log)?;
        Some((entry.number, &entry.pending))
    }

    pub(super) fn get_mut(&mut self, number: u32) -> Option<&mut PendingCommand> {
        self.position(number).map(|at| &mut self.entries[at].pending)
    }

    /// Holds a command that was rejected as out of order.
    pub(super) fn hold(&mut self, number: u32) -> Option<&mut PendingCommand> {
        let entry = self.position(number).map(|at| &mut self.entries[at])?;
        entry.is_held = true;
        entry.out_of_order += 1;
        Some(&mut entry.pending)
    }

    /// Removes a command that has been answered.
    pub(super) fn remove(&mut self, number: u32) -> Option<PendingCommand> {
        self.entries.remove(self.position(number)?).map(|entry| entry.pending)
    }

    /// Releases the held commands of a log that may now be sent, and returns their numbers in sending order.
    pub(super) fn release(&mut self, log: &LogId) -> Vec<u32> {
        let mut released = Vec::new();
        for entry in self.entries.iter_mut().filter(|entry| entry.pending.log == *log) {
            if !entry.is_held || (entry.out_of_order >= OUT_OF_ORDER_MAX && !released.is_empty()) {
                break;
            }
            entry.is_held = false;
            released.push(entry.number);
        }
        released
    }

    fn position(&self, number: u32) -> Option<usize> {
        self.entries.iter().position(|entry| entry.number == number)
    }

    fn before(&self, at: usize, log: &LogId) -> Option<&Entry> {
        self.entries.range(..at).rfind(|entry| entry.pending.log == *log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::command::{Command, Operation};
    use actors_store::LogId;
    use proto::id::{ConversationId, WorkspaceId};

    fn log(channel: &str) -> LogId {
        LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse(channel).unwrap())
    }
    fn push_command(all: &mut InFlightCommands, channel: &str) -> Option<u32> {
        let command = Command::system(format!("k{}", all.last_number.wrapping_add(1)), Operation::Join);
        all.push(PendingCommand {
            re: 0,
            log: log(channel),
            command,
            text: String::new(),
            at_us: 0,
            _lease: None,
        })
    }

    #[test]
    fn command_names_its_pending_predecessor_in_the_same_log() {
        let mut all = InFlightCommands::default();
        let numbers = ["C1", "C2", "C1", "C1"].map(|channel| push_command(&mut all, channel).unwrap());
        assert_eq!(numbers.map(|number| all.to_send(number).unwrap().1.after), ["", "", "k1", "k3"]);
        all.remove(3);
        assert_eq!(all.to_send(4).unwrap().1.after, "k1");
    }

    #[test]
    fn out_of_order_command_blocks_only_its_own_log() {
        let mut all = InFlightCommands { last_number: u32::MAX - 1, ..InFlightCommands::default() };
        let [first, second] = ["C1", "C1"].map(|channel| push_command(&mut all, channel).unwrap());
        all.hold(second);
        assert_eq!(["C1", "C2"].map(|channel| push_command(&mut all, channel)), [None, Some(2)]);
        assert!(all.release(&log("C1")).is_empty());
        all.remove(first);
        assert_eq!(all.release(&log("C1")), [second, 1]);
        assert!(all.release(&log("C1")).is_empty(), "they are already in flight");
    }

    #[test]
    fn run_of_refusals_sends_each_command_at_most_three_times() {
        let mut all = InFlightCommands::default();
        let mut in_flight: Vec<u32> = (0..32).filter_map(|_| push_command(&mut all, "C1")).collect();
        let mut sent = 0;
        while let Some((refused, behind)) = in_flight.split_first() {
            sent += in_flight.len();
            behind.iter().for_each(|number| _ = all.hold(*number));
            all.remove(*refused);
            in_flight = all.release(&log("C1"));
        }
        assert_eq!((all.len(), sent), (0, 32 + 31 + 30));
    }
}
