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

use anyhow::{Result, ensure};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tests::harness::{ScratchDir, ServeOptions, binary, step};
use tokio::process::Command;

/// How often a condition is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the options for a node on this directory, with these settings and without a rate limit.
fn options(data: &Arc<ScratchDir>, settings: &[&str]) -> ServeOptions {
    let settings = settings.iter().chain(&["actors.api_rate_factor=0"]);
    let args = settings.flat_map(|setting| ["--set".to_owned(), (*setting).to_owned()]).collect();
    ServeOptions { data: Some(data.clone()), args, ..ServeOptions::default() }
}

fn scratch() -> Result<Arc<ScratchDir>> {
    Ok(Arc::new(ScratchDir::new()?))
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Runs `waggle` to its end. Returns stdout on success, and otherwise the exit status with stderr.
async fn waggle(args: &[&str], env: &[(String, String)]) -> Result<String> {
    let mut command = Command::new(binary("waggle")?);
    command.args(args).envs(env.iter().cloned()).stdin(Stdio::null()).kill_on_drop(true);
    let output = step("a waggle command", command.output()).await??;
    ensure!(output.status.success(), "{}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Asserts that a command failed with a message that contains all these parts.
#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T>, parts: &[&str]) {
    let message = format!("{:#}", result.expect_err("the command is refused"));
    assert!(parts.iter().all(|part| message.contains(part)), "{parts:?} is not in: {message}");
}

/// Polls until the condition holds.
#[allow(clippy::disallowed_methods)] // tests watch real processes on the real clock
pub(crate) async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let poll = async {
        while !Box::pin(holds()).await? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    step(what, Box::pin(poll)).await?
}
