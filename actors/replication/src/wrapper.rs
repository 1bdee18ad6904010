//! The store that a node with peer regions writes through. It obeys the home records and feeds the shipper.

use crate::pruning::Pruning;
use crate::shipper::Cause;
use crate::{HomeRecord, Mode, Part, Replication, Result, reason, workspace_of};
use actors_channel::home::{self, Standing};
use actors_store::indexes::ChangeKey;
use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, ScanFuture, Store, StoreError, StoreFuture, replica,
};
use cluster::ownership::slots::Slot;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An earlier owner's append that is younger than this may have landed after the last sweep.
const UNSWEPT_US: Micros = 60_000_000;

impl Replication {
    /// Returns the store for the rest of the node.
    pub fn replicated_store(&self) -> Arc<dyn Store> {
        Arc::new(ReplicatedStore(self.clone()))
    }

    /// Returns the generation of a workspace that this region serves.
    pub(crate) fn check_home(&self, record: Option<&HomeRecord>) -> Result<u32> {
        match self.standing_by(record) {
            Standing::Served { generation } | Standing::Paused { generation } => Ok(generation),
            _ => Err(home::elsewhere()),
        }
    }

    async fn append(self, workspace: WorkspaceId, append: Arc<Append>) -> Result<Appended> {
        let record = self.record(&workspace).await?;
        let generation = self.check_home(record.as_deref())?;
        if generation != home::generation(append.epoch) {
            return Err(home::elsewhere());
        }
        let mut stored = append.clone();
        if let Some(record) = &record {
            if record.paused {
                return Err(home::paused());
            }
            if record.mode == Mode::Async && record.follower().is_some() {
                self.check_lag(&workspace)?;
            }
            if record.needs_outbox() {
                stored = Arc::new(replica::with_outbox((*append).clone()));
            }
        }
        let outcome = self.0.store.append_shared(stored).await;
        let cause = match &outcome {
            Ok(Appended::Applied | Appended::Already) => Cause::Appended(&append),
            // The appender may find an earlier try in the log, and acknowledge it.
            Ok(Appended::Refused(_)) | Err(StoreError::Unknown(_)) => {
                Cause::Unconfirmed(self.0.host.now_us())
            }
            Err(_) => return outcome,
        };
        let released = self.release(&workspace, &append.log, generation, cause).await;
        released.map_err(|error| StoreError::Unknown(reason(error))).and(outcome)
    }

    /// An owner acknowledges a retry from what it has loaded, so a load needs the same checks as an append.
    async fn load(self, workspace: WorkspaceId, log: LogId) -> Result<ActivationSnapshot> {
        let generation = self.check_home(self.record(&workspace).await?.as_deref())?;
        let snapshot = self.0.store.waking(&log).await?;
        if let Some((_, head)) = &snapshot.head {
            let now_us = self.0.host.now_us();
            let cause =
                if now_us < head.last_us + UNSWEPT_US { Cause::Unconfirmed(now_us) } else { Cause::Asked };
            self.release(&workspace, &log, generation, cause).await?;
        }
        Ok(snapshot)
    }

    /// Waits until a log's events may be acknowledged, by the record as it is after they were written.
    async fn release(
        &self,
        workspace: &WorkspaceId,
        log: &LogId,
        generation: u32,
        cause: Cause<'_>,
    ) -> Result<()> {
        let Some(record) = self.record_after_write(workspace).await? else { return Ok(()) };
        if self.check_home(Some(&record))? != generation {
            return Err(home::elsewhere());
        }
        let is_write = !matches!(cause, Cause::Asked);
        if self.0.part == Part::Gateway && log.workspace != *workspace {
            // It writes only audit entries. The sweep ships them, and so does a move during its pause.
            return if record.paused && is_write { Err(home::paused()) } else { Ok(()) };
        }
        if record.needs_confirmation() && !cluster::planted!(SyncNotAwaited) {
            return self.confirm(log, &record, cause).await;
        }
        if record.follower().is_some() && is_write {
            drop(self.ship(log, &record, cause));
        }
        Ok(())
    }
}

struct ReplicatedStore(Replication);

macro_rules! forwarded {
    ($($name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $($argument: $kind),*) -> StoreFuture<$result> {
            self.0.store().$name($($argument),*)
        }
    )*};
}

