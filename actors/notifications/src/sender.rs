//! One attempt to send a leased queue: check its messages, wait if the user is present or paused, send, and record the
//! result in the queue's log.

use super::prefs::{self, Prefs};
use super::transport::SendError;
use super::unread::{Checker, Unread};
use super::{MAIL_QUEUE, Notifier, PUSH_QUEUE, compose, devices, logs, medium, now_us};
use actors_channel::router::back_off;
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_model::item_table::PutCondition;
use actors_model::language::Language;
use actors_store::LogId;
use futures::future::BoxFuture;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::{Micros, SECOND_US};
use proto::v1::item_row::What;
use proto::v1::{NotificationQueue, Presence, PushDevice, QueuedMessage, UserRow};
use std::time::Duration;

/// Maximum wait for one of the node's concurrent attempts. With [`SEND_TIMEOUT`], it must fit into the lease.
const WAIT_TIMEOUT: Duration = Duration::from_secs(45);
/// Maximum duration of the exchange with a mail server or push service.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum interval between attempts.
const RETRY_MAX_US: Micros = 3600 * SECOND_US;
/// Interval between attempts that fail because the store does.
const STORE_RETRY_US: Micros = 20 * SECOND_US;
/// Interval between attempts for a message that is dated in the future, and whose age is therefore unknown.
const UNDATED_RETRY_US: Micros = 60 * SECOND_US;
/// A message that could not be sent for this long is dropped.
const EXPIRY_US: Micros = 3 * 24 * 3600 * SECOND_US;
/// A message is not pushed if the user is active this long after it. Their open client has shown it.
const PUSH_WHILE_ACTIVE_US: Micros = 600 * SECOND_US;

/// The reason why an attempt failed: its metric label, and the details.
struct Failed(&'static str, String);

impl<E: Into<Refusal>> From<E> for Failed {
    fn from(error: E) -> Self {
        let refusal: Refusal = error.into();
        Self("store", refusal.to_string())
    }
}

enum Destination {
    Mail,
    /// The stored address cannot be read. Mail waits for its repair as it does for a server, until it expires.
    DamagedAddress,
    Push(PushDevice),
}

struct Attempt<'a> {
    notifier: &'a Notifier,
    context: &'a Context,
    workspace: &'a WorkspaceId,
    user: UserId,
    id: &'a str,
    queue: &'a NotificationQueue,
    /// The messages to remove from the queue.
    finished: Vec<QueuedMessage>,
    /// The metric label of the reason for each of them that was not sent.
    dropped: Vec<&'static str>,
    /// The time of the next attempt, unless it follows from the age of the messages.
    next_us: Option<Micros>,
}

/// Makes the attempt for a queue that a timer has just leased.
#[cluster::boxed]
pub(super) async fn run(notifier: Notifier, log: LogId, id: String, queue: NotificationQueue) {
    let shared = &*notifier.0;
    let medium = medium(&id);
    let Ok(user) = UserId::parse(&queue.user) else { return };

    let attempts = if id == MAIL_QUEUE { &shared.mail_attempts } else { &shared.push_attempts };
    let Ok(_waiting) = shared.waiting.try_acquire() else { return count_failure(medium, "busy") };
    let Ok(permit) = shared.context.host.timeout(WAIT_TIMEOUT, attempts.acquire()).await else {
        return count_failure(medium, "busy");
    };
    if shared.context.router.serves(&log.workspace).await == Ok(false) {
        // The result could not be recorded. The workspace's home repeats the attempt when the lease ends.
        return;
    }

    let mut attempt = Attempt {
        notifier: &notifier,
        context: &shared.context,
        workspace: &log.workspace,
        user,
        id: &id,
        queue: &queue,
        finished: Vec::new(),
        dropped: Vec::new(),
        next_us: None,
    };
    let result = Box::pin(attempt.make()).await;
    drop(permit);

    if let Err(Failed(cause, error)) = &result {
        let workspace = &log.workspace;
        let user = &queue.user;
        tracing::warn!(%workspace, %user, medium, %error, "failed to send a notification; it stays queued");
        if *cause == "store" {
            attempt.next_us = Some(now_us(&shared.context) + STORE_RETRY_US);
        }
    }
    let is_sent = attempt.finished.len() > attempt.dropped.len();
    Box::pin(attempt.record(&log)).await;

    // The counters move after the record, so that they describe the stored queue.
    for cause in attempt.dropped {
        count_dropped(medium, cause, 1);
    }
    if queue.evicted > 0 {
        count_dropped(medium, "overflow", queue.evicted.into());
    }
    if is_sent {
        metrics::counter!("waggle_notifications_sent_total", "medium" => medium).increment(1);
    }
    match result {
        Ok(Some(cause)) => {
            metrics::counter!("waggle_notifications_postponed_total", "medium" => medium, "cause" => cause)
                .increment(1);
        }
        Ok(None) => {}
        Err(Failed(cause, _)) => count_failure(medium, cause),
    }
}

