//! Admits a process to a shard's server, and notices that the shard has *gone back*: it has lost commits.
//!
//! Each process counts its commits on each shard, both in memory and in a row, and commits every second even when it is
//! idle. Every call checks that row and the server. After a failure, the process attaches again, and records a loss in
//! either of these cases:
//!
//! - Its row is missing, or has a lower count than the remembered one.
//! - The shard has another server or copy of the rows than its lineage names, and the process cannot rule out a loss:
//!   its commits did not wait for a replica, or it has just started. A starting process therefore gives the running
//!   ones time to attach first.
//!
//! Recording a loss removes the rows of all processes on that shard, so each of them fails its next call and stops.
//! A shard with a new name has come from a split or a merge, which copies every commit, so only the counts apply.

use super::writer::Writer;
use super::{Cause, Failure, Operation, Place, Server, Verb};
use crate::batch::WENT_BACK;
use crate::engine::rows::Kind;
use crate::{Entry, Filter, Range, after};
use actors_store::keys::Key;
use prost::Message;
use proto::record::{Record, seal_at};
use std::time::Duration;

/// After a failover, a starting process waits this many times for a running one to confirm that nothing was lost.
const CONFIRMATION_POLLS: u32 = 20;
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(300);
/// Maximum number of attempts while other processes change the lineage too.
const ATTEMPTS_MAX: u32 = 8;
/// The row of a process is removed after it has not committed for this long.
const WRITER_KEPT_S: u64 = 30 * 24 * 3600;

/// The server on which a shard was last used.
#[derive(Clone, PartialEq, Message)]
struct Lineage {
    #[prost(fixed64, tag = 1)]
    store: u64,
    #[prost(string, tag = 2)]
    shard: String,
    #[prost(uint64, tag = 3)]
    server: u64,
    #[prost(string, tag = 4)]
    copy: String,
    /// The Unix time at which the shard was last found to have lost commits, or 0.
    #[prost(uint64, tag = 5)]
    went_back_s: u64,
}

impl Record for Lineage {
    const KIND: u8 = 136;
}

pub(super) fn writer_prefix(first: Place) -> Key {
    Kind::Writer.all().u16(first.number())
}

/// Returns the range of the rows of all processes on a shard.
pub(super) fn writers(first: Place) -> Range {
    Range::prefixed(&writer_prefix(first))
}

/// What a server has stored about its use.
#[derive(Default)]
struct Found {
    server: Server,
    lineage: Option<Lineage>,
    stored_lineage: Vec<u8>,
    /// The keys of the lineages that a merge has brought along, and the latest loss in any lineage.
    merged: Vec<Vec<u8>>,
    went_back_s: u64,
    /// The count of this process's commits.
    count: u64,
}

impl Writer {
    fn lineage_key(&self) -> Key {
        Kind::Lineage.all().u16(self.shared.shard.first.number())
    }

