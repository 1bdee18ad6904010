//! Removes a shared index of the previous format, which would otherwise keep erased text for ever. During a rolling
//! upgrade, the older nodes still use it.

use crate::control::Control;
use crate::index::Index;
use cluster::host::Host;
use cluster::jobs::{Job, JobError, Next, Work};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// Delay before the first check, in which the node connects to its peers.
const FIRST_DELAY: Duration = Duration::from_secs(5);
/// Interval between checks. They never end, because an older node that returns creates its index again.
const INTERVAL: Duration = Duration::from_secs(600);

/// Starts the job on a node that uses a shared index.
pub fn start_removal(host: &Host, index: Arc<dyn Index>, control: Control) {
    let job = Job::every("search upgrade", INTERVAL).first_after(FIRST_DELAY);
    job.spawn(host, Removal { index, control });
}

struct Removal {
    index: Arc<dyn Index>,
    control: Control,
}

impl Work for Removal {
    async fn run(&mut self) -> Result<Next, JobError> {
        if self.index.has_previous_format().await?
            && !self.control.on_all_nodes("status").await.iter().any(is_older)
        {
            self.index.remove_previous_format().await?;
            tracing::info!("removed the search index of the previous format");
        }
        Ok(Next::AsScheduled)
    }
}

/// Returns whether a node with this status uses the previous format, which it does not report.
fn is_older(status: &Value) -> bool {
    status.get("messages").is_some() && status.get("format").is_none()
}
