//! `waggle up`: a cluster of processes behind one address, tested from the operator's point of view.

mod bad_peers;
mod balancer_rules;
mod balancers;
mod bus;
mod cell_traffic;
mod credential_rotation;
mod edge_cache;
mod fan_out;
mod frozen_gateway;
mod gateway_drain;
mod gray_cell;
mod joining;
mod link_failure;
mod lost_region;
pub(crate) mod multi_cell;
mod no_majority;
mod operators;
mod order;
mod preferred_gateway;
mod presence;
mod read_caches;
pub(crate) mod readiness;
mod regions;
mod scheduled;
mod sparse_mesh;
mod spread;
mod store_identity;
mod store_outage;
mod storing_regions;
mod write_behind;

use crate::native::fixture;
use crate::native::fixture::{NodeFixture, connected};
use crate::serve::{text, waggle};
use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use serde_json::{Value, json};
use tests::client::{ClientOptions, KeyGenerator};
use tests::harness::{LaunchMode, Node, ServeOptions, StartingNode, http, send_signal, step, wait_for_exit};

/// The number of nodes, excluding the store.
const NODES: usize = 2;

fn up() -> ServeOptions {
    ServeOptions { launch: LaunchMode::Up(NODES), ..fixture::serve_options(&[]) }
}

/// Returns the name, pid and direct URL of each process in a cluster.
pub(crate) fn processes(node: &Node) -> Result<Vec<(String, u32, String)>> {
    let all = node.ready["nodes"].as_array().context("nodes of the ready line")?;
    let of = |one: &Value| {
        let name = one["node"].as_str()?.to_owned();
        let url = one["base_url"].as_str()?.to_owned();
        Some((name.clone(), node.pid_of(&name).ok()?, url))
    };
    all.iter().map(|one| of(one).context("name, pid and URL of each")).collect()
}

#[tokio::test]
async fn cluster_lists_its_nodes_and_leaves_no_process_behind() -> Result<()> {
    let node = Node::serve(up()).await?;
    let all = processes(&node)?;
    let names: Vec<&str> = all.iter().map(|(name, ..)| name.as_str()).collect();
    assert_eq!(names, ["node-1", "node-2", "store"]);
    let roles = node.ready["nodes"].as_array().context("nodes")?.iter().map(|node| node["roles"].clone());
    let both = json!(["gateway", "channels"]);
    assert_eq!(roles.collect::<Vec<_>>(), [both.clone(), both, json!(["store"])]);
    for (name, _, url) in &all {
        let ready = http::send("GET", &format!("{url}readyz"), &[], Vec::new()).await?;
        assert_eq!(ready.status, 200, "{name} is ready at its own address");
    }
    assert!(
        !all.iter().any(|(_, _, url)| *url == node.base_url),
        "the cluster's URL differs from every node's"
    );
    let pids: Vec<u32> = all.iter().map(|(_, pid, _)| *pid).collect();
    assert_eq!(node.stop().await?, 0);
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn a_cluster_whose_first_process_is_killed_leaves_no_process_behind() -> Result<()> {
    let node = Node::serve(up()).await?;
    let pids: Vec<u32> = processes(&node)?.iter().map(|(_, pid, _)| *pid).collect();
    node.kill().await?;
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn messages_cross_nodes_and_survive_a_full_restart() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let channel = fixture.channel("tea", &[&ann, &bob]).await?;
    let urls: Vec<String> = processes(&fixture.node)?.into_iter().map(|(_, _, url)| url).collect();
    let at = |url: &str| http::socket_url(url, "connect");
    let mouth = connected(ClientOptions::new(at(&urls[0]), ann.token.clone())).await?;
    let subscriber = connected(ClientOptions::new(at(&urls[1]), bob.token.clone())).await?;
    step("both to follow the channel", async {
        mouth.following(1).await?;
        subscriber.following(1).await
    })
    .await??;
    let mut keys = KeyGenerator::default();
    for text in ["one", "two", "three"] {
        let ack = step("an ack", mouth.post(&channel, text, &keys.make())).await??;
        step("the other node to show it", subscriber.applied(&channel, ack.seq)).await??;
    }
    let fixture = fixture.restart().await?;
    let page = fixture.node.ok("conversations.history", &bob.token, json!({ "channel": channel })).await?;
    let texts: Vec<&str> =
        page["messages"].as_array().context("messages")?.iter().filter_map(|m| m["text"].as_str()).collect();
    assert_eq!(texts[..3], ["three", "two", "one"]);
    Ok(())
}

#[tokio::test]
async fn ticket_works_once_at_any_node() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let ann = fixture.person("ann").await?;
    let answer = fixture.node.ok("rtm.connect", &ann.token, json!({})).await?;
    let ticket = answer["url"].as_str().and_then(|url| url.rsplit('/').next()).context("a ticket")?;
    let issuer = ticket.rsplit('.').next().context("a ticket names its node")?;
    let all = processes(&fixture.node)?;
    let (other, _, url) = all.iter().find(|(name, ..)| *name != issuer).context("another node")?;
    let url = http::socket_url(url, &format!("rtm/{ticket}"));
    for (time, expected) in [("first", "hello"), ("second", "error")] {
        let (mut socket, _) = step("an RTM socket", tokio_tungstenite::connect_async(&url)).await??;
        let frame = step("a frame", socket.next()).await?.context("a frame")??;
        let frame: Value = serde_json::from_str(frame.to_text()?)?;
        assert_eq!(frame["type"], expected, "the {time} time, at {other}");
    }
    Ok(())
}

