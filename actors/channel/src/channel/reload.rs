//! Discards a channel's in-memory state when it no longer matches the log, and reloads the log or stops serving it.

use super::ActiveChannel;
use crate::mailbox_limiter::PendingReply;
use actors_model::command::Command;
use actors_store::StoreError;
use proto::refusal::Refusal;

impl ActiveChannel {
    /// Discards the in-memory state, reloads the log and reruns all commands that have no reply. If `reason` is given,
    /// nothing was written, and the pending events' commands are refused instead.
    pub(super) fn reload(&mut self, reason: Option<StoreError>) {
        let Some(log) = self.unload(reason.as_ref()) else { return };
        for staged in log.abandon() {
            match &reason {
                _ if staged.reply.is_answered() => {}
                Some(error) => {
                    let refusal = error.clone().into();
                    staged.reply.answer(Err(staged.command.refused(refusal)));
                }
                None if staged.command.attempt >= crate::router::RESENDS_MAX => {
                    staged.reply.answer(Err(Refusal::Unknown));
                }
                None => {
                    let attempt = staged.command.attempt + 1;
                    self.waiting.push_back((Command { attempt, ..staged.command }, staged.reply));
                }
            }
            self.waiting.extend(staged.idle.into_iter().map(|(command, reply, _)| (command, reply)));
        }
        self.waiting.extend(self.parking.take_all());
        self.waiting.extend(std::mem::take(&mut self.lookups).waiting);
        self.readers.extend(self.ahead.drain(..).map(|(reader, _)| reader));
        self.outbox.clear();
        self.load();
    }

    /// Reloads if the store is ahead of memory, because another owner has appended. A batch in flight detects this
    /// itself. A load in progress may have missed those rows, so the tail is checked again after it.
    pub(crate) fn tail_seen(&mut self, tail: u64) {
        if self.hot.is_none() {
            self.seen_while_loading = self.seen_while_loading.max(tail);
        }
        let behind = self.hot.as_ref().is_some_and(|hot| hot.log.is_idle() && hot.log.durable() < tail);
        if behind {
            metrics::counter!("waggle_channel_reloads_total").increment(1);
            self.reload(None);
        }
    }

    /// Stops serving the log because the store has lost acknowledged rows. New events would reuse the lost seqs, and
    /// clients that had received the lost events would confuse the two.
    pub(super) fn stop_serving(&mut self, lost: StoreError) {
        let Some(hot) = self.hot.take() else { return };
        let refuse = |command: &Command, reply: PendingReply| {
            reply.answer(Err(command.refused(lost.clone().into())));
        };
        for staged in hot.log.abandon() {
            refuse(&staged.command, staged.reply);
            staged.idle.into_iter().for_each(|(command, reply, _)| refuse(&command, reply));
        }
        self.parking.take_all().for_each(|(command, reply)| refuse(&command, reply));
        self.ahead.drain(..).for_each(|(reader, _)| reader.answer(Err(lost.clone())));
        self.outbox.clear();
        self.lost = Some(lost);
    }
}
