//! Remote operators, the audit log and hot spots, with real processes.

mod audit;
mod console;
mod drain;
mod hot_spots;
mod remote;
mod revocation;

use crate::prelude::*;

/// Returns the whole audit log through an operator socket, oldest entry first.
async fn audit_log(socket: &str) -> Result<Vec<Value>> {
    let pages = run_at(socket, "admin audit --all --json").await?.assert_exit(0, &[]);
    let mut entries = Vec::new();
    for page in pages.lines() {
        let page: Value = serde_json::from_str(page)?;
        entries.extend(page["entries"].as_array().context("entries")?.iter().cloned());
    }
    entries.reverse();
    Ok(entries)
}

/// Starts a further node of a cluster, with one role.
async fn add_node(cluster: &Node, name: &str, role: &str) -> Result<Node> {
    cluster.issue(name, role).await?;
    let settings = [
        ("WAGGLE_NODE__NAME", name),
        ("WAGGLE_NODE__ROLES", role),
        ("WAGGLE_CLUSTER__CREDENTIALS", &arg(&cluster.credentials())),
        ("WAGGLE_CLUSTER__SEEDS", &cluster.process("store")?.address),
        ("WAGGLE_CLUSTER__STORE", "store"),
    ];
    Node::serve(serve_options(&settings)).await
}

/// Returns the verb and outcome of each entry.
fn summary(entries: &[Value]) -> Vec<String> {
    let line = |entry: &Value| ["verb", "outcome"].map(|key| entry[key].as_str().unwrap_or("?")).join(" ");
    entries.iter().map(line).collect()
}
