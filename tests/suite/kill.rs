//! Repeatedly kills (`kill -9`) and pauses the real process, under load and during startup, and checks the simulator's
//! invariants. No acknowledged command is lost, duplicated or moved, and the views equal the fold of the log.
//!
//! The suite runs the short form. `WAGGLE_KILLS=100` runs the long form, and `WAGGLE_KILL_SEED` sets the random seed.

mod backup;
mod cables;
mod cassandra;
mod cells;
mod first_start;
mod large_channel;
mod load;
mod marks;
mod mysql;
mod nodes;
mod on_database;
mod operation;
mod pause;
mod postgres;
mod recorder;
mod scheduled;
mod verify;

use crate::prelude::*;
use cluster::host::Entropy;
use load::Load;
use recorder::Recorder;

/// The number of kills under load in the short form.
const KILLS_DEFAULT: usize = 8;
/// The number of kills from which a run counts as the long form.
const KILLS_LONG: usize = 100;
/// The minimum number of acks between two kills under load.
const ACKS_BETWEEN_MIN: u64 = 1000;
/// The maximum random delay between those acks and the kill, in microseconds. The kill can thus hit any point of a
/// commit.
const AFTER_ACKS_MAX_US: u64 = 30_000;
/// The number of attempts, per startup kill, to kill the process before it is ready.
const EARLY_TRIES_MAX: usize = 6;

/// The size of a run.
#[derive(Debug, Clone, Copy)]
struct KillPlan {
    /// The number of kills under load.
    kills: usize,
    /// The number of additional kills during startup.
    early: usize,
    /// The number of acks between two kills under load.
    acks_between: u64,
    seed: u64,
}

impl KillPlan {
    fn read() -> Self {
        let kills = env_number("WAGGLE_KILLS").map_or(KILLS_DEFAULT, |n: u64| n as usize);
        let factor = if kills >= KILLS_LONG { 2 } else { 1 };
        let seed = env_number("WAGGLE_KILL_SEED").unwrap_or(1);
        Self { kills, early: kills / 2, acks_between: factor * ACKS_BETWEEN_MIN, seed }
    }
}

#[allow(clippy::disallowed_methods, reason = "the run's size comes from the environment")]
fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

/// Statistics of a run.
#[derive(Debug, Default)]
struct KillStats {
    kills: usize,
    /// The number of kills that happened while a post was in flight.
    in_flight: usize,
    early: usize,
    least_acks_between: u64,
}

/// The process under test. It always restarts with the same data and port.
struct Victim {
    serve: ServeOptions,
    rng: Entropy,
    /// The duration of a startup in microseconds. Startup kills fall within it.
    start_us: u64,
}

impl Victim {
    /// Restarts the process, after first killing `early` startups before they are ready.
    async fn restart(&mut self, data: Arc<ScratchDir>, early: usize) -> Result<Node> {
        self.serve.data = Some(data);
        let mut killed = 0;
        for _ in 0..early * EARLY_TRIES_MAX {
            if killed == early {
                break;
            }
            let mut starting = StartingNode::spawn(self.serve.clone())?;
            let moment = Duration::from_micros(self.rng.below(self.start_us));
            let early_enough = within(moment, starting.ready_line()).await.is_none();
            killed += usize::from(early_enough);
            if !early_enough {
                // Startup is now faster than measured, so kill earlier.
                self.start_us = (self.start_us / 2).max(1000);
            }
            starting.kill().await?;
        }
        ensure!(killed == early, "{killed} of {early} starts were killed before they were ready");
        Node::serve(self.serve.clone()).await
    }
}

/// Returns the output of `work`, or `None` on timeout.
#[allow(clippy::disallowed_methods, reason = "killing a real process needs real time")]
async fn within<T>(time: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(time, work).await.ok()
}

/// Waits for `acks` more acks and then a random delay. Returns whether a post is in flight at that moment.
async fn wait_for_load(load: &Load, recorder: &Recorder, acks: u64, rng: &Entropy) -> Result<bool> {
    step("acks before the next fault", recorder.wait_for_acks(recorder.acks() + acks)).await??;
    sleep(Duration::from_micros(rng.below(AFTER_ACKS_MAX_US))).await;
    Ok(load.in_flight() > 0)
}

/// Kills the node under load according to the plan. The node is running when this returns.
async fn kill_under_load(
    plan: KillPlan,
    victim: &mut Victim,
    mut node: Node,
    load: &Load,
    recorder: &Recorder,
) -> Result<(Node, KillStats)> {
    let mut done = KillStats { least_acks_between: u64::MAX, ..KillStats::default() };
    for round in 0..plan.kills {
        let before = recorder.acks();
        done.in_flight += usize::from(wait_for_load(load, recorder, plan.acks_between, &victim.rng).await?);
        let data = node.kill().await?;
        done.kills += 1;
        done.least_acks_between = done.least_acks_between.min(recorder.acks() - before);
        let early = (round + 1) * plan.early / plan.kills - round * plan.early / plan.kills;
        node = victim.restart(data, early).await?;
        done.early += early;
    }
    let before = recorder.acks();
    step("acks after the last kill", recorder.wait_for_acks(before + plan.acks_between)).await??;
    Ok((node, done))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_node_loses_duplicates_and_moves_nothing() -> Result<()> {
    let plan = KillPlan::read();
    println!("{plan:?}");
    let serve = ServeOptions { port: stable_port()?, ..serve_options(&[]) };
    let rng = Entropy::from_u64(plan.seed);
    let node = Node::open(serve.clone()).await?;
    let recorder = Arc::new(Recorder::open(&node).await?);
    let load = Load::start(&node, recorder.clone(), &rng).await?;
    let mut victim = Victim { serve, rng: rng.fork("kills"), start_us: 0 };
    let data = node.kill().await?;
    let (node, start_us) = timed_start(&victim.serve, data).await?;
    victim.start_us = start_us;
    let (node, done) = kill_under_load(plan, &mut victim, node, &load, &recorder).await?;
    let readers = verify::collect_deliveries(&node, load, &recorder).await?;
    let verdict = verify::check_run(&node.kill().await?.path(), &recorder, &readers).await?;
    println!("{done:?}\n{verdict:?}");
    assert_eq!((done.kills, done.early), (plan.kills, plan.early));
    assert!(done.least_acks_between >= plan.acks_between);
    assert!(verdict.acks >= plan.kills as u64 * plan.acks_between);
    assert!(done.in_flight * 10 >= done.kills * 3, "too few kills hit a post in flight: {done:?}");
    Ok(())
}

/// Starts the process, and returns it with its startup time in microseconds.
#[allow(clippy::disallowed_methods, reason = "startup kills must fall within the real startup time")]
async fn timed_start(serve: &ServeOptions, data: Arc<ScratchDir>) -> Result<(Node, u64)> {
    let begun = std::time::Instant::now();
    let node = Node::serve(serve.clone().on(data)).await?;
    Ok((node, u64::try_from(begun.elapsed().as_micros())?))
}