/// Runs `waggle cluster` against a node's operator socket. Returns the exit code and the output.
pub(crate) async fn cluster(node: &Node, words: &[&str]) -> Result<(Option<i32>, String)> {
    let words = [&["cluster", "--node", node.operator.as_str()], words].concat();
    let output = waggle(&words, &[]).await?;
    // Errors are printed to stderr.
    let printed = if output.stdout.is_empty() { &output.stderr } else { &output.stdout };
    Ok((output.status.code(), text(printed)))
}

#[tokio::test]
async fn cluster_commands_show_members_ownership_and_health() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..fixture::serve_options(&[]) }).await?;
    let node = &fixture.node;
    fixture.channel("tea", &[]).await?;
    let status = async || -> Result<Value> {
        let (code, text) = cluster(node, &["status", "--json"]).await?;
        ensure!(code == Some(0), "{text}");
        Ok(serde_json::from_str(&text)?)
    };
    // A node is ready once it knows all owners. Its links may come up slightly later.
    let all = step("all links", async {
        loop {
            let all = status().await?;
            if all["nodes"].as_array().is_some_and(|nodes| nodes.iter().all(|node| node["state"] == "up")) {
                return anyhow::Ok(all);
            }
        }
    });
    let all = all.await??;
    let nodes = all["nodes"].as_array().context("nodes")?;
    let slots: u64 = nodes.iter().filter_map(|node| node["slots"].as_u64()).sum();
    assert_eq!((nodes.len(), slots, &all["v"]), (4, 4096, &json!(1)));
    assert_eq!(cluster(node, &["health"]).await?, (Some(0), "the cluster is healthy\n".to_owned()));

    let (_, placement) = cluster(node, &["placement", "tea", "--json"]).await?;
    let placement: Value = serde_json::from_str(&placement)?;
    let owner = placement["placement"]["owner"].as_str().context("an owner")?.to_owned();
    let (code, why) = cluster(node, &["why", "#tea"]).await?;
    ensure!(code == Some(0) && why.starts_with(&owner), "{why}");
    assert_eq!(cluster(node, &["why", "coffee"]).await?.0, Some(1));

    let pid = node.pid_of(&owner)?;
    send_signal(pid, libc::SIGKILL)?;
    wait_for_exit(&[pid]).await?;
    let moved = async {
        loop {
            let all = status().await?;
            let lost = all["nodes"].as_array().into_iter().flatten().find(|node| node["node"] == *owner);
            let lost = lost.context("a dead member is still listed")?;
            if (&lost["state"], &lost["slots"]) == (&json!("gone"), &json!(0)) {
                return anyhow::Ok(());
            }
        }
    };
    step("the slots to move", moved).await??;
    let (code, issues) = cluster(node, &["health"]).await?;
    assert_eq!(
        (code, issues),
        (
            Some(1),
            format!(
                "{owner} is dead and owns 0 slots; if it will not return, run: waggle cluster forget {owner}\n"
            )
        )
    );
    let (_, why) = cluster(node, &["why", "tea"]).await?;
    assert!(!why.starts_with(&owner) && why.contains("since epoch 2"), "{why}");
    let table = cluster(node, &["ring"]).await?.1;
    assert!(table.starts_with("NODE") && table.lines().count() == 3, "{table}");
    for (verb, list, length) in [("ring", "nodes", 2), ("health", "troubles", 1)] {
        let report: Value = serde_json::from_str(&cluster(node, &[verb, "--json"]).await?.1)?;
        assert_eq!(
            (&report["v"], report[list].as_array().map(Vec::len)),
            (&json!(1), Some(length)),
            "{report}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn trace_covers_every_node_that_handled_a_message() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let node = &fixture.node;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let channel = fixture.channel("tea", &[&ann, &bob]).await?;
    let mut listeners = Vec::new();
    for ((_, _, url), person) in processes(node)?.into_iter().zip([&ann, &bob]) {
        let url = http::socket_url(&url, "connect");
        let client = connected(ClientOptions::new(url, person.token.clone())).await?;
        step("the client to subscribe to the channel", client.following(1)).await??;
        listeners.push(client);
    }
    let ack = step("an ack", listeners[0].post(&channel, "tea?", &KeyGenerator::default().make())).await??;
    for listener in &listeners {
        step("every client to receive the message", listener.applied(&channel, ack.seq)).await??;
    }
    let ts = format!("{}.{:06}", ack.us / 1_000_000, ack.us % 1_000_000);
    let hops = |trace: &Value| -> Vec<(String, String)> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let all = trace["trace"]["hops"].as_array().cloned().unwrap_or_default();
        all.iter().map(|hop| (text(&hop["hop"]), text(&hop["node"]))).collect()
    };
    let link = format!("https://team.example.org/archives/{channel}/p{}", ts.replace('.', ""));
    for name in [format!("tea/{ts}"), link] {
        let (code, printed) = cluster(node, &["trace", &name, "--json"]).await?;
        ensure!(code == Some(0), "{printed}");
        let hops = hops(&serde_json::from_str(&printed)?);
        let at = |what: &str| -> Vec<&str> {
            hops.iter().filter(|(hop, _)| hop == what).map(|(_, node)| node.as_str()).collect()
        };
        assert_eq!(at("asked"), ["node-1"]);
        assert_eq!([at("ordered"), at("durable"), at("answered")].map(|hops| hops.len()), [1, 1, 1]);
        for gateway in ["node-1", "node-2"] {
            assert!(["arrived", "handed"].iter().all(|hop| at(hop).contains(&gateway)), "{hops:?}");
        }
    }
    // A socket write is recorded when it completes, which can be after the client has read it.
    let pushed = async {
        loop {
            let (_, report) = cluster(node, &["trace", &format!("tea/{ts}")]).await?;
            if report.matches("to the socket of the last session").count() == 2 {
                return anyhow::Ok(report);
            }
        }
    };
    let report = step("the last push of both gateways", pushed).await??;
    assert!(report.contains("stored; sent to 2 gateways"), "{report}");
    assert_eq!(cluster(node, &["trace", "tea/1767225600.000100"]).await?.0, Some(1));
    assert_eq!(cluster(node, &["trace", "tea"]).await?.0, Some(2));
    let (code, top) = cluster(node, &["top", "--every", "1", "--times", "1"]).await?;
    assert!(code == Some(0) && top.lines().take_while(|line| !line.is_empty()).count() == 4, "{top}");
    Ok(())
}

