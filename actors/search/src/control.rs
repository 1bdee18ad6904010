//! The operator's commands for search, which apply to every node that indexes.

use crate::index::FORMAT;
use crate::service::{Indexing, Search};
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{LinkedPeer, Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use proto::id::WorkspaceId;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number. A call is the name of a step, and its response is the node's status as JSON.
const SEARCH_SERVICE: u32 = 141;
/// The start of the step that reports a change of language. The workspace's id follows.
const LANGUAGE_STEP: &str = "language:";
/// Time within which a node must complete a step. Pausing waits for the current batch.
const STEP_TIMEOUT: Duration = Duration::from_secs(8);

/// Runs commands on this node and its peers.
#[derive(Clone)]
pub struct Control {
    me: NodeId,
    search: Search,
    rpc: Option<Rpc>,
}

impl Control {
    /// Creates the control of a node, and lets its peers call it.
    pub fn start(me: NodeId, search: Search, rpc: Option<Rpc>) -> Self {
        let control = Self { me, search, rpc };
        control
            .rpc
            .iter()
            .for_each(|rpc| rpc.register(SEARCH_SERVICE, Roles::ALL, Arc::new(control.clone())));
        control
    }

    /// Runs `status`, `pause`, `resume` or `reindex`, and returns each node's status, which may have an `error`.
    pub async fn run(&self, command: &str) -> Vec<Value> {
        if command != "reindex" {
            return self.on_all_nodes(command).await;
        }
        // No node may write while the index is cleared, or a cursor could end up ahead of its documents.
        let is_failed = |status: &Value| status["state"] == "failed";
        let mut failures: Vec<Value> =
            self.on_all_nodes("pause").await.into_iter().filter(is_failed).collect();
        if failures.is_empty() {
            let is_shared =
                |indexing: &Indexing| indexing.index.is_shared() && !indexing.index.is_forwarded();
            failures = if self.search.indexing().is_some_and(is_shared) {
                vec![self.step("clear").await]
            } else {
                self.on_all_nodes("clear").await
            };
            failures.retain(is_failed);
        }
        let mut nodes = self.on_all_nodes("resume").await;
        nodes.retain(|status| failures.iter().all(|failure| failure["node"] != status["node"]));
        nodes.extend(failures);
        nodes.sort_by_key(|status| status["node"].to_string());
        nodes
    }

    /// Tells all nodes that a workspace's language has changed. A node that misses this finds out in its next check.
    pub(crate) async fn announce_language(self, workspace: WorkspaceId) {
        self.on_all_nodes(&format!("{LANGUAGE_STEP}{workspace}")).await;
    }

    pub(crate) async fn on_all_nodes(&self, step: &str) -> Vec<Value> {
        let mut nodes = vec![self.step(step).await];
        if let Some(rpc) = &self.rpc {
            let serves = Roles::of(&[Role::Gateway, Role::Channels]);
            let peers = rpc.peers().into_keys().filter(|peer| rpc.roles(peer).has_any(serves));
            let call = async |peer: NodeId| {
                let body = Bytes::from(step.to_owned());
                match rpc.call(&peer, Priority::Normal, SEARCH_SERVICE, body, STEP_TIMEOUT).await {
                    Ok(status) => {
                        serde_json::from_slice(&status).unwrap_or_else(|error| failed(&peer, error))
                    }
                    Err(error) => failed(&peer, error),
                }
            };
            nodes.extend(join_all(peers.map(call)).await);
        }
        nodes.sort_by_key(|status| status["node"].to_string());
        nodes
    }

    pub(crate) async fn step(&self, step: &str) -> Value {
        let Some(Indexing { index, consumer }) = self.search.indexing() else {
            return json!({ "node": self.me.as_str(), "state": "off" });
        };
        if let Some(Ok(workspace)) = step.strip_prefix(LANGUAGE_STEP).map(WorkspaceId::parse) {
            self.search.follow_language(workspace);
            return json!({ "node": self.me.as_str(), "state": "indexing" });
        }

        match step {
            "pause" => consumer.set_paused(true).await,
            "resume" => {
                consumer.backlog().request_sweep();
                consumer.set_paused(false).await;
            }
            // Waits for the current batch.
            "settle" => consumer.set_paused(consumer.status().is_paused).await,
            "sweep" => consumer.backlog().request_sweep(),
            "clear" => {
                if let Err(error) = index.clear().await {
                    return failed(&self.me, error);
                }
            }
            _ => {}
        }

        let messages = index.count().await;
        let status = consumer.status();
        let error = messages.clone().err().or(status.error);
        let state = match &error {
            _ if status.is_paused => "paused",
            Some(_) => "retrying",
            None if status.is_sweeping || status.logs_behind > 0 => "indexing",
            None => "current",
        };
        json!({
            "node": self.me.as_str(),
            "state": state,
            "format": FORMAT,
            "messages": messages.ok(),
            "conversations_behind": status.logs_behind,
            "lag_ms": status.lag.as_millis() as u64,
            "error": error.map(|error| error.to_string()),
        })
    }
}

fn failed(node: &NodeId, error: impl std::fmt::Display) -> Value {
    json!({ "node": node.as_str(), "state": "failed", "error": error.to_string() })
}

impl Service for Control {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let control = self.clone();
        async move { control.step(&String::from_utf8_lossy(&body)).await.to_string().into() }.boxed()
    }

    /// A change of language may have been announced while the link was down.
    fn peer(&self, _: &NodeId, up: Option<LinkedPeer>) {
        if up.is_some() {
            self.search.check_languages();
        }
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the search service ignored a one-way message");
    }
}
