//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

mod adapters;

pub mod channel {
    pub use super::adapters::{Channel, ChannelArgs, ChannelMessage, ChannelState};
}

pub mod ownership {
    pub use super::adapters::ReadMode;
}

pub mod slot {
    pub use super::adapters::{SlotArgs, SlotMessage, SlotState, SlotSupervisor};
}

pub mod fairness {
    #[doc(hidden)]
    pub mod pacer {
        pub use actors_model::limits::Pacer;
    }
}

impl crate::channel::append::Appender {
    #[deprecated(note = "renamed to `append`")]
    #[doc(hidden)]
    pub async fn fly(
        &self,
        append: actors_store::Append,
        stalled: impl FnOnce(actors_store::StoreError),
    ) -> crate::channel::append::AppendOutcome {
        self.append(append, stalled).await
    }
}

impl crate::channel::dedup::DedupWindow {
    #[deprecated(note = "renamed to `insert_bucket_keys`")]
    #[doc(hidden)]
    pub fn learn(&mut self, bucket: u32, keys: Vec<actors_store::KeyRecord>) {
        self.insert_bucket_keys(bucket, keys)
    }
    #[deprecated(note = "renamed to `insert`")]
    #[doc(hidden)]
    pub fn remember(&mut self, sender: &str, key: &str, seq: u64, us: proto::ts::Micros, fingerprint: u64) {
        self.insert(sender, key, seq, us, fingerprint)
    }
}

impl crate::channel::log::LogWriter {
    #[deprecated(note = "renamed to `look_up_key`")]
    #[doc(hidden)]
    pub fn seen(
        &self,
        command: &actors_model::command::Command,
        fingerprint: u64,
        now: proto::ts::Micros,
    ) -> crate::channel::dedup::KeyLookup {
        self.look_up_key(command, fingerprint, now)
    }
    #[deprecated(note = "renamed to `check_order`")]
    #[doc(hidden)]
    pub fn in_turn(&self, command: &actors_model::command::Command) -> Result<(), proto::refusal::Refusal> {
        self.check_order(command)
    }
    #[deprecated(note = "renamed to `insert_keys`")]
    #[doc(hidden)]
    pub fn learn(&mut self, bucket: u32, keys: Vec<actors_store::KeyRecord>) {
        self.insert_keys(bucket, keys)
    }
    #[deprecated(note = "renamed to `sequence`")]
    #[doc(hidden)]
    pub fn number(
        &mut self,
        command: &actors_model::command::Command,
        draft: actors_model::aggregate::EventDraft,
        fingerprint: u64,
        now: proto::ts::Micros,
    ) -> proto::v1::Event {
        self.sequence(command, draft, fingerprint, now)
    }
    #[deprecated(note = "renamed to `pending_mut`")]
    #[doc(hidden)]
    pub fn on_the_way(&mut self) -> impl Iterator<Item = &mut crate::channel::log::StagedEvent> {
        self.pending_mut()
    }
    #[deprecated(note = "renamed to `find_pending`")]
    #[doc(hidden)]
    pub fn waiting(&mut self, seq: u64) -> Option<&mut crate::channel::log::StagedEvent> {
        self.find_pending(seq)
    }
    #[deprecated(note = "renamed to `newest_pending`")]
    #[doc(hidden)]
    pub fn newest(&mut self) -> Option<&mut crate::channel::log::StagedEvent> {
        self.newest_pending()
    }
    #[deprecated(note = "renamed to `mark_applied`")]
    #[doc(hidden)]
    pub fn applied(&mut self) -> Vec<crate::channel::log::StagedEvent> {
        self.mark_applied()
    }
}

impl crate::channel::subscribers::GatewaySink {
    #[deprecated(note = "renamed to `remote`")]
    #[doc(hidden)]
    pub fn to(peer: crate::peer_client::Peer) -> Self {
        Self::remote(peer)
    }
    #[deprecated(note = "renamed to `close`")]
    #[doc(hidden)]
    pub fn end(&self) {
        self.close()
    }
    #[deprecated(note = "renamed to `is_closed`")]
    #[doc(hidden)]
    pub fn is_over(&self) -> bool {
        self.is_closed()
    }
    #[deprecated(note = "renamed to `send_tails`")]
    #[doc(hidden)]
    pub fn tell_tails(&self, tails: std::collections::BTreeMap<actors_store::LogId, u64>) {
        self.send_tails(tails)
    }
}

