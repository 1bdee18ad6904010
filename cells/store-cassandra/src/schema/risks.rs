//! Finds settings of the database that work until a zone is lost or a large append arrives.

use super::{REPLICAS, Report, local, replicas_in};
use crate::engine::WRITE_BYTES_MAX;
use crate::{Database, OpenError, cql};
use scylla::cluster::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const MIB: usize = 1 << 20;

/// Reads a size such as `8192KiB`. ScyllaDB gives a bare number of MiB, and 0 for no limit.
fn parse_size(text: &str) -> Option<usize> {
    let mut units = [("KiB", 1 << 10), ("MiB", MIB), ("GiB", 1 << 30), ("B", 1), ("", MIB)].into_iter();
    let (number, unit) = units.find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit)))?;
    number.parse::<usize>().ok()?.checked_mul(unit).filter(|bytes| *bytes > 0)
}

impl Database {
    /// Returns the replication of `system_auth`, if logins depend on it. ScyllaDB keeps its roles on every node.
    #[cluster::boxed]
    pub(super) async fn auth_replication(&self) -> Result<BTreeMap<String, String>, OpenError> {
        if self.config.username.is_empty() || self.is_scylla() {
            return Ok(BTreeMap::new());
        }
        Ok(self.keyspace_settings("system_auth").await?.unwrap_or_default().0)
    }

    async fn size(&self, node: &Arc<Node>, name: &str) -> Option<usize> {
        parse_size(&self.setting(node, name).await?)
    }

    /// Returns a node's limits on the size of a write and of a value.
    pub(super) async fn size_limits(&self, node: &Arc<Node>) -> (Option<usize>, Option<usize>) {
        if !self.is_scylla() {
            let write = self.size(node, "max_mutation_size").await;
            return (write, self.size(node, "column_value_size_fail_threshold").await);
        }
        let tables =
            self.query::<(Option<bool>,)>(local(cql::GUARDED_TABLES_SCYLLA), (self.keyspace.clone(),));
        let is_guarded = tables.await.is_ok_and(|tables| tables.contains(&(Some(true),)));
        let write = self.size(node, "commitlog_segment_size_in_mb").await.map(|segment| segment / 2);
        let value = self.size(node, "large_cell_fail_threshold_mb").await;
        (write, if is_guarded { value } else { None })
    }
}

impl Report {
    /// Returns the size of the largest write that every node can store.
    pub(crate) fn write_bytes_max(&self) -> Option<usize> {
        self.nodes.iter().filter_map(|node| node.write_bytes_max).min()
    }

    /// Returns the settings for which a starting node warns, and `store check` fails.
    pub(super) fn risks(&self) -> Vec<String> {
        let (write, value) = if self.is_scylla {
            ("half of commitlog_segment_size_in_mb", "large_cell_fail_threshold_mb")
        } else {
            ("max_mutation_size, or half of commitlog_segment_size", "column_value_size_fail_threshold")
        };
        let mut risks = Vec::from_iter(self.login_risk());
        for node in &self.nodes {
            for (limit, setting) in [(node.write_bytes_max, write), (node.value_bytes_max, value)] {
                let Some(limit) = limit.filter(|limit| *limit < WRITE_BYTES_MAX) else { continue };
                risks.push(format!(
                    "database node {} takes at most {limit} bytes at once ({setting}), so bursts of long messages \
                     are refused; raise that limit to {} MiB",
                    node.address,
                    WRITE_BYTES_MAX / MIB
                ));
            }
        }
        risks
    }

    /// Cassandra reads a role and its permissions at a quorum every few seconds, even for an open connection.
    fn login_risk(&self) -> Option<String> {
        let class = self.auth_replication.get("class")?.rsplit('.').next()?;
        let replicas = replicas_in(&self.auth_replication, &self.datacenter);
        let datacenter = &self.datacenter;
        let needed = match class {
            "NetworkTopologyStrategy" => REPLICAS,
            // It ignores racks, so one zone may hold a majority unless every node has a replica.
            "SimpleStrategy" => self.nodes.len().max(REPLICAS),
            _ => return None,
        };
        (self.replicas >= REPLICAS && replicas < needed).then(|| {
            format!(
                "system_auth has {replicas} replica(s) with {class}, so the loss of one zone can stop all logins \
                 and statements; run `ALTER KEYSPACE system_auth WITH replication = \
                 {{'class': 'NetworkTopologyStrategy', '{datacenter}': {REPLICAS}}}`, naming any other data centres \
                 too, and then `nodetool repair --full system_auth` on every database node"
            )
        })
    }

    pub(super) fn rack_warning(&self) -> Option<String> {
        let racks = self.nodes.iter().map(|node| &node.rack).collect::<BTreeSet<_>>().len();
        (self.replicas >= REPLICAS && racks < REPLICAS).then(|| {
            format!(
                "data centre {} has only {racks} rack(s), so one zone may hold a majority of a row's replicas; use \
                 {REPLICAS} zones, each as a rack of its own",
                self.datacenter
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::NodeReport;
    use super::*;

    fn cluster(nodes: usize, racks: usize) -> Report {
        let node = |number: usize| NodeReport { rack: (number % racks).to_string(), ..NodeReport::default() };
        let replicas = nodes.min(3);
        let nodes = (0..nodes).map(node).collect();
        Report { datacenter: "dc".into(), replicas, nodes, ..Report::default() }
    }

    #[test]
    fn logins_and_rows_must_outlast_a_zone() {
        for (nodes, class, key, count, risks) in [
            (1, "SimpleStrategy", "replication_factor", "1", 0),
            (3, "SimpleStrategy", "replication_factor", "1", 1),
            (3, "SimpleStrategy", "replication_factor", "3", 0),
            (6, "SimpleStrategy", "replication_factor", "3", 1),
            (6, "NetworkTopologyStrategy", "dc", "2", 1),
            (6, "NetworkTopologyStrategy", "other", "3", 1),
            (6, "NetworkTopologyStrategy", "dc", "3", 0),
        ] {
            let auth_replication =
                [("class".into(), format!("locator.{class}")), (key.into(), count.into())].into();
            let report = Report { auth_replication, ..cluster(nodes, 3) };
            assert_eq!(report.risks().len(), risks, "{report:?}");
        }
        assert_eq!([1, 2, 3].map(|racks| cluster(6, racks).rack_warning().is_some()), [true, true, false]);
    }

    #[test]
    fn limits_below_the_largest_append_are_risks() {
        for (risks, sizes) in [(2, ["2MiB", "8191KiB", "100B", "2"]), (0, ["8192KiB", "1GiB", "0", "null"])] {
            for size in sizes {
                let mut report = cluster(3, 3);
                let limit = parse_size(size);
                report.nodes[1].write_bytes_max = limit;
                report.nodes[2].value_bytes_max = limit;
                assert_eq!(report.risks().len(), risks, "{size}");
            }
        }
    }
}
