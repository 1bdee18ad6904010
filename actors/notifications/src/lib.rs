//! Notifications by email and Web Push, for users who are away, and every user's [`inbox`].
//!
//! Owns: the node's attempts to send, and its consumer of the conversations' logs.
//! Promises: a message enters each recipient's queue once, and is checked again just before it is sent; no post waits.
//! May lose: a running attempt, which is repeated when its lease ends. Queues, cursors and devices are in the store.
//! Never does: store a message's text, or notify of an imported message.

pub mod account;
mod compose;
mod cursors;
pub mod devices;
mod directory;
mod facts;
pub mod inbox;
pub mod last_mail;
mod logs;
pub mod prefs;
mod quiet_hours;
mod seen;
mod sender;
mod sink;
pub mod threads;
pub mod transport;
mod unread;
pub mod unsubscribe;

pub use logs::{shared_logs, user_log};

use actors_channel::consumer::{Batch, Consumer, Scope};
use actors_channel::extensions::Service;
use actors_context::Context;
use actors_model::command::CommandResult;
use actors_model::item_table::PutCondition;
use actors_model::user_log::notification_queue::{LEASE_US, due_us};
use actors_store::{LogId, READ_ROWS_MAX};
use aws_lc_rs::hmac;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use prefs::Prefs;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{FellDue, ItemKind, NotificationQueue, Preference};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OnceCell, Semaphore};
use transport::{Mailer, Pusher};

/// The id of the item with the secret from which keys are derived.
const SECRET_ITEM_ID: &str = "secret";
/// The id of a user's queue of emails.
const MAIL_QUEUE: &str = "mail";
/// The start of the id of a device's queue.
const PUSH_QUEUE: &str = "push:";
/// Maximum number of concurrent attempts to push.
const PUSH_ATTEMPTS_MAX: usize = 64;
/// Maximum number of attempts that run or wait. A further one is repeated when its lease ends.
const WAITING_MAX: usize = 10_000;
/// Number of workspaces, logs, recipients or messages that the consumer processes at a time, at each of these levels.
const CONCURRENCY: usize = 8;

/// The means by which a node notifies users.
#[derive(Clone)]
pub struct Settings {
    /// The mail server, if there is one.
    pub mailer: Option<Arc<dyn Mailer>>,
    /// The time for which a message must be unread before it is mailed.
    pub mail_delay: Duration,
    /// The Web Push client, unless push is off.
    pub pusher: Option<Arc<dyn Pusher>>,
    /// The time for which a message must be unread before it is pushed.
    pub push_delay: Duration,
}

/// Further work on each batch that the consumer reads, which saves a second consumer and its cursors. A node puts it in
/// its router's extensions. It must be repeatable, because any failure repeats the batch.
pub type BatchHook = for<'a> fn(&'a Context, &'a Batch) -> BoxFuture<'a, Result<(), Refusal>>;

struct Shared {
    context: Context,
    settings: Settings,
    secret: OnceCell<String>,
    /// Notifications wait here first, so that an email about an account does not queue behind all of them.
    mail_attempts: Semaphore,
    mail_connections: Semaphore,
    push_attempts: Semaphore,
    waiting: Semaphore,
}

/// A node's notification service. Cheap to clone.
#[derive(Clone)]
pub struct Notifier(Arc<Shared>);

impl Notifier {
    /// Starts the service. Only a node that may own logs needs to follow them. Call it at most once.
    pub fn start(context: &Context, mut settings: Settings, follows_logs: bool) {
        settings.mailer = settings.mailer.map(|mailer| last_mail::observed(context, mailer));
        let connections = settings.mailer.as_ref().map_or(1, |mailer| mailer.connections_max());
        let this = Self(Arc::new(Shared {
            context: context.clone(),
            settings,
            secret: OnceCell::new(),
            mail_attempts: Semaphore::new(connections),
            mail_connections: Semaphore::new(connections),
            push_attempts: Semaphore::new(PUSH_ATTEMPTS_MAX),
            waiting: Semaphore::new(WAITING_MAX),
        }));
        context.router.extensions().register(Service::Notifier, this.clone());
        if follows_logs {
            let sink = Arc::new(sink::NotificationSink::new(this));
            Consumer::start(
                "notifications",
                Scope::Owned,
                context.router.clone(),
                context.store.clone(),
                sink,
            );
        }
    }

    /// Returns the node's service, once it has started.
    pub fn of(context: &Context) -> Option<Self> {
        context.router.extensions().get()
    }

    /// Returns whether a log's timer must wait, because the log holds queues and the service has not started yet.
    pub fn is_awaited_by(context: &Context, log: &LogId) -> bool {
        logs::is_internal(log) && Self::of(context).is_none()
    }

    /// Starts an attempt if a timer has leased a queue. The timer does not wait for it.
    pub fn timer_fired(context: &Context, log: &LogId, done: &CommandResult) {
        let body = done.event.as_ref().and_then(|event| event.body.as_ref());
        if let Some(Body::FellDue(FellDue { id, left: Some(left), .. })) = body
            && let Some(What::NotificationQueue(queue)) = &left.what
            && let Some(this) = Self::of(context)
        {
            context.host.spawn("notify", sender::run(this, log.clone(), id.clone(), queue.clone()));
        }
    }