/// Starts a second process with a node's name, using another directory and other ports.
fn spawn_duplicate(node: &Node, name: &str) -> Result<StartingNode> {
    let folder = node.data.path().join("twin").display().to_string();
    StartingNode::spawn(ServeOptions {
        launch: LaunchMode::Again(format!("{name}/waggle.toml")),
        data: Some(node.data.clone()),
        args: ["--data", &folder, "--listen", "127.0.0.1:0"].map(str::to_owned).to_vec(),
        env: vec![("WAGGLE_CLUSTER__LISTEN".to_owned(), "127.0.0.1:0".to_owned())],
        ..ServeOptions::default()
    })
}

/// Returns a channel's owner according to this node.
pub(crate) async fn owner(node: &Node, channel: &str) -> Result<String> {
    let (code, placement) = cluster(node, &["placement", channel, "--json"]).await?;
    ensure!(code == Some(0), "{placement}");
    let placement: Value = serde_json::from_str(&placement)?;
    Ok(placement["placement"]["owner"].as_str().context("an owner")?.to_owned())
}

/// Waits until the cluster reports no health issues.
pub(crate) async fn wait_until_healthy(node: &Node) -> Result<()> {
    let well = async {
        loop {
            // Under load, lines about hot spots may follow.
            let (code, printed) = cluster(node, &["health"]).await?;
            if code == Some(0) && printed.starts_with("the cluster is healthy\n") {
                return anyhow::Ok(());
            }
        }
    };
    step("the cluster to become healthy", well).await?
}

