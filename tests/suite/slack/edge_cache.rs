//! The edge cache: what queries find and hide, and how the cache stays current and bounded.

mod large_workspace;

use super::fixture::{SlackFixture, SlackUser};
use actors_access::auth;
use actors_channel::config::Config;
use actors_context::Context;
use actors_edge::edge_cache::EdgeCache;
use actors_edge::edge_cache::query::{RESULTS_MAX, TEXT_BYTES_MAX};
use actors_model::command::{Command, Operation};
use actors_model::login::Login;
use actors_store::StoreError;
use actors_store::memory::MemoryStore;
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use proto::id::ConversationId;
use proto::v1::{DirectoryQuery, DirectoryResults};
use serde_json::json;
use simulations::world::hooked_store::{AppendBlocker, AppendMode, HookedStore, ReadCounter, StoreHook};
use std::sync::Arc;
use tokio::sync::RwLock;

async fn login(fixture: &SlackFixture, person: &SlackUser) -> Login {
    auth::identify(&fixture.context, &person.token).await.unwrap().login
}

async fn run_query(fixture: &SlackFixture, person: &SlackUser, query: DirectoryQuery) -> DirectoryResults {
    EdgeCache::of(&fixture.context).query(&login(fixture, person).await, &query).await.unwrap()
}

fn prefix(text: &str) -> DirectoryQuery {
    DirectoryQuery { text: text.into(), users: 5, channels: 5, ..DirectoryQuery::default() }
}

fn exact(ids: &[&str], names: &[&str]) -> DirectoryQuery {
    let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    DirectoryQuery { ids: owned(ids), names: owned(names), ..DirectoryQuery::default() }
}

/// Returns the results as `@handle` and `#name`, separated by spaces.
async fn found(fixture: &SlackFixture, person: &SlackUser, query: DirectoryQuery) -> String {
    let results = run_query(fixture, person, query).await;
    let users = results.users.iter().map(|user| format!("@{}", user.name));
    users
        .chain(results.channels.iter().map(|channel| format!("#{}", channel.name)))
        .collect::<Vec<_>>()
        .join(" ")
}

async fn set_real_name(fixture: &SlackFixture, person: &SlackUser, name: &str) {
    fixture.ok(person, "users.profile.set", json!({ "profile": { "real_name": name } })).await;
}

async fn private_channel(fixture: &SlackFixture, person: &SlackUser, name: &str) -> String {
    let created =
        fixture.ok(person, "conversations.create", json!({ "name": name, "is_private": true })).await;
    created["channel"]["id"].as_str().unwrap().to_owned()
}

#[test]
fn users_are_ranked_and_each_change_shows_at_once() {
    SlackFixture::run(async |fixture| {
        let (mary, zoe, ann) =
            (fixture.person("mary").await, fixture.person("zoe").await, fixture.person("ann").await);
        set_real_name(fixture, &zoe, "Mária Ørsted").await;
        set_real_name(fixture, &ann, "Ann de Marco").await;
        for (text, expected) in [
            ("mar", "@mary @zoe @ann"),
            ("@MARIA o", "@zoe"),
            ("orst", "@zoe"),
            ("arco", ""),
            ("", "@ann @mary @zoe"),
        ] {
            assert_eq!(found(fixture, &mary, prefix(text)).await, expected, "{text:?}");
        }
        assert_eq!(found(fixture, &mary, DirectoryQuery { users: 2, ..prefix("mar") }).await, "@mary @zoe");
        set_real_name(fixture, &ann, "山田花子").await;
        assert_eq!(found(fixture, &mary, prefix("花子")).await, "@ann");
        fixture.admin("user.deactivate", json!({ "workspace": "acme", "user": "zoe" })).await;
        assert_eq!(found(fixture, &mary, prefix("mar")).await, "@mary");
        let bot = fixture.bot("marvin").await;
        let bot_id = login(fixture, &bot).await.bot_id;
        let named = exact(&[&zoe.id, &bot_id, "UNOBODY", "not an id"], &["@ANN", "@zoe", "@nobody", ""]);
        assert_eq!(found(fixture, &mary, named).await, "@zoe @marvin @ann");
    });
}

#[test]
fn queries_show_only_the_channels_that_the_caller_may_see() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let guest = fixture.member("acme", "gus", json!({ "guest": true })).await;
        let (open, old) = (fixture.channel(&ann, "plan-a").await, fixture.channel(&ann, "plan-old").await);
        fixture.channel(&bob, "our-plan").await;
        fixture.channel(&ann, "plan").await;
        let secret = private_channel(fixture, &ann, "plan-secret").await;
        fixture.ok(&ann, "conversations.archive", json!({ "channel": old })).await;
        assert_eq!(found(fixture, &ann, prefix("plan")).await, "#plan #plan-a #plan-secret #our-plan");
        assert_eq!(found(fixture, &bob, prefix("plan")).await, "#plan #our-plan #plan-a");
        assert_eq!(found(fixture, &guest, prefix("plan")).await, "");
        let named = || exact(&[&secret, &open], &["#plan-secret", "#plan-old"]);
        assert_eq!(found(fixture, &bob, named()).await, "#plan-a #plan-old");
        assert_eq!(found(fixture, &guest, named()).await, "");

        fixture.ok(&ann, "conversations.invite", json!({ "channel": secret, "users": guest.id })).await;
        fixture.ok(&ann, "conversations.rename", json!({ "channel": secret, "name": "plot" })).await;
        assert_eq!(found(fixture, &guest, prefix("pl")).await, "#plot");
        fixture.ok(&ann, "conversations.kick", json!({ "channel": secret, "user": guest.id })).await;
        assert_eq!(found(fixture, &guest, DirectoryQuery { ids: vec![secret], ..prefix("pl") }).await, "");
    });
}

