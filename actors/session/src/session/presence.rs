//! A session's presence subscriptions, and the presence updates that it sends to its client.

use super::Session;
use crate::activity::ConnectionActivity;
use crate::gateway::SessionPermit;
use crate::watches::SessionWatches;
use actors_channel::overload::Shed;
use actors_context::Context;
use actors_model::login::Login;
use actors_slack::native;
use proto::code;
use proto::frame::{self, WireForm};
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Activity, Hello, Here, Presence};
use std::collections::BTreeSet;

/// Adds a new connection to its user's activity.
pub(super) fn track_activity(permit: &SessionPermit, login: &Login, hello: &Hello) -> ConnectionActivity {
    let log = Context::user(&login.workspace, &login.user);
    permit.watches().activity().connect(log, hello.activity, permit.context().config.idle_away_ms)
}

impl Session {
    /// Handles the client's activity heartbeat.
    pub(super) fn report_activity(&mut self, report: Activity) {
        self.activity.report(report, self.permit.context().config.idle_away_ms);
    }

    /// Replaces the set of watched users. Invalid user ids are ignored.
    pub(super) fn watch(&mut self, users: &[String]) -> Result<(), Refusal> {
        let users = self.parse_user_ids(users)?;
        self.watching().watch(users);
        Ok(())
    }

    /// Requests a one-time presence report for these users.
    pub(super) fn query_presence(&mut self, users: &[String]) -> Result<(), Refusal> {
        let users = self.parse_user_ids(users)?;
        if self.watching().query(users) { Ok(()) } else { Err(Refusal::Busy { retry_after_ms: 1000 }) }
    }

    fn parse_user_ids(&self, users: &[String]) -> Result<BTreeSet<UserId>, Refusal> {
        if users.len() > self.context().config.watches_max {
            metrics::counter!("waggle_watches_refused_total").increment(1);
            return Err(Refusal::Named(code::TOO_MANY_USERS));
        }
        Ok(users.iter().filter_map(|user| UserId::parse(user).ok()).collect())
    }

    fn watching(&mut self) -> &mut SessionWatches {
        let permit = &self.permit;
        let login = &self.login;
        let mailbox = &self.mailbox;
        let begin = || Box::new(permit.watches().session(login.workspace.clone(), mailbox.sender()));
        self.watching.get_or_insert_with(begin)
    }

    /// Sends the presence changes since the last call.
    pub(super) fn send_presence(&mut self) {
        let Some(watching) = &self.watching else { return };
        if watching.has_updates() && self.context().router.overload().sheds(Shed::Presence) {
            // The updates stay pending, the newest per user, until a tick finds the node recovered.
            return;
        }
        let mut active = Vec::new();
        let mut away = Vec::new();
        for (user, presence) in watching.take_updates() {
            if presence == Presence::Active { &mut active } else { &mut away }.push(user.to_string());
        }
        if active.is_empty() && away.is_empty() {
            return;
        }
        if self.form != WireForm::Rtm {
            return self.out.push(native::server_frame(0, Say::Here(Here { active, away }), self.form));
        }
        for (users, presence) in [(active, Presence::Active), (away, Presence::Away)] {
            let frames = actors_slack::rtm::presence(&users, presence, self.login.batches_presence);
            self.out.extend(frames.iter().map(|text| frame::text(text.as_bytes())));
        }
    }
}
