//! Tests of how an owner serves reads when it can and cannot confirm its claim.

use super::*;
use cluster::host::{Blocking, Entropy, Machine};
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::ownership::claimant::CellView;
use cluster::ownership::claims::{Claim, ClaimOutcome};
use cluster::ownership::table::Table;
use futures::FutureExt;
use futures::future::{BoxFuture, pending, ready};
use std::sync::atomic::AtomicBool;

/// The monotonic and wall-clock times at the start, in microseconds.
const STARTED_US: (u64, u64) = (50_000_000, 1_795_305_169_000_000);

/// A machine and a slot table that the test controls.
#[derive(Default)]
struct FakeMachine {
    passed_ms: AtomicU64,
    reads: AtomicU64,
    /// The tasks that wait for the store.
    waiting: Mutex<Vec<BoxFuture<'static, ()>>>,
    /// Whether the store hangs.
    is_store_down: AtomicBool,
    /// The node that the slot rows name, if it is not this one.
    other: OnceLock<String>,
}

impl Machine for FakeMachine {
    fn now_us(&self) -> u64 {
        STARTED_US.1 + self.passed_ms.load(Relaxed) * 1000
    }
    fn monotonic(&self) -> Duration {
        Duration::from_micros(STARTED_US.0 + self.passed_ms.load(Relaxed) * 1000)
    }
    fn sleep(&self, delay: Duration) -> BoxFuture<'static, ()> {
        assert_eq!(delay, CLAIM_READ_TIMEOUT);
        if self.is_store_down.load(Relaxed) { ready(()).boxed() } else { pending().boxed() }
    }
    fn spawn(&self, _: &'static str, mut task: BoxFuture<'static, ()>) {
        let ended = (&mut task).now_or_never();
        assert_eq!(ended.is_none(), self.is_store_down.load(Relaxed));
        self.waiting.lock().extend(ended.is_none().then_some(task));
    }
    fn spawn_on(&self, _: usize, label: &'static str, task: BoxFuture<'static, ()>) {
        self.spawn(label, task);
    }
    fn shards(&self) -> usize {
        1
    }
    fn blocking(&self, _: Blocking) -> BoxFuture<'static, ()> {
        unreachable!("nothing blocks")
    }
}

struct FakeClaims(Arc<FakeMachine>);

impl Claims for FakeClaims {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        self.0.reads.fetch_add(1, Relaxed);
        if self.0.is_store_down.load(Relaxed) {
            return pending().boxed();
        }
        let node = self.0.other.get().cloned().unwrap_or_else(|| "a".to_owned());
        let row = SlotRow { epoch: 1 + u64::from(node != "a"), node, boot: 1, cell: "c".into() };
        let slots = Slot::all().filter(|slot| crate::ownership::partition(*slot) == partition);
        ready(Ok(slots.map(|slot| (slot, row.clone())).collect())).boxed()
    }
    fn claim(&self, _: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        unreachable!("rows are only read")
    }
}

fn id(name: &str) -> NodeId {
    NodeId::parse(name).unwrap()
}

/// Creates node `a`, which owns all slots, and a function that advances time and returns one slot's read mode.
fn owner(machine: &Arc<FakeMachine>) -> (OwnershipCheck, impl Fn(u64) -> ServingMode) {
    let me = Arc::new(Node { id: id("a"), boot: BootId(1), cell: CellId::parse("c").unwrap() });
    let table = Table::new();
    let owner = Owner { node: me.clone(), epoch: 1 };
    table.apply(&Slot::all().map(|slot| (slot, owner.clone())).collect::<Vec<_>>());
    let host = Host::new(machine.clone(), Entropy::from_u64(1));
    let routes = Router::new(me, Arc::new(table));
    let ownership = OwnershipCheck::new(host, Arc::new(FakeClaims(machine.clone())), routes);
    let machine = machine.clone();
    let check = ownership.clone();
    let mode = move |ms| {
        machine.passed_ms.fetch_add(ms, Relaxed);
        check.serving_mode(Slot::new(7).unwrap()).now_or_never().expect("the wait is bounded by the timeout")
    };
    (ownership, mode)
}

/// Returns a cluster in which `b` cannot reach the store.
fn cell(is_storeless_alone: bool) -> CellViewHandle {
    let storeless = [(id("b"), 5)].into();
    CellView { storeless, is_storeless_alone, ..CellView::starting([id("a"), id("b")].into()) }.into()
}

#[test]
fn reads_are_stale_while_the_store_is_unreachable() {
    let machine = Arc::new(FakeMachine::default());
    let (ownership, mode) = owner(&machine);
    ownership.set_cell_view(cell(false));
    assert_eq!([mode(1_999), mode(1)], [ServingMode::Fresh; 2], "the second call rereads the claim");
    machine.is_store_down.store(true, Relaxed);
    assert_eq!(mode(1_999), ServingMode::Fresh);
    let confirmed = STARTED_US.1 + 2_000_000;
    assert_eq!([mode(1), mode(9_000)], [ServingMode::Stale(confirmed); 2]);
    machine.is_store_down.store(false, Relaxed);
    assert_eq!(mode(500), ServingMode::Fresh);
}

#[test]
fn callers_share_a_read_of_the_claim_that_has_just_begun() {
    let machine = Arc::new(FakeMachine::default());
    let (ownership, mode) = owner(&machine);
    machine.is_store_down.store(true, Relaxed);
    _ = [mode(2_000), mode(0), mode(499)];
    assert_eq!(ownership.still_owns(Slot::new(7).unwrap()).now_or_never(), None);
    assert_eq!(machine.reads.load(Relaxed), 1);
    mode(1);
    assert_eq!(machine.reads.load(Relaxed), 2);
}

#[test]
fn owner_refuses_reads_if_only_it_cannot_reach_the_store() {
    let machine = Arc::new(FakeMachine::default());
    let (ownership, mode) = owner(&machine);
    ownership.set_cell_view(cell(true));
    machine.is_store_down.store(true, Relaxed);
    assert_eq!([mode(1_999), mode(1)], [ServingMode::Fresh, ServingMode::Silent]);
}

#[test]
fn owner_stops_serving_a_slot_that_another_node_has_claimed() {
    let machine = Arc::new(FakeMachine::default());
    let (ownership, mode) = owner(&machine);
    let slot = Slot::new(7).unwrap();
    assert_eq!(ownership.store_unreachable_since(slot), None, "a standalone node has no cell view");
    ownership.set_cell_view(cell(false));
    assert_eq!(ownership.store_unreachable_since(slot), None);
    machine.other.set("b".to_owned()).unwrap();
    assert_eq!([mode(1_999), mode(1)], [ServingMode::Fresh, ServingMode::Replaced]);
    assert_eq!(ownership.store_unreachable_since(slot), Some(5), "the new owner's state applies");
}