    /// Returns whether the node has a mail server.
    pub fn has_mail(&self) -> bool {
        self.0.settings.mailer.is_some()
    }

    /// Like [`Self::push_key`], for a workspace that may have come from another region.
    #[cluster::boxed]
    pub async fn push_key_of(&self, workspace: &WorkspaceId) -> Result<Option<String>, Refusal> {
        let Some(pusher) = &self.0.settings.pusher else { return Ok(None) };
        Ok(pusher.public_key(&self.key(Some(workspace), "vapid").await?))
    }

    /// Derives the key for a purpose from the secret that a workspace carries, or else from the cluster's.
    async fn key(&self, workspace: Option<&WorkspaceId>, purpose: &str) -> Result<[u8; 32], Refusal> {
        let context = &self.0.context;
        let carried = if let Some(workspace) = workspace
            && context.router.has_homes()
        {
            context.value(&logs::cursors(workspace), SECRET_ITEM_ID).await?
        } else {
            None
        };
        let secret = match &carried {
            Some(secret) => secret,
            None => self.0.secret.get_or_try_init(|| cluster_secret(context)).await?,
        };
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), purpose.as_bytes());
        Ok(std::array::from_fn(|at| tag.as_ref()[at]))
    }

    /// Returns the time for which a queue's messages must be unread.
    fn delay_us(&self, queue: &str, rings: bool) -> Micros {
        if rings && queue != MAIL_QUEUE {
            return 0;
        }
        let Settings { mail_delay, push_delay, .. } = &self.0.settings;
        let delay = if queue == MAIL_QUEUE { mail_delay } else { push_delay };
        delay.as_micros() as u64
    }
}

/// Returns the time by which queues are scheduled and expire. Their timers fire by it too, so notifications continue
/// after a jump of the clock, and none is scheduled years ahead.
fn now_us(context: &Context) -> Micros {
    context.router.clock().estimate_us()
}

/// Returns the cluster's secret, which the first node that needs it generates.
async fn cluster_secret(context: &Context) -> Result<String, Refusal> {
    let mut random = [0; 32];
    context.host.entropy().fill(&mut random);
    logs::cluster_value(context, SECRET_ITEM_ID, hex::encode(random)).await
}

/// Makes a workspace carry the secret of its first home, so that its push subscriptions and unsubscribe links work in
/// every later one. Call it before the workspace is copied to another region.
#[cluster::boxed]
pub async fn prepare_copy(context: &Context, workspace: &WorkspaceId) -> Result<(), Refusal> {
    let secret = What::Preference(Preference { value: cluster_secret(context).await? });
    logs::put(context, &logs::cursors(workspace), SECRET_ITEM_ID, secret, PutCondition::Absent).await
}

/// Runs all of the work, even if some fails, and returns the first error.
fn run_all<'a>(work: Vec<BoxFuture<'a, Result<(), Refusal>>>) -> BoxFuture<'a, Result<(), Refusal>> {
    let results = stream::iter(work).buffer_unordered(CONCURRENCY).collect::<Vec<_>>();
    results.map(|results| results.into_iter().collect::<Result<(), Refusal>>()).boxed()
}

/// Returns the metric label for a queue's id.
fn medium(queue: &str) -> &'static str {
    if queue == MAIL_QUEUE { "mail" } else { "push" }
}

/// Applies a change to the settings in [`prefs::NAMES`], and returns the user's settings.
#[cluster::boxed]
pub async fn prefs_changed(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<Prefs, Refusal> {
    let prefs = directory::refresh(context, workspace, user).await?;
    wake(context, workspace, user).await;
    Ok(prefs)
}

/// Makes a user's queues due, because Do Not Disturb may have ended. If that fails, they are due within an hour.
#[cluster::boxed]
pub async fn wake(context: &Context, workspace: &WorkspaceId, user: &UserId) {
    let log = logs::user_log(workspace, user);
    let woken = async {
        let queues = context.store.items(&log, ItemKind::NotificationQueue, None, READ_ROWS_MAX).await?;
        for (id, _) in queues.rows {
            let user = user.to_string();
            let at_us = now_us(context);
            let change = What::NotificationQueue(NotificationQueue { user, at_us, ..Default::default() });
            logs::put(context, &log, &id, change, PutCondition::Either).await?;
        }
        Ok::<(), Refusal>(())
    };
    if let Err(refusal) = woken.await {
        tracing::debug!(?log, %refusal, "failed to advance a user's notifications; they are sent later");
    }
}

/// Makes a log's queues due, because they may have been scheduled or leased by a clock that was ahead.
#[cluster::boxed]
pub async fn reschedule(context: &Context, log: &LogId) -> Result<(), Refusal> {
    for (id, item) in context.all_items(log, ItemKind::NotificationQueue).await? {
        let Some(What::NotificationQueue(queue)) = item.what else { continue };
        let at_us = now_us(context);
        // This leaves a running attempt alone, even if its node's clock is a little ahead.
        if due_us(&queue) > at_us + 2 * LEASE_US {
            // A change that names the lease ends it.
            let change = NotificationQueue { at_us, messages: Vec::new(), evicted: 0, ..queue };
            logs::put(context, log, &id, What::NotificationQueue(change), PutCondition::Either).await?;
        }
    }
    Ok(())
}
