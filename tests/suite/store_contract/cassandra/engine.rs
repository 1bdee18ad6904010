//! What the Cassandra engine adds to the contract: repair, the circuit breaker, shared reads and bounded work.

use super::super::builders::{LogBuilder, START_US, STEP_US, texts, user};
use super::{Connection, Fault, SERVER, on_connection};
use crate::prelude::in_process::*;
use actors_store::BUCKET_ROWS;
use cells_store_cassandra::statement::{
    Batch, Change, Get, KEY_END, KEY_MIN, Partition, ReadMode, Register, Row, Select, Statements, Swap,
    Table, Versioned, Write,
};
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims};
use proto::v1::{MemberRow, SlotRow};

/// The name of the log of `LogBuilder::new("C1")` in the database.
const LOG: &str = "T1/0000/00000000/C1";
/// A write timestamp above all of the engine's.
const LATEST: u64 = 1 << 50;

impl Connection {
    /// Returns the number of statements of a kind since the last call of `reset`.
    pub(super) fn count(&self, kind: &str) -> usize {
        self.observed().sent.iter().filter(|sent| **sent == kind).count()
    }
    pub(super) fn reset(&self) {
        let mut observed = self.observed();
        observed.sent.clear();
        observed.answered = 0;
    }
    pub(super) async fn stored(&self, table: Table, scope: &str, part: u64) -> Vec<Row> {
        let partition = Partition { table, scope: scope.into(), part };
        let from = KEY_MIN.into();
        let before = KEY_END.into();
        self.select(Select { partition, from, before, descending: false, limit: 9999 }).await.expect("rows")
    }
    /// Returns the head of [`LOG`], with its redo record.
    pub(super) async fn stored_head(&self) -> Versioned {
        let get = Get { register: Register::Head, key: LOG.into(), mode: ReadMode::WithRedo };
        self.get(get).await.expect("a read").expect("a head")
    }
    async fn overwrite(&self, table: Table, change: Change) {
        let writes = vec![Write { table, stamp: LATEST, change }];
        self.write(Batch { scope: LOG.into(), part: 0, writes }).await.expect("a write");
    }
}

fn newest(limit: usize) -> MessageRange {
    MessageRange { newest_first: true, ..everything(limit) }
}

#[test]
fn an_abandoned_append_is_completed_by_the_next_owner() {
    on_connection(async |connection| {
        let owner = connection.engine();
        let successor = connection.another().engine();
        let mut log = LogBuilder::new("C1");
        let append = log.posts_with_rows(&["one", "two"]);
        connection.observed().fault = Fault::DownAfterSwap;
        assert!(matches!(owner.append(append.clone()).await, Err(StoreError::Unknown(_))));
        assert_eq!(successor.messages(&log.id, everything(9)).await, Ok(Vec::new()));
        let found = successor.last_active(&[append.slot].into(), None, 9).await.expect("logs").rows;
        assert_eq!(found.iter().map(|(log, head)| (log, head.tail)).collect::<Vec<_>>(), [(&log.id, 2)]);
        assert_eq!(texts(&log.shown(&successor, 9).await), ["one", "two"]);
        assert_eq!(successor.append(append).await, Ok(Appended::Already));
    });
}

#[test]
fn a_repair_waits_for_a_redo_record_that_read_repair_left_behind() {
    on_connection(async |connection| {
        let other = connection.another();
        let mut log = LogBuilder::new("C1");
        connection.observed().fault = Fault::DownAfterSwap;
        connection.engine().append(log.posts(&["one"])).await.expect_err("its writes fail");
        other.observed().fault = Fault::RedoNotReplicated;
        assert_eq!(log.logged(&other.engine(), 9).await, ["one"]);
    });
}

#[test]
fn an_append_on_a_guessed_tail_completes_its_predecessor_first() {
    on_connection(async |connection| {
        let owner = connection.engine();
        let successor = connection.another().engine();
        let mut log = LogBuilder::new("C1");
        let append = log.posts_with_rows(&["one"]);
        log.advance(&append);
        connection.observed().fault = Fault::DownAfterSwap;
        owner.append(append).await.expect_err("its writes fail");
        log.post(&successor, &["two"]).await;
        assert_eq!(log.logged(&successor, 9).await, ["one", "two"]);
    });
}

