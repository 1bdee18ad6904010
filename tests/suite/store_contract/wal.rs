//! The embedded engine's write-ahead log: its cost in syncs and writes, recovery, and a log that is damaged or missing.

use super::builders::{LogBuilder, at, message, user};
use super::differential::assert_agree;
use super::{TempFolder, config};
use crate::inline::InlineRuntime;
use crate::prelude::in_process::*;
use cells_store_redb::dump::OfflineStore;
use cells_store_redb::{OpenError, RedbStore, StorageConfig};
use cluster::host::Entropy;
use cluster::ownership::slots::Slot;
use proto::v1::{ItemKind, ItemRow, MarkRow, MessageRow, Thread};
use simulations::world::disk::{POWER_LOSS_MODES, SimDisk};

fn open(machine: &InlineRuntime, disks: &(SimDisk, SimDisk)) -> Result<RedbStore, OpenError> {
    RedbStore::open_with_wal(machine.host(), disks.clone(), config())
}

fn post(machine: &InlineRuntime, store: &RedbStore, log: &mut LogBuilder, count: usize) {
    for _ in 0..count {
        let append = log.clone().posts_with_rows(&["a message"]);
        machine.run(log.apply(store, append));
    }
}

fn tail(machine: &InlineRuntime, store: &RedbStore, log: &LogBuilder) -> u64 {
    let page = machine.run(store.log(&log.id, 0, 1000)).expect("the log is intact");
    assert_eq!(page.events.len() as u64, page.tail);
    page.tail
}

#[test]
fn an_append_costs_one_sync_and_no_write_to_the_database() {
    let machine = InlineRuntime::new();
    let disks = (SimDisk::recording(), SimDisk::recording());
    let store = open(&machine, &disks).unwrap();
    let mut log = LogBuilder::new("C1");
    post(&machine, &store, &mut log, 1);
    let database = disks.0.position();
    let wal = disks.1.position();
    let syncs = disks.1.syncs();
    post(&machine, &store, &mut log, 100);
    assert_eq!((disks.0.position(), disks.1.position(), disks.1.syncs()), (database, wal + 200, syncs + 100));
}

/// Each of these would otherwise be applied at once, and every 128 of those cause a write to the database.
#[test]
fn replies_reactions_drafts_new_minutes_and_their_reads_write_nothing_to_the_database() {
    let machine = InlineRuntime::new();
    let disks = (SimDisk::recording(), SimDisk::recording());
    let store = open(&machine, &disks).unwrap();
    let mut logs: Vec<LogBuilder> = (0..20)
        .flat_map(|n| [LogBuilder::new(&format!("C{n}")), LogBuilder::new(&format!("user:U{n}"))])
        .collect();
    logs.iter_mut().for_each(|log| post(&machine, &store, log, 1));
    let database = disks.0.position();

    for round in 1..=20 {
        for log in &mut logs {
            log.last_us += 60_000_000;
            let parent = MessageRow { reply_count: round, ..message(at(1), "parent") };
            let reply = MessageRow { thread_us: at(1), ..message(log.next_us(), "reply") };
            let reaction =
                ViewWrite::Reaction { bucket: 0, us: at(1), name: "+1".into(), user: user("U1"), seq: 1 };
            let draft =
                ViewWrite::Item { id: "C1/0".into(), row: item_row(What::Preference(Default::default())) };
            let views = match log.id.channel {
                ChannelId::User(_) => vec![draft, ViewWrite::Redact { rows: vec![(0, log.tail)] }],
                _ => vec![ViewWrite::Reply(reply), ViewWrite::Message(parent), reaction],
            };
            machine.run(log.view(&store, views));

            let replies = machine.run(store.thread(&log.id, at(1), everything(100))).unwrap().len();
            let drafts = machine.run(store.items(&log.id, ItemKind::Preference, None, 9)).unwrap().rows.len();
            assert!([(round as usize, 0), (0, 1)].contains(&(replies, drafts)), "{replies} and {drafts}");
        }
    }
    assert_eq!(disks.0.position(), database);
}

