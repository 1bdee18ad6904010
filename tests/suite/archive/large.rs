//! The largest and the deepest messages survive an export and an import.

use super::fixtures::ArchiveFiles;
use super::{counts, export, import};
use crate::prelude::*;
use actors_model::nesting::STORED_DEPTH_MAX;

/// The depths of the attachments in `deep_messages.zip`. That data directory was written by the release `427d8617`,
/// which had no limit. Its user `admin` posted the first three by `chat.postMessage`, and the last by socket.
const DEPTHS: [usize; 4] = [100, 120, 127, 5000];

/// Returns the messages of `#general` in an export, without those that the system wrote.
fn exported(file: &Path) -> Result<Vec<Value>> {
    let days = ArchiveFiles::read(file)?.0.into_iter().filter(|(name, _)| name.starts_with("general/"));
    let messages = days.flat_map(|(_, day)| day.as_array().cloned().unwrap_or_default());
    Ok(messages.filter(|message| message["subtype"].is_null()).collect())
}

/// Exports `demo`, imports it into a new workspace and exports that. Returns the messages, which must not change.
async fn round_trip(node: &Node) -> Result<Vec<Value>> {
    let [first, second] = ["1.zip", "2.zip"].map(|name| node.data.path().join(name));
    export(node, &first, "demo").await?;
    node.admin(&["workspace", "create", "copy"]).await?;
    let report = import(node, &first, "copy").await?;
    assert!(counts(&report, "messages").0 > 0 && report["skipped"] == json!({}), "{report}");
    export(node, &second, "copy").await?;
    let content = |messages: &[Value]| -> Vec<[Value; 5]> {
        let fields = ["ts", "text", "blocks", "attachments", "metadata"];
        messages.iter().map(|message| fields.map(|name| message[name].clone())).collect()
    };
    let first = exported(&first)?;
    let second = exported(&second)?;
    assert!(content(&first) == content(&second), "the import changed a message");
    Ok(first)
}

#[tokio::test]
async fn deep_messages_of_the_release_are_read_found_edited_and_exported() -> Result<()> {
    let node = Node::serve(ServeOptions::default().on(golden_data("deep_messages.zip")?)).await?;
    let Author { token: admin, channel } = Author::in_general(&node, "admin").await?;
    let page = node.ok("conversations.history", &admin, json!({ "channel": channel })).await?;
    let found = node.ok("search.messages", &admin, json!({ "query": "quince", "sort_dir": "asc" })).await?;
    let edit = json!({ "channel": channel, "ts": page["messages"][1]["ts"], "text": "edited" });
    node.ok("chat.update", &admin, edit).await?;
    let messages = round_trip(&node).await?;
    assert_eq!((messages.len(), &messages[2]["text"]), (DEPTHS.len(), &json!("edited")));
    for (at, depth) in DEPTHS.into_iter().enumerate() {
        let attachments = &messages[at]["attachments"];
        let stored =
            format!(r#"[{{"text":"quince","x":{}{}}}]"#, "[".repeat(depth - 2), "]".repeat(depth - 2));
        // The levels below the limit are shown as one string.
        let shown = attachments.to_string();
        assert_eq!(shown == stored, depth <= STORED_DEPTH_MAX);
        assert_eq!(shown.replace("[\"[", "[[").replace("]\"]", "]]"), stored);
        assert_eq!(&page["messages"][DEPTHS.len() - 1 - at]["attachments"], attachments);
        assert_eq!(&found["messages"]["matches"][at]["attachments"], attachments);
    }
    Ok(())
}

#[tokio::test]
async fn messages_at_every_size_limit_survive_a_round_trip() -> Result<()> {
    let node = Node::start().await?;
    let Author { token: admin, channel } = Author::in_general(&node, "admin").await?;
    // Quotes and control characters grow most when they are escaped.
    let text = "\u{1}".repeat(40_000);
    let quotes = "\"".repeat(65_000);
    let mut post = json!({
        "channel": channel,
        "text": text,
        "blocks": [{ "type": "divider", "x": quotes }],
        "attachments": [{ "x": quotes }],
        "metadata": { "event_type": "t", "event_payload": { "x": quotes } },
    });
    let mut times = Vec::new();
    for number in 0..8 {
        // Replies and other messages alternate, and each kind fills more than a page of the store.
        post["thread_ts"] = if number % 2 == 1 { Value::clone(&times[0]) } else { Value::Null };
        times.push(node.ok("chat.postMessage", &admin, post.clone()).await?["ts"].clone());
    }
    let messages = round_trip(&node).await?;
    let whole =
        messages.iter().filter(|message| ["text", "metadata"].iter().all(|name| message[name] == post[name]));
    assert_eq!(Vec::from_iter(whole.map(|message| message["ts"].clone())), times);
    assert_eq!(messages[0]["replies"].as_array().map(Vec::len), Some(4));
    Ok(())
}
