//! Compares the process's memory with its budget, so that logs unload and load is shed before the limit is reached.

use actors_channel::router::Router;
use cluster::node::NodeId;
use std::time::Duration;

/// The interval between checks while less than half of the budget is used.
const INTERVAL: Duration = Duration::from_secs(1);
/// The interval above that. A burst can take a hundred MiB in a second.
const SHORT_INTERVAL: Duration = Duration::from_millis(200);

/// Starts the checks, if the node has a budget and its machine measures memory.
pub(super) fn spawn_watch(router: &Router) {
    let host = router.host();
    if let Some(budget) = host.memory().budget()
        && host.resident_bytes().is_some()
    {
        host.spawn_critical("memory watch", watch(router.clone(), budget));
    }
}

async fn watch(router: Router, budget: u64) {
    let host = router.host();
    let mut resident = 0;
    loop {
        // A reading fails if the process has no free file descriptor. The last one then stays in force.
        resident = host.resident_bytes().unwrap_or(resident);
        let was_full = host.memory().is_full();
        host.memory().observe(resident);
        match (was_full, host.memory().is_full()) {
            (false, true) => tracing::warn!(resident, budget, "the memory budget is full; shedding load"),
            (true, false) => tracing::info!(resident, budget, "the memory budget has room again"),
            _ => {}
        }
        router.check_memory();
        host.tick(if resident < budget / 2 { INTERVAL } else { SHORT_INTERVAL }).await;
    }
}

/// Returns the warning about a node whose budget is full.
pub(super) fn full_warning(node: &NodeId) -> String {
    format!(
        "the memory budget of {node} is full: it refuses bursts of posts and further connections; raise \
         node.memory_bytes or add a node"
    )
}
