//! Tests of the receiver rule: the output has no gaps, whichever events are lost, duplicated or delayed.

use super::*;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use proptest::prelude::*;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::Event;

fn events(seqs: impl IntoIterator<Item = u64>) -> Vec<Arc<Delivery>> {
    let id = LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").unwrap());
    let event = |seq| Event { seq, ..Event::default() };
    seqs.into_iter()
        .map(|seq| Arc::new(Delivery::new(id.clone(), event(seq), EventContext::default())))
        .collect()
}

fn seqs(arrived: &OrderOutcome) -> Vec<u64> {
    arrived.ready.iter().map(|delivery| delivery.event.seq).collect()
}

fn started(tail: u64) -> ReorderBuffer {
    let mut order = ReorderBuffer::default();
    order.start(tail);
    order
}

#[test]
fn reorders_events_and_requests_each_gap_once() {
    let mut order = started(5);
    assert_eq!(seqs(&order.arrive(&events([6, 7]))), [6, 7]);
    assert!(order.arrive(&events([5, 6, 7])).ready.is_empty());
    let gap = order.arrive(&events([10]));
    assert_eq!((seqs(&gap), gap.missing_after), (vec![], Some(7)));
    let wider = order.arrive(&events([11, 9]));
    assert_eq!((seqs(&wider), wider.missing_after), (vec![], None), "only one repair read is in flight");
    let repaired = order.repaired(Some((events([8]), 11)));
    assert_eq!((seqs(&repaired), repaired.missing_after, order.last()), (vec![8, 9, 10, 11], None, 11));
}

#[test]
fn a_lost_last_event_is_found_by_the_beacon() {
    let mut order = started(5);
    assert_eq!(order.tail(5).missing_after, None);
    assert_eq!(order.tail(7).missing_after, Some(5));
    assert_eq!(seqs(&order.repaired(Some((events([6, 7]), 7)))), [6, 7]);
    assert_eq!(order.tail(7).missing_after, None);
}

#[test]
fn early_live_events_set_the_start_position() {
    let mut order = ReorderBuffer::default();
    assert_eq!(order.tail(9).missing_after, None, "not subscribed yet");
    assert_eq!(seqs(&order.arrive(&events([10, 11]))), [10, 11]);
    order.start(11);
    assert_eq!((order.last(), seqs(&order.arrive(&events([12])))), (11, vec![12]));
}

#[test]
fn an_early_announcement_reveals_a_stale_start_position() {
    let mut order = ReorderBuffer::default();
    assert_eq!(order.tail(10).missing_after, None);
    order.start(9);
    assert_eq!(order.tail(9).missing_after, Some(9));
}

#[test]
fn skips_events_removed_by_retention() {
    let mut order = started(5);
    assert_eq!(order.tail(9000).missing_after, Some(5));
    let rest = order.repaired(Some((events(8193..=8200), 9000)));
    assert_eq!((seqs(&rest), rest.missing_after), ((8193..=8200).collect(), Some(8200)));
}

#[test]
fn failed_repair_retries_and_empty_repair_waits() {
    let mut order = started(5);
    assert_eq!(order.tail(7).missing_after, Some(5));
    assert_eq!(order.repaired(None).missing_after, Some(5));
    assert_eq!(order.repaired(Some((Vec::new(), 5))).missing_after, None, "an immediate retry would spin");
    assert_eq!(order.tail(7).missing_after, Some(5));
}

#[test]
fn a_gap_holds_a_bounded_number_of_events() {
    let mut order = started(0);
    assert_eq!(order.arrive(&events(2..=5000)).missing_after, Some(0));
    assert_eq!(order.held.len(), HELD_MAX);
    let first = order.repaired(Some((events(1..=1000), 5000)));
    assert_eq!((seqs(&first).len(), first.missing_after), (1000, Some(1000)));
    assert!(order.held.is_empty(), "forwarded events are no longer buffered");
}

/// One step of the traffic from an owner to a gateway.
#[derive(Debug, Clone)]
enum NetworkStep {
    /// This many events are appended, and the live batch arrives.
    Arrives(u64),
    /// This many events are appended, and the live batch is lost.
    Lost(u64),
    /// An earlier batch arrives late or again. The fields are its distance from the tail and its length.
    Late(u64, u64),
    /// A tail announcement arrives.
    Beacon,
    /// The pending repair read returns at most this many events.
    Answered(usize),
    /// The pending repair read fails.
    Unanswered,
}

fn network_step() -> impl Strategy<Value = NetworkStep> {
    prop_oneof![
        3 => (1..200u64).prop_map(NetworkStep::Arrives),
        2 => (1..200u64).prop_map(NetworkStep::Lost),
        2 => (0..500u64, 1..300u64).prop_map(|(back, count)| NetworkStep::Late(back, count)),
        1 => Just(NetworkStep::Beacon),
        3 => (1..400usize).prop_map(NetworkStep::Answered),
        1 => Just(NetworkStep::Unanswered),
    ]
}

/// A log and a gateway's view of it.
struct RelayModel {
    order: ReorderBuffer,
    tail: u64,
    passed: Vec<u64>,
    pending_repair: Option<u64>,
}

impl RelayModel {
    fn apply(&mut self, step: NetworkStep) {
        let arrived = match step {
            NetworkStep::Arrives(count) => {
                self.tail += count;
                self.order.arrive(&events(self.tail - count + 1..=self.tail))
            }
            NetworkStep::Lost(count) => {
                self.tail += count;
                return;
            }
            NetworkStep::Late(back, count) => {
                let from = self.tail.saturating_sub(back).max(1);
                self.order.arrive(&events(from..=(from + count - 1).min(self.tail)))
            }
            NetworkStep::Beacon => self.order.tail(self.tail),
            NetworkStep::Answered(limit) => {
                let Some(after) = self.pending_repair.take() else { return };
                let found = events((after + 1..=self.tail).take(limit));
                self.order.repaired(Some((found, self.tail)))
            }
            NetworkStep::Unanswered => {
                if self.pending_repair.take().is_none() {
                    return;
                }
                self.order.repaired(None)
            }
        };
        self.passed.extend(seqs(&arrived));
        if let Some(after) = arrived.missing_after {
            assert_eq!(self.pending_repair.replace(after), None, "two repair reads are in flight");
        }
        assert!(self.order.held.len() <= HELD_MAX);
    }
}

proptest! {
    #[test]
    fn whatever_is_lost_doubled_or_late_what_passes_is_dense_and_complete(
        tail in 1..1000u64,
        ways in prop::collection::vec(network_step(), 0..60),
    ) {
        let mut scene = RelayModel { order: started(tail), tail, passed: Vec::new(), pending_repair: None };
        ways.into_iter().for_each(|step| scene.apply(step));
        // Faults heal: the next tail announcement arrives, and all repair reads succeed.
        scene.apply(NetworkStep::Beacon);
        while scene.pending_repair.is_some() {
            scene.apply(NetworkStep::Answered(300));
        }
        prop_assert_eq!(scene.passed, (tail + 1..=scene.tail).collect::<Vec<_>>());
    }
}

#[test]
fn an_event_of_an_earlier_subscription_does_not_hide_what_followed_it() {
    let mut order = ReorderBuffer::default();
    assert_eq!(seqs(&order.arrive(&events([24]))), [24]);
    order.start(30);
    assert_eq!((order.last(), order.tail(30).missing_after), (24, Some(24)));
}
