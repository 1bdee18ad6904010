//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.
#![allow(missing_docs)]

pub mod clients {
    pub use crate::clients::{
        ClientRefusal as Refusal, RECONNECT_DELAY as RECONNECT, RESPONSE_TIMEOUT as PATIENCE,
        RetryDecision as Verdict, SimClient as Person,
    };
    pub mod knows {
        pub use crate::clients::memory::ClientMemory as Knows;
    }
    pub mod native {
        pub use crate::clients::native::{NativeClient as Native, RESEND_HISTORY_MAX as AGAIN_BACK_MAX};
    }
    pub mod rtm {
        pub use crate::clients::rtm::RtmClient as Rtm;
    }
    pub mod strangers {
        pub use crate::clients::malformed::run as visit;
    }
    pub mod web {
        pub use crate::clients::web::{CallOutcome as Outcome, LOOKUP_COUNT as LOOKS, WebClient as Web};
    }
}

pub mod faults {
    pub use crate::faults::{
        AmbiguousOutcome as Lie, Direction as Way, FaultKind as Kind, PANIC_POINTS as PANICS,
    };
}

pub mod fold {
    pub use crate::fold::{
        ConversationEntry as Named, ConversationFold as Fold, UserFold as Inbox, WorkspaceFold as Roster,
    };
    pub mod compare {
        pub use crate::fold::compare::{user_views as inbox, workspace_views as roster};
    }
}

pub mod model {
    pub use simulations_model::check_all;
    pub mod cases {
        pub use simulations_model::cases::{
            Case, Expected, GUESS, LOG, OVERRIDE, RELAY, RETURN, SKIP, VIEW, WINDOW, broken,
            correct as right, of,
        };
    }
    pub mod claims {}
    pub mod config {
        pub use simulations_model::config::Config;
    }
    pub mod followers {}
    pub mod owner {
        pub use simulations_model::owner::{
            AppendState as Duty, Claim, LogCache as Known, MoveState as Move, Owner,
        };
    }
    pub mod ownership {
        pub use simulations_model::ownership::Ownership;
    }
    pub mod properties {
        pub use simulations_model::properties::{
            ACKED, ALL_ACKED, CAPACITY as ROOM, CONTENT, CONTIGUOUS, DELIVERED, DENSE, EPOCHS, FOLD,
            HANDED_OFF, HELD, HOME, LATE, NO_GAP, OLD_KEY, ONE_SEQ, RAISED, REPLAY_THEN_LIVE as MET,
            RETAINED, ROLLED, SKIPPED, SPECULATED as GUESSED, THREE_EPOCHS, TS, ZOMBIE, of,
        };
    }
    pub mod relay {
        pub use simulations_model::relay::{Relay, seqs};
    }
    pub mod report {
        pub use simulations_model::report::{Report, Verdict, check};
    }
    pub mod step {
        pub use simulations_model::step::Step;
    }
    pub mod store {
        pub use simulations_model::store::{
            ApplyResult as Landing, Batch, Head, Row, SEQS, Slot, Store, bucket_of, is_boundary,
        };
    }
    pub mod variants {
        pub use simulations_model::variants::Variant;
    }
    pub mod view {
        pub use simulations_model::view::View;
    }
    pub mod world {
        pub use simulations_model::state::{
            ABANDONED_MAX as STRAYS, KEYS, Message, ModelState as World, TailReport as Report,
        };
    }
}

pub mod oracle {
    pub mod book {
        pub use crate::oracle::history::{
            AckPosition as Place, Command, Deliveries as Shown, DeliveryRun as Run, History as Book,
            RTM_POST, RtmDelivery as Told, ScheduledMessage as PutOff,
        };
    }
    pub mod logs {
        pub use crate::oracle::logs::{
            EventFingerprint as Print, EventsByKey as Keyed, is_client_key as is_clients,
            is_redacted as is_gone,
        };
    }
}

pub mod plan {
    pub use crate::plan::{DeploymentSpec as Site, Op as Do, TimedFault as Timed, TimedOp as Deed};
    pub mod draw {
        pub use crate::plan::generate::{PlanOptions as Wish, WORKSPACES_MIN, plan};
    }
    pub mod workload {
        pub use crate::plan::workload::OTHER_WORKSPACES_SMALLER_BY as CROWD_SMALLER_BY;
    }
}

