//! Import and export of Slack export ZIP files on a running node.

mod authors;
mod fixtures;
mod large;
mod layouts;
mod links;
mod local_changes;
mod malformed;
mod repeated;
mod report;
mod views;

use crate::prelude::*;
use fixtures::{ArchiveFiles, acme, message};

/// Imports an archive into a workspace and returns the JSON report. An error carries the output of `waggle admin`.
async fn import(node: &Node, file: &Path, workspace: &str) -> Result<Value> {
    node.admin_json(&format!("import {} --workspace {workspace}", arg(file))).await
}

async fn export(node: &Node, file: &Path, workspace: &str) -> Result<()> {
    node.admin(&["export", &arg(file), "--workspace", workspace, "--all"]).await.map(drop)
}

/// Returns the report's counts of new and of already known items of one kind.
fn counts(said: &Value, what: &str) -> (u64, u64) {
    let of = |name: &str| said[what][name].as_u64().unwrap_or_default();
    (of("new"), of("known"))
}

/// Creates a token for an imported user.
async fn token(node: &Node, workspace: &str, user: &str) -> Result<String> {
    node.admin(&["token", "create", "--workspace", workspace, "--user", user]).await
}

async fn history(node: &Node, token: &str, channel: &str) -> Result<Vec<Value>> {
    let args = json!({ "channel": channel, "oldest": "1", "limit": 999 });
    let page = node.ok("conversations.history", token, args).await?;
    Ok(page["messages"].as_array().context("messages")?.clone())
}

#[tokio::test]
async fn imported_messages_keep_their_timestamps_and_notify_no_one() -> Result<()> {
    let node = Node::start().await?;
    // Imports into the default workspace. Its own #general has no messages, so it gives up its name.
    let report = acme().import(&node, "demo").await?;
    assert_eq!((counts(&report, "users"), counts(&report, "messages")), ((4, 0), (14, 0)), "{report}");
    assert_eq!(report["skipped"], json!({ "messages: bad_timestamp": 1 }));

    let ann = token(&node, "demo", "ann").await?;
    let shown = history(&node, &ann, "C0GENERAL1").await?;
    let times: Vec<&str> = shown.iter().rev().filter_map(|message| message["ts"].as_str()).collect();
    assert_eq!(times[..3], ["1500000000.000000", "1500000100.000200", "1500000300.000200"]);
    assert_eq!(times[3..].last(), Some(&"1500508800.000001"), "one microsecond after the reply before it");
    let parent = shown.iter().find(|message| message["ts"] == "1500000100.000200").context("the parent")?;
    assert_eq!((&parent["reply_count"], &parent["edited"]["ts"]), (&json!(3), &json!("1500000150.000000")));
    let reaction = json!([{ "name": "tada", "users": ["U0BOB00001", "U0ANN00001"], "count": 2 }]);
    assert_eq!(parent["reactions"], reaction);
    let general =
        node.ok("conversations.info", &ann, json!({ "channel": "C0GENERAL1" })).await?["channel"].clone();
    assert_fields(&general, json!({ "name": "general", "created": 1_500_000_000 }));
    assert_eq!((&general["topic"]["value"], &general["is_member"]), (&json!("soup"), &json!(true)));

    // Users can continue the imported threads.
    let bob = token(&node, "demo", "bob").await?;
    let reply = json!({ "channel": "C0GENERAL1", "text": "now", "thread_ts": "1500000100.000200" });
    node.ok("chat.postMessage", &bob, reply).await?;
    let again = acme().import(&node, "demo").await?;
    assert_eq!(counts(&again, "messages"), (0, 14));
    Ok(())
}

#[tokio::test]
async fn repeated_or_resumed_import_creates_no_duplicates() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    // The state that an import leaves behind if it is interrupted in the middle of a conversation.
    let mut begun = acme();
    begun.truncate("general/2017-07-14.json", 4);
    begun.remove("general/2017-07-20.json");
    assert_eq!(counts(&begun.import(&node, "acme").await?, "messages"), (8, 0));
    assert_eq!(counts(&acme().import(&node, "acme").await?, "messages"), (6, 8));
    let third = acme().import(&node, "acme").await?;
    for what in ["users", "conversations", "messages", "reactions"] {
        let (new, known) = counts(&third, what);
        assert!(new == 0 && known > 0, "{what}: {new} new, {known} known");
    }
    let ann = token(&node, "acme", "ann").await?;
    let shown = history(&node, &ann, "C0GENERAL1").await?.len();
    assert_eq!(shown, 8, "two of the ten messages are replies that appear only in a thread");
    Ok(())
}

#[tokio::test]
async fn a_deactivated_guest_is_still_a_guest_after_export_and_import() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("1.zip");
    node.admin(&["user", "create", "gus", "--guest", "--workspace", "demo"]).await?;
    node.admin(&["user", "deactivate", "gus", "--workspace", "demo"]).await?;
    export(&node, &file, "demo").await?;
    node.admin(&["workspace", "create", "copy"]).await?;
    import(&node, &file, "copy").await?;
    node.admin(&["user", "reactivate", "gus", "--workspace", "copy"]).await?;
    let gus = token(&node, "copy", "gus").await?;
    let me = node.ok("auth.test", &gus, json!({})).await?;
    let info = node.ok("users.info", &gus, json!({ "user": me["user_id"] })).await?;
    assert_eq!(info["user"]["is_restricted"], true);
    Ok(())
}

