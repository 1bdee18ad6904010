//! Slack's links to imported messages.

use super::fixtures::{ArchiveFiles, channel, message};
use super::repeated::import_by_name;
use crate::prelude::*;

async fn targets(browser: &mut Browser, links: &str) -> Result<Value> {
    Ok(browser.ok("imported/links", json!({ "links": links })).await?["targets"].take())
}

#[tokio::test]
async fn a_link_leads_to_the_imported_message_only_for_its_readers() -> Result<()> {
    let (node, mut admin) = with_admin().await?;
    let (merged, _) = import_by_name(&node, "plans").await?;
    let mut archive = ArchiveFiles::default();
    let people = ["U0ANN00001", "U0BOB00001"];
    archive
        .put("users.json", json!([{ "id": people[0], "name": "ann" }, { "id": people[1], "name": "bob" }]));
    archive.list("groups.json", channel("G0SECRET", "secret", &people));
    archive.list("dms.json", json!({ "id": "D0PAIR", "members": people }));
    let parent = message("1700000000.000100", people[0], "parent");
    let mut reply = message("1700000001.000200", people[1], "reply");
    reply["thread_ts"] = parent["ts"].clone();
    archive.put("secret/2023-11-14.json", json!([parent, reply]));
    archive.list("D0PAIR/2023-11-14.json", parent);
    archive.import(&node, "demo").await?;

    let mut ann = Browser::signed_in(&node, "ann").await?;
    let boot = ann.ok("boot", json!({})).await?;
    let direct = node.ok("conversations.open", &text(&boot["token"]), json!({ "users": people[1] })).await?;
    let links = "C0PLANS/0,G0SECRET/1700000001000200,D0PAIR/1700000000000100,G0SECRET/5,C0NONE/0,?";
    let parent_us = 1_700_000_000_000_100_u64;
    let reply_us = 1_700_000_001_000_200_u64;
    let expected = json!([
        { "channel": merged, "us": 0, "thread_us": 0 },
        { "channel": "G0SECRET", "us": reply_us, "thread_us": parent_us },
        { "channel": direct["channel"]["id"], "us": parent_us, "thread_us": 0 },
        null, null, null,
    ]);
    assert_eq!(targets(&mut ann, links).await?, expected);
    assert_eq!(targets(&mut admin, links).await?, json!([expected[0], null, null, null, null, null]));

    archive.import(&node, "demo").await?;
    assert_eq!(ann.ok("boot", json!({})).await?["cursors"][1], boot["cursors"][1], "the workspace's log");
    assert_eq!(targets(&mut ann, links).await?, expected);
    Ok(())
}
