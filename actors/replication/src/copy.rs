//! Copies, compares and removes a workspace's logs. Each step takes a page of logs, and is safe to repeat.
//!
//! A late or repeated reset would destroy a log. Every request that writes therefore spends a *ticket*, of which the
//! standby stores one for each workspace, and its response holds the next.

use crate::link::CALL_TIMEOUT;
use crate::position::Position;
use crate::shipper::{Cause, Outcome};
use crate::table::Write;
use crate::{HomeRecord, Replication, Result, Stage, malformed, workspace_of};
use actors_store::{LogId, StoreError, replica};
use bytes::Bytes;
use cluster::node::RegionId;
use futures::future::{join_all, try_join_all};
use prost::Message;
use proto::id::{ChannelId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::StoreLog;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const HEADS: &str = "replication.heads";
pub(crate) const PAGES: &str = "replication.pages";
/// A request ends at this number of logs, or at this size in bytes.
const REQUEST_LOGS: usize = 32;
const REQUEST_BYTES: usize = 2 * 1024 * 1024;
/// Takes the place of a ticket while its request runs, followed by the time.
const RUNNING: &str = "running since ";
/// A running request holds up other copies of its workspace for this long. It starts no write after [`CALL_TIMEOUT`].
const RUNNING_US_MAX: Micros = 20_000_000;

#[derive(Message)]
struct Request {
    #[prost(string, tag = "1")]
    workspace: String,
    #[prost(uint32, tag = "2")]
    generation: u32,
    #[prost(uint64, tag = "3")]
    ticket: u64,
    /// At most one for each log.
    #[prost(message, repeated, tag = "4")]
    pages: Vec<Page>,
}

#[derive(Message)]
struct Page {
    #[prost(message, required, tag = "1")]
    log: StoreLog,
    #[prost(bool, tag = "2")]
    is_first: bool,
    #[prost(bytes = "vec", tag = "3")]
    rows: Vec<u8>,
}

#[derive(Message)]
struct Response {
    #[prost(uint64, tag = "1")]
    ticket: u64,
    #[prost(message, repeated, tag = "2")]
    positions: Vec<Position>,
    /// The id of the standby's store.
    #[prost(uint64, optional, tag = "3")]
    store: Option<u64>,
}

/// The heads of a page of logs in both regions.
struct Comparison {
    ticket: u64,
    /// The id of the standby's store, if it tells one.
    store: Option<u64>,
    /// Whether [`Replication::has_settled_past`] holds, and the standby still has the store that the record names.
    has_settled_past: bool,
    /// Each log with its position here and in the standby.
    logs: Vec<(LogId, Position, Position)>,
}

/// The logs that remain to be copied, each with the cursor of its export.
type Exports = VecDeque<(LogId, Option<Vec<u8>>)>;

fn check_logs(workspace: &WorkspaceId, logs: &[LogId]) -> Result<()> {
    match logs.iter().find(|log| workspace_of(log).as_ref() != Some(workspace)) {
        Some(log) => Err(malformed(format!("{log:?} is not a log of {workspace}"))),
        None => Ok(()),
    }
}

fn superseded(workspace: &WorkspaceId) -> StoreError {
    StoreError::Unavailable(format!(
        "a request to copy {workspace} came late or during another one; copy again"
    ))
}

impl Replication {
    /// In the home, at [`Stage::Copying`]: replaces those of the standby's logs that the outbox cannot bring up to
    /// date. Returns their number.
    #[cluster::boxed]
    pub async fn copy_logs(&self, workspace: &WorkspaceId, logs: Vec<LogId>) -> Result<u64> {
        let (record, standby) = self.own_record(workspace, &[Stage::Copying]).await?;
        self.publish(&standby, std::slice::from_ref(workspace)).await?;
        let generation = record.generation;
        let Comparison { mut ticket, has_settled_past, logs, .. } =
            self.compare(&standby, workspace, &record, logs).await?;

        let mut exports = Exports::new();
        let mut copied = 0;
        for (log, own, theirs) in logs {
            let needs_copy = match theirs.tail {
                // An interrupted reset of a log that only a former home had leaves rows without a head.
                0 => own.tail > 0 || record.last_failover.is_some(),
                _ if own == theirs => false,
                _ => {
                    !self.is_prefix(&log, theirs, &record, has_settled_past).await?
                        || !self.can_replay(&log, theirs, own).await?
                }
            };
            copied += u64::from(needs_copy && own != theirs);
            if needs_copy {
                exports.push_back((log, None));
            }
        }

        while !exports.is_empty() {
            let pages = self.export_pages(&mut exports).await?;
            let request = Request { workspace: workspace.to_string(), generation, ticket, pages };
            ticket = self.ask(&standby, PAGES, request).await?.ticket;
        }
        metrics::counter!("waggle_replication_copied_logs_total").increment(copied);
        Ok(copied)
    }

    /// In the home, while appends are shipped: waits until the standby has all that these logs hold now. Returns false
    /// if one of them needs a copy.
    #[cluster::boxed]
    pub async fn confirm_logs(&self, workspace: &WorkspaceId, logs: Vec<LogId>) -> Result<bool> {
        let (record, standby) = self.own_record(workspace, &[Stage::Following, Stage::Ready]).await?;
        let mut rounds = Vec::new();
        for (log, own, theirs) in self.compare(&standby, workspace, &record, logs).await?.logs {
            if own != theirs {
                rounds.push(self.ship(&log, &record, Cause::Asked));
            } else if own.tail > 0 {
                self.0.shipper.state.lock().droppable.insert(log, own.tail);
            }
        }
        for round in rounds {
            match round.await.map_err(|_| StoreError::Busy)?? {
                Outcome::Confirmed(generation) if generation == record.generation => {}
                Outcome::NeedsCopy => return Ok(false),
                _ => return Err(self.wrong_stage(workspace)),
            }
        }
        Box::pin(self.resend_prunings_of(Some(workspace))).await?;
        Ok(true)
    }

    /// In the home: fails if one of these logs has events in the standby that may exist nowhere else. Changes no log.
    /// Returns the id of the standby's store, if it tells one.
    #[cluster::boxed]
    pub async fn check_standby(&self, workspace: &WorkspaceId, logs: Vec<LogId>) -> Result<Option<u64>> {
        let stages = [Stage::Returning, Stage::Copying, Stage::Following, Stage::Ready];
        let (record, standby) = self.own_record(workspace, &stages).await?;
        let compared = self.compare(&standby, workspace, &record, logs).await?;
        for (log, _, theirs) in compared.logs.iter().filter(|(_, own, theirs)| own != theirs) {
            self.is_prefix(log, *theirs, &record, compared.has_settled_past).await?;
        }
        Ok(compared.store)
    }

    /// Fails unless the home has given up this region's copy of a workspace, on the store that it has now.
    pub async fn check_removable(&self, workspace: &WorkspaceId) -> Result<()> {
        let record = self.fresh_record(workspace).await?;
        let own = self.region();
        let record = record.filter(|record| !record.is_stored_in(own));
        let record = record.ok_or_else(|| self.wrong_stage(workspace))?;
        self.pull_once(&record.home).await?;
        if record.is_for_store(own, self.store_id().await?) {
            return Ok(());
        }
        Err(StoreError::Unavailable(format!(
            "the store of region {own} has changed since its copy of {workspace} was compared, so the copy is kept"
        )))
    }

    /// Removes logs of a workspace that this region neither serves nor follows. The workspace's own log goes last.
    pub async fn remove_logs(&self, workspace: &WorkspaceId, logs: Vec<LogId>) -> Result<()> {
        check_logs(workspace, &logs)?;
        let (last, first): (Vec<_>, Vec<_>) = logs.into_iter().partition(is_workspace_log);
        for logs in first.chunks(REQUEST_LOGS).chain(last.chunks(1)) {
            let seen = self.0.store.heads(logs.to_vec()).await?;
            Box::pin(self.check_removable(workspace)).await?;
            let resets: Vec<_> = logs
                .iter()
                .zip(seen)
                .map(|(log, seen)| replica::reset_from(&*self.0.store, log, seen))
                .collect();
            try_join_all(resets).await?;
        }
        Ok(())
    }

    /// Returns the record and the standby of a workspace that is homed here and at one of these stages.
    async fn own_record(
        &self,
        workspace: &WorkspaceId,
        stages: &[Stage],
    ) -> Result<(Arc<HomeRecord>, RegionId)> {
        let record = self.fresh_record(workspace).await?;
        let record = record.filter(|record| record.home == *self.region() && stages.contains(&record.stage));
        let standby = record.as_ref().and_then(|record| record.standby.clone());
        record.zip(standby).ok_or_else(|| self.wrong_stage(workspace))
    }

    fn wrong_stage(&self, workspace: &WorkspaceId) -> StoreError {
        let region = self.region();
        StoreError::Unavailable(format!(
            "the home record of {workspace} does not allow this step in region {region}"
        ))
    }

    async fn ask(&self, standby: &RegionId, service: &str, request: Request) -> Result<Response> {
        Response::decode(self.call(standby, service, request.encode_to_vec().into()).await?)
            .map_err(malformed)
    }

    async fn compare(
        &self,
        standby: &RegionId,
        workspace: &WorkspaceId,
        record: &HomeRecord,
        mut logs: Vec<LogId>,
    ) -> Result<Comparison> {
        logs.sort_by_cached_key(|log| (is_workspace_log(log), log.clone()));
        logs.dedup();
        let own = self.positions(&logs).await?;
        let pages = logs.iter().map(|log| Page { log: log.into(), ..Page::default() }).collect();
        let request =
            Request { workspace: workspace.to_string(), generation: record.generation, ticket: 0, pages };
        let Response { ticket, positions, store } = self.ask(standby, HEADS, request).await?;
        if positions.len() != logs.len() {
            return Err(malformed("a log has no position"));
        }
        self.store_id().await?;
        let is_named = store.is_none_or(|store| record.stores.get(standby) == Some(&store));
        let logs = logs.into_iter().zip(own).zip(positions).map(|((log, own), theirs)| (log, own, theirs));
        let has_settled_past = is_named && self.has_settled_past(record);
        Ok(Comparison { ticket, store, has_settled_past, logs: logs.collect() })
    }

    async fn positions(&self, logs: &[LogId]) -> Result<Vec<Position>> {
        Ok(self.0.store.heads(logs.to_vec()).await?.into_iter().map(Position::of_head).collect())
    }

    /// Returns whether the outbox leads from the standby's position to this region's.
    async fn can_replay(&self, log: &LogId, theirs: Position, own: Position) -> Result<bool> {
        let mut tail = Some(theirs.tail);
        while let Some(from) = tail.filter(|tail| *tail < own.tail) {
            tail = self.outbox_from(log, from).await?.last().map(|last| Position::after(last).tail);
        }
        Ok(tail.is_some())
    }

    /// Exports the next page of the first few logs.
    async fn export_pages(&self, exports: &mut Exports) -> Result<Vec<Page>> {
        let mut pages = Vec::new();
        let mut unfinished = Exports::new();
        let mut bytes = 0;
        // The workspace's log shares rows with the conversations' logs, so it is not imported beside them.
        while pages.len() < REQUEST_LOGS
            && bytes < REQUEST_BYTES
            && let Some((log, cursor)) =
                exports.pop_front_if(|(log, _)| pages.is_empty() || !is_workspace_log(log))
        {
            let is_first = cursor.is_none();
            let (rows, next) = replica::export(&*self.0.store, &log, cursor).await?;
            let rows = replica::encode_rows(rows);
            bytes += rows.len();
            pages.push(Page { log: (&log).into(), is_first, rows });
            if next.is_some() {
                unfinished.push_back((log, next));
            }
        }
        unfinished.append(exports);
        *exports = unfinished;
        Ok(pages)
    }

    /// Checks that a request comes from the home that this region follows. Returns its workspace, logs and stage.
    async fn admit(&self, from: &RegionId, request: &Request) -> Result<(WorkspaceId, Vec<LogId>, Stage)> {
        let workspace = WorkspaceId::parse(&request.workspace).map_err(malformed)?;
        let mut logs = Vec::new();
        for page in &request.pages {
            logs.push(LogId::try_from(page.log.clone()).map_err(malformed)?);
        }
        check_logs(&workspace, &logs)?;
        match self.fresh_record(&workspace).await? {
            Some(record) if self.is_standby_of(&record, from, request.generation) => {
                Ok((workspace, logs, record.stage))
            }
            _ => Err(self.not_following(&workspace, request.generation)),
        }
    }

    pub(crate) async fn answer_heads(self, from: RegionId, request: Bytes) -> Result<Bytes> {
        let request = Request::decode(request).map_err(malformed)?;
        // Only a peer can tell that this store is an older snapshot (see `stores`). Pull first, so that the home does
        // not get a snapshot's heads under the id of the store that it has confirmed before.
        self.pull_once(&from).await?;
        let (workspace, logs, stage) = self.admit(&from, &request).await?;
        let ticket = self.0.host.entropy().next_u64();
        let now_us = self.0.host.now_us();
        if stage == Stage::Copying {
            let issue = Write::new(workspace.as_str(), Some(ticket.to_string())).when(move |stored| {
                let since = stored.and_then(|stored| stored.strip_prefix(RUNNING)?.parse::<Micros>().ok());
                since.is_none_or(|since| since.abs_diff(now_us) > RUNNING_US_MAX)
            });
            self.write_ticket(&workspace, issue).await?;
        }
        let positions = self.positions(&logs).await?;
        let store = Some(self.store_id().await?);
        Ok(Response { ticket, positions, store }.encode_to_vec().into())
    }

    pub(crate) async fn import_pages(self, from: RegionId, request: Bytes) -> Result<Bytes> {
        let deadline = self.0.host.monotonic() + CALL_TIMEOUT;
        let request = Request::decode(request).map_err(malformed)?;
        let (workspace, logs, stage) = self.admit(&from, &request).await?;
        if stage != Stage::Copying {
            return Err(self.wrong_stage(&workspace));
        }
        let running = Some(format!("{RUNNING}{}", self.0.host.now_us()));
        let spend =
            Write::new(workspace.as_str(), running.clone()).replacing(Some(request.ticket.to_string()));
        self.write_ticket(&workspace, spend).await?;
        let imports: Vec<_> = logs
            .iter()
            .zip(request.pages)
            .map(|(log, page)| self.import(&workspace, log, page, deadline))
            .collect();
        let imported: Result<()> = join_all(imports).await.into_iter().collect();
        let ticket = self.0.host.entropy().next_u64();
        // A write with an unknown outcome may still be running.
        if !matches!(imported, Err(StoreError::Unknown(_))) {
            let issue = Write::new(workspace.as_str(), Some(ticket.to_string())).replacing(running);
            self.write_ticket(&workspace, issue).await?;
        }
        imported.map(|()| Response { ticket, ..Response::default() }.encode_to_vec().into())
    }

    async fn write_ticket(&self, workspace: &WorkspaceId, write: Write) -> Result<()> {
        if self.0.tickets.write(vec![write]).await? == [true] { Ok(()) } else { Err(superseded(workspace)) }
    }

    async fn import(
        &self,
        workspace: &WorkspaceId,
        log: &LogId,
        page: Page,
        deadline: Duration,
    ) -> Result<()> {
        let rows = replica::decode_rows(&page.rows)?;
        if page.is_first {
            let seen = self.0.store.head(log).await?.map(|(_, head)| head);
            self.check_copying(workspace, deadline).await?;
            replica::reset_from(&*self.0.store, log, seen).await?;
        }
        if rows.is_empty() {
            return Ok(());
        }
        self.check_copying(workspace, deadline).await?;
        replica::import(&*self.0.store, log, rows, self.0.host.now_us()).await
    }

    /// Runs directly before each write, because the process may have paused.
    async fn check_copying(&self, workspace: &WorkspaceId, deadline: Duration) -> Result<()> {
        let record = self.record(workspace).await?.filter(|record| record.stage == Stage::Copying);
        let is_standby = record.is_some_and(|record| record.standby.as_ref() == Some(self.region()));
        if is_standby && self.0.host.monotonic() < deadline { Ok(()) } else { Err(superseded(workspace)) }
    }
}

fn is_workspace_log(log: &LogId) -> bool {
    matches!(log.channel, ChannelId::Workspace(_))
}