#[test]
fn queries_hide_other_workspaces_and_addresses_without_the_scope() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.member("acme", "ann", json!({ "email": "secret@example.org" })).await;
        let tea = fixture.channel(&ann, "tea").await;
        let narrow = fixture.scoped(&ann, &["rtm:stream", "users:read"]).await;
        assert_eq!(run_query(fixture, &ann, prefix("ann")).await.users[0].email, "secret@example.org");
        assert_eq!(run_query(fixture, &narrow, prefix("ann")).await.users[0].email, "");
        assert_eq!(found(fixture, &narrow, prefix("secret")).await, "");
        fixture.admin("workspace.create", json!({ "name": "other" })).await;
        let eve = fixture.member("other", "eve", json!({})).await;
        let everything =
            DirectoryQuery { users: 5, channels: 5, ..exact(&[&ann.id, &tea], &["@ann", "#tea"]) };
        assert_eq!(found(fixture, &eve, everything).await, "@eve");
        let by_email = json!({ "email": "secret@example.org" });
        assert_eq!(fixture.error(&eve, "users.lookupByEmail", by_email).await, "users_not_found");
    });
}

#[test]
fn oversized_queries_are_refused_by_name() {
    SlackFixture::run(async |fixture| {
        let ann = login(fixture, &fixture.person("ann").await).await;
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        for (query, code) in [
            (DirectoryQuery { users: u32::MAX, channels: u32::MAX, ..prefix("") }, "too_many_results"),
            (exact(&["U1"; RESULTS_MAX + 1], &[]), "too_many_results"),
            (prefix(&long), "query_too_long"),
            (exact(&[], &[&long]), "query_too_long"),
        ] {
            assert_eq!(EdgeCache::of(&fixture.context).query(&ann, &query).await.unwrap_err().code(), code);
        }
    });
}

#[test]
fn a_load_includes_a_rename_that_the_channel_has_not_recorded_yet() {
    let held = AppendBlocker::new(|log| log.channel.conversation().is_some());
    SlackFixture::over(HookedStore::new(MemoryStore::new(), held.clone()), async |fixture| {
        fixture.admin("workspace.create", json!({ "name": "acme" })).await;
        let ann = fixture.person("ann").await;
        let channel = ConversationId::parse(&fixture.channel(&ann, "tea").await).unwrap();
        let (workspace, cache) = (login(fixture, &ann).await.workspace, EdgeCache::of(&fixture.context));
        held.set_mode(AppendMode::Wait);
        let rename = Command::system(
            "",
            Operation::RenameConversation { channel: channel.clone(), name: "cake".into() },
        );
        fixture.context.execute(Context::workspace(&workspace), rename).await.unwrap();
        assert_eq!(cache.bytes(), 0, "the workspace is not cached yet");
        let snapshot = cache.current(&workspace).await.unwrap();
        let named = |name: &str| snapshot.read(|directory| directory.channel_named(name)).map(|(id, _)| id);
        assert_eq!([named("tea"), named("cake")], [None, Some(channel)]);
        held.set_mode(AppendMode::Pass);
    });
}

#[test]
fn the_least_recently_used_workspaces_are_evicted() {
    const BYTES_MAX: usize = 8000;
    let reads = ReadCounter::default();
    let config = Config { edge_cache_bytes_max: BYTES_MAX, ..SlackFixture::config() };
    SlackFixture::run_on(HookedStore::new(MemoryStore::new(), reads.clone()), config, async |fixture| {
        let mut people = Vec::new();
        for number in 0..10 {
            let name = format!("w{number}");
            fixture.admin("workspace.create", json!({ "name": name })).await;
            people.push(fixture.member(&name, &format!("u{number}"), json!({})).await);
        }
        reads.take();
        for (number, person) in people.iter().enumerate() {
            assert_eq!(found(fixture, person, prefix("u")).await, format!("@u{number}"));
            assert_eq!(found(fixture, &people[0], prefix("u")).await, "@u0");
            assert!(EdgeCache::of(&fixture.context).bytes() <= BYTES_MAX);
        }
        assert_eq!(
            reads.take()["users"],
            10,
            "the workspace in constant use was loaded once, like the others"
        );
        assert_eq!(found(fixture, &people[1], prefix("u")).await, "@u1");
        assert_eq!(reads.take()["users"], 1, "this one had been evicted");
    });
}

/// Counts reads, and holds those of logs while a test has the write lock.
#[derive(Clone, Default)]
struct HeldLogReads(ReadCounter, Arc<RwLock<()>>);

impl StoreHook for HeldLogReads {
    fn read(&self, name: &'static str) {
        self.0.read(name);
    }
    fn delay(&self, name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        (name == "log").then(|| self.1.clone().read_owned().map(|_| Ok(())).boxed())
    }
}

#[test]
fn concurrent_look_ups_share_store_reads() {
    let hook = HeldLogReads::default();
    SlackFixture::over(HookedStore::new(MemoryStore::new(), hook.clone()), async |fixture| {
        fixture.admin("workspace.create", json!({ "name": "acme" })).await;
        let workspace = login(fixture, &fixture.person("ann").await).await.workspace;
        let (cache, held) = (EdgeCache::of(&fixture.context), hook.1.write().await);
        hook.0.take();
        let mut look_ups: Vec<_> = (0..1000).map(|_| Box::pin(cache.current(&workspace))).collect();
        for look_up in &mut look_ups {
            assert!(futures::poll!(look_up).is_pending());
        }
        drop(held);
        try_join_all(look_ups).await.unwrap();
        let reads = hook.0.take();
        assert!(reads["users"] == 1 && reads["log"] <= 2, "{reads:?}");
    });
}
