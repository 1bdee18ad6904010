//! The operator commands that concern the whole node or its cluster. Those on one workspace are in `actors_admin`.

use super::Node;
use super::activity::{NodeLatencies, SlotOwners};
pub use super::clock::{ConfirmClock, ConfirmedClock};
pub use super::files::{AdoptFiles, AdoptedFiles, RetriedJobs, RetryJobs};
pub use super::overrides::commands::{AutoMove, Move, Overrides, Release, Spread};
use super::results::{Answer, Envelope, Members, Nodes, Ordered, Placed, Progress, Shares, Traced, Troubles};
pub use super::rollback::{ConfirmRestore, ConfirmedRestore};
use actors_admin::audit::console;
use actors_admin::command::{Definition, Description};
use actors_admin::{AdminError, arguments, define_commands};
use actors_channel::router::Router;
use actors_store::identity::StoreIdentity;
use cluster::ownership::layout::{DrainOrigin, Order};
use serde::Serialize;
use serde_json::{Value, json};

define_commands! {
    const COMMANDS for Node;

    Status {
        verb: "cluster.status",
        right: Observe,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Ring {
        verb: "cluster.ring",
        right: Operate,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Health {
        verb: "cluster.health",
        right: Observe,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Placement {
        verb: "cluster.placement",
        right: Observe,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Trace {
        verb: "cluster.trace",
        right: Inspect,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Forget {
        verb: "cluster.forget",
        right: Operate,
        effect: Change,
        apply_takes: (Node),
        output: Value,
    }
    Drain {
        verb: "cluster.drain",
        right: Drain,
        effect: ChangeOrDryRun,
        apply_takes: (Node),
        output: Value,
    }
    Undrain {
        verb: "cluster.undrain",
        right: Drain,
        effect: ChangeOrDryRun,
        apply_takes: (Node),
        output: Value,
    }
    Rebalance {
        verb: "cluster.rebalance",
        right: Operate,
        effect: ChangeOrDryRun,
        apply_takes: (Node),
        output: Value,
    }
    Moves {
        verb: "cluster.moves",
        right: Observe,
        effect: Read,
        apply_takes: (Node),
        output: Value,
    }
    Latency {
        verb: "cluster.latency",
        right: Observe,
        effect: FrequentRead,
        apply_takes: (Node),
        output: NodeLatencies,
    }
    Slots {
        verb: "cluster.slots",
        right: Observe,
        effect: FrequentRead,
        apply_takes: (Node),
        output: SlotOwners,
    }
}

fn own_commands() -> impl Iterator<Item = &'static Definition<Node>> {
    static TABLES: &[&[Definition<Node>]] = &[
        COMMANDS,
        super::clock::COMMANDS,
        super::doctor::COMMANDS,
        super::files::COMMANDS,
        super::rollback::COMMANDS,
        super::search::COMMANDS,
        super::overrides::commands::COMMANDS,
    ];
    TABLES.iter().copied().flatten()
}

/// Returns the descriptions of all operator commands.
pub fn descriptions() -> impl Iterator<Item = Description> {
    let own = own_commands().map(|command| command.description);
    let link = Description::of::<console::Link>();
    let on_context = actors_admin::commands().chain(actors_regions::commands());
    [link].into_iter().chain(on_context.map(|command| command.description)).chain(own)
}

/// Returns whether a command concerns storing regions. It must work while its workspace's logs cannot be written.
pub fn is_regional(verb: &str) -> bool {
    actors_regions::commands().any(|command| command.description.verb == verb)
}

/// Returns the description of the command with this verb.
pub fn describe(verb: &str) -> Option<Description> {
    descriptions().find(|command| command.verb == verb)
}

impl Node {
    /// Runs an operator command. The caller checks the right and writes the audit log.
    pub async fn operate(&self, verb: &str, args: &Value) -> Result<Value, AdminError> {
        if let Some(command) = actors_regions::commands().find(|command| command.description.verb == verb) {
            return (command.run)(&self.context, args).await;
        }
        match own_commands().find(|command| command.description.verb == verb) {
            Some(command) => (command.run)(self, args).await,
            None => actors_admin::run(&self.context, verb, args).await,
        }
    }

    /// Returns a result about the cluster: the body, beside this node's name and its view of the cells and regions.
    pub(super) fn answer(&self, body: impl Serialize) -> Value {
        let overview = self.overview();
        let asked = self.me.id.to_string();
        let cell = self.me.cell.to_string();
        let region = overview.region().to_string();
        let cells = overview.cells();
        let regions = overview.regions();
        let envelope = Envelope { v: 1, asked, cell, region, cells, regions, hot_spots: None };
        json!(Answer { envelope, body })
    }
}

arguments! {
    /// List the nodes with their state, slots, sessions and memory, and the background jobs.
    pub struct Status {
        /// Whether the operator socket adds the busiest workspaces and channels.
        #[arg(skip)]
        hot_spots: Option<bool>,
    }

    /// Compare each node's slots with its assignment on the hash ring.
    pub struct Ring {}

    /// Check the cluster's health. If there are issues, print one per line and exit with code 1.
    pub struct Health {}

    /// Show which node owns a channel.
    pub struct Placement {
        /// Channel name or id.
        channel: String,
        /// Workspace name or id. Required if there are several workspaces.
        #[arg(long)]
        workspace: Option<String>,
    }

    /// Trace a message from its sender through its owner and the store to each gateway.
    pub struct Trace {
        /// CHANNEL/TS, such as general/1767225600.000100, or the link to the message.
        message: LongText,
        /// Workspace name or id. Required if there are several workspaces.
        #[arg(long)]
        workspace: Option<String>,
    }

    /// Remove a permanently dead node and print the remaining members.
    pub struct Forget {
        /// The node's name.
        member: String,
    }

    /// Move the channels and clients of a cell or node to the others, or the clients of a region to the next one. The
    /// drain lasts until `undrain`.
    pub struct Drain {
        /// The name of a region, cell or node.
        #[arg(value_name = "REGION|CELL|NODE")]
        target: String,
        /// The share of a cell's blocks to move, from 1 to 100. Repeat the command to raise it.
        #[arg(long, value_name = "P", default_value = "100", allow_negative_numbers = true,
              value_parser = clap::value_parser!(u64).range(1..=100))]
        percent: Option<u64>,
        /// Show the moves and change nothing.
        #[arg(long)]
        dry_run: bool,
    }

    /// End the drain of a region, cell or node, and move its share of the work back.
    pub struct Undrain {
        /// The name of a drained region, cell or node.
        #[arg(value_name = "REGION|CELL|NODE")]
        target: String,
        /// Show the moves and change nothing.
        #[arg(long)]
        dry_run: bool,
    }

    /// Move every slot to the node that the hash ring assigns to it, without waiting for a stable membership.
    pub struct Rebalance {
        /// Show the moves and change nothing.
        #[arg(long)]
        dry_run: bool,
    }

    /// Count the work that still has to move.
    pub struct Moves {
        /// The drained region, cell or node. Without one, count the slots that are not in their place on the ring.
        target: Option<String>,
    }

    /// Report the latencies between the nodes.
    struct Latency {}

    /// Report the owner of each slot.
    struct Slots {}
}

impl Status {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        let store = node.context.router.extensions().get::<StoreIdentity>().map(|store| store.to_string());
        Ok(node.answer(Nodes { nodes: node.status().await, store }))
    }
}

impl Ring {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        Ok(node.answer(Shares { nodes: node.overview().ring() }))
    }
}

