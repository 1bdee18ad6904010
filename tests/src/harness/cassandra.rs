//! Real Cassandra nodes on loopback, started by `tests/servers/cassandra/cassandra.sh`.

use super::ScratchDir;
use anyhow::{Context, Result, ensure};
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/servers/cassandra/cassandra.sh");

/// A Cassandra cluster. Its nodes end and its data is deleted when it is dropped, or when the test process ends.
pub struct Cassandra {
    /// The addresses of the nodes, separated by commas.
    pub contact: String,
    env: Vec<(String, String)>,
    /// The script, which runs until its standard input closes.
    script: Child,
    _data: ScratchDir,
}

impl Cassandra {
    /// Starts a cluster and blocks until it is up. `env` holds further variables of the script.
    pub fn start(nodes: usize, env: &[(&str, &str)]) -> Result<Self> {
        let data = ScratchDir::new()?;
        let nodes = nodes.to_string();
        let folder = data.path().display().to_string();
        let own = [("CASSANDRA_NODES", &*nodes), ("CASSANDRA_DATA", &*folder), ("CASSANDRA_PORT", "auto")];
        let env: Vec<_> =
            own.iter().chain(env).map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let mut script = Command::new(SCRIPT)
            .args(["run", "sh", "-c", "echo \"$CASSANDRA_CONTACT\" && exec cat"])
            .envs(env.iter().cloned())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("starting cassandra.sh")?;
        let mut contact = String::new();
        BufReader::new(script.stdout.take().context("its stdout is piped")?).read_line(&mut contact)?;
        let cassandra = Self { contact: contact.trim().to_owned(), env, script, _data: data };
        ensure!(!cassandra.contact.is_empty(), "Cassandra did not start; it needs Java 17 and Maven");
        Ok(cassandra)
    }

    /// Runs a command of the script on this cluster, such as `kill 2`, `pause 2`, `resume 2`, `start` or `wait`.
    pub async fn control(&self, words: &[&str]) -> Result<()> {
        let mut command = tokio::process::Command::new(SCRIPT);
        let status = command.args(words).envs(self.env.iter().cloned()).stdin(Stdio::null()).status().await?;
        ensure!(status.success(), "cassandra.sh {words:?} exited with {status}");
        Ok(())
    }
}

impl Drop for Cassandra {
    fn drop(&mut self) {
        // Waiting closes the script's standard input.
        let _ = self.script.wait();
    }
}

/// Returns the address of the node that the tests of this process share: `CASSANDRA_CONTACT`, or one that is started
/// on first use.
#[allow(clippy::disallowed_methods, reason = "the test runner may supply the server")]
pub fn shared_contact() -> String {
    static SHARED: OnceLock<Cassandra> = OnceLock::new();
    std::env::var("CASSANDRA_CONTACT").unwrap_or_else(|_| {
        SHARED
            .get_or_init(|| Cassandra::start(1, &[("CASSANDRA_HEAP", "1G")]).expect("Cassandra"))
            .contact
            .clone()
    })
}

/// Returns the URL of a keyspace that does not exist yet.
pub fn new_url(contact: &str) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    format!("cassandra://{contact}/test_{}_{}", std::process::id(), NEXT.fetch_add(1, Relaxed))
}

/// Returns the URL of a keyspace that all tests of this run share, because creating one takes seconds. nextest gives
/// each test a process of its own.
#[allow(clippy::disallowed_methods, reason = "the test runner names the run")]
pub fn shared_url() -> String {
    let run = std::env::var("NEXTEST_RUN_ID").unwrap_or_else(|_| std::process::id().to_string());
    format!("cassandra://{}/run_{}", shared_contact(), run.replace('-', ""))
}
