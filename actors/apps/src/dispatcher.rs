//! An app's dispatcher: subscribes to the bot's logs and delivers envelopes to the app's connections.
//!
//! Owns: the unacknowledged envelopes and the app's delivery progress.
//! Promises: every subscribed event is delivered until it is acknowledged or its retries run out, even after a crash.
//! May lose: the last seconds of acknowledgements in a crash; those events are redelivered with the same ids. An
//! interaction's acknowledgement is saved immediately, so that the app does not run it twice.
//! Never does: stay subscribed without connections, or write to the store for each event.

mod home;
mod lanes;

use crate::event_filter::EventFilter;
use crate::events_http::HTTP_TIMEOUT;
use crate::in_process_socket::{SessionOutput, SessionReader, socket_pair};
use crate::outbox::{ACK_TIMEOUT, Envelope, Lane, Outbox};
use crate::progress::ProgressCheckpoint;
use crate::socket_mode::ToAppConnection;
use crate::{progress, response};
use actors_channel::router;
use actors_channel::router::Router;
use actors_context::Context;
use actors_model::idempotency::Args;
use actors_model::login;
use actors_model::login::Login;
use actors_session::gateway::Gateway;
use actors_session::session;
use actors_slack::json::stored::StoredJson;
use actors_slack::json::{Object, object};
use actors_store::{LogId, StoreError};
use proto::close::CloseCode;
use proto::code;
use proto::frame::{self, WireForm};
use proto::id::ChannelId;
use proto::refusal::Refusal;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{ClientFrame, Cursor, Deliver, HeardLog, Hello};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Interval between checks of unacknowledged envelopes.
const TICK: Duration = Duration::from_millis(500);
/// Interval between saves of the delivery progress, while it advances.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a dispatcher stays alive without connections. Most apps reconnect immediately.
const LINGER: Duration = Duration::from_secs(10);
/// Maximum time that a connection waits for the dispatcher to subscribe. Clients expect a prompt `hello`.
const JOIN_DELAY_MAX: Duration = Duration::from_secs(2);
/// The error shown to a command's user when the app does not acknowledge in time (Slack's code).
const TIMEOUT: &str = code::OPERATION_TIMEOUT;

/// A message to a dispatcher.
pub(crate) enum ToAppDispatcher {
    /// A connection registers.
    Join(JoinRequest),
    /// A connection has ended.
    Leave(u64),
    /// A connection ended because the app was unreachable. Its envelopes count as not sent.
    Unreachable(u64),
    /// The app acknowledged an envelope, optionally with a response to the interaction.
    Acked(String, Option<Value>),
    /// HTTP delivery of an envelope failed for this reason.
    Rejected(String, &'static str),
    /// Saving the progress succeeded or failed.
    Saved(bool),
    /// The node is stopping, so the progress must be saved now.
    Save(oneshot::Sender<()>),
}

/// A connection's request to register. The reply is the connection count, or `None` if the limit is reached. It is sent
/// once the dispatcher has subscribed, so the connection receives all later events.
pub(crate) struct JoinRequest {
    pub(crate) number: u64,
    pub(crate) sender: mpsc::Sender<ToAppConnection>,
    pub(crate) answer: oneshot::Sender<Option<usize>>,
    pub(crate) lane: Lane,
}

/// A registered connection.
struct ConnectionHandle {
    number: u64,
    sender: mpsc::Sender<ToAppConnection>,
    lane: Lane,
}

/// Delivers one app's events on one node.
pub(crate) struct AppDispatcher {
    context: Context,
    gateway: Gateway,
    login: Login,
    myself: mpsc::WeakSender<ToAppDispatcher>,
    connections: Vec<ConnectionHandle>,
    /// Connections waiting for the first subscription. `None` once it is established.
    waiting: Option<Vec<JoinRequest>>,
    outbox: Outbox,
    filter: Option<EventFilter>,
    session: Option<SessionReader>,
    /// The number of consecutive failed subscription attempts, and the time of the next one.
    failures: u32,
    subscribe_at: Duration,
    /// Whether there is unsaved progress.
    is_dirty: bool,
    is_saving: bool,
    saves_at: Duration,
    /// The time at which the dispatcher started or last lost a connection.
    idle_since: Duration,
    /// Whether the app's access has been revoked.
    is_revoked: bool,
    /// The workspace's generation when the progress was read.
    generation: u32,
    /// The deadline for stopping once the log moves to another node. The dispatcher stops earlier if no acknowledgement
    /// is outstanding.
    stop_deadline: Option<Duration>,
}

impl AppDispatcher {
    pub(super) fn new(
        context: Context,
        gateway: Gateway,
        login: Login,
        myself: mpsc::WeakSender<ToAppDispatcher>,
    ) -> Self {
        let now = context.host.monotonic();
        Self {
            context,
            gateway,
            login,
            myself,
            connections: Vec::new(),
            waiting: Some(Vec::new()),
            outbox: Outbox::default(),
            filter: None,
            session: None,
            failures: 0,
            subscribe_at: now,
            is_dirty: false,
            is_saving: false,
            saves_at: now + SAVE_INTERVAL,
            idle_since: now,
            is_revoked: false,
            generation: 0,
            stop_deadline: None,
        }
    }

