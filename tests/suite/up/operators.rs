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
    let (code, pages) = run_waggle(&[&["admin", "--node", socket, "audit", "--all", "--json"]]).await?;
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
