//! The embedded storage engine. It keeps logs, views and claims in one redb file, and group-commits appends across
//! channels.
//!
//! Owns: the file, and its write-ahead log.
//! Promises: an acknowledged append is on disk; a refused one leaves no trace; reading a damaged row returns an error
//! that names it, never substitute data.
//! May lose: writes that were not acknowledged.
//! Never does: overwrite a file that it cannot read.

mod append;
mod bulk;
mod claims;
mod compat;
mod disk;
pub mod dump;
mod engine;
mod format;
mod injected_bugs;
mod journal;
mod keys;
mod open;
mod overlay;
mod pages;
mod reads;
mod retention;
mod slots;
mod snapshots;
mod tables;
mod views;
mod wal;
mod writer;

pub use bulk::RedbBulk;
pub use claims::SharedClaims;
pub use journal::RedbJournal;
pub use open::OpenError;
use open::open_locked;

use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, Store, StoreError, StoreFuture, fence,
};
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use engine::{Engine, EngineError};
use retention::RetentionStep;
pub use writer::CommitStats;
use writer::{WriteOp, WriteOutcome, Writer};

use actors_store::page::rows_max;
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use futures::future::BoxFuture;
use keys::Key;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::LayoutRow;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    SlotRow, TokenRow, UserRow, WorkspaceRow,
};
use redb::ReadTransaction;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::defs;

/// Settings of the embedded engine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageConfig {
    /// Size of the page cache, in bytes.
    pub cache_bytes: usize,
    /// Read every page when the store opens (about 3 s per million messages), and refuse a damaged file.
    /// If false, a damaged row is detected and reported when it is read.
    pub verify_on_open: bool,
    /// Maximum number of queued appends, claims and retention steps. Further ones are refused as busy.
    pub queue_jobs_max: usize,
    /// Maximum size of the queued appends, in bytes. Further ones are refused as busy.
    pub queue_bytes_max: usize,
    /// A group commit takes no more appends once it holds this many rows.
    pub commit_rows_max: usize,
    /// A group commit takes no more appends once it holds this many bytes.
    pub commit_bytes_max: usize,
    /// Size of the write-ahead log, in bytes, up to 256 MiB. A larger one makes writes cheaper, and pauses for
    /// checkpoints and recovery longer. 0: every commit writes the database file.
    pub wal_bytes: u64,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self {
            cache_bytes: 256 * 1024 * 1024,
            verify_on_open: false,
            queue_jobs_max: 4096,
            queue_bytes_max: 64 * 1024 * 1024,
            commit_rows_max: 1024,
            commit_bytes_max: 8 * 1024 * 1024,
            wal_bytes: 4 * 1024 * 1024,
        }
    }
}

/// The embedded engine. Clones share it. The file closes when the last clone is dropped, or earlier with
/// [`RedbStore::close`].
#[derive(Clone)]
pub struct RedbStore {
    host: Host,
    engine: Arc<Engine>,
    writer: Writer,
}

impl RedbStore {
    /// Returns the commit statistics since the store was opened.
    pub fn counts(&self) -> &CommitStats {
        self.writer.counts()
    }

    /// Replaces the cell's members with the configured list, if that list has changed since it was last applied.
    /// Otherwise, later joins and leaves stay in effect.
    pub async fn apply_configured_members(&self, named: BTreeSet<NodeId>) -> Result<(), StoreError> {
        self.submit("found_cell", WriteOp::FoundCell(named)).await.map(drop)
    }

    /// Finishes the queued writes and closes the file. Later requests are refused.
    pub fn close(&self) -> BoxFuture<'static, ()> {
        self.writer.close().boxed()
    }

    fn read<T: Send + 'static>(
        &self,
        operation: &'static str,
        work: impl Fn(&ReadTransaction) -> Result<T, EngineError> + Send + 'static,
    ) -> StoreFuture<T> {
        count(operation);
        let (host, engine) = (self.host.clone(), self.engine.clone());
        async move {
            let answer = host.blocking(move || engine.read(work)).await;
            answer.unwrap_or_else(|| Err(StoreError::Unavailable("this node is stopping".into())))
        }
        .boxed()
    }

    fn submit(
        &self,
        operation: &'static str,
        work: WriteOp,
    ) -> BoxFuture<'static, Result<WriteOutcome, StoreError>> {
        count(operation);
        self.writer.submit(work).boxed()
    }

    /// Repeats a retention step until no work is left. Appends can run between the steps.
    fn retain(
        &self,
        operation: &'static str,
        step: impl Fn() -> WriteOp + Send + 'static,
    ) -> StoreFuture<usize> {
        let store = self.clone();
        async move {
            let mut dropped = 0;
            loop {
                let WriteOutcome::Retained(done) = store.submit(operation, step()).await? else {
                    unreachable!("a retention step returns a retention result")
                };
                let RetentionStep { more, .. } = done;
                dropped += done.dropped;
                if !more {
                    return Ok(dropped);
                }
            }
        }
        .boxed()
    }
}

