//! Benchmark of the Cassandra engine, beside the bare driver running the same statements on the same server.
//!
//! Run `tests/benches/run cassandra`. This program takes the database's URL, the number of repeats and a scale, and
//! prints one JSON line per repeat.

use actors_store::row_keys::bucket_of;
use actors_store::{Append, Appended, BatchId, LogId, MessageRange, Store, ViewWrite};
use anyhow::{Context, Result, ensure};
use cells_machine::{Machine, Threads};
use cells_store_cassandra::statement::{
    Batch, Get, Register, Row, Select, StatementFuture, Statements, Swap, Table, Versioned,
};
use cells_store_cassandra::{CassandraStore, Config, Database};
use cluster::host::Host;
use cluster::ownership::slots::slot_of;
use futures::future::{ready, try_join_all};
use proto::id::{ChannelId, WorkspaceId};
use proto::v1::{Content, Event, MessageRow, Posted, event::Body};
use serde_json::{Map, Value};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// The numbers of channels, each with the number of appends per channel in one measurement.
const LOADS: [(usize, u64); 3] = [(1, 400), (16, 80), (256, 10)];
/// The number of messages in the long channel.
const LONG_MESSAGES: f64 = 1_000_000.0;
/// The number of messages in a batch that fills a channel, and on a page of history.
const BATCH_ROWS: u64 = 128;
const PAGE_ROWS: usize = 100;
/// The number of pages that are read from each channel in one measurement.
const PAGES: usize = 300;
const START_US: u64 = 1_800_000_000_000_000;

fn log_id(channel: &str) -> Result<LogId> {
    Ok(LogId::new(WorkspaceId::parse("T1")?, ChannelId::parse(channel)?))
}

/// Returns an append of `rows` posts of 128 characters.
fn posts(log: &LogId, tail: u64, rows: u64) -> Append {
    let bucket = bucket_of(tail + 1);
    let content = Some(Content { text: "x".repeat(128), ..Content::default() });
    let event = |seq| Event {
        seq,
        us: START_US + seq,
        epoch: 1,
        sender: "U1".into(),
        key: format!("key-{seq}"),
        body: Some(Body::Posted(Posted { content: content.clone(), ..Posted::default() })),
        ..Event::default()
    };
    let row = |seq| MessageRow {
        us: START_US + seq,
        seq,
        bucket,
        content: content.clone(),
        ..MessageRow::default()
    };
    let seqs = tail + 1..=tail + rows;
    Append {
        log: log.clone(),
        slot: slot_of(b"T1", log.channel.to_string().as_bytes(), 1, None),
        bucket,
        tail,
        epoch: 1,
        batch: BatchId(u128::from(tail + 1).to_be_bytes()),
        followed: 0,
        events: seqs.clone().map(event).collect(),
        views: seqs.map(row).map(ViewWrite::Message).collect(),
    }
}

/// Runs the appends with these numbers, each of `rows` posts.
async fn fill(store: &CassandraStore, log: &LogId, appends: Range<u64>, rows: u64) -> Result<()> {
    for number in appends {
        ensure!(store.append(posts(log, number * rows, rows)).await? == Appended::Applied);
    }
    Ok(())
}

/// A swap and the plain writes that follow it.
type Recorded = (Swap, Vec<Batch>);

/// An empty database that applies nothing and records appends.
#[derive(Default)]
struct Recording {
    appends: Mutex<Vec<Recorded>>,
    /// The length of the longest chain of statements in which each was sent after the previous one had completed.
    round_trips: Arc<AtomicU64>,
}

impl Recording {
    fn respond<T: Send + 'static>(&self, result: T) -> StatementFuture<T> {
        let round_trips = self.round_trips.clone();
        let before = self.round_trips.load(SeqCst);
        Box::pin(async move {
            tokio::task::yield_now().await;
            round_trips.fetch_max(before + 1, SeqCst);
            Ok(result)
        })
    }
}

impl Statements for Recording {
    fn select(&self, _: Select) -> StatementFuture<Vec<Row>> {
        self.respond(Vec::new())
    }
    fn write(&self, batch: Batch) -> StatementFuture<()> {
        // No append waits for a watermark or a marker.
        if batch.writes[0].table == Table::Progress {
            return Box::pin(ready(Ok(())));
        }
        if let Some((_, writes)) = self.appends.lock().expect("no panic").last_mut() {
            writes.push(batch);
        }
        self.respond(())
    }
    fn get(&self, _: Get) -> StatementFuture<Option<Versioned>> {
        self.respond(None)
    }
    fn swap(&self, swap: Swap) -> StatementFuture<bool> {
        self.appends.lock().expect("no panic").push((swap, Vec::new()));
        self.respond(true)
    }
    fn list(&self, _: Register, _: Option<String>, _: usize) -> StatementFuture<Vec<String>> {
        self.respond(Vec::new())
    }
}

struct Bench {
    host: Host,
    config: Config,
    driver: Arc<dyn Statements>,
    store: CassandraStore,
}