pub mod promises {
    pub use crate::invariants::{ALL, Invariant as Promise, check as judge};
    pub mod alive {
        pub use crate::invariants::liveness::INVARIANT as PROMISE;
    }
    pub mod answered {
        pub use crate::invariants::responsiveness::{HEALED_WITHIN, INVARIANT as PROMISE};
    }
    pub mod as_sent {
        pub use crate::invariants::send_order::{INVARIANT as PROMISE, SendOrder as Sent};
    }
    pub mod at_its_time {
        pub use crate::invariants::scheduled_messages::{INVARIANT as PROMISE, check as judge, keys};
    }
    pub mod bounds {
        pub use crate::invariants::bounds::{
            INVARIANT as PROMISE, Work, check_reads as judge, memory, queues, recent_reads as just_said,
        };
    }
    pub mod copies {
        pub use crate::invariants::fan_out::{
            INVARIANT as PROMISE, at_most, none_without_subscribers as none_for_nobody, one_each,
        };
    }
    pub mod deleted_is_gone {
        pub use crate::invariants::deletion::{INVARIANT as PROMISE, check as judge, events};
    }
    pub mod everyone_level {
        pub use crate::invariants::convergence::{INVARIANT as PROMISE, behind};
    }
    pub mod heard {
        pub use crate::invariants::request_outcomes::{
            ExpectedResponse as Due, INVARIANT as PROMISE, called, refused,
        };
    }
    pub mod in_order {
        pub use crate::invariants::delivery_order::{
            INVARIANT as PROMISE, check as judge, next, page, resumed,
        };
    }
    pub mod kept {
        pub use crate::invariants::durability::{
            INVARIANT as PROMISE, check as judge, check_preserved as same, event_of as made,
        };
    }
    pub mod linear {
        pub use crate::invariants::linearizability::{INVARIANT as PROMISE, check as judge};
    }
    pub mod members_only {
        pub use crate::invariants::members_only::{
            INVARIANT as PROMISE, MembershipRanges as Moves, check as judge,
        };
    }
    pub mod no_panic {
        pub use crate::invariants::no_panic::{INVARIANT as PROMISE, caught};
    }
    pub mod no_phantom {
        pub use crate::invariants::no_phantom::{
            INVARIANT as PROMISE, PRELOADED_MARKER as OLD, check as judge, history,
        };
    }
    pub mod nodes_meet {
        pub use crate::invariants::cluster_recovery::{
            INVARIANT as PROMISE, agree, knows_incarnation as heard, settled, still_moving,
        };
    }
    pub mod nothing_left {
        pub use crate::invariants::no_leaks::{
            INVARIANT as PROMISE, after_all_left, after_power_loss as after_a_blackout,
        };
    }
    pub mod one_owner {
        pub use crate::invariants::one_owner::{
            INVARIANT as PROMISE, check as judge, claimed, epoch_monotonic as known,
        };
    }
    pub mod one_place {
        pub use crate::invariants::idempotency::{
            INVARIANT as PROMISE, check as judge, same_position as same,
        };
    }
    pub mod own_words {
        pub use crate::invariants::read_your_writes::{INVARIANT as PROMISE, STALE_MAX, readable};
    }
    pub mod refused_is_not_done {
        pub use crate::invariants::refusal_not_applied::{INVARIANT as PROMISE, check as judge};
    }
    pub mod revoked {
        pub use crate::invariants::revocation::{INVARIANT as PROMISE, WITHIN, delivered as shown, opened};
    }
    pub mod rot_is_named {
        pub use crate::invariants::corruption_detection::{INVARIANT as PROMISE, check_prefix as as_it_was};
    }
    pub mod sense {
        pub use crate::invariants::valid_frames::{INVARIANT as PROMISE, native, rtm};
    }
    pub mod sound_log {
        pub use crate::invariants::log_integrity::{INVARIANT as PROMISE, check as judge};
    }
    pub mod tenants {
        pub use crate::invariants::tenant_isolation::{
            INVARIANT as PROMISE, check_bytes as seen, tag, typing,
        };
    }
    pub mod unchanged {
        pub use crate::invariants::immutability::{INVARIANT as PROMISE, check as judge};
    }
    pub mod views {
        pub use crate::invariants::views::{INVARIANT as PROMISE, check as judge};
    }
    pub mod whole_serves {
        pub use crate::invariants::availability::{INVARIANT as PROMISE, failed, seeded};
    }
}

