//! Exchanges home records with the other regions, and tracks which of them this region has heard since it started.

use crate::position::Position;
use crate::stores::Greeting;
use crate::table::{self, Write};
use crate::{HomeRecord, Part, Replication, Result, TICK, from_json, malformed, records_log, to_json};
use actors_store::StoreError;
use bytes::Bytes;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::node::RegionId;
use futures::FutureExt;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const PULL: &str = "replication.pull";
const PUBLISH: &str = "replication.publish";
/// Maximum number of records in one message.
const RECORDS_MAX: usize = 256;
/// The note through which running nodes tell starting ones which peers they have heard.
const HEARD_NOTE: &str = "replication.heard";
const HEARD_INTERVAL: Duration = Duration::from_millis(500);

type Records = BTreeMap<String, HomeRecord>;

/// The current records of the workspaces that a page of the records' log names.
#[derive(Serialize, Deserialize)]
struct Changes {
    records: Records,
    next: Position,
    more: bool,
    #[serde(default)]
    greeting: Greeting,
}

impl Replication {
    pub(crate) fn start_exchange(&self) {
        if self.0.part != Part::Standalone {
            let work = Heartbeat { replication: self.clone(), seen: None };
            Job::every("replication heartbeat", HEARD_INTERVAL).spawn(&self.0.host, work);
        }
        if self.0.part == Part::Gateway {
            return;
        }
        self.serve(PULL, |this, from, request| this.answer_pull(from, request).boxed());
        self.serve(PUBLISH, |this, _, request| this.answer_publish(request).boxed());
        for peer in self.peers().clone() {
            let name = format!("records of {peer}");
            self.repeat(&name, TICK, move |this| this.pull_if_due(peer.clone()).boxed());
        }
    }

    async fn pull_if_due(self, peer: RegionId) -> Result<()> {
        if self.is_leader() || !self.has_heard(&peer) { self.pull(&peer).await } else { Ok(()) }
    }

    /// Adopts all newer records of a peer.
    #[cluster::boxed]
    pub async fn pull(&self, from: &RegionId) -> Result<()> {
        let key = format!("replication.pulled.{from}");
        let mut cursor = self.note(&key).await?.unwrap_or_else(|| to_json(&Position::default()));
        loop {
            let answer = self.call(from, PULL, cursor.clone().into()).await?;
            let Changes { records, next, more, greeting } = from_json(&answer)?;
            self.note_greeting(from, greeting).await?;
            if !records.is_empty() {
                Box::pin(self.adopt(records)).await?;
                cursor = to_json(&next);
                self.set_note(&key, Some(cursor.clone())).await?;
            }
            if !more {
                return self.mark_heard(from).await;
            }
        }
    }

    async fn answer_pull(self, from: RegionId, request: Bytes) -> Result<Bytes> {
        let log = records_log();
        let cursor = from_json::<Position>(&request)?;
        // A cursor into another history, as after a restore, starts again.
        let is_valid = self.position_at(&log, cursor.tail).await? == Some(cursor);
        let after = if is_valid { cursor } else { Position::default() };
        let page = self.0.store.log(&log, after.tail, RECORDS_MAX).await?;
        let next = page.events.last().map_or(after, Position::of_event);
        let keys: Vec<String> =
            page.events.into_iter().filter_map(table::change_of).map(|(key, _)| key).collect();
        let records = self.current(keys).await?;
        let greeting = self.greeting(&from).await?;
        Ok(to_json(&Changes { records, next, more: next.tail < page.tail, greeting }).into())
    }

