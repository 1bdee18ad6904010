//! Outboxes, resets and copies with crashes, late writes and other processes' caches.

use super::super::builders::{LogBuilder, START_US, conversation, texts, workspace};
use super::{Fault, on_connection};
use crate::prelude::in_process::*;
use actors_store::BUCKET_ROWS;
use actors_store::bulk::Row;
use actors_store::replica::{self, with_outbox};
use cells_store_cassandra::statement::Statements;
use proto::v1::MessageRow;

async fn rows(store: &dyn Store, log: &LogId) -> Vec<Row> {
    replica::export(store, log, None).await.expect("a page").0
}

async fn replace(store: &dyn Store, log: &LogId, rows: &[Row]) -> Result<(), StoreError> {
    replica::reset(store, log).await?;
    replica::import(store, log, rows.to_vec(), START_US).await
}

#[test]
fn a_repair_fills_the_outbox_of_the_largest_append() {
    on_connection(async |connection| {
        let other = connection.another();
        let mut log = LogBuilder::new("C1");
        let mut append = log.posts_with_rows(&["x".repeat(128 * 1024).as_str(); 16]);
        append.views.push(ViewWrite::Redact { rows: vec![(0, 1)] });
        connection.observed().fault = Fault::DownAfterSwap;
        let outcome = connection.engine().append(with_outbox(append.clone())).await;
        assert!(matches!(outcome, Err(StoreError::Unknown(_))));
        let store = other.engine();
        assert!(replica::outbox(&store, &log.id, 0, 9).await.unwrap() == [append]);
        assert_eq!(log.shown(&store, 99).await.len(), 16);
        replica::drop_outbox(&store, vec![(log.id.clone(), 16)]).await.unwrap();
        assert!(other.stored_head().await.redo.is_empty(), "the head keeps erased text");
    });
}

#[test]
fn an_outbox_spans_buckets_and_readers_skip_the_dropped_ones() {
    on_connection(async |connection| {
        let store = connection.engine();
        let mut log = LogBuilder::new("C1");
        while log.tail <= BUCKET_ROWS {
            log.bucket = (log.tail / BUCKET_ROWS) as u32;
            let append = with_outbox(log.posts(&["x"; 128]));
            log.apply(&store, append).await;
        }
        assert_eq!(replica::outbox(&store, &log.id, 0, 99).await.unwrap().len(), 33);
        replica::drop_outbox(&store, vec![(log.id.clone(), u64::MAX)]).await.unwrap();
        let append = log.posts(&["later"]);
        log.apply(&store, with_outbox(append.clone())).await;
        connection.reset();
        assert_eq!(replica::outbox(&store, &log.id, 0, 99).await, Ok(vec![append]));
        assert_eq!(connection.count("select"), 2);
    });
}

#[test]
fn a_copy_outlasts_interruptions_late_writes_and_cached_heads() {
    on_connection(async |connection| {
        let owner = connection.engine();
        let source = MemoryStore::new();
        let mut log = LogBuilder::new("C1");
        log.post(&source, &["kept"]).await;
        let copy = rows(&source, &log.id).await;
        LogBuilder::new("C1").post(&owner, &["kept"]).await;
        connection.observed().batches = Some(Vec::new());
        for statements in (0..).step_by(2) {
            // The log diverges, and retention deletes the bucket that the copy brings back.
            let mut diverged = log.clone();
            diverged.roll();
            let us = diverged.next_us();
            let reply = MessageRow { us, thread_us: START_US, bucket: 1, ..MessageRow::default() };
            diverged.view(&owner, vec![ViewWrite::Reply(reply)]).await;
            assert_eq!(owner.retain_log(&log.id, us, 1).await, Ok(1));
            assert_eq!(owner.retain_views(&log.id, us).await, Ok(1));

            let crashing = connection.another();
            crashing.observed().batches = Some(Vec::new());
            crashing.observed().statements_left = Some(statements);
            let is_complete = replace(&crashing.engine(), &log.id, &copy).await.is_ok();
            let other = connection.another();
            let store = connection.another().engine();
            replace(&store, &log.id, &copy).await.expect("the second attempt");
            for late in [&connection, &crashing] {
                let batches = late.observed().batches.replace(Vec::new()).expect("they are recorded");
                try_join_all(batches.into_iter().map(|batch| other.write(batch))).await.unwrap();
            }
            assert_eq!(rows(&store, &log.id).await, copy, "after {statements} statements");
            assert_eq!(store.thread(&log.id, START_US, everything(9)).await, Ok(Vec::new()));
            if is_complete {
                break;
            }
        }
        // The owner's cached head fits the next append, but is not the stored one.
        owner.head(&log.id).await.unwrap();
        replace(&connection.another().engine(), &log.id, &copy).await.unwrap();
        log.post(&owner, &["next"]).await;
        assert_eq!(texts(&log.shown(&owner, 9).await), ["kept", "next"]);
    });
}

#[test]
fn a_conversation_that_was_reset_is_created_again() {
    on_connection(async |connection| {
        let team = workspace("T1");
        let channel = conversation("D1");
        for _ in 0..2 {
            let store = connection.engine();
            let mut listing = LogBuilder::new("ws:T1");
            let mut own = LogBuilder::new("D1");
            for (log, members) in [(&mut listing, 0), (&mut own, 2)] {
                let row = proto::v1::ConversationRow { members, ..Default::default() };
                let view = ViewWrite::Conversation { channel: channel.clone(), row: row.clone() };
                log.view(&store, vec![view]).await;
                assert_eq!(store.conversation(&team, &channel).await, Ok(Some(row)));
            }
            let mut unfinished = rows(&store, &own.id).await;
            unfinished.pop();
            replace(&store, &own.id, &unfinished).await.unwrap();
            let early = store.append(LogBuilder::new("D1").posts(&["early"])).await;
            assert_eq!(early, Ok(Appended::Refused(None)));
            for log in [own, listing] {
                replica::reset(&store, &log.id).await.unwrap();
            }
            assert_eq!(store.conversation(&team, &channel).await, Ok(None));
        }
    });
}