fn count(operation: &'static str) {
    metrics::counter!("store_qps", "operation" => operation).increment(1);
}

impl Store for RedbStore {
    fn is_disk_full(&self) -> bool {
        self.writer.is_full()
    }
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        fence::assert_valid_append(&append);
        let done = self.submit("append", WriteOp::Append(Box::new(append)));
        done.map(|done| match done? {
            WriteOutcome::Appended(outcome) => Ok(outcome),
            other => unreachable!("unexpected result for an append: {other:?}"),
        })
        .boxed()
    }
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>> {
        let log = log.clone();
        self.read("head", move |snapshot| reads::head(snapshot, &log))
    }
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
        self.read("heads", move |snapshot| {
            logs.iter().map(|log| Ok(reads::head(snapshot, log)?.map(|(_, head)| head))).collect()
        })
    }
    fn waking(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        let log = log.clone();
        self.read("waking", move |snapshot| snapshots::activation_snapshot(snapshot, &log))
    }
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage> {
        let log = log.clone();
        self.read("log", move |snapshot| reads::log(snapshot, &log, after, limit))
    }
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        let log = log.clone();
        self.read("keys", move |snapshot| reads::keys(snapshot, &log, bucket))
    }
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
        let log = log.clone();
        self.read("directory", move |snapshot| reads::directory(snapshot, &log, limit))
    }
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        let log = log.clone();
        self.read("messages", move |snapshot| pages::messages(snapshot, &log, range))
    }
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        let log = log.clone();
        self.read("thread", move |snapshot| pages::thread(snapshot, &log, parent_us, range))
    }
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>> {
        let log = log.clone();
        self.read("message", move |snapshot| pages::message(snapshot, &log, us))
    }
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>> {
        let log = log.clone();
        self.read("reactions", move |snapshot| pages::reactions(snapshot, &log, from_us, to_us))
    }
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool> {
        let key = views::reaction_key(&Key::log(log), us, name, user.as_str());
        self.read("reaction", move |snapshot| pages::reaction_exists(snapshot, &key))
    }
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>> {
        let key = Key::log(log).id(user.as_str());
        self.read("member", move |snapshot| pages::get_row(snapshot, defs::member, &key))
    }
    fn memberships(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        channels: Vec<ConversationId>,
    ) -> StoreFuture<Vec<Option<MemberRow>>> {
        let log = |channel| LogId::new(workspace.clone(), channel);
        let keys: Vec<Key> =
            channels.into_iter().map(|channel| Key::log(&log(channel)).id(user.as_str())).collect();
        self.read("memberships", move |snapshot| {
            keys.iter().map(|key| pages::get_row(snapshot, defs::member, key)).collect()
        })
    }
    fn members(
        &self,
        log: &LogId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, MemberRow>> {
        let at = Key::log(log);
        self.read("members", move |snapshot| {
            let after = after.as_ref().map(UserId::as_str);
            pages::list_rows(snapshot, defs::member, &at, after, rows_max(limit), |parts| parts.user())
        })
    }
    fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
        let at = Key::workspace(workspace).id(user.as_str());
        self.read("joined", move |snapshot| {
            let after = after.as_ref().map(ConversationId::as_str);
            pages::list_rows(snapshot, defs::joined, &at, after, rows_max(limit), |parts| {
                parts.conversation()
            })
        })
    }
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
        let at = Key::workspace(workspace).id(user.as_str());
        self.read("marks", move |snapshot| {
            let all =
                pages::list_rows(snapshot, defs::mark, &at, None, usize::MAX, |parts| parts.conversation());
            Ok(all?.rows)
        })
    }
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>> {
        let key = Key::workspace(workspace).id(user.as_str());
        self.read("user", move |snapshot| pages::get_row(snapshot, defs::user, &key))
    }
    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        let key = Key::workspace(workspace).id(channel.as_str());
        self.read("conversation", move |snapshot| pages::get_row(snapshot, defs::conversation, &key))
    }
    fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, UserRow>> {
        let at = Key::workspace(workspace);
        self.read("users", move |snapshot| {
            let after = after.as_ref().map(UserId::as_str);
            pages::list_rows(snapshot, defs::user, &at, after, rows_max(limit), |parts| parts.user())
        })
    }
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let at = Key::workspace(workspace);
        self.read("conversations", move |snapshot| {
            let after = after.as_ref().map(ConversationId::as_str);
            let limit = rows_max(limit);
            pages::list_rows(snapshot, defs::conversation, &at, after, limit, |parts| parts.conversation())
        })
    }
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.read("workspaces", |snapshot| {
            let all = Key::default();
            let id = |parts: &mut keys::KeyReader| parts.workspace();
            Ok(pages::list_rows(snapshot, defs::workspace, &all, None, usize::MAX, id)?.rows)
        })
    }
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>> {
        let key = Key::default().text(hash);
        self.read("token", move |snapshot| pages::get_row(snapshot, defs::token, &key))
    }
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        self.read("tokens", move |snapshot| reads::tokens(snapshot, after.as_deref(), limit))
    }
    fn arrivals(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.read("arrivals", move |snapshot| {
            hashes.iter().map(|hash| snapshots::login_snapshot(snapshot, hash)).collect()
        })
    }
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>> {
        let key = views::item_key(&Key::log(log), kind, id);
        self.read("item", move |snapshot| pages::get_row(snapshot, defs::item, &key))
    }
    fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> StoreFuture<ListPage<String, ItemRow>> {
        let at = views::items_key(&Key::log(log), kind);
        self.read("items", move |snapshot| {
            let id = |parts: &mut keys::KeyReader| parts.id().map(str::to_owned);
            pages::list_rows(snapshot, defs::item, &at, after.as_deref(), rows_max(limit), id)
        })
    }
    fn due(&self, log: &LogId) -> StoreFuture<DueRow> {
        let key = views::due_key(log);
        self.read("due", move |snapshot| Ok(pages::get_row(snapshot, defs::due, &key)?.unwrap_or_default()))
    }
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>> {
        self.read("all_due", move |snapshot| reads::all_due(snapshot, after.as_ref(), limit))
    }
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>> {
        self.read("active", move |snapshot| reads::active(snapshot, slot, minute))
    }
    fn last_active(
        &self,
        slots: &BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> StoreFuture<ListPage<LogId, Head>> {
        let slots = slots.clone();
        self.read("last_active", move |snapshot| reads::last_active(snapshot, &slots, after.as_ref(), limit))
    }
    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        let log = log.clone();
        self.retain("retain_log", move || WriteOp::RetainLog(log.clone(), before_us, keep))
    }
    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        let log = log.clone();
        self.retain("retain_views", move || WriteOp::RetainViews(log.clone(), before_us))
    }
}