impl crate::channel::subscribers::Subscribers {
    #[deprecated(note = "renamed to `fan_out`")]
    #[doc(hidden)]
    pub fn spread(
        &self,
        log: &actors_store::LogId,
        events: &std::sync::Arc<[std::sync::Arc<actors_slack::delivery::Delivery>]>,
        tail: u64,
    ) -> usize {
        self.fan_out(log, events, tail)
    }
    #[deprecated(note = "renamed to `announce_tail`")]
    #[doc(hidden)]
    pub fn remind(&self, log: &actors_store::LogId, tail: u64) {
        self.announce_tail(log, tail)
    }
}

impl crate::mailbox_limiter::HighWaterMark {
    #[deprecated(note = "renamed to `record`")]
    #[doc(hidden)]
    pub fn seen(&self, length: usize) {
        self.record(length)
    }
}

impl crate::mailbox_limiter::MailboxLimiter {
    #[deprecated(note = "renamed to `try_acquire`")]
    #[doc(hidden)]
    pub fn enter(&self) -> Option<crate::mailbox_limiter::Permit> {
        self.try_acquire()
    }
    #[deprecated(note = "renamed to `in_use`")]
    #[doc(hidden)]
    pub fn inside(&self) -> usize {
        self.in_use()
    }
    #[deprecated(note = "renamed to `with_high_water`")]
    #[doc(hidden)]
    pub fn with_peak(max: usize, peak: crate::mailbox_limiter::HighWaterMark) -> Self {
        Self::with_high_water(max, peak)
    }
}

impl crate::ownership::OwnershipCheck {
    #[deprecated(note = "renamed to `set_cell_view`")]
    #[doc(hidden)]
    pub fn among(&self, cell: cluster::charm::CellViewHandle) {
        self.set_cell_view(cell)
    }
    #[deprecated(note = "renamed to `still_owns`")]
    #[doc(hidden)]
    pub async fn holds(&self, slot: cluster::ownership::slots::Slot) -> bool {
        self.still_owns(slot).await
    }
    #[deprecated(note = "renamed to `read_mode`")]
    #[doc(hidden)]
    pub async fn voice(&self, slot: cluster::ownership::slots::Slot) -> crate::ownership::ReadMode {
        self.read_mode(slot).await
    }
    #[deprecated(note = "renamed to `store_unreachable_since`")]
    #[doc(hidden)]
    pub fn storeless_since(&self, slot: cluster::ownership::slots::Slot) -> Option<proto::ts::Micros> {
        self.store_unreachable_since(slot)
    }
    #[deprecated(note = "renamed to `step_down`")]
    #[doc(hidden)]
    pub fn give_way(&self) {
        self.step_down()
    }
}

impl crate::peer_client::Peer {
    #[deprecated(note = "renamed to `notify`")]
    #[doc(hidden)]
    pub fn tell(&self, notice: &crate::peer_protocol::PeerNotice) -> bool {
        self.notify(notice)
    }
}

impl crate::peer_client::PeerCallError {
    #[deprecated(note = "renamed to `had_no_effect`")]
    #[doc(hidden)]
    pub fn is_harmless(&self) -> bool {
        self.had_no_effect()
    }
}

impl crate::peer_client::Peers {
    #[deprecated(note = "renamed to `call`")]
    #[doc(hidden)]
    pub fn ask(
        &self,
        node: &cluster::node::NodeId,
        call: &crate::peer_protocol::PeerCall,
    ) -> impl Future<Output = Result<crate::peer_protocol::PeerAnswer, crate::peer_client::PeerCallError>>
    + Send
    + use<> {
        self.call(node, call)
    }
    #[deprecated(note = "renamed to `request_resubscribe`")]
    #[doc(hidden)]
    pub fn slots_anew(&self, slots: &std::collections::BTreeSet<cluster::ownership::slots::Slot>) {
        self.request_resubscribe(slots)
    }
}

