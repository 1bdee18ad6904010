//! Decides to which conversations a client may subscribe, and from which position.

use actors_access::visibility;
use actors_context::Context;
use actors_model::access::InConversation;
use actors_model::login::Login;
use actors_store::StoreError;
use proto::id::ConversationId;
use proto::v1::JoinedRow;

/// Keeps the conversations whose member rows list the user, and those that the user has left but may still read.
pub(super) async fn retain_allowed(
    context: &Context,
    login: &Login,
    candidates: &mut Vec<FollowCandidate>,
) -> Result<(), StoreError> {
    let joined = candidates.iter().filter(|candidate| !candidate.row.left);
    let joined = joined.map(|candidate| candidate.channel.clone()).collect();
    let mut members = context.store.memberships(&login.workspace, &login.user, joined).await?.into_iter();
    for mut candidate in std::mem::take(candidates) {
        let is_allowed = if candidate.row.left {
            let readable =
                visibility::allowing(context, login, candidate.channel.clone(), InConversation::Read);
            Box::pin(readable).await?.is_some()
        } else {
            members.next().flatten().inspect(|member| candidate.row.seq = member.seq).is_some()
        };
        if is_allowed {
            candidates.push(candidate);
        }
    }
    Ok(())
}

/// A conversation to which a client may be subscribed.
pub(super) struct FollowCandidate {
    /// The conversation.
    pub channel: ConversationId,
    /// The conversation's row in the user's log.
    pub row: JoinedRow,
    /// The client's cursor, if it has one.
    pub cursor: Option<u64>,
}

impl FollowCandidate {
    pub(super) fn start(&self) -> Option<StartPosition> {
        start_position(&self.row, self.cursor)
    }
}

/// The position at which a subscription starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StartPosition {
    /// After this seq: the client's cursor, or the last seq before a join.
    After(u64),
    /// After the tail, but not before this seq. The shard's tail may predate the user's join.
    Tail(u64),
}

/// Returns where a subscription starts: at the client's cursor or at the tail, but not before the user's join. A
/// conversation that the user has left is served only from a cursor that precedes the leave.
fn start_position(row: &JoinedRow, cursor: Option<u64>) -> Option<StartPosition> {
    let begins = if cluster::planted!(CursorBeforeJoin) { 0 } else { row.seq.saturating_sub(1) };
    let Some(cursor) = cursor else { return (!row.left).then_some(StartPosition::Tail(begins)) };
    let cursor = cursor.max(begins);
    (!row.left || cursor < row.left_seq).then_some(StartPosition::After(cursor))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_position_stays_within_membership() {
        let member = JoinedRow { seq: 14, ..JoinedRow::default() };
        assert_eq!(start_position(&member, None), Some(StartPosition::Tail(13)));
        assert_eq!(start_position(&member, Some(5)), Some(StartPosition::After(13)));
        assert_eq!(start_position(&member, Some(20)), Some(StartPosition::After(20)));
        let shutting_down = JoinedRow { left: true, left_seq: 20, ..member };
        assert_eq!(start_position(&shutting_down, None), None);
        assert_eq!(start_position(&shutting_down, Some(5)), Some(StartPosition::After(13)));
        assert_eq!(start_position(&shutting_down, Some(19)), Some(StartPosition::After(19)));
        assert_eq!(start_position(&shutting_down, Some(20)), None);
    }
}
