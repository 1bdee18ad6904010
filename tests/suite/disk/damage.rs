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
    let node = Node::acme(&[("WAGGLE_STORAGE__WAL_BYTES", "0")]).await?;
    let ada = node.person("ada").await?;
    let channels = [node.channel("general", &[&ada]).await?, node.channel("random", &[&ada]).await?];
    let (client, mut keys) = (node.client(&ada).await?, KeyGenerator::default());
    for (channel, text) in [(0, "before"), (0, NEEDLE), (0, "after"), (1, "elsewhere")] {
        step("an ack", client.post(&channels[channel], text, &keys.make())).await??;
    }
    let data = node.kill().await?;
    let bytes = fs::read(store(&data))?;
    Ok(KilledNodeData { data, bytes, ada, channels })
}

/// Returns the file's bytes with every copy of `NEEDLE` corrupted.
fn corrupt_needle(bytes: &[u8]) -> Vec<u8> {
    let mut damaged = bytes.to_vec();
    let offsets: Vec<usize> = bytes
        .windows(NEEDLE.len())
        .enumerate()
        .filter(|(_, w)| *w == NEEDLE.as_bytes())
        .map(|(at, _)| at)
        .collect();
    assert!(!offsets.is_empty(), "the text is in the file");
    offsets.into_iter().for_each(|at| damaged[at] ^= 0x20);
    damaged
}

/// Starts a node on these bytes and returns its startup error. Asserts that the file is unchanged.
async fn refused(left: &KilledNodeData, bytes: &[u8], settings: &[(&str, &str)]) -> Result<String> {
    fs::write(store(&left.data), bytes)?;
    let started = Node::serve(serve_options(settings).on(left.data.clone())).await;
    let why = format!("{:#}", started.err().context("it started on a damaged store")?);
    assert!(why.contains(&store(&left.data).display().to_string()), "the error names the file: {why}");
    assert!(fs::read(store(&left.data))? == bytes, "the file was changed");
    Ok(why)
}

#[tokio::test]
async fn damaged_store_is_rejected_with_path_and_cause_and_left_unchanged() -> Result<()> {
    let left = killed_node_data().await?;
    let intact = &left.bytes;
    let flipped = |at: usize| {
        let mut bytes = intact.clone();
        bytes[at] ^= 0xff;
        bytes
    };
    let zeroed = |to: usize| {
        let mut bytes = intact.clone();
        bytes[..to].fill(0);
        bytes
    };
    let text = b"this was never a database".repeat(1000);
    let cases = [
        ("magic number", flipped(0)),
        ("header", zeroed(4096)),
        ("half of it", intact[..intact.len() / 2].to_vec()),
        ("another file", text),
    ];
    for (name, bytes) in cases {
        let why = refused(&left, &bytes, &[]).await.context(name)?;
        assert!(why.contains("damaged"), "{name}: {why}");
    }
    let verify = [("WAGGLE_STORAGE__VERIFY_ON_OPEN", "true")];
    let why = refused(&left, &corrupt_needle(intact), &verify).await?;
    assert!(why.contains("damaged"), "{why}");
    // With the original bytes restored, the node starts normally.
    fs::write(store(&left.data), intact)?;
    let node = reopened(&left).await?;
    assert_eq!(texts(&node, &left.ada, &left.channels[0]).await?, ["before", NEEDLE, "after"]);
    Ok(())
}

async fn reopened(left: &KilledNodeData) -> Result<Node> {
    let serve = serve_options(&[]).on(left.data.clone());
    Node::serve(serve).await
}

#[tokio::test]
async fn damaged_row_fails_on_read_and_other_channels_keep_working() -> Result<()> {
    let left = killed_node_data().await?;
    fs::write(store(&left.data), corrupt_needle(&left.bytes))?;
    let node = reopened(&left).await?;
    let history = |channel: &str| {
        let args = json!({ "channel": channel });
        let (node, token) = (&node, &left.ada.token);
        async move { node.api("conversations.history", token, args).await }
    };
    let damaged = history(&left.channels[0]).await?;
    assert_fields(&damaged, json!({ "ok": false, "error": "service_unavailable" }));
    let other = history(&left.channels[1]).await?;
    assert_eq!(other["messages"][0]["text"], "elsewhere");
    let client = node.client(&left.ada).await?;
    let key = KeyGenerator::default().make();
    step("an ack", client.post(&left.channels[1], "goes on", &key)).await??;
    assert_eq!(texts(&node, &left.ada, &left.channels[1]).await?, ["elsewhere", "goes on"]);
    Ok(())
}