impl Claims for RedbStore {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        let rows = Self::read(self, "claims_read", move |snapshot| slots::read(snapshot, partition));
        rows.map(|rows| rows.map_err(|error| ClaimsError(error.to_string()))).boxed()
    }
    /// Returns true, because the file lock excludes other processes.
    fn is_exclusive(&self) -> bool {
        true
    }
    fn claim(&self, claims: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        claims.iter().for_each(Claim::assert_rising);
        let done = self.submit("claim", WriteOp::Claim(claims));
        done.map(|done| match done {
            Ok(WriteOutcome::Claimed(outcomes)) => Ok(outcomes),
            Ok(other) => unreachable!("unexpected result for claims: {other:?}"),
            Err(error) => Err(ClaimsError(error.to_string())),
        })
        .boxed()
    }
    fn layout(&self) -> BoxFuture<'static, Result<LayoutRow, ClaimsError>> {
        let row = Self::read(self, "layout", slots::layout);
        row.map(|row| row.map_err(|error| ClaimsError(error.to_string()))).boxed()
    }
    fn replace_layout(&self, row: LayoutRow) -> BoxFuture<'static, Result<bool, ClaimsError>> {
        let done = self.submit("replace_layout", WriteOp::ReplaceLayout(row));
        done.map(|done| match done {
            Ok(WriteOutcome::LayoutReplaced(is_replaced)) => Ok(is_replaced),
            Ok(other) => unreachable!("unexpected result for a layout: {other:?}"),
            Err(error) => Err(ClaimsError(error.to_string())),
        })
        .boxed()
    }
    fn enrol(&self, change: MembershipChange) -> BoxFuture<'static, Result<BTreeSet<NodeId>, ClaimsError>> {
        if change == MembershipChange::default() {
            let members = Self::read(self, "members", slots::members);
            return members.map(|members| members.map_err(|error| ClaimsError(error.to_string()))).boxed();
        }
        let done = self.submit("enrol", WriteOp::Enrol(change));
        done.map(|done| match done {
            Ok(WriteOutcome::Enrolled(members)) => Ok(members),
            Ok(other) => unreachable!("unexpected result for an enrolment: {other:?}"),
            Err(error) => Err(ClaimsError(error.to_string())),
        })
        .boxed()
    }
}
