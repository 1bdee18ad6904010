//! Finds a user's unread mentions. The inbox has those of names, groups and keywords. The newest events of the user's
//! log add the mentions by name that the inbox does not have yet.

use actors_context::Context;
use actors_conversations::unread::Unread;
use actors_model::user_log::reference::Role;
use actors_notifications::inbox::references::{self, References};
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Head, MessageKind};
use std::collections::{BTreeMap, BTreeSet};

/// Number of the newest events that are searched.
const EVENTS_MAX: u64 = READ_ROWS_MAX as u64;
/// Maximum number of a conversation's mentions that are looked up one by one. Older ones count unchecked.
const LOOKUPS_MAX: usize = 10;

/// The times of the messages that mention the user, by conversation id.
pub(crate) type Mentions = BTreeMap<String, BTreeSet<Micros>>;

/// Reads the recent mentions, given the tail of the user's log. Some may be read or deleted.
pub(crate) async fn recent(
    context: &Context,
    log: &LogId,
    tail: u64,
    references: &References,
) -> Result<Mentions, StoreError> {
    let (mut mentions, mut after) = (Mentions::new(), tail.saturating_sub(EVENTS_MAX));
    for mention in references.newest(Role::Mention) {
        mentions.entry(mention.channel).or_default().insert(mention.target_us);
    }
    while after < tail {
        let page = context.store.log(log, after, (tail - after) as usize).await?;
        after = page.events.last().map_or(tail, |last| last.seq);
        for event in page.events {
            if let Some(Body::Mentioned(mention)) = event.body {
                mentions.entry(mention.channel).or_default().insert(mention.target_us);
            }
        }
    }
    Ok(mentions)
}

/// Returns those of a conversation's mentions that are unread and shown in it, oldest first.
pub(crate) async fn unread(
    context: &Context,
    log: &LogId,
    unread: &Unread,
    all: &BTreeSet<Micros>,
) -> Result<Vec<Micros>, StoreError> {
    let (mut kept, mut lookups) = (Vec::new(), 0..LOOKUPS_MAX);
    for us in all.range(unread.mark.us + 1..).rev() {
        let counts = match unread.shows(*us) {
            Some(is_shown) => is_shown,
            None => lookups.next().is_none() || is_shown(context, log, *us).await?,
        };
        kept.extend(counts.then_some(*us));
    }
    kept.reverse();
    Ok(kept)
}

/// Where too many messages are unread to count them, discounts the newest mentions of everyone while they are deleted.
pub(crate) async fn discount_broadcasts(
    context: &Context,
    log: &LogId,
    head: &Head,
    unread: &mut Unread,
) -> Result<(), StoreError> {
    if unread.unchecked_before_us != 0 && head.broadcast > unread.mark.broadcast {
        for one in references::broadcasts(context, log).await? {
            if one.at_us <= unread.mark.us || is_shown(context, log, one.at_us).await? {
                break;
            }
            unread.mark.broadcast = head.broadcast.min(unread.mark.broadcast + 1);
        }
    }
    Ok(())
}

async fn is_shown(context: &Context, log: &LogId, us: Micros) -> Result<bool, StoreError> {
    let row = context.store.message(log, us).await?;
    Ok(row.is_some_and(|row| row.kind() == MessageKind::Plain && (row.thread_us == 0 || row.reply_broadcast)))
}