    /// Runs until there have been no connections for a while, the log moves or the app's access is revoked.
    pub(super) async fn run(mut self, mut mailbox: mpsc::Receiver<ToAppDispatcher>) {
        let mut tick = self.context.host.tick(TICK);
        while !self.should_stop() && self.is_at_home().await {
            let is_leaving = self.stop_deadline.is_some();
            if !is_leaving && !self.is_paused() {
                if self.session.is_none() && self.context.host.monotonic() >= self.subscribe_at {
                    self.subscribe().await;
                }
                self.dispatch();
            }

            let Self { session: tap, outbox, .. } = &mut self;
            let next_output = async {
                match tap {
                    Some(tap) if !outbox.is_full() && !is_leaving => tap.next().await,
                    _ => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                message = mailbox.recv() => match message {
                    Some(message) => self.handle(message),
                    None => break,
                },
                heard = next_output => self.handle_session_output(heard).await,
                () = &mut tick => {
                    tick = self.context.host.tick(TICK);
                    self.tick();
                    self.read_interactions_ahead().await;
                }
            }
        }

        // From here on, a joining connection finds this dispatcher stopped and starts a new one.
        mailbox.close();
        if let Some(dispatcher) = self.myself.upgrade() {
            crate::AppDispatchers::of(&self.context).remove(&self.login, &dispatcher);
        }
        if self.is_dirty && self.is_at_home().await {
            self.checkpoint().write().await;
        }
    }

    fn should_stop(&self) -> bool {
        let now = self.context.host.monotonic();
        let no_waiters = self.waiting.as_ref().is_none_or(Vec::is_empty);
        let is_alone =
            no_waiters && self.connections.is_empty() && now.saturating_sub(self.idle_since) >= LINGER;
        let has_left = self.stop_deadline.is_some_and(|until| until <= now || !self.outbox.has_in_flight());
        self.is_revoked || is_alone || has_left
    }

    fn handle(&mut self, message: ToAppDispatcher) {
        match message {
            ToAppDispatcher::Join(joining) => match &mut self.waiting {
                Some(waiting) if waiting.len() < crate::APP_CONNECTIONS_MAX => waiting.push(joining),
                _ => self.join(joining),
            },
            ToAppDispatcher::Leave(number) => self.remove_connection(number),
            ToAppDispatcher::Unreachable(number) => {
                self.outbox.undo_attempts(number);
                self.remove_connection(number);
            }
            ToAppDispatcher::Acked(id, payload) => self.acked(&id, payload),
            ToAppDispatcher::Rejected(id, why) => {
                let given_up = self.outbox.rejected(&id, self.context.host.monotonic(), why);
                self.give_up(given_up, if why == HTTP_TIMEOUT { TIMEOUT } else { code::DISPATCH_FAILED });
            }
            ToAppDispatcher::Saved(is_done) => {
                self.is_saving = false;
                self.is_dirty |= !is_done;
            }
            ToAppDispatcher::Save(answer) => {
                let note = (std::mem::take(&mut self.is_dirty) || self.is_saving).then(|| self.checkpoint());
                self.context.host.spawn("app progress", async move {
                    if let Some(note) = note {
                        note.write().await;
                    }
                    let _ = answer.send(()); // the caller may have stopped waiting
                });
            }
        }
    }

    fn join(&mut self, JoinRequest { number, sender, answer, lane }: JoinRequest) {
        let has_capacity = self.connections.len() < crate::APP_CONNECTIONS_MAX;
        if answer.send(has_capacity.then_some(self.connections.len() + 1)).is_ok() && has_capacity {
            self.connections.push(ConnectionHandle { number, sender, lane });
        }
    }

    /// Registers all waiting connections.
    fn admit_waiting(&mut self) {
        self.waiting.take().into_iter().flatten().for_each(|joining| self.join(joining));
    }

    fn remove_connection(&mut self, number: u64) {
        self.connections.retain(|line| line.number != number);
        self.outbox.release_connection(number);
        self.idle_since = self.context.host.monotonic();
    }

    fn acked(&mut self, id: &str, payload: Option<Value>) {
        let Some(envelope) = self.outbox.acked(id) else { return };
        self.is_dirty = true;
        metrics::counter!("waggle_app_envelopes_total", "outcome" => "acked").increment(1);
        if !envelope.is_interaction() {
            return;
        }
        self.saves_at = self.context.host.monotonic();
        self.save();
        self.spawn_response(
            envelope,
            payload.as_ref().and_then(Value::as_object).cloned().unwrap_or_default(),
        );
    }

    /// Applies the app's response to an interaction in a background task.
    fn spawn_response(&self, envelope: Envelope, payload: Object) {
        let context = self.context.clone();
        let args = Args::from_iter(payload);
        self.context.host.spawn("app answer", async move {
            if let Err(failure) = response::respond(&context, &envelope.answer_at, args, false).await {
                tracing::info!(error = %failure, "failed to apply an app's response to an interaction");
            }
        });
    }

    /// Abandons envelopes that the app did not accept, and counts them as delivered. The user of a slash command gets
    /// Slack's error message, and a warning: the app may have received the command and only failed to respond.
    fn give_up(&mut self, dropped: impl IntoIterator<Item = Envelope>, why: &str) {
        for envelope in dropped {
            tracing::warn!(
                bot = %self.login.user, envelope = envelope.id, why,
                "giving up on an envelope that the app did not acknowledge"
            );
            metrics::counter!("waggle_app_envelopes_total", "outcome" => "given_up").increment(1);
            self.is_dirty = true;
            if let Some(command) = envelope.payload["command"].as_str() {
                let text =
                    format!("{command} failed with the error \"{why}\". The app may have run it anyway.");
                self.spawn_response(envelope, object(json!({ "text": text })));
            }
        }
    }

    /// Subscribes to the bot's logs, starting from the app's progress.
    async fn subscribe(&mut self) {
        match self.open().await {
            Ok(tap) => self.session = Some(tap),
            Err(refusal) => {
                tracing::info!(bot = %self.login.user, %refusal, "failed to subscribe to an app's events; will retry");
                self.schedule_resubscribe();
                if self.gateway.is_closed() {
                    self.leave();
                }
            }
        }
    }

    async fn open(&mut self) -> Result<SessionReader, Refusal> {
        if self.filter.is_none() {
            let mut filter =
                EventFilter::open(self.context.clone(), self.login.clone()).await.map_err(login::refusal)?;
            filter.stored_json = StoredJson::Verbatim;
            self.generation = self.context.router.require_home(&self.login.workspace).await?;
            let saved =
                progress::read(&self.context, &self.log(), self.generation).await.map_err(login::refusal)?;
            let is_known = !saved.logs.is_empty();
            self.outbox.advance_interactions_to(saved.interactions_seq);
            saved.logs.into_iter().for_each(|(channel, seq)| self.outbox.advance_to(channel, seq));
            if is_known {
                self.add_joined_conversations().await.map_err(login::refusal)?;
            }
            self.filter = Some(filter);
        }

        let permit = self.gateway.try_admit()?.pinned();
        let cursor = |(channel, seq): (&ChannelId, u64)| Cursor { channel: channel.to_string(), seq };
        let hello =
            Hello { cursors: self.outbox.processed_positions().map(cursor).collect(), ..Hello::default() };
        // The progress is in the store, so a rollback takes it back together with the logs.
        let generation = actors_channel::home::client_generation(&self.context.router, self.generation);
        let hello = Hello { generation, knows_generation: true, ..hello };
        let hello = ClientFrame { id: 1, frame: Some(Ask::Hello(hello)) };

        let (socket, tap) = socket_pair(frame::encode_client(&hello, WireForm::Proto));
        let shard = permit.shard();
        let login = Some(self.login.clone());
        let session = session::run(permit, socket, WireForm::Proto, login);
        self.context.host.spawn_on(shard, "app session", session);
        Ok(tap)
    }

    /// Adds the conversations that the bot joined while the app was offline, each starting at the join.
    async fn add_joined_conversations(&mut self) -> Result<(), StoreError> {
        let joined = self.context.all_joined(&self.login.workspace, &self.login.user).await?;
        for (channel, row) in joined.into_iter().filter(|(_, row)| !row.left) {
            let channel = ChannelId::from(channel);
            if !self.outbox.has_log(&channel) {
                self.outbox.set_position(channel, row.seq.saturating_sub(1));
            }
        }
        Ok(())
    }

    fn schedule_resubscribe(&mut self) {
        self.session = None;
        self.subscribe_at = self.context.host.monotonic() + router::back_off(self.failures);
        self.failures += 1;
    }

    async fn handle_session_output(&mut self, received: SessionOutput) {
        let payload = match received {
            SessionOutput::Frame(payload) => payload.frame,
            SessionOutput::End(code) => {
                let is_refused = |refused: CloseCode| code == Some(refused.number());
                if is_refused(CloseCode::Revoked) || is_refused(CloseCode::NotAuthenticated) {
                    self.admit_waiting();
                    for line in &self.connections {
                        // A connection that is not reading will end on its own.
                        let _ = line.sender.try_send(ToAppConnection::Disconnect("link_disabled"));
                    }
                    self.is_revoked = true;
                }
                return self.schedule_resubscribe();
            }
        };

        match payload {
            Some(Say::Welcome(welcome)) => self.handle_welcome(welcome.following).await,
            Some(Say::Deliver(deliver)) => {
                if let Err(error) = self.handle_events(deliver).await {
                    tracing::warn!(bot = %self.login.user, %error, "failed to process an event for an app; will retry");
                    self.schedule_resubscribe();
                }
            }
            Some(Say::SkipTo(skip)) => {
                if let Ok(channel) = ChannelId::parse(&skip.channel) {
                    self.outbox.advance_to(channel, skip.seq.saturating_sub(1));
                }
            }
            Some(Say::GoAway(_)) => self.leave(),
            _ => {}
        }
    }

    async fn handle_welcome(&mut self, following: Vec<Cursor>) {
        self.failures = 0;
        let is_new = self.outbox.processed_positions().next().is_none();
        let following = following.into_iter();
        let following = following.filter_map(|at| Some((ChannelId::parse(&at.channel).ok()?, at.seq)));
        let following: Vec<_> = following.collect();

        let is_late = |channel: &ChannelId| channel.conversation().is_some() && !self.outbox.has_log(channel);
        if !is_new && following.iter().any(|(channel, _)| is_late(channel)) {
            // The bot joined a conversation after the list was read. Start that one at the join too, not at the tail.
            match self.add_joined_conversations().await {
                Ok(()) => {
                    // Conversations that the bot's log does not list start at the tail.
                    let rest = following.into_iter().filter(|(channel, _)| !self.outbox.has_log(channel));
                    let rest: Vec<_> = rest.collect();
                    rest.into_iter().for_each(|(channel, seq)| self.outbox.set_position(channel, seq));
                }
                Err(error) => {
                    tracing::info!(bot = %self.login.user, %error, "failed to subscribe to an app's events; will retry")
                }
            }
            return self.schedule_resubscribe();
        }

        for (channel, seq) in following {
            self.outbox.set_position(channel, seq);
        }
        // Save a new app's starting position now, so that it survives a failure before the first acknowledgement.
        if is_new && !self.checkpoint().write().await {
            self.is_dirty = true;
        }
        self.admit_waiting();
    }

    async fn handle_events(&mut self, Deliver { channel, events }: Deliver) -> Result<(), StoreError> {
        let (Ok(channel), Some(filter)) = (ChannelId::parse(&channel), &mut self.filter) else {
            return Ok(());
        };
        for event in events {
            let previous = self.session.as_mut().and_then(|session| session.before_edit(&channel, event.seq));
            if event.seq <= self.outbox.processed_seq(&channel) {
                continue;
            }
            let envelopes = filter.envelopes_for(&channel, &event, previous).await?;
            self.outbox.enqueue(&channel, event.seq, envelopes);
            // A checkpoint is itself an event in the bot's log, and normally needs no new checkpoint. It does if a
            // replaced dispatcher has overwritten ours with older progress.
            let is_further = |log: &HeardLog| {
                ChannelId::parse(&log.channel)
                    .is_ok_and(|of| of != channel && self.outbox.acked_position(&of) > log.seq)
            };
            self.is_dirty |= progress::checkpoint_in(&event).is_none_or(|logs| logs.iter().any(is_further));
        }
        Ok(())
    }

    /// Stops delivery because the log has moved or is about to. The app's connections register on the new owner.
    fn leave(&mut self) {
        self.stop_deadline.get_or_insert(self.context.host.monotonic() + ACK_TIMEOUT);
        self.waiting = None;
    }

    fn tick(&mut self) {
        let now = self.context.host.monotonic();
        if !self.context.router.is_local(Router::slot(&self.log())) || self.gateway.is_draining() {
            self.leave();
        }
        if let Some(waiting) = &mut self.waiting {
            waiting.retain(|joining| !joining.answer.is_closed());
            if !waiting.is_empty() && now.saturating_sub(self.idle_since) >= JOIN_DELAY_MAX {
                self.admit_waiting();
            }
        }
        let dropped = self.outbox.tick(now);
        self.give_up(dropped, TIMEOUT);
        self.save();
    }

    /// Saves the delivery progress in the background if a save is due.
    fn save(&mut self) {
        let now = self.context.host.monotonic();
        if self.is_dirty && !self.is_saving && now >= self.saves_at {
            self.is_dirty = false;
            self.is_saving = true;
            self.saves_at = now + SAVE_INTERVAL;
            let note = self.checkpoint();
            let myself = self.myself.clone();
            self.context.host.spawn("app progress", async move {
                let is_done = note.write().await;
                if let Some(dispatcher) = myself.upgrade() {
                    let _ = dispatcher.send(ToAppDispatcher::Saved(is_done)).await;
                }
            });
        }
    }

    fn log(&self) -> LogId {
        Context::user(&self.login.workspace, &self.login.user)
    }

    /// Returns a checkpoint of the current delivery progress.
    fn checkpoint(&self) -> ProgressCheckpoint {
        let log = |(channel, seq): (&ChannelId, u64)| HeardLog { channel: channel.to_string(), seq };
        let logs = self.outbox.acked_positions().map(log).chain(self.interaction_progress()).collect();
        ProgressCheckpoint {
            context: self.context.clone(),
            log: self.log(),
            logs,
            generation: self.generation,
        }
    }
}
