//! Verification after the last fault. Waits for all responses and deliveries, reads every log with a new client, and
//! checks the simulator's invariants against the data on disk.

use super::load::Load;
use super::recorder::Recorder;
use crate::prelude::*;
use actors_store::Store;
use cells_machine::{Machine, Threads};
use cells_store_redb::{RedbStore, StorageConfig};
use cluster::host::Entropy;
use simulations::harness::deployment::read_all;
use simulations::harness::tenant::{Tenant, log_name};
use simulations::invariants;
use simulations::invariants::read_your_writes::STALE_MAX;
use simulations::invariants::{convergence, views};
use simulations::oracle::{self, Logs};
use simulations::world::report::Violation;
use tests::client::RANGE_MAX;

/// The page size for listings. It exceeds the number of users and of channels.
const ROWS_MAX: usize = 1000;

/// Counts of what was verified.
#[derive(Debug)]
#[allow(dead_code, reason = "printed")]
pub(super) struct Verdict {
    pub(super) acks: u64,
    /// The number of acks for commands whose first ack was lost.
    retried: u64,
    events: usize,
    /// The number of events that readers received live.
    shown: usize,
}

/// Waits until all clients have caught up, and records the events that the readers received. Returns the readers' user
/// ids.
pub(super) async fn collect_deliveries(
    node: &Node,
    mut load: Load,
    recorder: &Recorder,
) -> Result<Vec<String>> {
    load.finish(recorder).await?;
    load.wait_until_caught_up(recorder).await?;
    for (number, reader) in load.readers.iter().enumerate() {
        for channel in &load.channels {
            let name = recorder.name_of(channel);
            let events = reader.events(channel);
            events.iter().try_for_each(|event| recorder.oracle.delivered(number, &name, event))?;
        }
    }
    read_through(node, &load, recorder).await?;
    let readers = load.readers.iter().map(Client::user);
    Ok(readers.chain([load.auditor.id]).collect())
}

/// Reads every channel page by page as the auditor, who has not read anything yet.
async fn read_through(node: &Node, load: &Load, recorder: &Recorder) -> Result<()> {
    let auditor = connected(ClientOptions::new(node.url(), load.auditor.token.clone())).await?;
    let mut longest_wait = Duration::ZERO;
    for channel in &load.channels {
        let name = recorder.name_of(channel);
        let mut after = 0;
        let mut tail = u64::MAX;
        while after < tail {
            let began = recorder.now();
            let requested_at = began.saturating_sub(STALE_MAX);
            let page = step("a page", auditor.range(channel, after, RANGE_MAX)).await?;
            let waited = recorder.now() - began;
            longest_wait = longest_wait.max(waited);
            let page = page.with_context(|| {
                format!("cannot read {name} after {after} ({waited:?}, {:?})", auditor.stats())
            })?;
            recorder.oracle.page(load.readers.len(), &name, requested_at, &page)?;
            after = page.events.last().context("a page before the end is empty")?.seq;
            tail = page.tail;
        }
    }
    println!("the auditor waited up to {longest_wait:?} for a page: {:?}", auditor.stats());
    Ok(())
}

/// Checks the recorded history against the store in `folder`, whose process must have exited. `readers` is the result
/// of [`collect_deliveries`].
pub(super) async fn check_run(folder: &Path, recorder: &Recorder, readers: &[String]) -> Result<Verdict> {
    let machine = Machine::start(Threads { shards: 1, workers: 2, blocking_max: 4 })?;
    let store = folder.join("store.redb");
    let store = RedbStore::open_file(machine.host(), &store, StorageConfig::default())?;
    let verdict = Box::pin(check_store(&store, recorder, readers)).await?;
    store.close().await;
    Ok(verdict)
}

/// Checks the recorded history against a store that no node is using.
pub(super) async fn check_store(
    store: &dyn Store,
    recorder: &Recorder,
    readers: &[String],
) -> Result<Verdict> {
    let logs = check_views(store).await?;
    check_history(&recorder.oracle.history(), &logs, readers)?;
    let noted = recorder.oracle.history();
    let runs = noted.shown.values().flatten().flat_map(|(_, shown)| &shown.runs);
    let shown = runs.map(|run| run.prints.len()).sum();
    Ok(Verdict { acks: recorder.acks(), retried: recorder.retried(), events: logs.events(), shown })
}

/// Checks that the views of a store that no node is using equal its logs. Returns the logs.
pub(super) async fn check_views(store: &dyn Store) -> Result<Logs> {
    let tenant = tenant(store).await?;
    let logs = read_back(store, &tenant).await?;
    views::check(store, &tenant, &logs, &Entropy::from_u64(1)).await?;
    Ok(logs)
}

/// Returns the store's only workspace.
async fn tenant(store: &dyn Store) -> Result<Tenant> {
    let all = store.workspaces().await?;
    ensure!(all.len() == 1, "{all:?}");
    let workspace = all[0].0.clone();
    let users = store.users(&workspace, None, ROWS_MAX).await?.rows;
    let channels = store.conversations(&workspace, None, ROWS_MAX).await?.rows;
    let users = users.into_iter().map(|(user, _)| (user, String::new())).collect();
    let channels = channels.into_iter().map(|(channel, _)| channel).collect();
    Ok(Tenant { number: 0, workspace, people: users, channels })
}

async fn read_back(store: &dyn Store, tenant: &Tenant) -> Result<Logs> {
    let mut logs = Logs::default();
    for log in tenant.channels.iter().map(|channel| tenant.log(channel)).chain(tenant.own_logs()) {
        let (events, error) = read_all(store, &log).await;
        ensure!(error.is_none(), "{log:?}: {error:?}");
        logs.add(log_name(&log), events);
    }
    Ok(logs)
}

/// Checks the invariants that need only the recorded history and the logs.
fn check_history(
    recorder: &oracle::history::History,
    logs: &Logs,
    readers: &[String],
) -> Result<(), Violation> {
    invariants::check(recorder, logs, &|reader| readers[reader].clone())?;
    for (reader, shown) in &recorder.shown {
        let tails = shown.keys().map(|name| (name.clone(), logs.tail(name))).collect();
        let behind = convergence::behind(recorder, *reader, &tails);
        convergence::INVARIANT.check(behind.is_empty(), || behind.join(", "))?;
    }
    Ok(())
}

#[cfg(test)]
mod corrupted_logs;
