//! Web API calls through a load balancer while nodes freeze and die. Every call succeeds and takes effect once.

use super::{processes, wait_until_healthy};
use crate::native::fixture;
use crate::native::fixture::NodeFixture;
use crate::released::repository_path;
use anyhow::{Context, Result, ensure};
use futures::future::{join, try_join_all};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tests::client::ClientOptions;
use tests::harness::{LaunchMode, ScratchDir, ServeOptions, http, port, send_signal, step};
use tokio::process::{Child, Command};

const NODES: usize = 3;
/// The number of concurrent callers. Each has one call in flight at a time.
const CALLERS: usize = 12;
/// The number of successful calls before each fault and after the last.
const CALLS_BETWEEN_FAULTS: usize = 150;
const SIGKILL: i32 = 9;
const SIGSTOP: i32 = 19;
const SIGCONT: i32 = 18;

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
        let reached = async {
            while self.answered.load(Relaxed) < until {
                tokio::task::yield_now().await;
            }
        };
        step(&format!("{CALLS_BETWEEN_FAULTS} calls to be answered {what}"), reached).await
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
        let answer = http::api(&format!("{base}api/"), "chat.postMessage", token, &args).await?;
        ensure!(answer["ok"] == true, "{text}: {answer}");
        progress.answered.fetch_add(1, Relaxed);
        texts.push(text);
    }
    Ok(texts)
}

/// Counts the occurrences of each text in a channel's history.
async fn count_texts(base: &str, token: &str, channel: &str) -> Result<BTreeMap<String, usize>> {
    let (mut texts, mut cursor) = (BTreeMap::new(), String::new());
    loop {
        let args = json!({ "channel": channel, "limit": 999, "cursor": cursor });
        let page = http::api(&format!("{base}api/"), "conversations.history", token, &args).await?;
        for message in page["messages"].as_array().with_context(|| format!("messages in {page}"))? {
            if message["subtype"].is_null() {
                *texts.entry(message["text"].as_str().unwrap_or_default().to_owned()).or_default() += 1;
            }
        }
        cursor = page["response_metadata"]["next_cursor"].as_str().unwrap_or_default().to_owned();
        if cursor.is_empty() {
            return Ok(texts);
        }
    }
}

/// Runs the callers through `base` while injecting one fault into each of the first nodes.
async fn post_through_faults(fixture: &NodeFixture, base: &str, faults: &[ProcessFault]) -> Result<()> {
    let ann = fixture.person("ann").await?;
    let channel = fixture.channel("tea", &[&ann]).await?;
    let (progress, nodes) = (CallProgress::default(), processes(&fixture.node)?);
    let callers = (0..CALLERS).map(|name| post(base, &ann.token, &channel, name, &progress));
    let strike = async {
        for (fault, (name, pid, _)) in faults.iter().zip(&nodes) {
            progress.wait_for_more(&format!("before the fault at {name}")).await?;
            match fault {
                ProcessFault::Kill => send_signal(*pid, SIGKILL)?,
                ProcessFault::Freeze => {
                    send_signal(*pid, SIGSTOP)?;
                    progress.wait_for_more(&format!("while {name} is frozen")).await?;
                    send_signal(*pid, SIGCONT)?;
                    wait_until_healthy(&fixture.node).await?;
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
    let posted: BTreeMap<String, usize> = posted?.into_iter().flatten().map(|text| (text, 1)).collect();
    struck?;
    ensure!(
        count_texts(base, &ann.token, &channel).await? == posted,
        "the history must have each posted text exactly once, and no others"
    );
    Ok(())
}

#[tokio::test]
async fn built_in_balancer_retries_on_another_node_after_a_freeze_or_kill() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(NODES), ..fixture::serve_options(&[]) })
            .await?;
    wait_until_healthy(&fixture.node).await?;
    post_through_faults(&fixture, &fixture.node.base_url.clone(), &[ProcessFault::Freeze, ProcessFault::Kill])
        .await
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
        let address = url.trim_start_matches("http://").trim_end_matches('/');
        let shipped = spelled(&format!("127.0.0.1:{}", 8066 + at));
        ensure!(text.contains(&shipped), "{file} names {NODES} nodes");
        text = text.replace(&shipped, &spelled(address));
    }
    Ok(text)
}

