//! Runs follow-ups, the commands that a channel's events cause in other logs. Each runs in its own task.

use super::dedup::SKEW_US;
use super::outbox::StartedFollowUp;
use super::reply_guard::ReplyGuard;
use super::{ActiveChannel, ChannelMsg, deleted_files, load};
use crate::router::{Router, back_off};
use crate::{file_shares, home};
use actors_model::command::{Command, Operation};
use actors_model::{follow_ups, unread};
use actors_store::live::with_deleted;
use actors_store::{LogId, READ_ROWS_MAX, Store, StoreError};
use cluster::host::{FaultPoint, Host};
use proto::code;
use proto::id::{ChannelId, UserId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::Event;
use proto::v1::event::Body;
use ractor::{ActorRef, ActorStatus};
use std::sync::Arc;

/// The name of a follow-up's task.
pub const FOLLOW_UP: &str = "channel follow-up";

/// Returns the follow-ups of an event, each with its target log.
pub(super) fn follow_ups_of(
    log: &LogId,
    event: &Event,
    is_member: impl Fn(&UserId) -> bool,
) -> Vec<(LogId, Command)> {
    let mut all = follow_ups::derive(log, event, is_member);
    all.extend(deleted_files::follow_ups(log, event));
    all
}

impl ActiveChannel {
    /// Starts all follow-ups that may run now, or reports that none is left.
    pub(crate) fn run_follow_ups(&mut self) {
        if self.outbox.is_empty() {
            return self.report_finished();
        }

        while let Some(StartedFollowUp { seq, log, mut command, failures }) = self.outbox.next() {
            let router = self.args.router.clone();
            let host = self.args.host().clone();
            let own = self.args.id.clone();
            let channel = self.myself.clone();
            let may_repeat = router.has_homes() && matches!(*command.verb, Operation::Post { .. });
            let has_files =
                matches!(&*command.verb, Operation::Post { content, .. } if !content.files.is_empty());
            let store = self.args.store().clone();
            let guard = ReplyGuard::new(&self.myself, ChannelMsg::Followed(log.clone(), None));

            self.args.host().spawn(FOLLOW_UP, async move {
                if let Some(tries) = failures.checked_sub(1) {
                    host.sleep(back_off(tries)).await;
                }
                host.fault(FaultPoint::BeforeFollowUp);

                let mut is_new = true;
                if may_repeat {
                    match identify_post(&*store, (&own, seq), &log, &mut command).await {
                        Ok(answer) => is_new = answer,
                        Err(error) => {
                            return tracing::debug!(?log, %error, "cannot check a timer's post; will retry");
                        }
                    }
                }

                let mut refusal = if let Some(file) = deleted_files::file_of(&command) {
                    deleted_files::drop_if_deleted(&router, &*store, (&own, seq), file, &command).await.err()
                } else if is_new && has_files {
                    file_shares::post_scheduled(&router, &*store, &log, command.clone()).await.err()
                } else if is_new {
                    router.execute(log.clone(), command.clone()).await.err()
                } else {
                    None
                };
                if let Some(refusal) = &refusal {
                    if refusal.retry_after_ms() > 0 && !cluster::planted!(FollowUpGivesUp) {
                        // Let other logs go first. This one is retried later.
                        return;
                    }
                    // The refusal is permanent (the user no longer exists, for example), so the follow-up is complete.
                    tracing::warn!(?log, %refusal, "follow-up refused");
                }

                if refusal == Some(Refusal::Named(code::CHANNEL_NOT_FOUND)) {
                    // A notice would quote the message, which the deletion of its channel is about to remove.
                    match is_deleted(&*store, &log).await {
                        Ok(true) => refusal = None,
                        Ok(false) => {}
                        Err(error) => {
                            return tracing::debug!(?log, %error, "cannot check a refusal; will retry");
                        }
                    }
                }

                host.fault(FaultPoint::AfterFollowUp);
                if let Some(settled) =
                    follow_ups::settle_command(&own, seq, (&log, &command), refusal.as_ref())
                    && let Err(refusal) = record_outcome(&router, &host, (&channel, own), settled).await
                {
                    // The whole follow-up is retried under the same keys.
                    return tracing::debug!(?log, %refusal, "failed to record the follow-up's outcome");
                }
                guard.send(ChannelMsg::Followed(log, Some(seq)));
            });
        }
    }

    /// A takeover never repeats the follow-ups of a user's log, so those need no record.
    fn report_finished(&self) {
        if !matches!(self.args.id.channel, ChannelId::User(_))
            && let Some(end) = self.hot.as_ref().and_then(|hot| hot.log.unfollowed_end())
        {
            self.args.router.finished_logs().add(&self.args.id, end);
        }
    }

    /// Handles a follow-up that has completed or must be retried.
    pub(crate) fn on_follow_up_done(&mut self, log: &LogId, seq: Option<u64>) {
        self.outbox.finish(log, seq);
        if let Some(hot) = &mut self.hot {
            let followed = self.outbox.followed(hot.log.durable());
            hot.log.set_followed(followed);
        }
        self.run_follow_ups();
    }
}

#[cluster::boxed]
async fn is_deleted(store: &dyn Store, log: &LogId) -> Result<bool, StoreError> {
    let Some(channel) = log.channel.conversation() else { return Ok(false) };
    Ok(with_deleted(store).conversation(&log.workspace, channel).await?.is_some_and(|row| row.deleted))
}

/// Gives a timer's post the id of its occurrence. Returns false if an earlier home has posted it: a failover can keep
/// the post and lose the event that fired the timer, which then fires again under another key.
#[cluster::boxed]
async fn identify_post(
    store: &dyn Store,
    (own, seq): (&LogId, u64),
    log: &LogId,
    command: &mut Command,
) -> Result<bool, StoreError> {
    let fired = store.log(own, seq - 1, 1).await?.events;
    let Some(fired) = fired.first().filter(|event| event.seq == seq) else { return Ok(true) };
    let Some((due_us, id)) = follow_ups::timer_occurrence(own, fired) else { return Ok(true) };
    if let Operation::Post { client_msg_id, .. } = Arc::make_mut(&mut command.verb) {
        *client_msg_id = format!("{}{id}", unread::DEFERRED);
    }

    let generation = home::generation(fired.epoch);
    if generation == 0 {
        return Ok(true);
    }

    let sender = command.sender.as_ref().map_or("", |user| user.as_str());
    let mut after = last_before(store, log, due_us.saturating_sub(SKEW_US)).await?;
    loop {
        let events = store.log(log, after, READ_ROWS_MAX).await?.events;
        for event in &events {
            if event.sender == sender
                && matches!(&event.body, Some(Body::Posted(post)) if unread::unlabelled(&post.client_msg_id) == id)
            {
                return Ok(false);
            }
        }
        match events.last() {
            Some(last) if home::generation(last.epoch) < generation => after = last.seq,
            _ => return Ok(true),
        }
    }
}

/// Returns the seq of a log's last event that is dropped or older than `us`.
pub(super) async fn last_before(store: &dyn Store, log: &LogId, us: Micros) -> Result<u64, StoreError> {
    let mut before = 0u64;
    let mut later = load::tail(store, log).await? + 1;
    while before + 1 < later {
        let middle = before.midpoint(later);
        match store.log(log, middle - 1, 1).await?.events.first() {
            Some(event) if event.seq == middle && event.us >= us => later = middle,
            _ => before = middle,
        }
    }
    Ok(before)
}

/// Records a follow-up's outcome in the channel's own log. Retries while the channel is running and the error is
/// transient.
///
/// The follow-up itself is not retried here. A record of its refusal may have been written without an acknowledgement,
/// and a second attempt might succeed and contradict that record.
async fn record_outcome(
    router: &Router,
    host: &Host,
    (channel, own): (&ActorRef<ChannelMsg>, LogId),
    settled: Command,
) -> Result<(), Refusal> {
    let mut tries = 0;
    loop {
        let Err(refusal) = router.execute(own.clone(), settled.clone()).await else { return Ok(()) };
        host.sleep(back_off(tries)).await;
        if refusal.retry_after_ms() == 0 || channel.get_status() != ActorStatus::Running {
            return Err(refusal);
        }
        tries += 1;
    }
}