    /// Makes a peer store these workspaces' records. Fails if it has a newer one, which this region then adopts.
    #[cluster::boxed]
    pub async fn publish(&self, to: &RegionId, workspaces: &[WorkspaceId]) -> Result<()> {
        for workspaces in workspaces.chunks(RECORDS_MAX) {
            let keys: Vec<String> = workspaces.iter().map(ToString::to_string).collect();
            let own = self.current(keys).await?;
            let theirs: Records = from_json(&self.call(to, PUBLISH, to_json(&own).into()).await?)?;
            if !own.iter().all(|(key, own)| theirs.get(key).is_some_and(|theirs| theirs.is_same_as(own))) {
                self.break_ties(own, &theirs).await?;
                Box::pin(self.adopt(theirs)).await?;
                let why = format!("region {to} has a newer home record, which now applies here too");
                return Err(StoreError::Unavailable(why));
            }
        }
        // The peer is reachable, so a workspace that it is about to follow need not wait for the next pull.
        self.pull_once(to).await
    }

    /// Pulls from a peer that this region has not heard since it started.
    pub(crate) async fn pull_once(&self, peer: &RegionId) -> Result<()> {
        if self.has_heard(peer) { Ok(()) } else { self.pull(peer).await }
    }

    /// Raises the versions that this home has given to two different records, because its store went back in between.
    #[cluster::boxed]
    async fn break_ties(&self, own: Records, theirs: &Records) -> Result<()> {
        let mut changes = Vec::new();
        for (key, own) in own.into_iter().filter(|(_, own)| own.home == *self.region()) {
            if theirs.get(&key).is_some_and(|theirs| !theirs.is_newer_than(&own) && !theirs.is_same_as(&own))
            {
                changes.push((WorkspaceId::parse(&key).map_err(malformed)?, Some(own.clone()), own));
            }
        }
        self.replace(changes).await.map(drop)
    }

    async fn answer_publish(self, request: Bytes) -> Result<Bytes> {
        let records: Records = from_json(&request)?;
        let keys: Vec<String> = records.keys().cloned().collect();
        self.adopt(records).await?;
        Ok(to_json(&self.current(keys).await?).into())
    }

    pub(crate) async fn current(&self, keys: Vec<String>) -> Result<Records> {
        if !keys.is_empty() {
            self.refresh().await?;
        }
        let ids: Vec<_> =
            keys.iter().map(|key| WorkspaceId::parse(key).map_err(malformed)).collect::<Result<_>>()?;
        let reads: Vec<_> = ids.iter().map(|id| self.polled_record(id)).collect();
        let found = try_join_all(reads).await?;
        Ok(keys
            .into_iter()
            .zip(found)
            .filter_map(|(key, found)| Some((key, found.as_deref()?.clone())))
            .collect())
    }

    /// Serves the workspaces whose standby is this peer, on an operator's word that it has not promoted them.
    pub async fn assume_heard(&self, peer: &RegionId) -> Result<()> {
        self.mark_heard(peer).await
    }
}

/// Shares the peers that were heard. Only a running node changes the note, so a node trusts it once it sees a change.
struct Heartbeat {
    replication: Replication,
    /// The note at the previous run.
    seen: Option<Option<String>>,
}

impl Work for Heartbeat {
    async fn run(&mut self) -> Result<Next, JobError> {
        let this = &self.replication;
        let note = this.note(HEARD_NOTE).await?;
        // Another node may have renewed it.
        this.store_id().await?;
        let has_changed = self.seen.replace(note.clone()).is_some_and(|seen| seen != note);
        let (beat, peers): (u64, BTreeSet<RegionId>) = match &note {
            Some(note) => from_json(note.as_bytes())?,
            None => Default::default(),
        };
        if has_changed {
            for peer in &peers {
                this.mark_heard(peer).await?;
            }
        }
        let heard = this.heard();
        if this.0.part == Part::Member && !heard.is_empty() && (!has_changed || heard != peers) {
            let next = Some(to_json(&(beat + 1, heard)));
            if this.0.notes.write(vec![Write::new(HEARD_NOTE, next.clone()).replacing(note)]).await? == [true]
            {
                self.seen = Some(next);
            }
        }
        Ok(Next::AsScheduled)
    }
}
