//! Handles a session's internal inputs: live events, replays, command replies and ticks.

use super::candidates::StartPosition;
use super::cursors::LiveEventAction;
use super::pings::PingAction;
use super::{CatchUpRead, EndReason, PendingCommand, RECONNECT_URL_TICKS, Session, ToSession};
use crate::relocation::MOVED;
use crate::shard::ShardMessage;
use actors_channel::relay_message::Typing;
use actors_channel::router::{RESENDS_MAX, back_off};
use actors_channel::trace_buffer::{TraceSpan, TraceStage};
use actors_model::command::{Command, CommandResult};
use actors_slack::delivery::Delivery;
use actors_slack::native;
use actors_store::{LogId, StoreError};
use proto::close::CloseCode;
use proto::frame::{self, WireForm};
use proto::id::{ChannelId, ConversationId};
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Beacon, Cursor, Event, GoAway, Lagging, MemberRow, SkipTo, Typed};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

impl Session {
    pub(super) fn handle_message(&mut self, message: ToSession) {
        if self.ending == Some(EndReason::Close(CloseCode::Revoked)) {
            // Nothing that was queued behind the token's revocation may be delivered.
            return;
        }

        match message {
            ToSession::Event(delivery) => self.live_event(&delivery),
            ToSession::LastEvent(count, delivery) => {
                let frames = self.out.len();
                self.live_event(&delivery);
                if self.out.len() > frames {
                    self.traced_writes.push((count, delivery));
                }
            }
            ToSession::Typing(typed) => self.send_typing(&typed),
            ToSession::Answered(number, result) => self.handle_reply(number, *result),
            ToSession::Lost(number) => self.handle_lost_reply(number),
            ToSession::Again(number) => self.resend(number),
            ToSession::Frame(frame) => self.out.push(*frame),
            ToSession::Presence => self.send_presence(),
            ToSession::Unheard => self.needs_login_check = true,
            ToSession::Thawed => self.needs_login_confirmation = true,
            ToSession::Tick => self.tick(),
            ToSession::GoAway(leave) => self.go_away(leave.0, leave.1),
            ToSession::Goodbye => self.goodbye(),
            ToSession::Leave => self.end(CloseCode::GoingAway),
        }
    }

    fn live_event(&mut self, delivery: &Arc<Delivery>) {
        match self.cursors.live(&delivery.log.channel, delivery.event.seq) {
            LiveEventAction::Send => self.emit(delivery),
            // Act on a revocation even if it is out of order: reading the earlier events may take a long time.
            LiveEventAction::Drop if self.is_revoked_by(delivery) => self.end(CloseCode::Revoked),
            LiveEventAction::Drop if revokes_all_tokens(delivery) => self.needs_login_confirmation = true,
            LiveEventAction::Drop => {}
        }
    }

    /// Sends the next event of a subscribed log and applies its effects to this session.
    fn emit(&mut self, delivery: &Arc<Delivery>) {
        let native = self.form != WireForm::Rtm;
        let of_conversation = delivery.log.channel.conversation().is_some();

        // The event is queued before its effects apply, so that a user still receives their own leave or revocation.
        if native || (of_conversation && !self.is_echo(delivery)) {
            self.pings.sent();
            let restricted = delivery.for_login(&self.login);
            let shown = restricted.as_ref().unwrap_or(delivery);
            let frames = shown.frames(&self.context().config.public_url, self.form);
            self.out.extend(frames.iter().cloned());
        }
        if let (Some(edits), Some(Body::Edited(_) | Body::Deleted(_))) = (&self.edits, &delivery.event.body) {
            let _ = edits.try_send(delivery.clone());
        }
        if let Some(profiles) = &mut self.profiles {
            profiles.note(&delivery.event);
        }
        // These RTM frames need rows from the store.
        if !native && (!of_conversation || matches!(delivery.event.body, Some(Body::Renamed(_)))) {
            self.own_log_events.push(delivery.clone());
        }
        if !of_conversation && let Some(setting) = &self.write_behind {
            setting.observe(delivery);
        }
        if !native
            && let Some(text) = actors_slack::rtm::subscription_frame(self.login.user.as_str(), delivery)
        {
            self.out.push(frame::text(text.as_bytes()));
        }

        // Whatever ends access takes effect here, before the next event. Whatever must await is left to `run_deferred`.
        match &delivery.event.body {
            Some(Body::Left(_) | Body::ConversationLeft(_)) if cluster::planted!(LeftStillFollows) => {}
            Some(Body::Left(left)) if left.user == self.login.user.as_str() => {
                // Unsubscribe immediately: no event after this seq may reach a user who has left.
                self.cursors.leave(&delivery.log.channel);
                self.leaves.push(delivery.log.channel.clone());
                // The earlier membership has ended, so a deferred rejoin now takes effect.
                let now = self.rejoins.extract_if(.., |(channel, _)| *channel == delivery.log.channel);
                self.joins.extend(now);
            }
            Some(Body::ConversationJoined(joined)) => {
                if let Ok(channel) = ConversationId::parse(&joined.channel) {
                    let before = if cluster::planted!(JoinFollowedEarly) { 2 } else { 1 };
                    self.joins.push((channel.into(), joined.seq.saturating_sub(before)));
                }
            }
            Some(Body::ConversationLeft(left)) => {
                // The cursor passes a leave without a `Left` event if the conversation's log no longer holds it.
                let channel = ConversationId::parse(&left.channel).map(ChannelId::from);
                self.unverified_memberships.extend(channel.ok().filter(|channel| {
                    self.cursors.position(channel).is_some_and(|cursor| cursor >= left.seq)
                }));
            }
            Some(Body::UserChanged(changed))
                if changed.role != 0 && changed.user == self.login.user.as_str() =>
            {
                // A restriction holds from this event on. Only the store can lift one, because this may be a replay.
                self.login.is_guest |= changed.guest;
                self.needs_login_confirmation = true;
            }
            _ if self.is_revoked_by(delivery) => self.end(CloseCode::Revoked),
            _ if revokes_all_tokens(delivery) => self.needs_login_confirmation = true,
            _ => {}
        }
    }

