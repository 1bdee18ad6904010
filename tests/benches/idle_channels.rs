//! Measures the memory that an owner needs for an idle channel: one that has a subscribed gateway but no actor.
//!
//! Run `tests/benches/run edge`. This program takes the number of channels and prints one JSON line. It subscribes
//! through a real node's router. The logs are empty, which makes a million of them quick to create and keeps the store
//! out of the figure. An idle channel's entry holds only its tail, whatever the length of its log.

use actors::node::Node;
use actors_channel::channel::subscribers::GatewaySink;
use actors_channel::config::Config;
use actors_store::LogId;
use actors_store::memory::MemoryStore;
use anyhow::{Context, Result};
use cells_machine::{Machine, Threads};
use cluster::node::{BootId, CellId, Node as Me, NodeId};
use futures::stream::{self, StreamExt, TryStreamExt};
use proto::id::{ConversationId, WorkspaceId, mint};
use std::sync::Arc;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CHANNELS_PER_WORKSPACE: u64 = 100;
/// Number of subscriptions in flight. It fills the store's batched reads.
const CONCURRENCY: usize = 4096;

fn resident_bytes() -> Result<u64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find(|line| line.starts_with("VmRSS")).context("the status has no VmRSS")?;
    Ok(1024 * line.split_whitespace().nth(1).context("VmRSS has no value")?.parse::<u64>()?)
}

async fn subscribe(node: &Node, sink: &GatewaySink, number: u64) -> Result<()> {
    let workspace = WorkspaceId::parse(&mint('T', number / CHANNELS_PER_WORKSPACE))?;
    let log = LogId::new(workspace, ConversationId::parse(&mint('C', number))?);
    node.context.router.subscribe(&log, sink).await?;
    Ok(())
}

fn main() -> Result<()> {
    let channels: u64 = std::env::args().nth(1).context("usage: idle_channels COUNT")?.parse()?;
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    machine.block_on(async {
        let store = Arc::new(MemoryStore::new());
        let me = Me { id: NodeId::parse("n1")?, boot: BootId(1), cell: CellId::parse("a")? };
        let node = Node::start(host, store.clone(), store, Config::default(), me).await?;
        let (relay, _mailbox) = tokio::sync::mpsc::channel(1);
        let sink = GatewaySink::new("gateway", relay);
        let before = resident_bytes()?;
        let subscriptions = stream::iter(0..channels).map(|number| subscribe(&node, &sink, number));
        subscriptions.buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        let bytes = resident_bytes()?.saturating_sub(before) / channels.max(1);
        println!("{}", serde_json::json!({ "idle_channels": channels, "idle_channel_bytes": bytes }));
        Ok(())
    })
}