pub mod scenarios {
    pub use crate::scenarios::ScenarioFuture as Verdict;
    pub mod company {
        pub use crate::scenarios::failover::run;
    }
    pub mod membership {
        pub mod growth {
            pub use crate::scenarios::membership::scaling::{
                ScalingResult as Grown, measure_scaling as grow,
            };
        }
        pub mod measure {
            pub use crate::scenarios::membership::measure::{
                DETECTION_TIMEOUT as FOUND_WITHIN, DetectionStats as Measured, FailureSignal as Sign,
                MeasureOptions as Setting,
            };
        }
    }
    pub mod storm {
        pub use crate::scenarios::reconnect_storm::{CLIENTS_MAX, run};
    }
    pub mod weather {
        pub use crate::scenarios::chaos::{plan, run};
    }
    pub mod yard {
        pub use crate::scenarios::supervision::run;
    }
}

pub mod shrink {
    pub use crate::shrink::ShrinkResult as Shrunk;
}

pub mod sometimes {
    pub use crate::reachability::{ReachabilityTracker as Watch, WITHIN_SEEDS, all, rules};
}

pub mod stage {
    pub use crate::harness::{ClientHandle as Place, Harness as Stage, boot, is_operator_op as is_admins};
    pub mod cell {
        pub use crate::harness::fake_cell::{
            FakeClaimant as Player, FakeSlotTable as Paper, PeerView as Sight, settled,
        };
    }
    pub mod doors {
        pub use crate::harness::endpoints::Endpoints as Doors;
    }
    pub mod gossip {
        pub use crate::harness::gossip::{StandaloneGossip as Gossip, check as verdict};
    }
    pub mod later {
        pub use crate::harness::scheduled::{cancel_all as call_off, overdue, overdue_violation as late};
    }
    pub mod neighbours {
        pub use crate::harness::cell_network::{CellNetwork as Neighbours, Topology as Cast, gossip, stop};
    }
    pub mod operator {
        pub use crate::harness::operator::ADMIN_VERBS;
    }
    pub mod roll_call {
        pub use crate::harness::fan_out_check::{
            check_with_subscribers as speak_to_all, write_without_subscribers as speak_to_nobody,
        };
    }
    pub mod seat {
        pub use crate::harness::node_slot::{
            NodeSlot as Seat, NodeSlotKind as For, RunningProcess as Running,
        };
    }
    pub mod settled {
        pub use crate::harness::slot_stability::{check as verdict, watch};
    }
    pub mod site {
        pub use crate::harness::deployment::{BootError as NotUp, Deployment as Site, node_id, read_all};
    }
    pub mod storm {
        pub use crate::harness::store_faults::{
            LATE_REQUEST, SharedStoreFaults as Moods, StoreFaultInjector as Storm, StoreFaults as Mood,
        };
    }
    pub mod tenant {
        pub use crate::harness::tenant::{Tenant, log_name};
    }
    pub mod vault {
        pub use crate::harness::sim_store::{FaultyStore as Weathered, SimStore as Vault};
    }
}

pub mod world {
    pub mod clock {
        pub use crate::world::clock::published as shown;
    }
    pub mod disk {
        pub use crate::world::disk::{
            DiskHistory as History, POWER_LOSS_MODES as TEARS, PowerLossMode as Tear,
        };
    }
    pub mod gauges {
        pub use crate::world::recorder::MetricsRecorder as Gauges;
    }
    pub mod life {
        pub use crate::world::virtual_machine::{SLEEP_MIN, VirtualMachine};
    }
    pub mod links {
        pub use crate::world::links::PeerIdentities as Proofs;
    }
    pub mod machine {
        pub use crate::world::machine::MachineIncarnation as Life;
    }
    pub mod through {
        pub use crate::world::hooked_store::{
            AppendBlocker as Held, AppendMode as Order, HookedStore as Through, ReadCounter as Reads,
            StoreHook as Hook,
        };
    }
    pub mod trace {
        pub use crate::world::trace::TraceLevel as Telling;
    }
}

