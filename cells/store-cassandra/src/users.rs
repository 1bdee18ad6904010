//! Finds the other processes that are connected to a keyspace.

use crate::schema::local;
use crate::{Database, cql};
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the application name with which Waggle's connections to a keyspace introduce themselves.
pub(crate) fn application_name(keyspace: &str) -> String {
    format!("waggle/{keyspace}")
}

impl Database {
    /// Counts the other Waggle processes that use this keyspace. A database node that does not list its clients to this
    /// role adds none, so 0 is no proof.
    pub async fn other_users(&self) -> usize {
        let (name, mut others) = (application_name(&self.keyspace), BTreeSet::new());
        for node in self.nodes() {
            let mut statement =
                local(if self.is_scylla() { cql::CLIENTS_SCYLLA } else { cql::CLIENTS_CASSANDRA });
            statement.set_load_balancing_policy(Some(SingleTargetLoadBalancingPolicy::new(
                NodeIdentifier::Node(node),
                None,
            )));
            let clients = self.query::<(Option<BTreeMap<String, String>>,)>(statement, ()).await;
            for mut options in clients.into_iter().flatten().filter_map(|(options,)| options) {
                if options.get("APPLICATION_NAME") == Some(&name) {
                    others.extend(options.remove("CLIENT_ID").filter(|id| *id != self.client_id));
                }
            }
        }
        others.len()
    }
}
