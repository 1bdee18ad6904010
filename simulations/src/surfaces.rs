//! The generated workload. One client calls every *surface*: each Web API method, command, browser route and SCIM
//! route. It draws a row of the [access table](table), a kind of caller and the objects, and makes that *case*.
//!
//! Its oracles use only the table, the responses and the logs, and none of the product's policy code.

mod access;
mod acks;
mod case;
mod effects;
mod facts;
mod markers;
mod peers;
pub(crate) mod restore;
mod scene;
mod sockets;
mod stored;
pub mod table;
mod transport;

use crate::fold::losses::Losses;
use crate::invariants::{availability, reached_surfaces};
use crate::world::World;
use crate::world::machine::{Hardware, MachineId};
use crate::world::report::Checked;
use actors::node::Node;
use actors_files::memory::MemoryBlobs;
use actors_store::Store;
use cluster::host::Entropy;
use facts::Facts;
use futures::future::BoxFuture;
use markers::Markers;
pub(crate) use peers::FILE_LIMITS;
use peers::Peers;
use scene::Population;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use table::{Row, Table};
use transport::{Outcome, Transport};

/// Number of consecutive seeds in which every row succeeds and is refused.
pub const BATCH_SEEDS: u64 = 16;
/// Number of cases within which a row must succeed, or be refused. Earlier cases may have changed its objects.
const TRIES_MAX: usize = 8;
/// One in this many drawn cases has an id that is foreign, deleted or missing.
const WRONG_ID_ONE_IN: u64 = 5;
/// One in this many drawn cases is one of `DELETIONS`.
const DELETION_ONE_IN: u64 = 20;
const DELETIONS: [&str; 5] = [
    "chat.delete",
    "files.delete",
    "command:channel.delete",
    "command:user.erase",
    "command:workspace.delete",
];
/// The time for which a node may act on a stale right during faults, as the manual states.
const STALE_MAX: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A cluster with its stored data.
pub(crate) struct Site {
    pub(crate) nodes: Vec<(MachineId, Node)>,
    /// `None` while it is down.
    pub(crate) store: Option<Arc<dyn Store>>,
    pub(crate) blobs: MemoryBlobs,
}

/// The servers under test.
pub(crate) trait Installation: Send + Sync + 'static {
    /// Returns the storing regions as they are now.
    fn sites(&self) -> Vec<Site>;
    /// Returns the number of the site to which a workspace's users go.
    fn home(&self, _workspace: &str) -> usize {
        0
    }
    /// Returns the table's name for this installation's operator. Some commands need a cluster, or two regions.
    fn operator(&self) -> &'static str;
    /// Returns the variables that name its nodes or regions.
    fn variables(&self) -> BTreeMap<String, String>;
    /// Returns all rows of its databases as text, where they can be read without an engine.
    fn dump(&self) -> String {
        String::new()
    }
}

/// The simulated client.
pub(crate) struct Client {
    world: World,
    rng: Entropy,
    table: Arc<Table>,
    transport: Transport,
    facts: Facts,
    acks: acks::Acks,
    markers: Markers,
    population: Population,
    /// Whether no fault has happened yet, so that all outcomes are exact.
    is_calm: bool,
    /// The one oracle of a restore whose violations count. Without it, all do.
    pub(crate) only_oracle: Option<&'static str>,
}

/// Returns the names of all surfaces, from the product's own tables.
pub fn all() -> BTreeSet<String> {
    let methods = actors::methods::METHODS.iter().map(|method| method.name.to_owned());
    let commands = actors::node::commands::descriptions().map(|command| format!("command:{}", command.verb));
    let actions =
        actors_accounts::ACTIONS.iter().chain(actors_sso::ACTIONS).map(|path| format!("web:{path}"));
    let scim = actors_sso::scim::ROUTES.iter().map(|(method, path)| format!("scim:{method}:{path}"));
    methods.chain(commands).chain(actions).chain(scim).collect()
}

fn pick<'a, T>(rng: &Entropy, items: &'a [T]) -> Option<&'a T> {
    items.get(rng.below(items.len().max(1) as u64) as usize)
}

