//! A session's part of write-behind: moves posts that are overdue or cannot be served now into the node's journal.

use super::in_flight::PendingCommand;
use super::mailbox::MailboxSender;
use super::{Session, ToSession};
use crate::write_behind::{Observer, Progress};
use actors_channel::channel::dedup::SKEW_US;
use actors_channel::home::Standing;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::conversation::{ConversationLimits, check_content};
use actors_slack::native;
use actors_store::LogId;
use proto::frame::WireForm;
use proto::key;
use proto::refusal::Refusal;
use proto::v1::Accepted;
use proto::v1::server_frame::Frame as Say;
use std::time::Duration;

/// The reply that a session sends to itself when a post is overdue. No owner refuses with a delay of zero.
const OVERDUE: Refusal = Refusal::Busy { retry_after_ms: 0 };
/// The reply to a command that would overtake journaled posts. If it is a post, it then joins them.
pub(super) const BEHIND_JOURNAL: Refusal = Refusal::Busy { retry_after_ms: 1000 };

impl Session {
    /// Starts to track the workspace's setting, if this node has a journal and the client is native.
    pub(super) fn watch_write_behind(&mut self) {
        let queues = if self.form == WireForm::Rtm { None } else { self.permit.gateway().write_behind() };
        self.write_behind = queues.map(|queues| queues.settings().watch(&self.login.workspace));
    }

    fn is_write_behind(&self) -> bool {
        self.write_behind.as_ref().is_some_and(|setting| setting.is_on())
    }

    /// Gives a command without a key one that stays recognisable for as long as a post may wait in the journal.
    pub(super) fn keyed_for_journal(&self, command: Command) -> Command {
        if !command.key.is_empty() || !self.is_write_behind() {
            return command;
        }
        let host = &self.context().host;
        let random = u128::from(host.entropy().next_u64()) << 64 | u128::from(host.entropy().next_u64());
        command.keyed(key::mint(host.now_us(), random))
    }

    /// Returns whether the user's journaled posts to this log must be appended before any further command.
    pub(super) fn is_behind_journal(&self, log: &LogId) -> bool {
        let queues = self.permit.gateway().write_behind();
        self.write_behind.is_some() && queues.is_some_and(|queues| queues.has_backlog(log, &self.login.user))
    }

    /// Starts the time after which an unanswered command is overdue.
    pub(super) fn watch_for_overdue(&self, number: u32) {
        if self.is_write_behind() {
            let context = self.context();
            let mailbox = self.mailbox.sender();
            let wait = context.host.sleep(Duration::from_millis(context.config.write_behind_after_ms));
            context.host.spawn("overdue post", async move {
                wait.await;
                mailbox.send_transient(ToSession::Answered(number, Box::new(Err(OVERDUE))));
            });
        }
    }

    /// Journals the pending posts to a command's log if the reply calls for that. Returns whether the reply needs no
    /// further handling.
    pub(super) fn journal_instead(&mut self, number: u32, reply: &Result<CommandResult, Refusal>) -> bool {
        let Err(refusal) = reply else { return false };
        let is_overdue = *refusal == OVERDUE;
        if (is_overdue || refusal.retry_after_ms() > 0)
            && self.is_write_behind()
            // The journal is for all workspaces, and must not take what one of them sends above its limit.
            && !self.context().router.is_throttled_anywhere(&self.login.workspace)
            && let Some(log) = self.pending.get_mut(number).map(|pending| pending.log.clone())
        {
            // Only a prefix of the log's commands may move, or posts would overtake a command that stays.
            while let Some((first, _)) = self.pending.first(&log).filter(|(_, post)| self.journal(post)) {
                self.pending.remove(first);
            }
            if self.pending.get_mut(number).is_none() {
                self.pending.release(&log).into_iter().for_each(|next| self.resend(next));
                return true;
            }
        }
        is_overdue
    }

    fn journal(&self, pending: &PendingCommand) -> bool {
        let Some(queues) = self.permit.gateway().write_behind() else { return false };
        self.is_acceptable(pending)
            && queues.accept(
                &pending.log,
                &pending.command,
                observer(self.mailbox.sender(), pending, self.form),
            )
    }

    /// Returns whether a command is a post that its channel is likely to take, and that cannot be appended twice.
    fn is_acceptable(&self, PendingCommand { log, command, .. }: &PendingCommand) -> bool {
        let Operation::Post { content, .. } = &*command.verb else { return false };
        let config = &self.context().config;
        let now = self.context().host.now_us();
        let limits = ConversationLimits {
            text_chars_max: config.text_chars_max,
            json_bytes_max: config.json_bytes_max,
            message_edits_max: config.message_edits_max,
            rows_max: config.channel_rows_max,
        };
        // The owner finds an old key only by its timestamp, and only if that is not far ahead of the append.
        let is_searchable = key::time_us(&command.key).is_some_and(|us| us <= now + SKEW_US / 2);
        // The client of a workspace that is leaving resends its post to the new home.
        let standing = self.context().router.known_standing(&log.workspace);
        is_searchable
            && standing.is_none_or(Standing::is_served)
            && key::check(&command.key, now).is_ok()
            && self.cursors.follows(&log.channel)
            && check_content(content, &limits).is_ok()
    }
}

/// Returns an observer that sends a post's progress to its client.
fn observer(mailbox: MailboxSender, pending: &PendingCommand, form: WireForm) -> Observer {
    let re = pending.re;
    let channel = pending.log.channel.to_string();
    let key = pending.command.key.clone();
    Box::new(move |progress| {
        let frame = match progress {
            _ if re == 0 => return,
            Progress::Accepted => {
                let accepted = Accepted { channel: channel.clone(), key: key.clone() };
                native::server_frame(re, Say::Accepted(accepted), form)
            }
            Progress::Finished(result) => native::reply(re, &channel, &result, form),
        };
        mailbox.send_past_capacity(ToSession::Frame(Box::new(frame)));
    })
}