    /// Finds the primary, and checks that it has all commits.
    #[cluster::boxed]
    pub(super) async fn attach(&mut self) -> Result<(), Failure> {
        let mut polls = 0;
        let mut attempts = 0;
        loop {
            let found = self.describe().await?;
            if self.last_server.is_none() && self.has_moved(&found) && polls < CONFIRMATION_POLLS {
                polls += 1;
                self.shared.process.host.sleep(CONFIRMATION_INTERVAL).await;
                continue;
            }

            attempts += 1;
            match self.admit(&found).await {
                Ok(()) => break self.use_server(found.server),
                Err(failure) if failure.cause == Cause::Conflict && attempts < ATTEMPTS_MAX => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    async fn describe(&mut self) -> Result<Found, Failure> {
        let shared = &self.shared;
        let server = shared.call("read", shared.link.server()).await?;
        self.described_at = shared.process.host.monotonic();

        let ranges = [&Range::prefixed(&Kind::Lineage.all()), &shared.own_row()];
        let rows = shared.call("read", shared.link.read(server.id, &ranges, Filter::default())).await?;
        let count = rows[1].iter().flat_map(Entry::numbers).next().unwrap_or(0);

        let mut found = Found { server, count, ..Found::default() };
        for row in &rows[0] {
            let lineage: Lineage =
                row.open().map_err(|error| Failure::new(Cause::NotSent, error.to_string()))?;
            found.went_back_s = found.went_back_s.max(lineage.went_back_s);
            if row.key == self.lineage_key().bytes() {
                found.lineage = Some(lineage);
                found.stored_lineage.clone_from(&row.value);
            } else {
                found.merged.push(row.key.clone());
            }
        }
        Ok(found)
    }

    /// Returns whether the shard was last used on another server, or with another copy of its rows.
    fn has_moved(&self, Found { server, lineage, .. }: &Found) -> bool {
        lineage.as_ref().is_some_and(|last| {
            last.shard == self.shared.shard.name && (last.server != server.id || last.copy != server.copy)
        })
    }

    fn has_lost_commits(&self, found: &Found) -> bool {
        let rules_out_loss = |last: &Server| last.is_synchronous || last.id == found.server.id;
        let lacks_own = found.count < self.shared.acknowledged() && !cluster::planted!(LostCommitsUnnoticed);
        lacks_own || (self.has_moved(found) && !self.last_server.as_ref().is_some_and(rules_out_loss))
    }

    /// Records this server in the lineage, with any loss. Fails if this process may no longer use the store.
    async fn admit(&self, found: &Found) -> Result<(), Failure> {
        let process = &self.shared.process;
        let known = *process.store.lock();
        let last = found.lineage.clone().unwrap_or_default();
        let is_other_store = known.id != 0 && last.store != 0 && last.store != known.id;
        if is_other_store || (known.has_started && found.went_back_s > known.went_back_s) {
            return Err(self.stop());
        }

        let is_loss = self.has_lost_commits(found);
        let mut lineage = Lineage {
            store: [last.store, known.id]
                .into_iter()
                .find(|id| *id != 0)
                .unwrap_or_else(|| process.host.entropy().next_u64() | 1),
            shard: self.shared.shard.name.clone(),
            server: found.server.id,
            copy: found.server.copy.clone(),
            went_back_s: found.went_back_s,
        };
        if is_loss {
            lineage.went_back_s = (found.went_back_s.max(known.went_back_s) + 1).max(found.server.now_s);
        }

        // A server that takes no writes still serves reads to a process that it knows.
        if found.lineage.as_ref() != Some(&lineage) || self.last_server.is_none() {
            self.record(found, &lineage, is_loss).await?;
        }
        if is_loss && known.has_started {
            return Err(self.stop());
        }

        let mut store = process.store.lock();
        store.id = lineage.store;
        store.went_back_s = store.went_back_s.max(lineage.went_back_s);
        Ok(())
    }

    /// The swap fails if the rows were missing only because another server answered the read.
    async fn record(&self, found: &Found, lineage: &Lineage, is_loss: bool) -> Result<(), Failure> {
        let first = self.shared.shard.first;
        let key = self.lineage_key();
        let value = seal_at(key.bytes(), lineage);
        let mut operations =
            vec![Operation::new(Verb::Swap, first, key.bytes(), value, found.stored_lineage.clone())];

        // After a later split into the same names, these would look like a failover.
        for key in &found.merged {
            let place = Place::of_key(key).unwrap_or(first);
            operations.push(Operation::new(Verb::Delete, place, key, Vec::new(), after(key)));
        }

        let all = writers(first);
        let delete = |low: &[u8], high| Operation::new(Verb::Delete, first, low, Vec::new(), high);
        if is_loss {
            operations.push(delete(&all.low, all.high));
            return self.commit(&found.server, 0, operations).await;
        }

        let rows = self
            .shared
            .call("read", self.shared.link.read(found.server.id, &[&all], Filter::default()))
            .await?;
        let own = self.shared.own_row().low;
        for row in rows.iter().flatten().filter(|row| row.key != own) {
            if row.numbers().last().unwrap_or(0) + WRITER_KEPT_S < found.server.now_s {
                operations.push(delete(&row.key, after(&row.key)));
            }
        }
        self.commit(&found.server, self.shared.acknowledged(), operations).await
    }

    fn stop(&self) -> Failure {
        self.shared.process.went_back.cancel();
        Failure::new(Cause::NotSent, WENT_BACK)
    }

    fn use_server(&mut self, server: Server) {
        let mut status = self.shared.status.lock();
        if self.last_server.as_ref().is_none_or(|last| last.id != server.id) {
            status.attachments += 1;
        }
        status.server = Ok(server.clone());
        self.last_server = Some(server);
    }
}
