//! The link between two running nodes is cut or degraded. One of them reports itself as degraded, and other nodes take
//! over its channels.

use crate::prelude::*;
use std::cell::Cell;
use tests::harness::fault_proxy::{FaultProxy, NetworkConditions};

const NODES: usize = 3;
const CHANNELS: usize = 8;
/// The node whose link from node-1, which dials it, is faulty. If two nodes cannot reach each other, the one whose name
/// sorts later gives up its slots.
const PROXIED_NODE: &str = "node-2";

/// A cluster in which one node is reached through a fault-injecting proxy.
struct ProxiedCluster {
    node: Node,
    proxy: FaultProxy,
    ann: TestUser,
    channels: Vec<String>,
    /// The URLs of node-1 and of the node behind the proxy.
    before: String,
    behind_url: String,
    post_count: Cell<usize>,
}

impl ProxiedCluster {
    async fn open() -> Result<Self> {
        let mut node = Node::up_healthy(NODES, &[]).await?;
        let before = node.process("node-1")?.url;
        let behind_url = node.process(PROXIED_NODE)?.url;
        let proxy = node.restart_behind_proxy(PROXIED_NODE).await?;
        node.until_healthy().await?;
        let ann = node.person("ann").await?;
        let channels = node.channels(CHANNELS, &ann).await?;
        Ok(Self { node, proxy, ann, channels, before, behind_url, post_count: Cell::new(0) })
    }

    /// Posts to every channel through the given node.
    async fn post_to_all(&self, url: &str) -> Result<()> {
        self.post_count.set(self.post_count.get() + 1);
        let text = format!("message {}", self.post_count.get());
        for channel in &self.channels {
            http::ok(url, "chat.postMessage", &self.ann.token, json!({ "channel": channel, "text": text }))
                .await?;
        }
        Ok(())
    }

    /// Checks that every channel has all messages, once and in order, according to the nodes on both sides of the
    /// proxy.
    async fn check_history(&self) -> Result<()> {
        let expected: Vec<String> =
            (1..=self.post_count.get()).map(|number| format!("message {number}")).collect();
        for url in [&self.before, &self.behind_url] {
            for channel in &self.channels {
                let texts = http::posts(url, &self.ann.token, channel).await?;
                ensure!(texts == expected, "{channel} at {url}: {texts:?}");
            }
        }
        Ok(())
    }

    async fn end(mut self) -> Result<()> {
        self.node.until_healthy().await?;
        self.check_history().await?;
        self.node.stop_node(PROXIED_NODE).await
    }
}

#[tokio::test]
async fn channels_behind_a_cut_link_move_to_other_nodes() -> Result<()> {
    let proxied = Box::pin(ProxiedCluster::open()).await?;
    proxied.post_to_all(&proxied.before).await?;
    proxied.proxy.set(NetworkConditions::CUT);
    // Posts that are in flight to the owner wait for the next owner, and none is refused.
    proxied.post_to_all(&proxied.before).await?;
    let why = "it has no healthy link to node-1, but other nodes do";
    let degraded = format!("{PROXIED_NODE} is degraded");
    proxied.node.until_health(|text| text.contains(&degraded) && text.contains(why)).await?;
    proxied.post_to_all(&proxied.before).await?;
    proxied.proxy.set(NetworkConditions::HEALTHY);
    proxied.post_to_all(&proxied.before).await?;
    Box::pin(proxied.end()).await
}

#[tokio::test]
async fn slow_link_with_30_percent_datagram_loss_loses_no_messages() -> Result<()> {
    let proxied = Box::pin(ProxiedCluster::open()).await?;
    proxied.proxy.set(NetworkConditions {
        delay: Duration::from_millis(30),
        lost_of_ten: 3,
        ..NetworkConditions::HEALTHY
    });
    for _ in 0..5 {
        proxied.post_to_all(&proxied.before).await?;
        proxied.post_to_all(&proxied.behind_url).await?;
    }
    proxied.proxy.set(NetworkConditions::HEALTHY);
    Box::pin(proxied.end()).await
}
