//! Half of the cluster's nodes are dead. Without a majority, the survivors do not take over the dead nodes' slots, and
//! they report this.

use crate::prelude::*;

const NODES: usize = 4;
const CHANNELS_MIN: usize = 10;
/// One node may own three quarters of a workspace's slots, so ten channels can have the same owner.
const CHANNELS_MAX: usize = 80;

/// Connects a native client and reads all stored events of a dead node's channel. Returns the client and the channel's
/// tail.
async fn connect_and_read(node: &Node, who: &TestUser, lost: &str) -> Result<(Client, u64)> {
    let client = node.client(who).await?;
    let page = step("a page of a dead node's channel", client.range(lost, 0, 10)).await??;
    let is_complete = page.events.last().is_some_and(|event| event.seq == page.tail);
    ensure!(is_complete && page.stale_since_us == 0, "{page:?}");
    Ok((client, page.tail))
}

#[tokio::test]
async fn surviving_half_serves_its_own_slots_and_takes_over_none() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let ann = node.person("ann").await?;
    let post = async |channel: &str, text: &str| {
        node.api("chat.postMessage", &ann.token, json!({ "channel": channel, "text": text })).await
    };
    let texts = async |channel: &str| http::posts(&node.base_url, &ann.token, channel).await;
    let mut channels = Vec::new();
    let mut owners = BTreeSet::new();
    while channels.len() < CHANNELS_MIN || owners.len() < 2 {
        ensure!(channels.len() < CHANNELS_MAX, "{CHANNELS_MAX} channels have one owner: {owners:?}");
        let channel = node.channel(&format!("c{}", channels.len()), &[&ann]).await?;
        ensure!(post(&channel, "before").await?["ok"] == true);
        owners.insert(node.owner(&channel).await?);
        channels.push(channel);
    }
    let dead: Vec<&String> = owners.iter().take(2).collect();
    node.kill_nodes(&[dead[0], dead[1]]).await?;

    let issue = "reaches 2 of 4 members, including itself: without a majority";
    assert_eq!(node.until_health(|text| text.contains(issue)).await?.0, Some(1));
    // One dead node may have been replaced before the other's death was detected, but never both.
    let mut lost = None;
    for channel in &channels {
        let is_lost = dead.contains(&&node.owner(channel).await?);
        if is_lost {
            lost.get_or_insert(channel);
        }
        assert_eq!(texts(channel).await?, ["before"], "stored messages are readable regardless of the owner");
        if !is_lost {
            ensure!(post(channel, "meanwhile").await?["ok"] == true);
        }
    }
    let lost = lost.context("a channel of a dead node")?;
    let (client, tail) = connect_and_read(&node, &ann, lost).await?;
    let refused = post(lost, "to nobody").await?;
    assert_fields(&refused, json!({ "ok": false, "error": "service_unavailable" }));
    let before = node.owner(lost).await?;
    ensure!(dead.contains(&&before), "{before} took over {lost} without a majority");
    let survivor = node.members().into_iter().find(|one| !dead.contains(&&one.name)).context("a node")?;
    ensure!(until_unready(&survivor.url, "no_owner").await?.contains(&before));
    let _restarted = try_join_all(dead.iter().map(|name| Node::serve(node.again(name)))).await?;
    ensure!(post(lost, "after").await?["ok"] == true);
    // This client connected during the outage.
    step("the new post", client.applied(lost, tail + 1)).await??;
    assert_eq!(texts(lost).await?, ["before", "after"], "the refused post was not applied");
    node.until_healthy().await
}