#[test]
fn a_swap_without_a_response_is_unknown_and_takes_effect_once() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        let append = log.posts_with_rows(&["one"]);
        connection.observed().fault = Fault::SwapResponseLost;
        assert!(matches!(store.append(append.clone()).await, Err(StoreError::Unknown(_))));
        let claim =
            Claim { slot: append.slot, from_epoch: 0, to: SlotRow { epoch: 1, ..SlotRow::default() } };
        assert_eq!(store.claim(vec![claim]).await, Ok(vec![ClaimOutcome::Applied]));
        connection.observed().fault = Fault::None;
        assert_eq!(store.append(append).await, Ok(Appended::Already));
        assert_eq!(texts(&log.shown(&store, 9).await), ["one"]);
    });
}

#[test]
fn an_open_breaker_refuses_without_statements_and_closes_by_itself() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        connection.observed().fault = Fault::Down;
        for _ in 0..3 {
            store.member(&log.id, &user("U1")).await.expect_err("the database is down");
        }
        connection.reset();
        let append = log.posts_with_rows(&["one"]);
        for _ in 0..100 {
            assert!(matches!(store.append(append.clone()).await, Err(StoreError::Unavailable(_))));
            assert!(matches!(store.messages(&log.id, newest(9)).await, Err(StoreError::Unavailable(_))));
        }
        assert_eq!(["select", "swap", "write"].map(|kind| connection.count(kind)), [0; 3]);
        connection.observed().fault = Fault::None;
        eventually("the breaker to close", async || Ok(store.head(&log.id).await.is_ok()))
            .await
            .expect("a probe succeeds");
        log.apply(&store, append).await;
    });
}

#[test]
fn equal_reads_share_a_query_that_starts_after_all_of_them() {
    on_connection(async |connection| {
        let reader = connection.engine();
        let writer = connection.another().engine();
        let mut log = LogBuilder::new("C1");
        let id = LogBuilder::new("C1").id;
        let member = ViewWrite::Member { user: user("U1"), row: MemberRow::default() };
        let delay = connection.results.write().await;
        let late = async {
            eventually("the first query", async || Ok(connection.observed().answered == 1))
                .await
                .expect("its result");
            log.view(&writer, vec![member]).await;
            let mut reads: Vec<_> = (0..1000).map(|_| reader.member(&id, &user("U1"))).collect();
            for read in &mut reads {
                assert!(read.now_or_never().is_none());
            }
            drop(delay);
            join_all(reads).await
        };
        let (early, late) = join(reader.member(&id, &user("U1")), late).await;
        assert_eq!(early, Ok(None));
        assert!(late.iter().all(|row| matches!(row, Ok(Some(_)))), "a read missed an acknowledged write");
        assert_eq!(connection.count("select"), 2, "the early read's query, and one for the 1,000 others");
    });
}

#[test]
fn a_thousand_equal_history_reads_cost_one_read() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        log.fill(&store, 60).await;
        connection.reset();
        let reads: Vec<_> = (0..1000).map(|_| store.messages(&log.id, newest(50))).collect();
        let (reads, pages) = tokio::task::unconstrained(join_all(reads)).remote_handle();
        SERVER.machine.host().spawn("readers", reads);
        let pages = pages.await;
        assert!(
            pages.iter().all(|page| page.as_ref().is_ok_and(|rows| rows.len() == 50 && rows[0].seq == 60))
        );
        assert_eq!(connection.count("select"), 2, "one query of the directory, and one of the messages");
    });
}

#[test]
fn appends_and_history_pages_cost_the_same_in_a_long_log() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        for _ in 0..12 {
            log.fill(&store, 5).await;
            log.roll();
        }
        connection.reset();
        // These events span several minutes.
        for _ in 0..3 {
            log.fill(&store, 100).await;
        }
        assert_eq!(["get", "select", "swap"].map(|kind| connection.count(kind)), [0, 0, 3]);
        assert_eq!(store.messages(&log.id, newest(100)).await.expect("rows").len(), 100);
        assert_eq!(connection.count("select"), 2);
        assert_eq!(store.message_page(&log.id, 0, newest(100)).await.expect("rows").len(), 100);
        assert_eq!(connection.count("select"), 2 + 3, "a bounded page first learns the size of its rows");
        assert!(store.message(&log.id, log.last_us).await.expect("a read").is_some());
        assert_eq!(connection.count("select"), 5 + 1, "a recent message needs no directory");
        assert_eq!(store.logs(None, 9).await, Ok(vec![log.id.clone()]));
        assert_eq!(store.logs(Some(&log.id), 9).await, Ok(Vec::new()));
    });
}

