//! A page of history equals the fold of the log, and costs at most two store reads.
//!
//! The tests run random histories through a real node, and compare its views with a fold that shares no code with it.

mod history;

use crate::fixtures::local_api::api_ok;
use crate::prelude::in_process::*;
use actors_conversations::read_marks;
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use cells_store_redb::{RedbStore, StorageConfig};
use cluster::host::{Entropy, Host};
use cluster::ownership::claims::Claims;
use history::RandomHistory;
use proto::ts;
use proto::v1::ItemKind;
use simulations::fold::compare::{self, Effort};
use simulations::fold::{ConversationFold, UserFold, WorkspaceFold};

/// The number of users in a random history. A thread summary can list more than this.
const USERS: usize = 14;
/// A small cache size, so that rows are constantly evicted and reloaded.
const ROWS_MAX: usize = 24;

fn config() -> Config {
    Config { channel_rows_max: ROWS_MAX, message_edits_max: 5, channel_recent_max: 50, ..LocalNode::config() }
}

/// Generates a random history of at least `events` events, then compares all views with the fold.
fn check<S: Store + Claims>(seed: u64, events: usize, open: impl FnOnce(&Host) -> S) {
    LocalNode::run_on(config(), open, async |node| {
        println!("seed {seed}");
        let mut history = RandomHistory::begin(node, seed, USERS).await;
        let log = history.log().clone();
        while node.store.head(&log).await.unwrap().is_none_or(|(_, head)| head.tail < events as u64) {
            history.burst(24).await;
        }
        let rng = Entropy::from_u64(seed).fork("pages");
        let events = whole_log(node, &log, &rng).await;
        let fold = ConversationFold::of(&events).unwrap();
        assert_contents_sent_or_redacted(&events, &fold, &history);
        assert_history_is_varied(&fold);
        let bookmarks = events.iter().filter(|event| matches!(event.body, Some(Body::ItemKept(_))));
        assert!(bookmarks.count() > 5, "bookmarks were part of the history");
        let is_file = |kind: ItemKind| kind == ItemKind::SharedFile;
        let dropped = events.iter().filter(
            |event| matches!(&event.body, Some(Body::ItemDropped(dropped)) if is_file(dropped.kind())),
        );
        let files = fold.items.0.keys().filter(|(kind, _)| is_file(*kind));
        assert!(dropped.count() > 2 && files.count() > 5, "files were part of the history");
        compare::conversation(&*node.store, &log, &fold, &rng, Effort::Exhaustive).await.unwrap();
        compare_user_logs(node, &log, &fold, &history).await;
        compare_workspace(node).await;
        assert!(
            history.refused.len() > 5,
            "the history includes several kinds of refusal: {:?}",
            history.refused
        );
    });
}

async fn whole_log(node: &LocalNode, log: &LogId, rng: &Entropy) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    loop {
        let after = events.last().map_or(0, |event| event.seq);
        let page = node.store.log(log, after, 1 + rng.below(700) as usize).await.unwrap();
        if page.events.is_empty() {
            assert_eq!(page.tail, after);
            return events;
        }
        events.extend(page.events);
    }
}

/// Asserts that all content in the log is its message's last version as it was sent, or redacted.
fn assert_contents_sent_or_redacted(events: &[Event], fold: &ConversationFold, history: &RandomHistory<'_>) {
    fold.check_redactions(events).unwrap();
    let mut contents = 0;
    for event in events {
        let (us, content) = match &event.body {
            Some(Body::Posted(posted)) => (event.us, posted.content.clone().unwrap_or_default()),
            Some(Body::Edited(edited)) => (edited.target_us, edited.content.clone().unwrap_or_default()),
            _ => continue,
        };
        contents += 1;
        if !fold.redacted.contains(&event.seq) {
            let last = *fold.message(us).unwrap().body_seqs.last().unwrap();
            assert_eq!(Some(&content.text), history.texts.get(&last), "at {}", event.seq);
        }
    }
    assert_eq!(contents, history.texts.len(), "what was acknowledged is in the log, and nothing else");
    assert!(fold.redacted.len() > 10, "deletions were part of the history");
}

/// Asserts that the history is varied enough for the comparison to be meaningful.
fn assert_history_is_varied(fold: &ConversationFold) {
    let replies: usize = fold.parents().map(|parent_us| fold.thread(parent_us).len()).sum();
    assert!(replies > 20, "threads were part of the history");
    let gone = fold.times().iter().filter(|us| fold.message(**us).is_none()).count();
    assert!(gone > 10, "most events make no message, and some messages are gone");
}

/// Waits for the follow-ups to reach the members' user logs, then compares those logs with the fold.
async fn compare_user_logs(
    node: &LocalNode,
    log: &LogId,
    fold: &ConversationFold,
    history: &RandomHistory<'_>,
) {
    let channel = log.channel.conversation().unwrap();
    let rng = Entropy::from_u64(fold.tail());
    let has_followed = async || compare::joined(&*node.store, log, fold).await.is_ok();
    node.until("every user log has the latest membership", has_followed).await;
    for user in fold.members.keys() {
        let shown = fold.timeline();
        let us = shown[rng.below(shown.len() as u64) as usize].us;
        let scopes = Scopes::default_for(TokenKind::User);
        let login = Login { user: user.clone(), scopes, ..node.login("ann") };
        read_marks::mark(&node.context, &login, channel, String::new(), us).await.unwrap();
    }
    for user in history.people() {
        let own = Context::user(&node.workspace, user);
        let user_fold = UserFold::of(&whole_log(node, &own, &rng).await).unwrap();
        assert_eq!(user_fold.joined.contains_key(channel), fold.moves.contains_key(user), "{user}");
        compare::user_views(&*node.store, &node.workspace, user, &user_fold).await.unwrap();
        compare::unread(&*node.store, log, user, fold).await.unwrap();
    }
}

