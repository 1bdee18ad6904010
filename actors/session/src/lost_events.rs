//! Notices clients that have received events which the store does not have. That suggests a restore that nobody marked.

use actors_context::Context;
use actors_model::login::Login;
use parking_lot::Mutex;
use proto::id::{UserId, WorkspaceId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The time for which such a client is reported.
const REPORTED_FOR: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of users that are counted.
const USERS_MAX: usize = 100;

/// When each user's client last had a cursor beyond the end of a log, by the monotonic clock. Clones share it.
#[derive(Clone, Default)]
struct Seen(Arc<Mutex<BTreeMap<(WorkspaceId, UserId), Duration>>>);

/// Notes that a client's cursor was beyond the end of its log.
pub(crate) fn note(context: &Context, login: &Login) {
    let now = context.host.monotonic();
    let seen: Seen = context.router.extensions().get_or_default();
    let mut seen = seen.0.lock();

    seen.retain(|_, at| now < *at + REPORTED_FOR);
    if seen.len() < USERS_MAX {
        seen.insert((login.workspace.clone(), login.user.clone()), now);
    }
}

/// Returns the number of users who have recently had such a client at this node.
pub fn users(context: &Context) -> usize {
    let now = context.host.monotonic();
    let Some(seen) = context.router.extensions().get::<Seen>() else { return 0 };
    seen.0.lock().values().filter(|at| now < **at + REPORTED_FOR).count()
}