#[tokio::test]
async fn export_survives_an_import_round_trip() -> Result<()> {
    let node = Node::start().await?;
    let [first, second] = ["1.zip", "2.zip"].map(|name| node.data.path().join(name));
    for workspace in ["one", "two"] {
        node.admin(&["workspace", "create", workspace]).await?;
    }
    acme().import(&node, "one").await?;
    export(&node, &first, "one").await?;
    let there = import(&node, &first, "two").await?;
    assert_eq!((counts(&there, "messages"), &there["skipped"]), ((14, 0), &json!({})));
    export(&node, &second, "two").await?;
    let first = ArchiveFiles::read(&first)?;
    let second = ArchiveFiles::read(&second)?;
    assert_eq!(first.0.len(), 11);
    for (one, two) in first.normalized().iter().zip(&second.normalized()) {
        assert_eq!(one, two);
    }
    assert_eq!(first.0.len(), second.0.len());
    Ok(())
}

#[tokio::test]
async fn a_channel_that_is_used_keeps_its_name_and_its_history() -> Result<()> {
    let node = Node::start().await?;
    let Author { token: admin, channel: own } = Author::in_general(&node, "admin").await?;
    node.ok("chat.postMessage", &admin, json!({ "channel": own, "text": "we are here" })).await?;
    acme().import(&node, "demo").await?;
    let ann = token(&node, "demo", "ann").await?;
    let imported = node.ok("conversations.info", &ann, json!({ "channel": "C0GENERAL1" })).await?;
    assert_eq!(imported["channel"]["name"], "general-imported");
    let existing = node.ok("conversations.info", &admin, json!({ "channel": own })).await?;
    assert_eq!(existing["channel"]["name"], "general");
    Ok(())
}

#[tokio::test]
async fn users_are_found_by_address_and_named_by_their_own_ids() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    let ann = node.admin_line("user create anna --workspace acme --email ANN@example.org").await?;
    let report = acme().import(&node, "acme").await?;
    assert_eq!(counts(&report, "users"), (3, 1));
    let token = token(&node, "acme", "bob").await?;
    let shown = history(&node, &token, "C0GENERAL1").await?;
    let joined = shown.last().context("the first message")?;
    assert_fields(joined, json!({ "user": ann, "text": format!("<@{ann}> has joined the channel") }));
    Ok(())
}

/// Builds an archive of 4,514 messages, most of them in one channel over two days.
fn large_archive() -> ArchiveFiles {
    // The first day's file lists its messages in reverse order, and also contains replies from the next day.
    let mut parts = acme();
    let at = |day: u64, n: u64| format!("{}.{n:06}", 1_500_000_000 + day * 86_400);
    let said = |day: u64, n: u64| message(&at(day, n), "U0ANN00001", &format!("{day} {n}"));
    let reply = |n: u64| {
        let mut reply = said(1, n + 5000);
        reply["thread_ts"] = json!(at(0, 1));
        reply
    };
    let first: Vec<Value> = (1..=2000).rev().map(|n| said(0, n)).chain((0..500).map(reply)).collect();
    parts.put("random/2017-07-14.json", json!(first));
    parts.put("random/2017-07-15.json", (0..2000).map(|n| said(1, n)).collect());
    parts.list("channels.json", json!({ "id": "C0RANDOM01", "name": "random", "members": ["U0ANN00001"] }));
    parts
}

#[tokio::test]
async fn unordered_files_are_imported_in_timestamp_order() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    let report = large_archive().import(&node, "acme").await?;
    assert_eq!(counts(&report, "messages"), (4514, 0), "{report}");
    let ann = token(&node, "acme", "ann").await?;
    let shown = history(&node, &ann, "C0RANDOM01").await?;
    let oldest = shown.last().context("the first message")?;
    assert_eq!((&oldest["text"], &oldest["reply_count"]), (&json!("0 1"), &json!(500)));
    Ok(())
}

#[tokio::test]
async fn import_resumes_after_the_node_is_killed() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    node.admin(&["user", "create", "boss", "--workspace", "acme"]).await?;
    let boss = token(&node, "acme", "boss").await?;
    let file = node.data.path().join("many.zip");
    large_archive().write(&file)?;
    let args = json!({ "channel": "C0RANDOM01", "oldest": "1", "limit": 500 });
    let has_begun =
        async || Ok(node.api("conversations.history", &boss, args.clone()).await?["has_more"] == true);
    let begun = poll("the first messages", std::iter::repeat(Duration::ZERO), has_begun);
    tokio::select! {
        begun = step("the first messages", begun) => begun??,
        came = import(&node, &file, "acme") => bail!("the import finished before the node was killed: {came:?}"),
    }
    let node = node.restart().await?;
    let (new, known) = counts(&import(&node, &file, "acme").await?, "messages");
    assert!(new > 0 && known >= 500 && new + known == 4514, "{new} new, {known} known");
    assert_eq!(counts(&import(&node, &file, "acme").await?, "messages"), (0, 4514));
    Ok(())
}
