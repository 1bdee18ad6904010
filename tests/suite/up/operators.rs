//! Remote operators, the audit log and hot spots, with real processes.

mod audit;
mod console;
mod drain;
mod hot_spots;
mod remote;
mod revocation;

use crate::serve::{text, waggle};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::harness::Node;

/// Runs `waggle`. Returns the exit code, and stdout followed by stderr.
async fn run(words: &[&[&str]]) -> Result<(Option<i32>, String)> {
    let output = waggle(&words.concat(), &[]).await?;
    Ok((output.status.code(), text(&output.stdout) + &text(&output.stderr)))
}

/// Returns a field of one process in the ready line of `waggle up`.
fn field_of(cluster: &Node, name: &str, field: &str) -> Result<String> {
    let nodes = cluster.ready["nodes"].as_array().context("nodes of the ready line")?;
    let node = nodes.iter().find(|node| node["node"] == name).context("the node")?;
    Ok(node[field].as_str().with_context(|| format!("{field} of {name}"))?.to_owned())
}

/// Returns the whole audit log through an operator socket, oldest entry first.
async fn audit_log(socket: &str) -> Result<Vec<Value>> {
    let (code, pages) = run(&[&["admin", "--node", socket, "audit", "--all", "--json"]]).await?;
    ensure!(code == Some(0), "{pages}");
    let mut entries = Vec::new();
    for page in pages.lines() {
        let page: Value = serde_json::from_str(page)?;
        entries.extend(page["entries"].as_array().context("entries")?.iter().cloned());
    }
    entries.reverse();
    Ok(entries)
}

/// Returns the verb and outcome of each entry.
fn summary(entries: &[Value]) -> Vec<String> {
    let line = |entry: &Value| ["verb", "outcome"].map(|key| entry[key].as_str().unwrap_or("?")).join(" ");
    entries.iter().map(line).collect()
}
