//! Where an installation's data is kept and how it is saved, moved and expired, tested with real processes.

mod backups;
mod cassandra;
mod copies;
mod documents;
mod drafts;
mod erasure;
mod file_search;
mod file_texts;
mod images;
mod imported_files;
mod installation;
mod released_restores;
mod restores;
mod retention;
mod rollbacks;
mod s3;
mod scans;
mod shared_content;

use crate::prelude::*;

/// A statement timeout that a loaded machine does not reach.
const PATIENT: &str = "cassandra.timeout_ms=20000";

/// Returns the options for a node on this directory, with these settings and without a rate limit.
fn options(data: &Arc<ScratchDir>, settings: &[&str]) -> ServeOptions {
    ServeOptions::default().on(data.clone()).set(settings).set(&["actors.api_rate_factor=0"])
}

/// Starts a node with these settings, and prepares its demo workspace.
async fn start(data: &Arc<ScratchDir>, settings: &[&str]) -> Result<(Node, installation::Installation)> {
    let node = Node::serve(options(data, settings)).await?;
    let installation = installation::Installation::new(&node).await?;
    Ok((node, installation))
}

fn scratch() -> Result<Arc<ScratchDir>> {
    Ok(Arc::new(ScratchDir::new()?))
}

async fn restore(file: &Path, data: &Path, more: &[&str]) -> Result<String> {
    waggle_ok(&[&["admin", "restore", &arg(file), "--data", &arg(data)], more].concat(), &[]).await
}

/// Returns whether a copy succeeded, or must be repeated because the database still counts a closed connection.
fn is_copied<T>(result: Result<T>) -> Result<bool> {
    match result {
        Err(error) if error.to_string().contains("is in use by") => Ok(false),
        copied => copied.map(|_| true),
    }
}