#[test]
fn the_two_files_may_lose_their_unsynced_writes_independently() {
    let rng = Entropy::from_u64(5);
    let mut log = LogBuilder::new("C1");
    let mut disks = (SimDisk::new(), SimDisk::new());
    for round in 0..48 {
        let machine = InlineRuntime::new();
        // A log of 4 KiB holds three records in each half. Some runs turn it off, which must still recover the
        // previous one.
        let config = StorageConfig { wal_bytes: if round % 5 == 4 { 0 } else { 4096 }, ..config() };
        let store =
            RedbStore::open_with_wal(machine.host_with_seed(round as u64), disks.clone(), config).unwrap();
        assert_eq!(tail(&machine, &store, &log), log.tail, "round {round}");
        post(&machine, &store, &mut log, rng.below(20) as usize);
        let [database, wal] = [round % 4, round / 4 % 4].map(|mode| POWER_LOSS_MODES[mode]);
        disks = (disks.0.cut(database, &rng), disks.1.cut(wal, &rng));
    }
}

/// Posts to several logs through a small write-ahead log, so that reads and crashes meet every stage of a checkpoint.
#[test]
fn deferred_appends_read_like_applied_ones() {
    for seed in 0..8 {
        let rng = Entropy::from_u64(seed);
        let memory = MemoryStore::default();
        let mut logs: Vec<LogBuilder> = (0..5).map(|n| LogBuilder::new(&format!("C{n}"))).collect();
        let mut own = LogBuilder::new("user:U1");
        let mut disks = (SimDisk::new(), SimDisk::new());
        for mode in POWER_LOSS_MODES {
            let machine = InlineRuntime::new();
            let config = StorageConfig { wal_bytes: 16 * 1024, ..config() };
            let host = machine.host_with_seed(rng.next_u64());
            let store = RedbStore::open_with_wal(host, disks.clone(), config).unwrap();
            for _ in 0..100 {
                machine.run(write_and_compare(&rng, &mut logs[rng.below(5) as usize], &store, &memory));
                machine.run(mark_and_compare(&rng, &mut own, &store, &memory));
            }
            disks = (disks.0.cut(mode, &rng), disks.1.cut(mode, &rng));
        }
    }
}

async fn write_and_compare(rng: &Entropy, log: &mut LogBuilder, store: &RedbStore, memory: &MemoryStore) {
    if log.tail > 0 && rng.chance(1, 30) {
        log.roll();
    }
    let append = log.clone().posts_with_rows(&["one", "two", "three"][..=rng.below(3) as usize]);
    log.apply(memory, append.clone()).await;
    log.batches = log.batches.wrapping_add(1);
    for _ in 0..=u8::from(rng.chance(1, 10)) {
        assert!(matches!(store.append(append.clone()).await, Ok(Appended::Applied | Appended::Already)));
    }
    let id = &log.id;
    let after = log.tail.saturating_sub(rng.below(12));
    let limit = rng.below(12) as usize;
    assert_agree!(store, memory, head(id));
    assert_agree!(store, memory, log(id, after, limit));
    let slots = Slot::all().collect();
    let minute = log.last_us / 60_000_000;
    match rng.below(40) {
        0 => assert_agree!(store, memory, messages(id, everything(1000))),
        1 => assert_agree!(store, memory, message(id, log.last_us)),
        2 => assert_agree!(store, memory, activation_snapshot(id)),
        3 => assert_agree!(store, memory, active(append.slot, minute)),
        4 => assert_agree!(store, memory, last_active(&slots, None, 9)),
        5 => assert_agree!(store, memory, retain_views(id, log.last_us)),
        _ => {}
    }
}

/// Returns a read mark, an inbox reference or the removal of one.
fn inbox_write(rng: &Entropy) -> ViewWrite {
    let id = format!("C{}", rng.below(3));
    let us = rng.below(1000);
    let what = Some(What::Thread(Thread { read_us: us, ..Thread::default() }));
    match rng.below(3) {
        0 => ViewWrite::Mark { channel: id.parse().unwrap(), row: MarkRow { us, ..MarkRow::default() } },
        1 => ViewWrite::Item { id, row: ItemRow { what, ..ItemRow::default() } },
        _ => ViewWrite::ItemGone { kind: ItemKind::Thread, id },
    }
}

