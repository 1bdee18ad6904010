//! A cluster's backup that the released binary wrote, and a data directory into which it restored that backup.
//!
//! `tests/golden/restored/record.py` made both. The directory's slots belong to the cluster's nodes, and its search
//! index hides a message that was deleted after the backup.

use super::{options, restore, scratch};
use crate::prelude::*;

/// Unpacks the backup and the directory. Also returns a token and a channel of each workspace.
fn recorded() -> Result<(Arc<ScratchDir>, Value)> {
    let data = scratch()?;
    let fixture = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/restored/cluster.zip");
    zip::ZipArchive::new(fs::File::open(fixture)?)?.extract(data.root())?;
    let members = serde_json::from_slice(&fs::read(data.file("members.json"))?)?;
    Ok((data, members))
}

#[tokio::test]
async fn a_released_search_index_is_replaced_and_searches_are_right_meanwhile() -> Result<()> {
    let (data, members) = recorded()?;
    let token = string(&members[0]["token"])?;
    let old_index = data.path().join("search/1");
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
    let (by_release, members) = recorded()?;
    let by_this_build = scratch()?;
    assert!(elements(&members).next().is_some(), "{members}");
    restore(&by_release.root().join("backup.zip"), &by_this_build.path(), &[]).await?;
    for data in [by_release, by_this_build] {
        let node = Node::serve(options(&data, &[])).await?;
        for member in elements(&members) {
            node.post(&string(&member["token"])?, &string(&member["channel"])?, "note after").await?;
        }
        node.until_admin("search status --json", |status| status.contains("\"current\"")).await?;
        for member in elements(&members) {
            let query = json!({ "query": "note", "sort_dir": "asc" });
            let found = node.ok("search.messages", &string(&member["token"])?, query).await?;
            let texts = column(&found["messages"]["matches"], "text");
            assert_eq!(texts, ["note kept", "note deleted later", "note after"]);
        }
    }
    Ok(())
}
