//! Checks the inboxes of the notifications scenario against the messages that were acknowledged.

use super::device::login;
use super::fixture::FailoverCluster;
use actors_context::Context;
use actors_notifications::inbox::{Activity, Inbox};
use actors_store::StoreError;
use proto::ts::Micros;
use std::collections::BTreeMap;

/// One user's inbox.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Contents {
    /// The messages that mention the user.
    pub(super) mentions: Vec<Micros>,
    /// The threads with unread replies, and the number of those.
    pub(super) threads: Vec<(Micros, usize)>,
}

async fn read(context: &Context, person: usize, is_cached: bool) -> Result<Contents, StoreError> {
    let login = login(person);
    let mut found = Contents::default();
    let mut inbox = if is_cached {
        Inbox::open_cached(context, &login).await?
    } else {
        Inbox::open(context, &login).await?
    };
    for one in inbox.threads() {
        let unread = inbox.thread(&one).await?.filter(|thread| thread.unread > 0);
        found.threads.extend(unread.map(|thread| (one.target_us, thread.unread)));
    }
    let mut activity = Activity::open(inbox).await?;
    for one in activity.references(false).await? {
        found.mentions.extend(activity.item(&one).await?.map(|_| one.target_us));
    }
    Ok(found)
}

/// Describes an inbox that differs from what is expected, if there is one.
pub(super) async fn difference(
    fixture: &FailoverCluster,
    expected: BTreeMap<usize, Contents>,
) -> Option<String> {
    let Some((_, node)) = fixture.running().next() else { return Some("no node runs".to_owned()) };
    // The nodes' clocks differ, so the order of posting is not always the order of the times.
    let sorted = |mut contents: Contents| {
        contents.mentions.sort_unstable();
        contents.threads.sort_unstable();
        contents
    };
    for (person, contents) in expected {
        let contents = sorted(contents);
        for is_cached in [false, true] {
            let found = Box::pin(read(&node.context, person, is_cached)).await.map(sorted);
            if found.as_ref() != Ok(&contents) {
                return Some(format!(
                    "the inbox of p{person} (cached: {is_cached}) is {found:?}, expected {contents:?}"
                ));
            }
        }
    }
    None
}
