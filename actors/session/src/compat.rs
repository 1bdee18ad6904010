//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::gateway::Gateway {
    #[deprecated(note = "renamed to `try_admit`")]
    #[doc(hidden)]
    pub fn seat(&self) -> Result<crate::gateway::SessionPermit, proto::refusal::Refusal> {
        self.try_admit()
    }
    #[deprecated(note = "renamed to `resume_after_pause`")]
    #[doc(hidden)]
    pub async fn thaw(&self) {
        self.resume_after_pause().await
    }
    #[deprecated(note = "renamed to `suspend`")]
    #[doc(hidden)]
    pub async fn send_away(&self, leave: &crate::shard::GoAway) {
        self.suspend(leave).await
    }
    #[deprecated(note = "renamed to `unsuspend`")]
    #[doc(hidden)]
    pub async fn welcome(&self, reason: &'static str) {
        self.unsuspend(reason).await
    }
    #[deprecated(note = "renamed to `is_suspended`")]
    #[doc(hidden)]
    pub fn is_away(&self) -> bool {
        self.is_suspended()
    }
}

impl crate::session::cursors::Cursors {
    #[deprecated(note = "renamed to `unsubscribe`")]
    #[doc(hidden)]
    pub fn put_aside(&mut self, channel: &proto::id::ChannelId) {
        self.unsubscribe(channel)
    }
    #[deprecated(note = "renamed to `was_unsubscribed`")]
    #[doc(hidden)]
    pub fn was_put_aside(&self, channel: &proto::id::ChannelId, joined: u64) -> bool {
        self.was_unsubscribed(channel, joined)
    }
    #[deprecated(note = "renamed to `resume_positions`")]
    #[doc(hidden)]
    pub fn places(&self) -> impl Iterator<Item = actors_context::resume_cache::ResumePosition> {
        self.resume_positions()
    }
    #[deprecated(note = "renamed to `request_from`")]
    #[doc(hidden)]
    pub fn name(&mut self, channel: &proto::id::ChannelId, cursor: u64) -> u64 {
        self.request_from(channel, cursor)
    }
    #[deprecated(note = "renamed to `set_requested`")]
    #[doc(hidden)]
    pub fn came_with(&mut self, cursors: impl IntoIterator<Item = (proto::id::ChannelId, u64)>) {
        self.set_requested(cursors)
    }
    #[deprecated(note = "renamed to `start_cursor`")]
    #[doc(hidden)]
    pub fn further(&self, channel: &proto::id::ChannelId, cursor: u64) -> u64 {
        self.start_cursor(channel, cursor)
    }
    #[deprecated(note = "renamed to `retry_stalled_reads`")]
    #[doc(hidden)]
    pub fn look_again(&mut self) {
        self.retry_stalled_reads()
    }
}

impl crate::session::mailbox::Mailbox {
    #[deprecated(note = "renamed to `sender`")]
    #[doc(hidden)]
    pub fn listener(&self) -> crate::session::mailbox::MailboxSender {
        self.sender()
    }
}

impl crate::session::mailbox::MailboxSender {
    #[deprecated(note = "renamed to `send_events`")]
    #[doc(hidden)]
    pub fn give_events(&self, events: &[std::sync::Arc<actors_slack::delivery::Delivery>]) {
        self.send_events(events)
    }
    #[deprecated(note = "renamed to `send_events_traced`")]
    #[doc(hidden)]
    pub fn give_events_last(&self, events: &[std::sync::Arc<actors_slack::delivery::Delivery>]) {
        self.send_events_traced(events)
    }
    #[deprecated(note = "renamed to `send`")]
    #[doc(hidden)]
    pub fn give(&self, message: crate::session::ToSession) {
        self.send(message)
    }
    #[deprecated(note = "renamed to `send_transient`")]
    #[doc(hidden)]
    pub fn give_transient(&self, message: crate::session::ToSession) {
        self.send_transient(message)
    }
}

impl crate::watches::PresenceWatches {
    #[deprecated(note = "renamed to `on_update`")]
    #[doc(hidden)]
    pub fn told(&self, log: &actors_store::LogId, presence: proto::v1::Presence) {
        self.on_update(log, presence)
    }
}

impl crate::watches::SessionWatches {
    #[deprecated(note = "renamed to `query`")]
    #[doc(hidden)]
    pub fn ask(&self, users: std::collections::BTreeSet<proto::id::UserId>) -> bool {
        self.query(users)
    }
    #[deprecated(note = "renamed to `take_updates`")]
    #[doc(hidden)]
    pub fn news(&self) -> std::collections::BTreeMap<proto::id::UserId, proto::v1::Presence> {
        self.take_updates()
    }
}
