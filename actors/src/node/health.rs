//! Collects the cluster's issues and warnings, each with its topic, for `waggle cluster health` and `waggle doctor`.

use super::clock::ClockOffset;
use super::inspect::disk_full_issue;
use super::results::Troubles;
use super::{Node, files, gray, memory, rollback};
use actors_session::write_behind;
use cluster::gray::judge::GrayCell;
use cluster::node::NodeId;
use futures::future::{OptionFuture, join3};
use proto::v1::FactsAnswer;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum time for a warning that reads the store. A store that does not respond is reported elsewhere.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// What an issue or a warning is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Topic {
    /// Nodes, cells, regions and slots.
    Cluster,
    Store,
    Clock,
    Disk,
    Memory,
    Files,
    /// Jobs on files that are set aside.
    Jobs,
    Mail,
    Restore,
}

/// A sentence for the operator.
#[derive(Debug, Clone)]
pub(super) struct Sentence {
    pub(super) topic: Topic,
    pub(super) text: String,
}

/// A list of sentences.
#[derive(Debug, Default)]
pub(super) struct Sentences(pub(super) Vec<Sentence>);

impl Sentences {
    pub(super) fn add(&mut self, topic: Topic, texts: impl IntoIterator<Item = String>) {
        self.0.extend(texts.into_iter().map(|text| Sentence { topic, text }));
    }

    fn texts(self) -> Vec<String> {
        self.0.into_iter().map(|sentence| sentence.text).collect()
    }
}

/// The cluster's health, as one node sees it.
#[derive(Debug, Default)]
pub(super) struct Health {
    pub(super) issues: Sentences,
    /// What an operator should know, although it does not make the cluster unhealthy.
    pub(super) warnings: Sentences,
    gray_cells: Vec<GrayCell>,
    storing_regions: Option<Value>,
}

impl From<Health> for Troubles {
    fn from(Health { issues, warnings, gray_cells, storing_regions }: Health) -> Self {
        Self { troubles: issues.texts(), warnings: warnings.texts(), gray_cells, storing_regions }
    }
}

type Stats = BTreeMap<NodeId, (FactsAnswer, ClockOffset)>;

impl Node {
    /// Returns the cluster's issues and warnings.
    pub(super) async fn health(&self) -> Health {
        let gray = gray::gray_cells(&self.context, self.cluster.as_ref());
        let regions = OptionFuture::from(actors_regions::health(&self.context));
        let stored =
            join3(self.restore_warning(), self.future_logs_warning(), files::set_aside_warning(self));
        let ((stats, gray_cells, regions), (restore, future_logs, set_aside)) =
            futures::join!(Box::pin(join3(self.collect_stats(), gray, regions)), Box::pin(stored));
        let (storing_regions, region_issues) = regions.unzip();

        let mut issues = Sentences::default();
        issues.add(Topic::Cluster, self.overview().health_issues());
        self.add_issues_of_nodes(&stats, &mut issues);
        self.add_obstacles(&mut issues);
        issues.add(Topic::Cluster, gray_cells.iter().map(ToString::to_string));
        issues.add(Topic::Cluster, region_issues.into_iter().flatten());

        let mut warnings = warnings_of_nodes(&stats);
        warnings.add(Topic::Restore, restore);
        warnings.add(Topic::Store, self.store_warnings());
        warnings.add(Topic::Cluster, self.overview().health_warning());
        warnings.add(Topic::Clock, future_logs.into_iter().chain(self.held_retention_warning()));
        warnings.add(Topic::Jobs, set_aside);
        Health { issues, warnings, gray_cells, storing_regions }
    }

    fn add_issues_of_nodes(&self, stats: &Stats, issues: &mut Sentences) {
        for (node, (stats, clock)) in stats {
            if stats.disk_full {
                issues.add(Topic::Disk, [disk_full_issue(node)]);
            }
            issues.add(Topic::Store, write_behind::health_issue(node, stats.journal_percent));
            issues.add(Topic::Clock, clock.health_issue(node.as_str(), self.me.id.as_str()));
            if !stats.clock_issue.is_empty() {
                issues.add(Topic::Clock, [stats.clock_issue.clone()]);
            }
        }
        issues.add(Topic::Cluster, self.unknown_next_regions(stats));
    }
}

fn warnings_of_nodes(stats: &Stats) -> Sentences {
    let mut warnings = Sentences::default();
    for (node, (stats, _)) in stats {
        if stats.memory.as_ref().is_some_and(|memory| memory.is_full) {
            warnings.add(Topic::Memory, [memory::full_warning(node)]);
        }
        warnings.add(Topic::Files, files::storage_warning(node, &stats.jobs));
        if stats.users_with_lost_events > 0 {
            warnings.add(Topic::Restore, [rollback::unmarked_warning(node, stats.users_with_lost_events)]);
        }
        if !stats.mail_failure.is_empty() {
            warnings
                .add(Topic::Mail, [format!("the last email of {node} has failed: {}", stats.mail_failure)]);
        }
    }
    warnings
}
