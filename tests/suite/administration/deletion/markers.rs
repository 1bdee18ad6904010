//! Searches the store, the index, the file storage and a new backup for what was deleted.

use super::site::{self, Site, markers_in};
use super::site::{CHANNEL, DELETE_CHANNEL, DELETE_WORKSPACE, ERASE_PERSON, KEPT, MARKERS, PERSON};
use crate::prelude::*;

/// Returns the files that hold a marker of something deleted.
fn marked_files(folder: &Path) -> Vec<PathBuf> {
    let is_marked = |bytes: Vec<u8>| markers_in(&bytes).iter().any(|marker| *marker != KEPT);
    files_below(folder).into_iter().filter(|path| fs::read(path).is_ok_and(is_marked)).collect()
}

async fn markers_in_backup(node: &Node) -> Result<Vec<&'static str>> {
    let path = node.backup().await?;
    let saved = unpacked(&path)?;
    fs::remove_file(path)?;
    Ok(markers_in(saved.as_bytes()))
}

async fn until_indexed(node: &Node, messages: u64) -> Result<()> {
    let mut status = Value::Null;
    let counted = eventually("the index", async || {
        status = node.admin_json("search status").await?;
        Ok(status["nodes"][0]["messages"] == messages)
    });
    counted.await.with_context(|| format!("expected {messages} messages: {status}"))
}

async fn assert_dry_runs(node: &Node) -> Result<()> {
    for (line, expected) in [(DELETE_CHANNEL, [3, 1]), (ERASE_PERSON, [5, 2]), (DELETE_WORKSPACE, [3, 1])] {
        let counts = &node.admin_json(&format!("{line} --dry-run")).await?["counts"];
        assert_eq!(json!([counts[0]["count"], counts[1]["count"]]), json!(expected), "{line}: {counts}");
        assert_refused(node.admin_line(&format!("{line}x")).await, &["nothing was deleted"]);
    }
    assert!(node.admin_line(&format!("{DELETE_CHANNEL} --dry-run")).await?.contains("messages"));
    assert_eq!(node.admin_json("workspace deletions").await?["deletions"], json!([]));
    Ok(())
}

/// Connects the two users who will lose their accounts.
async fn sockets_at(url: &str, site: &Site) -> Result<[Client; 2]> {
    Ok([client_at(url, &site.person.token).await?, client_at(url, &site.workspace.token).await?])
}

/// Starts the three deletions, which must end all access and close these sockets.
async fn delete_all(node: &Node, site: &Site, sockets: &[Client]) -> Result<()> {
    for line in [DELETE_CHANNEL, ERASE_PERSON, DELETE_WORKSPACE] {
        node.admin_line(line).await?;
    }
    assert_no_access(node, site).await?;
    step("the sockets to close", join_all(sockets.iter().map(Client::ended))).await.map(drop)
}

async fn assert_no_access(node: &Node, site: &Site) -> Result<()> {
    for method in ["chat.postMessage", "conversations.history", "conversations.info", "conversations.join"] {
        assert_eq!(site.channel.error(node, method).await?, "channel_not_found", "{method}");
        assert_eq!(site.person.error(node, method).await?, "account_inactive", "{method}");
        assert_eq!(site.workspace.error(node, method).await?, "account_inactive", "{method}");
    }
    Ok(())
}

#[tokio::test]
async fn nothing_deleted_remains_anywhere_and_its_names_are_free() -> Result<()> {
    let node = Node::serve(site::options(&[])).await?;
    let site = Box::pin(Site::new(&node)).await?;
    assert_dry_runs(&node).await?;
    until_indexed(&node, 14).await?;
    assert_eq!(markers_in_backup(&node).await?, MARKERS);
    eventually("the markers to reach the store's file", async || {
        Ok(marked_files(&node.data.path()).iter().any(|path| path.ends_with("store.redb")))
    })
    .await?;

    // The index misses the deletions, and must find them by itself after the restart.
    node.admin_line("search pause").await?;
    let sockets = sockets_at(&node.base_url, &site).await?;
    delete_all(&node, &site, &sockets).await?;
    site::until_deleted(&node).await?;
    assert_eq!(markers_in_backup(&node).await?, [KEPT]);
    let mut blobs = files_below(&node.data.path().join("files"));
    blobs.retain(|path| !path.ends_with(actors_files::mark::MARK_BLOB));
    assert_eq!(blobs.iter().flat_map(fs::read).collect::<Vec<_>>(), [KEPT.as_bytes()], "{blobs:?}");

    let node = Node::serve(site::options(&["storage.erase_interval_ms=300"]).on(node.kill().await?)).await?;
    until_indexed(&node, 3).await?;
    let folder = node.data.path();
    let cleared = eventually("the disk to be cleared", async || Ok(marked_files(&folder).is_empty())).await;
    cleared.with_context(|| format!("{:?}", marked_files(&folder)))?;
    // The index encodes its words. They are gone once no segment has deleted entries.
    let has_deletions = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "del");
    eventually("the index to be rewritten", async || {
        Ok(!files_below(&folder.join("search")).iter().any(has_deletions))
    })
    .await?;

    assert_no_access(&node, &site).await?;
    let found = node.ok("search.messages", &site.kept.token, json!({ "query": KEPT })).await?;
    assert_eq!(found["messages"]["total"], 3);
    node.admin_line("workspace create zqspace").await?;
    Author::in_new_channel(&node, &site::person(&node, "demo", PERSON).await?, CHANNEL).await.map(drop)
}

#[tokio::test]
async fn another_node_finishes_the_deletions_of_a_killed_one() -> Result<()> {
    let node = Node::serve(site::options(&[]).up(2)).await?;
    let site = Box::pin(Site::new(&node)).await?;
    let nodes = node.processes();
    let mut sockets = Vec::new();
    for Process { url, .. } in &nodes[..2] {
        sockets.extend(sockets_at(url, &site).await?);
    }
    // A file in place of a folder makes the file storage fail, which holds the deletions in the middle.
    let uploads = node.data.path().join("files/new");
    let aside = node.data.root().join("aside");
    fs::rename(&uploads, &aside)?;
    fs::write(&uploads, "")?;
    delete_all(&node, &site, &sockets).await?;
    let mut owner = None;
    eventually("the deletions to reach the files", async || {
        for Process { name, url, .. } in &nodes[..2] {
            // No other timer is due, so one has fired only at the owner of the deletions' log.
            let has_fired = metrics::read(url, "waggle_rings_total", &[]).await? > 0.0;
            owner = owner.take().or(has_fired.then(|| name.clone()));
        }
        let list = node.admin_json("workspace deletions").await?;
        let steps: Result<Vec<_>> = (0..3).map(|at| string(&list["deletions"][at]["step"])).collect();
        Ok(owner.is_some() && steps? == ["files"; 3])
    })
    .await?;
    node.kill_nodes(&[&owner.context("the owner")?]).await?;
    fs::remove_file(&uploads)?;
    fs::rename(&aside, &uploads)?;

    // No request reaches the cluster meanwhile.
    let finished = async || Ok(node.log().matches("finished a deletion").count() >= 3);
    eventually("the other node to finish", finished).await.with_context(|| node.data.log_tail(4096))?;
    assert_eq!(markers_in_backup(&node).await?, [KEPT]);
    assert_eq!(marked_files(&node.data.path().join("files")), Vec::<PathBuf>::new());
    assert_no_access(&node, &site).await
}
