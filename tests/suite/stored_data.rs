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
mod s3;
mod scans;
mod shared_content;

use crate::prelude::*;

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

/// Asserts that a command failed with a message that contains all these parts.
#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T>, parts: &[&str]) {
    let message = format!("{:#}", result.expect_err("the command is refused"));
    assert!(parts.iter().all(|part| message.contains(part)), "{parts:?} is not in: {message}");
}
