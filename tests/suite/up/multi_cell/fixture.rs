//! A fixture: `waggle up --cells`, with one workspace and ways to freeze, kill and restart its cells.

use crate::native::fixture;
use crate::native::fixture::NodeFixture;
use crate::serve::{text, waggle};
use crate::up::wait_until_healthy;
use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tests::harness::{
    LaunchMode, Node, ScratchDir, ServeOptions, StartingNode, http, send_signal, step, wait_for_exit,
};

/// Returns the options for this many cells of this many nodes each.
pub(crate) fn serve_options(cells: usize, nodes: usize) -> ServeOptions {
    let mut serve = ServeOptions { launch: LaunchMode::Up(nodes), ..fixture::serve_options(&[]) };
    serve.args.extend(["--cells".to_owned(), cells.to_string()]);
    serve
}

/// A node that serves clients and owns slots.
#[derive(Debug, Clone)]
#[allow(dead_code, reason = "mirrors the ready line")]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) cell: String,
    pub(crate) pid: u32,
    pub(crate) base_url: String,
    pub(crate) operator: String,
    pub(crate) address: String,
}

impl Member {
    fn of(ready: &Value) -> Option<Self> {
        let text = |key: &str| ready[key].as_str().map(str::to_owned);
        Some(Self {
            name: text("node")?,
            cell: text("cell")?,
            pid: u32::try_from(ready["pid"].as_u64()?).ok()?,
            base_url: text("base_url")?,
            operator: text("operator").filter(|path| !path.is_empty())?,
            address: text("address")?,
        })
    }

    /// Returns `ready`, or the reason that `/readyz` gives with status 503.
    pub(crate) async fn readiness(&self) -> Result<String> {
        let reply = http::send("GET", &format!("{}readyz", self.base_url), &[], Vec::new()).await?;
        match reply.status {
            200 => Ok("ready".to_owned()),
            503 => Ok(reply.json()?["reason"].as_str().context("a reason")?.to_owned()),
            status => anyhow::bail!("/readyz of {} returned {status}", self.name),
        }
    }
}

/// The frozen processes. They are continued on drop, because they could not notice the end of their parent.
#[derive(Default)]
pub(crate) struct Frozen(pub(crate) Mutex<BTreeSet<u32>>);

impl Drop for Frozen {
    fn drop(&mut self) {
        for pid in self.0.get_mut().iter() {
            let _ = send_signal(*pid, libc::SIGCONT); // The test has already ended.
        }
    }
}

/// A running cluster.
pub(crate) struct CellsFixture {
    frozen: Frozen,
    /// The workspace. Its node is the load balancer.
    pub(crate) fixture: NodeFixture,
    env: Vec<(String, String)>,
    /// The nodes that this fixture started itself.
    started: BTreeMap<String, Node>,
}

impl CellsFixture {
    /// Starts this many cells of this many nodes each.
    pub(crate) async fn start(cells: usize, nodes: usize) -> Result<Self> {
        Self::open(serve_options(cells, nodes)).await
    }

    /// Starts a cluster and waits until it is balanced and healthy. Two cells are never healthy, because neither
    /// is a majority, so for them it waits only until all nodes are up.
    pub(crate) async fn open(serve: ServeOptions) -> Result<Self> {
        let env = serve.env.clone();
        let cells = Self::around(NodeFixture::open(serve).await?, env);
        cells.until_up().await?;
        cells.json(&["rebalance"]).await?;
        if cells.members().iter().map(|member| &member.cell).collect::<BTreeSet<_>>().len() != 2 {
            Box::pin(wait_until_healthy(&cells.fixture.node)).await?;
        }
        Ok(cells)
    }

    /// Wraps a cluster that `waggle up` has started with these environment variables.
    pub(crate) fn around(fixture: NodeFixture, env: Vec<(String, String)>) -> Self {
        Self { frozen: Frozen::default(), fixture, env, started: BTreeMap::new() }
    }

    /// Returns all nodes except the store, sorted by name.
    pub(crate) fn members(&self) -> Vec<Member> {
        let lines = [&self.fixture.node].into_iter().chain(self.started.values());
        let entries = lines.flat_map(|node| node.ready["nodes"].as_array().into_iter().flatten());
        let latest: BTreeMap<String, Member> =
            entries.filter_map(Member::of).map(|member| (member.name.clone(), member)).collect();
        latest.into_values().collect()
    }
    /// Returns the nodes of one cell.
    pub(crate) fn members_of(&self, cell: &str) -> Vec<Member> {
        self.members().into_iter().filter(|member| member.cell == cell).collect()
    }

    /// Runs `waggle cluster` through the load balancer. Returns the exit code, and stdout followed by stderr.
    pub(crate) async fn run(&self, words: &[&str]) -> Result<(Option<i32>, String)> {
        let words = [&["cluster", "--node", &self.fixture.node.operator], words].concat();
        let output = waggle(&words, &[]).await?;
        Ok((output.status.code(), text(&output.stdout) + &text(&output.stderr)))
    }
    /// Runs `waggle cluster --json`, which must succeed, and returns its response.
    pub(crate) async fn json(&self, words: &[&str]) -> Result<Value> {
        let (code, printed) = self.run(&[words, &["--json"]].concat()).await?;
        ensure!(code == Some(0), "waggle cluster {words:?} exited with {code:?}: {printed}");
        Ok(serde_json::from_str(printed.lines().next().context("a line of JSON")?)?)
    }
    /// Returns the home cell of a channel.
    pub(crate) async fn home_of(&self, channel: &str) -> Result<String> {
        let answer = self.json(&["placement", channel]).await?;
        Ok(answer["placement"]["home"].as_str().context("a home")?.to_owned())
    }

