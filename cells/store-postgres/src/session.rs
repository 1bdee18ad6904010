//! This process's use of the store: reads of key ranges, and conditional changes, across failovers of the database.
//!
//! Promises: a change that is reported as applied, and every head that a read returns, is as durable as the server's
//! settings make a commit. Once the store has *gone back*, which means that it has lost commits, every call fails.
//!
//! # Why reconnecting is not enough after a failover
//!
//! Suppose that a lagging replica is promoted, and a log that ended at 100 now ends at 90. The append condition does
//! not catch this, because the head has gone back with the events. The log's owner remembers 100 and would notice, but
//! a new owner would load the log and write another event 91. Gateways and the search index, which have seen 100, would
//! drop it as a duplicate. Stopping at every promotion would be safe, but would also stop the cluster when the
//! synchronous standby takes over with nothing lost.
//!
//! The evidence has to come from outside the database. Each process counts its commits, both in memory and in its row
//! of the table `writer`, and commits every second even when it is idle. Every call checks that the row has the
//! remembered count, and that the server has not changed or restarted. Otherwise the process calls `attach` in
//! `schema.sql`, which records a loss in either of these cases:
//!
//! - The row is missing, or its count is lower than the remembered one.
//! - The server was promoted or restored, and the caller cannot rule out a loss: its commits did not wait for a
//!   standby, or it has just started. A starting process therefore gives the running ones time to attach first.
//!
//! Recording a loss removes the rows of all processes, so even one whose own commits survived fails its next call.
//! Every node then exits, and so forgets the lost events. The module `confirmed` covers a commit that even the
//! synchronous standby lacks.

mod change;
mod confirmed;
mod writer;

pub(crate) use change::{Change, Range, after};

use crate::Report;
use crate::connection::{Connection, only_row};
use crate::error::Failure;
use crate::pool::Pool;
use actors_store::StoreError;
use confirmed::Confirmed;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot};
use tokio_postgres::types::{ToSql, Type};
use tokio_util::sync::CancellationToken;
use writer::{HEARTBEAT_INTERVAL, Queued, Writer};

/// Maximum number of changes, and of reads, that wait for a connection.
const WAITING_MAX: usize = 16_384;
/// A process counts as stopped after it has missed this many heartbeats.
const HEARTBEATS_MISSED: u32 = 3;
/// Starts a snapshot. The server ends it if this process freezes, because it keeps vacuum from removing rows.
const BEGIN_SNAPSHOT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
    SET LOCAL idle_in_transaction_session_timeout = '10min'; SELECT 1";

/// A stored row.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

/// Further limits on each range of a read.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Filter {
    /// The size at which a range ends, after at least two rows.
    pub bytes_max: Option<usize>,
    /// The highest value of the rows that are returned, as a big-endian number.
    pub value_max: Option<u64>,
}

/// What the writer has learned, for the readers.
#[derive(Default)]
struct Status {
    /// The number of this process's commits that the server has confirmed.
    commits: i64,
    /// The number of times that this process has attached to a server.
    attachments: u64,
    /// The transactions that are known to be on the standby, if commits wait for one.
    confirmed: Option<Confirmed>,
    /// Why no primary can be used at the moment.
    outage: Option<String>,
}

/// What the session and its writer share.
struct Shared {
    pool: Arc<Pool>,
    /// This process's id in the table `writer`.
    id: i64,
    status: Mutex<Status>,
    went_back: CancellationToken,
}

pub(crate) struct Session {
    shared: Arc<Shared>,
    /// The writer ends when this is dropped.
    queue: mpsc::Sender<Queued>,
    read_sql: String,
    /// Count the reads that run, and those that run or wait.
    running: Semaphore,
    admitted: Semaphore,
    /// The time at which the store was last found to have gone back, before this session, or 0.
    pub went_back_s: u64,
}

impl Session {
    pub async fn start(pool: Arc<Pool>) -> Result<Self, Failure> {
        let id = pool.host.entropy().next_u64().cast_signed();
        let shared =
            Shared { pool: pool.clone(), id, status: Mutex::default(), went_back: CancellationToken::new() };
        let (shared, (queue, queued)) = (Arc::new(shared), mpsc::channel(WAITING_MAX));
        let writer = Writer::start(shared.clone()).await?;
        let went_back_s = writer.went_back_s();
        pool.host.spawn_critical("postgres writer", writer.run(queued));
        Ok(Self {
            shared,
            queue,
            read_sql: format!("SELECT * FROM {}.read($1, $2, $3, $4, $5, $6, $7)", pool.schema),
            running: Semaphore::new(pool.config.connections_max - 1),
            admitted: Semaphore::new(WAITING_MAX),
            went_back_s,
        })
    }

    /// Completes when the store has lost commits, or was replaced by another.
    pub async fn went_back(&self) {
        self.shared.went_back.cancelled().await;
    }

    fn check_available(&self) -> Result<(), StoreError> {
        self.shared.status.lock().outage.clone().map_or(Ok(()), |why| Err(StoreError::Unavailable(why)))
    }

    /// Applies a change atomically. Returns false if its swap found another value, and nothing was written.
    pub async fn write(&self, change: Change) -> Result<bool, StoreError> {
        self.check_available()?;
        let (pool, (reply, outcome)) = (&self.shared.pool, oneshot::channel());
        self.queue.try_send(Queued { change, reply }).map_err(|_| StoreError::Busy)?;
        match pool.in_time(async { Ok(outcome.await) }).await {
            Ok(Ok(outcome)) => outcome.map_err(Failure::of_write),
            Ok(Err(_)) => Err(StoreError::Unknown("the store was closed".into())),
            Err(late) => Err(late.of_write()),
        }
    }

