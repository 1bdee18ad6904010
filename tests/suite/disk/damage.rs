//! A damaged store file is rejected with its path and the cause, and is left unmodified.

use super::{store, texts};
use crate::prelude::*;

const NEEDLE: &str = "needle in the haystack";

/// The data of a killed node: one channel with a few messages, including `NEEDLE`, and a second channel.
struct KilledNodeData {
    data: Arc<ScratchDir>,
    bytes: Vec<u8>,
    ada: TestUser,
    channels: [String; 2],
}

async fn killed_node_data() -> Result<KilledNodeData> {
    // Without a write-ahead log, every acknowledged message is in the database file.
    let (node, ada) = Node::with_person("ada", &[("WAGGLE_STORAGE__WAL_BYTES", "0")]).await?;
    let channels = [node.channel("general", &[&ada]).await?, node.channel("random", &[&ada]).await?];
    let client = node.client(&ada).await?;
    for (channel, text) in [(0, "before"), (0, NEEDLE), (0, "after"), (1, "elsewhere")] {
        acked(&client, &channels[channel], text).await?;
    }
    let data = node.kill().await?;
    let bytes = fs::read(store(&data))?;
    Ok(KilledNodeData { data, bytes, ada, channels })
}

/// Returns the file's bytes with every copy of `NEEDLE` corrupted.
fn corrupt_needle(bytes: &[u8]) -> Vec<u8> {
    let mut damaged = bytes.to_vec();
    for at in (0..bytes.len()).filter(|at| bytes[*at..].starts_with(NEEDLE.as_bytes())) {
        damaged[at] ^= 0x20;
    }
    assert!(damaged != bytes, "the text is in the file");
    damaged
}

/// Starts a node on these bytes and returns its startup error. Asserts that the file is unchanged.
async fn refused(left: &KilledNodeData, bytes: &[u8], settings: &[(&str, &str)]) -> Result<String> {
    fs::write(store(&left.data), bytes)?;
    let started = Node::serve(serve_options(settings).on(left.data.clone())).await;
    let why = assert_refused(started, &[&arg(&store(&left.data))]);
    assert!(fs::read(store(&left.data))? == bytes, "the file was changed");
    Ok(why)
}

#[tokio::test]
async fn damaged_store_is_rejected_with_path_and_cause_and_left_unchanged() -> Result<()> {
    let left = killed_node_data().await?;
    let intact = &left.bytes;
    let mut flipped = intact.clone();
    let mut zeroed = intact.clone();
    flipped[0] ^= 0xff;
    zeroed[..4096].fill(0);
    let text = b"this was never a database".repeat(1000);
    let cases = [
        ("magic number", flipped),
        ("header", zeroed),
        ("half of it", intact[..intact.len() / 2].to_vec()),
        ("another file", text),
    ];
    for (name, bytes) in cases {
        let why = refused(&left, &bytes, &[]).await.context(name)?;
        assert!(why.contains("damaged"), "{name}: {why}");
    }
    let verify = [("WAGGLE_STORAGE__VERIFY_ON_OPEN", "true")];
    assert_contains(&refused(&left, &corrupt_needle(intact), &verify).await?, &["damaged"]);
    // With the original bytes restored, the node starts normally.
    fs::write(store(&left.data), intact)?;
    let node = Node::serve(serve_options(&[]).on(left.data.clone())).await?;
    assert_eq!(texts(&node, &left.ada, &left.channels[0]).await?, ["before", NEEDLE, "after"]);
    Ok(())
}

#[tokio::test]
async fn damaged_row_fails_on_read_and_other_channels_keep_working() -> Result<()> {
    let left = killed_node_data().await?;
    fs::write(store(&left.data), corrupt_needle(&left.bytes))?;
    let node = Node::serve(serve_options(&[]).on(left.data.clone())).await?;
    let history =
        |channel: &str| node.api("conversations.history", &left.ada.token, json!({ "channel": channel }));
    let damaged = history(&left.channels[0]).await?;
    assert_fields(&damaged, json!({ "ok": false, "error": "service_unavailable" }));
    let other = history(&left.channels[1]).await?;
    assert_eq!(other["messages"][0]["text"], "elsewhere");
    let client = node.client(&left.ada).await?;
    acked(&client, &left.channels[1], "goes on").await?;
    assert_eq!(texts(&node, &left.ada, &left.channels[1]).await?, ["elsewhere", "goes on"]);
    Ok(())
}
