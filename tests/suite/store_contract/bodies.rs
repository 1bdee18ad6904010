//! Large message bodies are stored separately, and are deleted together with their row.

use super::builders::{LogBuilder, STEP_US, message};
use super::{config, new_redb};
use crate::inline::InlineRuntime;
use crate::prelude::in_process::*;
use actors_store::INLINE_BODY_MAX;
use cells_store_redb::RedbStore;
use proto::v1::MessageRow;
use redb::{ReadableDatabase, ReadableTableMetadata};
use simulations::world::disk::SimDisk;

/// Counts the rows of the "body" table by reading the database directly.
fn bodies(disk: &SimDisk) -> u64 {
    let copy = SimDisk::holding(disk.bytes());
    let database = redb::Database::builder().create_with_backend(copy).expect("a database");
    let table: redb::TableDefinition<&[u8], &[u8]> = redb::TableDefinition::new("body");
    let snapshot = database.begin_read().expect("a snapshot");
    snapshot.open_table(table).expect("the table").len().expect("its length")
}

struct BodyFixture {
    machine: InlineRuntime,
    disk: SimDisk,
    store: RedbStore,
    log: LogBuilder,
}

impl BodyFixture {
    /// Creates a log with one large and one small post, each with a message row.
    fn new() -> Self {
        let (machine, disk, store) = new_redb(config());
        let mut log = LogBuilder::new("C1");
        machine.run(log.post(&store, &[&large(), "small"]));
        Self { machine, disk, store, log }
    }
    fn view(&mut self, view: ViewWrite) {
        self.machine.run(self.log.view(&self.store, vec![view]));
    }
}

fn large() -> String {
    "x".repeat(INLINE_BODY_MAX + 1)
}

#[test]
fn redaction_and_deletion_each_remove_their_rows_body() {
    let mut bench = BodyFixture::new();
    let us = bench.log.last_us - STEP_US;
    assert_eq!(bodies(&bench.disk), 2, "one body for the log row and one for the message row");
    bench.view(ViewWrite::Redact { rows: vec![(0, 1), (0, 2)] });
    assert_eq!(bodies(&bench.disk), 1);
    bench.view(ViewWrite::MessageGone { bucket: 0, us });
    assert_eq!(bodies(&bench.disk), 0);
}

#[test]
fn a_message_that_is_edited_keeps_one_body_at_most() {
    let mut bench = BodyFixture::new();
    let us = bench.log.last_us - STEP_US;
    for (text, expected) in [(large() + "longer", 2), ("short".into(), 1), (large(), 2)] {
        bench.view(ViewWrite::Message(message(us, &text)));
        assert_eq!(bodies(&bench.disk), expected);
    }
    let reply = MessageRow { thread_us: us, ..message(bench.log.next_us(), &large()) };
    bench.view(ViewWrite::Reply(reply.clone()));
    assert_eq!(bodies(&bench.disk), 3);
    bench.view(ViewWrite::ReplyGone { parent_us: us, us: reply.us });
    assert_eq!(bodies(&bench.disk), 2);
}

#[test]
fn retention_removes_the_bodies_of_dropped_rows() {
    let mut bench = BodyFixture::new();
    bench.log.roll();
    bench.machine.run(bench.log.post(&bench.store, &[&large()]));
    assert_eq!(bodies(&bench.disk), 4);
    let log = bench.log.id.clone();
    let last_us = bench.log.last_us;
    assert_eq!(bench.machine.run(bench.store.retain_log(&log, last_us, 1)), Ok(1));
    assert_eq!(bodies(&bench.disk), 3);
    assert_eq!(bench.machine.run(bench.store.retain_views(&log, last_us)), Ok(2));
    assert_eq!(bodies(&bench.disk), 2);
}