// A missing method would use the trait's default instead of the engine's implementation.
#[deny(clippy::missing_trait_methods)]
impl Store for ReplicatedStore {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        self.append_shared(Arc::new(append))
    }

    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        match workspace_of(&append.log) {
            Some(workspace) => Box::pin(self.0.clone().append(workspace, append)),
            None => self.0.store().append_shared(append),
        }
    }

    fn waking(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        match workspace_of(log) {
            Some(workspace) => Box::pin(self.0.clone().load(workspace, log.clone())),
            None => self.0.store().waking(log),
        }
    }

    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        Box::pin(self.0.clone().prune(log.clone(), Pruning { before_us, buckets_kept: Some(keep as u64) }))
    }

    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        Box::pin(self.0.clone().prune(log.clone(), Pruning { before_us, buckets_kept: None }))
    }

    fn unfiltered(&self) -> Option<&dyn Store> {
        self.0.store().unfiltered()
    }

    fn is_disk_full(&self) -> bool {
        self.0.store().is_disk_full()
    }

    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        self.0.store().workspace_tokens(workspace, after, limit)
    }

    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        self.0.store().due_in(slots, until_us, after, limit)
    }

    forwarded! {
        replica(request: replica::Request) -> replica::Response;
        message_page(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
        logins(hashes: Vec<String>) -> Vec<Option<LoginSnapshot>>;
        head(log: &LogId) -> Option<(u32, Head)>;
        heads(logs: Vec<LogId>) -> Vec<Option<Head>>;
        log(log: &LogId, after: u64, limit: usize) -> LogPage;
        keys(log: &LogId, bucket: u32) -> Vec<KeyRecord>;
        directory(log: &LogId, limit: usize) -> Vec<(u32, BucketRow)>;
        messages(log: &LogId, range: MessageRange) -> Vec<MessageRow>;
        thread(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
        message(log: &LogId, us: Micros) -> Option<MessageRow>;
        reactions(log: &LogId, from_us: Micros, to_us: Micros) -> Vec<ReactionCount>;
        reaction(log: &LogId, us: Micros, name: &str, user: &UserId) -> bool;
        member(log: &LogId, user: &UserId) -> Option<MemberRow>;
        memberships(workspace: &WorkspaceId, user: &UserId, channels: Vec<ConversationId>) -> Vec<Option<MemberRow>>;
        members(log: &LogId, after: Option<UserId>, limit: usize) -> ListPage<UserId, MemberRow>;
        joined(workspace: &WorkspaceId, user: &UserId, after: Option<ConversationId>, limit: usize)
            -> ListPage<ConversationId, JoinedRow>;
        marks(workspace: &WorkspaceId, user: &UserId) -> Vec<(ConversationId, MarkRow)>;
        user(workspace: &WorkspaceId, user: &UserId) -> Option<UserRow>;
        conversation(workspace: &WorkspaceId, channel: &ConversationId) -> Option<ConversationRow>;
        users(workspace: &WorkspaceId, after: Option<UserId>, limit: usize) -> ListPage<UserId, UserRow>;
        conversations(workspace: &WorkspaceId, after: Option<ConversationId>, limit: usize)
            -> ListPage<ConversationId, ConversationRow>;
        workspaces() -> Vec<(WorkspaceId, WorkspaceRow)>;
        workspace(id: &WorkspaceId) -> Option<WorkspaceRow>;
        workspaces_named(name: &str) -> Vec<(WorkspaceId, WorkspaceRow)>;
        workspace_page(after: Option<WorkspaceId>, limit: usize) -> ListPage<WorkspaceId, WorkspaceRow>;
        token(hash: &str) -> Option<TokenRow>;
        tokens(after: Option<String>, limit: usize) -> ListPage<String, TokenRow>;
        arrivals(hashes: Vec<String>) -> Vec<Option<LoginSnapshot>>;
        item(log: &LogId, kind: ItemKind, id: &str) -> Option<ItemRow>;
        items(log: &LogId, kind: ItemKind, after: Option<String>, limit: usize) -> ListPage<String, ItemRow>;
        due(log: &LogId) -> DueRow;
        all_due(after: Option<LogId>, limit: usize) -> ListPage<LogId, Micros>;
        newest_changes(slots: &BTreeSet<Slot>) -> Option<BTreeMap<Slot, u64>>;
        changed_logs(from: &BTreeMap<Slot, u64>, after: Option<(ChangeKey, LogId)>, limit: usize)
            -> ListPage<ChangeKey, LogId>;
        active(slot: Slot, minute: u64) -> Vec<LogId>;
        last_active(slots: &BTreeSet<Slot>, after: Option<LogId>, limit: usize) -> ListPage<LogId, Head>;
    }
}
