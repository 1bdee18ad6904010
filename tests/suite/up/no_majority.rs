//! Half of the cluster's nodes are dead. Without a majority, the survivors do not take over the dead nodes' slots, and
//! they report this.

use super::readiness::until_unready;
use super::{cluster, owner, processes, wait_until_healthy};
use crate::native::fixture;
use crate::native::fixture::{NodeFixture, TestUser, connected};
use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::collections::BTreeSet;
use tests::client::Client;
use tests::harness::{LaunchMode, Node, ServeOptions, StartingNode, send_signal, step, wait_for_exit};

const NODES: usize = 4;
const CHANNELS: usize = 10;

/// Connects a native client and reads all stored events of a dead node's channel. Returns the client and the channel's
/// tail.
async fn connect_and_read(fixture: &NodeFixture, who: &TestUser, lost: &str) -> Result<(Client, u64)> {
    let client = connected(fixture.options(who)).await?;
    let page = step("a page of a dead node's channel", client.range(lost, 0, 10)).await??;
    let is_complete = page.events.last().is_some_and(|event| event.seq == page.tail);
    ensure!(is_complete && page.stale_since_us == 0, "{page:?}");
    Ok((client, page.tail))
}

/// Starts dead nodes again, all at once, and waits until they are ready.
async fn restart(fixture: &NodeFixture, names: &[&String]) -> Result<Vec<Node>> {
    let spawned = names.iter().map(|name| {
        let (launch, data) =
            (LaunchMode::Again(format!("{name}/waggle.toml")), Some(fixture.node.data.clone()));
        StartingNode::spawn(ServeOptions { launch, data, ..fixture::serve_options(&[]) })
    });
    let mut nodes = Vec::new();
    for starting in spawned.collect::<Result<Vec<StartingNode>>>()? {
        nodes.push(starting.ready().await?);
    }
    Ok(nodes)
}

/// Waits until a surviving node is not ready, and returns the cause that it gives.
async fn cause_at_a_survivor(fixture: &NodeFixture, dead: &[&String]) -> Result<String> {
    let survivor = processes(&fixture.node)?.into_iter().find(|(name, ..)| !dead.contains(&name));
    until_unready(&survivor.context("a node")?.2, "no_owner").await
}

#[tokio::test]
async fn surviving_half_serves_its_own_slots_and_takes_over_none() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(NODES), ..fixture::serve_options(&[]) })
            .await?;
    wait_until_healthy(&fixture.node).await?;
    let ann = fixture.person("ann").await?;
    let mut channels = Vec::new();
    for number in 0..CHANNELS {
        channels.push(fixture.channel(&format!("c{number}"), &[&ann]).await?);
    }
    let post = async |channel: &str, text: &str| {
        fixture.node.api("chat.postMessage", &ann.token, json!({ "channel": channel, "text": text })).await
    };
    let texts = async |channel: &str| -> Result<Vec<String>> {
        let page =
            fixture.node.ok("conversations.history", &ann.token, json!({ "channel": channel })).await?;
        let messages = page["messages"].as_array().context("messages")?;
        let response = messages.iter().filter(|message| message["subtype"].is_null());
        Ok(response.filter_map(|message| Some(message["text"].as_str()?.to_owned())).collect())
    };
    let mut owners = Vec::new();
    for channel in &channels {
        ensure!(post(channel, "before").await?["ok"] == true);
        owners.push(owner(&fixture.node, channel).await?);
    }
    // Pick two nodes that own channels. A workspace's channels are spread over four nodes.
    let dead: Vec<&String> = owners.iter().collect::<BTreeSet<_>>().into_iter().take(2).collect();
    ensure!(dead.len() == 2, "{CHANNELS} channels have one owner: {owners:?}");
    let pids = dead.iter().map(|name| fixture.node.pid_of(name)).collect::<Result<Vec<u32>>>()?;
    pids.iter().try_for_each(|pid| send_signal(*pid, libc::SIGKILL))?;
    wait_for_exit(&pids).await?;
    let reported = async {
        loop {
            let (code, response) = cluster(&fixture.node, &["health"]).await?;
            if response.contains("reaches 2 of 4 members, including itself: without a majority") {
                return anyhow::Ok(code);
            }
        }
    };
    assert_eq!(step("the survivors to report the missing majority", reported).await??, Some(1));
    // One dead node may have been replaced before the other's death was detected, but never both.
    let mut lost = None;
    for channel in &channels {
        let is_lost = dead.contains(&&owner(&fixture.node, channel).await?);
        if is_lost {
            lost.get_or_insert(channel);
        }
        assert_eq!(texts(channel).await?, ["before"], "stored messages are readable regardless of the owner");
        if !is_lost {
            ensure!(post(channel, "meanwhile").await?["ok"] == true);
        }
    }
    let lost = lost.context("a channel of a dead node")?;
    let (client, tail) = connect_and_read(&fixture, &ann, lost).await?;
    let refused = post(lost, "to nobody").await?;
    assert_eq!((&refused["ok"], &refused["error"]), (&json!(false), &json!("service_unavailable")));
    let before = owner(&fixture.node, lost).await?;
    ensure!(dead.contains(&&before), "{before} took over {lost} without a majority");
    ensure!(cause_at_a_survivor(&fixture, &dead).await?.contains(&before));
    let _restarted = restart(&fixture, &dead).await?;
    ensure!(post(lost, "after").await?["ok"] == true);
    step(
        "the client that connected during the outage to receive the new post",
        client.applied(lost, tail + 1),
    )
    .await??;
    assert_eq!(texts(lost).await?, ["after", "before"], "the refused post was not applied");
    wait_until_healthy(&fixture.node).await
}
