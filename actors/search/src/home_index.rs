//! Lets a gateway in a remote region search the index of a gateway in the home region. An index of its own would need
//! every message to cross between the regions once more.
//!
//! Calls and responses are JSON. A call that fails makes the search read the store, as with any failing index.

use crate::condition::Condition;
use crate::index::{Change, FORMAT, HITS_MAX, Hit, Hits, Index, Order, Request};
use actors_channel::consumer::changes::{log_name, parse_log_name};
use actors_channel::consumer::{ConsumerError, SinkFuture};
use actors_store::LogId;
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::placement::preferred_gateway;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use proto::id::{ConversationId, WorkspaceId};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number.
const HOME_INDEX_SERVICE: u32 = 221;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const ORDERS: [Order; 3] = [Order::Relevance, Order::Newest, Order::Oldest];

/// The index of a remote gateway. It holds nothing, and always asks the same home gateway while that is connected.
pub struct HomeIndex {
    me: NodeId,
    rpc: Rpc,
}

impl HomeIndex {
    /// Creates the index of the remote gateway `me`.
    pub fn new(me: NodeId, rpc: Rpc) -> Self {
        Self { me, rpc }
    }

    /// Lets remote gateways search this node's index.
    pub fn serve(rpc: &Rpc, index: Arc<dyn Index>) {
        rpc.register(HOME_INDEX_SERVICE, Roles::of(&[Role::Gateway]), Arc::new(IndexService(index)));
    }

    fn home_gateway(&self) -> Option<NodeId> {
        let peers = self.rpc.peers();
        let regions = self.rpc.regions().map();
        let key = self.me.as_str().as_bytes();
        let has_index = |peer: &&NodeId| !regions.is_remote(peer) && self.rpc.roles(peer).has(Role::Gateway);
        preferred_gateway(peers.keys().filter(has_index), (key, key), 1).cloned()
    }

    fn ask<T: Send + 'static>(
        &self,
        call: &Value,
        decode: fn(&Value) -> Option<T>,
    ) -> SinkFuture<'static, T> {
        let Some(gateway) = self.home_gateway() else {
            return ready(Err(ConsumerError("no gateway of the home region is connected".to_owned())))
                .boxed();
        };
        let body = Bytes::from(call.to_string());
        let response = self.rpc.call(&gateway, Priority::Urgent, HOME_INDEX_SERVICE, body, RESPONSE_TIMEOUT);
        async move {
            let failed = |why: String| ConsumerError(format!("cannot use the index of {gateway}: {why}"));
            let response = response.await.map_err(|error| failed(error.to_string()))?;
            let response: Value = serde_json::from_slice(&response).unwrap_or_default();
            let why = response["error"].as_str().unwrap_or("its response is invalid").to_owned();
            decode(&response["result"]).ok_or_else(|| failed(why))
        }
        .boxed()
    }
}

/// Returns the name of a call that only a gateway with the same format answers. Another would miss matches silently.
fn versioned(call: &str) -> String {
    format!("{call}/{FORMAT}")
}

fn read_only<T: Send + 'static>() -> SinkFuture<'static, T> {
    ready(Err(ConsumerError("a remote gateway cannot change the home region's index".to_owned()))).boxed()
}

impl Index for HomeIndex {
    /// Only owners fill a shared index, and a remote gateway owns nothing.
    fn is_shared(&self) -> bool {
        true
    }
    fn is_forwarded(&self) -> bool {
        true
    }
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        let names: Vec<String> = logs.iter().map(log_name).collect();
        self.ask(&json!({ versioned("cursors"): names }), |result| list(result, Value::as_u64))
    }
    fn apply(&self, _: Vec<Change>, _: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        read_only()
    }
    fn remove(&self, _: WorkspaceId, _: Condition) -> SinkFuture<'_, ()> {
        read_only()
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        let order = ORDERS.iter().position(|order| *order == request.order);
        let search =
            json!([request.workspace.as_str(), encode_condition(&request.condition), order, request.limit]);
        self.ask(&json!({ versioned("search"): search }), decode_hits)
    }
    /// The home gateways clear their own indexes.
    fn clear(&self) -> SinkFuture<'_, ()> {
        ready(Ok(())).boxed()
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        self.ask(&json!({ "count": true }), Value::as_u64)
    }
}

