//! Finds workspaces' homes while this region's store does not answer.
//!
//! A region normally learns of a failover by storing the new home record. If only its store has died, it never does,
//! and its gateways would refuse clients whom the new home could serve. They therefore ask the other regions.
//!
//! Only a claim to be the home counts. A token that no other region knows may be in the lost store, so it is not
//! invalid. Nothing here lets this region serve a workspace.

use super::Forwarder;
use super::locator::{Home, Place};
use super::routing_key::RoutingKey;
use crate::Gateway;
use futures::future::join_all;
use proto::id::WorkspaceId;
use std::time::Duration;

/// The pause between two searches for the homes of the workspaces that have sockets here.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum number of workspaces that are searched for at a time.
const SEARCHES_MAX: usize = 32;
/// The longest wait for the other regions. The store may be back by then.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

impl Gateway {
    /// Asks the sockets of workspaces that have failed over to reconnect. A client that only reads would stay forever.
    pub(super) async fn follow_new_homes(self) {
        loop {
            self.0.host.tick(CHECK_INTERVAL).await;
            let (Some(forwarder), Some(node)) = (self.forwarder(), self.node()) else { continue };
            let router = &node.context.router;
            let relocations = node.gateway.relocations();
            if !router.has_outdated_homes() {
                continue;
            }
            for some in Vec::from_iter(relocations.workspaces()).chunks(SEARCHES_MAX) {
                let searches: Vec<_> =
                    some.iter().map(|id| forwarder.find_home(id, router.last_generation(id) + 1)).collect();
                for id in join_all(searches).await.into_iter().filter_map(|place| place?.workspace) {
                    relocations.send_workspace_away(&self.0.host, &id);
                }
            }
        }
    }
}

impl Forwarder<'_> {
    /// Returns a key's place if another region is its home.
    pub(super) async fn locate_without_store(
        self,
        key: &RoutingKey,
        cached: Option<&Place>,
    ) -> Option<Place> {
        // A replaced home may still claim the workspace, and lack its revocations.
        let is_current = |place: &Place| {
            place
                .workspace
                .as_ref()
                .is_some_and(|id| place.generation >= self.context.router.last_generation(id))
        };

        let place = match (key, cached) {
            // A ticket names its node, so the usual search needs no store.
            (RoutingKey::Issuer(_), _) => return None,
            (_, Some(place @ Place { home: Home::Peer(_), .. })) if is_current(place) => place.clone(),
            (_, Some(Place { workspace: Some(id), home, generation })) => {
                self.find_home(id, generation + u32::from(*home == Home::Here)).await?
            }
            (RoutingKey::Only, _) => {
                self.find_home(&self.only_workspace(Vec::new()).await.workspace?, 0).await?
            }
            _ => self.find_claim(key, 0).await?,
        };
        Some(place).filter(is_current)
    }

    async fn find_home(self, id: &WorkspaceId, generation: u32) -> Option<Place> {
        self.find_claim(&RoutingKey::Workspace(id.to_string()), generation).await
    }

    /// Returns the other region that is a key's home in `generation` or a later one.
    async fn find_claim(self, key: &RoutingKey, generation: u32) -> Option<Place> {
        let found =
            self.context.host.timeout(SEARCH_TIMEOUT, Box::pin(self.ask_peers(key, generation))).await;
        found.ok()?.ok().filter(|place| matches!(place.home, Home::Peer(_)))
    }
}
