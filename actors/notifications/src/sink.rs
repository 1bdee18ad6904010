//! The consumer's sink, which finds the recipients of new messages and adds the messages to their inboxes and queues.

use super::cursors::Cursors;
use super::directory::{self, Directory};
use super::facts::{self, FactReader, Facts};
use super::inbox::record::Recorder;
use super::prefs::Prefs;
use super::{BatchHook, MAIL_QUEUE, Notifier, PUSH_QUEUE, logs, medium, now_us, run_all};
use actors_channel::channel::load;
use actors_channel::consumer::stored::StoredCursors;
use actors_channel::consumer::{Batch, ConsumerError, Sink, SinkFuture};
use actors_channel::views::Views;
use actors_context::{Context, items};
use actors_model::access::{Actor, InWorkspace};
use actors_model::command::Command;
use actors_model::item_table::PutCondition;
use actors_model::message_text::Mentions;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, MessageKind, MessageRow, NotificationQueue, QueuedMessage};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// An older message notifies nobody, however far the consumer is behind.
const AGE_MAX_US: Micros = 24 * 3600 * 1_000_000;
/// An older event enters no inbox.
pub(crate) const INBOX_AGE_MAX_US: Micros = 7 * AGE_MAX_US;
/// For more candidates than this, the conversation's members are listed instead of looked up.
const LOOKUPS_MAX: usize = 8;

pub(super) struct NotificationSink {
    notifier: Notifier,
    cursors: Cursors,
    slots: StoredCursors,
    started_us: Micros,
    /// The time at which the first node with a mail server started.
    mail_since_us: OnceCell<Micros>,
}

/// New messages of one conversation.
struct Round<'a> {
    log: &'a LogId,
    directory: &'a Directory,
    mail_since_us: Option<Micros>,
    messages: Vec<Facts>,
}

impl Sink for NotificationSink {
    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        async move {
            // The first check thereby stores the time from which messages are mailed.
            self.mail_since_us().await.map_err(consumer_error)?;
            self.slots.of_slots(slots).await
        }
        .boxed()
    }

    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        self.slots.save_slots(moves)
    }

    fn prefers_large_deliveries(&self) -> bool {
        true
    }

    fn appends_slot_cursors(&self) -> bool {
        true
    }

    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        async move { self.read_cursors(logs).await.map_err(consumer_error) }.boxed()
    }

    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        async move { self.deliver_all(batches).await.map_err(consumer_error) }.boxed()
    }
}

fn consumer_error(refusal: Refusal) -> ConsumerError {
    ConsumerError(refusal.to_string())
}

impl NotificationSink {
    pub(super) fn new(notifier: Notifier) -> Self {
        let cursors = Cursors::new(&notifier.0.context);
        let started_us = now_us(&notifier.0.context);
        let Context { router, store, .. } = &notifier.0.context;
        let slots = StoredCursors::new(router.clone(), store.clone(), "notifications");
        Self { notifier, cursors, slots, started_us, mail_since_us: OnceCell::new() }
    }

    fn context(&self) -> &Context {
        &self.notifier.0.context
    }

    /// Returns the time of the oldest message that may be mailed, or `None` without a mail server.
    async fn mail_since_us(&self) -> Result<Option<Micros>, Refusal> {
        if !self.notifier.has_mail() {
            return Ok(None);
        }
        let load = || async move {
            let stored = logs::cluster_value(self.context(), "mail_since", self.started_us.to_string());
            Ok::<Micros, Refusal>(stored.await?.parse().unwrap_or(self.started_us))
        };
        Ok(Some(*self.mail_since_us.get_or_try_init(load).await?))
    }

    /// Returns the time of the oldest message that may notify anybody in a workspace.
    fn floor_us(&self, directory: &Directory, mail_since_us: Option<Micros>) -> Micros {
        let starts = mail_since_us.into_iter().chain(directory.push_since_us);
        let since_us = starts.map(|since_us| self.unless_future(since_us)).min().unwrap_or(Micros::MAX);
        since_us.max(now_us(self.context()).saturating_sub(AGE_MAX_US))
    }

    /// Ignores the start of mail or of a subscription if a clock that was ahead has dated it.
    fn unless_future(&self, since_us: Micros) -> Micros {
        if since_us > now_us(self.context()) { 0 } else { since_us }
    }

    fn inbox_floor_us(&self) -> Micros {
        now_us(self.context()).saturating_sub(INBOX_AGE_MAX_US)
    }