fn count_failure(medium: &'static str, cause: &'static str) {
    metrics::counter!("waggle_notifications_failed_total", "medium" => medium, "cause" => cause).increment(1);
}

fn count_dropped(medium: &'static str, cause: &'static str, count: u64) {
    metrics::counter!("waggle_notifications_dropped_total", "medium" => medium, "cause" => cause)
        .increment(count);
}

impl Attempt<'_> {
    /// Returns the metric label of the reason if the queue was postponed.
    async fn make(&mut self) -> Result<Option<&'static str>, Failed> {
        let context = self.context;
        let workspace = self.workspace;
        let queue = self.queue;
        let user = self.user.clone();
        let row = context.store.user(workspace, &user).await?;
        let Some(mut row) = row.filter(|row| Actor::of(row).may(InWorkspace::BeNotified).is_ok()) else {
            return Ok(self.drop_rest("no_access"));
        };

        let prefs = Prefs::read(context, workspace, &user).await?;
        let destination = match self.id.strip_prefix(PUSH_QUEUE) {
            Some(id) => Box::pin(devices::find(context, workspace, &user, id)).await?.map(Destination::Push),
            None if prefs.refuses_mail || row.email.is_empty() => None,
            None => match crate::account::address_if_intact(context, (workspace, &user), &row).await? {
                Some(address) => {
                    row.email = address.text;
                    (!row.email.is_empty()).then_some(Destination::Mail)
                }
                None => Some(Destination::DamagedAddress),
            },
        };
        let Some(destination) = destination else { return Ok(self.drop_rest("no_destination")) };

        // This comes first, because a user may read a message just before they resume or disconnect.
        let reason_to_wait = self.reason_to_wait(&prefs).await?;
        let mut checker = Checker::new(context, workspace, &user, &prefs).await?;
        let mut unread = Vec::new();
        for message in &queue.messages {
            let is_expired = message.us + EXPIRY_US < now_us(context);
            let verdict = if is_expired { Err("expired") } else { Box::pin(checker.check(message)).await? };
            match verdict {
                Ok(message) => unread.push(message),
                Err(cause) => {
                    self.finished.push(message.clone());
                    self.dropped.push(cause);
                }
            }
        }
        if unread.is_empty() {
            return Ok(None);
        }

        let delay_us = self.notifier.delay_us(self.id, unread.iter().any(|message| message.rings));
        let now_us = now_us(context);
        // A message that is dated in the future has had its delay in the queue.
        let due_us = if unread[0].row.us > now_us { now_us } else { unread[0].row.us + delay_us };
        let is_stale =
            self.id != MAIL_QUEUE && unread[unread.len() - 1].row.us + PUSH_WHILE_ACTIVE_US < now_us;
        match reason_to_wait {
            Some("active") if is_stale => Ok(self.drop_rest("active")),
            Some(cause) => Ok(Some(cause)),
            None if due_us > now_us => {
                self.next_us = Some(due_us);
                Ok(Some("early"))
            }
            None if let Some(until_us) = self.paused_until_us(&destination) => {
                self.next_us = Some(now_us + until_us.saturating_sub(context.host.now_us()));
                Ok(Some("throttled"))
            }
            None => Box::pin(self.send(destination, &row, prefs.language, &unread)).await.map(|()| None),
        }
    }

    fn paused_until_us(&self, destination: &Destination) -> Option<Micros> {
        let Destination::Push(device) = destination else { return None };
        self.notifier.0.settings.pusher.as_ref()?.paused_until_us(device)
    }

    /// Drops all messages that are not finished yet.
    fn drop_rest(&mut self, cause: &'static str) -> Option<&'static str> {
        self.finished.clone_from(&self.queue.messages);
        self.dropped.resize(self.finished.len(), cause);
        None
    }

    /// Returns `dnd` or `active` if the user is not to be notified now.
    async fn reason_to_wait(&mut self, prefs: &Prefs) -> Result<Option<&'static str>, Failed> {
        let context = self.context;
        let now_us = now_us(context);
        let scheduled = prefs.quiet_period(now_us).filter(|(start_us, _)| *start_us <= now_us);
        let snoozed_us = prefs::snoozed_until(context, self.workspace, &self.user).await?;
        let paused_us = scheduled.map_or(0, |(_, end_us)| end_us).max(snoozed_us);
        if paused_us > now_us {
            self.next_us = Some(paused_us.min(now_us + RETRY_MAX_US));
            return Ok(Some("dnd"));
        }
        let log = Context::user(self.workspace, &self.user);
        let status = context.router.query_presence(&log).await?;
        Ok((status.presence == Presence::Active).then_some("active"))
    }

    async fn send(
        &mut self,
        destination: Destination,
        row: &UserRow,
        language: Language,
        unread: &[Unread],
    ) -> Result<(), Failed> {
        let notifier = self.notifier;
        let context = self.context;
        let workspace = self.workspace;
        let user = self.user.clone();
        let settings = &notifier.0.settings;
        let recipient = compose::Recipient { user: &user, row, language };

        let exchange: BoxFuture<'_, Result<(), SendError>> =
            match (destination, &settings.mailer, &settings.pusher) {
                (Destination::DamagedAddress, ..) => {
                    return Err(Failed("address", "the stored email address is damaged".to_owned()));
                }
                (Destination::Mail, Some(mailer), _) => {
                    let mail = compose::mail(notifier, workspace, recipient, unread).await?;
                    Box::pin(async move {
                        let _connection = notifier.0.mail_connections.acquire().await;
                        mailer.send(mail).await
                    })
                }
                (Destination::Push(device), _, Some(pusher)) => {
                    let key = notifier.key(Some(workspace), "vapid").await?;
                    pusher.send(key, device, compose::push(context, workspace, recipient, unread).await?)
                }
                _ => {
                    return Err(Failed(
                        "unreachable",
                        "this node's configuration turns the medium off".to_owned(),
                    ));
                }
            };

        // After a pause of this node, another one may be about to repeat the attempt.
        if now_us(context) + SEND_TIMEOUT.as_micros() as u64 > self.queue.lease_us {
            return Err(Failed("busy", "the checks took too long".to_owned()));
        }

        match context.host.timeout(SEND_TIMEOUT, exchange).await {
            Ok(Ok(())) => self.finished.clone_from(&self.queue.messages),
            Ok(Err(SendError::Gone(reason))) => {
                tracing::warn!(%workspace, %user, %reason, "dropped notifications that cannot be delivered");
                self.drop_rest("no_destination");
                if let Some(device) = self.id.strip_prefix(PUSH_QUEUE) {
                    Box::pin(devices::remove(context, workspace, &user, device)).await?;
                    devices::count_removal("expired");
                }
            }
            Ok(Err(SendError::Refused(reason))) => return Err(Failed("refused", reason)),
            Ok(Err(SendError::Unreachable(reason))) => return Err(Failed("unreachable", reason)),
            Err(_) => return Err(Failed("unreachable", format!("no answer within {SEND_TIMEOUT:?}"))),
        }
        Ok(())
    }

    /// Ends the lease and removes the finished messages. It retries while the lease lasts, because they would
    /// otherwise be sent again. The interval between attempts is the age of the newest message, so it doubles.
    async fn record(&self, log: &LogId) {
        let host = &self.context.host;
        let queue = self.queue;
        let ended_us = now_us(self.context);
        let newest_us = queue.messages.last().map_or(0, |message| message.us);
        let age_us =
            ended_us.checked_sub(newest_us).unwrap_or_else(|| UNDATED_RETRY_US.min(newest_us - ended_us));
        let change = NotificationQueue {
            messages: self.finished.clone(),
            at_us: self.next_us.unwrap_or(ended_us + age_us.clamp(SECOND_US, RETRY_MAX_US)),
            ..queue.clone()
        };

        let mut failures = 0;
        loop {
            let what = What::NotificationQueue(change.clone());
            let Err(refusal) = logs::put(self.context, log, self.id, what, PutCondition::Either).await else {
                return;
            };
            if now_us(self.context) > queue.lease_us || self.context.router.is_known_elsewhere(self.workspace)
            {
                return tracing::warn!(?log, %refusal, "failed to record a notification; it may be sent again");
            }
            host.sleep(back_off(failures)).await;
            failures += 1;
        }
    }
}
