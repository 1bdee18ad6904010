//! Unauthorized and misbehaving peers. A node rejects each with a specific reason and counts it in a metric. Other
//! peers and clients are unaffected.
//!
//! | Case | Test on real nodes | Unit tests |
//! |---|---|---|
//! | foreign or expired certificate, older TLS | `rejects_and_counts…` | `cells/transport/src/links/tests.rs` |
//! | unknown wire version, another cell, 20 MB message, garbage | same | `cluster/src/transport/link/codec/tests.rs` |
//! | a call that the caller's role may not make | same | `cluster/src/transport/rpc/tests.rs` |
//! | a replayed datagram, or one with another key | same | `cluster/src/membership/swim/seal.rs` |
//! | a node with different `gossip.keys` | `node_with_wrong_gossip_key…` | |
//! | a peer that never reads | `peer_that_never_reads…` | `cluster/src/transport/link/contract.rs` |
//! | no certificate, or one for another role | `tests/suite/up.rs` | |

pub(super) mod cases;

use crate::prelude::*;
use actors_channel::peer_client::CHANNELS;
use actors_channel::peer_protocol::PeerCall;
use actors_store::LogId;
use cases::{BadPeer, PeerTransport};
use cells_machine::{Machine, Threads};
use cells_transport::credentials::folder;
use cells_transport::credentials::folder::{AUTHORITY_FILE, GOSSIP_KEYS_FILE};
use cluster::host::Host;
use cluster::transport::link::codec::encode;
use cluster::transport::link::hello;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::LinkBatch;
use tokio::io::AsyncWriteExt;

const NODES: usize = 3;
/// The number of requests from the peer that never reads. Each response is 1 MB, so together they exceed a link's queue
/// and window.
const UNREAD_REQUESTS: u64 = 20;
/// The number of long messages that make up one such response.
const LONG_MESSAGES: usize = 30;

/// Returns the value of a node's metric for one reason label.
async fn counter_value(url: &str, (metric, reason): (&str, &str)) -> Result<u64> {
    Ok(metrics::read(url, metric, &[&format!("=\"{reason}\"}}")]).await? as u64)
}

/// Waits until a node's counter exceeds `before`.
async fn wait_for_count(url: &str, which: (&str, &str), before: u64) -> Result<()> {
    let has_grown = async || Ok(counter_value(url, which).await? > before);
    eventually(&format!("{url} to count {which:?}"), has_grown).await
}

/// A cluster in which one user posts.
pub(super) struct PostingCluster {
    pub(super) node: Node,
    pub(super) ann: TestUser,
    pub(super) channel: String,
    pub(super) posted: Vec<String>,
}

impl PostingCluster {
    pub(super) async fn open() -> Result<Self> {
        let node = Node::up_healthy(NODES, &[]).await?;
        let (ann, channel) = node.person_in("ann", "tea").await?;
        Ok(Self { node, ann, channel, posted: Vec::new() })
    }
    pub(super) async fn post(&mut self, text: &str) -> Result<()> {
        self.node.post(&self.ann.token, &self.channel, text).await?;
        self.posted.push(text.to_owned());
        Ok(())
    }
    /// Checks that the history has every post, once and in order, and that the cluster is healthy.
    pub(super) async fn end(self) -> Result<()> {
        let texts = http::posts(&self.node.base_url, &self.ann.token, &self.channel).await?;
        ensure!(texts == self.posted, "{texts:?}, not {:?}", self.posted);
        self.node.until_healthy().await
    }
    /// Sends these messages to node-1, and waits until it has counted the rejection. Returns the connection.
    pub(super) async fn rejects(
        &self,
        host: &Host,
        by: &PeerTransport,
        sends: &[bytes::Bytes],
        counted: (&str, &str),
    ) -> Result<Option<cases::PeerWriter>> {
        let Process { url, address, .. } = self.node.process("node-1")?;
        let before = counter_value(&url, counted).await?;
        let line = Box::pin(cases::connect_and_send(host, by, &address, sends)).await?;
        wait_for_count(&url, counted, before).await?;
        Ok(line)
    }
}

/// Runs a test on the production runtime.
pub(super) fn on_a_machine(case: impl AsyncFnOnce(Host) -> Result<()>) -> Result<()> {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    machine.block_on(case(machine.host()))
}