    /// A log without a recent event counts as processed, so old history is never read.
    async fn read_cursors(&self, logs: Vec<LogId>) -> Result<Vec<u64>, Refusal> {
        let mut cursors: Vec<Option<u64>> = logs.iter().map(|log| self.cursors.cached(log)).collect();
        let unknown: Vec<usize> = (0..logs.len()).filter(|at| cursors[*at].is_none()).collect();
        if !unknown.is_empty() {
            let unknown_logs: Vec<LogId> = unknown.iter().map(|at| logs[*at].clone()).collect();
            let heads = match self.context().views().heads(unknown_logs).await {
                // The consumer then reads each log, and skips the damaged one.
                Err(StoreError::Damaged(_)) => vec![None; unknown.len()],
                heads => heads?,
            };
            let floor_us = self.inbox_floor_us();
            for (at, head) in unknown.into_iter().zip(heads) {
                cursors[at] = Some(match head {
                    Some(head) if head.last_us < floor_us => head.tail,
                    head => self.cursors.read(&logs[at], head.map_or(0, |head| head.tail), floor_us).await?,
                });
            }
        }
        Ok(cursors.into_iter().flatten().collect())
    }

    async fn deliver_all(&self, batches: Vec<Batch>) -> Result<(), Refusal> {
        let mail_since_us = self.mail_since_us().await?;
        let workspaces: BTreeSet<WorkspaceId> =
            batches.iter().map(|batch| batch.log.workspace.clone()).collect();
        let directories = self.cursors.directories(workspaces).await?;
        let mut work = Vec::new();
        for (workspace, directory) in directories {
            let own = batches.iter().filter(|batch| batch.log.workspace == workspace).collect();
            work.push(self.deliver_in(workspace, directory, own, mail_since_us).boxed());
        }
        run_all(work).await
    }

    /// Processes the batches of one workspace.
    async fn deliver_in(
        &self,
        workspace: WorkspaceId,
        mut directory: Arc<Directory>,
        batches: Vec<&Batch>,
        mail_since_us: Option<Micros>,
    ) -> Result<(), Refusal> {
        // Only email reaches users whose settings predate the directory. Subscribing a device enters them.
        if mail_since_us.is_some() && !directory.is_complete {
            directory::complete(self.context(), &workspace).await?;
            directory = Arc::new(Directory::read(self.context(), &workspace, 0).await?);
        }
        let mut work = Vec::new();
        for batch in batches {
            work.push(self.deliver_batch(batch, &directory, mail_since_us).boxed());
        }
        run_all(work).await
    }

    async fn deliver_batch(
        &self,
        batch: &Batch,
        directory: &Directory,
        mail_since_us: Option<Micros>,
    ) -> Result<(), Refusal> {
        let context = self.context();
        let log = &batch.log;
        let floor_us = self.floor_us(directory, mail_since_us);
        let inbox_floor_us = self.inbox_floor_us();
        let generation = context.router.require_home(&log.workspace).await?;
        let is_recent = |event: &&Event| !event.past && event.us >= inbox_floor_us;
        let events: Vec<&Event> = batch.events.iter().filter(is_recent).collect();

        let mut is_direct = self.cursors.is_direct(log);
        if let Some(channel) = log.channel.conversation() {
            let views = context.views().as_of(batch.end());
            if is_direct.is_none() && events.last().is_some_and(|event| event.us >= floor_us) {
                is_direct = views.conversation(log).await?.as_ref().map(facts::is_direct);
            }
            let mut reader = FactReader::new(log, channel, is_direct == Some(true)).cached_at(batch.end());
            let mut round = Round { log, directory, mail_since_us, messages: Vec::new() };
            let mut inboxes = Recorder::new(context, log, batch.end());
            let has_listeners = is_direct == Some(true) || directory.hears_any_post(channel.as_str());

            for event in events {
                let may_notify = has_listeners && event.us >= floor_us;
                // Most posts concern nobody, and need no facts.
                if !may_notify && !directory.has_keywords() && addresses_nobody(event) {
                    continue;
                }
                if let Some(Body::Reacted(reacted)) = &event.body {
                    inboxes.add_reaction(event, reacted.target_us).await?;
                } else if let Some(edited) = edited_message(event) {
                    inboxes.add_mentions(&reader.read(context, &edited).await?, directory);
                } else if let Some(post) = new_post(event) {
                    let mut facts = reader.read(context, &post).await?;
                    inboxes.add_post((event, &post), &mut facts, directory).await?;
                    if post.us >= floor_us {
                        round.messages.push(facts);
                    }
                }
            }

            // The sender checks a queued reply against the followers, so new followers are stored first.
            let recorded = inboxes.finish().await;
            let mut work = Vec::new();
            for user in self.candidates(&round, views).await? {
                work.push(self.notify(&round, user).boxed());
            }
            run_all(work).await.and(recorded)?;
            if let Some(hook) = context.router.extensions().get::<BatchHook>() {
                hook(context, batch).await?;
            }
        }

        self.cursors.advance(batch, generation, is_direct);
        Ok(())
    }

