//! Web API calls through a load balancer while nodes freeze and die. Every call succeeds and takes effect once.

use crate::prelude::*;
use crate::released::repository_path;
use futures::future::join;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tokio::process::{Child, Command};

const NODES: usize = 3;
/// The number of concurrent callers. Each has one call in flight at a time.
const CALLERS: usize = 12;
/// The number of successful calls before each fault and after the last.
const CALLS_BETWEEN_FAULTS: usize = 150;

/// A fault injected into a node.
#[derive(Clone, Copy)]
enum ProcessFault {
    Freeze,
    Kill,
}

/// The callers' shared progress, and the flag that stops them.
#[derive(Default)]
struct CallProgress {
    answered: AtomicUsize,
    enough: AtomicBool,
}

impl CallProgress {
    async fn wait_for_more(&self, what: &str) -> Result<()> {
        let until = self.answered.load(Relaxed) + CALLS_BETWEEN_FAULTS;
        let has_reached = async || Ok(self.answered.load(Relaxed) >= until);
        eventually(&format!("{CALLS_BETWEEN_FAULTS} calls to be answered {what}"), has_reached).await
    }
}

/// Posts until it is stopped, and requires every call to succeed. Returns the posted texts.
async fn post(
    base: &str,
    token: &str,
    channel: &str,
    name: usize,
    progress: &CallProgress,
) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    while !progress.enough.load(Relaxed) {
        let text = format!("{name}/{}", texts.len());
        let args = json!({ "channel": channel, "text": text });
        http::ok(base, "chat.postMessage", token, args).await.with_context(|| text.clone())?;
        progress.answered.fetch_add(1, Relaxed);
        texts.push(text);
    }
    Ok(texts)
}

/// Runs the callers through `base` while injecting one fault into each of the first nodes.
async fn post_through_faults(node: &Node, base: &str, faults: &[ProcessFault]) -> Result<()> {
    let (ann, channel) = node.person_in("ann", "tea").await?;
    let progress = CallProgress::default();
    let nodes = node.processes();
    let callers = (0..CALLERS).map(|name| post(base, &ann.token, &channel, name, &progress));
    let strike = async {
        for (fault, Process { name, pid, .. }) in faults.iter().zip(&nodes) {
            progress.wait_for_more(&format!("before the fault at {name}")).await?;
            match fault {
                ProcessFault::Kill => send_signal(*pid, libc::SIGKILL)?,
                ProcessFault::Freeze => {
                    send_signal(*pid, libc::SIGSTOP)?;
                    progress.wait_for_more(&format!("while {name} is frozen")).await?;
                    send_signal(*pid, libc::SIGCONT)?;
                    node.until_healthy().await?;
                }
            }
        }
        progress.wait_for_more("after the last fault").await
    };
    let strike = async {
        let struck = strike.await;
        progress.enough.store(true, Relaxed);
        struck
    };
    let (posted, struck) = Box::pin(join(try_join_all(callers), strike)).await;
    let mut posted = posted?.concat();
    struck?;
    let mut stored = http::posts(base, &ann.token, &channel).await?;
    posted.sort();
    stored.sort();
    ensure!(stored == posted, "the history must have each posted text exactly once, and no others");
    Ok(())
}

#[tokio::test]
async fn built_in_balancer_retries_on_another_node_after_a_freeze_or_kill() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    post_through_faults(&node, &node.base_url, &[ProcessFault::Freeze, ProcessFault::Kill]).await
}

/// Returns a shipped load balancer config, with the addresses of these nodes and the listening port.
fn configured(file: &str, urls: &[String], listen_port: u16) -> Result<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cells/config").join(file);
    let mut text = std::fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    // Envoy has an address and its port in separate fields.
    let spelled = |address: &str| match file.starts_with("envoy") {
        true => address.replace(':', ", port_value: "),
        false => address.to_owned(),
    };
    text = text.replace(&spelled("127.0.0.1:8065"), &spelled(&format!("127.0.0.1:{listen_port}")));
    for (at, url) in urls.iter().enumerate().take(NODES) {
        let shipped = spelled(&format!("127.0.0.1:{}", 8066 + at));
        ensure!(text.contains(&shipped), "{file} names {NODES} nodes");
        text = text.replace(&shipped, &spelled(http::address(url)));
    }
    Ok(text)
}