/// Starts a load balancer, which runs until its handle is dropped. Returns once a readiness probe succeeds through it.
async fn balancer(program: &str, args: &[String], listen_port: u16) -> Result<(Child, String)> {
    let child = Command::new(program).args(args).stdin(Stdio::null()).kill_on_drop(true).spawn();
    let child = child.with_context(|| format!("starting {program}: tests/run installs it"))?;
    let base = format!("http://127.0.0.1:{listen_port}/");
    let url = format!("{base}readyz");
    let ready = async {
        while !Box::pin(http::send("GET", &url, &[], vec![])).await.is_ok_and(|reply| reply.status == 200) {}
    };
    step(&format!("{program} to forward a request"), ready).await?;
    Ok((child, base))
}

/// Starts `envoy`, `haproxy` or `nginx` with its shipped config, in front of the nodes with these URLs.
pub(super) async fn start_shipped(
    program: &str,
    scratch: &ScratchDir,
    urls: &[String],
) -> Result<(Child, String)> {
    let listen_port = port::stable_port()?;
    let path_of = |name: &str| scratch.root().join(name).display().to_string();
    if program == "envoy" {
        let text = configured("envoy.yaml", &[], listen_port)?.replace("/etc/envoy/", &path_of(""));
        std::fs::write(path_of("envoy.yaml"), text)?;
        std::fs::write(path_of("envoy-cells.yaml"), configured("envoy-cells.yaml", urls, listen_port)?)?;
        let script = repository_path("tests/servers/envoy").display().to_string();
        return balancer(&script, &["run".to_owned(), path_of("envoy.yaml")], listen_port).await;
    }
    if program == "haproxy" {
        std::fs::write(path_of("haproxy.cfg"), configured("haproxy.cfg", urls, listen_port)?)?;
        let args = ["-db".to_owned(), "-f".to_owned(), path_of("haproxy.cfg")];
        return balancer(program, &args, listen_port).await;
    }
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|kind| format!("{kind}_temp_path {};", path_of(kind))).concat();
    let text = configured("nginx.conf", urls, listen_port)?;
    let text = text.replacen("http {", &format!("http {{ access_log off; {temporary}"), 1);
    std::fs::write(path_of("nginx.conf"), text)?;
    let globals = format!("daemon off; master_process off; pid {}; error_log stderr;", path_of("pid"));
    let args = ["-p", &path_of(""), "-c", &path_of("nginx.conf"), "-e", "stderr", "-g", &globals];
    balancer(program, &args.map(str::to_owned), listen_port).await
}

async fn loses_no_call_with_a_node(program: &str) -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(NODES), ..fixture::serve_options(&[]) })
            .await?;
    wait_until_healthy(&fixture.node).await?;
    let urls: Vec<String> = processes(&fixture.node)?.into_iter().map(|(_, _, url)| url).collect();
    let scratch = ScratchDir::new()?;
    let (_balancer, base) = start_shipped(program, &scratch, &urls).await?;
    post_through_faults(&fixture, &base, &[ProcessFault::Kill]).await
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
    let serve = ServeOptions { launch: LaunchMode::Up(NODES), ..fixture::serve_options(&[]) };
    let fixture = NodeFixture::open(serve).await?;
    wait_until_healthy(&fixture.node).await?;
    let urls: Vec<String> = processes(&fixture.node)?.into_iter().map(|(_, _, url)| url).collect();
    let scratch = ScratchDir::new()?;
    let (_balancer, base) = start_shipped("envoy", &scratch, &urls).await?;
    let options = ClientOptions::new(http::socket_url(&base, "connect"), fixture.person("bob").await?.token);
    drop(fixture::connected(options).await?);
    Box::pin(post_through_faults(&fixture, &base, &[ProcessFault::Kill])).await
}

#[tokio::test]
async fn built_in_balancer_gives_sockets_to_the_least_loaded_node() -> Result<()> {
    const SOCKETS: u64 = 24;
    let fixture = NodeFixture::open(super::up()).await?;
    let ann = fixture.person("ann").await?;
    let mut sockets = Vec::new();
    for _ in 0..SOCKETS {
        sockets.push(fixture::connected(fixture.options(&ann)).await?);
        // With plain round-robin over two nodes, one would get all sockets and the other all calls.
        fixture.node.ok("auth.test", &ann.token, json!({})).await?;
    }
    let (_, status) = super::cluster(&fixture.node, &["status", "--json"]).await?;
    let nodes = serde_json::from_str::<serde_json::Value>(&status)?["nodes"].take();
    let sessions = nodes.as_array().into_iter().flatten().filter_map(|node| node["sessions"].as_u64());
    // A call's connection also counts, until the load balancer has seen it close.
    ensure!(sessions.max().is_some_and(|most| most.abs_diff(SOCKETS / 2) <= 2), "{status}");
    Ok(())
}
