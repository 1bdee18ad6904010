//! Makes one cell gray while every cell serves a workspace. Health must name that cell and no other, and the automatic
//! drain must empty it, end after its recovery, and give way to an operator.

use super::cell_traffic::{CELLS, Cluster};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::world::hooked_store::StoreHook;
use crate::world::machine::MachineId;
use crate::world::{World, report::Checked};
use actors_channel::router::Router;
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_store::{Append, Appended, Store, StoreError};
use cluster::gray::evidence::{SLOW, WINDOW_SECONDS};
use cluster::host::Entropy;
use cluster::node::CellId;
use cluster::ownership::layout::DrainTarget;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// The settings of the automatic drain.
pub(super) const DRAIN_AFTER: Duration = Duration::from_secs(4);
pub(super) const UNDRAIN_AFTER: Duration = Duration::from_secs(8);
const WINDOW: Duration = Duration::from_secs(WINDOW_SECONDS);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time within which the nodes have judged once more, and the slots have moved.
const MARGIN: Duration = Duration::from_secs(8);
/// The interval between a workspace's commands, normally and under load.
const COMMAND_INTERVAL: Duration = Duration::from_millis(100);
const LOADED_INTERVAL: Duration = Duration::from_millis(8);
const INVARIANT: Invariant = Invariant::of_scenario("gray cells");

/// The trouble of one cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    /// One in five of its appends fails.
    Errors,
    /// Its appends are slow.
    SlowAppends,
    /// One in ten packets that it sends to other cells is lost. Gossip is not affected.
    OneWayLoss,
    /// Its links to other cells are slow. Gossip is not affected.
    SlowLinks,
    /// Its appends are slow because it has many commands. It is not gray.
    Load,
}

/// Fails or delays the appends of one cell's owners.
#[derive(Clone)]
pub(super) struct AppendFaults {
    world: World,
    rng: Entropy,
    /// The trouble, its cell, and the router whose table shows each log's owner.
    active: Arc<Mutex<Option<(Trouble, CellId, Router)>>>,
}

impl AppendFaults {
    pub(super) fn new(world: &World) -> Self {
        Self { world: world.clone(), rng: world.entropy("append faults"), active: Arc::default() }
    }
}

impl StoreHook for AppendFaults {
    fn append(
        &self,
        append: &Append,
        _: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        let trouble = self.active.lock().as_ref().and_then(|(trouble, cell, router)| {
            (router.table().now().owner(Router::slot(&append.log))?.node.cell == *cell).then_some(*trouble)
        });
        let world = self.world.clone();
        let fails = trouble == Some(Trouble::Errors) && self.rng.chance(1, 5);
        async move {
            if matches!(trouble, Some(Trouble::SlowAppends | Trouble::Load)) {
                world.sleep(SLOW).await;
            }
            fails.then(|| Err(StoreError::Full("injected failure".into())))
        }
        .boxed()
    }

    fn is_shared(&self) -> bool {
        true
    }
}

struct Episode<'a> {
    cluster: &'a Cluster,
    /// The troubled cell.
    cell: CellId,
    /// A node of another cell, at which the operator works.
    observer: usize,
}

pub(super) async fn run(cluster: &Cluster, trouble: Trouble, faults: &AppendFaults) -> Checked {
    // Consecutive members are in different cells.
    let world = &cluster.world;
    let first = cluster.rng.below(CELLS as u64) as usize;
    let episode = Episode { cluster, cell: cluster.cell_of(first), observer: first + 1 };
    for number in 0..CELLS {
        let is_loaded = trouble == Trouble::Load && number == first;
        start_commands(cluster, number, if is_loaded { LOADED_INTERVAL } else { COMMAND_INTERVAL });
    }
    let is_healthy = |state: &State| !state.is_gray && !state.is_drained;
    episode.stays(WINDOW, "there is no fault", is_healthy).await?;
    *faults.active.lock() =
        Some((trouble, episode.cell.clone(), cluster.node(episode.observer).context.router));
    for (from, to) in episode.paths_out() {
        world.exempt_datagrams(from, to);
        match trouble {
            Trouble::OneWayLoss => world.set_loss(from, to, Some((1, 10))),
            Trouble::SlowLinks => world.set_stream_delay(from, to, Some((SLOW, SLOW))),
            _ => {}
        }
    }
    if trouble == Trouble::Load {
        return episode.stays(WINDOW + MARGIN, "it is loaded", is_healthy).await;
    }
    episode.becomes(WINDOW + MARGIN, "gray", |state| state.is_gray).await?;
    episode
        .becomes(DRAIN_AFTER + MARGIN, "drained and empty", |state| state.is_drained && state.is_empty)
        .await?;
    let is_overruled = cluster.rng.chance(1, 2);
    if is_overruled {
        let order = operations::undrain(DrainTarget::Cell(episode.cell.clone()));
        let view = cluster.node(episode.observer).cell_view().expect("the node is clustered");
        view.order(order).await.map_err(|error| INVARIANT.violation(format!("cannot undrain: {error}")))?;
        episode.stays(WINDOW + MARGIN, "an operator undrained it", |state| !state.is_drained).await?;
    }
    *faults.active.lock() = None;
    world.heal_all();
    let has_recovered = |state: &State| !state.is_gray && !state.is_drained && !state.is_exempt;
    episode.becomes(WINDOW + 2 * UNDRAIN_AFTER + MARGIN, "healthy and undrained", has_recovered).await
}