/// A load balancer, which runs until it is dropped.
pub(super) struct Balancer {
    _process: Child,
    pub(super) url: String,
    pub(super) folder: ScratchDir,
}

/// Starts `envoy`, `haproxy` or `nginx` with its shipped config, in front of the nodes with these URLs.
/// Returns once a readiness probe succeeds through it.
pub(super) async fn start_shipped(program: &str, urls: &[String]) -> Result<Balancer> {
    let folder = ScratchDir::new()?;
    let port = stable_port()?;
    let mut command = Command::new(program);
    if program == "envoy" {
        let text = configured("envoy.yaml", &[], port)?.replace("/etc/envoy/", &folder.file(""));
        folder.write("envoy-cells.yaml", &configured("envoy-cells.yaml", urls, port)?)?;
        command = Command::new(repository_path("tests/servers/envoy"));
        command.args(["run", &folder.write("envoy.yaml", &text)?]);
    } else if program == "haproxy" {
        command.args(["-db", "-f", &folder.write("haproxy.cfg", &configured("haproxy.cfg", urls, port)?)?]);
    } else {
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let temporary = temporary.map(|kind| format!("{kind}_temp_path {};", folder.file(kind))).concat();
        let text = configured("nginx.conf", urls, port)?;
        let text = text.replacen("http {", &format!("http {{ access_log off; {temporary}"), 1);
        let file = folder.write("nginx.conf", &text)?;
        let globals =
            format!("daemon off; master_process off; pid {}; error_log stderr;", folder.file("pid"));
        command.args(["-p", &folder.file(""), "-c", &file, "-e", "stderr", "-g", &globals]);
    }
    let process = command.stdin(Stdio::null()).kill_on_drop(true).spawn();
    let process = process.with_context(|| format!("starting {program}: tests/run installs it"))?;
    let url = format!("http://127.0.0.1:{port}/");
    let is_ready =
        async || Ok(http::get(&format!("{url}readyz")).await.is_ok_and(|reply| reply.status == 200));
    eventually(&format!("{program} to forward a request"), is_ready).await?;
    Ok(Balancer { _process: process, url, folder })
}

async fn loses_no_call_with_a_node(program: &str) -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let balancer = start_shipped(program, &node.member_urls()).await?;
    post_through_faults(&node, &balancer.url, &[ProcessFault::Kill]).await
}

#[tokio::test]
async fn haproxy_as_it_ships_loses_no_call_with_a_node() -> Result<()> {
    Box::pin(loses_no_call_with_a_node("haproxy")).await
}

#[tokio::test]
async fn nginx_as_it_ships_loses_no_call_with_a_node() -> Result<()> {
    Box::pin(loses_no_call_with_a_node("nginx")).await
}

#[tokio::test]
async fn envoy_as_it_ships_carries_sockets_and_loses_no_call_with_a_node() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let balancer = start_shipped("envoy", &node.member_urls()).await?;
    drop(client_at(&balancer.url, &node.person("bob").await?.token).await?);
    Box::pin(post_through_faults(&node, &balancer.url, &[ProcessFault::Kill])).await
}

#[tokio::test]
async fn built_in_balancer_gives_sockets_to_the_least_loaded_node() -> Result<()> {
    const SOCKETS: u64 = 24;
    let node = Node::up(2, &[]).await?;
    let ann = node.person("ann").await?;
    let mut sockets = Vec::new();
    for _ in 0..SOCKETS {
        sockets.push(node.client(&ann).await?);
        // With plain round-robin over two nodes, one would get all sockets and the other all calls.
        node.ok("auth.test", &ann.token, json!({})).await?;
    }
    let status = node.cluster_json(&["status"]).await?;
    let sessions = elements(&status["nodes"]).filter_map(|node| node["sessions"].as_u64());
    // A call's connection also counts, until the load balancer has seen it close.
    ensure!(sessions.max().is_some_and(|most| most.abs_diff(SOCKETS / 2) <= 2), "{status}");
    Ok(())
}
