//! A store wrapper whose hook can count, delay or fail calls, or falsify their results.

use actors_store::indexes::ChangeKey;
use actors_store::replica::{Request, Response};
use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, ScanFuture, Store, StoreError, StoreFuture,
};
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use cluster::ownership::slots::Slot;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, TryFutureExt};
use parking_lot::{Mutex, MutexGuard};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::LayoutRow;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    SlotRow, TokenRow, UserRow, WorkspaceRow,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tokio::sync::watch;

/// A hook into the calls of a store.
pub trait StoreHook: Clone + Send + Sync + 'static {
    /// Observes every read, by method name.
    fn read(&self, _name: &'static str) {}
    /// Observes the number of rows that a read returned.
    fn rows(&self, _name: &'static str, _rows: usize) {}
    /// Returns whether this read panics, as it would on a bug in the engine.
    fn breaks(&self, _name: &'static str) -> bool {
        false
    }
    /// Runs before an append reaches the store. If it returns a result, the store is not called.
    fn append(
        &self,
        _append: &Append,
        _store: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        ready(None).boxed()
    }
    /// Maps the store's response to the result that the appender receives.
    fn appended(
        &self,
        _append: &Append,
        _store: &Arc<dyn Store>,
        answer: Result<Appended, StoreError>,
    ) -> BoxFuture<'static, Result<Appended, StoreError>> {
        ready(answer).boxed()
    }
    /// Returns a future that a read must wait for, if any. Its error replaces the store's result.
    fn delay(&self, _name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        None
    }
    /// Returns whether another node may use the same store.
    fn is_shared(&self) -> bool {
        false
    }
}

/// Counts reads by method name.
#[derive(Clone, Default)]
pub struct ReadCounter(Arc<Mutex<BTreeMap<&'static str, u64>>>);

impl ReadCounter {
    /// Returns and resets the counts.
    pub fn take(&self) -> BTreeMap<&'static str, u64> {
        std::mem::take(&mut *self.counts())
    }
    fn counts(&self) -> MutexGuard<'_, BTreeMap<&'static str, u64>> {
        self.0.lock()
    }
}

impl StoreHook for ReadCounter {
    fn read(&self, name: &'static str) {
        // The retention methods are writes, not reads.
        if !name.starts_with("retain") {
            *self.counts().entry(name).or_default() += 1;
        }
    }
}

/// The treatment of appends.
#[derive(Clone, Copy, PartialEq)]
pub enum AppendMode {
    /// They reach the store.
    Pass,
    /// They wait until the mode changes.
    Wait,
    /// They are refused, as by a full disk.
    Fail,
}

/// Blocks or fails appends to selected logs.
#[derive(Clone)]
pub struct AppendBlocker {
    mode: watch::Sender<AppendMode>,
    which: fn(&LogId) -> bool,
    waiting: Arc<AtomicUsize>,
}

impl AppendBlocker {
    /// Creates a hook for the logs that `which` selects. Appends pass until the mode is changed.
    pub fn new(which: fn(&LogId) -> bool) -> Self {
        Self { mode: watch::channel(AppendMode::Pass).0, which, waiting: Arc::default() }
    }
    /// Returns the number of waiting appends.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Relaxed)
    }
    /// Sets the treatment of waiting and future appends.
    pub fn set_mode(&self, mode: AppendMode) {
        self.mode.send_replace(mode);
    }
}

impl StoreHook for AppendBlocker {
    fn append(
        &self,
        append: &Append,
        _store: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        if !(self.which)(&append.log) {
            return ready(None).boxed();
        }
        let (mut mode, waiting) = (self.mode.subscribe(), self.waiting.clone());
        async move {
            waiting.fetch_add(1, Relaxed);
            let mode =
                *mode.wait_for(|mode| *mode != AppendMode::Wait).await.expect("the test is still running");
            waiting.fetch_sub(1, Relaxed);
            (mode == AppendMode::Fail).then(|| Err(StoreError::Full("injected failure".into())))
        }
        .boxed()
    }
}

/// A store behind a hook.
pub struct HookedStore<S, H> {
    inner: Arc<S>,
    hook: H,
}

impl<S, H> HookedStore<S, H> {
    /// Puts `hook` in front of a store.
    pub fn new(inner: S, hook: H) -> Self {
        Self { inner: Arc::new(inner), hook }
    }
}

/// The result of a read. Anything but a list counts as one row.
trait Rows {
    fn rows(&self) -> usize {
        1
    }
}
impl<T> Rows for Vec<T> {
    fn rows(&self) -> usize {
        self.len()
    }
}
impl<K, V> Rows for ListPage<K, V> {
    fn rows(&self) -> usize {
        self.rows.len()
    }
}
impl Rows for LogPage {
    fn rows(&self) -> usize {
        self.events.len()
    }
}
impl<T> Rows for Option<T> {}
impl Rows for ActivationSnapshot {}
impl Rows for DueRow {}
impl Rows for Response {}
impl Rows for bool {}
impl Rows for usize {}