    /// Waits until `status` satisfies the condition as many times in a row as there are nodes. The load balancer
    /// asks them in turn.
    pub(crate) async fn until_status(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
        let mut last = Value::Null;
        let waiting = async {
            let mut in_a_row = 0;
            while in_a_row < self.members().len() {
                last = self.json(&["status"]).await?;
                in_a_row = if holds(&last) { in_a_row + 1 } else { 0 };
            }
            anyhow::Ok(())
        };
        Box::pin(step(what, waiting)).await.with_context(|| format!("the last status: {last}"))?
    }
    /// Waits until all nodes see each other.
    pub(crate) async fn until_up(&self) -> Result<()> {
        let names: Vec<String> = self.members().into_iter().map(|member| member.name).collect();
        let is_up = |status: &Value, name: &str| {
            let nodes = status["nodes"].as_array().into_iter().flatten();
            nodes
                .into_iter()
                .any(|node| node["node"] == name && node["state"] == "up" && node["is_member"] == true)
        };
        self.until_status("all nodes to be up", |status| names.iter().all(|name| is_up(status, name))).await
    }
    /// Waits until a cell's nodes own no slots, and those that respond have no sessions.
    pub(crate) async fn until_empty(&self, cell: &str) -> Result<()> {
        let is_empty = |status: &Value| total(status, cell, "slots") + total(status, cell, "sessions") == 0;
        self.until_status(&format!("{cell} to have no slots and sessions"), is_empty).await
    }

    /// Sends a signal to every process of a cell.
    pub(crate) fn signal(&self, cell: &str, signal: i32) -> Result<()> {
        for Member { pid, .. } in self.members_of(cell) {
            let mut frozen = self.frozen.0.lock();
            _ = if signal == libc::SIGSTOP { frozen.insert(pid) } else { frozen.remove(&pid) };
            send_signal(pid, signal)?;
        }
        Ok(())
    }
    /// Kills every process of a cell at once, and waits until they have exited.
    pub(crate) async fn kill(&mut self, cell: &str) -> Result<()> {
        self.signal(cell, libc::SIGKILL)?;
        for member in self.members_of(cell) {
            match self.started.remove(&member.name) {
                Some(node) => drop(node.kill().await?),
                None => wait_for_exit(&[member.pid]).await?,
            }
        }
        Ok(())
    }
    /// Stops a node with SIGTERM, and waits until it has exited.
    pub(crate) async fn stop_node(&mut self, name: &str) -> Result<()> {
        if let Some(node) = self.started.remove(name) {
            let code = node.stop().await?;
            ensure!(code == 0, "{name} was stopped and exited with {code}");
            return Ok(());
        }
        let pid = self.fixture.node.pid_of(name)?;
        send_signal(pid, libc::SIGTERM)?;
        wait_for_exit(&[pid]).await
    }
    /// Starts the nodes of a cell again.
    pub(crate) async fn restart(&mut self, cell: &str) -> Result<()> {
        let names: Vec<String> = self.members_of(cell).into_iter().map(|member| member.name).collect();
        self.start_nodes(&names).await
    }
    /// Starts nodes from their configuration files, and waits for their ready lines.
    pub(crate) async fn start_nodes(&mut self, names: &[String]) -> Result<()> {
        let spawn = |name: &String| {
            let launch = LaunchMode::Again(format!("{name}/waggle.toml"));
            let (data, env) = (Some(self.fixture.node.data.clone()), self.env.clone());
            StartingNode::spawn(ServeOptions { launch, data, env, ..ServeOptions::default() })
        };
        let starting: Vec<StartingNode> = names.iter().map(spawn).collect::<Result<_>>()?;
        let ready = try_join_all(starting.into_iter().map(StartingNode::ready)).await?;
        self.started.extend(names.iter().cloned().zip(ready));
        Ok(())
    }

    /// Stops all processes, the store last, and returns the data directory.
    pub(crate) async fn stop(mut self) -> Result<Arc<ScratchDir>> {
        let (store, data) = (self.started.remove("store"), self.fixture.node.data.clone());
        let mut codes = try_join_all(self.started.into_values().map(Node::stop)).await?;
        codes.push(self.fixture.node.stop().await?);
        codes.extend(try_join_all(store.map(Node::stop)).await?);
        ensure!(codes.iter().all(|code| *code == 0), "the cluster did not end cleanly: {codes:?}");
        Ok(data)
    }
}

/// Adds up a field of `status` over the nodes of a cell.
pub(crate) fn total(status: &Value, cell: &str, field: &str) -> u64 {
    let nodes = status["nodes"].as_array().into_iter().flatten();
    nodes.filter(|node| node["cell"] == cell).filter_map(|node| node[field].as_u64()).sum()
}
