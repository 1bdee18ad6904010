//! The commands that need a real node: emoji images over HTTP and in backups, and browser sessions. The others are in
//! `slack::admin_commands`.

use crate::fixtures::browser::code;
use crate::notifications::servers::MailServer;
use crate::prelude::*;
use base64::prelude::{BASE64_STANDARD, Engine};

/// Images of one pixel.
const GIF: &str = "R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAICRAEAOw==";
const PNG: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNgAAAAAgABSK+kcQAAAABJRU5ErkJggg==";

#[tokio::test]
async fn an_emojis_image_is_served_saved_and_removed() -> Result<()> {
    let (node, mut admin) = with_admin().await?;
    let file = node.data.file("b.gif");
    std::fs::write(&file, BASE64_STANDARD.decode(GIF)?)?;
    node.admin(&["emoji", "add", "b", "--workspace", "demo", "--image", &file]).await?;
    admin
        .ok("admin/emoji.add", json!({ "name": "old", "image": format!("data:image/png;base64,{PNG}") }))
        .await?;
    admin.ok("admin/emoji.rename", json!({ "name": "old", "new_name": "a" })).await?;
    assert_eq!(admin.error("admin/emoji.add", json!({ "name": "a", "image": GIF })).await?, "400 name_taken");
    for (name, value) in [
        ("image", BASE64_STANDARD.encode("<svg/>")),
        ("image", BASE64_STANDARD.encode([BASE64_STANDARD.decode(GIF)?, vec![0; 512 * 1024]].concat())),
        ("url", "javascript:1".to_owned()),
    ] {
        let error = admin.error("admin/emoji.add", json!({ "name": "c", name: value })).await?;
        assert_eq!(error, "400 invalid_arguments");
    }
    let saved = utf8(&fs::read(node.backup().await?)?);
    let listed = admin.ok("admin/emoji.list", json!({})).await?;
    for (at, mimetype) in ["image/png", "image/gif"].into_iter().enumerate() {
        let emoji = &listed["emoji"][at];
        let path =
            emoji["url"].as_str().and_then(|url| url.strip_prefix(&node.base_url)).context("an own URL")?;
        assert!(saved.contains(&code(path).replace('.', "/")), "the backup lacks {path}");
        // Removing another emoji with the same URL leaves the image.
        admin.ok("admin/emoji.add", json!({ "name": "copy", "url": emoji["url"] })).await?;
        admin.ok("admin/emoji.remove", json!({ "name": "copy" })).await?;
        let reply = node.get(path).await?;
        assert_eq!((reply.status, reply.header("content-type")), (200, Some(mimetype)));
        admin.ok("admin/emoji.remove", json!({ "name": emoji["name"] })).await?;
        assert_eq!(node.get(path).await?.status, 404);
    }
    Ok(())
}

#[tokio::test]
async fn an_administrators_own_token_ends_sessions_and_invites() -> Result<()> {
    let mail = MailServer::start().await?;
    let node = Node::serve(mail.used_by(ServeOptions::default())).await?;
    let id = node.operate("user create ann").await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    let mut ann = Browser::signed_in(&node, "ann").await?;
    assert_eq!(admin.ok("admin/token.list", json!({ "user": "ann" })).await?["tokens"], json!([]));
    let scope = ["admin.users:read", "admin.users:write"];
    let made = admin.ok("admin/token.create", json!({ "user": "admin", "scope": scope })).await?;
    let token = made["token"].as_str().context("a token")?;
    let of_ann = json!({ "user_id": id.trim() });
    let listed = node.ok("admin.users.session.list", token, of_ann.clone()).await?;
    let session = json!({ "session_id": listed["active_sessions"][0]["session_id"] });
    node.ok("admin.users.session.invalidate", token, session).await?;
    assert_eq!(ann.error("token", json!({})).await?, "401 not_signed_in");
    let mut ann = Browser::signed_in(&node, "ann").await?;
    node.ok("admin.users.session.reset", token, of_ann).await?;
    assert_eq!(ann.error("token", json!({})).await?, "401 not_signed_in");
    let listed = node.ok("admin.users.session.list", token, json!({})).await?;
    assert_eq!(listed["active_sessions"].as_array().map(Vec::len), Some(1));
    node.ok("admin.users.invite", token, json!({ "email": "cy@example.org" })).await?;
    eventually("the invitation", async || Ok(mail.mails("cy").len() == 1)).await?;
    let audit = admin.ok("admin/workspace.audit", json!({})).await?.to_string();
    assert!(audit.contains("session.end") && !audit.contains(token), "{audit}");
    Ok(())
}

#[tokio::test]
async fn only_an_administrators_browser_grants_an_app_the_admin_scopes() -> Result<()> {
    let (node, mut admin) = with_admin().await?;
    node.operate("user create ann").await?;
    let ann = Browser::signed_in(&node, "ann").await?;
    let oauth =
        json!({ "redirect_urls": ["https://app.example/"], "scopes": { "user": ["admin.users:read"] } });
    let manifest = json!({ "display_information": { "name": "census" }, "oauth_config": oauth });
    let app = admin.ok("admin/app.create", json!({ "manifest": manifest })).await?;
    let id = app["environment"]["SLACK_CLIENT_ID"].as_str().context("a client id")?;
    let path = format!("oauth/v2/authorize?client_id={id}&user_scope=admin.users:read");
    let ordinary = node.token("admin").await?;
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("origin", ann.origin())];
    for (browser, token, is_granted) in
        [(&ann, "", false), (&ann, ordinary.trim(), false), (&admin, "", true)]
    {
        let reply = browser.send("POST", &path, &headers, &format!("answer=allow&token={token}")).await?;
        assert_eq!(reply.header("location").is_some_and(|url| url.contains("code=")), is_granted);
    }
    Ok(())
}