#[test]
fn deletions_are_live_rows_that_lists_skip() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        let id = |n: usize| user(&format!("U{n:04}"));
        let joins = (0..=500).map(|n| ViewWrite::Member { user: id(n), row: MemberRow::default() });
        log.view(&store, joins.collect()).await;
        log.view(&store, (0..500).map(|n| ViewWrite::MemberGone { user: id(n) }).collect()).await;
        let stored = connection.stored(Table::Member, LOG, 0).await;
        assert_eq!(stored.iter().filter(|row| row.value.is_empty()).count(), 500);
        connection.reset();
        let page = store.members(&log.id, None, 1).await.expect("a page");
        assert_eq!((page.rows, page.more), (vec![(id(500), MemberRow::default())], false));
        assert!(connection.count("select") <= 9, "the pages double in size");
    });
}

#[test]
fn retention_empties_whole_partitions_and_the_redo_record() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        log.fill(&store, BUCKET_ROWS as usize).await;
        log.roll();
        log.post(&store, &["last"]).await;
        let page = store.log(&log.id, BUCKET_ROWS - 1, 9).await.expect("a page across partitions");
        assert_eq!(page.events.len(), 2);
        let end = START_US + (BUCKET_ROWS + 1) * STEP_US;
        connection.reset();
        assert_eq!(store.retain_log(&log.id, end, 1).await, Ok(1));
        assert_eq!(store.retain_views(&log.id, end).await, Ok(BUCKET_ROWS as usize + 1));
        assert!(connection.count("write") <= 7, "{:?}", connection.observed().sent);
        for table in [Table::Log, Table::IdempotencyKey, Table::Message] {
            assert_eq!(connection.stored(table, LOG, 0).await, [], "{table:?}");
        }
        assert!(connection.stored_head().await.redo.is_empty());
        log.post(&connection.engine(), &["and on"]).await;
    });
}

#[test]
fn damaged_rows_are_named_and_left_unchanged() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        log.post(&store, &["one", "two", "three"]).await;
        let assert_damaged = |error: StoreError, table: &str| {
            let StoreError::Damaged(why) = error else { panic!("{error}") };
            assert!(
                why.contains(LOG) && why.contains(&format!("table {table}")) && why.contains("backup"),
                "{why}"
            );
        };
        let mut row = connection.stored(Table::Message, LOG, 0).await.remove(0);
        *row.value.last_mut().expect("a record") ^= 1;
        connection.overwrite(Table::Message, Change::Put(row.clone())).await;
        let wrong_checksum = store.messages(&log.id, everything(9)).await;
        assert_damaged(wrong_checksum.expect_err("a wrong checksum"), "message");
        assert_eq!(connection.stored(Table::Message, LOG, 0).await[0], row);

        let [from, before] = [2u64, 3].map(|seq| seq.to_be_bytes().to_vec());
        connection.overwrite(Table::Log, Change::DeleteRange { from, before }).await;
        assert_damaged(store.log(&log.id, 0, 9).await.expect_err("a gap"), "log");

        let mut to = connection.stored_head().await;
        *to.record.last_mut().expect("a record") ^= 1;
        let swap = Swap { register: Register::Head, key: LOG.into(), expected: Some(3), to: to.clone() };
        assert_eq!(connection.swap(swap).await, Ok(true));
        assert_damaged(connection.engine().append(log.posts(&["four"])).await.unwrap_err(), "head");
        assert_eq!(connection.stored_head().await, to);
    });
}

#[test]
fn an_append_that_the_database_would_reject_is_refused_whole() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        let huge = log.posts_with_rows(&[&"x".repeat(4 << 20)]);
        assert!(matches!(store.append(huge).await, Err(StoreError::Full(_))));
        assert_eq!(store.token(&"a".repeat(100_000)).await, Ok(None));
        log.post(&store, &["small"]).await;
    });
}
