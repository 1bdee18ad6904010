//! Builds consistent snapshots from several reads. The order of the reads takes the place of a transaction.

use super::records::LogHead;
use super::rows::{LOG_FIRST, all};
use super::{CassandraStore, Result};
use crate::statement::ReadMode;
use actors_store::{
    ActivationSnapshot, AggregateRows, ListPage, LogId, LoginSnapshot, MembershipSnapshot, READ_ROWS_MAX,
    Store, StoreError, StoreFuture,
};
use cluster::planted;
use futures::future::{try_join, try_join3, try_join5};
use proto::id::{ChannelId, UserId, WorkspaceId};
use proto::v1::MemberRow;

/// Maximum number of attempts at a snapshot of a log that keeps changing.
const ATTEMPTS_MAX: usize = 4;

impl CassandraStore {
    /// Settles a log, reads its rows, and verifies that the head has not moved. Rows are written only after their head,
    /// so the rows then belong to exactly that head.
    pub(super) async fn read_activation(&self, log: &LogId, with_keys: bool) -> Result<ActivationSnapshot> {
        for _ in 0..ATTEMPTS_MAX {
            let (head, first) =
                try_join(Box::pin(self.settle_any(log, ReadMode::Serial)), self.progress(log, LOG_FIRST))
                    .await?;
            let used = head.as_ref().filter(|head| !head.is_vacant());
            self.take_over(log, used).await?;
            let snapshot = self.rows_at(log, used, first.position, with_keys).await?;
            let now = self.current_head(log, ReadMode::Quorum).await?;
            if now.map(|now| now.position()) == head.map(|head| head.position())
                || planted!(SnapshotNotRechecked)
            {
                return Ok(snapshot);
            }
        }
        Err(StoreError::Busy)
    }

    #[cluster::boxed]
    async fn rows_at(
        &self,
        log: &LogId,
        head: Option<&LogHead>,
        first: u64,
        with_keys: bool,
    ) -> Result<ActivationSnapshot> {
        let followed = head.map_or(0, |head| head.head.followed);
        // A log without a head has neither keys nor buckets to read.
        let head_for_keys = if with_keys { head } else { None };
        let keys_before = |distance: u32| -> StoreFuture<_> {
            match head_for_keys.and_then(|head| head.bucket.checked_sub(distance)) {
                Some(bucket) => self.read_keys(log, bucket),
                None => Box::pin(std::future::ready(Ok(Vec::new()))),
            }
        };

        let (older_keys, keys, directory, unfollowed, about) = try_join5(
            keys_before(1),
            keys_before(0),
            self.buckets(log, head_for_keys, first, READ_ROWS_MAX),
            self.log_page(log, head, first, followed, READ_ROWS_MAX),
            self.aggregate_rows(log),
        )
        .await?;
        let head = head.map(|head| (head.bucket, head.head.clone()));
        Ok(ActivationSnapshot { head, older_keys, keys, directory, unfollowed, about })
    }

    async fn aggregate_rows(&self, log: &LogId) -> Result<AggregateRows> {
        let workspace = &log.workspace;
        let max = READ_ROWS_MAX;
        Ok(match &log.channel {
            ChannelId::Conversation(channel) => {
                let (row, members) =
                    try_join(self.conversation(workspace, channel), self.members(log, None, max)).await?;
                AggregateRows::Conversation { row, members }
            }
            ChannelId::Workspace(_) => {
                let (row, users, conversations) = try_join3(
                    self.workspace(workspace),
                    self.users(workspace, None, max),
                    self.conversations(workspace, None, max),
                )
                .await?;
                AggregateRows::Workspace {
                    row: row.map(|row| (workspace.clone(), row)),
                    users,
                    conversations,
                }
            }
            ChannelId::User(user) => {
                let (joined, marks) =
                    try_join(self.joined(workspace, user, None, max), self.marks(workspace, user)).await?;
                AggregateRows::User { joined, marks }
            }
        })
    }

    /// Reads a token again after the tail of its user's log. A revocation is then either visible in the token, or among
    /// the events that follow that tail.
    pub(super) async fn login_snapshot(&self, hash: &str) -> Result<Option<LoginSnapshot>> {
        let Some(token) = self.token(hash).await? else { return Ok(None) };
        let (Ok(workspace), Ok(user)) = (WorkspaceId::parse(&token.workspace), UserId::parse(&token.user))
        else {
            return Ok(Some(LoginSnapshot { token, ..LoginSnapshot::default() }));
        };
        let own = self.tail(&LogId::of_user(&workspace, &user)).await?;
        let joined = self.joined(&workspace, &user, None, READ_ROWS_MAX);
        let (token, row, joined) = try_join3(self.token(hash), self.user(&workspace, &user), joined).await?;
        let Some(token) = token else { return Ok(None) };
        let channels: Vec<_> =
            joined.rows.into_iter().filter(|(_, row)| !row.left).map(|(id, _)| id).collect();
        let reads: Vec<_> = channels
            .iter()
            .map(|id| self.membership(LogId::of_conversation(&workspace, id), user.clone()))
            .collect();
        let memberships = all(reads).await?;
        let rows =
            channels.into_iter().zip(memberships).filter_map(|(id, found)| Some((id, found?))).collect();
        Ok(Some(LoginSnapshot { token, user: row, own, stays: ListPage { rows, more: joined.more } }))
    }

    /// Reads only a token and its user.
    pub(super) async fn login(self, hash: String) -> Result<Option<LoginSnapshot>> {
        let Some(token) = self.token(&hash).await? else { return Ok(None) };
        let user = match (WorkspaceId::parse(&token.workspace), UserId::parse(&token.user)) {
            (Ok(workspace), Ok(user)) => self.user(&workspace, &user).await?,
            _ => None,
        };
        Ok(Some(LoginSnapshot { token, user, own: 0, stays: ListPage { rows: Vec::new(), more: true } }))
    }

    async fn tail(&self, log: &LogId) -> Result<u64> {
        Ok(self.settle(log, ReadMode::Quorum).await?.map_or(0, |head| head.head.tail))
    }

    /// Reads a conversation's tail and then a member's row. If the member joined by that tail, they had not left by it.
    fn membership(&self, log: LogId, user: UserId) -> StoreFuture<Option<MembershipSnapshot>> {
        let store = self.clone();
        Box::pin(async move {
            let mut tail = store.tail(&log).await?;
            for _ in 0..ATTEMPTS_MAX {
                let Some(MemberRow { seq: since, .. }) = store.member(&log, &user).await? else {
                    return Ok(None);
                };
                let now = if since <= tail { tail } else { store.tail(&log).await? };
                if now == tail {
                    return Ok(Some(MembershipSnapshot { since, tail }));
                }
                tail = now;
            }
            Err(StoreError::Busy)
        })
    }
}
