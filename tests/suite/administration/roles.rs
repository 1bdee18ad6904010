//! Roles and settings in a cluster. `slack/roles.rs` tests their rules on one node.

use crate::native::fixture::{NodeFixture, WORKSPACE, serve_options};
use crate::native::raw::RawSocket;
use crate::up::{cluster, processes};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, wait_for_exit};

#[tokio::test]
async fn roles_and_rules_hold_on_every_node_and_after_a_failover() -> Result<()> {
    let fixture = NodeFixture::open(ServeOptions { launch: LaunchMode::Up(2), ..serve_options(&[]) }).await?;
    let admin = async |line: &str| {
        fixture.node.admin(&line.split(' ').chain(["--workspace", WORKSPACE]).collect::<Vec<_>>()).await
    };
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let (news, tea) = (fixture.channel("news", &[&ann, &bob]).await?, fixture.channel("tea", &[]).await?);
    let post = json!({ "channel": news, "text": "a" });
    let early = fixture.node.ok("chat.postMessage", &bob.token, post.clone()).await?;
    let mut nodes = processes(&fixture.node)?;
    nodes.retain(|(name, ..)| name != "store");
    let mut sockets = Vec::new();
    for (.., url) in &nodes {
        sockets.push(RawSocket::welcomed(&http::socket_url(url, "connect"), &bob.token, json!([])).await?.0);
    }
    for line in [
        "user role bob owner",
        "workspace transfer --from bob --to ann",
        "channel posting news admins",
        "settings set edit_window never",
        "user role bob guest",
    ] {
        admin(line).await?;
    }
    assert!(admin("user role ann member").await.is_err_and(|error| error.to_string().contains("last_owner")));
    for socket in &mut sockets {
        while !socket.until("deliver").await?.to_string().contains("WORKSPACE_ROLE_GUEST") {}
        socket.send_json(&json!({ "id": 2, "join": { "channel": tea } })).await?;
        assert_eq!(socket.until("refused").await?["code"], "user_is_restricted");
        socket
            .send_json(&json!({ "id": 3, "post": { "channel": news, "content": { "text": "a" } } }))
            .await?;
        assert_eq!(socket.until("refused").await?["code"], "restricted_action_read_only_channel");
    }

    let placed: Value =
        serde_json::from_str(&cluster(&fixture.node, &["placement", "news", "--json"]).await?.1)?;
    let owner =
        nodes.iter().position(|(name, ..)| placed["placement"]["owner"] == **name).context("an owner")?;
    let (_, pid, _) = nodes.remove(owner);
    send_signal(pid, libc::SIGKILL)?;
    wait_for_exit(&[pid]).await?;
    let api = format!("{}api/", nodes[0].2);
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
