//! Tests that expand the list of reads, so they also cover a read that is added to it.

use crate::memory::MemoryStore;
use crate::remote::{RemoteStore, StoreTransport, TransportError};
use crate::service::StoreService;
use crate::wire::samples;
use crate::wrapper::{self, CallInfo, Rows};
use crate::*;
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;

/// The type of an argument.
trait Sample {
    fn sample() -> Self;
}

macro_rules! samples {
    ($($kind:ty = $value:expr;)+) => { $(impl Sample for $kind { fn sample() -> Self { $value } })+ };
}

samples! {
    u32 = 1;
    u64 = 20;
    usize = 9;
    &str = "home";
    Vec<String> = vec!["ab".into()];
    LogId = samples::log("C1");
    Vec<LogId> = vec![Sample::sample()];
    WorkspaceId = samples::workspace();
    UserId = samples::user("U1");
    ConversationId = samples::conversation("C1");
    Vec<ConversationId> = vec![Sample::sample()];
    ItemKind = ItemKind::Pin;
    MessageRange = MessageRange { from_us: 0, to_us: 99, newest_first: false, limit: 9 };
    Slot = Slot::new(4095).expect("a slot");
    BTreeSet<Slot> = [Slot::sample()].into();
    BTreeMap<Slot, u64> = [(Slot::sample(), 0)].into();
}

impl<T> Sample for Option<T> {
    fn sample() -> Self {
        None
    }
}

impl<T: Sample> Sample for &T {
    fn sample() -> Self {
        Box::leak(Box::new(T::sample()))
    }
}

macro_rules! read_all {
    ($(
        $(#$attribute:tt)*
        fn $name:ident(&self $(, $argument:ident: $kind:ty)*) -> $future:ident<$result:ty> $default:tt
    )*) => {
        fn read_all(store: &dyn Store) -> Vec<samples::CallRecord> {
            vec![$(samples::record(stringify!($name), store.$name($(<$kind>::sample()),*))),*]
        }
    };
}
super::for_each_read!(read_all);

/// Records the calls that reach an engine.
struct Recorder(MemoryStore, Mutex<Vec<CallInfo>>);

impl wrapper::Wrapper for Recorder {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    fn around<'a, T: Rows>(
        &self,
        call: CallInfo,
        start: impl FnOnce() -> ScanFuture<'a, T>,
    ) -> ScanFuture<'a, T> {
        self.1.lock().push(call);
        start()
    }
}

impl StoreTransport for StoreService {
    fn carry(&self, call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.answer(call, false).map(Ok).boxed()
    }
}

#[test]
fn every_read_reaches_the_engine_through_wrappers_and_the_remote_store() {
    let engine = MemoryStore::new();
    samples::write(&engine);
    let recorder = Arc::new(Recorder(engine.clone(), Mutex::default()));
    let service = StoreService::new(recorder.clone(), Arc::new(engine.clone()));
    let results = read_all(&*live::without_deleted(Arc::new(RemoteStore::new(Arc::new(service)))));
    assert_eq!(results, read_all(&engine));

    let calls = recorder.1.lock();
    assert_eq!(calls.len(), results.len());
    for (call, (read, _)) in calls.iter().zip(results) {
        match read {
            "activation_snapshot" => {
                assert_eq!((call.name, &call.home_only), ("waking", &Some(LogId::sample())))
            }
            "login_snapshots" | "logins" => assert_eq!((call.name, &call.home_only), ("arrivals", &None)),
            _ => assert_eq!(call.name, read),
        }
    }
}

#[test]
fn only_an_activation_sees_deleted_rows() {
    let workspace = WorkspaceRow { name: "home".into(), deleted: true, ..Default::default() };
    let row = ConversationRow { deleted: true, ..Default::default() };
    let views =
        vec![ViewWrite::Workspace(workspace), ViewWrite::Conversation { channel: Sample::sample(), row }];
    let engine = MemoryStore::new();
    samples::record("append", engine.append(samples::append("ws:T1", 0, 0, views)));
    let with_deleted_rows = |store: &dyn Store| -> Vec<_> {
        let reads = read_all(store).into_iter();
        reads.filter(|(_, result)| result.contains("deleted: true")).map(|(name, _)| name).collect()
    };
    assert!(with_deleted_rows(&engine).len() >= 7);
    assert_eq!(with_deleted_rows(&*live::without_deleted(Arc::new(engine))), ["activation_snapshot"]);
}

/// Implements the reads that have no default.
macro_rules! required_reads {
    ($($(#$attribute:tt)* fn $name:ident $parameters:tt -> $future:ident<$result:ty> $default:tt)*) => {
        $(required_reads! { @ $default $name $parameters $result })*
    };
    (@ ; $name:ident $parameters:tt $result:ty) => {
        #[allow(unused_variables)]
        fn $name $parameters -> StoreFuture<$result> { unreachable!() }
    };
    (@ $($has_default:tt)*) => {};
}

/// An engine that implements and calls only the former names of the snapshot reads.
struct ReleasedEngine(MemoryStore);

#[allow(deprecated)]
impl Store for ReleasedEngine {
    super::for_each_read!(required_reads);
    required_reads! {
        fn append(&self, append: Append) -> StoreFuture<Appended>;
        fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize>;
        fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize>;
    }
    fn waking(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.0.waking(log)
    }
    fn arrivals(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.0.arrivals(hashes)
    }
}

#[tokio::test]
async fn former_names_work_for_engines_and_callers() {
    let (engine, log) = (MemoryStore::new(), LogId::sample());
    samples::write(&engine);
    let released = live::without_deleted(Arc::new(ReleasedEngine(engine.clone())));
    assert_eq!(released.activation_snapshot(&log).await, engine.activation_snapshot(&log).await);
    assert_eq!(released.logins(Sample::sample()).await, engine.login_snapshots(Sample::sample()).await);
}
