//! Edited and deleted content leaves the logs, new backups and exports at once, and the disk within the interval.

use super::installation::Installation;
use super::{options, scratch, start};
use crate::prelude::*;
use proto::v1::event::Body;

/// Every text that must disappear has this in it.
pub(super) const SECRET: &str = "zqsecret";

fn has_secret(bytes: &[u8]) -> bool {
    String::from_utf8_lossy(bytes).contains(SECRET)
}

/// Returns the files below a folder that hold a secret. A file that disappears meanwhile holds none.
pub(super) fn files_with_secrets(folder: &Path) -> Vec<PathBuf> {
    files_below(folder)
        .into_iter()
        .filter(|path| fs::read(path).is_ok_and(|bytes| has_secret(&bytes)))
        .collect()
}

/// Returns whether the search index has a segment with deleted entries, whose words are then still in its files. The
/// index encodes its words, so the bytes do not show them.
fn index_has_deleted_words(node: &Node) -> Result<bool> {
    let mut files = fs::read_dir(node.data.path().join("search/2"))?.flatten();
    Ok(files.any(|file| file.path().extension().is_some_and(|extension| extension == "del")))
}

/// Writes secrets in every way, and then edits or deletes them.
async fn write_and_erase(node: &Node, installation: &Installation) -> Result<()> {
    let call = async |method, args| installation.call(node, method, args).await;
    let blocks = json!([{ "type": "section", "text": { "type": "mrkdwn", "text": SECRET.repeat(300) } }]);
    let attachments = json!([{ "text": SECRET.repeat(600) }]);
    let parent = installation
        .post(node, json!({ "text": SECRET, "blocks": blocks, "attachments": attachments }))
        .await?;
    let reply = json!({ "text": SECRET, "thread_ts": parent, "reply_broadcast": true });
    let reply = installation.post(node, reply).await?;
    call("reactions.add", json!({ "timestamp": parent, "name": "eyes" })).await?;
    let deleted = installation.post(node, json!({ "text": SECRET })).await?;
    let file = installation.upload(node, &format!("{SECRET}.txt"), SECRET.into()).await?;
    node.ok("files.sharedPublicURL", &installation.token, json!({ "file": file["id"] })).await?;
    super::documents::until_processed(node).await?;
    node.until_admin("search status", |status| status.contains("current")).await?;
    let store = node.data.path().join("store.redb");
    eventually("the secrets to reach the store's file", async || Ok(has_secret(&fs::read(&store)?))).await?;
    for (ts, text) in [(&parent, &*format!("{SECRET} again")), (&parent, "parent"), (&reply, "reply")] {
        call("chat.update", json!({ "ts": ts, "text": text, "blocks": [], "attachments": [] })).await?;
    }
    call("chat.delete", json!({ "ts": deleted })).await?;
    node.ok("files.delete", &installation.token, json!({ "file": file["id"] })).await.map(drop)
}

/// Asserts that the logs have no secret, and that a client which replays the channel ends with these texts.
async fn assert_logs(node: &Node, installation: &Installation, expected: &[&str]) -> Result<()> {
    let cursors = vec![(installation.channel.clone(), 0)];
    let options = ClientOptions { cursors, ..ClientOptions::new(node.url(), installation.token.clone()) };
    let client = connected(options).await?;
    let own = step("the user's log", client.range(&format!("user:{}", client.user()), 0, 100)).await??;
    let page = step("the channel's log", client.range(&installation.channel, 0, 100)).await??;
    step("the replay", client.applied(&installation.channel, page.tail)).await??;
    let replayed = client.events(&installation.channel);
    let all = format!("{own:?} {page:?} {replayed:?}");
    assert!(!all.contains(SECRET) && all.contains("KeptFile"), "{all}");
    let mut shown = BTreeMap::<u64, String>::new();
    for event in replayed {
        match event.body {
            Some(Body::Posted(posted)) => {
                shown.extend(posted.content.filter(|c| !c.redacted).map(|c| (event.us, c.text)))
            }
            Some(Body::Edited(edited)) => {
                let content = edited.content.filter(|c| !c.redacted && shown.contains_key(&edited.target_us));
                shown.extend(content.map(|c| (edited.target_us, c.text)));
            }
            _ => {}
        }
    }
    assert_eq!(Vec::from_iter(shown.into_values()), expected);
    Ok(())
}

#[tokio::test]
async fn erased_content_leaves_the_logs_the_backups_and_the_disk() -> Result<()> {
    let data = scratch()?;
    let (node, installation) = start(&data, &["storage.reserve_bytes=0"]).await?;
    let client = client_at(&node.base_url, &installation.token).await?;
    let key = KeyGenerator::default().make();
    let first = step("a post", client.post(&installation.channel, SECRET, &key)).await??;
    installation
        .call(&node, "chat.update", json!({ "ts": proto::ts::format(first.us), "text": "keyed" }))
        .await?;
    Box::pin(write_and_erase(&node, &installation)).await?;
    let expected = ["keyed", "parent", "reply", ""];
    assert_logs(&node, &installation, &expected).await?;
    for command in [&["backup"][..], &["export", "--workspace", "demo", "--all"]] {
        let file = data.root().join(format!("{}.zip", command[0]));
        node.admin(&[command, &[&arg(&file)]].concat()).await?;
        let saved = unpacked(&file)?;
        assert!(!saved.contains(SECRET) && saved.contains("parent"), "{command:?}");
    }
    let wal = data.path().join("store.redb.wal");
    eventually("the write-ahead log to be wiped", async || Ok(!has_secret(&fs::read(&wal)?))).await?;

    eventually("the index to delete entries", async || index_has_deleted_words(&node)).await?;

    node.kill().await?;
    let node =
        Node::serve(options(&data, &["storage.reserve_bytes=0", "storage.erase_interval_ms=300"])).await?;
    let cleared =
        eventually("the disk to be cleared", async || Ok(files_with_secrets(&data.path()).is_empty())).await;
    assert!(cleared.is_ok(), "{:?}", files_with_secrets(&data.path()));
    eventually("the index to be rewritten", async || Ok(!index_has_deleted_words(&node)?)).await?;
    assert_logs(&node, &installation, &expected).await?;
    let client = client_at(&node.base_url, &installation.token).await?;
    let again = step("a retry", client.post(&installation.channel, SECRET, &key)).await??;
    assert!(again.retried && again.us == first.us, "{again:?}");
    let found = node.ok("search.messages", &installation.token, json!({ "query": "keyed" })).await?;
    assert_eq!(string(&found["messages"]["matches"][0]["text"])?, "keyed");
    Ok(())
}
