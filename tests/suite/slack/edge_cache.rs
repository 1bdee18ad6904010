//! The edge cache: what queries find and hide, and how the cache stays current and bounded.

mod large_workspace;

use crate::prelude::in_process::*;
use actors_access::auth;
use actors_edge::edge_cache::EdgeCache;
use actors_edge::edge_cache::query::{RESULTS_MAX, TEXT_BYTES_MAX};
use actors_model::login::Login;
use proto::v1::{DirectoryQuery, DirectoryResults};

async fn login(node: &LocalNode, person: &SlackUser) -> Login {
    auth::identify(&node.context, &person.token).await.unwrap().login
}

async fn run_query(node: &LocalNode, person: &SlackUser, query: DirectoryQuery) -> DirectoryResults {
    EdgeCache::of(&node.context).query(&login(node, person).await, &query).await.unwrap()
}

fn prefix(text: &str) -> DirectoryQuery {
    DirectoryQuery { text: text.into(), users: 5, channels: 5, ..DirectoryQuery::default() }
}

fn exact(ids: &[&str], names: &[&str]) -> DirectoryQuery {
    let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    DirectoryQuery { ids: owned(ids), names: owned(names), ..DirectoryQuery::default() }
}

/// Returns the results as `@handle` and `#name`, separated by spaces.
async fn found(node: &LocalNode, person: &SlackUser, query: DirectoryQuery) -> String {
    let results = run_query(node, person, query).await;
    let users = results.users.iter().map(|user| format!("@{}", user.name));
    let channels = results.channels.iter().map(|channel| format!("#{}", channel.name));
    Vec::from_iter(users.chain(channels)).join(" ")
}

async fn set_real_name(node: &LocalNode, person: &SlackUser, name: &str) {
    node.ok(person, "users.profile.set", json!({ "profile": { "real_name": name } })).await;
}

#[test]
fn users_are_ranked_and_each_change_shows_at_once() {
    LocalNode::acme(async |node| {
        let [mary, zoe, ann] = node.people(["mary", "zoe", "ann"]).await;
        set_real_name(node, &zoe, "Mária Ørsted").await;
        set_real_name(node, &ann, "Ann de Marco").await;
        for (text, expected) in [
            ("mar", "@mary @zoe @ann"),
            ("@MARIA o", "@zoe"),
            ("orst", "@zoe"),
            ("arco", ""),
            ("", "@ann @mary @zoe"),
        ] {
            assert_eq!(found(node, &mary, prefix(text)).await, expected, "{text:?}");
        }
        assert_eq!(found(node, &mary, DirectoryQuery { users: 2, ..prefix("mar") }).await, "@mary @zoe");
        set_real_name(node, &ann, "山田花子").await;
        assert_eq!(found(node, &mary, prefix("花子")).await, "@ann");
        node.operate("user.deactivate", json!({ "user": "zoe" })).await;
        assert_eq!(found(node, &mary, prefix("mar")).await, "@mary");
        let bot = node.bot("marvin").await;
        let bot_id = login(node, &bot).await.bot_id;
        let named = exact(&[&zoe.id, &bot_id, "UNOBODY", "not an id"], &["@ANN", "@zoe", "@nobody", ""]);
        assert_eq!(found(node, &mary, named).await, "@zoe @marvin @ann");
    });
}

#[test]
fn queries_show_only_the_channels_that_the_caller_may_see() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let guest = node.member("acme", "gus", json!({ "guest": true })).await;
        let open = node.channel(&ann, "plan-a").await;
        let old = node.channel(&ann, "plan-old").await;
        node.channel(&bob, "our-plan").await;
        node.channel(&ann, "plan").await;
        let secret = node.private_channel(&ann, "plan-secret").await;
        node.ok(&ann, "conversations.archive", json!({ "channel": old })).await;
        assert_eq!(found(node, &ann, prefix("plan")).await, "#plan #plan-a #plan-secret #our-plan");
        assert_eq!(found(node, &bob, prefix("plan")).await, "#plan #our-plan #plan-a");
        assert_eq!(found(node, &guest, prefix("plan")).await, "");
        let named = || exact(&[&secret, &open], &["#plan-secret", "#plan-old"]);
        assert_eq!(found(node, &bob, named()).await, "#plan-a #plan-old");
        assert_eq!(found(node, &guest, named()).await, "");

        node.invite(&ann, &secret, &guest.id).await;
        node.ok(&ann, "conversations.rename", json!({ "channel": secret, "name": "plot" })).await;
        assert_eq!(found(node, &guest, prefix("pl")).await, "#plot");
        node.ok(&ann, "conversations.kick", json!({ "channel": secret, "user": guest.id })).await;
        assert_eq!(found(node, &guest, DirectoryQuery { ids: vec![secret], ..prefix("pl") }).await, "");
    });
}

