//! Group commit: many concurrent senders share one sync.

use super::builders::LogBuilder;
use super::{TempFolder, config, new_redb, with_machine};
use crate::inline::InlineRuntime;
use crate::prelude::in_process::*;
use cells_store_redb::{OpenError, RedbStore, StorageConfig};
use cluster::host::{FaultPoint, Host};
use redb::StorageBackend;
use simulations::world::World;
use simulations::world::disk::SimDisk;
use simulations::world::machine::Hardware;
use simulations::world::trace::TraceLevel;

const SENDERS: usize = 64;
const ROUNDS: u64 = 32;

/// Runs all senders concurrently. Each waits for an append's result before it sends the next.
async fn send_all(host: &Host, store: &RedbStore) {
    let (done, mut ends) = tokio::sync::mpsc::channel(SENDERS);
    for n in 0..SENDERS {
        let store = store.clone();
        let done = done.clone();
        host.spawn("test.sender", async move {
            let mut log = LogBuilder::new(&format!("C{n}"));
            for round in 0..ROUNDS {
                log.post(&store, &[&format!("round {round}")]).await;
            }
            done.send(log.tail).await.expect("the test waits");
        });
    }
    drop(done);
    let mut tails = Vec::new();
    while let Some(tail) = ends.recv().await {
        tails.push(tail);
    }
    assert_eq!(tails, vec![ROUNDS; SENDERS]);
}

fn assert_grouped(store: &RedbStore, syncs: u64) {
    let commits = store.counts().commits.load(Relaxed);
    let appends = store.counts().appends.load(Relaxed);
    assert_eq!(appends, SENDERS as u64 * ROUNDS);
    assert!(commits <= appends / 8, "{commits} commits for {appends} appends");
    assert!(syncs <= appends / 8, "{syncs} syncs for {appends} appends");
}

#[test]
fn sixty_four_senders_share_syncs_on_a_real_machine() {
    with_machine(|machine, host| {
        let disk = SimDisk::new();
        let store = RedbStore::open(host.clone(), disk.clone(), config()).expect("an empty disk");
        let before = disk.syncs();
        machine.block_on(send_all(&host, &store));
        assert_grouped(&store, disk.syncs() - before);
        machine.block_on(store.close());
    });
}

#[test]
fn sixty_four_senders_share_syncs_in_one_thread() {
    let (machine, disk, store) = new_redb(config());
    let before = disk.syncs();
    machine.run(send_all(&machine.host(), &store));
    assert_grouped(&store, disk.syncs() - before);
}

#[test]
fn close_commits_queued_appends_and_refuses_later_ones() {
    with_machine(|machine, host| {
        let folder = TempFolder::new();
        let store = RedbStore::open_file(host.clone(), &folder.file(), config()).expect("a new file");
        let mut logs: Vec<LogBuilder> = (0..100).map(|n| LogBuilder::new(&format!("C{n}"))).collect();
        let queued: Vec<_> =
            logs.iter_mut().map(|log| store.append(log.posts_with_rows(&["kept"]))).collect();
        machine.block_on(store.close());
        for outcome in machine.block_on(join_all(queued)) {
            assert_eq!(outcome, Ok(Appended::Applied));
        }
        let late = machine.block_on(store.append(logs[0].posts(&["late"])));
        assert!(matches!(late, Err(StoreError::Unavailable(_))), "{late:?}");
        assert!(matches!(machine.block_on(store.head(&logs[0].id)), Err(StoreError::Unavailable(_))));
        machine.block_on(store.close());
        let again = RedbStore::open_file(host, &folder.file(), config()).expect("the lock is gone");
        assert_eq!(machine.block_on(logs[99].stored_tail(&again)), 1);
        machine.block_on(again.close());
    });
}

#[test]
fn a_full_queue_answers_busy_and_the_rest_is_applied() {
    let (machine, _, store) = new_redb(StorageConfig { queue_jobs_max: 8, ..config() });
    let queued: Vec<_> =
        (0..12).map(|n| store.append(LogBuilder::new(&format!("C{n}")).posts(&["x"]))).collect();
    let outcomes = machine.run(join_all(queued));
    assert_eq!(outcomes[..8], vec![Ok(Appended::Applied); 8]);
    assert_eq!(outcomes[8..], vec![Err(StoreError::Busy); 4]);
    let later = machine.run(store.append(LogBuilder::new("C9").posts(&["x"])));
    assert_eq!(later, Ok(Appended::Applied));
}

#[test]
fn writer_panic_leaves_one_commit_unknown_and_the_next_succeeds() {
    for (point, again) in
        [(FaultPoint::StoreCommit, Appended::Applied), (FaultPoint::StoreCommitted, Appended::Already)]
    {
        let report = World::simulate(1, TraceLevel::Silent, |world| async move {
            let machine = world.machine("store", Hardware::default());
            let store =
                RedbStore::open(world.boot(machine), SimDisk::new(), config()).expect("an empty disk");
            let appends = ["C1", "C2"].map(|channel| LogBuilder::new(channel).posts(&["x"]));
            // If two panics are due at once, the second fires the next time that the point is reached.
            (0..2).for_each(|_| world.panic_at(machine, point, 1));
            for append in appends.clone() {
                assert!(matches!(store.append(append).await, Err(StoreError::Unknown(_))));
            }
            for append in appends {
                assert_eq!(store.append(append).await.as_ref(), Ok(&again));
            }
            Ok(())
        });
        assert_eq!(report.violation, None);
    }
}

#[test]
fn a_queue_full_of_bytes_answers_busy() {
    let (machine, _, store) = new_redb(StorageConfig { queue_bytes_max: 100_000, ..config() });
    let large = "x".repeat(40_000);
    let queued: Vec<_> =
        (0..3).map(|n| store.append(LogBuilder::new(&format!("C{n}")).posts(&[&large]))).collect();
    let outcomes = machine.run(join_all(queued));
    assert_eq!(outcomes, [Ok(Appended::Applied), Err(StoreError::Busy), Err(StoreError::Busy)]);
}

#[test]
fn second_open_of_a_locked_file_is_refused_and_the_first_continues() {
    with_machine(|machine, host| {
        let folder = TempFolder::new();
        let store = RedbStore::open_file(host.clone(), &folder.file(), config()).expect("a new file");
        let second = RedbStore::open_file(host.clone(), &folder.file(), config());
        let why = second.map(|_| ()).expect_err("the file is locked");
        assert!(matches!(&why, OpenError::At { why, .. } if matches!(**why, OpenError::Locked)), "{why}");
        assert!(why.to_string().contains("store.redb"), "{why}");
        let mut log = LogBuilder::new("C1");
        machine.block_on(log.post(&store, &["still here"]));
        assert_eq!(machine.block_on(log.stored_tail(&store)), 1);
        machine.block_on(store.close());
    });
}

#[test]
fn everything_is_there_after_closing_and_opening_again() {
    let machine = InlineRuntime::new();
    let disk = SimDisk::new();
    let mut log = LogBuilder::new("C1");
    for round in 0..3 {
        let store = RedbStore::open(machine.host(), disk.clone(), config()).expect("a store");
        assert_eq!(machine.run(log.stored_tail(&store)), round * 10);
        machine.run(log.fill(&store, 10));
        machine.run(store.close());
    }
    assert!(disk.len().expect("a size") > 0);
}