/// Creates a workspace in a node's cell, and keeps adding users to it through that node.
fn start_commands(cluster: &Cluster, number: usize, interval: Duration) {
    let mut workspaces = (2..).map(operations::workspace_id);
    let workspace = workspaces.find(|workspace| cluster.home_of(workspace) == cluster.cell_of(number));
    let log = Context::workspace(&workspace.expect("every cell has blocks"));
    let context = cluster.node(number).context;
    let world = cluster.world.clone();
    cluster.fixture.clients.spawn("commands", async move {
        let create = Operation::CreateWorkspace { name: format!("w{number}"), domain: format!("w{number}") };
        context.execute(log.clone(), Command::system("", create)).await.expect("no fault is active");
        for person in 0..usize::MAX {
            let add = operations::add_user(operations::user(person), format!("p{person}"));
            // The nodes record the outcome, so nothing waits for it here.
            let command = context.router.keyed(Command::system("", add));
            let (reply, answer) = tokio::sync::oneshot::channel();
            context.router.submit(&log, command, Box::new(reply));
            context.host.spawn("response", async move { drop(answer.await) });
            world.count("messages", 1);
            world.sleep(interval).await;
        }
    });
}

/// What an operator sees of the troubled cell.
#[derive(Debug)]
struct State {
    is_gray: bool,
    is_drained: bool,
    is_empty: bool,
    is_exempt: bool,
}

impl Episode<'_> {
    /// Returns the paths from the troubled cell to the nodes of other cells.
    fn paths_out(&self) -> Vec<(MachineId, MachineId)> {
        let fixture = &self.cluster.fixture;
        let inside = self.cluster.nodes_of(&self.cell);
        let outside = || (0..fixture.node_count()).filter(|number| !inside.contains(number));
        let paths = inside.iter().flat_map(|from| outside().map(move |to| (*from, to)));
        paths.map(|(from, to)| (fixture.machine(from), fixture.machine(to))).collect()
    }

    /// Returns the troubled cell's state. Fails if another cell is gray or drained.
    async fn state(&self) -> Checked<State> {
        let node = self.cluster.node(self.observer);
        let target = DrainTarget::Cell(self.cell.clone());
        let health = Box::pin(node.operate("cluster.health", &Value::Null)).await;
        let health = health.map_err(|error| INVARIANT.violation(format!("health failed: {error}")))?;
        let gray = health["gray_cells"].as_array().cloned().unwrap_or_default();
        let view = self.cluster.view(self.observer);
        let is_right = gray.iter().all(|gray| gray["cell"] == self.cell.as_str())
            && view.layout().drains().keys().all(|drained| *drained == target);
        INVARIANT.check(is_right, || {
            format!(
                "only {} has trouble, but health is {health} and the layout is {:?}",
                self.cell,
                view.layout().drains()
            )
        })?;
        let state = State {
            is_gray: !gray.is_empty(),
            is_drained: view.layout().drain(&target).is_some(),
            is_empty: view.slots_left(&target, &node.context.router.table().now()) == 0,
            is_exempt: view.layout().exempt().contains(&self.cell),
        };
        self.cluster.world.narrate(|| format!("{state:?}: {}", health["troubles"]));
        Ok(state)
    }

    async fn stays(&self, span: Duration, cause: &str, holds: fn(&State) -> bool) -> Checked {
        let world = &self.cluster.world;
        let until = self.cluster.world.now() + span;
        while world.now() < until {
            let state = self.state().await?;
            INVARIANT.check(holds(&state), || format!("{} is {state:?} although {cause}", self.cell))?;
            world.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn becomes(&self, limit: Duration, what: &str, holds: fn(&State) -> bool) -> Checked {
        let deadline = self.cluster.world.deadline(limit, POLL_INTERVAL);
        loop {
            let state = self.state().await?;
            if holds(&state) {
                return Ok(());
            }
            let detail = format!("{} is not {what} after {limit:?}: {state:?}", self.cell);
            deadline.retry(INVARIANT.violation(detail)).await?;
        }
    }
}
