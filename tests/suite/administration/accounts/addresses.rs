//! Forgotten passwords, and where a person's email goes.

use super::{link_in, received, with_mail};
use crate::fixtures::browser::PASSWORD;
use crate::prelude::*;

#[tokio::test]
async fn a_reset_reveals_no_account_and_its_link_works_once() -> Result<()> {
    let (node, mail) = with_mail().await?;
    let id = node.operate("user create ann --email ann@example.org").await?;
    let mut old = Browser::signed_in(&node, "ann").await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    old.ok("password", json!({ "password": "soon forgotten" })).await?;
    let mut ann = Browser::at(&node.base_url);
    let headers = [("host", "other.example"), ("origin", ann.origin()), ("content-type", "application/json")];
    for name in ["nobody", "admin", "ANN@example.org"] {
        let reply =
            ann.send("POST", "web/password/reset", &headers, &json!({ "name": name }).to_string()).await?;
        assert_eq!(reply.json()?, json!({ "ok": true }), "{name}");
    }
    let email = received(&mail, "ann", "Reset", 1).await?;
    assert!(email.contains(&format!("{}signin/", node.base_url)), "{email}");
    assert!(mail.mails("ann")[0]["headers"]["list-unsubscribe"].is_null());
    ann.ok("link/confirm", link_in(&email)).await?;
    assert_eq!(old.error("link/confirm", link_in(&email)).await?, "400 invalid_link");
    ann.ok("password", json!({ "password": PASSWORD })).await?;
    assert_eq!(old.error("token", json!({})).await?, "401 not_signed_in");
    received(&mail, "ann", "password was changed", 1).await?;
    old.ok("signin", json!({ "name": "ann", "password": PASSWORD })).await?;
    assert_eq!(ann.ok("account", json!({})).await?["email_verified"], true);
    let entries = admin.ok("admin/workspace.audit", json!({})).await?["entries"].take();
    let own = elements(&entries).filter(|one| one["verb"] == "user.sign_in" && one["who"] == id);
    assert_eq!(own.map(|one| text(&one["args"]["kind"])).collect::<Vec<_>>(), ["password", "link", "link"]);

    let target = json!({ "user": "ann" });
    for _ in 0..5 {
        assert_eq!(admin.ok("admin/user.send_link", target.clone()).await?, json!({ "ok": true, "id": id }));
    }
    admin.error("admin/user.send_link", target.clone()).await?;
    assert_eq!(mail.mails("ann").len(), 7);
    for refusal in ["403 not_admin", "403 not_owner"] {
        for verb in ["send_link", "end_sessions", "reset_two_factor"] {
            assert_eq!(ann.error(&format!("admin/user.{verb}"), json!({ "user": "admin" })).await?, refusal);
        }
        admin.ok("admin/user.role", json!({ "user": "ann", "role": "admin" })).await?;
    }
    assert_eq!(admin.ok("admin/user.end_sessions", target).await?["ended"], 2);
    assert_eq!(ann.error("token", json!({})).await?, "401 not_signed_in");
    Ok(())
}

#[tokio::test]
async fn only_the_person_redirects_their_email_and_the_old_address_is_told() -> Result<()> {
    let (node, mail) = with_mail().await?;
    let id = node.operate("user create ann --email ann@example.org").await?;
    let bob = node.operate("user create bob").await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    let token = node.token("admin").await?;
    for (user, address) in [(&id, "boss@example.org"), (&bob, "boss2@example.org")] {
        node.ok("users.profile.set", &token, json!({ "user": user, "name": "email", "value": address }))
            .await?;
    }
    assert!(received(&mail, "ann", "address was changed", 1).await?.contains("boss@example.org"));
    admin.error("admin/user.send_link", json!({ "user": "bob" })).await?;
    node.operate("user deactivate ann").await?;
    node.operate("user reactivate ann").await?;
    admin.ok("password/reset", json!({ "name": "boss@example.org" })).await?;
    let reset = link_in(&received(&mail, "ann", "Reset", 1).await?);
    node.ok("chat.postMessage", &token, json!({ "channel": id, "text": "private" })).await?;
    received(&mail, "ann", "New message", 1).await?;
    assert_eq!(mail.mails("boss").len() + mail.mails("boss2").len(), 0);

    let mut ann = Browser::at(&node.base_url);
    assert_eq!(ann.ok("link/confirm", reset).await?["should_set_password"], true);
    ann.ok("password", json!({ "password": PASSWORD })).await?;
    ann.ok("signin", json!({ "name": "ann", "password": PASSWORD })).await?;
    node.operate("user send-link ann").await?;
    let change = |email: &str| json!({ "email": email, "current": PASSWORD });
    for bad in ["", "a@b", "a@b@example.org", "a%b@example.org", "a@example.org\r\nBcc: b@example.org"] {
        assert_eq!(ann.error("email/change", change(bad)).await?, "400 invalid_email", "{bad}");
    }
    assert_eq!(ann.error("email/change", json!({ "email": "new@example.org" })).await?, "400 wrong_password");
    ann.ok("email/change", change("boss2@example.org")).await?;
    let taken = link_in(&received(&mail, "boss2", "Verify", 1).await?);
    assert_eq!(ann.error("email/confirm", taken.clone()).await?, "400 email_taken");
    ann.ok("email/change", change("New@example.org")).await?;
    let link = link_in(&received(&mail, "new", "Verify", 1).await?);
    assert_eq!(ann.error("email/confirm", taken).await?, "400 invalid_verification");
    assert_eq!(admin.error("email/confirm", link.clone()).await?, "400 invalid_verification");
    assert_eq!(ann.ok("account", json!({})).await?["mail_to"], "ann@example.org");
    ann.ok("email/confirm", link).await?;
    let account = ann.ok("account", json!({})).await?;
    assert_eq!([&account["email"], &account["mail_to"]], ["new@example.org"; 2]);
    assert!(received(&mail, "ann", "address was changed", 2).await?.contains("new@example.org"));
    let stale = link_in(&received(&mail, "ann", "sign-in link", 1).await?);
    assert_eq!(ann.error("link/confirm", stale).await?, "400 invalid_link");
    Ok(())
}
