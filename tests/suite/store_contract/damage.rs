//! Damaged files. The error names the damage and its location, the file is never overwritten, and no wrong row is ever
//! returned.

use super::builders::{LogBuilder, STEP_US, member, text, texts, user};
use super::{TempFolder, config, new_redb, with_machine};
use crate::inline::InlineRuntime;
use crate::prelude::in_process::*;
use cells_store_redb::{OpenError, RedbStore, StorageConfig};
use cluster::host::Entropy;
use proto::v1::{Due, DueRow, MemberRow, MessageRow};
use simulations::world::disk::SimDisk;

const LOGS: usize = 12;
const POSTS: usize = 40;
/// The number of single-bit corruptions to try, at random positions in the file.
const FLIPS: u64 = 400;

/// The size of redb's header: magic number, flags, layout and two commit slots.
const HEADER_BYTES: usize = 320;

/// A store file with several kinds of rows, and its expected contents.
struct PopulatedStore {
    bytes: Vec<u8>,
    logs: Vec<LogId>,
    events: BTreeMap<LogId, Vec<Event>>,
    messages: BTreeMap<LogId, Vec<MessageRow>>,
    members: Vec<UserId>,
}

fn populated_store(closed: bool) -> PopulatedStore {
    let (machine, disk, store) = new_redb(config());
    let members: Vec<UserId> = (0..20).map(|n| user(&format!("U{n}"))).collect();
    machine.run(async {
        let mut events = BTreeMap::new();
        let mut messages = BTreeMap::new();
        let mut logs = Vec::new();
        for n in 0..LOGS {
            let mut log = LogBuilder::new(&format!("C{n}"));
            log.fill(&store, POSTS).await;
            log.view(&store, members.iter().map(|id| member(id.as_str(), 0)).collect()).await;
            events.insert(log.id.clone(), store.log(&log.id, 0, 100).await.expect("a page").events);
            messages.insert(log.id.clone(), log.shown(&store, 100).await);
            logs.push(log.id);
        }
        if closed {
            store.close().await;
        }
        PopulatedStore { bytes: disk.bytes(), logs, events, messages, members }
    })
}

fn find(bytes: &[u8], needle: &str) -> usize {
    let at = bytes.windows(needle.len()).rposition(|window| window == needle.as_bytes());
    at.expect("the text is in the file")
}

#[test]
fn damaged_row_is_named_in_the_error_and_others_stay_readable() {
    let (machine, disk, store) = new_redb(config());
    let mut log = LogBuilder::new("C1");
    let first = log.next_us();
    machine.run(async {
        log.post(&store, &["alpha", "needle in the log and in the view", "omega"]).await;
        store.close().await;
    });
    while let Some(at) = disk.bytes().windows(6).position(|window| window == b"needle") {
        disk.flip(at);
    }
    let store = RedbStore::open(machine.host(), disk.clone(), config()).expect("the B-tree is intact");
    machine.run(async {
        let damaged = store.log(&log.id, 0, 10).await.expect_err("row 2 is damaged");
        let StoreError::Damaged(what) = &damaged else { panic!("{damaged:?}") };
        assert!(what.starts_with("log row T1") && what.contains("C1") && what.contains("checksum"), "{what}");
        let others = [store.log(&log.id, 0, 1).await, store.log(&log.id, 2, 1).await];
        let others = others.map(|page| text(&page.expect("an intact row").events[0]));
        assert_eq!(others, ["alpha", "omega"]);
        let view = store.messages(&log.id, everything(10)).await.expect_err("the view is damaged, too");
        assert!(matches!(&view, StoreError::Damaged(what) if what.starts_with("message row")), "{view:?}");
        let intact = MessageRange { from_us: first + 2 * STEP_US, ..everything(10) };
        assert_eq!(texts(&store.messages(&log.id, intact).await.expect("a page")), ["omega"]);
        log.post(&store, &["the log goes on"]).await;
        log.view(&store, vec![ViewWrite::Redact { rows: vec![(0, 1)] }]).await;
        let mut other = LogBuilder::new("C2");
        let spoiled = store.append(log.with(vec![ViewWrite::Redact { rows: vec![(0, 2)] }]));
        let fine = store.append(other.posts(&["not spoiled"]));
        assert!(matches!(spoiled.await, Err(StoreError::Damaged(_))));
        assert!(fine.await.is_ok(), "a damaged row does not fail other appends in the same commit");
        assert_eq!(store.head(&log.id).await.expect("a head").map(|(_, head)| head.tail), Some(5));
    });
}

