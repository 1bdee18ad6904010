//! Limits how many of a node's searches build documents from the store at once, because each holds megabytes.

use actors_context::Context;
use actors_store::StoreError;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of turns of each [`Work`].
const TURNS_MAX: usize = 4;
/// Maximum time that a search waits for a turn.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// Each kind has its own turns, so that long scans do not delay the searches that use the index.
#[derive(Clone, Copy)]
pub(super) enum Work {
    /// Reading the newest messages of conversations, without the index.
    Scan,
    /// Reading many events that the index does not have yet.
    CatchUp,
}

/// The node's extension that holds the turns.
#[derive(Clone)]
struct Turns {
    scans: Arc<Semaphore>,
    catch_ups: Arc<Semaphore>,
}

impl Default for Turns {
    fn default() -> Self {
        Self { scans: Arc::new(Semaphore::new(TURNS_MAX)), catch_ups: Arc::new(Semaphore::new(TURNS_MAX)) }
    }
}

/// Waits for a turn, which lasts until it is dropped. Fails with [`StoreError::Busy`], which clients retry.
pub(super) async fn take(context: &Context, work: Work) -> Result<OwnedSemaphorePermit, StoreError> {
    let turns: Turns = context.router.extensions().get_or_default();
    let semaphore = match work {
        Work::Scan => turns.scans,
        Work::CatchUp => turns.catch_ups,
    };

    match context.host.timeout(WAIT_MAX, semaphore.acquire_owned()).await {
        Ok(Ok(turn)) => Ok(turn),
        Ok(Err(_)) | Err(_) => Err(StoreError::Busy),
    }
}
