//! What failovers in `async` have cut from a workspace's logs, and what their recoveries have reported.
//!
//! These are the only grounds on which logs may disagree. A move and a failover in `sync` give none.

use actors_regions::recovery::Entry;
use actors_store::LogId;
use proto::id::{ConversationId, UserId, WorkspaceId};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

/// A failover in `async`, as the scenario has observed it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Failover {
    /// The generation that it ended.
    pub(crate) generation: u32,
    /// The time from the bound that it reported until the old home's return.
    pub(crate) during: Range<Duration>,
    /// The logs of which the old home had more than the new one.
    pub(crate) cut: BTreeSet<LogId>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Losses {
    pub(crate) failovers: Vec<Failover>,
    pub(crate) report: Vec<Entry>,
}

impl Losses {
    pub(crate) fn is_cut(&self, log: &LogId) -> bool {
        self.failovers.iter().any(|failover| failover.cut.contains(log))
    }

    pub(crate) fn entries_of(&self, log: &LogId) -> impl Iterator<Item = &Entry> {
        let name = log.channel.to_string();
        self.report.iter().filter(move |entry| entry.log == name)
    }

    /// Returns whether an account's creation is reported as lost.
    pub(crate) fn lacks_account(&self, workspace: &WorkspaceId, user: &UserId) -> bool {
        self.lacks(workspace, "userAdded", user.as_str())
    }

    /// Returns whether a conversation's creation is reported as not repeated.
    pub(crate) fn lacks_creation(&self, workspace: &WorkspaceId, channel: &ConversationId) -> bool {
        self.lacks(workspace, "conversationAdded", channel.as_str())
    }

    fn lacks(&self, workspace: &WorkspaceId, kind: &str, target: &str) -> bool {
        let log = LogId::of_workspace(workspace);
        !self.failovers.is_empty()
            && self.entries_of(&log).any(|entry| entry.kind == kind && entry.target == target)
    }
}
