//! Storage engines outside this repository: those written for each release still work, and a new one needs no old name.

use actors_store::memory::MemoryStore;
use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, Store, StoreError, StoreFuture, live,
};
use cluster::ownership::slots::Slot;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The methods that every release requires, but for the two renamed reads. Never add one: give it a default.
macro_rules! required_methods {
    () => {
        fn append(&self, _: Append) -> StoreFuture<Appended> {
            unreachable!()
        }
        fn head(&self, _: &LogId) -> StoreFuture<Option<(u32, Head)>> {
            unreachable!()
        }
        fn heads(&self, _: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
            unreachable!()
        }
        fn log(&self, _: &LogId, _: u64, _: usize) -> StoreFuture<LogPage> {
            unreachable!()
        }
        fn keys(&self, _: &LogId, _: u32) -> StoreFuture<Vec<KeyRecord>> {
            unreachable!()
        }
        fn directory(&self, _: &LogId, _: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
            unreachable!()
        }
        fn messages(&self, _: &LogId, _: MessageRange) -> StoreFuture<Vec<MessageRow>> {
            unreachable!()
        }
        fn thread(&self, _: &LogId, _: Micros, _: MessageRange) -> StoreFuture<Vec<MessageRow>> {
            unreachable!()
        }
        fn message(&self, _: &LogId, _: Micros) -> StoreFuture<Option<MessageRow>> {
            unreachable!()
        }
        fn reactions(&self, _: &LogId, _: Micros, _: Micros) -> StoreFuture<Vec<ReactionCount>> {
            unreachable!()
        }
        fn reaction(&self, _: &LogId, _: Micros, _: &str, _: &UserId) -> StoreFuture<bool> {
            unreachable!()
        }
        fn member(&self, _: &LogId, _: &UserId) -> StoreFuture<Option<MemberRow>> {
            unreachable!()
        }
        fn memberships(
            &self,
            _: &WorkspaceId,
            _: &UserId,
            _: Vec<ConversationId>,
        ) -> StoreFuture<Vec<Option<MemberRow>>> {
            unreachable!()
        }
        fn members(
            &self,
            _: &LogId,
            _: Option<UserId>,
            _: usize,
        ) -> StoreFuture<ListPage<UserId, MemberRow>> {
            unreachable!()
        }
        fn joined(
            &self,
            _: &WorkspaceId,
            _: &UserId,
            _: Option<ConversationId>,
            _: usize,
        ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
            unreachable!()
        }
        fn marks(&self, _: &WorkspaceId, _: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
            unreachable!()
        }
        fn user(&self, _: &WorkspaceId, _: &UserId) -> StoreFuture<Option<UserRow>> {
            unreachable!()
        }
        fn conversation(&self, _: &WorkspaceId, _: &ConversationId) -> StoreFuture<Option<ConversationRow>> {
            unreachable!()
        }
        fn users(
            &self,
            _: &WorkspaceId,
            _: Option<UserId>,
            _: usize,
        ) -> StoreFuture<ListPage<UserId, UserRow>> {
            unreachable!()
        }
        fn conversations(
            &self,
            _: &WorkspaceId,
            _: Option<ConversationId>,
            _: usize,
        ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
            unreachable!()
        }
        fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
            unreachable!()
        }
        fn token(&self, _: &str) -> StoreFuture<Option<TokenRow>> {
            unreachable!()
        }
        fn item(&self, _: &LogId, _: ItemKind, _: &str) -> StoreFuture<Option<ItemRow>> {
            unreachable!()
        }
        fn items(
            &self,
            _: &LogId,
            _: ItemKind,
            _: Option<String>,
            _: usize,
        ) -> StoreFuture<ListPage<String, ItemRow>> {
            unreachable!()
        }
        fn due(&self, _: &LogId) -> StoreFuture<DueRow> {
            unreachable!()
        }
        fn all_due(&self, _: Option<LogId>, _: usize) -> StoreFuture<ListPage<LogId, Micros>> {
            unreachable!()
        }
        fn active(&self, _: Slot, _: u64) -> StoreFuture<Vec<LogId>> {
            unreachable!()
        }
        fn last_active(
            &self,
            _: &BTreeSet<Slot>,
            _: Option<LogId>,
            _: usize,
        ) -> StoreFuture<ListPage<LogId, Head>> {
            unreachable!()
        }
        fn retain_log(&self, _: &LogId, _: Micros, _: usize) -> StoreFuture<usize> {
            unreachable!()
        }
        fn retain_views(&self, _: &LogId, _: Micros) -> StoreFuture<usize> {
            unreachable!()
        }
    };
}

/// Written for 0.1.0, which had only the former names.
struct FormerNames(MemoryStore);

#[allow(deprecated, reason = "old names are the subject of this test")]
impl Store for FormerNames {
    required_methods!();
    fn waking(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.0.waking(log)
    }
    fn arrivals(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.0.arrivals(hashes)
    }
}

/// Written for 0.2.0, which required the former names too.
struct BothNames(MemoryStore);

impl Store for BothNames {
    required_methods!();
    actors_store::renamed_store_methods!();
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.0.activation_snapshot(log)
    }
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.0.login_snapshots(hashes)
    }
}

struct CurrentNames(MemoryStore);

impl Store for CurrentNames {
    required_methods!();
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.0.activation_snapshot(log)
    }
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.0.login_snapshots(hashes)
    }
}

struct NeitherName;

impl Store for NeitherName {
    required_methods!();
}

fn workspace_log() -> LogId {
    LogId::of_workspace(&WorkspaceId::parse("T1").unwrap())
}

#[tokio::test]
#[allow(deprecated, reason = "old names are the subject of this test")]
async fn old_and_new_engines_answer_under_both_names() {
    let memory = MemoryStore::new();
    let log = workspace_log();
    let hashes = vec!["ab".to_owned(); 2];
    let snapshot = memory.activation_snapshot(&log).await.unwrap();
    let engines: [Arc<dyn Store>; 3] = [
        Arc::new(FormerNames(memory.clone())),
        Arc::new(BothNames(memory.clone())),
        Arc::new(CurrentNames(memory)),
    ];
    for store in engines.into_iter().flat_map(|engine| [engine.clone(), live::without_deleted(engine)]) {
        assert_eq!(store.activation_snapshot(&log).await.unwrap(), snapshot);
        assert_eq!(store.waking(&log).await.unwrap(), snapshot);
        assert_eq!(store.login_snapshots(hashes.clone()).await, Ok(vec![None, None]));
        assert_eq!(store.logins(hashes.clone()).await, Ok(vec![None, None]));
        assert_eq!(store.arrivals(hashes.clone()).await, Ok(vec![None, None]));
    }
}

#[tokio::test]
#[allow(deprecated, reason = "old names are the subject of this test")]
async fn an_engine_with_neither_name_reports_the_missing_method() {
    let missing = |name: &str| StoreError::Unavailable(format!("this engine must implement `Store::{name}`"));
    assert_eq!(NeitherName.activation_snapshot(&workspace_log()).await, Err(missing("activation_snapshot")));
    assert_eq!(NeitherName.logins(Vec::new()).await, Err(missing("login_snapshots")));
    assert_eq!(MemoryStore::new().arrivals(Vec::new()).await, Ok(Vec::new()), "other engines still work");
}
