//! The directory, from which remote nodes learn their peers' addresses. Other nodes learn them from gossip.
//!
//! Owns: this node's entry, and a cache of the entries of its connected peers.
//! Promises: a listing holds only this node and connected peers, each as it describes itself.
//! May lose: a peer that does not respond in time; the next listing asks it again.
//! Never does: send anything in a cluster without remote nodes.

use super::Location;
use crate::node::{BootId, NodeId};
use crate::transport::link::Priority;
use crate::transport::link::roles::Roles;
use crate::transport::rpc::{Rpc, Service};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use proto::v1::{DirectoryAnswer, DirectoryCall, DirectoryEntry};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

/// The RPC service number.
const DIRECTORY_SERVICE: u32 = 220;
/// The timeout for one peer's entry.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for a listing, which may have to wait for entries.
const LISTING_TIMEOUT: Duration = Duration::from_secs(3);

/// A node's directory service. Cheap to clone.
#[derive(Clone)]
pub struct Directory(Arc<Shared>);

struct Shared {
    rpc: Rpc,
    own: DirectoryEntry,
    peers: Mutex<BTreeMap<NodeId, (BootId, DirectoryEntry)>>,
}

impl Directory {
    /// Registers the service of a node. `address` is for its own region, and `remote_address` for the others.
    pub fn register(rpc: &Rpc, node: &NodeId, address: String, remote_address: String) -> Self {
        let Location { region, is_remote } = rpc.regions().map().settings().location();
        let node = node.to_string();
        let region = region.to_string();
        let own = DirectoryEntry { node, region, is_remote, address, remote_address };
        let directory = Self(Arc::new(Shared { rpc: rpc.clone(), own, peers: Mutex::default() }));
        rpc.register(DIRECTORY_SERVICE, Roles::ALL, Arc::new(directory.clone()));
        directory
    }

    /// Replaces `known` with a peer's listing. Returns false, and changes nothing, if the peer does not respond.
    pub async fn refresh(&self, peer: &NodeId, known: &mut DirectoryAnswer) -> bool {
        let call = DirectoryCall { with_peers: true, digest: known.digest };
        let Some(answer) = self.ask(peer, call, LISTING_TIMEOUT).await else { return false };
        if answer.digest != known.digest {
            *known = answer;
        }
        true
    }

    async fn ask(&self, peer: &NodeId, call: DirectoryCall, limit: Duration) -> Option<DirectoryAnswer> {
        let answer =
            self.0.rpc.call(peer, Priority::Urgent, DIRECTORY_SERVICE, call.encode_to_vec().into(), limit);
        DirectoryAnswer::decode(answer.await.ok()?).ok()
    }

    fn cache(&self) -> MutexGuard<'_, BTreeMap<NodeId, (BootId, DirectoryEntry)>> {
        self.0.peers.lock()
    }

    /// Fetches a peer's own entry. The name in it is the one that the link has authenticated.
    async fn fetch(self, peer: NodeId, boot: BootId) {
        let answer = self.ask(&peer, DirectoryCall::default(), ENTRY_TIMEOUT).await;
        if let Some(entry) = answer.and_then(|answer| answer.entries.into_iter().next()) {
            let entry = DirectoryEntry { node: peer.to_string(), ..entry };
            self.cache().insert(peer, (boot, entry));
        }
    }

    async fn answer(self, call: DirectoryCall) -> DirectoryAnswer {
        let mut answer = DirectoryAnswer { entries: vec![self.0.own.clone()], digest: 0 };
        if !call.with_peers {
            return answer;
        }
        let mut missing = self.0.rpc.peers();
        self.cache().retain(|peer, (boot, _)| missing.get(peer) == Some(&*boot));
        missing.retain(|peer, _| !self.cache().contains_key(peer));
        let fetches: Vec<_> =
            missing.into_iter().map(|(peer, boot)| self.clone().fetch(peer, boot)).collect();
        join_all(fetches).await;
        answer.entries.extend(self.cache().values().map(|(_, entry)| entry.clone()));
        // Sorted, so that all nodes with the same peers compute the same digest.
        answer.entries.sort_by(|one, other| one.node.cmp(&other.node));
        answer.digest = xxh3_64(&answer.encode_to_vec());
        if answer.digest == call.digest {
            answer.entries.clear();
        }
        answer
    }
}

impl Service for Directory {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let call = DirectoryCall::decode(body).unwrap_or_default();
        self.clone().answer(call).map(|answer| Bytes::from(answer.encode_to_vec())).boxed()
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the directory ignored a one-way message");
    }
}
