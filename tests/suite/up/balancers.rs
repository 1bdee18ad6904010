//! Calls through whatever stands before the nodes, while those freeze and die: each is answered, and done once.

use super::{processes, well};
use crate::native::stage::{self, Stage};
use anyhow::{Context, Result, ensure};
use futures::future::{join, try_join_all};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tests::harness::{Program, Scratch, Serve, http, port, send, step};
use tokio::process::{Child, Command};

const NODES: usize = 3;
/// Callers, each with one call after the other.
const CALLERS: usize = 12;
/// Calls that are answered before a blow, and after the last one.
const BETWEEN: usize = 150;
const SIGKILL: i32 = 9;
const SIGSTOP: i32 = 19;
const SIGCONT: i32 = 18;

/// What happens to a node.
#[derive(Clone, Copy)]
enum Blow {
    Freeze,
    Kill,
}

/// What was said of the calls.
#[derive(Default)]
struct Said {
    answered: AtomicUsize,
    enough: AtomicBool,
}

impl Said {
    async fn more(&self, what: &str) -> Result<()> {
        let until = self.answered.load(Relaxed) + BETWEEN;
        let reached = async {
            while self.answered.load(Relaxed) < until {
                tokio::task::yield_now().await;
            }
        };
        step(&format!("{BETWEEN} calls to be answered {what}"), reached).await
    }
}

/// Posts until it is enough; the texts, each of which has to be answered with success.
async fn post(base: &str, token: &str, channel: &str, name: usize, said: &Said) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    while !said.enough.load(Relaxed) {
        let text = format!("{name}/{}", texts.len());
        let args = json!({ "channel": channel, "text": text });
        let answer = http::api(&format!("{base}api/"), "chat.postMessage", token, &args).await?;
        ensure!(answer["ok"] == true, "{text}: {answer}");
        said.answered.fetch_add(1, Relaxed);
        texts.push(text);
    }
    Ok(texts)
}

/// Every text of a channel, and how often it stands there.
async fn kept(base: &str, token: &str, channel: &str) -> Result<BTreeMap<String, usize>> {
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

/// Everybody posts through `base` while the first nodes are struck, one each.
async fn through(stage: &Stage, base: &str, blows: &[Blow]) -> Result<()> {
    let ann = stage.person("ann").await?;
    let channel = stage.channel("tea", &[&ann]).await?;
    let (said, nodes) = (Said::default(), processes(&stage.node)?);
    let callers = (0..CALLERS).map(|name| post(base, &ann.token, &channel, name, &said));
    let strike = async {
        for (blow, (name, pid, _)) in blows.iter().zip(&nodes) {
            said.more(&format!("before {name} is struck")).await?;
            match blow {
                Blow::Kill => send(*pid, SIGKILL)?,
                Blow::Freeze => {
                    send(*pid, SIGSTOP)?;
                    said.more(&format!("while {name} is frozen")).await?;
                    send(*pid, SIGCONT)?;
                    well(&stage.node).await?;
                }
            }
        }
        said.more("after it").await
    };
    let strike = async {
        let struck = strike.await;
        said.enough.store(true, Relaxed);
        struck
    };
    let (posted, struck) = Box::pin(join(try_join_all(callers), strike)).await;
    let posted: BTreeMap<String, usize> = posted?.into_iter().flatten().map(|text| (text, 1)).collect();
    struck?;
    ensure!(kept(base, &ann.token, &channel).await? == posted, "each text stands there once, and no other");
    Ok(())
}

#[tokio::test]
async fn the_front_of_a_cluster_asks_another_node_where_one_freezes_or_dies() -> Result<()> {
    let stage = Stage::open(Serve { program: Program::Up(NODES), ..stage::plain(&[]) }).await?;
    well(&stage.node).await?;
    through(&stage, &stage.node.base_url.clone(), &[Blow::Freeze, Blow::Kill]).await
}

/// The configuration that ships, with the addresses of these nodes and of this door.
fn configured(file: &str, nodes: &[(String, u32, String)], door: u16) -> Result<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cells/config").join(file);
    let mut text = std::fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    text = text.replace("127.0.0.1:8065", &format!("127.0.0.1:{door}"));
    for (at, (_, _, url)) in nodes.iter().enumerate().take(NODES) {
        let address = url.trim_start_matches("http://").trim_end_matches('/');
        let shipped = format!("127.0.0.1:{}", 8066 + at);
        ensure!(text.contains(&shipped), "{file} names {NODES} nodes");
        text = text.replace(&shipped, address);
    }
    Ok(text)
}

