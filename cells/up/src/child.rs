//! One child process of a local cluster, from start to exit.

use super::plan::NodeSpec;
use cells_telemetry::Telemetry;
use cells_telemetry::ready::NodeReady;
use cluster::host::Host;
use serde::Deserialize;
use std::os::unix::process::ExitStatusExt;
use std::{io, path::PathBuf, process::ExitStatus, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader},
    process::{ChildStdin, Command},
};

/// Maximum time for a node to become ready. The first node waits for the owners of the workspace that it creates.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// The number of SIGKILL, which is the same on every Unix.
const SIGKILL: i32 = 9;
/// Maximum length of a line read from a node, in bytes.
const LINE_BYTES_MAX: u64 = 64 * 1024;
/// Environment variables that are not passed to the children, because `waggle up` chooses these settings.
const OVERRIDDEN_VARIABLES: [&str; 12] = [
    "WAGGLE_NODE__DATA",
    "WAGGLE_NODE__NAME",
    "WAGGLE_NODE__ROLES",
    "WAGGLE_NODE__BOOTSTRAP",
    "WAGGLE_CLUSTER__CREDENTIALS",
    "WAGGLE_CLUSTER__LISTEN",
    "WAGGLE_CLUSTER__ADVERTISE",
    "WAGGLE_CLUSTER__ADVERTISE_REMOTE",
    "WAGGLE_CLUSTER__SEEDS",
    "WAGGLE_CLUSTER__MEMBERS",
    "WAGGLE_CLUSTER__STORE",
    "WAGGLE_GATEWAY__LISTEN",
];

/// The reason a node's process failed to start. The process is not running.
#[derive(Debug, thiserror::Error)]
pub enum ChildError {
    /// Spawning the process failed.
    #[error("cannot start {0}: {1}")]
    Spawn(String, io::Error),
    /// The process exited, timed out, or printed an invalid ready line.
    #[error("{0} did not become ready: {1}; see its log above")]
    Unready(String, String),
}

/// The part of a ready line that the parent needs.
#[derive(Deserialize)]
struct ReadyLine {
    nodes: Vec<NodeReady>,
}

/// A node running as a child process. Dropping it kills the process.
pub(super) struct NodeProcess {
    /// The node's entry in its ready line.
    pub(super) ready: NodeReady,
    process: tokio::process::Child,
    /// The node drains when this pipe closes, either explicitly or because this process exits.
    stdin: Option<ChildStdin>,
    file: PathBuf,
    ended: Option<ExitStatus>,
}

impl NodeProcess {
    /// Starts the process and waits until it is ready.
    pub(super) async fn start(
        host: &Host,
        spec: NodeSpec,
        log_format: &str,
        telemetry: &Telemetry,
    ) -> Result<Self, ChildError> {
        let failed = |error| ChildError::Spawn(spec.name.clone(), error);
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        command.args(["serve", "--stop-with-stdin", "--log-format", log_format, "--config"]).arg(&spec.file);
        for set in &spec.sets {
            command.arg("--set").arg(set);
        }
        for name in OVERRIDDEN_VARIABLES {
            command.env_remove(name);
        }
        // Use a separate process group, so Ctrl-C reaches only this process, which stops the nodes before the store.
        command.process_group(0).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());

        let mut process = command.spawn().map_err(failed)?;
        let stdin = process.stdin.take();
        if let Some(stderr) = process.stderr.take() {
            host.spawn("log of a node", forward_log(spec.name.clone(), stderr, telemetry.clone()));
        }

        let unready = |why: String| ChildError::Unready(spec.name.clone(), why);
        let mut stdout = BufReader::new(process.stdout.take().expect("stdout is piped"));
        let mut line = Vec::new();
        let mut limited = (&mut stdout).take(LINE_BYTES_MAX);
        match host.timeout(READY_TIMEOUT, limited.read_until(b'\n', &mut line)).await {
            Err(_) => return Err(unready(format!("it printed no ready line within {READY_TIMEOUT:?}"))),
            Ok(Err(error)) => return Err(unready(error.to_string())),
            Ok(Ok(_)) => {}
        }

        let ready: ReadyLine = match serde_json::from_slice(&line) {
            Ok(ready) => ready,
            Err(_) if line.is_empty() => return Err(unready("it exited".into())),
            Err(error) => return Err(unready(error.to_string())),
        };
        let ready =
            ready.nodes.into_iter().next().ok_or_else(|| unready("its ready line lists no node".into()))?;

        // The node would block if it filled a pipe that nobody reads.
        host.spawn("stdout of a node", async move {
            drop(tokio::io::copy(&mut stdout, &mut tokio::io::sink()).await);
        });
        Ok(Self { ready, process, stdin, file: spec.file, ended: None })
    }

    /// Waits for the process to exit unexpectedly, and logs the exit.
    pub(super) async fn report_exit(&mut self) {
        if self.ended.is_some() {
            return;
        }
        match self.process.wait().await {
            Ok(status) => self.record_exit(status),
            Err(error) => tracing::error!(node = self.ready.node, %error, "cannot wait for the node process"),
        }
    }

    fn record_exit(&mut self, status: ExitStatus) {
        self.ended = Some(status);
        let again = format!("waggle serve --config {}", self.file.display());
        let node = &self.ready.node;
        tracing::error!(
            node, pid = self.ready.pid, %status, again,
            "node process exited; the other nodes keep running"
        );
    }

    /// Asks the node to drain, and kills it after `limit`. Returns true if it exited cleanly, had already exited, or
    /// was killed by another process.
    pub(super) async fn stop(&mut self, host: &Host, limit: Duration) -> bool {
        // The request to stop can arrive before the notice of an exit.
        if self.ended.is_none()
            && let Ok(Some(status)) = self.process.try_wait()
        {
            self.record_exit(status);
        }
        if self.ended.is_some() {
            return true;
        }
        drop(self.stdin.take());
        match host.timeout(limit, self.process.wait()).await {
            // A killed process takes a while to exit, so the signal may be older than the request.
            Ok(Ok(status)) if status.signal() == Some(SIGKILL) => {
                self.record_exit(status);
                true
            }
            Ok(Ok(status)) => status.success(),
            _ => {
                let _ = self.process.kill().await; // fails only if the process is already exiting
                false
            }
        }
    }
}

/// Forwards a node's log records, tagged with its name.
async fn forward_log(name: String, log: impl AsyncRead + Unpin, telemetry: Telemetry) {
    let mut log = BufReader::new(log);
    let mut line = Vec::new();
    loop {
        line.clear();
        match (&mut log).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        telemetry.forward_record(&match line.strip_prefix(b"{") {
            Some(rest) => [format!("{{\"process\":\"{name}\",").as_bytes(), rest].concat(),
            None => [format!("{name} | ").as_bytes(), &line].concat(),
        });
    }
}
