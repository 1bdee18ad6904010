//! Channels, emoji and slash commands can be named in any script, and equal spellings are one name.

use crate::prelude::*;

#[tokio::test]
async fn channel_names_keep_their_combining_marks() -> Result<()> {
    let node = Node::start().await?;
    let token = node.token("admin").await?;
    for (given, stored) in [("ทีมพัฒนา-ข่าว", "ทีมพัฒนา-ข่าว"), ("हिन्दी", "हिन्दी"), ("cafe\u{301}", "caf\u{e9}")]
    {
        let created = node.ok("conversations.create", &token, json!({ "name": given })).await?;
        assert_eq!(created["channel"]["name"], stored);
        let again = node.api("conversations.create", &token, json!({ "name": stored })).await?;
        assert_eq!(again["error"], "name_taken");
        let post = json!({ "channel": format!("#{given}"), "text": "hello" });
        assert_eq!(node.ok("chat.postMessage", &token, post).await?["channel"], created["channel"]["id"]);
    }
    Ok(())
}

#[tokio::test]
async fn emoji_and_reactions_have_names_in_any_script() -> Result<()> {
    let node = Node::start().await?;
    let token = node.token("admin").await?;
    let channel = node.create_channel(&token, "emoji", false).await?;
    let posted = node.post(&token, &channel, "hello").await?;
    for name in ["確認しました", "ใช่", &"あ".repeat(100)] {
        node.admin(&["emoji", "add", name, "--workspace", "demo", "--alias-for", "tada"]).await?;
        assert_eq!(node.ok("emoji.list", &token, json!({})).await?["emoji"][name], "alias:tada");
        let reaction = json!({ "channel": channel, "timestamp": posted["ts"], "name": name });
        node.ok("reactions.add", &token, reaction.clone()).await?;
        node.ok("reactions.remove", &token, reaction).await?;
    }
    Ok(())
}

#[tokio::test]
async fn slash_commands_have_names_in_any_script() -> Result<()> {
    let node = Node::start().await?;
    let manifest = json!({
        "display_information": { "name": "Lunch" },
        "features": { "slash_commands": [{ "command": "/점심", "description": "메뉴 고르기" }] },
        "settings": { "socket_mode_enabled": true },
    });
    let file = node.data.write("manifest.json", &manifest.to_string())?;
    node.admin(&["app", "create", "--workspace", "demo", "--manifest", &file]).await?;
    let listed = node.ok("client.appCommands", &node.token("admin").await?, json!({})).await?;
    assert!(elements(&listed["commands"]).any(|one| one["name"] == "/점심"), "{listed}");
    Ok(())
}