    fn is_revoked_by(&self, delivery: &Delivery) -> bool {
        let Some(Body::TokenRevoked(revoked)) = &delivery.event.body else { return false };
        revoked.hash == self.login.token_hash && !cluster::planted!(RevokedStaysOpen)
    }

    /// Returns whether the event is the client's own post. RTM sends an ack to the sender and the message to everyone
    /// else.
    fn is_echo(&mut self, delivery: &Delivery) -> bool {
        let found = self.echoes.iter().position(|key| *key == delivery.event.key);
        found.map(|position| self.echoes.remove(position)).is_some()
    }

    /// Handles the result of a catch-up read.
    pub(super) fn handle_replay(&mut self, read: CatchUpRead) {
        let CatchUpRead { channel, after, replay } = read;
        if self.cursors.position(&channel) != Some(after) {
            // The log was left or resubscribed at another cursor during the read, so the result does not continue it.
            return;
        }

        let replay = match replay {
            Ok(replay) => replay,
            Err(StoreError::Damaged(damage)) if channel.conversation().is_some() => {
                // Reconnecting would not repair the log, so the client continues with its other conversations.
                super::handshake::report_damaged_log(&channel, &damage);
                self.cursors.unfollow(&channel);
                self.is_fully_subscribed = false;
                return self.leaves.push(channel);
            }
            Err(error) => {
                tracing::warn!(
                    %channel, %error,
                    "catch-up read failed; closing the session so that the client reconnects"
                );
                return self.end(CloseCode::Restarting);
            }
        };

        let first = replay.events.first().map_or(replay.first, |delivery| delivery.event.seq);
        if self.cursors.skip_to(&channel, first) {
            if self.form != WireForm::Rtm {
                let skip = SkipTo { channel: channel.to_string(), seq: first };
                self.out.push(native::server_frame(0, Say::SkipTo(skip), self.form));
            }
            if channel.conversation().is_some() {
                // The user's leave may be among the expired events. The log stays behind, so it is read again.
                return self.unverified_memberships.push(channel);
            }
        }

        for delivery in &replay.events {
            if self.cursors.read(&channel, delivery.event.seq) {
                self.emit(delivery);
            }
        }
        self.cursors.read_to(&channel, replay.tail);
    }

    /// Handles a queue overflow: the queued events were dropped, so every log is read again from its cursor.
    pub(super) fn lagged(&mut self) {
        self.cursors.lagged();
        if self.form != WireForm::Rtm {
            self.out.push(native::server_frame(0, Say::Lagging(Lagging {}), self.form));
        }
    }

    fn send_typing(&mut self, Typing { log, user, thread_us }: &Typing) {
        if *user == self.login.user || !self.cursors.follows(&log.channel) {
            return;
        }
        let typed = Typed { channel: log.channel.to_string(), user: user.to_string(), thread_us: *thread_us };
        self.out.push(match self.form {
            WireForm::Rtm => frame::text(actors_slack::rtm::typing(&typed.channel, &typed.user).as_bytes()),
            form => native::server_frame(0, Say::Typed(typed), form),
        });
    }

