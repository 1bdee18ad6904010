//! A node in this process, on a host that counts the polls of its tasks.

use anyhow::{Context, Result, ensure};
use cells::boot::RunningNode;
use cells_config::{Config, Sources};
use cells_machine::{Machine, Threads};
use cells_telemetry::Telemetry;
use cluster::host::{Blocking, Host};
use futures::FutureExt;
use futures::future::{BoxFuture, poll_fn};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tempfile::TempDir;
use tests::harness::{metrics, poll, step};

/// Nothing is pinged or unloaded during the test. The store has no cache, which would count as the sessions' memory.
const SETTINGS: [&str; 9] = [
    "storage.cache_bytes=0",
    "gateway.listen=127.0.0.1:0",
    "node.bootstrap=none",
    "log.filter=error",
    "search.enabled=false",
    "actors.rate_per_s=1000000",
    "actors.rate_burst=1000000",
    "actors.ping_interval_ms=3600000",
    "actors.channel_idle_ms=3600000",
];
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Longer than the pause between a consumer's rounds.
const QUIET_TIME: Duration = Duration::from_millis(1200);
/// The number of operators that create the workspace at a time.
const OPERATORS: usize = 8;

struct CountingMachine {
    inner: Host,
    polls: Arc<AtomicU64>,
    blocking_calls: Arc<AtomicU64>,
}

impl CountingMachine {
    fn counted(&self, mut task: BoxFuture<'static, ()>) -> impl Future<Output = ()> + use<> {
        let polls = self.polls.clone();
        poll_fn(move |cx| {
            polls.fetch_add(1, Relaxed);
            task.poll_unpin(cx)
        })
    }
}

impl cluster::host::Machine for CountingMachine {
    fn now_us(&self) -> u64 {
        self.inner.now_us()
    }
    fn monotonic(&self) -> Duration {
        self.inner.monotonic()
    }
    fn sleep(&self, delay: Duration) -> BoxFuture<'static, ()> {
        self.inner.sleep(delay)
    }
    fn spawn(&self, label: &'static str, task: BoxFuture<'static, ()>) {
        self.inner.spawn(label, self.counted(task));
    }
    fn spawn_on(&self, shard: usize, label: &'static str, task: BoxFuture<'static, ()>) {
        self.inner.spawn_on(shard, label, self.counted(task));
    }
    fn after_ready_tasks(&self) -> BoxFuture<'static, ()> {
        self.inner.after_ready_tasks()
    }
    fn shards(&self) -> usize {
        self.inner.shards()
    }
    fn blocking(&self, work: Blocking) -> BoxFuture<'static, ()> {
        self.blocking_calls.fetch_add(1, Relaxed);
        let host = self.inner.clone();
        async move { _ = host.blocking(work).await }.boxed()
    }
}

pub(crate) struct CountedNode {
    running: RunningNode,
    machine: Machine,
    polls: Arc<AtomicU64>,
    blocking_calls: Arc<AtomicU64>,
    setup: (Config, Telemetry, TempDir),
}

impl CountedNode {
    pub(crate) fn start() -> Result<Self> {
        let data = TempDir::new()?;
        let mut sets = SETTINGS.map(String::from).to_vec();
        sets.push(format!("node.data={}", data.path().display()));
        let config = cells_config::Config::load(Sources { sets, ..Sources::default() })?;
        let telemetry = Telemetry::start(&config.node, &config.log)?;
        Self::start_with((config, telemetry, data))
    }

    fn start_with(setup: (Config, Telemetry, TempDir)) -> Result<Self> {
        let machine = Machine::start(Threads { shards: 1, workers: 1, ..Threads::default() })?;
        let inner = machine.host();
        let polls = Arc::<AtomicU64>::default();
        let entropy = inner.entropy().clone();
        let blocking_calls = Arc::<AtomicU64>::default();
        let counting =
            CountingMachine { inner, polls: polls.clone(), blocking_calls: blocking_calls.clone() };
        let host = Host::new(Arc::new(counting), entropy);
        let running = machine.block_on(Box::pin(RunningNode::start(host, setup.0.clone(), &setup.1)))?;
        Ok(Self { running, machine, polls, blocking_calls, setup })
    }

    /// Stops the node and starts it on the same data, so that no channel is in memory.
    pub(crate) fn restart(self) -> Result<Self> {
        ensure!(self.machine.block_on(Box::pin(self.running.stop(STOP_TIMEOUT))), "the node did not stop");
        self.machine.stop(STOP_TIMEOUT);
        Self::start_with(self.setup)
    }

    pub(crate) fn port(&self) -> u16 {
        let port = self.running.ready.base_url.trim_end_matches('/').rsplit(':').next();
        port.and_then(|port| port.parse().ok()).expect("the URL has a port")
    }

