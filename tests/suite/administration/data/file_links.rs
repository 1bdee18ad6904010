//! Links to files, in a browser session and in an archive.

use super::Person;
use crate::prelude::*;

#[tokio::test]
async fn a_browser_session_shares_no_file_by_its_link() -> Result<()> {
    let node = Node::start().await?;
    let ann = Person::create(&node, "ann").await?;
    let file = ann.ok("files.upload", json!({ "filename": "a.txt", "content": "1" })).await?["file"].take();
    let post = json!({ "channel": ann.channel("tea", false).await?, "text": file["permalink"] });
    assert_eq!(ann.ok("chat.postMessage", post).await?["message"]["files"], Value::Null);
    Ok(())
}

#[tokio::test]
async fn an_imported_link_names_the_new_file_until_an_edit_removes_it() -> Result<()> {
    let node = Node::start().await?;
    let admin = Person::sign_in(&node, "admin").await?;
    let id = "FZD1N3DSDUH8CNUPGE7UXQ2YG";
    let url = format!("https://old.example/files-pri/TJEAXHXP1Y1-{id}/a.txt");
    let ts = "1500000000.000000";
    let files = json!([{ "id": id, "name": "a.txt", "url_private": url }]);
    let mut archive = json!({
        "channels.json": [{ "id": "C0OLD", "name": "old", "members": [admin.id] }],
        "old/2017-07-14.json": [{ "ts": ts, "user": admin.id, "text": format!("<{url}>"), "files": files }],
    });
    archive[format!("__uploads/{id}/a.txt")] = 1.into();
    admin.import(&archive).await?;
    let listed = admin.ok("conversations.list", json!({})).await?;
    let channel = &elements(&listed["channels"]).find(|one| one["name"] == "old").unwrap()["id"];
    admin.ok("conversations.join", json!({ "channel": channel })).await?;
    let history = admin.ok("conversations.history", json!({ "channel": channel })).await?;
    let message = elements(&history["messages"]).find(|one| one["ts"] == ts).unwrap();
    assert_ne!(message["files"][0]["id"], id);
    assert_eq!(message["text"], format!("<{}>", text(&message["files"][0]["permalink"])));
    let edited = admin.ok("chat.update", json!({ "channel": channel, "ts": ts, "text": "none" })).await?;
    assert_eq!(edited["message"]["files"], Value::Null);
    Ok(())
}