/// Compares the workspace's views with its log, and waits until every conversation has its current name.
async fn compare_workspace(node: &LocalNode) {
    let log = Context::workspace(&node.workspace);
    let workspace_fold = WorkspaceFold::of(&whole_log(node, &log, &Entropy::from_u64(1)).await).unwrap();
    compare::workspace_views(&*node.store, &node.workspace, &workspace_fold).await.unwrap();
    let has_names = async || compare::names(&*node.store, &node.workspace, &workspace_fold).await.is_ok();
    node.until("every conversation has its name", has_names).await;
}

#[test]
fn pages_equal_the_fold_of_the_log_over_the_reference_store() {
    for seed in 10..22 {
        check(seed, 1200, |_| MemoryStore::new());
    }
}

#[test]
fn pages_equal_the_fold_of_the_log_across_buckets() {
    check(5, 4400, |_| MemoryStore::new());
}

#[test]
fn pages_equal_the_fold_of_the_log_over_the_embedded_store() {
    for seed in 6..=9 {
        let folder = ScratchDir::new().unwrap();
        check(seed, 1000, |host| embedded(host, &folder));
    }
}

fn embedded(host: &Host, folder: &ScratchDir) -> RedbStore {
    RedbStore::open_file(host.clone(), &folder.path().join("store.redb"), StorageConfig::default()).unwrap()
}

#[test]
fn a_page_is_two_reads_also_after_five_thousand_reactions_on_one_message() {
    reads_of_a_page(|_| MemoryStore::new());
}

#[test]
fn a_page_of_the_embedded_store_is_two_reads_also_after_five_thousand_reactions() {
    let folder = ScratchDir::new().unwrap();
    reads_of_a_page(|host| embedded(host, &folder));
}

/// Makes 100 users react to one message with 50 emoji each, and counts the reads of a page before and after.
fn reads_of_a_page<S: Store + Claims>(open: impl FnOnce(&Host) -> S) {
    let counts = ReadCounter::default();
    let counted = |host: &Host| HookedStore::new(open(host), counts.clone());
    LocalNode::run_on(LocalNode::config(), counted, async |node| {
        let members: Vec<String> = (0..100).map(|number| format!("p{number}")).collect();
        let members: Vec<&str> = members.iter().map(String::as_str).collect();
        node.create_workspace(&node.workspace, &members).await;
        let channel = node.channel_of("general", &members).await;
        let mut posts = Vec::new();
        for number in 0..30 {
            posts.push(node.post_as("p0", &channel, &format!("m{number}")).await.us);
        }
        for number in 0..30 {
            node.apply("p1", &channel, reply_op(posts[7], &format!("r{number}"), false)).await;
        }
        let token = node.token(node.workspace.as_str(), user_id("p1").as_str(), json!({})).await;
        counts.take();
        let before = page(node, &token, &channel, &counts).await;
        for number in 0..50 {
            let react = Operation::React { target_us: posts[7], name: format!("emoji{number}") };
            join_all(members.iter().map(|user| node.apply(user, &channel, react.clone()))).await;
        }
        counts.take();
        let after = page(node, &token, &channel, &counts).await;
        assert_eq!(before.array().len(), after.array().len());
        let liked = after.array().iter().find(|m| m["ts"] == ts::format(posts[7])).unwrap();
        let reactions = liked["reactions"].array();
        assert_eq!(reactions.len(), 50);
        assert!(reactions.iter().all(|reaction| reaction["count"] == 100));
        let newest = MessageRange { newest_first: true, ..everything(1000) };
        let rows = node.store.messages(&node.log(&channel), newest).await.unwrap();
        assert_eq!(rows.len(), 30, "a reaction rewrites no message and makes none");
    });
}

/// Fetches a page of history and a page of the thread through the Web API, and asserts how many store reads each takes.
/// Reads for authorization (token, conversation, membership) are not counted.
async fn page(node: &LocalNode, token: &str, channel: &str, counts: &ReadCounter) -> Value {
    let mut messages = Value::Null;
    let thread_ts = node.store.log(&node.log(channel), 0, 1000).await.unwrap().events[8].us;
    let history = json!({ "channel": channel, "limit": 100 });
    let replies = json!({ "channel": channel, "limit": 100, "ts": ts::format(thread_ts) });
    // `conversations.replies` takes one more read, for the parent message that starts the page.
    for (method, args, most) in [("conversations.replies", replies, 3), ("conversations.history", history, 2)]
    {
        counts.take();
        let answer = api_ok(&node.context, token, method, args).await;
        let ignored = ["token", "user", "conversation", "member", "workspaces"];
        let mut reads = counts.take();
        reads.retain(|name, _| !ignored.contains(name));
        assert!(reads.values().sum::<u64>() <= most, "{method} read {reads:?}");
        messages = answer["messages"].clone();
    }
    messages
}
