//! Limits the requests with which a gateway in a remote region catches up. After an outage, all its logs need a new
//! subscription and a repair at the same moment, and so do those of every other gateway there.

use super::Router;
use actors_store::{LogId, READ_ROWS_MAX};
use cluster::node::NodeId;
use parking_lot::Mutex;
use proto::id::ChannelId;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The number of events in one repair. The owner also limits its size.
const REPAIR_EVENTS_MAX: usize = 256;

/// A kind of request. Each has its own limit at each owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CatchUp {
    /// Any request for a user's log. Those carry token revocations and presence, so they wait for no other log.
    User,
    /// A renewed subscription.
    Subscription,
    /// A read of missed events.
    Repair,
}

impl CatchUp {
    /// Returns the metric label, and the maximum number of concurrent requests to one owner.
    fn label_and_limit(self) -> (&'static str, usize) {
        match self {
            Self::User => ("user", 1024),
            Self::Subscription => ("subscription", 256),
            Self::Repair => ("repair", 32),
        }
    }
}

/// The limits of one gateway, by owner. An unreachable owner thus delays only its own logs.
#[derive(Default)]
pub(crate) struct CatchUpLimits(Mutex<BTreeMap<(NodeId, CatchUp), Arc<Semaphore>>>);

impl CatchUpLimits {
    fn of(&self, owner: NodeId, kind: CatchUp) -> Arc<Semaphore> {
        let mut limits = self.0.lock();
        limits
            .entry((owner, kind))
            .or_insert_with(|| Arc::new(Semaphore::new(kind.label_and_limit().1)))
            .clone()
    }
}

/// The permission for one request. Dropping it admits the next.
pub struct CatchUpPermit(Option<OwnedSemaphorePermit>);

impl CatchUpPermit {
    /// Returns the number of events that a repair may read.
    pub fn events_max(&self) -> usize {
        if self.0.is_some() { REPAIR_EVENTS_MAX } else { READ_ROWS_MAX }
    }
}

impl Router {
    /// Waits until a request about this log may be sent. In the home region it returns at once.
    pub async fn catch_up_permit(&self, log: &LogId, kind: CatchUp) -> CatchUpPermit {
        let kind = if matches!(log.channel, ChannelId::User(_)) { CatchUp::User } else { kind };
        let Some(limit) = self.catch_up_limit(log, kind) else { return CatchUpPermit(None) };
        if limit.available_permits() == 0 {
            metrics::counter!("waggle_region_catch_up_waits_total", "kind" => kind.label_and_limit().0)
                .increment(1);
        }
        CatchUpPermit(limit.acquire_owned().await.ok())
    }

    fn catch_up_limit(&self, log: &LogId, kind: CatchUp) -> Option<Arc<Semaphore>> {
        let limits = self.0.peers.as_ref()?.catch_up_limits()?;
        let owner = self.table().now().owner(Self::slot(log))?.node.id.clone();
        Some(limits.of(owner, kind))
    }
}