#[test]
fn rejects_and_counts_each_kind_of_bad_peer() -> Result<()> {
    on_a_machine(async |host| {
        let mut cluster = Box::pin(PostingCluster::open()).await?;
        let root = cluster.node.data.clone();
        let now = host.now_us();
        let own = root.path().join("credentials");
        let other_ca = root.root().join("elsewhere");
        folder::create_ca(&other_ca, now)?;
        let all = [
            cases::handshake_failures(&own, &other_ca, now)?,
            cases::link_violations(&own, now)?,
            cases::datagrams(&own)?,
        ];
        for BadPeer { what, by, sends, counted, expected_log } in all.into_iter().flatten() {
            let _line = cluster.rejects(&host, &by, &sends, counted).await.context(what)?;
            cluster.node.until_logged(expected_log).await.with_context(|| format!("a peer {what}"))?;
            cluster.post(what).await?;
        }
        Box::pin(cluster.end()).await
    })
}

#[test]
fn peer_that_never_reads_loses_its_link_and_blocks_no_one() -> Result<()> {
    on_a_machine(async |host| {
        let mut cluster = Box::pin(PostingCluster::open()).await?;
        for _ in 0..LONG_MESSAGES {
            cluster.post(&"long ".repeat(7000)).await?;
        }
        let team = WorkspaceId::parse(&cluster.node.team_id(&cluster.ann.token).await?)?;
        let log = LogId::new(team, ConversationId::parse(&cluster.channel)?);
        let request = PeerCall::Read { log, epoch: 1, after: 0, limit: LONG_MESSAGES }.encode();
        let Process { url, address, .. } =
            cluster.node.process(&cluster.node.owner(&cluster.channel).await?)?;

        let own = cluster.node.credentials();
        let by = PeerTransport::Tls(cases::credentials(&own, "gateway", host.now_us())?);
        let mut frames = vec![encode(&hello::hello(&cases::me()?, host.now_us()))];
        for seq in 1..=UNREAD_REQUESTS {
            frames.push(cases::calls(seq, CHANNELS, request.clone())?);
        }
        let silent = ("waggle_links_down_total", "silent");
        let mut seq = UNREAD_REQUESTS;
        let before = counter_value(&url, silent).await?;
        let mut line = cases::connect_and_send(&host, &by, &address, &frames).await?.context("a link")?;
        let talks = async {
            while line.write_all(&encode(&LinkBatch { seq: seq + 1, ..LinkBatch::default() })).await.is_ok() {
                seq += 1;
                host.sleep(Duration::from_millis(50)).await;
            }
        };
        step("the node to close the link of a peer that sends but never reads", talks).await?;
        wait_for_count(&url, silent, before).await?;
        cluster.post("after").await?;
        Box::pin(cluster.end()).await
    })
}

#[tokio::test]
async fn node_with_wrong_gossip_key_is_reported_and_rejoins_with_the_right_one() -> Result<()> {
    let mut cluster = Box::pin(PostingCluster::open()).await?;
    // The channel's owner varies between runs.
    let data = cluster.node.data.clone();
    let name = cluster.node.owner(&cluster.channel).await?;
    cluster.node.kill_nodes(&[&name]).await?;
    // Use a separate directory, or the other nodes would load the wrong key too.
    let right = data.path().join("credentials");
    let wrong = data.path().join("strange");
    fs::create_dir(&wrong)?;
    for file in [AUTHORITY_FILE, &format!("{name}.pem"), &format!("{name}.key")] {
        fs::copy(right.join(file), wrong.join(file))?;
    }
    fs::write(wrong.join(GOSSIP_KEYS_FILE), "07".repeat(32))?;
    let options = cluster.node.again(&name);
    let again = |credentials: &Path| {
        StartingNode::spawn(options.clone().env(&[("WAGGLE_CLUSTER__CREDENTIALS", &arg(credentials))]))
    };
    let untrusted = again(&wrong)?;
    for text in ["is", "anybody", "there", "?"] {
        cluster.post(text).await.context("while the node has the wrong gossip key")?;
    }
    cluster.node.until_logged("gossip.keys must be the same on all nodes").await?;
    let other = if name == "node-1" { "node-2" } else { "node-1" };
    wait_for_count(&cluster.node.process(other)?.url, ("waggle_gossip_refused_total", "key"), 0).await?;
    let is_reported =
        |text: &str| text.starts_with(&format!("{name} is ")) && text.contains(" and owns 0 slots");
    cluster.node.until_health(is_reported).await?;
    untrusted.kill().await?;
    let node = again(&right)?.ready().await?;
    cluster.post("you again").await?;
    Box::pin(cluster.end()).await?;
    assert_eq!(node.stop().await?, 0);
    Ok(())
}
