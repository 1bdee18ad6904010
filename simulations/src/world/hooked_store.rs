//! A store wrapper whose hook can count, delay or fail calls, or falsify their results.

use actors_store::wrapper::{CallInfo, Rows, Wrapper};
use actors_store::{Append, Appended, LogId, LoginSnapshot, ScanFuture, Store, StoreError, StoreFuture};
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use cluster::ownership::slots::Slot;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, TryFutureExt};
use parking_lot::{Mutex, MutexGuard};
use proto::v1::{LayoutRow, SlotRow};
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
        // These methods are writes, not reads.
        if !name.starts_with("retain") && name != "record_followed" {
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
        let mut mode = self.mode.subscribe();
        let waiting = self.waiting.clone();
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

impl<S: Store, H: StoreHook> Wrapper for HookedStore<S, H> {
    fn inner(&self) -> &dyn Store {
        &*self.inner
    }

    fn activation_state(
        &self,
        log: &actors_store::LogId,
    ) -> actors_store::StoreFuture<actors_store::ActivationSnapshot> {
        actors_store::wrapper::pass_activation_state(self, log)
    }

    fn around<'a, T: Rows>(
        &self,
        call: CallInfo,
        start: impl FnOnce() -> ScanFuture<'a, T>,
    ) -> ScanFuture<'a, T> {
        let hook = &self.hook;
        let name = call.name;
        hook.read(name);
        if hook.breaks(name) {
            return async { panic!("injected panic in a store read") }.boxed();
        }
        let observer = hook.clone();
        let read = start().inspect_ok(move |found| observer.rows(name, found.row_count())).boxed();
        let Some(delay) = hook.delay(name) else { return read };
        Box::pin(async move {
            delay.await?;
            read.await
        })
    }

    fn append(&self, append: Append) -> StoreFuture<Appended> {
        let inner: Arc<dyn Store> = self.inner.clone();
        let hook = self.hook.clone();
        let held = self.hook.append(&append, &inner);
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

    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        Store::append(self, Arc::unwrap_or_clone(append))
    }

    /// Reads whole snapshots on every engine.
    fn logins(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        Store::login_snapshots(self, hashes)
    }

    /// Behaves like a store on another node's disk.
    fn is_disk_full(&self) -> bool {
        false
    }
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
