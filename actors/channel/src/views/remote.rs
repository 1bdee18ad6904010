//! Takes reads to the owner of their logs, which may be this node.

use super::ViewCache;
use super::query::{Query, Row, encoded};
use crate::router::Router;
use actors_store::peer_codec::decode_log;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use proto::v1::PeerLog;
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number.
const VIEW_SERVICE: u32 = 152;
/// A reader waits this long for the owner, and then uses the store.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum number of reads that one call serves.
const READS_MAX: usize = READ_ROWS_MAX;

#[derive(Clone, PartialEq, Message)]
struct Read {
    #[prost(message, optional, tag = "1")]
    log: Option<PeerLog>,
    #[prost(message, required, tag = "2")]
    query: Query,
}

#[derive(Clone, PartialEq, Message)]
struct Call {
    #[prost(message, repeated, tag = "1")]
    reads: Vec<Read>,
    /// The rows reflect at least the events up to this seq.
    #[prost(uint64, tag = "2")]
    tail: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Page {
    #[prost(bool, tag = "1")]
    is_served: bool,
    #[prost(message, repeated, tag = "2")]
    rows: Vec<Row>,
}

#[derive(Clone, PartialEq, Message)]
struct Answer {
    #[prost(message, repeated, tag = "1")]
    pages: Vec<Page>,
}

/// Returns a log's owner, if that is another node.
pub(super) fn other_owner(router: &Router, log: &LogId) -> Option<NodeId> {
    let slot = Router::slot(log);
    if let Some(owner) = router.table().now().owner(slot)
        && !router.is_local(slot)
    {
        return Some(owner.node.id.clone());
    }
    None
}

/// Sends reads to the owner of the first one's log. A result is `None` if the owner declines it, is unreachable or
/// slow, or is of a release without the cache.
pub(super) async fn ask(
    router: &Router,
    tail: u64,
    reads: &[(&LogId, &Query)],
) -> Result<Vec<Option<Vec<Row>>>, StoreError> {
    let mut found = vec![None; reads.len()];
    let Some((cache, (first, _))) = ViewCache::of(router).zip(reads.first()) else { return Ok(found) };
    if let Some(rpc) = &cache.rpc
        && let Some(owner) = other_owner(router, first)
    {
        let reads =
            reads.iter().map(|&(log, query)| Read { log: Some(log.into()), query: query.clone() }).collect();
        let call = encoded(&Call { reads, tail });
        let answer = rpc.call(&owner, Priority::Normal, VIEW_SERVICE, call, RESPONSE_TIMEOUT).await;
        let answer = answer.ok().and_then(|answer| Answer::decode(answer).ok()).unwrap_or_default();
        for (rows, page) in found.iter_mut().zip(answer.pages) {
            *rows = page.is_served.then_some(page.rows);
        }
        return Ok(found);
    }
    for (at, rows) in found.iter_mut().enumerate() {
        *rows = cache.serve(router, reads[at].0, tail, reads[at].1).await?;
    }
    Ok(found)
}

pub(super) fn register(router: &Router, rpc: &Rpc) {
    rpc.traffic().classify(&[VIEW_SERVICE], "views");
    rpc.register(
        VIEW_SERVICE,
        Roles::of(&[Role::Gateway, Role::Channels]),
        Arc::new(ViewService(router.clone())),
    );
}

struct ViewService(Router);

impl Service for ViewService {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let router = self.0.clone();
        let Call { reads, tail } = Call::decode(body).unwrap_or_default();
        async move {
            let mut pages = Vec::new();
            for Read { log, query } in reads.into_iter().take(READS_MAX) {
                let Some((cache, log)) = ViewCache::of(&router).zip(decode_log(log).ok()) else { break };
                // After an error the caller reads the store itself, and reports its own result.
                let Ok(rows) = cache.serve(&router, &log, tail, &query).await else { break };
                pages.push(Page { is_served: rows.is_some(), rows: rows.unwrap_or_default() });
            }
            encoded(&Answer { pages })
        }
        .boxed()
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the view service ignored a one-way message");
    }
}