#[tokio::test]
async fn duplicate_node_name_is_refused_and_the_first_process_continues() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    wait_until_healthy(&fixture.node).await?;
    for name in ["node-2", "store"] {
        let refused = spawn_duplicate(&fixture.node, name)?.ready().await;
        let printed = refused.err().context("two processes under one name")?.to_string();
        assert!(printed.contains(&format!("{name} is already running: 127.0.0.1:")), "{printed}");
    }
    wait_until_healthy(&fixture.node).await?;
    fixture.channel("tea", &[]).await?;
    Ok(())
}

#[tokio::test]
async fn process_replaced_while_frozen_exits_with_the_reason() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let node = &fixture.node;
    wait_until_healthy(node).await?;
    let frozen = node.pid_of("node-2")?;
    send_signal(frozen, libc::SIGSTOP)?;
    let next = spawn_duplicate(node, "node-2")?.ready().await?;
    send_signal(frozen, libc::SIGCONT)?;
    wait_for_exit(&[frozen]).await?;
    let printed = node.data.log_tail(1 << 20);
    assert!(printed.contains("another process has taken over this node's name and channels"), "{printed}");
    wait_until_healthy(node).await?;
    fixture.channel("tea", &[]).await?;
    assert_eq!(next.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn up_refuses_to_shadow_a_standalone_store() -> Result<()> {
    let node = Node::serve(fixture::serve_options(&[])).await?;
    let data = node.data.clone();
    assert_eq!(node.stop().await?, 0);
    let refused = StartingNode::spawn(ServeOptions { data: Some(data.clone()), ..up() })?.ready().await;
    let printed = refused.err().context("a cluster beside a node's store")?.to_string();
    assert!(
        printed.contains("is the store of a standalone node") && printed.contains("store/store.redb"),
        "{printed}"
    );
    Ok(())
}

#[tokio::test]
async fn a_node_without_its_certificate_says_which_file_is_missing() -> Result<()> {
    let node = Node::serve(up()).await?;
    let data = node.data.clone();
    let pids: Vec<u32> = processes(&node)?.iter().map(|(_, pid, _)| *pid).collect();
    let second = node.pid_of("node-2")?;
    send_signal(second, libc::SIGKILL)?;
    wait_for_exit(&[second]).await?;
    std::fs::remove_file(data.path().join("credentials/node-2.pem"))?;
    let launch = LaunchMode::Again("node-2/waggle.toml".into());
    let refused = StartingNode::spawn(ServeOptions { launch, data: Some(data), ..ServeOptions::default() })?
        .ready()
        .await;
    let printed = refused.err().context("a node without a certificate")?.to_string();
    ensure!(printed.contains("node-2.pem: No such file"), "{printed}");
    assert_eq!(node.stop().await?, 0, "the rest of it drains");
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn node_reports_a_certificate_that_lacks_its_role() -> Result<()> {
    let node = Node::serve(up()).await?;
    let data = node.data.clone();
    assert_eq!(node.stop().await?, 0);
    let credentials = data.path().join("credentials");
    for file in ["node-2.pem", "node-2.key"] {
        std::fs::remove_file(credentials.join(file))?;
    }
    let folder = credentials.to_str().context("a path in UTF-8")?;
    let cert = ["admin", "cluster", "cert", "node-2", "--role", "gateway", "--credentials", folder];
    assert_eq!(waggle(&cert, &[]).await?.status.code(), Some(0));
    let launch = LaunchMode::Again("node-2/waggle.toml".into());
    let refused = StartingNode::spawn(ServeOptions { launch, data: Some(data), ..ServeOptions::default() })?
        .ready()
        .await;
    let printed = refused.err().context("a node that may not own channels")?.to_string();
    let expected = "the certificate of node-2 grants the roles gateway, but node.roles is gateway, channels";
    ensure!(printed.contains(expected), "{printed}");
    Ok(())
}