fn text(value: &serde_json::Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

impl Client {
    /// Connects the simulated peers to all nodes. The client works in this workspace, or else creates one.
    pub(crate) fn new(world: &World, installation: Arc<dyn Installation>, workspace: Option<String>) -> Self {
        let machine = world.machine("generated-client", Hardware::default());
        let host = world.boot(machine);
        let peers = Peers::start(world, &host, installation.clone());
        Self {
            world: world.clone(),
            rng: world.entropy("surfaces"),
            table: Arc::new(Table::of_workload()),
            facts: Facts::new(workspace),
            transport: Transport { world: world.clone(), machine, host, installation, peers },
            acks: acks::Acks::default(),
            markers: Markers::default(),
            population: Population::default(),
            is_calm: true,
            only_oracle: None,
        }
    }

    /// Returns the kinds of caller that a row allows here, and the others.
    fn callers(&self, row: &Row) -> (Vec<&'static str>, Vec<&'static str>) {
        let operators = ["operator", self.transport.installation.operator()];
        let operators = operators.into_iter().filter(|_| row.surface.starts_with("command:"));
        let all = table::ACTORS.into_iter().chain(["workspace_owner", "stranger"]).chain(operators);
        all.partition(|kind| self.table.includes(&row.allowed, access::name_in(row, kind), false))
    }

    /// Requires that the rows which only this installation can run, and optionally the seed's share of all others,
    /// succeed for a rightful caller and are refused for another.
    pub(crate) async fn sweep(&mut self, has_share: bool) -> Checked {
        let table = self.table.clone();
        let operator = self.transport.installation.operator();
        for (number, row) in (0..).zip(&table.rows) {
            let is_due = match row.allowed.ends_with("_operator") {
                true => row.allowed == operator,
                false => has_share && number % BATCH_SEEDS == self.world.seed() % BATCH_SEEDS,
            };
            if is_due {
                let (rightful, mut others) = self.callers(row);
                others.retain(|kind| {
                    !kind.ends_with("operator") && *kind != "workspace_owner" && row.has_outcome()
                });
                self.reach(row, &others, false).await?;
                self.reach(row, &rightful, true).await?;
            }
        }
        Ok(())
    }

    /// Repeats a row as these kinds of caller, until it is allowed or until it is refused.
    async fn reach(&mut self, row: &Row, kinds: &[&'static str], is_allowed: bool) -> Checked {
        let mut outcomes = Vec::new();
        for tries in 1..=TRIES_MAX {
            let Some(&kind) = pick(&self.rng, kinds) else { return Ok(()) };
            // Many of the others may use a public channel.
            let kind = if !is_allowed && tries == TRIES_MAX { "stranger" } else { kind };
            match Box::pin(self.run_case(row, kind, false)).await? {
                Ok(outcome) if outcome != Outcome::Unknown && outcome.passes(row) == is_allowed => {
                    return Ok(());
                }
                other => outcomes.push((kind, other)),
            }
        }
        let wanted = if is_allowed { "succeeds" } else { "is refused" };
        Err(reached_surfaces::INVARIANT.violation(format!("{} never {wanted}: {outcomes:?}", row.surface)))
    }

    /// Makes one random case.
    pub(crate) async fn draw(&mut self) -> Checked {
        let table = self.table.clone();
        let deletes = self.rng.chance(1, DELETION_ONE_IN);
        // An import that a failover cuts leaves logs that disagree, until it is run again.
        let may_fail_over = self.transport.installation.sites().len() > 1;
        let fits = |row: &&Row| {
            !(may_fail_over && row.imports())
                && (!deletes || DELETIONS.contains(&row.surface.as_str()))
                && (self.is_calm || !row.needs_calm())
        };
        let rows: Vec<&Row> = table.rows.iter().filter(fits).collect();
        let row = *pick(&self.rng, &rows).expect("the table has rows");
        let (mut kinds, others) = self.callers(row);
        if kinds.is_empty() || self.rng.chance(1, 2) {
            kinds.extend(others);
        }
        let kind = *pick(&self.rng, &kinds).expect("there are callers");
        let has_wrong_id = self.rng.chance(1, WRONG_ID_ONE_IN);
        if Box::pin(self.run_case(row, kind, has_wrong_id)).await?.is_err() {
            self.world.sleep(RETRY_DELAY).await;
        }
        Ok(())
    }

    /// Prepares for faults: lets the caches of the last settings expire.
    pub(crate) async fn expect_faults(&mut self) {
        self.world.sleep(STALE_MAX).await;
        self.is_calm = false;
    }

    /// Runs the checks of the stored data, after the faults have ended. It deletes the workspace.
    pub(crate) async fn finish(&mut self, losses: &Losses) -> Checked {
        Box::pin(self.check_stored(losses)).await
    }
}

/// Limits a run's virtual time, because the client waits for a store without a limit of its own.
pub(crate) async fn bounded(world: &World, run: BoxFuture<'_, Checked>) -> Checked {
    const RUN_MAX: Duration = Duration::from_secs(1800);
    let ended = world.timeout(RUN_MAX, run).await;
    ended.ok_or_else(|| availability::INVARIANT.violation("the workload does not end"))?
}

#[cfg(test)]
mod tests;
