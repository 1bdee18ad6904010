//! Who may delete and rename what, and what an erasure leaves by choice.

use super::site;
use crate::prelude::*;

async fn refuses(browser: &mut Browser, verb: &str, args: Value, code: &str) -> Result<()> {
    let error = browser.error(&format!("admin/{verb}"), args.clone()).await?;
    assert!(error.ends_with(code), "{verb} {args}: {error}");
    Ok(())
}

async fn assert_rights(node: &Node, owner: &mut Browser, ann: &Author) -> Result<()> {
    let mut other = Browser::signed_in(node, "ann").await?;
    let channel = |name: &str| json!({ "channel": name, "confirm": name });
    refuses(&mut other, "channel.delete", channel("random"), "not_admin").await?;
    owner.ok("admin/user.role", json!({ "user": "ann", "role": "admin" })).await?;
    for verb in ["user.erase", "workspace.delete", "workspace.rename"] {
        refuses(&mut other, verb, json!({ "user": "bob", "name": "x", "dry_run": true }), "not_owner")
            .await?;
    }
    node.ok("conversations.create", &ann.token, json!({ "name": "hidden", "is_private": true })).await?;
    refuses(owner, "channel.delete", channel("hidden"), "channel_not_found").await?;
    refuses(owner, "channel.delete", channel("general"), "invalid_arguments").await?;
    refuses(owner, "channel.delete", json!({ "channel": "random" }), "invalid_arguments").await?;
    refuses(owner, "user.erase", json!({ "user": "admin", "confirm": "admin" }), "invalid_arguments").await?;
    other.ok("admin/channel.delete", channel("hidden")).await?;
    other.ok("admin/channel.delete", channel("random")).await?;
    node.admin_line("channel create random --workspace demo").await?;

    let mut names = Vec::new();
    let mut cursor = json!("");
    while names.is_empty() || cursor != "" {
        let args = json!({ "limit": 1, "cursor": cursor, "types": "public_channel,private_channel" });
        let page = node.ok("conversations.list", &ann.token, args).await?;
        names.extend(elements(&page["channels"]).flat_map(|channel| string(&channel["name"])));
        cursor = page["response_metadata"]["next_cursor"].clone();
    }
    names.sort();
    assert_eq!(names, ["general", "random", "tea"]);
    Ok(())
}

async fn assert_erasure_by_choice(node: &Node, owner: &mut Browser, ann: &Author) -> Result<()> {
    let bob = ann.joined_by(node, site::person(node, "demo", "bob").await?).await?;
    bob.call(node, "chat.postMessage", json!({ "text": "remark" })).await?;
    let file = json!({ "file": bob.upload(node, "notes.txt", "notes".into()).await?["id"] });
    let id = string(&owner.ok("admin/user.erase", json!({ "user": "bob", "confirm": "bob" })).await?["id"])?;
    site::person(node, "demo", "bob").await?;
    site::until_deleted(node).await?;
    let user = &node.ok("users.info", &ann.token, json!({ "user": id })).await?["user"];
    assert_eq!(json!([user["profile"]["real_name"], user["deleted"]]), json!(["Deleted user", true]));
    refuses(owner, "user.reactivate", json!({ "user": id }), "user_erased").await?;
    let history = async || anyhow::Ok(ann.call(node, "conversations.history", json!({})).await?.to_string());
    assert!(history().await?.contains("remark") && history().await?.contains("notes.txt"));
    node.ok("files.info", &ann.token, file.clone()).await?;

    owner.ok("admin/user.erase", json!({ "user": id, "confirm": user["name"], "files": true })).await?;
    site::until_deleted(node).await?;
    assert!(history().await?.contains("remark") && !history().await?.contains("notes.txt"));
    assert_eq!(node.api("files.info", &ann.token, file).await?["error"], "file_not_found");
    Ok(())
}

#[tokio::test]
async fn administrators_delete_channels_and_owners_do_the_rest() -> Result<()> {
    let node = Node::serve(site::options(&[])).await?;
    let mut owner = Browser::signed_in(&node, "admin").await?;
    let ann = Author::in_new_channel(&node, &site::person(&node, "demo", "ann").await?, "tea").await?;
    Box::pin(assert_rights(&node, &mut owner, &ann)).await?;
    Box::pin(assert_erasure_by_choice(&node, &mut owner, &ann)).await?;

    node.admin_line("workspace create other").await?;
    refuses(&mut owner, "workspace.rename", json!({ "name": "Other!" }), "name_taken").await?;
    node.admin_line("workspace delete --workspace other --confirm other").await?;
    owner.ok("admin/workspace.rename", json!({ "name": "Other!" })).await?;
    let team = &node.ok("team.info", &ann.token, json!({})).await?["team"];
    assert_eq!(json!([team["name"], team["domain"]]), json!(["Other!", "other"]));
    let own = owner.ok("admin/deletion.list", json!({})).await?;
    assert_eq!(own["deletions"].as_array().map(Vec::len), Some(4), "{own}");

    owner.ok("admin/workspace.delete", json!({ "confirm": "Other!" })).await?;
    assert!(owner.error("token", json!({})).await?.starts_with("401"));
    // A store whose last workspace is deleted is not a new one, and gets no demo workspace.
    let node = Node::serve(site::options(&[]).on(node.kill().await?)).await?;
    assert_eq!(node.admin_json("workspace list").await?["workspaces"], json!([]));
    site::until_deleted(&node).await
}