    fn handle_reply(&mut self, number: u32, result: Result<CommandResult, Refusal>) {
        if self.journal_instead(number, &result) {
            return;
        }
        let log = if Command::is_out_of_order(&result) {
            let Some(PendingCommand { log, command, .. }) = self.pending.hold(number) else { return };
            metrics::counter!("waggle_commands_out_of_turn_total").increment(1);
            let was_resent = result.err() == Some(Command::RESENT_OUT_OF_ORDER);
            command.attempt = command.attempt.max(was_resent.into());
            log.clone()
        } else {
            let Some(pending) = self.pending.remove(number) else { return };
            let log = pending.log.clone();
            self.send_reply(pending, result);
            log
        };
        self.pending.release(&log).into_iter().for_each(|next| self.resend(next));
    }

    fn send_reply(&mut self, pending: PendingCommand, result: Result<CommandResult, Refusal>) {
        if let Err(refusal) = &result {
            self.read_pause.note_refusal(refusal);
        }

        let result = result.map_err(|refusal| pending.command.refused(refusal));
        if matches!(result, Err(Refusal::Unavailable(_) | Refusal::OutOfReach(_) | Refusal::Unknown)) {
            metrics::counter!("waggle_session_commands_total", "outcome" => "failed").increment(1);
        } else {
            metrics::counter!("waggle_session_commands_total", "outcome" => "served").increment(1);
        }
        if let Ok(done) = &result {
            self.context().router.record_request_spans(&pending.log, done, pending.at_us);
        }
        if self.form == WireForm::Rtm {
            return self.answer_rtm(pending, &result);
        }
        if pending.re != 0 {
            let channel = pending.log.channel.text();
            self.out.push(native::reply(pending.re, &channel, &result, self.form));
        }
    }

    /// Schedules a resend, under the same key, of a command whose reply was lost inside the cluster.
    fn handle_lost_reply(&mut self, number: u32) {
        let Some(pending) = self.pending.get_mut(number) else { return };
        if pending.command.attempt >= RESENDS_MAX {
            return self.handle_reply(number, Err(Refusal::Unknown));
        }
        let wait = back_off(pending.command.attempt);
        pending.command.attempt += 1;
        let Some(permit) = self.mailbox.reserve() else {
            return self.handle_reply(number, Err(Refusal::Unknown));
        };
        let host = self.context().host.clone();
        let router = self.context().router.clone();
        self.context().host.spawn("session resend", async move {
            host.sleep(wait).await;
            router.wait_for_retry_budget().await;
            permit.send(ToSession::Again(number));
        });
    }

    pub(super) fn resend(&mut self, number: u32) {
        match self.mailbox.reserve() {
            Some(permit) => self.submit(permit, number),
            None => self.handle_reply(number, Err(Refusal::Busy { retry_after_ms: 500 })),
        }
    }

    /// Handles the shard's tick: pings the client or closes an idle connection, and announces the tails of logs that
    /// are behind.
    fn tick(&mut self) {
        match self.pings.tick() {
            PingAction::Dead => return self.end(CloseCode::Idle),
            PingAction::Ping => self.out.push(frame::ping(b"")),
            PingAction::Spare => {}
        }
        self.send_presence();
        self.send_reconnect_url();
        self.cursors.retry_stalled_reads();
        let tails = self.cursors.beacon();
        if self.form != WireForm::Rtm && !tails.is_empty() {
            let cursor = |(channel, seq): (ChannelId, u64)| Cursor { channel: channel.to_string(), seq };
            let beacon = Beacon { tails: tails.into_iter().map(cursor).collect() };
            self.out.push(native::server_frame(0, Say::Beacon(beacon), self.form));
        }
    }

    /// Periodically sends a URL with which an RTM client can reconnect without calling `rtm.connect`. Each URL stays
    /// valid until some time after the next is sent. No URL is sent if too many tickets are outstanding.
    fn send_reconnect_url(&mut self) {
        self.ticks += 1;
        if self.form != WireForm::Rtm || !self.ticks.is_multiple_of(RECONNECT_URL_TICKS) {
            return;
        }
        let every = Duration::from_millis(self.context().config.ping_interval_ms) * RECONNECT_URL_TICKS;
        self.push_reconnect_url(every);
    }

