//! A full or failing disk: writes get specific errors, reads continue, and the store recovers by itself.

use super::builders::LogBuilder;
use super::config;
use crate::inline::InlineRuntime;
use crate::prelude::in_process::*;
use cells_store_redb::RedbStore;
use cluster::ownership::claims::{Claim, Claims};
use proto::v1::SlotRow;
use simulations::world::disk::SimDisk;
use simulations::world::partitions::open_store;

struct DiskFixture {
    machine: InlineRuntime,
    disk: SimDisk,
    store: RedbStore,
    log: LogBuilder,
}

impl DiskFixture {
    fn new() -> Self {
        let machine = InlineRuntime::new();
        let disk = SimDisk::new();
        let store = open_store(machine.host(), disk.clone(), config()).expect("an empty disk");
        let mut log = LogBuilder::new("C1");
        machine.run(log.fill(&store, 200));
        Self { machine, disk, store, log }
    }
    fn append(&self, append: Append) -> Result<Appended, StoreError> {
        self.machine.run(self.store.append(append))
    }
    fn tail(&self) -> u64 {
        self.machine.run(self.store.head(&self.log.id)).expect("a head").expect("rows").1.tail
    }
    fn advance_clock(&self) {
        self.machine.clock().advance(Duration::from_secs(1));
    }
    /// Returns the tail that a store opened on a copy of the current disk contents has.
    fn tail_after_restart(&self) -> u64 {
        let disk = SimDisk::holding(self.disk.bytes());
        let store = open_store(self.machine.host(), disk, config()).expect("the file opens");
        self.machine.run(store.head(&self.log.id)).expect("a head").expect("rows").1.tail
    }
}

/// Appends large posts until the disk is full. Returns the tail.
fn fill_up(bench: &mut DiskFixture) -> u64 {
    bench.disk.set_free_blocks(Some(8));
    let large = "x".repeat(100_000);
    for _ in 0..1000 {
        let append = bench.log.clone().posts_with_rows(&[&large]);
        match bench.append(append.clone()) {
            Ok(outcome) => {
                assert_eq!(outcome, Appended::Applied);
                bench.log.advance(&append);
            }
            Err(why) => {
                assert!(matches!(why, StoreError::Full(_)), "{why:?}");
                return bench.log.tail;
            }
        }
    }
    panic!("the disk never became full");
}

#[test]
fn a_full_disk_refuses_writes_serves_reads_and_recovers_when_there_is_room() {
    let mut bench = DiskFixture::new();
    let tail = fill_up(&mut bench);
    for _ in 0..20 {
        bench.advance_clock();
        assert_eq!(bench.tail(), tail);
        let page = bench.machine.run(bench.store.log(&bench.log.id, 0, 200)).expect("reads still work");
        assert_eq!(page.events.len(), 200);
        let refused = bench.append(bench.log.clone().posts_with_rows(&[&"y".repeat(500_000)]));
        assert!(matches!(refused, Err(StoreError::Full(_))), "{refused:?}");
    }
    bench.disk.set_free_blocks(None);
    bench.advance_clock();
    let next = bench.log.posts_with_rows(&["there is room again"]);
    assert_eq!(bench.append(next), Ok(Appended::Applied));
    assert_eq!(bench.tail(), tail + 1);
    assert_eq!(bench.tail_after_restart(), tail + 1);
}

#[test]
fn while_the_disk_is_full_writes_are_refused_without_touching_it() {
    let mut bench = DiskFixture::new();
    fill_up(&mut bench);
    bench.disk.set_free_blocks(None);
    let refused = bench.append(bench.log.clone().posts(&["too soon"]));
    assert!(matches!(refused, Err(StoreError::Full(_))), "{refused:?}");
    let to = SlotRow { epoch: 1, ..SlotRow::default() };
    let claim = Claim { slot: super::builders::slot(1), from_epoch: 0, to };
    assert!(bench.machine.run(bench.store.claim(vec![claim])).is_err());
    bench.advance_clock();
    assert_eq!(bench.append(bench.log.clone().posts(&["now"])), Ok(Appended::Applied));
}

/// Returns the points at which a commit can fail, with a text that fits into the write-ahead log or needs a checkpoint.
fn commits() -> impl Iterator<Item = (u64, String)> {
    let small = (0..4).map(|changes| (changes, 10));
    let large = (0..60).map(|changes| (changes, 40_000));
    small.chain(large).map(|(changes, bytes)| (changes, "x".repeat(bytes)))
}

/// Makes the disk fail after each possible number of writes within one commit, then repairs it.
#[test]
fn reported_outcome_is_correct_wherever_a_commit_fails() {
    let mut outcomes = [0; 4];
    for (changes, text) in commits() {
        let mut bench = DiskFixture::new();
        let tail = bench.tail();
        bench.disk.break_in(Some(changes));
        let append = bench.log.posts_with_rows(&[&text]);
        let answer = bench.append(append.clone());
        let reads = bench.machine.run(bench.store.head(&bench.log.id));
        match (&answer, &reads) {
            (Err(StoreError::Unknown(_)), Err(StoreError::Unavailable(_))) | (Ok(_), Ok(_)) => {}
            (Err(StoreError::Unavailable(_)), Ok(Some((_, head)))) => assert_eq!(head.tail, tail),
            other => panic!("{other:?}"),
        }
        bench.disk.break_in(None);
        bench.advance_clock();
        let now = bench.tail();
        assert_eq!(bench.tail_after_restart(), now, "the served state matches the durable state");
        match answer {
            Ok(Appended::Applied) => {
                assert_eq!(now, tail + 1);
                outcomes[0] += 1;
            }
            Err(StoreError::Unavailable(_)) => {
                assert_eq!(now, tail, "nothing was written");
                outcomes[1] += 1;
            }
            Err(StoreError::Unknown(_)) => outcomes[2] += 1,
            other => panic!("{other:?}"),
        }
        let again = bench.append(append);
        let expected = if now == tail { Appended::Applied } else { Appended::Already };
        assert_eq!(again, Ok(expected), "resending the same batch resolves the outcome");
        assert_eq!(bench.tail(), tail + 1);
    }
    println!("applied {}, not applied {}, unknown {}", outcomes[0], outcomes[1], outcomes[2]);
    assert!(outcomes[0] > 0 && outcomes[1] + outcomes[2] > 0, "{outcomes:?}");
}

#[test]
fn single_disk_fault_never_leaves_the_outcome_unknown() {
    let mut settled = 0;
    for (changes, text) in commits() {
        let mut bench = DiskFixture::new();
        let tail = bench.tail();
        bench.disk.fail_once_in(changes);
        let append = bench.log.posts_with_rows(&[&text]);
        match bench.append(append.clone()) {
            Ok(Appended::Applied) => assert_eq!(bench.tail(), tail + 1),
            Err(StoreError::Unavailable(_)) => {
                settled += 1;
                assert_eq!(bench.tail(), tail, "known at once: nothing was written");
                assert_eq!(bench.append(append), Ok(Appended::Applied));
            }
            other => panic!("the outcome must be known once the disk works again: {other:?}"),
        }
        assert_eq!(bench.tail_after_restart(), tail + 1);
    }
    assert!(settled > 0);
}
