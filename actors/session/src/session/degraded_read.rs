//! Degraded reads for a session. While the store is unavailable, a conversation's owner serves membership and recent
//! events from memory.

use super::Session;
use super::candidates::StartPosition;
use super::handshake::SUBSCRIBE_TIMEOUT;
use actors_channel::channel::replay::Replay;
use actors_channel::ownership::CLAIM_READ_TIMEOUT;
use actors_context::Context;
use actors_model::login::Login;
use actors_store::LogId;
use futures::future::try_join_all;
use proto::code;
use proto::id::{ChannelId, ConversationId};
use proto::refusal::Refusal;
use proto::v1::{Cursor, MemberRow};

/// Returns the events after a cursor that this user may see. In a conversation, that excludes events from before the
/// user's join.
///
/// If the store is slow and the owner has the events in memory, they are served from there. Otherwise the call waits
/// for the store.
pub(super) async fn read_range(
    context: &Context,
    login: &Login,
    log: &LogId,
    after: u64,
    limit: usize,
) -> Result<Replay, Refusal> {
    let mut row = None;
    if log.channel.conversation().is_some() {
        let mut lookup = context.store.member(log, &login.user);
        let first_try = context.host.timeout(CLAIM_READ_TIMEOUT, &mut lookup).await;
        row = match first_try {
            Ok(Ok(row)) => Some(row),
            Ok(Err(_)) => return context.router.degraded_read(log, &login.user, after, limit).await,
            Err(_) => match context.router.degraded_read(log, &login.user, after, limit).await {
                Err(Refusal::OutOfReach(_)) => Some(lookup.await?),
                recalled => return recalled,
            },
        };
    }

    let since = match row {
        Some(None) => return Err(Refusal::Named(code::NOT_IN_CHANNEL)),
        Some(Some(MemberRow { seq, .. })) => seq.saturating_sub(1),
        // Not a conversation, so no membership applies.
        None => 0,
    };

    let replay = context.router.read(log, after.max(since), limit).await;
    replay.map_err(|error| Refusal::Unavailable(error.to_string()))
}

impl Session {
    /// Subscribes from the client's cursors to those conversations whose owners know the user as a member, and returns
    /// them. As with the store, membership is checked after the tails are known.
    pub(super) async fn follow_degraded(&mut self, cursors: &[Cursor]) -> Result<Vec<ChannelId>, Refusal> {
        let mut wanted = Vec::with_capacity(cursors.len());
        for cursor in cursors {
            if let Ok(channel) = ConversationId::parse(&cursor.channel).map(ChannelId::from) {
                let after = self.cursors.request_from(&channel, cursor.seq);
                wanted.push((channel, after));
            }
        }
        let channels: Vec<ChannelId> = wanted.iter().map(|(channel, _)| channel.clone()).collect();
        let tails = self.subscribe(&channels).await?;
        let begun = match self.start_positions(wanted).await {
            Err(refusal) => Err(refusal),
            Ok(from) => {
                let named = from.iter().map(|(channel, _)| channel.clone()).collect();
                self.start_following(from, tails).await.map(|()| named)
            }
        };
        self.release_unfollowed(channels);
        begun
    }

    /// Returns the user's start position in each conversation. Conversations of which the user is not a member are
    /// omitted.
    async fn start_positions(
        &self,
        wanted: Vec<(ChannelId, u64)>,
    ) -> Result<Vec<(ChannelId, StartPosition)>, Refusal> {
        let start = async |(channel, after): (ChannelId, u64)| {
            let log = LogId::new(self.login.workspace.clone(), channel.clone());
            match self.context().router.degraded_read(&log, &self.login.user, after, 1).await {
                Ok(replay) if after <= replay.tail => {
                    let before = replay.events.first().map_or(after, |first| first.event.seq - 1);
                    Ok(Some((channel, StartPosition::After(before))))
                }
                Ok(_) => Err(Refusal::OutOfReach(format!(
                    "cannot verify the cursor for {channel}: it is beyond the owner's known tail"
                ))),
                Err(Refusal::Named(_)) => Ok(None),
                Err(refusal) => Err(refusal),
            }
        };
        let starts = try_join_all(wanted.into_iter().map(start));
        let late = |_| Refusal::OutOfReach("timed out waiting for a conversation's owner".into());
        let starts = self.context().host.timeout(SUBSCRIBE_TIMEOUT, starts).await.map_err(late)??;
        Ok(starts.into_iter().flatten().collect())
    }
}
