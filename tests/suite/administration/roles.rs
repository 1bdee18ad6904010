//! Roles and settings in a cluster. `slack/roles.rs` tests their rules on one node.

use crate::prelude::*;

#[tokio::test]
async fn roles_and_rules_hold_on_every_node_and_after_a_failover() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let news = node.channel("news", &[&ann, &bob]).await?;
    let tea = node.channel("tea", &[]).await?;
    let post = json!({ "channel": news, "text": "a" });
    let early = node.ok("chat.postMessage", &bob.token, post.clone()).await?;
    let mut sockets = Vec::new();
    for member in node.members() {
        sockets.push(RawSocket::welcomed(&member.connect_url(), &bob.token, json!([])).await?.0);
    }
    for line in [
        "user role bob owner",
        "workspace transfer --from bob --to ann",
        "channel posting news admins",
        "settings set edit_window never",
        "user role bob guest",
    ] {
        node.operate(line).await?;
    }
    assert_refused(node.operate("user role ann member").await, &["last_owner"]);
    for socket in &mut sockets {
        while !socket.until("deliver").await?.to_string().contains("WORKSPACE_ROLE_GUEST") {}
        socket.send_json(&json!({ "id": 2, "join": { "channel": tea } })).await?;
        assert_eq!(socket.until("refused").await?["code"], "user_is_restricted");
        let frame = json!({ "id": 3, "post": { "channel": news, "content": { "text": "a" } } });
        assert_eq!(socket.ask(frame, "refused").await?["code"], "restricted_action_read_only_channel");
    }

    let owner = node.owner("news").await?;
    node.kill_nodes(&[&owner]).await?;
    let api = format!("{}api/", node.members_except(&owner)[0].url);
    let posted = http::api(&api, "chat.postMessage", &ann.token, &post).await?;
    assert_eq!(posted["ok"], true, "{posted}");
    let refused = http::api(&api, "chat.postMessage", &bob.token, &post).await?;
    assert_eq!(refused["error"], "restricted_action_read_only_channel");
    let edit = json!({ "channel": news, "ts": posted["ts"], "text": "b" });
    assert_eq!(http::api(&api, "chat.update", &ann.token, &edit).await?["error"], "edit_window_closed");
    let delete = json!({ "channel": news, "ts": early["ts"] });
    assert_eq!(http::api(&api, "chat.delete", &ann.token, &delete).await?["ok"], true);
    let info = http::api(&api, "conversations.info", &bob.token, &post).await?;
    assert_eq!(info["channel"]["posting"]["mode"], "admins");
    Ok(())
}