/// Answers the calls of remote gateways.
struct IndexService(Arc<dyn Index>);

async fn answer(index: Arc<dyn Index>, call: Value) -> Result<Value, ConsumerError> {
    if let Some(logs) = list(&call[versioned("cursors")], |name| parse_log_name(name.as_str()?)) {
        return Ok(Value::from(index.cursors(logs).await?));
    }
    if let Some(request) = decode_request(&call[versioned("search")]) {
        return Ok(encode_hits(&index.search(request).await?));
    }
    if call["count"] == true {
        return Ok(Value::from(index.count().await?));
    }
    Err(ConsumerError("the call is invalid, or is for another format of the index".to_owned()))
}

impl Service for IndexService {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let respond = |result: Result<Value, ConsumerError>| {
            let response = match result {
                Ok(result) => json!({ "result": result }),
                Err(error) => json!({ "error": error.to_string() }),
            };
            Bytes::from(response.to_string())
        };
        answer(self.0.clone(), serde_json::from_slice(&body).unwrap_or_default()).map(respond).boxed()
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the home index ignored a one-way message");
    }
}

fn list<T>(value: &Value, decode: fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_array()?.iter().map(decode).collect()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

fn size(value: &Value) -> Option<usize> {
    usize::try_from(value.as_u64()?).ok()
}

fn encode_condition(condition: &Condition) -> Value {
    let each = |conditions: &[Condition]| -> Vec<Value> { conditions.iter().map(encode_condition).collect() };
    match condition {
        Condition::Phrase(words) => json!(["phrase", words]),
        Condition::Prefix(prefix) => json!(["prefix", prefix]),
        Condition::AnyTag(tags) => json!(["tags", tags]),
        Condition::Time(range) => json!(["time", range.start, range.end]),
        Condition::All(all) => json!(["all", each(all)]),
        Condition::Any(any) => json!(["any", each(any)]),
        Condition::Not(condition) => json!(["not", encode_condition(condition)]),
    }
}

/// The JSON parser limits the depth of the recursion.
fn decode_condition(value: &Value) -> Option<Condition> {
    Some(match value[0].as_str()? {
        "phrase" => Condition::Phrase(list(&value[1], text).filter(|words| !words.is_empty())?),
        "prefix" => Condition::Prefix(text(&value[1])?),
        "tags" => Condition::AnyTag(list(&value[1], text)?.into_iter().collect()),
        "time" => Condition::Time(value[1].as_u64()?..value[2].as_u64()?),
        "all" => Condition::All(list(&value[1], decode_condition)?),
        "any" => Condition::Any(list(&value[1], decode_condition)?),
        "not" => decode_condition(&value[1])?.negated(),
        _ => return None,
    })
}

fn decode_request(value: &Value) -> Option<Request> {
    Some(Request {
        workspace: WorkspaceId::parse(value[0].as_str()?).ok()?,
        condition: decode_condition(&value[1])?,
        order: *ORDERS.get(size(&value[2])?)?,
        limit: size(&value[3])?.clamp(1, HITS_MAX),
    })
}

fn encode_hits(found: &Hits) -> Value {
    let hits: Vec<Value> =
        found.hits.iter().map(|hit| json!([hit.us, hit.channel.as_str(), hit.thread_us])).collect();
    json!([found.total, hits])
}

fn decode_hit(value: &Value) -> Option<Hit> {
    let channel = ConversationId::parse(value[1].as_str()?).ok()?;
    Some(Hit { us: value[0].as_u64()?, channel, thread_us: value[2].as_u64()? })
}

fn decode_hits(value: &Value) -> Option<Hits> {
    Some(Hits { total: size(&value[0])?, hits: list(&value[1], decode_hit)? })
}
