//! Whether any other workspace was active recently. It is pure, and takes constant time and memory.

use proto::id::WorkspaceId;
use std::time::Duration;

#[derive(Debug, Default)]
pub(super) struct Neighbours {
    /// The workspace that was active last, and when.
    latest: Option<(WorkspaceId, Duration)>,
    /// When any workspace other than that one was last active.
    others_at: Option<Duration>,
}

impl Neighbours {
    pub(super) fn record(&mut self, workspace: &WorkspaceId, now: Duration) {
        match &mut self.latest {
            Some((latest, at)) if latest == workspace => *at = now,
            latest => self.others_at = latest.replace((workspace.clone(), now)).map(|(_, at)| at),
        }
    }

    /// Returns whether a workspace other than this one was active within `period`.
    pub(super) fn any_within(&self, workspace: &WorkspaceId, now: Duration, period: Duration) -> bool {
        let at = match &self.latest {
            Some((latest, at)) if latest != workspace => Some(*at),
            _ => self.others_at,
        };
        at.is_some_and(|at| now.saturating_sub(at) < period)
    }
}