impl crate::presence::WatchedUser {
    #[deprecated(note = "renamed to `set_connected`")]
    #[doc(hidden)]
    pub fn connected(&mut self, is_connected: bool, now: std::time::Duration) {
        self.set_connected(is_connected, now)
    }
    #[deprecated(note = "renamed to `set_manual_away`")]
    #[doc(hidden)]
    pub fn hand(&mut self, is_away: bool) {
        self.set_manual_away(is_away)
    }
    #[deprecated(note = "renamed to `init_manual_away`")]
    #[doc(hidden)]
    pub fn hand_read(&mut self, is_away: bool) {
        self.init_manual_away(is_away)
    }
    #[deprecated(note = "renamed to `notify_watchers`")]
    #[doc(hidden)]
    pub fn tell(
        &mut self,
        log: &actors_store::LogId,
        now: std::time::Duration,
    ) -> Option<std::time::Duration> {
        self.notify_watchers(log, now)
    }
}

impl crate::router::Router {
    #[deprecated(note = "renamed to `is_local`")]
    #[doc(hidden)]
    pub fn is_here(&self, slot: cluster::ownership::slots::Slot) -> bool {
        self.is_local(slot)
    }
    #[deprecated(note = "renamed to `submit_local`")]
    #[doc(hidden)]
    pub fn submit_here(
        &self,
        log: &actors_store::LogId,
        command: actors_model::command::Command,
        reply: actors_model::command::ReplyTo,
    ) {
        self.submit_local(log, command, reply)
    }
    #[deprecated(note = "renamed to `read_local`")]
    #[doc(hidden)]
    pub async fn read_here(
        &self,
        log: &actors_store::LogId,
        after: u64,
        limit: usize,
    ) -> Result<crate::channel::replay::Replay, actors_store::StoreError> {
        self.read_local(log, after, limit).await
    }
    #[deprecated(note = "renamed to `degraded_read`")]
    #[doc(hidden)]
    pub async fn recall(
        &self,
        log: &actors_store::LogId,
        user: &proto::id::UserId,
        after: u64,
        limit: usize,
    ) -> crate::channel::degraded_read::DegradedReadResult {
        self.degraded_read(log, user, after, limit).await
    }
    #[deprecated(note = "renamed to `degraded_read_local`")]
    #[doc(hidden)]
    pub async fn recall_here(
        &self,
        log: &actors_store::LogId,
        user: &proto::id::UserId,
        page: (u64, usize),
    ) -> Result<crate::channel::degraded_read::DegradedReadResult, actors_store::StoreError> {
        self.degraded_read_local(log, user, page).await
    }
    #[deprecated(note = "renamed to `subscribe_local`")]
    #[doc(hidden)]
    pub async fn subscribe_here(
        &self,
        log: &actors_store::LogId,
        sink: &crate::channel::subscribers::GatewaySink,
    ) -> Result<u64, actors_store::StoreError> {
        self.subscribe_local(log, sink).await
    }
    #[deprecated(note = "renamed to `unsubscribe_local`")]
    #[doc(hidden)]
    pub fn unsubscribe_here(&self, log: &actors_store::LogId, gateway: std::sync::Arc<str>) {
        self.unsubscribe_local(log, gateway)
    }
    #[deprecated(note = "renamed to `tail_seen_local`")]
    #[doc(hidden)]
    pub fn tail_seen_here(&self, log: &actors_store::LogId, tail: u64) {
        self.tail_seen_local(log, tail)
    }
    #[deprecated(note = "renamed to `typing_local`")]
    #[doc(hidden)]
    pub fn typing_here(&self, log: &actors_store::LogId, user: proto::id::UserId) {
        self.typing_local(log, user)
    }
    #[deprecated(note = "renamed to `store_unreachable_since`")]
    #[doc(hidden)]
    pub fn storeless_since(&self, log: &actors_store::LogId) -> Option<proto::ts::Micros> {
        self.store_unreachable_since(log)
    }
    #[deprecated(note = "renamed to `seed_tail`")]
    #[doc(hidden)]
    pub fn stands(&self, log: &actors_store::LogId, tail: u64) {
        self.seed_tail(log, tail)
    }
    #[deprecated(note = "renamed to `remove_gateway`")]
    #[doc(hidden)]
    pub fn forget_gateway(&self, gateway: &cluster::node::NodeId) {
        self.remove_gateway(gateway)
    }
    #[deprecated(note = "renamed to `trace_buffer`")]
    #[doc(hidden)]
    pub fn hops(&self) -> &crate::trace_buffer::TraceBuffer {
        self.trace_buffer()
    }
    #[deprecated(note = "renamed to `high_water`")]
    #[doc(hidden)]
    pub fn peaks(&self) -> &crate::mailbox_limiter::QueueHighWater {
        self.high_water()
    }
    #[deprecated(note = "renamed to `set_unreachable_owners`")]
    #[doc(hidden)]
    pub fn hears_nothing_of(&self, owners: std::collections::BTreeSet<cluster::node::NodeId>) {
        self.set_unreachable_owners(owners)
    }
    #[deprecated(note = "renamed to `mark_reachable`")]
    #[doc(hidden)]
    pub fn hears(&self, owner: &cluster::node::NodeId) {
        self.mark_reachable(owner)
    }
    #[deprecated(note = "renamed to `is_owner_unreachable`")]
    #[doc(hidden)]
    pub fn is_unheard(&self, log: &actors_store::LogId) -> bool {
        self.is_owner_unreachable(log)
    }
    #[deprecated(note = "renamed to `tail_if_unreachable`")]
    #[doc(hidden)]
    pub async fn unheard_tail(
        &self,
        log: &actors_store::LogId,
    ) -> Option<Result<u64, actors_store::StoreError>> {
        self.tail_if_unreachable(log).await
    }
    #[deprecated(note = "renamed to `query_presence`")]
    #[doc(hidden)]
    pub async fn standing(
        &self,
        log: &actors_store::LogId,
    ) -> Result<crate::presence::PresenceStatus, actors_store::StoreError> {
        self.query_presence(log).await
    }
    #[deprecated(note = "renamed to `presence_local`")]
    #[doc(hidden)]
    pub async fn presence_here(
        &self,
        log: &actors_store::LogId,
        watcher: Option<crate::router::PresenceWatcher>,
    ) -> Result<crate::presence::PresenceStatus, actors_store::StoreError> {
        self.presence_local(log, watcher).await
    }
    #[deprecated(note = "renamed to `unwatch_local`")]
    #[doc(hidden)]
    pub fn unwatch_here(&self, log: &actors_store::LogId, gateway: std::sync::Arc<str>) {
        self.unwatch_local(log, gateway)
    }
}