    /// Returns the members whom any of the messages may notify.
    async fn candidates(&self, round: &Round<'_>, views: Views<'_>) -> Result<BTreeSet<UserId>, StoreError> {
        let store = &self.context().store;
        let log = round.log;
        let mut users = round.directory.candidates(&round.messages);
        for facts in &round.messages {
            users.extend(facts.mentioned.iter().chain(facts.followers.iter()).cloned());
        }
        let is_for_all = round.messages.iter().any(|facts| facts.is_direct || facts.is_broadcast);
        let is_reachable = |user: &UserId| {
            (round.mail_since_us.is_some() || round.directory.devices.contains_key(user))
                && round.messages.iter().any(|facts| facts.sender != user.as_str())
        };
        users.retain(is_reachable);

        let mut members = BTreeSet::new();
        if is_for_all || users.len() > LOOKUPS_MAX {
            for (user, _) in load::all_pages(|after| store.members(log, after, READ_ROWS_MAX)).await? {
                if is_reachable(&user) && (is_for_all || users.contains(&user)) {
                    members.insert(user);
                }
            }
            return Ok(members);
        }

        for user in users {
            if views.is_member(log, &user).await? {
                members.insert(user);
            }
        }
        Ok(members)
    }

    /// Adds the messages that a member wants to each of their queues.
    async fn notify(&self, round: &Round<'_>, user: UserId) -> Result<(), Refusal> {
        let context = self.context();
        let workspace = &round.log.workspace;
        let row = context.store.user(workspace, &user).await?;
        let Some(row) = row.filter(|row| Actor::of(row).may(InWorkspace::BeNotified).is_ok()) else {
            return Ok(());
        };

        let mut queues: Vec<(String, Micros)> = Vec::new();
        for device in round.directory.devices.get(&user).into_iter().flatten() {
            queues.push((format!("{PUSH_QUEUE}{}", device.id), device.since_us));
        }
        let mail_since_us = if row.email.is_empty() { None } else { round.mail_since_us };
        if queues.is_empty() && mail_since_us.is_none() {
            return Ok(());
        }

        let prefs = Prefs::read(context, workspace, &user).await?;
        if !prefs.refuses_mail
            && let Some(since_us) = mail_since_us
        {
            queues.push((MAIL_QUEUE.to_owned(), since_us));
        }

        let mut work = Vec::new();
        for facts in &round.messages {
            for (queue, since_us) in &queues {
                if facts.us >= self.unless_future(*since_us) && prefs.wants(&user, facts) {
                    work.push(self.enqueue(workspace, &user, queue, facts).boxed());
                }
            }
        }
        run_all(work).await
    }

    /// Adds a message to a queue, under a key that makes a repetition a no-op even after the message was sent.
    async fn enqueue(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        queue: &str,
        facts: &Facts,
    ) -> Result<(), Refusal> {
        let hash = Sha256::digest(format!("{queue}/{}/{}", facts.channel, facts.us).as_bytes());
        let key = proto::key::mint(facts.us, u128::from_be_bytes(std::array::from_fn(|at| hash[at])));
        let change = NotificationQueue {
            user: user.to_string(),
            messages: vec![QueuedMessage { channel: facts.channel.to_string(), us: facts.us }],
            at_us: facts.us.min(now_us(self.context())) + self.notifier.delay_us(queue, facts.rings()),
            ..NotificationQueue::default()
        };
        let command =
            Command::system(key, items::keep(queue, What::NotificationQueue(change), PutCondition::Either));

        match self.context().execute(logs::user_log(workspace, user), command).await {
            Ok(done) if !done.retried => {
                metrics::counter!("waggle_notifications_queued_total", "medium" => medium(queue))
                    .increment(1);
                Ok(())
            }
            // A node with another delay has added the message, or the log cannot tell any more whether one has.
            Ok(_) | Err(Refusal::KeyReused | Refusal::BadKey(_)) => Ok(()),
            Err(refusal) => Err(refusal),
        }
    }
}

/// Returns whether an event posts a message that is no reply and has no mention.
fn addresses_nobody(event: &Event) -> bool {
    let Some(Body::Posted(posted)) = &event.body else { return false };
    let has_no_mention = |content| Mentions::of(content) == Mentions::default();
    posted.thread_us == 0 && posted.content.as_ref().is_none_or(has_no_mention)
}

/// Returns the version of a message that its author's edit stores, unless it has been replaced or deleted since.
fn edited_message(event: &Event) -> Option<MessageRow> {
    let Some(Body::Edited(edited)) = &event.body else { return None };
    let content = edited.content.as_ref().filter(|content| !content.redacted && !event.sender.is_empty())?;
    let us = edited.target_us;
    let sender = event.sender.clone();
    Some(MessageRow { us, sender, content: Some(content.clone()), ..MessageRow::default() })
}

/// Returns the message that an event posts, unless it is deleted.
fn new_post(event: &Event) -> Option<MessageRow> {
    let Some(Body::Posted(posted)) = &event.body else { return None };
    let content = posted.content.as_ref().filter(|content| !content.redacted)?;
    Some(MessageRow {
        us: event.us,
        sender: event.sender.clone(),
        content: Some(content.clone()),
        thread_us: posted.thread_us,
        reply_broadcast: posted.reply_broadcast,
        kind: MessageKind::Plain.into(),
        client_msg_id: posted.client_msg_id.clone(),
        ..MessageRow::default()
    })
}
