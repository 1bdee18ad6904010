//! Invitations by email, reusable links and allowed domains.

use super::{link_in, received, with_mail};
use crate::fixtures::browser::PASSWORD;
use crate::prelude::*;

fn joining(link: &str, name: &str) -> Value {
    json!({ "code": link_in(link)["code"], "name": name, "password": PASSWORD, "email": "ignored@example.org" })
}

#[tokio::test]
async fn mailed_invitations_and_allowed_domains_verify_the_address() -> Result<()> {
    let (node, mail) = with_mail().await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    let mut new = Browser::at(&node.base_url);
    let for_ann = json!({ "email": "\"Lind, Ann\" <Ann@example.org>;" });
    for list in ["bob@example.org, Ann <ann@example.org>", "Bob <bob@example.org>; Ann <ann@example.org>"] {
        assert_eq!(admin.error("invitations/create", json!({ "email": list })).await?, "400 invalid_email");
    }
    mail.refuse(Some("550 no such user"))?;
    assert_eq!(admin.error("invitations/create", for_ann.clone()).await?, "400 mail_failed");
    mail.refuse(None)?;
    let made = admin.ok("invitations/create", for_ann.clone()).await?;
    assert!(made["url"].is_null() && made["path"].is_null(), "{made}");
    new.ok("invitation/accept", joining(&received(&mail, "ann", "invitation", 1).await?, "ann")).await?;
    let account = new.ok("account", json!({})).await?;
    assert_eq!(json!([account["email"], account["email_verified"]]), json!(["ann@example.org", true]));
    assert_eq!(admin.error("invitations/create", for_ann).await?, "400 email_taken");
    assert_eq!(new.error("admin/invitation.create", json!({ "reusable": true })).await?, "403 not_admin");
    let own = text(&new.ok("invitations/create", json!({})).await?["url"]);
    admin.ok("admin/settings.set", json!({ "setting": "invite", "value": "admins" })).await?;
    new.error("invitations/create", json!({})).await?;
    assert_eq!(new.error("invitation/check", link_in(&own)).await?, "400 invalid_invitation");

    let made = admin.ok("admin/invitation.create", json!({ "domain": ["Example.org"], "days": 30 })).await?;
    let url = text(&made["url"]);
    let request = |email: &str| json!({ "code": link_in(&url)["code"], "email": email });
    assert_eq!(new.error("invitation/accept", joining(&url, "eve")).await?, "400 domain_not_allowed");
    for other in ["eve@notexample.org", "eve@sub.example.org", "eve@example.org.example"] {
        assert_eq!(new.error("invitation/request", request(other)).await?, "400 domain_not_allowed");
    }
    for name in ["ann", "bob", "cat", "cat", "cat"] {
        let reply = new.ok("invitation/request", request(&format!("{name}@example.org"))).await?;
        assert_eq!(reply, json!({ "ok": true }));
    }
    assert_eq!(new.error("invitation/request", request("cat@example.org")).await?, "400 already_invited");
    let bob = received(&mail, "bob", "invitation", 1).await?;
    new.ok("invitation/accept", joining(&bob, "bob")).await?;
    assert_eq!(new.error("invitation/accept", joining(&bob, "eve")).await?, "400 invalid_invitation");
    let listed = admin.ok("admin/invitation.list", json!({})).await?["invitations"].take();
    assert_eq!((listed.as_array().map(Vec::len), &listed[0]["domains"]), (Some(2), &json!(["example.org"])));
    node.operate(&format!("invitation revoke {}", text(&made["id"]))).await?;
    let cat = received(&mail, "cat", "invitation", 1).await?;
    assert_eq!(new.error("invitation/accept", joining(&cat, "cat")).await?, "400 invalid_invitation");
    Ok(())
}

#[tokio::test]
async fn a_server_without_mail_says_so_and_offers_reusable_links() -> Result<()> {
    let node = Node::start().await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    let mut new = Browser::at(&node.base_url);
    assert_eq!(new.ok("info", json!({})).await?["has_mail"], false);
    for route in ["password/reset", "email/change", "invitations/create"] {
        assert_eq!(admin.error(route, json!({ "email": "a@example.org" })).await?, "400 mail_disabled");
    }
    for bad in [json!({ "domain": ["example.org"] }), json!({ "days": 0 }), json!({ "days": u64::MAX })] {
        assert_eq!(admin.error("admin/invitation.create", bad).await?, "400 invalid_arguments");
    }
    let url = node.operate("invitation create --reusable --guest").await?;
    for name in ["ann", "bob"] {
        assert_eq!(new.ok("invitation/accept", joining(&url, name)).await?["user"]["is_restricted"], true);
    }
    assert_eq!(new.ok("boot", json!({})).await?["conversations"], json!([]));
    assert_eq!(new.error("invitation/accept", joining(&url, "ann")).await?, "400 name_taken");
    Ok(())
}

/// Accepts an invitation, and returns the names of the new user's channels.
async fn first_channels(browser: &mut Browser, url: &str, name: &str) -> Result<Vec<String>> {
    browser.ok("invitation/accept", joining(url, name)).await?;
    let boot = browser.ok("boot", json!({})).await?;
    let mut names: Vec<_> = elements(&boot["conversations"]).map(|c| text(&c["name"])).collect();
    names.sort();
    Ok(names)
}

#[tokio::test]
async fn people_arrive_in_the_named_and_default_channels_that_are_still_open_to_them() -> Result<()> {
    let node = Node::start().await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    let mut new = Browser::at(&node.base_url);
    for name in ["news", "tea", "plans --private"] {
        node.operate(&format!("channel create {name}")).await?;
    }
    assert!(node.operate("settings set default_channels plans").await.is_err());
    node.operate("settings set default_channels news").await?;
    let hidden = json!({ "channels": ["plans"] });
    assert_eq!(admin.error("invitations/create", hidden.clone()).await?, "400 invalid_channels");
    let guests = node.operate("invitation create --reusable --guest --channel tea --channel plans").await?;
    let listed = admin.ok("admin/invitation.list", json!({})).await?;
    assert_eq!(listed["invitations"][0]["channels"].as_array().map(Vec::len), Some(1));
    assert_eq!(first_channels(&mut new, &guests, "ann").await?, ["plans", "tea"]);

    node.operate("channel join --channel plans --user admin").await?;
    let first = text(&admin.ok("invitations/create", hidden.clone()).await?["url"]);
    let second = text(&admin.ok("invitations/create", hidden).await?["url"]);
    assert_eq!(first_channels(&mut new, &first, "bob").await?, ["general", "news", "plans"]);
    for change in
        ["kick --user admin --channel plans", "make-private --channel news", "make-private --channel tea"]
    {
        node.operate(&format!("channel {change}")).await?;
    }
    assert_eq!(first_channels(&mut new, &second, "cat").await?, ["general"]);
    assert_eq!(first_channels(&mut new, &guests, "dan").await?, ["plans"]);
    Ok(())
}
