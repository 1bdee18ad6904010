//! Disk failures in a real process: a full disk, a second process on the same data, and corrupted files.

mod damage;
mod full;

use crate::prelude::*;
use std::process::Command;

/// A number of posts, of [`TEXT_BYTES`] each, that is certain to fill the disk.
const POSTS_MAX: usize = 500;
const TEXT_BYTES: usize = 30_000;

fn store(data: &ScratchDir) -> PathBuf {
    data.path().join("store.redb")
}

/// Limits the size of a process's files; `None` removes the limit. It sets the soft limit, which can be raised again.
/// Writes beyond the limit fail as on a full disk, with `EFBIG` instead of `ENOSPC`.
pub(crate) fn limit_files(pid: u32, bytes: Option<u64>) -> Result<()> {
    let soft = bytes.map_or("unlimited".to_owned(), |bytes| bytes.to_string());
    let status = Command::new("prlimit")
        .args(["--pid", &pid.to_string(), &format!("--fsize={soft}:unlimited")])
        .status()
        .context("failed to run prlimit (from util-linux)")?;
    ensure!(status.success(), "prlimit exited with {status}");
    Ok(())
}

/// Posts with the given idempotency key and returns the response.
async fn post(raw: &mut RawSocket, channel: &str, text: &str, key: &str) -> Result<Value> {
    let post = json!({ "channel": channel, "key": key, "content": { "text": text } });
    raw.send_json(&json!({ "id": "7", "post": post })).await?;
    raw.find("an answer", |frame| frame["re"] == "7").await
}

/// Reads a channel's log from the start on a new connection, and returns the texts of all messages.
async fn texts(node: &Node, person: &TestUser, channel: &str) -> Result<Vec<String>> {
    let client = node.client_from(person, channel, 0).await?;
    let tail = step("a page", client.range(channel, 0, 1)).await??.tail;
    step("the log", client.applied(channel, tail)).await??;
    Ok(client.events(channel).iter().filter_map(text_of).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_refuses_posts_but_serves_reads_until_space_is_freed() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let (ada, bob, channel) = node.pair_in(["ada", "bob"], "general").await?;
    let patient = node.client(&ada).await?;
    let mut keys = KeyGenerator::default();
    let mut raw = RawSocket::at(&node.base_url, &bob.token).await?;
    // The store's file may have no free page, so the first post under the limit can already be refused.
    let mut stored = vec!["before".to_owned()];
    acked(&patient, &channel, &stored[0]).await?;
    limit_files(node.pid, Some(fs::metadata(store(&node.data))?.len()))?;
    let (text, key, refused) = loop {
        ensure!(stored.len() < POSTS_MAX, "the disk did not become full");
        let text = format!("{} {}", stored.len(), "x".repeat(TEXT_BYTES));
        let key = keys.make();
        let answer = post(&mut raw, &channel, &text, &key).await?;
        if answer["ack"].is_null() {
            break (text, key, answer["refused"].clone());
        }
        stored.push(text);
    };
    println!("the disk was full after {} posts", stored.len());
    assert_eq!((&refused["code"], &refused["state"]), (&json!("service_unavailable"), &json!("not_applied")));
    assert!(refused["retryAfterMs"].as_u64().is_some_and(|ms| ms > 0), "{refused}");
    // A client that keeps retrying is acknowledged once space is available.
    let waiting = tokio::join!(
        async { step("a post that waits for room", patient.post(&channel, "patience", &keys.make())).await },
        async {
            ensure!(texts(&node, &ada, &channel).await? == stored, "all that was acknowledged is read");
            let page = json!({ "channel": channel, "limit": 1 });
            let shown = node.ok("conversations.history", &ada.token, page).await?;
            ensure!(shown["messages"][0]["text"].as_str() == stored.last().map(String::as_str), "{shown}");
            let slack = json!({ "channel": channel, "text": text });
            let slack = node.api("chat.postMessage", &bob.token, slack).await?;
            ensure!(slack["error"] == "service_unavailable", "{slack}");
            ensure!(node.get("healthz").await?.status == 200, "the node is still healthy");
            limit_files(node.pid, None)
        }
    );
    waiting.1?;
    assert!(!waiting.0??.retried, "it had not been applied");
    let again = post(&mut raw, &channel, &text, &key).await?;
    assert!(again["ack"]["retried"].is_null() && !again["ack"]["seq"].is_null(), "{again}");
    stored.extend(["patience".to_owned(), text]);
    let node = node.restart().await?;
    assert_eq!(texts(&node, &ada, &channel).await?, stored);
    Ok(())
}

#[tokio::test]
async fn cluster_health_reports_a_full_store_disk_until_space_is_freed() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let ada = node.person("ada").await?;
    let store_pid = node.pid_of("store")?;
    let channel = node.channel("general", &[&ada]).await?;
    let mut keys = KeyGenerator::default();
    let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
    node.until_healthy().await?;
    limit_files(store_pid, Some(fs::metadata(node.data.path().join("store/store.redb"))?.len()))?;
    let text = "x".repeat(TEXT_BYTES);
    let mut posts = 0..POSTS_MAX;
    while post(&mut raw, &channel, &text, &keys.make()).await?["refused"]["code"] != "service_unavailable" {
        posts.next().context("the disk did not become full")?;
    }
    node.cluster_exits("health", 1, "the disk of store was full").await?;
    limit_files(store_pid, None)?;
    acked(&node.client(&ada).await?, &channel, "room again").await?;
    node.until_healthy().await
}

#[tokio::test]
async fn second_process_on_the_same_data_is_refused_and_the_first_continues() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let (ada, channel) = node.person_in("ada", "general").await?;
    let second = Node::serve(serve_options(&[]).on(node.data.clone())).await;
    let why = assert_refused(second, &[&arg(&node.data.path())]);
    assert!(why.contains("another process") || why.contains("in use"), "the error gives the cause: {why}");
    let client = node.client(&ada).await?;
    acked(&client, &channel, "still here").await?;
    assert_eq!(texts(&node, &ada, &channel).await?, ["still here"]);
    Ok(())
}