    /// Sends an RTM client a URL at its preferred gateway, valid for `longer` beyond a ticket's normal lifetime.
    fn push_reconnect_url(&mut self, longer: Duration) {
        let context = self.permit.context();
        let login = &self.login;
        if let Some(ticket) = context.tickets.issue_for_reconnect(login.clone(), longer) {
            let url = context.placement.socket_url(&login.workspace, &login.user, &format!("rtm/{ticket}"));
            self.out.push(frame::text(actors_slack::rtm::reconnect_url(&url).as_bytes()));
        }
    }

    /// Sends a native client advance notice of its drain time. A client that is moved also learns its new gateway.
    fn go_away(&mut self, reason: &str, delay: Duration) {
        if self.form != WireForm::Rtm {
            let delay_ms = u32::try_from(delay.as_millis()).unwrap_or(u32::MAX);
            let placement = &self.context().placement;
            let login = &self.login;
            // For other reasons the preferred gateway may be this node, before the others know that it is draining.
            let preferred = if reason == MOVED {
                placement.preferred_url(&login.workspace, &login.user, "connect")
            } else {
                None
            };
            let address = preferred.unwrap_or_else(|| placement.drain_url("connect"));
            let away = GoAway { reason: reason.to_owned(), delay_ms, address };
            self.out.push(native::server_frame(0, Say::GoAway(away), self.form));
        } else if reason == MOVED {
            self.push_reconnect_url(delay);
        }
    }

    /// Sends `goodbye` to an RTM client. RTM cannot express a delay, so its clients disconnect on receipt.
    fn goodbye(&mut self) {
        self.activity.moving();
        if self.form == WireForm::Rtm {
            self.out.push(frame::text(actors_slack::rtm::goodbye().as_bytes()));
        }
    }

    /// Records trace spans for the events that have been written to the socket.
    pub(super) fn trace_writes(&mut self) {
        for (count, last) in std::mem::take(&mut self.traced_writes) {
            let context = self.context();
            let &Event { us, seq, .. } = &last.event;
            let pushed = TraceSpan { us, seq, hop: TraceStage::Pushed, at_us: context.host.now_us(), count };
            context.router.trace_buffer().record(&last.log, [pushed]);
            let age = Duration::from_micros(context.host.now_us().saturating_sub(us));
            metrics::histogram!("waggle_message_delivery_duration_seconds").record_many(age, count as usize);
        }
    }

    pub(super) fn has_deferred(&self) -> bool {
        let own = !self.own_log_events.is_empty()
            || self.needs_login_check
            || self.profiles.as_ref().is_some_and(|profiles| profiles.is_due())
            || self.needs_login_confirmation
            || !self.unverified_memberships.is_empty()
            || !self.client_unsubscribed.is_empty();
        own || !self.joins.is_empty() || !self.leaves.is_empty() || !self.follow_requests.is_empty()
    }

    /// Runs the deferred work that needs to await: RTM events for the user and workspace logs, login and membership
    /// checks, and subscription changes.
    #[cluster::boxed]
    pub(super) async fn run_deferred(&mut self) {
        for delivery in std::mem::take(&mut self.own_log_events) {
            let texts =
                actors_conversations::user_events::own_events(self.permit.context(), &self.login, &delivery)
                    .await;
            self.out.extend(texts.iter().map(|text| frame::text(text.as_bytes())));
        }
        self.push_profiles().await;

        // A failed check adds a leave. Leaves precede joins, so that a rejoin is not removed by the leave before it.
        self.verify_memberships().await;
        self.check_login().await;
        self.resolve_unsubscriptions().await;
        for channel in std::mem::take(&mut self.leaves) {
            if !self.cursors.follows(&channel) {
                self.unfollow(&channel).await;
            }
        }
        if let Err(refusal) = self.follow_joins().await {
            tracing::warn!(
                %refusal,
                "failed to subscribe to a joined conversation; closing the session so that the client \
                 reconnects"
            );
            self.end(CloseCode::Restarting);
        }
        self.run_follow_requests().await;
    }

    /// Subscribes to newly joined conversations.
    ///
    /// A join from a replay of the user's log may have ended or been superseded by a later join. Subscribing from there
    /// would repeat events, or deliver events that the user may not see. As in the handshake, the member rows are
    /// therefore checked after the tails are known.
    async fn follow_joins(&mut self) -> Result<(), Refusal> {
        let mut joins = std::mem::take(&mut self.joins);
        joins.retain(|(channel, cursor)| {
            let position = self.cursors.position(channel);
            if position.is_some_and(|position| position <= *cursor) {
                self.rejoins.push((channel.clone(), *cursor));
            }
            position.is_none() && !self.cursors.was_unsubscribed(channel, cursor + 1)
        });
        if joins.is_empty() {
            return Ok(());
        }

        let channels: Vec<_> = joins.iter().map(|(channel, _)| channel.clone()).collect();
        let mut tails = self.subscribe(&channels).await?;
        let mut from = Vec::with_capacity(joins.len());
        for (channel, cursor) in joins {
            // The client may have received part of this membership on an earlier connection.
            let further =
                self.clamp_cursor(&channel, self.cursors.start_cursor(&channel, cursor), &mut tails).await;
            from.push((channel, cursor, further.max(cursor)));
        }

        let current = self.current_joins(from).await;
        let begun = self.start_following(current, tails).await;
        self.release_unfollowed(channels);
        begun
    }

