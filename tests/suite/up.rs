//! `waggle up`: a cluster of processes behind one address, tested from the operator's point of view.

mod bad_peers;
mod balancer_rules;
mod balancers;
mod bus;
mod cell_traffic;
mod clean_stop;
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
pub(crate) mod presence;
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

use crate::prelude::*;

/// The number of nodes, excluding the store.
const NODES: usize = 2;

#[tokio::test]
async fn cluster_lists_its_nodes_and_leaves_no_process_behind() -> Result<()> {
    let node = Node::serve(serve_options(&[]).up(NODES)).await?;
    let all = node.processes();
    let names: Vec<&str> = all.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["node-1", "node-2", "store"]);
    let both = json!(["gateway", "channels"]);
    assert_eq!(column(&node.ready["nodes"], "roles"), [both.clone(), both, json!(["store"])]);
    for Process { name, url, .. } in &all {
        let ready = http::get(&format!("{url}readyz")).await?;
        assert_eq!(ready.status, 200, "{name} is ready at its own address");
    }
    assert!(!all.iter().any(|one| one.url == node.base_url), "the cluster's URL differs from every node's");
    let pids: Vec<u32> = all.iter().map(|one| one.pid).collect();
    assert_eq!(node.stop().await?, 0);
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn a_cluster_whose_first_process_is_killed_leaves_no_process_behind() -> Result<()> {
    let node = Node::serve(serve_options(&[]).up(NODES)).await?;
    let pids: Vec<u32> = node.processes().iter().map(|one| one.pid).collect();
    node.kill().await?;
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn messages_cross_nodes_and_survive_a_full_restart() -> Result<()> {
    let node = Node::up(NODES, &[]).await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    let urls = node.member_urls();
    let sender = subscriber_at(&urls[0], &ann).await?;
    let subscriber = subscriber_at(&urls[1], &bob).await?;
    for text in ["one", "two", "three"] {
        let ack = acked(&sender, &channel, text).await?;
        step("the other node to show it", subscriber.applied(&channel, ack.seq)).await??;
    }
    let node = node.restart().await?;
    let page = node.ok("conversations.history", &bob.token, json!({ "channel": channel })).await?;
    assert_eq!(column(&page["messages"], "text")[..3], ["three", "two", "one"]);
    Ok(())
}

#[tokio::test]
async fn ticket_works_once_at_any_node() -> Result<()> {
    let node = Node::up(NODES, &[]).await?;
    let ann = node.person("ann").await?;
    let answer = node.ok("rtm.connect", &ann.token, json!({})).await?;
    let ticket = answer["url"].as_str().and_then(|url| url.rsplit('/').next()).context("a ticket")?;
    let issuer = ticket.rsplit('.').next().context("a ticket names its node")?;
    let Process { name: other, url, .. } = node.members_except(issuer).remove(0);
    let url = http::socket_url(&url, &format!("rtm/{ticket}"));
    for (time, expected) in [("first", "hello"), ("second", "error")] {
        let (_, frame) = RawSocket::slack(&url).await?;
        assert_eq!(frame["type"], expected, "the {time} time, at {other}");
    }
    Ok(())
}

#[tokio::test]
async fn cluster_commands_show_members_ownership_and_health() -> Result<()> {
    let node = Node::up(3, &[]).await?;
    node.channel("tea", &[]).await?;
    // A node is ready once it knows all owners. Its links may come up slightly later.
    let are_up = |all: &Value| elements(&all["nodes"]).all(|node| node["state"] == "up");
    let all = node.until_report(&["status"], are_up).await?;
    let slots: u64 = elements(&all["nodes"]).filter_map(|node| node["slots"].as_u64()).sum();
    assert_eq!((elements(&all["nodes"]).len(), slots, &all["v"]), (4, 4096, &json!(1)));
    assert_eq!(node.cluster(&["health"]).await?, (Some(0), "the cluster is healthy\n".to_owned()));

    let owner = node.owner("tea").await?;
    let (code, why) = node.cluster(&["why", "#tea"]).await?;
    ensure!(code == Some(0) && why.starts_with(&owner), "{why}");
    assert_eq!(node.cluster(&["why", "coffee"]).await?.0, Some(1));

    node.kill_nodes(&[&owner]).await?;
    let has_moved = |all: &Value| {
        let lost = elements(&all["nodes"]).find(|node| node["node"] == *owner);
        let lost = lost.expect("a dead member is still listed");
        lost["state"] == "gone" && lost["slots"] == 0
    };
    node.until_report(&["status"], has_moved).await?;
    let issue = format!(
        "{owner} is dead and owns 0 slots; if it will not return, run: waggle cluster forget {owner}\n"
    );
    assert_eq!(node.cluster(&["health"]).await?, (Some(1), issue));
    let (_, why) = node.cluster(&["why", "tea"]).await?;
    assert!(!why.starts_with(&owner) && why.contains("since epoch 2"), "{why}");
    let table = node.cluster(&["ring"]).await?.1;
    assert!(table.starts_with("NODE") && table.lines().count() == 3, "{table}");
    for (verb, list, length) in [("ring", "nodes", 2), ("health", "troubles", 1)] {
        let report = node.run(&format!("cluster {verb} --json")).await?.json()?;
        assert!(report["v"] == 1 && elements(&report[list]).len() == length, "{report}");
    }
    Ok(())
}

#[tokio::test]
async fn trace_covers_every_node_that_handled_a_message() -> Result<()> {
    let node = Node::up(NODES, &[]).await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    let urls = node.member_urls();
    let listeners = [subscriber_at(&urls[0], &ann).await?, subscriber_at(&urls[1], &bob).await?];
    let ack = acked(&listeners[0], &channel, "tea?").await?;
    delivered(&listeners, &channel, ack.seq).await?;
    let ts = format!("{}.{:06}", ack.us / 1_000_000, ack.us % 1_000_000);
    let hops = |trace: &Value| -> Vec<(String, String)> {
        elements(&trace["trace"]["hops"]).map(|hop| (text(&hop["hop"]), text(&hop["node"]))).collect()
    };
    let link = format!("https://team.example.org/archives/{channel}/p{}", ts.replace('.', ""));
    for name in [format!("tea/{ts}"), link] {
        let hops = hops(&node.cluster_json(&["trace", &name]).await?);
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
    let pushed = async || {
        let (_, report) = node.cluster(&["trace", &format!("tea/{ts}")]).await?;
        Ok((report.matches("to the socket of the last session").count() == 2).then_some(report))
    };
    let report = eventually("the last push of both gateways", pushed).await?;
    assert!(report.contains("stored; sent to 2 gateways"), "{report}");
    assert_eq!(node.cluster(&["trace", "tea/1767225600.000100"]).await?.0, Some(1));
    assert_eq!(node.cluster(&["trace", "tea"]).await?.0, Some(2));
    let (code, top) = node.cluster(&["top", "--every", "1", "--times", "1"]).await?;
    assert!(code == Some(0) && top.lines().take_while(|line| !line.is_empty()).count() == 4, "{top}");
    Ok(())
}

/// Starts a second process with a node's name, using another directory and other ports.
fn spawn_duplicate(node: &Node, name: &str) -> Result<StartingNode> {
    let folder = node.data.path().join("twin").display().to_string();
    let options = node.again(name).args(&["--data", &folder, "--listen", "127.0.0.1:0"]);
    StartingNode::spawn(options.env(&[("WAGGLE_CLUSTER__LISTEN", "127.0.0.1:0")]))
}

#[tokio::test]
async fn duplicate_node_name_is_refused_and_the_first_process_continues() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    for name in ["node-2", "store"] {
        let expected = format!("{name} is already running: 127.0.0.1:");
        assert_refused(spawn_duplicate(&node, name)?.ready().await, &[&expected]);
    }
    node.until_healthy().await?;
    node.channel("tea", &[]).await?;
    Ok(())
}

#[tokio::test]
async fn process_replaced_while_frozen_exits_with_the_reason() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let frozen = node.pid_of("node-2")?;
    send_signal(frozen, libc::SIGSTOP)?;
    let next = spawn_duplicate(&node, "node-2")?.ready().await?;
    send_signal(frozen, libc::SIGCONT)?;
    wait_for_exit(&[frozen]).await?;
    assert_contains(&node.log(), &["another process has taken over this node's name and channels"]);
    node.until_healthy().await?;
    node.channel("tea", &[]).await?;
    assert_eq!(next.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn up_refuses_to_shadow_a_standalone_store() -> Result<()> {
    let node = Node::serve(serve_options(&[])).await?;
    let data = node.data.clone();
    assert_eq!(node.stop().await?, 0);
    let refused = Node::serve(serve_options(&[]).up(NODES).on(data.clone())).await;
    assert_refused(refused, &["is the store of a standalone node", "store/store.redb", "store.redb.wal"]);
    Ok(())
}

#[tokio::test]
async fn a_missing_write_ahead_log_is_explained_once() -> Result<()> {
    let data = Node::serve(serve_options(&[])).await?.kill().await?;
    fs::remove_file(data.path().join("store.redb.wal"))?;

    let refused = Node::serve(serve_options(&[]).on(data)).await;
    let message = assert_refused(refused, &["cannot open the store"]);
    assert_eq!(message.matches("Put it back").count(), 1, "{message}");
    Ok(())
}

#[tokio::test]
async fn no_standalone_store_is_created_beside_that_of_up_or_moved_over_it() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).up(1)).await?;
    let data = cluster.data.clone();
    assert_eq!(cluster.stop().await?, 0);

    let refused = Node::serve(serve_options(&[]).on(data.clone())).await;
    assert_refused(refused, &["store/store.redb is the store of a local cluster"]);
    let stray = data.path().join("store.redb");
    assert!(!stray.exists());

    // Earlier releases created this file.
    fs::write(&stray, "")?;
    let refused = Node::serve(serve_options(&[]).up(1).on(data.clone())).await;
    let message = assert_refused(refused, &["the cluster has its own", "store.redb* to a new directory"]);
    assert!(!message.contains("move the file to"), "{message}");

    fs::remove_file(stray)?;
    assert_eq!(Node::serve(serve_options(&[]).up(1).on(data)).await?.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn a_node_without_its_certificate_says_which_file_is_missing() -> Result<()> {
    let node = Node::serve(serve_options(&[]).up(NODES)).await?;
    let pids: Vec<u32> = node.processes().iter().map(|one| one.pid).collect();
    node.kill_nodes(&["node-2"]).await?;
    fs::remove_file(node.credentials().join("node-2.pem"))?;
    assert_refused(Node::serve(node.again("node-2")).await, &["node-2.pem: No such file"]);
    assert_eq!(node.stop().await?, 0, "the rest of it drains");
    wait_for_exit(&pids).await
}

#[tokio::test]
async fn node_reports_a_certificate_that_lacks_its_role() -> Result<()> {
    let node = Node::serve(serve_options(&[]).up(NODES)).await?;
    let credentials = node.credentials();
    let again = node.again("node-2");
    assert_eq!(node.stop().await?, 0);
    for file in ["node-2.pem", "node-2.key"] {
        std::fs::remove_file(credentials.join(file))?;
    }
    let cert = format!("admin cluster cert node-2 --role gateway --credentials {}", arg(&credentials));
    run_waggle(&cert).await?.assert_exit(0, &[]);
    let expected = "the certificate of node-2 grants the roles gateway, but node.roles is gateway, channels";
    assert_refused(Node::serve(again).await, &[expected]);
    Ok(())
}