    /// Runs operator commands, and returns one field of each result.
    fn ask_all(&self, verb: &str, all_args: &[Value], field: &str) -> Result<Vec<String>> {
        let path = &self.running.ready.operator;
        let ask_some = |some: &[Value]| {
            let mut socket = BufReader::new(UnixStream::connect(path)?);
            let ask = |args: &Value| {
                let mut line = String::new();
                socket
                    .get_mut()
                    .write_all(format!("{}\n", json!({ "verb": verb, "args": args })).as_bytes())?;
                socket.read_line(&mut line)?;
                let reply: Value = serde_json::from_str(&line)?;
                ensure!(reply["ok"] == true, "{verb}: {reply}");
                Ok(reply["result"][field].as_str().unwrap_or_default().to_owned())
            };
            some.iter().map(ask).collect::<Result<Vec<String>>>()
        };
        std::thread::scope(|scope| {
            let chunks = all_args.chunks(all_args.len().div_ceil(OPERATORS));
            let threads: Vec<_> = chunks.map(|some| scope.spawn(move || ask_some(some))).collect();
            let results =
                threads.into_iter().map(|thread| thread.join().ok().context("an operator panicked")?);
            Ok(results.collect::<Result<Vec<_>>>()?.concat())
        })
    }

    /// Creates users who are members of all channels. Returns their tokens and the channels.
    pub(crate) fn populate(&self, users: usize, channels: usize) -> Result<(Vec<String>, Vec<String>)> {
        let workspace = self.ask_all("workspace.create", &[json!({ "name": "costs" })], "id")?.concat();
        let named = |count| {
            (0..count).map(|n| json!({ "workspace": workspace, "name": format!("n{n}") })).collect::<Vec<_>>()
        };
        let users = self.ask_all("user.create", &named(users), "id")?;
        let channels = self.ask_all("channel.create", &named(channels), "id")?;
        let join = |user| channels.iter().map(move |channel| (user, channel));
        let joins = users.iter().flat_map(join);
        let joins: Vec<Value> = joins
            .map(|(user, channel)| json!({ "workspace": workspace, "user": user, "channel": channel }))
            .collect();
        self.ask_all("channel.join", &joins, "")?;
        let owners: Vec<Value> =
            users.iter().map(|user| json!({ "workspace": workspace, "user": user })).collect();
        Ok((self.ask_all("token.create", &owners, "token")?, channels))
    }

    /// Frees the samples that wait for the periodic aggregation.
    pub(crate) fn aggregate_metrics(&self) {
        self.setup.1.render();
    }

    /// Returns the sum of a metric's series that have this label value.
    pub(crate) fn metric(&self, name: &str, label: &str) -> f64 {
        metrics::sum(&self.setup.1.render(), name, &[label]).unwrap_or(0.0)
    }

    /// Waits until that sum has reached a value.
    pub(crate) fn until_metric(&self, name: &str, label: &str, value: f64) -> Result<()> {
        let what = format!("{name} of {label} to reach {value}");
        let has_reached = async || Ok(self.metric(name, label) >= value);
        self.machine.block_on(step(&what, poll(&what, std::iter::repeat(POLL_INTERVAL), has_reached)))?
    }

    /// Returns the sum of all series of a metric.
    pub(crate) fn total(&self, name: &str) -> f64 {
        metrics::sum(&self.setup.1.render(), name, &[]).expect("the metric exists")
    }

    /// Like [`Self::total`], for a counter that appears with its first increment.
    pub(crate) fn total_or_zero(&self, name: &str) -> f64 {
        metrics::sum(&self.setup.1.render(), name, &[]).unwrap_or(0.0)
    }

    /// Waits until the background jobs have stopped calling the store.
    pub(crate) fn until_quiet(&self) {
        let mut calls = -1.0;
        while std::mem::replace(&mut calls, self.total("store_qps")) != calls {
            self.sleep(QUIET_TIME);
        }
    }

    /// Returns the minute under which the store records an append now.
    pub(crate) fn blocking_calls(&self) -> u64 {
        self.blocking_calls.load(Relaxed)
    }

    pub(crate) fn sleep(&self, time: Duration) {
        self.machine.block_on(async { self.machine.host().sleep(time).await });
    }

    /// Returns how often tasks are woken while nothing happens.
    pub(crate) fn polls_per_s(&self, time: Duration) -> f64 {
        let host = self.machine.host();
        let polls = self.polls.load(Relaxed);
        let began = host.monotonic();
        self.sleep(time);
        (self.polls.load(Relaxed) - polls) as f64 / (host.monotonic() - began).as_secs_f64()
    }
}
