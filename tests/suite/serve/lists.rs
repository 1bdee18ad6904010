//! `waggle admin user list`, `channel list` and `token list`.

use crate::prelude::*;
use cells_operator::Request;
use cells_operator::client::send_request;

/// More users than one response holds.
const MANY_USERS: usize = 260;

async fn list(node: &Node, noun: &str, more: &str) -> Result<Vec<Value>> {
    let result = node.admin_json(&format!("{noun} list --workspace acme {more}")).await?;
    result[format!("{noun}s")].as_array().cloned().context("a list")
}

#[tokio::test]
async fn lists_show_one_workspace_and_no_secret() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    node.admin(&["channel", "create", "--workspace", "acme", "news", "--private"]).await?;
    let mut secrets = Vec::new();
    for name in ["ada", "bo"] {
        node.admin(&["user", "create", "--workspace", "acme", name]).await?;
        secrets.push(node.admin(&["token", "create", "--workspace", "acme", "--user", name]).await?);
    }
    node.ok("im.open", &secrets[0], json!({ "user": list(&node, "user", "").await?[0]["id"] })).await?;
    let channels = list(&node, "channel", "").await?;
    assert_eq!(channels.len(), 1);
    assert_fields(&channels[0], json!({ "name": "news", "private": true }));
    let tokens = list(&node, "token", "").await?;
    let shown = format!("{} {}", json!(tokens), node.admin(&["token", "list", "--workspace", "acme"]).await?);
    assert_eq!(tokens.len(), 2);
    assert!(secrets.iter().all(|secret| !shown.contains(&secret[5..17])), "{shown}");
    let own = list(&node, "token", "--user ada").await?;
    let id = own[0]["id"].as_str().context("an id")?;
    assert_eq!(node.api("auth.test", id, json!({})).await?["error"], "invalid_auth");
    node.admin(&["token", "revoke", id]).await?;
    assert_eq!(node.api("auth.test", &secrets[0], json!({})).await?["error"], "token_revoked");
    let own = list(&node, "token", "--user ada").await?;
    assert_eq!((own.len(), &own[0]["revoked"]), (1, &json!(true)));
    Ok(())
}

#[tokio::test]
async fn a_long_list_is_complete() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    let socket = node.data.path().join(cells_operator::SOCKET_FILE);
    for number in 0..MANY_USERS {
        let args = json!({ "workspace": "acme", "name": format!("user-{number}") });
        assert!(send_request(&socket, &Request { verb: "user.create".to_owned(), args })?.ok);
    }
    assert_eq!(list(&node, "user", "").await?.len(), MANY_USERS);
    let table = node.admin(&["user", "list", "--workspace", "acme"]).await?;
    assert_eq!(table.lines().count(), 1 + MANY_USERS);
    Ok(())
}