#[test]
fn queries_hide_other_workspaces_and_addresses_without_the_scope() {
    LocalNode::acme(async |node| {
        let ann = node.member("acme", "ann", json!({ "email": "secret@example.org" })).await;
        let tea = node.channel(&ann, "tea").await;
        let narrow = node.scoped(&ann, &["rtm:stream", "users:read"]).await;
        assert_eq!(run_query(node, &ann, prefix("ann")).await.users[0].email, "secret@example.org");
        assert_eq!(run_query(node, &narrow, prefix("ann")).await.users[0].email, "");
        assert_eq!(found(node, &narrow, prefix("secret")).await, "");
        let eve = node.foreigner("eve").await;
        let everything =
            DirectoryQuery { users: 5, channels: 5, ..exact(&[&ann.id, &tea], &["@ann", "#tea"]) };
        assert_eq!(found(node, &eve, everything).await, "@eve");
        let by_email = json!({ "email": "secret@example.org" });
        node.refuses(&eve, "users.lookupByEmail", by_email, "users_not_found").await;
    });
}

#[test]
fn oversized_queries_are_refused_by_name() {
    LocalNode::acme(async |node| {
        let ann = login(node, &node.person("ann").await).await;
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        for (query, code) in [
            (DirectoryQuery { users: u32::MAX, channels: u32::MAX, ..prefix("") }, "too_many_results"),
            (exact(&["U1"; RESULTS_MAX + 1], &[]), "too_many_results"),
            (prefix(&long), "query_too_long"),
            (exact(&[], &[&long]), "query_too_long"),
        ] {
            assert_eq!(EdgeCache::of(&node.context).query(&ann, &query).await.unwrap_err().code(), code);
        }
    });
}

#[test]
fn a_load_includes_a_rename_that_the_channel_has_not_recorded_yet() {
    let held = AppendBlocker::new(|log| log.channel.conversation().is_some());
    LocalNode::acme_with_hook(&held, async |node| {
        let ann = node.person("ann").await;
        let channel = ConversationId::parse(&node.channel(&ann, "tea").await).unwrap();
        let workspace = login(node, &ann).await.workspace;
        let cache = EdgeCache::of(&node.context);
        held.set_mode(AppendMode::Wait);
        let rename = Operation::RenameConversation { channel: channel.clone(), name: "cake".into() };
        node.system(Context::workspace(&workspace), rename).await.unwrap();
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
    let config = Config { edge_cache_bytes_max: BYTES_MAX, ..LocalNode::api_config() };
    LocalNode::bare(HookedStore::new(MemoryStore::new(), reads.clone()), config, async |node| {
        let mut people = Vec::new();
        for number in 0..10 {
            let name = format!("w{number}");
            node.admin("workspace.create", json!({ "name": name })).await;
            people.push(node.member(&name, &format!("u{number}"), json!({})).await);
        }
        reads.take();
        for (number, person) in people.iter().enumerate() {
            assert_eq!(found(node, person, prefix("u")).await, format!("@u{number}"));
            assert_eq!(found(node, &people[0], prefix("u")).await, "@u0");
            assert!(EdgeCache::of(&node.context).bytes() <= BYTES_MAX);
        }
        let loads = reads.take()["users"];
        assert_eq!(loads, 10, "the workspace in constant use was loaded once, like the others");
        assert_eq!(found(node, &people[1], prefix("u")).await, "@u1");
        assert_eq!(reads.take()["users"], 1, "this one had been evicted");
    });
}

#[test]
fn concurrent_look_ups_share_store_reads() {
    let hook = ReadFaults::default();
    LocalNode::acme_with_hook(&hook, async |node| {
        let workspace = login(node, &node.person("ann").await).await.workspace;
        let cache = EdgeCache::of(&node.context);
        hook.set(&["log"], ReadFault::Wait);
        hook.counts.take();
        let mut look_ups: Vec<_> = (0..1000).map(|_| Box::pin(cache.current(&workspace))).collect();
        for look_up in &mut look_ups {
            assert!(futures::poll!(look_up).is_pending());
        }
        hook.clear();
        try_join_all(look_ups).await.unwrap();
        let reads = hook.counts.take();
        assert!(reads["users"] == 1 && reads["log"] <= 2, "{reads:?}");
    });
}
