//! What an export contains, and who can download it.

use super::{Person, skipped, unzipped};
use crate::prelude::*;

/// Returns those of the words that a job's archive contains.
async fn found(person: &Person, job: &Value, words: &str) -> Result<String> {
    let all = format!("{:?}", unzipped(&person.download(job).await?.body)?);
    Ok(words.split(' ').filter(|word| all.contains(word)).collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn an_export_holds_only_what_its_user_may_read() -> Result<()> {
    let node = Node::start().await?;
    let admin = Person::sign_in(&node, "admin").await?;
    let ann = Person::create(&node, "ann").await?;
    let open = ann.channel("lobby", false).await?;
    let hidden = ann.channel("union", true).await?;
    ann.share(&open, "menu.txt", "lentils").await?;
    let secret = ann.share(&hidden, "demands.txt", "holidays").await?;
    admin.ok("conversations.join", json!({ "channel": open })).await?;
    admin.share(&open, "rules.txt", "punctuality").await?;
    admin.share(&admin.channel("board", true).await?, "budget.txt", "millions").await?;
    // An imported message names the private file.
    let message = json!({ "ts": "1500000000.000000", "user": admin.id, "files": [{ "id": secret }] });
    let archive =
        json!({ "channels.json": [{ "id": "C0OLD", "name": "old" }], "old/2017-07-14.json": [message] });
    admin.import(&archive).await?;

    let words = "lobby menu lentils rules punctuality union demands holidays board millions";
    let plain = admin.job("export.start", json!({})).await?;
    assert_eq!(found(&admin, &plain, words).await?, "lobby menu rules");
    let full = admin.job("export.start", json!({ "all": true, "files": true })).await?;
    assert_eq!(found(&admin, &full, words).await?, "lobby menu lentils rules punctuality board millions");
    assert_eq!(skipped(&full, "only a link"), 1);
    let own = ann.job("export.personal", json!({})).await?;
    assert_eq!(found(&ann, &own, words).await?, "lobby menu lentils union demands holidays");
    assert!(format!("{:?}", unzipped(&ann.download(&own).await?.body)?).contains("about demands.txt"));
    node.operate("user create visitor --guest").await?;
    let guest = Person::sign_in(&node, "visitor").await?;
    assert_eq!(found(&guest, &guest.job("export.personal", json!({})).await?, words).await?, "");

    assert_eq!(ann.refusal("export.start", json!({})).await?, "403 not_admin");
    assert_eq!((ann.download(&full).await?.status, admin.download(&own).await?.status), (404, 404));
    assert_eq!(admin.refusal("archives.delete", json!({ "id": own["id"] })).await?, "400 archive_not_found");
    assert_eq!(ann.run("archives.list", json!({})).await?["archives"], json!([own]));
    let token = node.token("ann").await?;
    let url = node.base_url.clone() + &text(&own["url"]).replace("/web/files", "files-pri");
    assert_eq!(http::get_as(&token, &url, &[]).await?.status, 404);

    node.operate(&format!("workspace delete-archive {}", text(&full["id"]))).await?;
    assert_eq!(admin.download(&full).await?.status, 404);
    ann.job("export.personal", json!({})).await?;
    assert_eq!(ann.download(&own).await?.status, 404, "a new personal export replaces the old one");
    let count = |folder: &str| std::fs::read_dir(node.data.path().join(folder)).map(Iterator::count);
    assert_eq!((count("files/archives")?, count("archives.tmp")?), (4, 0));
    let audit = admin.run("workspace.audit", json!({ "limit": 100 })).await?.to_string();
    for verb in
        "export.start export.personal export.end export.download import.start archives.delete".split(' ')
    {
        assert!(audit.contains(verb), "{verb}");
    }
    Ok(())
}

#[tokio::test]
async fn any_node_serves_an_export_and_its_files_can_be_imported() -> Result<()> {
    let node = Node::serve(ServeOptions::default().up(2)).await?;
    let mut admin = Person::sign_in(&node, "admin").await?;
    let [one, two] = [0, 1].map(|at| admin.browser.moved_to(&text(&node.ready["nodes"][at]["base_url"])));
    let channel = admin.channel("papers", false).await?;
    let long = "0123456789".repeat(60_000);
    for (name, content) in [("long.bin", long.as_str()), ("2020-01-01.json", "[1]"), ("users.json", "[2]")] {
        admin.share(&channel, name, content).await?;
    }
    admin.browser = one.clone();
    let started = admin.run("export.start", json!({ "files": true })).await?;
    admin.browser = two;
    let archive = admin.download(&admin.ended(&started["id"]).await?).await?.body;

    let path = node.data.path().join("export.zip").display().to_string();
    std::fs::write(&path, &archive)?;
    node.admin(&["workspace", "create", "copy"]).await?;
    node.admin(&["import", &path, "--workspace", "copy", "--fetch-files"]).await?;
    for choice in ["--all", "--user=admin"] {
        node.admin(&["export", &path, "--workspace", "copy", "--files", choice]).await?;
        let entries = unzipped(&std::fs::read(&path)?)?.into_iter();
        let mut files: Vec<String> =
            entries.filter(|(path, _)| path.starts_with("__uploads")).map(|entry| entry.1).collect();
        files.sort();
        assert!(files == [long.as_str(), "[1]", "[2]"], "{choice}: {} files", files.len());
    }

    // Each node counts the other's uploads, and not those of the copy.
    node.operate("workspace quota 600010B").await?;
    assert_eq!(admin.run("storage.show", json!({})).await?["bytes"], 600_006);
    let two = std::mem::replace(&mut admin.browser, one);
    admin.share(&channel, "last.txt", "1234").await?;
    admin.browser = two;
    assert_eq!(admin.api("files.upload", json!({ "content": "5" })).await?["error"], "storage_limit_reached");
    Ok(())
}
