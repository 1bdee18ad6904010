//! Finds in a user's log when they last signed in, read a message or saved a draft.

use super::sessions;
use actors_context::Context;
use actors_store::StoreError;
use futures::{StreamExt, TryStreamExt, stream};
use proto::id::{UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::Event;
use proto::v1::event::Body;

/// The numbers of a log's newest events that are searched, in turn. Mentions keep arriving while a person is away.
const SEARCHED_EVENTS: [u64; 2] = [16, 512];
/// Maximum number of users whose logs are read at once.
const CONCURRENT_USERS_MAX: usize = 16;
const DRAFT_PREFIX: &str = "draft:";

/// Returns the time of each user's last activity, or 0 if none is known.
#[cluster::boxed]
pub(super) async fn last_of_each(
    context: &Context,
    workspace: &WorkspaceId,
    users: Vec<UserId>,
) -> Result<Vec<Micros>, StoreError> {
    let reads: Vec<_> = users.iter().map(|user| last(context, workspace, user)).collect();
    stream::iter(reads).buffered(CONCURRENT_USERS_MAX).try_collect().await
}

async fn last(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<Micros, StoreError> {
    let log = Context::user(workspace, user);
    let Some((_, head)) = context.store.head(&log).await? else { return Ok(0) };

    for count in SEARCHED_EVENTS {
        let page = context.store.log(&log, head.tail.saturating_sub(count), count as usize).await?;
        if let Some(event) = page.events.iter().rfind(|event| is_activity(event)) {
            return Ok(event.us);
        }
        if head.tail <= count {
            break;
        }
    }

    // The person was active at least until the newest message that they have read.
    let marks = context.store.marks(workspace, user).await?;
    Ok(marks.iter().map(|(_, mark)| mark.us).max().unwrap_or(0))
}

fn is_activity(event: &Event) -> bool {
    match &event.body {
        Some(Body::Marked(_)) => true,
        Some(Body::ItemKept(kept)) => {
            kept.id.starts_with(sessions::ITEM_PREFIX) || kept.id.starts_with(DRAFT_PREFIX)
        }
        _ => false,
    }
}
