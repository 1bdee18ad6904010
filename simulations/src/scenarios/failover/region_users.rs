//! The users of the regions scenario. Each connects in its own region, as long as that accepts clients.

use super::fixture::{FailoverCluster, user, workspace};
use super::regions::{INVARIANT, OWNERS, SETTLED_WITHIN, region_of};
use super::{POLL_INTERVAL, subscriber};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// One user in the home region, and one at each remote gateway.
pub(super) const USER_COUNT: usize = 5;
/// The time that a client needs to connect across the longest distance: DNS, TCP, TLS and the WebSocket upgrade. It is
/// longer than the presence grace of a cluster with one region.
const CONNECT_TIME: Duration = Duration::from_millis(1200);

/// All users. Cheap to clone.
#[derive(Clone)]
pub(super) struct Users {
    fixture: Arc<FailoverCluster>,
    /// The node to which each user is connected.
    gateways: Arc<Mutex<BTreeMap<usize, usize>>>,
    reconnect: Arc<Notify>,
}

impl Users {
    pub(super) fn new(fixture: &Arc<FailoverCluster>) -> Self {
        Self { fixture: fixture.clone(), gateways: Default::default(), reconnect: Default::default() }
    }

    /// Connects all users. From then on, no user may see another as away.
    pub(super) async fn start(&self) {
        for person in 0..USER_COUNT {
            self.fixture.clients.spawn("listens", self.clone().stay_connected(person));
        }
        // A user who was seen as away before connecting is reported as active after the flap limit.
        self.fixture.world.sleep(2 * SETTLED_WITHIN).await;
        self.fixture.clients.spawn("watches presence", self.clone().watch_presence());
    }

    /// Returns the node to which a user is connected.
    pub(super) fn gateway_of(&self, person: usize) -> Option<usize> {
        self.gateways.lock().get(&person).copied()
    }

    /// Returns the users that are connected in a region.
    pub(super) fn in_region(&self, region: usize) -> Vec<usize> {
        self.gateways
            .lock()
            .iter()
            .filter(|(_, node)| region_of(**node) == region)
            .map(|(person, _)| *person)
            .collect()
    }

    /// Makes all users drop their connections without notice, and connect in their own regions again.
    pub(super) fn reconnect(&self) {
        self.reconnect.notify_waiters();
    }

    /// Returns the gateway that a node names for a user.
    fn named_by(&self, number: usize, person: usize) -> Option<usize> {
        let (_, node) = self.fixture.node(number).filter(|(_, node)| !node.gateway.is_draining())?;
        let url = node.context.placement.preferred_url(&workspace(), &user(person), "connect")?;
        (0..self.fixture.node_count())
            .find(|named| url == format!("ws://{}/connect", self.fixture.name(*named)))
    }

    /// Returns a user's own gateway if it is ready, or else the one that it names, or else one in the home region.
    fn choose_gateway(&self, person: usize) -> Option<usize> {
        let own = person.checked_sub(1).map(|remote| OWNERS + remote);
        let is_ready = |number: &usize| {
            let node = self.fixture.node(*number);
            node.is_some_and(|(_, node)| {
                !node.gateway.is_draining() && !node.gateway.relocations().is_drained()
            })
        };
        own.filter(is_ready).or_else(|| self.named_by(own?, person)).or_else(|| self.named_by(0, person))
    }

    async fn stay_connected(self, person: usize) {
        loop {
            self.fixture.world.sleep(CONNECT_TIME).await;
            let Some(number) = self.choose_gateway(person) else { continue };
            let Some(at) = self.fixture.node(number) else { continue };
            self.gateways.lock().insert(person, number);
            tokio::select! {
                biased;
                () = self.reconnect.notified() => {}
                () = subscriber::run_session(&self.fixture, person, &at) => {}
            }
            self.gateways.lock().remove(&person);
        }
    }

    /// Reports a user who is seen as away. Presence changes are seconds apart, so none escapes the polling.
    async fn watch_presence(self) {
        loop {
            if let Some(detail) = self.find_absence() {
                return self.fixture.world.violate(INVARIANT.violation(detail));
            }
            self.fixture.world.sleep(POLL_INTERVAL).await;
        }
    }

    fn find_absence(&self) -> Option<String> {
        let history = self.fixture.history();
        history.presence.iter().find_map(|(watcher, seen)| {
            let (away, _) = seen.iter().find(|(_, is_active)| !**is_active)?;
            Some(format!("user {watcher} sees {away} as away, although that user at most changed regions"))
        })
    }

    /// Returns whether every user has been told the presence of all users.
    pub(super) fn know_each_other(&self) -> bool {
        self.fixture.history().presence.values().filter(|seen| seen.len() == USER_COUNT).count() == USER_COUNT
    }
}
