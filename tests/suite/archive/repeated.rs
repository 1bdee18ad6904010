//! A repeated import, after an administrator has changed the existing channel that the first one went into.

use super::fixtures::{ArchiveFiles, CHANNEL, INES, OMAR, TS, channel, message, small};
use super::{counts, history, token};
use crate::prelude::*;

/// Creates a channel, and imports one message into it from a channel with the same name and another id.
pub(super) async fn import_by_name(node: &Node, name: &str) -> Result<(String, ArchiveFiles)> {
    let local = node.admin_line(&format!("channel create {name} --workspace demo")).await?;
    // The history must be later than the channel, and not in the future. A post supplies such a time.
    let Author { token: admin, channel } = Author::in_general(node, "admin").await?;
    let now = node.ok("chat.postMessage", &admin, json!({ "channel": channel, "text": "now" })).await?;
    let mut archive = ArchiveFiles::default();
    archive.list("users.json", json!({ "id": "U0ANN00001", "name": "ann" }));
    let id = format!("C0{}", name.to_uppercase());
    archive.list("channels.json", json!({ "id": id, "name": name, "members": ["U0ANN00001"] }));
    let ts = now["ts"].as_str().context("a ts")?;
    archive.list(&format!("{name}/2026-01-01.json"), message(ts, "U0ANN00001", "merger"));
    archive.import(node, "demo").await?;
    let shown = history(node, &token(node, "demo", "ann").await?, &local).await?;
    ensure!(shown.iter().any(|message| message["text"] == "merger"), "{shown:?}");
    Ok((local, archive))
}

async fn assert_adds_nothing(node: &Node, archive: &ArchiveFiles) -> Result<Value> {
    let report = archive.import(node, "demo").await?;
    assert_eq!((counts(&report, "conversations").0, counts(&report, "messages").0), (0, 0), "{report}");
    Ok(report)
}

#[tokio::test]
async fn a_renamed_or_deleted_channel_does_not_return() -> Result<()> {
    let node = Node::start().await?;
    let (local, archive) = import_by_name(&node, "plans").await?;
    node.admin_line(&format!("channel rename --workspace demo --channel {local} ideas")).await?;
    assert_eq!(counts(&assert_adds_nothing(&node, &archive).await?, "messages"), (0, 1));
    node.admin_line("channel delete ideas --workspace demo --confirm ideas").await?;
    let report = assert_adds_nothing(&node, &archive).await?;
    assert!(report["skipped"].to_string().contains("channel_deleted"), "{report}");
    Ok(())
}

#[tokio::test]
async fn a_channel_that_was_made_private_is_not_published() -> Result<()> {
    let node = Node::start().await?;
    let (local, archive) = import_by_name(&node, "plans").await?;
    node.admin_line(&format!("channel make-private --workspace demo --channel {local}")).await?;
    // No match is recorded for this id, as after an import by an earlier release.
    let mut unrecorded = archive.clone();
    unrecorded.put("channels.json", json!([{ "id": "C0OTHER", "name": "plans" }]));
    for archive in [archive, unrecorded] {
        let report = assert_adds_nothing(&node, &archive).await?;
        assert!(report["skipped"].to_string().contains("channel_made_private"), "{report}");
    }
    Ok(())
}

#[tokio::test]
async fn a_deleted_channel_does_not_displace_a_new_one_with_its_name() -> Result<()> {
    let node = Node::start().await?;
    let mut archive = ArchiveFiles::default();
    archive.list("channels.json", json!({ "id": "C0PLANS", "name": "plans", "created": 1_500_000_000 }));
    archive.import(&node, "demo").await?;
    node.operate("channel delete plans --confirm plans").await?;
    let new = json!({ "channel": node.operate("channel create plans").await? });
    assert_adds_nothing(&node, &archive).await?;
    let info = node.ok("conversations.info", &token(&node, "demo", "admin").await?, new).await?;
    assert_fields(&info["channel"], json!({ "name": "plans", "is_archived": false }));
    Ok(())
}

#[tokio::test]
async fn access_that_ended_at_the_source_ends_here_or_is_reported() -> Result<()> {
    let node = Node::start().await?;
    let mut archive = small("plan", "plan");
    archive.list("groups.json", channel("G0BOARD", "board", &[INES, OMAR]));
    archive.import(&node, "demo").await?;
    archive.put("users.json", json!([{ "id": INES }, { "id": OMAR, "deleted": true }]));
    archive.put("channels.json", json!([]));
    archive
        .put("groups.json", json!([channel("G0BOARD", "board", &[INES]), channel(CHANNEL, "plan", &[INES])]));
    archive.list("board/2024-03-01.json", message(TS, INES, "secret"));

    let report = archive.import(&node, "demo").await?;
    let changes = ["deactivations", "departures", "messages"].map(|kind| counts(&report, kind).0);
    assert_eq!(changes, [1, 1, 1], "{report}");
    assert!(report["skipped"].to_string().contains("still public here"), "{report}");
    Ok(())
}

#[tokio::test]
async fn a_stranger_is_deactivated() -> Result<()> {
    let node = Node::start().await?;
    let mut archive = small("plan", "plan");
    archive.list("users.json", json!({ "id": "U0EVE", "name": "eve", "is_stranger": true }));
    archive.import(&node, "demo").await?;
    let info =
        node.ok("users.info", &token(&node, "demo", "admin").await?, json!({ "user": "U0EVE" })).await?;
    assert_eq!(info["user"]["deleted"], true);
    Ok(())
}

#[tokio::test]
async fn a_deleted_channel_is_not_mistaken_for_a_converted_one() -> Result<()> {
    let node = Node::start().await?;
    let mut archive = small("plan", "plan");
    archive.list("channels.json", channel("C0GONE", "gone", &[INES]));
    archive.list("gone/2024-03-01.json", message(TS, INES, "hi"));
    archive.import(&node, "demo").await?;
    node.operate("channel make-private --channel plan").await?;
    node.operate("channel delete gone --confirm gone").await?;
    let report = assert_adds_nothing(&node, &archive).await?;
    assert!(report["skipped"].to_string().contains("channel_deleted"), "{report}");
    Ok(())
}
