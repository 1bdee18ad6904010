//! One browser with sessions in several workspaces.

use super::link_in;
use crate::prelude::*;

/// A browser that keeps every cookie.
struct Jar<'a>(&'a Node, Browser);

impl Jar<'_> {
    async fn post(&mut self, path: &str, workspace: &str, body: Value) -> Result<HttpReply> {
        self.1.post_to(path, &[("waggle-workspace", workspace)], body).await
    }

    async fn sign_in(&mut self, workspace: &str, name: &str) -> Result<Value> {
        let link = self.0.admin(&["user", "link", "--workspace", workspace, name]).await?;
        self.post("web/link/confirm", "", link_in(&link)).await?.json()
    }

    async fn user_in(&mut self, workspace: &str) -> Result<String> {
        Ok(text(&self.post("web/token", workspace, json!({})).await?.json()?["user"]["name"]))
    }
}

#[tokio::test]
async fn each_workspace_has_its_own_session_and_consent() -> Result<()> {
    let node = Node::start().await?;
    let other = node.admin(&["workspace", "create", "other"]).await?;
    node.admin(&["user", "create", "--workspace", "other", "eve"]).await?;
    let mut jar = Jar(&node, Browser::at(&node.base_url));
    let first = jar.sign_in("demo", "admin").await?;
    let demo = text(&first["team"]["id"]);
    assert_eq!(jar.1.cookies().into_keys().collect::<Vec<_>>(), ["waggle_session"], "the released cookie");
    assert_eq!([jar.user_in(&demo).await?, jar.user_in(&other).await?], ["admin", ""]);
    jar.sign_in("other", "eve").await?;
    let users = [jar.user_in(&demo).await?, jar.user_in(&other).await?, jar.user_in("").await?];
    assert_eq!(users, ["admin", "eve", "eve"]);

    let manifest = json!({
        "display_information": { "name": "searcher" },
        "oauth_config": { "redirect_urls": ["https://app.example/done"], "scopes": { "user": ["search:read"] } },
    });
    let app = jar.post("web/admin/app.create", &demo, json!({ "manifest": manifest })).await?.json()?;
    let id = text(&app["environment"]["SLACK_CLIENT_ID"]);
    let secret = &app["environment"]["SLACK_CLIENT_SECRET"];
    let path = format!("oauth/v2/authorize?client_id={id}&user_scope=search:read&team={demo}");
    let page = jar.post(&path, "", json!({})).await?.text();
    assert!(page.contains("checked> <b>admin</b>") && page.contains("<b>eve</b>"), "{page}");
    let allow = json!({ "answer": "allow", "session": first["session"] });
    let approved = jar.post(&path, "", allow.clone()).await?;
    let code = approved.header("location").and_then(|url| url.rsplit('=').next());
    let grant = node
        .ok("oauth.v2.access", "", json!({ "client_id": id, "client_secret": secret, "code": code }))
        .await?;
    assert_eq!(grant["authed_user"]["id"], first["user"]["id"]);

    jar.sign_in("demo", "admin").await?;
    assert_eq!(node.api("auth.test", &text(&first["token"]), json!({})).await?["error"], "token_revoked");
    assert_eq!(jar.post(&path, "", allow).await?.header("location"), None, "the page showed another session");
    assert_eq!(jar.1.cookies().len(), 2);
    for _ in 0..2 {
        jar.post("web/signout", &demo, json!({})).await?;
        assert_eq!([jar.user_in(&demo).await?, jar.user_in("").await?], ["", "eve"]);
    }
    Ok(())
}