async fn mark_and_compare(rng: &Entropy, log: &mut LogBuilder, store: &RedbStore, memory: &MemoryStore) {
    let append = log.with(vec![inbox_write(rng)]);
    assert_eq!(store.append(append.clone()).await, Ok(Appended::Applied));
    log.apply(memory, append).await;
    let id = &log.id;
    let user = UserId::parse("U1").unwrap();
    match rng.below(20) {
        0 => assert_agree!(store, memory, marks(&id.workspace, &user)),
        1 => assert_agree!(store, memory, item(id, ItemKind::Thread, "C1")),
        2 => assert_agree!(store, memory, items(id, ItemKind::Thread, None, 9)),
        3 => assert_agree!(store, memory, activation_snapshot(id)),
        _ => {}
    }
}

#[test]
fn a_large_event_without_a_view_is_recovered_whole() {
    let machine = InlineRuntime::new();
    let disks = (SimDisk::new(), SimDisk::new());
    let store = open(&machine, &disks).unwrap();
    let mut log = LogBuilder::new("C1");
    post(&machine, &store, &mut log, 2);
    let append = log.clone().posts(&[&"x".repeat(2 * actors_store::INLINE_BODY_MAX)]);
    machine.run(log.apply(&store, append.clone()));
    let recovered = open(&machine, &(SimDisk::holding(disks.0.bytes()), SimDisk::holding(disks.1.bytes())));
    assert_eq!(machine.run(recovered.unwrap().log(&log.id, 2, 9)).unwrap().events, append.events);
}

#[test]
fn posts_to_a_channel_share_their_writes_to_the_database() {
    let machine = InlineRuntime::new();
    let disks = (SimDisk::recording(), SimDisk::recording());
    let config = StorageConfig { wal_bytes: 128 * 1024, ..config() };
    let store = RedbStore::open_with_wal(machine.host(), disks.clone(), config).unwrap();
    let mut log = LogBuilder::new("C1");
    post(&machine, &store, &mut log, 1);
    let writes = disks.0.position();
    let syncs = disks.0.syncs() + disks.1.syncs();
    post(&machine, &store, &mut log, 250);
    let writes = disks.0.position() - writes;
    let syncs = disks.0.syncs() + disks.1.syncs() - syncs;
    assert!(writes > 0 && writes < 100 && syncs <= 260, "{writes} writes and {syncs} syncs");
}

#[test]
fn a_damaged_or_missing_log_is_reported_and_nothing_is_changed() {
    let machine = InlineRuntime::new();
    let disks = (SimDisk::new(), SimDisk::new());
    post(&machine, &open(&machine, &disks).unwrap(), &mut LogBuilder::new("C1"), 5);
    let flipped = SimDisk::holding(disks.1.bytes());
    flipped.flip(512 + 40);
    for (wal, reason) in [(flipped, "invalid record at byte 512"), (SimDisk::new(), "is missing")] {
        let copies = (SimDisk::holding(disks.0.bytes()), wal.clone());
        let before = wal.bytes();
        let error = open(&machine, &copies).map(drop).unwrap_err();
        assert!(matches!(&error, OpenError::Damaged(why) if why.contains(reason)), "{error}");
        assert!(copies.0.bytes() == disks.0.bytes() && wal.bytes() == before);
    }
}

#[test]
fn only_a_crashed_store_needs_its_log() {
    let machine = InlineRuntime::new();
    let [running, crashed] = [TempFolder::new(), TempFolder::new()];
    let wal = |folder: &TempFolder| folder.0.join("store.redb.wal");
    let open = |folder: &TempFolder| RedbStore::open_file(machine.host(), &folder.file(), config());
    let store = open(&running).unwrap();
    let mut log = LogBuilder::new("C1");
    post(&machine, &store, &mut log, 5);
    fs::copy(running.file(), crashed.file()).unwrap();
    let error = OfflineStore::open(&crashed.file()).map(drop).unwrap_err().to_string();
    assert!(
        error.contains("store.redb") && error.contains("Put it back") && !wal(&crashed).exists(),
        "{error}"
    );
    fs::copy(wal(&running), wal(&crashed)).unwrap();
    OfflineStore::open(&crashed.file()).unwrap().close().unwrap();
    machine.run(store.close());

    for folder in [&running, &crashed] {
        assert!(!wal(folder).exists());
        let store = open(folder).unwrap();
        assert_eq!(tail(&machine, &store, &log), 5);
        machine.run(store.close());
    }
}