impl Bench {
    /// Returns the statements that the engine sends for a log's first append and `appends` more, and the sequential
    /// round trips of each of the latter.
    async fn record(&self, log: &LogId, appends: u64) -> Result<(Vec<Recorded>, f64)> {
        let recording = Arc::new(Recording::default());
        let store = CassandraStore::new(self.host.clone(), recording.clone(), self.config.limits());
        for tail in 0..=appends {
            store.append(posts(log, tail, 1)).await?;
            if tail == 0 {
                recording.round_trips.store(0, SeqCst);
            }
        }
        let recorded = std::mem::take(&mut *recording.appends.lock().expect("no panic"));
        Ok((recorded, recording.round_trips.load(SeqCst) as f64 / appends as f64))
    }

    /// Sends recorded statements through the driver alone, in the engine's order.
    async fn replay(&self, appends: Vec<Recorded>) -> Result<()> {
        for (swap, writes) in appends {
            ensure!(self.driver.swap(swap).await?);
            try_join_all(writes.into_iter().map(|batch| self.driver.write(batch))).await?;
        }
        Ok(())
    }

    async fn seconds<T>(&self, work: impl Future<Output = Result<T>>) -> Result<f64> {
        let began = self.host.monotonic();
        work.await?;
        Ok((self.host.monotonic() - began).as_secs_f64())
    }

    async fn appends(&self, repeat: usize, scale: f64, out: &mut Map<String, Value>) -> Result<()> {
        for (channels, appends) in LOADS {
            let appends = (appends as f64 * scale).ceil() as u64;
            let logs = |kind: &str| -> Result<Vec<LogId>> {
                (0..channels).map(|number| log_id(&format!("C{kind}{repeat}X{channels}X{number}"))).collect()
            };
            let own = logs("E")?;
            let mut recorded = Vec::new();
            for log in logs("B")? {
                let (statements, round_trips) = self.record(&log, appends).await?;
                recorded.push(statements);
                out.entry("round_trips_per_append").or_insert(round_trips.into());
            }
            // The first append of each channel opens its log, and is not timed.
            try_join_all(recorded.iter_mut().map(|log| self.replay(vec![log.remove(0)]))).await?;
            try_join_all(own.iter().map(|log| fill(&self.store, log, 0..1, 1))).await?;
            let bare = self.seconds(try_join_all(recorded.into_iter().map(|log| self.replay(log)))).await?;
            let engine = self
                .seconds(try_join_all(own.iter().map(|log| fill(&self.store, log, 1..appends + 1, 1))))
                .await?;
            let total = channels as f64 * appends as f64;
            out.insert(format!("bare_{channels}_per_s"), (total / bare).into());
            out.insert(format!("engine_{channels}_per_s"), (total / engine).into());
            out.insert(format!("engine_to_bare_{channels}"), (bare / engine).into());
        }
        Ok(())
    }

    /// Returns the median times of the newest page of each log, in ms. The logs are read in turn.
    async fn pages(&self, logs: &[LogId; 2]) -> Result<[f64; 2]> {
        let range = MessageRange { from_us: 0, to_us: u64::MAX, newest_first: true, limit: PAGE_ROWS };
        let mut times = [Vec::new(), Vec::new()];
        for turn in 0..2 * PAGES {
            let read = async {
                ensure!(self.store.messages(&logs[turn % 2], range).await?.len() == PAGE_ROWS);
                Ok(())
            };
            times[turn % 2].push(self.seconds(read).await? * 1000.0);
        }
        Ok(times.map(|mut times| {
            times.sort_by(f64::total_cmp);
            times[PAGES / 2]
        }))
    }
}

async fn run(host: Host, url: String, repeats: usize, scale: f64) -> Result<()> {
    let config = Config { url, timeout_ms: 60_000, ..Config::default() };
    let driver = Database::connect(&host, &config).await?.open().await?;
    let store = CassandraStore::new(host.clone(), driver.clone(), config.limits());
    let bench = Bench { host, config, driver, store };
    // The new channel is filled last, so that both pages are equally recent in the database.
    let logs = [log_id("CLONG")?, log_id("CNEW")?];
    let batches = (LONG_MESSAGES * scale / BATCH_ROWS as f64).ceil() as u64;
    fill(&bench.store, &log_id("CWARM")?, 0..batches / 20 + 1, BATCH_ROWS).await?;
    fill(&bench.store, &logs[0], 0..batches, BATCH_ROWS).await?;
    fill(&bench.store, &logs[1], 0..1, BATCH_ROWS).await?;
    for repeat in 0..repeats {
        let mut out = Map::new();
        let [long, new] = bench.pages(&logs).await?;
        for (name, value) in [("page_long_ms", long), ("page_new_ms", new), ("long_to_new", long / new)] {
            out.insert(name.to_owned(), value.into());
        }
        bench.appends(repeat, scale, &mut out).await?;
        println!("{}", Value::Object(out));
    }
    Ok(())
}

fn main() -> Result<()> {
    let mut words = std::env::args().skip(1);
    let mut next = || words.next().context("usage: URL REPEATS SCALE");
    let url = next()?;
    let repeats = next()?.parse()?;
    let scale = next()?.parse()?;
    let machine = Machine::start(Threads::default())?;
    machine.block_on(Box::pin(run(machine.host(), url, repeats, scale)))
}
