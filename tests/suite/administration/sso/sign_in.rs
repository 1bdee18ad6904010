//! Signing in through a provider: what is checked, and which account an identity gets.

use super::provider::{Provider, SECRET};
use super::{Directory, audited, with_private_outbound};
use crate::accounts::sessions::expect_revoked;
use crate::fixtures::browser::{PASSWORD, code, link, member};
use crate::notifications::servers::MailServer;
use crate::prelude::*;

pub(super) async fn set_up(options: ServeOptions) -> Result<(Node, Provider, Browser)> {
    let node = Node::serve(options).await?;
    let provider = Provider::start().await?;
    let mut owner = Browser::signed_in(&node, "admin").await?;
    let shown = owner.ok("admin/sso.set", provider.settings()).await?;
    assert!(shown["provider"]["has_secret"] == true && !shown.to_string().contains(SECRET), "{shown}");
    Ok((node, provider, owner))
}

pub(super) fn verified(subject: &str, address: &str) -> Value {
    json!({ "sub": subject, "email": address, "email_verified": true })
}

#[tokio::test]
async fn a_sign_in_finishes_once_on_any_node_and_deprovisioning_closes_its_sockets() -> Result<()> {
    let (node, provider, mut owner) = set_up(with_private_outbound().up(2)).await?;
    let gateways = [0, 1].map(|at| text(&node.ready["nodes"][at]["base_url"]));
    let directory = Directory::new(&mut owner).await?;
    let ann = directory.add("ann").await?;
    let claims = json!({ "sub": "x-ann" });
    let [mut here, mut there] = [0, 1].map(|at| Browser::at(&gateways[at]));
    let finish = provider.answer(&here.ok("sso/start", json!({})).await?, &claims)?;
    assert_eq!(there.ok("sso/finish", finish.clone()).await?["user"]["id"], ann);
    assert_eq!(here.error("sso/finish", finish).await?, "400 invalid_sso_state");
    let finish = provider.answer(&here.ok("sso/start", json!({})).await?, &claims)?;
    let race = (0..6).map(async |at| Browser::at(&gateways[at % 2]).post("sso/finish", finish.clone()).await);
    assert_eq!(try_join_all(race).await?.iter().filter(|reply| reply.status == 200).count(), 1);

    let group = format!("Groups/{}", directory.create("Groups", json!({ "displayName": "All" })).await?);
    let joins = (0..6).map(async |at| {
        let directory = Directory { url: format!("{}scim/v2", gateways[at % 2]), ..directory.clone() };
        let user = directory.add(&format!("user{at}")).await?;
        directory
            .patch(200, &group, json!([{ "op": "Add", "path": "members", "value": [{ "value": user }] }]))
            .await
    });
    try_join_all(joins).await?;
    assert_eq!(elements(&directory.get(&group).await?["members"]).len(), 6, "no change is lost");

    let sockets = [there.socket().await?, there.moved_to(&gateways[0]).socket().await?];
    directory.set(&ann, json!({ "active": false })).await?;
    for socket in &sockets {
        expect_revoked(socket).await?;
    }
    node.operate("sso set --create-accounts true").await?;
    assert_eq!(provider.sign_in(&node.base_url, claims.clone()).await?, "account_inactive");
    directory.set(&ann, json!({ "active": true })).await?;
    assert_eq!(there.error("token", json!({})).await?, "401 not_signed_in");
    assert_eq!(provider.sign_in(&node.base_url, claims).await?, "ann");
    for verb in ["scim.user.deactivate", "scim.user.reactivate", "sso.linked"] {
        assert_eq!(audited(&mut owner, verb).await?, 1, "{verb}");
    }
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn only_a_valid_token_for_this_browser_creates_an_account() -> Result<()> {
    let (node, mut provider, mut owner) = set_up(with_private_outbound()).await?;
    let url = &node.base_url;
    let ann = verified("1", "ann@example.org");
    assert_eq!(provider.sign_in(url, ann.clone()).await?, "sso_not_linked");
    node.operate("sso set --create-accounts true --domain Example.org").await?;
    for (claim, value, expected) in [
        ("iss", json!(format!("{}/other", provider.issuer)), "sso_failed"),
        ("aud", json!("other"), "sso_failed"),
        ("aud", json!(["waggle", "other"]), "sso_failed"),
        ("azp", json!("other"), "sso_failed"),
        ("exp", Value::Null, "sso_failed"),
        ("nonce", Value::Null, "sso_failed"),
        ("exp", json!(2), "sso_failed"),
        ("nonce", json!("other"), "sso_failed"),
        ("sub", json!(""), "sso_failed"),
        ("email_verified", json!(false), "sso_not_linked"),
        ("email_verified", Value::Null, "sso_not_linked"),
        ("email", json!("ann@notexample.org"), "sso_not_linked"),
    ] {
        let mut claims = ann.clone();
        claims[claim] = value;
        assert_eq!(provider.sign_in(url, claims).await?, expected, "{claim}");
    }
    provider.key = "another key";
    assert_eq!(provider.sign_in(url, ann.clone()).await?, "sso_failed");
    provider.key = SECRET;

    let mut browser = Browser::at(url);
    let own = provider.answer(&browser.ok("sso/start", json!({})).await?, &ann)?;
    let other = provider.answer(&browser.ok("sso/start", json!({})).await?, &ann)?;
    for (name, value, expected) in [
        ("flow", &other["flow"], "400 invalid_sso_state"),
        ("flow", &json!(""), "400 invalid_sso_state"),
        ("workspace", &json!("T0000000001"), "400 invalid_sso_state"),
        ("iss", &json!("other"), "400 invalid_sso_state"),
        ("code", &other["code"], "400 sso_failed"),
    ] {
        let mut finish = own.clone();
        finish[name] = value.clone();
        assert_eq!(browser.error("sso/finish", finish).await?, expected, "{name}");
    }
    assert_eq!(audited(&mut owner, "sso.account.created").await?, 0);
    assert_eq!(browser.ok("sso/finish", own).await?["user"]["is_admin"], false);
    assert_eq!(provider.sign_in(url, verified("1", "new@example.com")).await?, "ann", "the subject decides");
    assert_eq!(provider.sign_in(url, verified("2", "admin@example.org")).await?, "admin2");
    assert_eq!(provider.sign_in(url, json!({ "sub": "thin" })).await?, "thin", "from the UserInfo endpoint");

    let second = Provider::start().await?;
    for path in ["/script", "/mismatch", "?query"] {
        let settings = json!({ "issuer": format!("{}{path}", second.issuer) });
        assert_eq!(owner.error("admin/sso.set", settings).await?, "400 invalid_arguments", "{path}");
    }
    let moved = owner.ok("admin/sso.set", json!({ "issuer": second.issuer })).await?;
    assert_eq!(moved["provider"]["has_secret"], false);
    owner.ok("admin/sso.set", second.settings()).await?;
    assert_eq!(second.sign_in(url, ann).await?, "sso_not_linked", "the same subject at another issuer");
    Ok(())
}

#[tokio::test]
async fn only_its_own_person_links_an_account_that_has_been_used() -> Result<()> {
    let mail = MailServer::start().await?;
    let (node, provider, mut owner) = set_up(mail.used_by(with_private_outbound())).await?;
    let url = &node.base_url;
    let directory = Directory::new(&mut owner).await?;
    let ann = directory.add("ann").await?;
    directory.add("bob").await?;
    directory.add("cy").await?;
    let outcome = provider.sign_in(url, json!({ "sub": "b", "email": "bob@example.org" })).await?;
    assert_eq!(outcome, "sso_not_linked");
    assert_eq!(provider.sign_in(url, verified("b", "BOB@example.org")).await?, "bob");
    assert_eq!(provider.sign_in(url, verified("b2", "bob@example.org")).await?, "sso_not_linked");
    assert_eq!(provider.sign_in(url, json!({ "sub": "c", "oid": "x-cy" })).await?, "cy");

    // The directory gives a used account another id and address, and a deactivation removes its credentials.
    Browser::signed_in(&node, "ann").await?;
    directory.set(&ann, json!({ "active": false })).await?;
    directory
        .set(&ann, json!({ "active": true, "externalId": "eve", "emails.value": "eve@example.org" }))
        .await?;
    assert_eq!(provider.sign_in(url, verified("eve", "eve@example.org")).await?, "sso_not_linked");
    eventually("the notice of the change, and the ticket", async || Ok(mail.mails("ann").len() == 2)).await?;
    assert_eq!(mail.mails("eve").len(), 0);
    let texts: String = mail.mails("ann").iter().map(|mail| text(&mail["text"])).collect();
    let ticket = texts.lines().find_map(|line| line.split_once('#')).context("a ticket")?.1;
    let mut browser = Browser::at(url);
    let refusal = browser.error("sso/start", json!({ "ticket": format!("{ann}-0") })).await?;
    assert_eq!(refusal, "400 invalid_link");
    assert_eq!(provider.sign_in_with(&mut browser, ticket, json!({ "sub": "a" })).await?, "ann");
    assert_eq!(browser.error("sso/start", json!({ "ticket": ticket })).await?, "400 invalid_link");
    assert_eq!(provider.sign_in(url, json!({ "sub": "a" })).await?, "ann");
    assert_eq!(browser.error("sso/unlink", json!({})).await?, "400 no_password");

    let finish = provider.answer(&browser.ok("sso/link", json!({})).await?, &json!({ "sub": "b" }))?;
    assert_eq!(browser.error("sso/finish", finish).await?, "400 sso_identity_taken");
    let finish = provider.answer(&browser.ok("sso/link", json!({})).await?, &json!({ "sub": "z" }))?;
    browser.ok("signout", json!({})).await?;
    assert_eq!(browser.error("sso/finish", finish).await?, "400 invalid_link", "it ends with its session");
    owner.ok("admin/sso.unlink", json!({ "user": ann })).await?;
    assert_eq!(provider.sign_in(url, json!({ "sub": "a" })).await?, "sso_not_linked");
    assert_eq!(owner.error("admin/sso.link", json!({ "user": ann })).await?, "404 not_found");

    node.operate("two-factor set required").await?;
    let outcome = provider.sign_in(url, json!({ "sub": "b" })).await?;
    assert_eq!(outcome, "setup", "the second factor still applies");
    Ok(())
}

#[tokio::test]
async fn a_requirement_binds_everyone_but_the_owners() -> Result<()> {
    let (node, provider, mut owner) = set_up(with_private_outbound()).await?;
    let mut ann = member(&node, "ann").await?;
    let mut visitor = Browser::at(&node.base_url);
    owner.ok("admin/user.role", json!({ "user": "ann", "role": "admin" })).await?;
    let verbs = "sso.show sso.set sso.remove sso.people sso.duplicates sso.end_sessions sso.unlink";
    for verb in verbs.split(' ').chain(["scim.token.create", "scim.token.revoke"]) {
        assert_eq!(ann.error(&format!("admin/{verb}"), json!({})).await?, "403 not_owner", "{verb}");
    }
    ann.ok("password", json!({ "password": PASSWORD })).await?;
    let password = json!({ "name": "ann", "password": PASSWORD });
    ann.ok("signin", password.clone()).await?;
    assert_eq!(ann.error("sso/link", json!({})).await?, "400 wrong_password");
    let invitation = text(&owner.ok("invitations/create", json!({})).await?["url"]);
    let sign_in_link = link(&node, "ann").await?;

    assert_eq!(owner.error("admin/sso.set", json!({ "required": true })).await?, "400 invalid_arguments");
    assert_eq!(owner.error("admin/sso.end_sessions", json!({})).await?, "400 invalid_arguments");
    let finish = provider.answer(&owner.ok("sso/link", json!({})).await?, &json!({ "sub": "o" }))?;
    assert_eq!(owner.ok("sso/finish", finish).await?["linked"], true);
    owner.ok("admin/sso.set", json!({ "required": true })).await?;
    for (action, args) in [
        ("signin", password.clone()),
        ("link/confirm", json!({ "code": code(&sign_in_link) })),
        ("invitation/accept", json!({ "code": code(&invitation), "name": "bob", "password": PASSWORD })),
    ] {
        assert_eq!(visitor.error(action, args).await?, "403 sso_required", "{action}");
    }
    let ticket = node.operate("sso link ann").await?;
    let ticket = ticket.split_once('#').context("a ticket")?.1;
    assert_eq!(provider.sign_in_with(&mut visitor, ticket, json!({ "sub": "a" })).await?, "ann");
    assert_eq!(ann.error("sso/unlink", json!({})).await?, "403 sso_required");
    let socket = ann.socket().await?;
    assert_eq!(owner.ok("admin/sso.end_sessions", json!({})).await?["ended"], 1);
    expect_revoked(&socket).await?;
    for browser in [&mut visitor, &mut owner] {
        browser.token().await?;
    }

    drop(provider);
    Browser::signed_in(&node, "admin").await?.ok("admin/sso.set", json!({ "required": false })).await?;
    ann.ok("signin", password).await?;
    ann.ok("sso/unlink", json!({})).await?;
    assert_eq!(ann.ok("sso/status", json!({})).await?["linked"], false);
    owner.ok("admin/sso.remove", json!({})).await?;
    assert_eq!(visitor.error("sso/start", json!({})).await?, "400 sso_not_configured");
    Ok(())
}

#[tokio::test]
async fn the_address_guard_applies_to_providers() -> Result<()> {
    let node = Node::start().await?;
    let provider = Provider::start().await?;
    let refused = node.operate(&format!("sso set --client-id a --issuer {}", provider.issuer)).await;
    assert!(format!("{refused:?}").contains("outbound.private"), "{refused:?}");
    Ok(())
}
