//! Fills an empty store with workspaces, for the benchmark `scale`: `seed FILE_OR_CASSANDRA_URL COUNT`.
//!
//! A real node creates one workspace with a user, a token, a channel and a message. Its appends are then repeated for
//! each workspace, one minute apart in the past.

use actors::node::Node;
use actors_channel::config::Config;
use actors_channel::router::Router;
use actors_store::memory::MemoryStore;
use actors_store::{Append, Appended, LogId, Store, StoreError, ViewWrite};
use anyhow::{Result, bail, ensure};
use cells_machine::{Machine, Threads};
use cells_store_redb::{RedbStore, StorageConfig};
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node as Me, NodeId};
use futures::future::{BoxFuture, ready};
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use proto::id::{ChannelId, Spread, WorkspaceId};
use proto::v1::event::Body;
use serde_json::json;
use simulations::world::hooked_store::{HookedStore, StoreHook};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

const MINUTE_US: u64 = 60_000_000;
/// Number of workspaces that are written at a time.
const CONCURRENCY: usize = 64;

/// Joins the appends to each log into one.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<BTreeMap<LogId, Append>>>);

impl StoreHook for Recorder {
    fn append(
        &self,
        append: &Append,
        _: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        let extend = |all: &mut Append| {
            all.events.extend_from_slice(&append.events);
            all.views.extend_from_slice(&append.views);
        };
        self.0.lock().entry(append.log.clone()).and_modify(extend).or_insert_with(|| append.clone());
        Box::pin(ready(None))
    }
}

async fn record_template(host: &Host) -> Result<Vec<Append>> {
    let recorder = Recorder::default();
    let store = Arc::new(HookedStore::new(MemoryStore::new(), recorder.clone()));
    let me = Me { id: NodeId::parse("n1")?, boot: BootId(1), cell: CellId::parse("a")? };
    let node = Box::pin(Node::start(host.clone(), store.clone(), store, Config::default(), me)).await?;
    let args =
        json!({ "workspace": "seed", "name": "seed", "user": "seed", "channel": "seed", "text": "hello" });
    let workspace = node.operate("workspace.create", &args).await?;
    for verb in ["user.create", "channel.create", "channel.join"] {
        node.operate(verb, &args).await?;
    }
    let bearer = node.operate("token.create", &args).await?["token"].as_str().map(str::to_owned);
    let args = args.as_object().cloned().into_iter().flatten().collect();
    let post = actors_api::Request {
        method: "chat.postMessage".into(),
        args,
        bearer,
        request_id: "r".into(),
        key: None,
    };
    let posted = Box::pin(actors::dispatch::call(&node.context, post)).await;
    let posted: serde_json::Value = serde_json::from_slice(&posted.body)?;
    ensure!(posted["ok"] == true, "cannot post: {posted}");
    node.kill();
    let appends = std::mem::take(&mut *recorder.0.lock()).into_values();
    Ok(appends.filter(|append| workspace["id"] == append.log.workspace.as_str()).collect())
}

/// Writes the template as a new workspace that is `number` minutes old.
async fn write_copy(host: &Host, store: &dyn Store, template: &[Append], number: u64) -> Result<()> {
    let random = host.entropy().next_u64();
    let workspace = WorkspaceId::new(random, Spread::Blocks(0));
    let name = format!("seed{number}");
    let age_us = number * MINUTE_US;
    for mut append in template.iter().cloned() {
        append.log = match append.log.channel {
            ChannelId::Workspace(_) => LogId::of_workspace(&workspace),
            channel => LogId::new(workspace.clone(), channel),
        };
        append.slot = Router::slot(&append.log);
        append.followed = append.events.len() as u64;
        for event in &mut append.events {
            event.us -= age_us;
            if let Some(Body::WorkspaceCreated(created)) = &mut event.body {
                created.name = name.clone();
                created.domain = name.clone();
            }
        }
        for view in &mut append.views {
            match view {
                ViewWrite::Workspace(row) => {
                    row.name = name.clone();
                    row.domain = name.clone();
                }
                ViewWrite::Message(row) => row.us -= age_us,
                ViewWrite::Token { hash, row } => {
                    *hash = format!("{random:016x}").repeat(4);
                    row.workspace = workspace.to_string();
                }
                _ => {}
            }
        }
        let outcome = store.append(append).await?;
        ensure!(outcome == Appended::Applied, "cannot write {name}: {outcome:?}");
    }
    Ok(())
}

async fn fill(host: &Host, store: &dyn Store, count: u64) -> Result<()> {
    let template = Box::pin(record_template(host)).await?;
    let write = |number| Box::pin(write_copy(host, store, &template, number));
    stream::iter((1..=count).rev()).map(write).buffer_unordered(CONCURRENCY).try_collect().await
}

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, target, count] = &arguments[..] else { bail!("usage: seed FILE_OR_CASSANDRA_URL COUNT") };
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    let count = count.parse::<u64>()?;
    machine.block_on(async {
        if target.starts_with("cassandra://") {
            let config = cells_store_cassandra::Config {
                url: target.clone(),
                timeout_ms: 60_000,
                ..Default::default()
            };
            return fill(&host, &Box::pin(cells_store_cassandra::connect(&host, &config)).await?, count)
                .await;
        }
        let store = RedbStore::open_file(host.clone(), Path::new(target), StorageConfig::default())?;
        fill(&host, &store, count).await?;
        store.close().await;
        Ok(())
    })
}