/// Runs a balancer until it is dropped; answers when a node says that it is ready through it.
async fn balancer(program: &str, args: &[String], door: u16) -> Result<(Child, String)> {
    let child = Command::new(program).args(args).stdin(Stdio::null()).kill_on_drop(true).spawn();
    let child = child.with_context(|| format!("starting {program}: tests/run installs it"))?;
    let base = format!("http://127.0.0.1:{door}/");
    let url = format!("{base}readyz");
    let ready = async {
        while !Box::pin(http::send("GET", &url, &[], vec![])).await.is_ok_and(|reply| reply.status == 200) {}
    };
    step(&format!("{program} to pass a call on"), ready).await?;
    Ok((child, base))
}

#[tokio::test]
async fn haproxy_as_it_ships_loses_no_call_with_a_node() -> Result<()> {
    let stage = Stage::open(Serve { program: Program::Up(NODES), ..stage::plain(&[]) }).await?;
    well(&stage.node).await?;
    let (scratch, door) = (Scratch::new()?, port::lasting()?);
    let file = scratch.root().join("haproxy.cfg");
    std::fs::write(&file, configured("haproxy.cfg", &processes(&stage.node)?, door)?)?;
    let args = ["-db".to_owned(), "-f".to_owned(), file.display().to_string()];
    let (_haproxy, base) = balancer("haproxy", &args, door).await?;
    through(&stage, &base, &[Blow::Kill]).await
}

#[tokio::test]
async fn nginx_as_it_ships_loses_no_call_with_a_node() -> Result<()> {
    let stage = Stage::open(Serve { program: Program::Up(NODES), ..stage::plain(&[]) }).await?;
    well(&stage.node).await?;
    let (scratch, door) = (Scratch::new()?, port::lasting()?);
    let place = |name: &str| scratch.root().join(name).display().to_string();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|kind| format!("{kind}_temp_path {};", place(kind))).concat();
    let text = configured("nginx.conf", &processes(&stage.node)?, door)?;
    let text = text.replacen("http {", &format!("http {{ access_log off; {temporary}"), 1);
    std::fs::write(place("nginx.conf"), text)?;
    let globals = format!("daemon off; master_process off; pid {}; error_log stderr;", place("pid"));
    let args = ["-p", &place(""), "-c", &place("nginx.conf"), "-e", "stderr", "-g", &globals];
    let (_nginx, base) = balancer("nginx", &args.map(str::to_owned), door).await?;
    through(&stage, &base, &[Blow::Kill]).await
}

#[tokio::test]
async fn the_front_gives_a_socket_to_the_node_with_fewest_whatever_it_is_asked_in_between() -> Result<()> {
    const SOCKETS: u64 = 24;
    let stage = Stage::open(super::up()).await?;
    let ann = stage.person("ann").await?;
    let mut sockets = Vec::new();
    for _ in 0..SOCKETS {
        sockets.push(stage::connected(stage.options(&ann)).await?);
        // Of two nodes that take turns, one would get all sockets and the other all calls.
        stage.node.ok("auth.test", &ann.token, json!({})).await?;
    }
    let (_, status) = super::cluster(&stage.node, &["status", "--json"]).await?;
    let nodes = serde_json::from_str::<serde_json::Value>(&status)?["nodes"].take();
    let sessions = nodes.as_array().into_iter().flatten().filter_map(|node| node["sessions"].as_u64());
    // The connection of a call counts, too, until the front has seen its end.
    ensure!(sessions.max().is_some_and(|most| most.abs_diff(SOCKETS / 2) <= 2), "{status}");
    Ok(())
}