#[test]
fn damaged_timer_row_does_not_affect_other_logs() {
    let machine = InlineRuntime::new();
    let disk = SimDisk::new();
    let open = || RedbStore::open(machine.host(), disk.clone(), config()).expect("the B-tree is intact");
    let mut logs = ["user:U1", "user:U2"].map(LogBuilder::new);
    machine.run(async {
        let store = open();
        for (log, reason) in logs.iter_mut().zip(["needle", "thread"]) {
            let due = Due { reason: reason.into(), at_us: 70, ..Due::default() };
            log.view(&store, vec![ViewWrite::Due(DueRow { dues: vec![due] })]).await;
        }
        store.close().await;
    });
    while let Some(at) = disk.bytes().windows(6).position(|window| window == b"needle") {
        disk.flip(at);
    }
    let store = open();
    machine.run(async {
        let [damaged, intact] = logs.map(|log| log.id);
        let why = store.due(&damaged).await.expect_err("it is damaged");
        assert!(matches!(&why, StoreError::Damaged(what) if what.starts_with("due row T1")), "{why:?}");
        let all = store.all_due(None, 9).await.expect("a page").rows;
        assert_eq!(
            all,
            [(damaged, 0), (intact, 70)],
            "the damaged log's timer fires immediately, so that its owner finds the damage"
        );
    });
}

#[test]
fn a_row_that_turns_up_under_another_key_is_refused() {
    let populated = populated_store(true);
    let mut bytes = populated.bytes;
    let key = b"C3\0U17\0";
    let offsets: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(key)).collect();
    assert!(!offsets.is_empty());
    offsets.into_iter().for_each(|at| bytes[at + 5] = b'0');
    let machine = InlineRuntime::new();
    let store =
        RedbStore::open(machine.host(), SimDisk::holding(bytes), config()).expect("the B-tree is intact");
    machine.run(async {
        let log = &populated.logs[3];
        let why = store.members(log, None, 100).await.expect_err("U17 became U10");
        assert!(matches!(&why, StoreError::Damaged(what) if what.starts_with("member row")), "{why:?}");
        assert_eq!(store.members(&populated.logs[4], None, 100).await.expect("another log").rows.len(), 20);
    });
}

/// Counts of the outcomes of reading damaged stores in full.
#[derive(Debug, Default)]
struct DamageOutcomes {
    unharmed: u32,
    refused_open: u32,
    refused_reads: u32,
    silent: u32,
}

#[test]
fn corrupted_byte_never_yields_a_wrong_row() {
    let seen = flip_everywhere(&config());
    println!("{seen:?}");
    assert!(seen.refused_open > 0 && seen.refused_reads > 0 && seen.unharmed > 0, "{seen:?}");
    // A damaged key can silently hide view rows, because only log rows are counted. Release builds lack debug
    // assertions, so the engine detects less of this damage there.
    assert!(u64::from(seen.silent) <= FLIPS / 20, "{seen:?}");
}

#[test]
fn file_verified_on_open_is_rejected_or_intact() {
    let seen = flip_everywhere(&StorageConfig { verify_on_open: true, ..config() });
    println!("{seen:?}");
    assert!(seen.refused_open > 0 && seen.unharmed > 0, "{seen:?}");
    assert_eq!((seen.refused_reads, seen.silent), (0, 0), "{seen:?}");
}

/// Corrupts one random byte at a time, each in a fresh copy of the file, and reads everything.
fn flip_everywhere(config: &StorageConfig) -> DamageOutcomes {
    let populated = populated_store(true);
    let entropy = Entropy::from_u64(11);
    let mut seen = DamageOutcomes::default();
    for _ in 0..FLIPS {
        let at = loop {
            let at = entropy.below(populated.bytes.len() as u64) as usize;
            if populated.bytes[at] != 0 {
                break at;
            }
        };
        let mut bytes = populated.bytes.clone();
        bytes[at] ^= 1 << entropy.below(8);
        read_all(&populated, bytes, config.clone(), &mut seen);
    }
    seen
}

