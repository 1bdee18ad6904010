//! The store that a node with peer regions writes through. It obeys the home records and feeds the shipper.

use crate::pruning::Pruning;
use crate::shipper::Cause;
use crate::{HomeRecord, Mode, Part, Replication, Result, reason, workspace_of};
use actors_channel::home::{self, Standing};
use actors_store::wrapper::{CallInfo, Rows, Wrapper};
use actors_store::{
    ActivationSnapshot, Append, Appended, LogId, ScanFuture, Store, StoreError, StoreFuture, replica,
};
use proto::id::WorkspaceId;
use proto::ts::Micros;
use proto::v1::Head;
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
        // The append may already be stored in this region, so a failed release leaves its outcome unknown.
        released.map_err(|error| StoreError::Unknown(reason(error))).and(outcome)
    }

    /// Leaves out the workspaces that have a standby. A failover can lose a follow-up that is complete here, and this
    /// region would not repeat it after the workspace has returned.
    async fn record_followed(self, heads: Vec<(LogId, Head)>) -> Result<usize> {
        let mut unshared = Vec::new();
        for (log, head) in heads {
            let Some(workspace) = workspace_of(&log) else { continue };
            let record = self.record(&workspace).await?;
            let has_standby = record.as_ref().is_some_and(|record| record.standby.is_some());
            if !has_standby && self.check_home(record.as_deref()).is_ok() {
                unshared.push((log, head));
            }
        }
        self.0.store.record_followed(unshared).await
    }

    /// An owner acknowledges a retry from what it has loaded, so a load needs the same checks as an append.
    async fn load(
        self,
        workspace: WorkspaceId,
        log: LogId,
        read: ReadActivation,
    ) -> Result<ActivationSnapshot> {
        let generation = self.check_home(self.record(&workspace).await?.as_deref())?;
        let snapshot = read(&*self.0.store, &log).await?;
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

/// One of the reads with which an owner loads a log.
type ReadActivation = fn(&dyn Store, &LogId) -> StoreFuture<ActivationSnapshot>;

impl ReplicatedStore {
    fn load(&self, log: &LogId, read: ReadActivation) -> StoreFuture<ActivationSnapshot> {
        match workspace_of(log) {
            Some(workspace) => Box::pin(self.0.clone().load(workspace, log.clone(), read)),
            None => read(self.inner(), log),
        }
    }
}

impl Wrapper for ReplicatedStore {
    fn inner(&self) -> &dyn Store {
        &**self.0.store()
    }

    /// Fails a read outside its workspace's home region, unless the contract lets any region answer it.
    fn around<'a, T: Rows>(
        &self,
        call: CallInfo,
        start: impl FnOnce() -> ScanFuture<'a, T>,
    ) -> ScanFuture<'a, T> {
        let Some(workspace) = call.home_only.as_ref().and_then(workspace_of) else { return start() };
        let replication = self.0.clone();
        let read = start();
        Box::pin(async move {
            replication.check_home(replication.record(&workspace).await?.as_deref())?;
            read.await
        })
    }

    fn append(&self, append: Append) -> StoreFuture<Appended> {
        Store::append_shared(self, Arc::new(append))
    }

    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        match workspace_of(&append.log) {
            Some(workspace) => Box::pin(self.0.clone().append(workspace, append)),
            None => self.0.store().append_shared(append),
        }
    }

    fn record_followed(&self, heads: Vec<(LogId, Head)>) -> StoreFuture<usize> {
        Box::pin(self.0.clone().record_followed(heads))
    }

    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.load(log, |store, log| store.activation_snapshot(log))
    }

    fn activation_state(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.load(log, |store, log| store.activation_state(log))
    }

    fn member_and_conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &proto::id::ConversationId,
        user: &proto::id::UserId,
    ) -> StoreFuture<actors_store::MemberAndConversation> {
        actors_store::wrapper::pass_member_and_conversation(self, workspace, channel, user)
    }

    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        self.0.clone().prune(log.clone(), Pruning { before_us, buckets_kept: Some(keep as u64) })
    }

    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        self.0.clone().prune(log.clone(), Pruning { before_us, buckets_kept: None })
    }
}