impl crate::timers::Timers {
    #[deprecated(note = "renamed to `update_schedule`")]
    #[doc(hidden)]
    pub fn expect(&self, log: &actors_store::LogId, row: &proto::v1::DueRow, host: &cluster::host::Host) {
        self.update_schedule(log, row, host)
    }
}

impl crate::trace_buffer::TraceBuffer {
    #[deprecated(note = "renamed to `record`")]
    #[doc(hidden)]
    pub fn note(
        &self,
        log: &actors_store::LogId,
        spans: impl IntoIterator<Item = crate::trace_buffer::TraceSpan>,
    ) {
        self.record(log, spans)
    }
    #[deprecated(note = "renamed to `spans_of`")]
    #[doc(hidden)]
    pub fn of(
        &self,
        log: &actors_store::LogId,
        us: proto::ts::Micros,
    ) -> Vec<crate::trace_buffer::TraceSpan> {
        self.spans_of(log, us)
    }
    #[deprecated(note = "renamed to `sequenced_total`")]
    #[doc(hidden)]
    pub fn ordered(&self) -> u64 {
        self.sequenced_total()
    }
    #[deprecated(note = "renamed to `enqueued_total`")]
    #[doc(hidden)]
    pub fn handed(&self) -> u64 {
        self.enqueued_total()
    }
}

impl crate::trace_buffer::TraceSpan {
    #[deprecated(note = "renamed to `for_events`")]
    #[doc(hidden)]
    pub fn of(
        events: &[std::sync::Arc<actors_slack::delivery::Delivery>],
        hop: crate::trace_buffer::TraceStage,
        at_us: proto::ts::Micros,
        count: usize,
    ) -> impl Iterator<Item = Self> {
        Self::for_events(events, hop, at_us, count)
    }
}