    async fn wait_for_connection(&self) -> Result<SemaphorePermit<'_>, StoreError> {
        let _admitted = self.admitted.try_acquire().map_err(|_| StoreError::Busy)?;
        let pool = &self.shared.pool;
        let permit = match self.running.try_acquire() {
            Ok(permit) => Some(permit),
            Err(_) => {
                pool.host.timeout(pool.timeout(), self.running.acquire()).await.ok().and_then(Result::ok)
            }
        };
        self.check_available()?;
        permit.ok_or(StoreError::Busy)
    }

    /// Returns the rows of each range, all from one moment: that of `snapshot`, or the present.
    #[cluster::boxed]
    pub async fn read(
        &self,
        snapshot: Option<&Connection>,
        ranges: &[Range],
        filter: Filter,
    ) -> Result<Vec<Vec<Entry>>, StoreError> {
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        let attachments = self.shared.status.lock().attachments;
        let permit = if snapshot.is_none() { Some(self.wait_for_connection().await?) } else { None };
        let (found, writers) = self.query(snapshot, ranges, filter).await.map_err(Failure::of_read)?;
        drop(permit);
        let has_all = |confirmed: &Confirmed| writers.iter().all(|id| confirmed.contains(*id));
        if !self.shared.status.lock().confirmed.as_ref().is_none_or(has_all) {
            // The standby receives commits in order, so any later one confirms these rows.
            metrics::counter!("waggle_postgres_confirmations_total").increment(1);
            self.write(Change::default()).await.map_err(|error| {
                StoreError::Unavailable(format!(
                    "cannot confirm that the standby has the newest rows: {error}"
                ))
            })?;
        }
        if self.shared.status.lock().attachments != attachments {
            return Err(StoreError::Unavailable("the primary changed during a read".into()));
        }
        Ok(found)
    }

    /// Also returns the transactions that wrote the heads among the rows.
    async fn query(
        &self,
        snapshot: Option<&Connection>,
        ranges: &[Range],
        filter: Filter,
    ) -> Result<(Vec<Vec<Entry>>, Vec<u32>), Failure> {
        let Shared { pool, id, status, .. } = &*self.shared;
        let commits = if snapshot.is_some() { 0 } else { status.lock().commits };
        let lows: Vec<&[u8]> = ranges.iter().map(|range| &*range.low).collect();
        let highs: Vec<&[u8]> = ranges.iter().map(|range| &*range.high).collect();
        let limits: Vec<i32> = ranges.iter().map(Range::signed_limit).collect();
        let bytes_max = filter.bytes_max.and_then(|bytes| i32::try_from(bytes).ok());
        let value_max = filter.value_max.map(|value| value.to_be_bytes().to_vec());
        let parameters: [(&(dyn ToSql + Sync), Type); 7] = [
            (id, Type::INT8),
            (&commits, Type::INT8),
            (&lows, Type::BYTEA_ARRAY),
            (&highs, Type::BYTEA_ARRAY),
            (&limits, Type::INT4_ARRAY),
            (&bytes_max, Type::INT4),
            (&value_max, Type::BYTEA),
        ];
        let rows = match snapshot {
            Some(connection) => pool.in_time(connection.query(&self.read_sql, &parameters)).await,
            None => pool.query(&self.read_sql, &parameters).await,
        };
        count_statement("read", rows.is_ok());
        let (mut found, mut writers) = (vec![Vec::new(); ranges.len()], Vec::new());
        for row in rows? {
            let entry = Entry { key: row.try_get(1)?, value: row.try_get(2)? };
            found[row.try_get::<_, i32>(0)? as usize - 1].push(entry);
            writers.extend(row.try_get::<_, Option<i64>>(3)?.map(|id| id as u32));
        }
        Ok((found, writers))
    }

    /// Returns a connection outside the pool, whose reads all see the present moment.
    pub async fn begin_snapshot(&self) -> Result<Connection, Failure> {
        let connection = self.shared.pool.take().await?;
        self.shared.pool.in_time(connection.run_script(BEGIN_SNAPSHOT)).await?;
        Ok(connection)
    }

    pub async fn report(&self) -> Result<Report, StoreError> {
        let _permit = self.wait_for_connection().await?;
        Report::read(&self.shared.pool).await.map_err(Failure::of_read)
    }

    /// Returns the number of other processes that use the store. Waits until those that have just stopped are missed.
    pub async fn other_users(&self) -> Result<usize, Failure> {
        let (Shared { pool, id, .. }, silence) = (&*self.shared, HEARTBEAT_INTERVAL * HEARTBEATS_MISSED);
        let sql = format!(
            "SELECT count(*) FROM {}.writer WHERE id <> {id} AND seen > now() - interval '{} s'",
            pool.schema,
            silence.as_secs()
        );
        if only_row(pool.query(&sql, &[]).await?)?.try_get::<_, i64>(0)? > 0 {
            pool.host.sleep(silence).await;
        }
        Ok(only_row(pool.query(&sql, &[]).await?)?.try_get::<_, i64>(0)? as usize)
    }
}

fn count_statement(kind: &'static str, is_ok: bool) {
    metrics::counter!("waggle_postgres_statements_total", "kind" => kind).increment(1);
    metrics::counter!("waggle_postgres_statement_failures_total", "kind" => kind).increment((!is_ok).into());
}