    /// Returns the joins that the member rows still confirm, each with its start position.
    async fn current_joins(&mut self, joins: Vec<(ChannelId, u64, u64)>) -> Vec<(ChannelId, StartPosition)> {
        let channels = joins.iter().filter_map(|(channel, ..)| channel.conversation().cloned()).collect();
        let Some(rows) = self.member_rows(channels).await else { return Vec::new() };

        let mut current = Vec::new();
        for (channel, cursor, further) in joins {
            if rows.get(&channel).is_some_and(|row| row.seq == cursor + 1) {
                current.push((channel, StartPosition::After(further)));
            }
        }
        current
    }

    /// Ties each of the client's unsubscriptions to the membership that the member rows show now, even if neither the
    /// client nor this session has been notified of that membership yet.
    async fn resolve_unsubscriptions(&mut self) {
        let channels = Vec::from(std::mem::take(&mut self.client_unsubscribed));
        if channels.is_empty() {
            return;
        }
        let store = &self.context().store;
        let login = &self.login;
        match store.memberships(&login.workspace, &login.user, channels.clone()).await {
            Ok(members) => {
                for (channel, member) in channels.into_iter().zip(members) {
                    let since = member.map_or(0, |member| member.seq);
                    self.cursors.member_since(&channel.into(), since);
                }
            }
            Err(error) => {
                tracing::warn!(
                    %error,
                    "failed to read memberships; conversations that the client unsubscribed from may be \
                     resubscribed"
                )
            }
        }
    }

    /// Checks the member rows of subscribed conversations that the user may have left, and unsubscribes if so.
    async fn verify_memberships(&mut self) {
        let unverified = std::mem::take(&mut self.unverified_memberships);
        if unverified.is_empty() {
            return;
        }
        let channels = unverified.iter().filter_map(|channel| channel.conversation().cloned()).collect();
        let Some(rows) = self.member_rows(channels).await else { return };

        for channel in unverified {
            if !rows.contains_key(&channel) && !self.is_before_leave(&channel).await {
                self.cursors.unfollow(&channel);
                self.leaves.push(channel);
            }
        }
    }

    /// Returns whether the user's log shows a leave that the replay has yet to reach. An unreadable log shows none.
    async fn is_before_leave(&self, channel: &ChannelId) -> bool {
        let Some(cursor) = self.cursors.position(channel) else { return false };
        let rows = self.joined().await.unwrap_or_default();
        rows.iter().any(|(id, row)| channel.conversation() == Some(id) && cursor < row.left_seq)
    }

    /// Returns the member rows that the user has in these conversations. It makes a single read, because the session
    /// delivers nothing meanwhile. If the read fails, ends the session and returns `None`.
    async fn member_rows(&mut self, channels: Vec<ConversationId>) -> Option<BTreeMap<ChannelId, MemberRow>> {
        let login = &self.login;
        match self.context().store.memberships(&login.workspace, &login.user, channels.clone()).await {
            Ok(rows) => {
                let rows = channels.into_iter().zip(rows);
                Some(rows.filter_map(|(channel, row)| Some((channel.into(), row?))).collect())
            }
            Err(error) => {
                tracing::warn!(
                    %error,
                    "failed to read memberships; closing the session so that the client reconnects"
                );
                self.end(CloseCode::Restarting);
                None
            }
        }
    }

    pub(super) async fn unfollow(&mut self, channel: &ChannelId) {
        let log = LogId::new(self.login.workspace.clone(), channel.clone());
        let _ = self.permit.shard_mailbox().send(ShardMessage::Unfollow(self.number, log)).await;
    }
}

/// Returns whether the event revokes all of the user's tokens. The user may have been reactivated since.
fn revokes_all_tokens(delivery: &Delivery) -> bool {
    matches!(&delivery.event.body, Some(Body::TokenRevoked(revoked)) if revoked.hash.is_empty())
}