impl crate::clients::SimClient {
    #[deprecated(note = "renamed to `next_op`")]
    #[doc(hidden)]
    pub fn next_deed(&self) -> Option<crate::plan::TimedOp> {
        self.next_op()
    }
    #[deprecated(note = "renamed to `reads_paused_for`")]
    #[doc(hidden)]
    pub fn deaf_for(&self) -> Option<std::time::Duration> {
        self.reads_paused_for()
    }
    #[deprecated(note = "renamed to `report`")]
    #[doc(hidden)]
    pub fn judge(&self, verdict: Result<(), crate::world::report::Violation>) {
        self.report(verdict)
    }
    #[deprecated(note = "renamed to `check_received`")]
    #[doc(hidden)]
    pub fn hears(&self, bytes: &[u8]) {
        self.check_received(bytes)
    }
    #[deprecated(note = "renamed to `record_sent`")]
    #[doc(hidden)]
    pub fn sends(
        &self,
        key: &str,
        kind: &'static str,
        channel: &str,
        text: Option<&str>,
        deletes: Option<u64>,
    ) {
        self.record_sent(key, kind, channel, text, deletes)
    }
    #[deprecated(note = "renamed to `label`")]
    #[doc(hidden)]
    pub fn who(&self) -> String {
        self.label()
    }
}

impl crate::fold::ConversationFold {
    #[deprecated(note = "renamed to `timeline`")]
    #[doc(hidden)]
    pub fn shown(&self) -> Vec<proto::v1::MessageRow> {
        self.timeline()
    }
    #[deprecated(note = "renamed to `check_redactions`")]
    #[doc(hidden)]
    pub fn redactions(&self, events: &[proto::v1::Event]) -> Result<(), String> {
        self.check_redactions(events)
    }
}

impl crate::harness::Harness {
    #[deprecated(note = "renamed to `start_clients`")]
    #[doc(hidden)]
    pub async fn invite(&mut self) -> Result<(), crate::world::report::Violation> {
        self.start_clients().await
    }
    #[deprecated(note = "renamed to `deployment_of`")]
    #[doc(hidden)]
    pub fn site_of(&self, tenant: usize) -> &std::sync::Arc<crate::harness::deployment::Deployment> {
        self.deployment_of(tenant)
    }
    #[deprecated(note = "renamed to `cancel_remaining_ops`")]
    #[doc(hidden)]
    pub fn send_home(&self) {
        self.cancel_remaining_ops()
    }
    #[deprecated(note = "renamed to `resume_readers`")]
    #[doc(hidden)]
    pub fn wake_readers(&self) {
        self.resume_readers()
    }
    #[deprecated(note = "renamed to `inject`")]
    #[doc(hidden)]
    pub async fn strike(
        self: std::sync::Arc<Self>,
        fault: crate::faults::Fault,
        rng: cluster::host::Entropy,
    ) -> Result<(), crate::world::report::Violation> {
        self.inject(fault, rng).await
    }
    #[deprecated(note = "renamed to `heal_faults`")]
    #[doc(hidden)]
    pub async fn clear(&self) -> Result<(), crate::world::report::Violation> {
        self.heal_faults().await
    }
}

impl crate::harness::cell_network::CellNetwork {
    #[deprecated(note = "renamed to `serve_store`")]
    #[doc(hidden)]
    pub fn keep_store<S: actors_store::Store + cluster::ownership::claims::Claims>(
        &self,
        host: &cluster::host::Host,
        store: std::sync::Arc<S>,
    ) {
        self.serve_store(host, store)
    }
}

impl crate::harness::deployment::Deployment {
    #[deprecated(note = "renamed to `endpoints`")]
    #[doc(hidden)]
    pub fn doors(&self) -> crate::harness::endpoints::Endpoints {
        self.endpoints()
    }
    #[deprecated(note = "renamed to `node_machines`")]
    #[doc(hidden)]
    pub fn fronts(&self) -> Vec<crate::world::machine::MachineId> {
        self.node_machines()
    }
    #[deprecated(note = "renamed to `sleep`")]
    #[doc(hidden)]
    pub async fn rest(&self, span: std::time::Duration) {
        self.sleep(span).await
    }
}

