//! Accounts in a cluster: every node serves them, and what works once works once.

use super::invitations::acceptance;
use super::sessions::expect_revoked;
use crate::fixtures::browser::{PASSWORD, code, link};
use crate::prelude::*;

/// Sends the same action to all gateways at once, and returns the browsers for which it succeeded.
async fn race(gateways: &[String], action: &str, body: impl Fn(usize) -> Value) -> Result<Vec<Browser>> {
    let attempts = (0..8).map(async |at| {
        let mut browser = Browser::at(&gateways[at % gateways.len()]);
        let reply = browser.post(action, body(at)).await?;
        assert!(reply.status == 200 || text(&reply.json()?["error"]).starts_with("invalid_"), "{reply:?}");
        anyhow::Ok((reply.status == 200).then_some(browser))
    });
    Ok(try_join_all(attempts).await?.into_iter().flatten().collect())
}

#[tokio::test]
async fn links_and_invitations_work_once_and_sessions_work_on_every_node() -> Result<()> {
    let node = Node::serve(ServeOptions::default().up(2)).await?;
    let gateways = node.member_urls();
    let first = std::fs::read_to_string(node.data.path().join("node-1/sign-in-link"))?;
    assert!(first.starts_with(&node.base_url), "the link leads to the load balancer: {first}");
    let mut admin = Browser::at(&node.base_url);
    admin.confirm(&first).await?;

    for round in 0..3 {
        let link = link(&node, "admin").await?;
        assert_eq!(race(&gateways, "link/confirm", |_| json!({ "code": code(&link) })).await?.len(), 1);
        let invitation = admin.ok("invitations/create", json!({})).await?;
        // Both gateways get each name.
        let accept = |at: usize| acceptance(&invitation, &format!("user{round}-{}", at / 4));
        assert_eq!(race(&gateways, "invitation/accept", accept).await?.len(), 1);
    }
    let boot = admin.ok("boot", json!({})).await?;
    assert_eq!(boot["users"].as_array().map(Vec::len), Some(4), "each invitation added one user");
    assert_eq!(admin.count("sessions").await?, 4);

    admin.moved_to(&gateways[0]).ok("password", json!({ "password": PASSWORD })).await?;
    let mut here = Browser::at(&gateways[1]);
    let token = text(&here.ok("signin", json!({ "name": "admin", "password": PASSWORD })).await?["token"]);
    assert_eq!(http::call(&gateways[0], "auth.test", &token, json!({})).await?["user"], "admin");
    let sockets = [here.socket().await?, here.moved_to(&gateways[0]).socket().await?];
    here.ok("signout", json!({})).await?;
    for socket in &sockets {
        expect_revoked(socket).await?;
    }
    assert_eq!(http::call(&gateways[0], "auth.test", &token, json!({})).await?["error"], "token_revoked");
    assert_eq!(node.stop().await?, 0);
    Ok(())
}
