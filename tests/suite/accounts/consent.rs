//! The OAuth consent page, with a browser session and with a posted token.

use crate::fixtures::browser::member;
use crate::prelude::*;

const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

/// Exchanges the code in a redirect, and returns the id of the user who approved.
async fn approver(node: &Node, app: &Value, reply: &HttpReply) -> Result<Value> {
    let location = reply.header("location").with_context(|| reply.text())?;
    let code = location.strip_prefix("https://app.example/done?code=").context("a code")?;
    let id = &app["SLACK_CLIENT_ID"];
    let secret = &app["SLACK_CLIENT_SECRET"];
    let exchange = json!({ "client_id": id, "client_secret": secret, "code": code });
    Ok(node.ok("oauth.v2.access", "", exchange).await?["authed_user"]["id"].clone())
}

#[tokio::test]
async fn a_session_approves_from_the_page_itself_and_a_posted_token_from_anywhere() -> Result<()> {
    let node = Node::start().await?;
    let manifest = json!({
        "display_information": { "name": "searcher" },
        "oauth_config": { "redirect_urls": ["https://app.example/done"], "scopes": { "user": ["search:read"] } },
    });
    let file = node.data.write("manifest.json", &manifest.to_string())?;
    let app = node.admin_json(&format!("app create --workspace demo --manifest {file}")).await?;
    let app = &app["environment"];
    let path =
        format!("oauth/v2/authorize?client_id={}&user_scope=search:read", text(&app["SLACK_CLIENT_ID"]));

    let stranger = Browser::at(&node.base_url);
    let page = stranger.send("GET", &path, &[], "").await?.text();
    assert!(page.contains("href=\"/signin?next=%2Foauth%2Fv2%2Fauthorize%3Fclient_id%3D"), "{page}");
    let mut ann = member(&node, "<i>ann").await?;
    let session = ann.ok("token", json!({})).await?;
    let page = ann.send("GET", &format!("{path}&answer=allow"), &[], "").await?;
    assert_eq!(
        (page.status, page.header("referrer-policy")),
        (200, Some("same-origin")),
        "a link approves nothing"
    );
    assert!(page.text().contains("signed in as <b>&lt;i&gt;ann</b>"), "{}", page.text());

    for headers in [vec![FORM], vec![FORM, ("origin", "https://app.example")], vec![FORM, ("origin", "null")]]
    {
        let reply = ann.send("POST", &path, &headers, "answer=allow&token=").await?;
        assert_eq!((reply.status, reply.header("location")), (200, None), "{headers:?}");
    }
    let own_page = [FORM, ("origin", ann.origin())];
    let approved = ann.send("POST", &path, &own_page, "answer=allow&token=").await?;
    assert_eq!(approver(&node, app, &approved).await?, session["user"]["id"]);

    let bob = node.operate("user create bob").await?;
    let token = node.token("bob").await?;
    for (browser, headers) in [(&stranger, &[FORM][..]), (&ann, &own_page)] {
        let approved = browser.send("POST", &path, headers, &format!("answer=allow&token={token}")).await?;
        assert_eq!(approver(&node, app, &approved).await?, json!(bob));
    }
    let short_lived = format!("answer=allow&token={}", text(&session["token"]));
    assert_eq!(stranger.send("POST", &path, &[FORM], &short_lived).await?.header("location"), None);
    Ok(())
}