impl crate::harness::fake_cell::FakeClaimant {
    #[deprecated(note = "renamed to `step`")]
    #[doc(hidden)]
    pub async fn play(&mut self, peers: &crate::harness::fake_cell::PeerView, late: std::time::Duration) {
        self.step(peers, late).await
    }
}

impl crate::harness::node_slot::NodeSlot {
    #[deprecated(note = "renamed to `set_running`")]
    #[doc(hidden)]
    pub fn runs(&self, running: crate::harness::node_slot::RunningProcess) {
        self.set_running(running)
    }
    #[deprecated(note = "renamed to `crash_next_boot_at`")]
    #[doc(hidden)]
    pub fn trap_next_boot(&self, point: cluster::host::FaultPoint) {
        self.crash_next_boot_at(point)
    }
    #[deprecated(note = "renamed to `take_crash_point`")]
    #[doc(hidden)]
    pub fn trap(&self) -> Option<cluster::host::FaultPoint> {
        self.take_crash_point()
    }
}

impl crate::harness::tenant::Tenant {
    #[deprecated(note = "renamed to `create`")]
    #[doc(hidden)]
    pub async fn found(
        context: &actors_context::Context,
        number: usize,
        plan: &crate::plan::Workspace,
    ) -> Result<Self, proto::refusal::Refusal> {
        Self::create(context, number, plan).await
    }
}

impl crate::invariants::Invariant {
    #[deprecated(note = "renamed to `violation`")]
    #[doc(hidden)]
    pub fn broken(&self, detail: impl Into<String>) -> crate::world::report::Violation {
        self.violation(detail)
    }
    #[deprecated(note = "renamed to `check`")]
    #[doc(hidden)]
    pub fn holds(
        &self,
        holds: bool,
        detail: impl FnOnce() -> String,
    ) -> Result<(), crate::world::report::Violation> {
        self.check(holds, detail)
    }
}

impl crate::invariants::send_order::SendOrder {
    #[deprecated(note = "renamed to `record_sent`")]
    #[doc(hidden)]
    pub fn sends(&mut self, channel: &str, id: u64, is_first: bool) {
        self.record_sent(channel, id, is_first)
    }
}

impl crate::oracle::Oracle {
    #[deprecated(note = "renamed to `history`")]
    #[doc(hidden)]
    pub fn book(&self) -> std::sync::MutexGuard<'_, crate::oracle::history::History> {
        self.history()
    }
    #[deprecated(note = "renamed to `subscribed`")]
    #[doc(hidden)]
    pub fn follows(
        &self,
        client: usize,
        channel: &str,
        from: u64,
    ) -> Result<(), crate::world::report::Violation> {
        self.subscribed(client, channel, from)
    }
    #[deprecated(note = "renamed to `sent_unkeyed`")]
    #[doc(hidden)]
    pub fn said(&self, channel: &str, text: &str) {
        self.sent_unkeyed(channel, text)
    }
    #[deprecated(note = "renamed to `scheduled`")]
    #[doc(hidden)]
    pub fn put_off(&self, log: &str, id: &str, channel: &str, text: &str) {
        self.scheduled(log, id, channel, text)
    }
    #[deprecated(note = "renamed to `cancelled`")]
    #[doc(hidden)]
    pub fn taken_back(&self, log: &str, id: &str) {
        self.cancelled(log, id)
    }
    #[deprecated(note = "renamed to `delivered`")]
    #[doc(hidden)]
    pub fn shown(
        &self,
        client: usize,
        channel: &str,
        event: &proto::v1::Event,
    ) -> Result<(), crate::world::report::Violation> {
        self.delivered(client, channel, event)
    }
    #[deprecated(note = "renamed to `delivered_rtm`")]
    #[doc(hidden)]
    pub fn told(&self, told: crate::oracle::history::RtmDelivery) {
        self.delivered_rtm(told)
    }
    #[deprecated(note = "renamed to `pending`")]
    #[doc(hidden)]
    pub fn open(&self) -> Vec<String> {
        self.pending()
    }
}

impl crate::oracle::history::AckPosition {
    #[deprecated(note = "renamed to `is_no_op`")]
    #[doc(hidden)]
    pub fn is_nowhere(&self) -> bool {
        self.is_no_op()
    }
}

