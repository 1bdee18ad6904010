//! Browser sessions: access tokens, the list of sessions, revocation and signing out.

use crate::fixtures::browser::member;
use crate::prelude::*;
use crate::slack::photos::png;
use actors_access::session_key::{SessionKey, TOKEN_TTL};
use proto::close::CloseCode;
use tests::client::ClientError;

/// Waits until the server closes a socket because its session was revoked.
pub(crate) async fn expect_revoked(socket: &Client) -> Result<()> {
    let ended = step("the socket to close", socket.ended()).await?;
    assert!(matches!(&ended, ClientError::Closed(close) if close.code == CloseCode::Revoked), "{ended}");
    Ok(())
}

#[tokio::test]
async fn revoking_a_session_ends_its_cookie_tokens_and_sockets_and_no_others() -> Result<()> {
    let node = Node::start().await?;
    let mut phone = member(&node, "ann").await?;
    let mut bob = member(&node, "bob").await?;
    let mut laptop = Browser::signed_in(&node, "ann").await?;
    let token = phone.token().await?;
    let socket = phone.socket().await?;
    let other_socket = laptop.socket().await?;
    let listed = laptop.ok("sessions/list", json!({})).await?["sessions"].clone();
    let summary = |at: usize| json!([listed[at]["current"], listed[at]["method"], listed[at]["user_agent"]]);
    assert_eq!([summary(0), summary(1)], [json!([true, "link", "Test/1"]), json!([false, "link", "Test/1"])]);

    let target = json!({ "id": listed[1]["id"] });
    assert_eq!(bob.error("sessions/revoke", target.clone()).await?, "400 session_not_found");
    phone.token().await?;
    laptop.ok("sessions/revoke", target).await?;
    expect_revoked(&socket).await?;
    assert_eq!(phone.error("token", json!({})).await?, "401 not_signed_in");
    assert_eq!(node.api("auth.test", &token, json!({})).await?["error"], "token_revoked");
    assert_eq!(other_socket.ping("open").await?, "open");
    assert_eq!(laptop.ok("sessions/list", json!({})).await?["sessions"], json!([listed[0]]));

    let mut copied = laptop.clone();
    let signed_out = laptop.post("signout", json!({})).await?;
    assert!(signed_out.header("set-cookie").is_some_and(|cookie| cookie.contains("Max-Age=0")));
    expect_revoked(&other_socket).await?;
    assert_eq!(copied.error("token", json!({})).await?, "401 not_signed_in");
    laptop.ok("signout", json!({})).await?;

    let socket = bob.socket().await?;
    node.operate("user deactivate bob").await?;
    expect_revoked(&socket).await?;
    assert_eq!(bob.error("token", json!({})).await?, "401 not_signed_in");
    Ok(())
}

#[tokio::test]
async fn tokens_expire_and_renewing_them_writes_nothing() -> Result<()> {
    let (node, mut browser) = with_admin().await?;
    let before = browser.ok("boot", json!({})).await?["cursors"].clone();
    for _ in 0..50 {
        browser.token().await?;
    }
    assert_eq!(browser.ok("boot", json!({})).await?["cursors"], before);

    let began = browser.ok("sessions/list", json!({})).await?["sessions"][0]["created_us"].as_u64();
    let (name, value) = browser.cookie.split_once('=').context("a cookie")?;
    let key = SessionKey::from_cookie(value).context(name.to_owned())?;
    let old = key.token(began.context("a time")? - TOKEN_TTL.as_micros() as u64);
    assert_eq!(node.api("auth.test", &old, json!({})).await?["error"], "token_expired");
    let options = ClientOptions::new(node.url(), old);
    let refused =
        step("a refusal", Client::connect(ClientOptions { token_in_hello: true, ..options })).await?;
    assert!(matches!(refused, Err(ClientError::Closed(close)) if close.code == CloseCode::NotAuthenticated));
    for not_a_token in [value.to_owned(), format!("xoxc-{value}"), key.hash()] {
        assert_eq!(node.api("auth.test", &not_a_token, json!({})).await?["error"], "invalid_auth");
    }
    Ok(())
}

#[tokio::test]
async fn a_user_has_fifty_sessions_at_most() -> Result<()> {
    let (node, mut oldest) = with_admin().await?;
    let mut second = Browser::signed_in(&node, "admin").await?;
    for _ in 0..49 {
        Browser::signed_in(&node, "admin").await?;
    }
    assert_eq!(oldest.error("token", json!({})).await?, "401 not_signed_in");
    assert_eq!(second.count("sessions").await?, 50);
    Ok(())
}

#[tokio::test]
async fn slacks_rate_tiers_apply_to_tokens_of_programs_but_not_to_sessions() -> Result<()> {
    let node = Node::demo(&["actors.api_rate_factor=1"]).await?;
    let session = Browser::signed_in(&node, "admin").await?.token().await?;
    let program = node.token("admin").await?;
    let mut limited = [0, 0];
    for _ in 0..60 {
        for (count, token) in limited.iter_mut().zip([&session, &program]) {
            *count +=
                usize::from(text(&node.api("emoji.list", token, json!({})).await?["error"]) == "ratelimited");
        }
    }
    assert!(limited[0] == 0 && limited[1] > 0, "{limited:?}");
    Ok(())
}

#[tokio::test]
async fn a_session_can_change_its_profile_and_picture() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let profile = json!({ "profile": { "real_name": "Ann Lee", "title": "Keeper" } });
    node.ok("users.profile.set", &ann.token().await?, profile).await?;
    Author { token: ann.token().await?, channel: String::new() }.set_photo(&node, png()).await?;
    let shown = ann.ok("token", json!({})).await?["user"]["profile"].clone();
    assert_fields(&shown, json!({ "real_name": "Ann Lee", "title": "Keeper" }));
    let picture = http::get(&text(&shown["image_72"])).await?;
    assert_eq!((picture.status, picture.header("content-type")), (200, Some("image/png")));
    assert_eq!(picture.header("cache-control"), Some("private, max-age=300"));
    Ok(())
}