/// Starts a read under a hook.
fn hooked<'a, T: Rows + 'static>(
    hook: &impl StoreHook,
    name: &'static str,
    start: impl FnOnce() -> ScanFuture<'a, T>,
) -> ScanFuture<'a, T> {
    hook.read(name);
    if hook.breaks(name) {
        return async { panic!("injected panic in a store read") }.boxed();
    }
    let observer = hook.clone();
    let read = start().inspect_ok(move |found| observer.rows(name, found.rows())).boxed();
    let Some(delay) = hook.delay(name) else { return read };
    Box::pin(async move {
        delay.await?;
        read.await
    })
}

macro_rules! store_behind_a_hook {
    ($($name:ident($($arg:ident: $type:ty),*) -> $answer:ty;)+) => {
        impl<S: Store, H: StoreHook> Store for HookedStore<S, H> {
            fn append(&self, append: Append) -> StoreFuture<Appended> {
                let inner: Arc<dyn Store> = self.inner.clone();
                let (hook, held) = (self.hook.clone(), self.hook.append(&append, &inner));
                async move {
                    match held.await {
                        Some(answer) => answer,
                        None => {
                            let answer = inner.append(append.clone()).await;
                            hook.appended(&append, &inner, answer).await
                        }
                    }
                }
                .boxed()
            }
            fn workspace_tokens(
                &self, workspace: &WorkspaceId, after: Option<String>, limit: usize
            ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
                hooked(&self.hook, "workspace_tokens", || self.inner.workspace_tokens(workspace, after, limit))
            }
            fn due_in(
                &self, slots: &BTreeSet<Slot>, until_us: Micros, after: Option<LogId>, limit: usize
            ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
                hooked(&self.hook, "due_in", || self.inner.due_in(slots, until_us, after, limit))
            }
            $(fn $name(&self, $($arg: $type),*) -> StoreFuture<$answer> {
                hooked(&self.hook, stringify!($name), || self.inner.$name($($arg),*))
            })+
        }
    };
}

store_behind_a_hook! {
    head(log: &LogId) -> Option<(u32, Head)>;
    heads(logs: Vec<LogId>) -> Vec<Option<Head>>;
    waking(log: &LogId) -> ActivationSnapshot;
    log(log: &LogId, after: u64, limit: usize) -> LogPage;
    keys(log: &LogId, bucket: u32) -> Vec<KeyRecord>;
    directory(log: &LogId, limit: usize) -> Vec<(u32, BucketRow)>;
    messages(log: &LogId, range: MessageRange) -> Vec<MessageRow>;
    thread(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
    message_page(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
    message(log: &LogId, us: Micros) -> Option<MessageRow>;
    reactions(log: &LogId, from_us: Micros, to_us: Micros) -> Vec<ReactionCount>;
    reaction(log: &LogId, us: Micros, name: &str, user: &UserId) -> bool;
    member(log: &LogId, user: &UserId) -> Option<MemberRow>;
    memberships(
        workspace: &WorkspaceId, user: &UserId, channels: Vec<ConversationId>
    ) -> Vec<Option<MemberRow>>;
    members(log: &LogId, after: Option<UserId>, limit: usize) -> ListPage<UserId, MemberRow>;
    joined(
        workspace: &WorkspaceId, user: &UserId, after: Option<ConversationId>, limit: usize
    ) -> ListPage<ConversationId, JoinedRow>;
    marks(workspace: &WorkspaceId, user: &UserId) -> Vec<(ConversationId, MarkRow)>;
    user(workspace: &WorkspaceId, user: &UserId) -> Option<UserRow>;
    conversation(workspace: &WorkspaceId, channel: &ConversationId) -> Option<ConversationRow>;
    users(workspace: &WorkspaceId, after: Option<UserId>, limit: usize) -> ListPage<UserId, UserRow>;
    conversations(
        workspace: &WorkspaceId, after: Option<ConversationId>, limit: usize
    ) -> ListPage<ConversationId, ConversationRow>;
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
    retain_log(log: &LogId, before_us: Micros, keep: usize) -> usize;
    retain_views(log: &LogId, before_us: Micros) -> usize;
    replica(request: Request) -> Response;
}

impl<S: Claims, H: StoreHook> Claims for HookedStore<S, H> {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        self.inner.read(partition)
    }
    fn claim(&self, claims: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        self.inner.claim(claims)
    }
    fn layout(&self) -> BoxFuture<'static, Result<LayoutRow, ClaimsError>> {
        self.inner.layout()
    }
    fn replace_layout(&self, row: LayoutRow) -> BoxFuture<'static, Result<bool, ClaimsError>> {
        self.inner.replace_layout(row)
    }
    fn enrol(&self, change: MembershipChange) -> BoxFuture<'static, Result<BTreeSet<NodeId>, ClaimsError>> {
        self.inner.enrol(change)
    }
    fn is_exclusive(&self) -> bool {
        self.inner.is_exclusive() && !self.hook.is_shared()
    }
}