impl Health {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        Ok(node.answer(Troubles::from(node.health().await)))
    }
}

impl Placement {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        let (workspace, log) =
            actors_admin::log(&node.context, self.workspace.as_deref(), &self.channel).await?;
        let placement = node.overview().slot(Router::slot(&log));
        let channel = log.channel.to_string();
        Ok(node.answer(Placed { workspace: workspace.to_string(), channel, placement }))
    }
}

impl Trace {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        Ok(node.answer(Traced { trace: node.trace(self.workspace.as_deref(), &self.message.0).await? }))
    }
}

/// A text without the usual limit on its length, because it may be a URL.
#[derive(Debug, Clone, Default)]
pub struct LongText(String);

impl From<String> for LongText {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl actors_admin::command::Argument for LongText {
    fn read(_: &str, value: &Value) -> Result<Self, AdminError> {
        Ok(Self(value.as_str().unwrap_or_default().to_owned()))
    }
    fn write(&self) -> Value {
        self.0.as_str().into()
    }
}

impl Forget {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        let standalone = || AdminError::Usage("cannot forget a member: this node is standalone".to_owned());
        let members = node.cluster.as_ref().ok_or_else(standalone)?.forget(&self.member).await?;
        Ok(node.answer(Members { members }))
    }
}

impl Drain {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        let target = node.drain_target(&self.target)?;
        let origin = DrainOrigin::Operator;
        let percent = u32::try_from(self.percent.unwrap_or(100)).unwrap_or(u32::MAX);
        let order =
            Order::Drain { target, percent, origin, by: format!("an operator, through {}", node.me.id) };
        Ok(node.answer(Ordered { order: node.order(order, self.dry_run).await? }))
    }
}

impl Undrain {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        let order =
            Order::Undrain { target: node.drain_target(&self.target)?, origin: DrainOrigin::Operator };
        Ok(node.answer(Ordered { order: node.order(order, self.dry_run).await? }))
    }
}

impl Rebalance {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        Ok(node.answer(Ordered { order: node.order(Order::Rebalance, self.dry_run).await? }))
    }
}

impl Moves {
    async fn apply(self, node: &Node) -> Result<Value, AdminError> {
        Ok(node.answer(Progress { left: node.moves_left(self.target.as_deref()).await? }))
    }
}

impl Latency {
    async fn apply(self, node: &Node) -> Result<NodeLatencies, AdminError> {
        Ok(node.latencies().await)
    }
}

impl Slots {
    async fn apply(self, node: &Node) -> Result<SlotOwners, AdminError> {
        Ok(node.slot_owners())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_admin::audit::policy::Recording;
    use actors_admin::command::Right;

    fn verbs(is_wanted: impl Fn(&Description) -> bool) -> String {
        let mut verbs: Vec<_> = descriptions().filter(is_wanted).map(|command| command.verb).collect();
        verbs.sort_unstable();
        verbs.join(" ")
    }

    #[test]
    fn a_dry_run_hides_only_the_commands_that_have_one() {
        let is_recorded = |command: &Description, args| command.recording(&args) != Recording::Never;
        let is_hidden = |command: &Description| {
            is_recorded(command, json!({ "dry_run": false }))
                && !is_recorded(command, json!({ "dry_run": true }))
        };
        assert_eq!(
            verbs(is_hidden),
            "channel.delete cluster.drain cluster.move cluster.rebalance cluster.release cluster.spread \
             cluster.undrain ldap.sync region.failover user.erase workspace.delete workspace.move"
        );
    }

    #[test]
    fn the_rights_of_the_console_cover_no_command_that_issues_a_credential() {
        assert_eq!(
            verbs(|command| matches!(command.right, Right::Observe | Right::Inspect | Right::Drain)),
            "audit.list channel.list channel.show cluster.drain cluster.health cluster.latency cluster.moves \
             cluster.placement cluster.slots cluster.status cluster.trace cluster.undrain deletion.list \
             region.workspaces user.list user.show workspace.list workspace.show"
        );
    }
}