fn read_all(populated: &PopulatedStore, bytes: Vec<u8>, config: StorageConfig, seen: &mut DamageOutcomes) {
    let machine = InlineRuntime::new();
    let disk = SimDisk::holding(bytes.clone());
    let store = match RedbStore::open(machine.host(), disk.clone(), config) {
        Ok(store) => store,
        Err(why) => {
            assert!(matches!(why, OpenError::Damaged(_) | OpenError::Format { .. }), "{why}");
            assert!(disk.bytes() == bytes, "a refused file is not touched: {why}");
            seen.refused_open += 1;
            return;
        }
    };
    let mut refused = false;
    let mut missing = false;
    machine.run(async {
        for log in &populated.logs {
            match store.log(log, 0, 100).await {
                Ok(page) => assert_eq!(page.events, populated.events[log]),
                Err(why) => refused |= assert_damage_error(&why),
            }
            match store.messages(log, everything(100)).await {
                Ok(rows) => {
                    assert!(rows.iter().all(|row| populated.messages[log].contains(row)), "a wrong message");
                    missing |= rows.len() < populated.messages[log].len();
                }
                Err(why) => refused |= assert_damage_error(&why),
            }
            match store.members(log, None, 100).await {
                Ok(page) => {
                    let known = |(user, row): &(UserId, MemberRow)| {
                        populated.members.contains(user) && *row == MemberRow::default()
                    };
                    assert!(page.rows.iter().all(known), "a wrong member: {:?}", page.rows);
                    missing |= page.rows.len() < populated.members.len();
                }
                Err(why) => refused |= assert_damage_error(&why),
            }
        }
    });
    match (refused, missing) {
        (true, _) => seen.refused_reads += 1,
        (false, true) => seen.silent += 1,
        (false, false) => seen.unharmed += 1,
    }
}

#[test]
fn corrupted_header_never_loses_data_silently() {
    for populated in [populated_store(true), populated_store(false)] {
        let mut seen = DamageOutcomes::default();
        for at in 0..HEADER_BYTES {
            let mut bytes = populated.bytes.clone();
            bytes[at] ^= 0x55;
            read_all(&populated, bytes, config(), &mut seen);
        }
        println!("{seen:?}");
        assert_eq!(seen.silent, 0, "{seen:?}");
    }
}

fn assert_damage_error(why: &StoreError) -> bool {
    assert!(matches!(why, StoreError::Damaged(_) | StoreError::Unavailable(_)), "{why:?}");
    true
}

fn opened(disk: &SimDisk) -> Result<(), OpenError> {
    RedbStore::open(InlineRuntime::new().host(), disk.clone(), config()).map(|_| ())
}

#[test]
fn foreign_or_truncated_file_is_rejected_and_left_unchanged() {
    let populated = populated_store(true);
    let half = populated.bytes[..populated.bytes.len() / 2].to_vec();
    let mut no_magic = populated.bytes.clone();
    no_magic[..4096].fill(0);
    let text = b"# Waggle\n\nnot a store".repeat(400);
    for bytes in [half, no_magic, text, vec![7; 100]] {
        let disk = SimDisk::holding(bytes.clone());
        let why = opened(&disk).expect_err("not a store");
        assert!(matches!(why, OpenError::Damaged(_)), "{why}");
        assert!(disk.bytes() == bytes, "left as it was");
    }
}

#[test]
fn a_file_of_another_format_is_refused_with_both_numbers() {
    let disk = SimDisk::new();
    {
        let database = redb::Database::builder().create_with_backend(disk.clone()).expect("an empty disk");
        let format: redb::TableDefinition<&[u8], &[u8]> = redb::TableDefinition::new("format");
        let transaction = database.begin_write().expect("a transaction");
        let newer = 77u32.to_be_bytes();
        let mut table = transaction.open_table(format).expect("a table");
        table.insert(b"format".as_slice(), newer.as_slice()).expect("a row");
        drop(table);
        transaction.commit().expect("a commit");
    }
    let before = disk.bytes();
    let why = opened(&disk).expect_err("a newer format");
    assert!(matches!(why, OpenError::Format { found: 77 }), "{why}");
    assert!(why.to_string().contains("format 77") && why.to_string().contains("format 6"), "{why}");
    let tables = |bytes: &[u8]| find(bytes, "format");
    assert_eq!(tables(&disk.bytes()), tables(&before));
}

#[test]
fn a_damaged_file_is_named_in_the_error() {
    with_machine(|_, host| {
        let folder = TempFolder::new();
        std::fs::write(folder.file(), b"not a store").expect("a file");
        let why = RedbStore::open_file(host, &folder.file(), config()).map(|_| ()).expect_err("not a store");
        assert!(why.to_string().contains("store.redb") && why.to_string().contains("damaged"), "{why}");
        assert_eq!(std::fs::read(folder.file()).expect("the file"), b"not a store");
    });
}
