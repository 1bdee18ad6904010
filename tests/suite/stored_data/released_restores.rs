//! A cluster's backup that the released binary wrote, and a data directory into which it restored that backup.
//!
//! `tests/golden/restored/record.py` made both. The directory's slots belong to the cluster's nodes, and its search
//! index hides a message that was deleted after the backup.

use super::{options, scratch};
use crate::prelude::*;
use std::fs::File;
use zip::ZipArchive;

#[tokio::test]
async fn a_released_search_index_is_replaced_and_searches_are_right_meanwhile() -> Result<()> {
    let data = scratch()?;
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("golden/restored/cluster.zip");
    ZipArchive::new(File::open(fixture)?)?.extract(data.root())?;
    let members: Value = serde_json::from_slice(&fs::read(data.root().join("members.json"))?)?;
    let (token, old_index) = (string(&members[0]["token"])?, data.path().join("search/1"));
    assert!(old_index.exists());
    let node = Node::serve(options(&data, &[])).await?;
    let total = async || {
        let mut found = node.ok("search.messages", &token, json!({ "query": "deleting notes" })).await?;
        anyhow::Ok(found["messages"]["total"].take())
    };
    eventually("the new index to be complete", async || {
        assert_eq!(total().await?, 1);
        let status = node.admin_json("search status").await?;
        Ok(status["nodes"][0]["messages"] == 8)
    })
    .await?;
    assert_eq!(total().await?, 1);
    assert!(!old_index.exists());
    Ok(())
}

#[tokio::test]
async fn a_released_backup_and_a_released_restore_take_posts_and_find_everything() -> Result<()> {
    let (by_release, by_this_build) = (scratch()?, scratch()?);
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("golden/restored/cluster.zip");
    ZipArchive::new(File::open(fixture)?)?.extract(by_release.root())?;
    let members: Value = serde_json::from_slice(&fs::read(by_release.root().join("members.json"))?)?;
    assert!(elements(&members).next().is_some(), "{members}");
    let backup = arg(&by_release.root().join("backup.zip"));
    waggle_ok(&["admin", "restore", &backup, "--data", &arg(&by_this_build.path())], &[]).await?;
    for data in [by_release, by_this_build] {
        let node = Node::serve(options(&data, &[])).await?;
        for member in elements(&members) {
            let post = json!({ "channel": member["channel"], "text": "note after" });
            node.ok("chat.postMessage", &string(&member["token"])?, post).await?;
        }
        eventually("the index to be current", async || {
            Ok(node.admin(&["search", "status", "--json"]).await?.contains("\"current\""))
        })
        .await?;
        for member in elements(&members) {
            let query = json!({ "query": "note", "sort_dir": "asc" });
            let found = node.ok("search.messages", &string(&member["token"])?, query).await?;
            let texts: Vec<&Value> =
                elements(&found["messages"]["matches"]).map(|found| &found["text"]).collect();
            assert_eq!(json!(texts), json!(["note kept", "note deleted later", "note after"]));
        }
    }
    Ok(())
}
