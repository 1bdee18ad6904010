//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::event_filter::EventFilter {
    #[deprecated(note = "renamed to `envelopes_for`")]
    #[doc(hidden)]
    pub async fn hear(
        &mut self,
        channel: &proto::id::ChannelId,
        event: &proto::v1::Event,
    ) -> Result<Vec<crate::outbox::Envelope>, actors_store::StoreError> {
        self.envelopes_for(channel, event).await
    }
}

impl crate::manifest::Shortcut {
    #[deprecated(note = "renamed to `is_message_shortcut`")]
    #[doc(hidden)]
    pub fn is_of_message(&self) -> bool {
        self.is_message_shortcut()
    }
}

impl crate::outbox::Envelope {
    #[deprecated(note = "renamed to `is_interaction`")]
    #[doc(hidden)]
    pub fn is_wish(&self) -> bool {
        self.is_interaction()
    }
}

impl crate::outbox::Outbox {
    #[deprecated(note = "renamed to `has_in_flight`")]
    #[doc(hidden)]
    pub fn is_told(&self) -> bool {
        self.has_in_flight()
    }
    #[deprecated(note = "renamed to `has_log`")]
    #[doc(hidden)]
    pub fn knows(&self, channel: &proto::id::ChannelId) -> bool {
        self.has_log(channel)
    }
    #[deprecated(note = "renamed to `processed_seq`")]
    #[doc(hidden)]
    pub fn seen(&self, channel: &proto::id::ChannelId) -> u64 {
        self.processed_seq(channel)
    }
    #[deprecated(note = "renamed to `set_position`")]
    #[doc(hidden)]
    pub fn starts(&mut self, channel: proto::id::ChannelId, seq: u64) {
        self.set_position(channel, seq)
    }
    #[deprecated(note = "renamed to `advance_to`")]
    #[doc(hidden)]
    pub fn stands(&mut self, channel: proto::id::ChannelId, seq: u64) {
        self.advance_to(channel, seq)
    }
    #[deprecated(note = "renamed to `enqueue`")]
    #[doc(hidden)]
    pub fn saw(&mut self, channel: &proto::id::ChannelId, seq: u64, envelopes: Vec<crate::outbox::Envelope>) {
        self.enqueue(channel, seq, envelopes)
    }
    #[deprecated(note = "renamed to `next_delivery`")]
    #[doc(hidden)]
    pub fn deal(
        &mut self,
        connections: &[crate::outbox::Assignment],
    ) -> Option<(u64, crate::outbox::Envelope, crate::outbox::RetryInfo)> {
        self.next_delivery(connections)
    }
    #[deprecated(note = "renamed to `release_connection`")]
    #[doc(hidden)]
    pub fn gone(&mut self, connection: u64) {
        self.release_connection(connection)
    }
    #[deprecated(note = "renamed to `undo_attempts`")]
    #[doc(hidden)]
    pub fn unreached(&mut self, connection: u64) {
        self.undo_attempts(connection)
    }
    #[deprecated(note = "renamed to `rejected`")]
    #[doc(hidden)]
    pub fn refused(
        &mut self,
        id: &str,
        now: std::time::Duration,
        why: &'static str,
    ) -> Option<crate::outbox::Envelope> {
        self.rejected(id, now, why)
    }
    #[deprecated(note = "renamed to `acked_positions`")]
    #[doc(hidden)]
    pub fn heard(&self) -> impl Iterator<Item = (&proto::id::ChannelId, u64)> {
        self.acked_positions()
    }
    #[deprecated(note = "renamed to `acked_position`")]
    #[doc(hidden)]
    pub fn heard_of(&self, channel: &proto::id::ChannelId) -> u64 {
        self.acked_position(channel)
    }
    #[deprecated(note = "renamed to `processed_positions`")]
    #[doc(hidden)]
    pub fn all_seen(&self) -> impl Iterator<Item = (&proto::id::ChannelId, u64)> {
        self.processed_positions()
    }
}

pub(crate) mod view {
    actors_api::method_args! {
        Body { view: required json }
        UnparsedId { view_id: any }
    }
}

pub(crate) mod response {
    actors_api::method_args! {
        AttachmentReply { replace_original: flag(true) }
    }
}

pub(crate) mod interaction {
    /// Resolves the call's trigger id to its interaction.
    pub async fn resolve_trigger(
        call: &actors_api::Call,
    ) -> Result<proto::v1::Asked, actors_slack::failure::Failure> {
        crate::interaction::triggered(call, &crate::interaction::Trigger::parse(&call.args)).await
    }
}