impl crate::oracle::history::Command {
    #[deprecated(note = "renamed to `changes_content`")]
    #[doc(hidden)]
    pub fn is_of_words(&self) -> bool {
        self.changes_content()
    }
    #[deprecated(note = "renamed to `is_pending`")]
    #[doc(hidden)]
    pub fn is_open(&self) -> bool {
        self.is_pending()
    }
}

impl crate::oracle::history::Deliveries {
    #[deprecated(note = "renamed to `start_run`")]
    #[doc(hidden)]
    pub fn jump(&mut self, from: u64) {
        self.start_run(from)
    }
}

impl crate::oracle::logs::EventFingerprint {
    #[deprecated(note = "renamed to `matches`")]
    #[doc(hidden)]
    pub fn is_still(self, event: &proto::v1::Event) -> bool {
        self.matches(event)
    }
}

impl crate::plan::Plan {
    #[deprecated(note = "renamed to `heals_at`")]
    #[doc(hidden)]
    pub fn clears_at(&self) -> std::time::Duration {
        self.heals_at()
    }
}

impl crate::world::World {
    #[deprecated(note = "renamed to `set_stream_delay`")]
    #[doc(hidden)]
    pub fn set_drag(
        &self,
        from: crate::world::machine::MachineId,
        to: crate::world::machine::MachineId,
        late: Option<crate::world::network::Latency>,
    ) {
        self.set_stream_delay(from, to, late)
    }
    #[deprecated(note = "renamed to `exempt_datagrams`")]
    #[doc(hidden)]
    pub fn spare_datagrams(
        &self,
        from: crate::world::machine::MachineId,
        to: crate::world::machine::MachineId,
    ) {
        self.exempt_datagrams(from, to)
    }
    #[deprecated(note = "renamed to `partition`")]
    #[doc(hidden)]
    pub fn part(&self, one: crate::world::machine::MachineId, other: crate::world::machine::MachineId) {
        self.partition(one, other)
    }
    #[deprecated(note = "renamed to `block_datagrams`")]
    #[doc(hidden)]
    pub fn deafen(&self, machine: crate::world::machine::MachineId) {
        self.block_datagrams(machine)
    }
    #[deprecated(note = "renamed to `incarnation`")]
    #[doc(hidden)]
    pub fn life(
        &self,
        machine: crate::world::machine::MachineId,
    ) -> Option<crate::world::machine::MachineIncarnation> {
        self.incarnation(machine)
    }
    #[deprecated(note = "renamed to `is_running`")]
    #[doc(hidden)]
    pub fn lives(&self, incarnation: crate::world::machine::MachineIncarnation) -> bool {
        self.is_running(incarnation)
    }
    #[deprecated(note = "renamed to `count_op`")]
    #[doc(hidden)]
    pub fn count_deed(&self, name: &str) {
        self.count_op(name)
    }
    #[deprecated(note = "renamed to `narrate`")]
    #[doc(hidden)]
    pub fn tell(&self, sentence: impl FnOnce() -> String) {
        self.narrate(sentence)
    }
    #[deprecated(note = "renamed to `metrics`")]
    #[doc(hidden)]
    pub fn gauges(&self) -> &crate::world::recorder::MetricsRecorder {
        self.metrics()
    }
}

impl crate::world::disk::SimDisk {
    #[deprecated(note = "renamed to `set_free_blocks`")]
    #[doc(hidden)]
    pub fn set_room(&self, blocks: Option<u64>) {
        self.set_free_blocks(blocks)
    }
    #[deprecated(note = "renamed to `is_faulty`")]
    #[doc(hidden)]
    pub fn is_ill(&self) -> bool {
        self.is_faulty()
    }
    #[deprecated(note = "renamed to `after_process_kill`")]
    #[doc(hidden)]
    pub fn survivor(&self) -> Self {
        self.after_process_kill()
    }
}

impl crate::world::hooked_store::AppendBlocker {
    #[deprecated(note = "renamed to `set_mode`")]
    #[doc(hidden)]
    pub fn order(&self, mode: crate::world::hooked_store::AppendMode) {
        self.set_mode(mode)
    }
}
