//! Emails, push messages and pages in the person's language.

use super::servers::{MailServer, PushService};
use super::{SENT, Team, mention, options};
use crate::prelude::*;

const SPANISH: (&str, &str) = ("accept-language", "it, es-MX;q=0.9, en;q=0.8");

/// Waits for a user's email at this position. Returns its subject without the workspace's name, and its text.
async fn received(mail: &MailServer, name: &str, at: usize) -> Result<(String, String)> {
    eventually(&format!("an email to {name}"), async || Ok(mail.mails(name).len() > at)).await?;
    let found = &mail.mails(name)[at];
    let subject = found["headers"]["subject"].as_str().and_then(|subject| subject.split_once("] "));
    Ok((subject.context("a subject")?.1.to_owned(), found["text"].as_str().context("a text")?.to_owned()))
}

#[tokio::test]
async fn a_mail_and_its_unsubscribe_page_are_in_the_chosen_language() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    team.set_prefs(&bob, json!({ "locale": "ja-JP", "browser_locale": "de-DE" })).await?;
    team.say(&bob.id, "{url} {sender}").await?;
    let (subject, body) = received(&mail, "bob", 0).await?;
    assert_eq!(subject, "annからの新着メッセージ");
    assert!(body.contains("> {url} {sender}") && body.contains("配信停止: http"), "{body}");

    let link = body.split("/unsubscribe/").nth(1).context("a link")?.trim();
    let stranger = Browser::at(&team.node.base_url);
    let page = stranger.send("GET", &format!("unsubscribe/{link}"), &[SPANISH], "").await?.text();
    assert!(page.contains("lang=\"ja\"") && page.contains(">配信停止</button>"), "{page}");
    // A wrong signature does not show the user's language.
    let page = stranger.send("GET", &format!("unsubscribe/{link}0"), &[SPANISH], "").await?.text();
    assert!(page.contains("lang=\"es\"") && page.contains("Este enlace no es válido"), "{page}");
    Ok(())
}

#[tokio::test]
async fn a_push_is_in_the_language_of_the_browser_until_one_is_chosen() -> Result<()> {
    let service = PushService::start().await?;
    let (team, bob) = Team::with_bob(options(None, &[("WAGGLE_OUTBOUND__PRIVATE", "true")])).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    let mut phone = team.browser("bob").await?;
    let key = phone.ok("notifications/info", json!({})).await?["push_key"].take();
    let device = service.subscribe(&key).await?;
    phone.ok("notifications/subscribe", device.clone()).await?;
    let prefs = [json!({ "browser_locale": "fr-FR" }), json!({ "locale": "en-US" })];
    for (sent, prefs) in prefs.into_iter().enumerate() {
        team.set_prefs(&bob, prefs).await?;
        team.say(&tea, &mention(&bob, "hello")).await?;
        team.until(SENT, sent + 1).await?;
    }
    let pushes = service.received(&device).await?;
    assert_eq!(pushes[0]["title"], "ann dans #tea");
    assert_eq!(pushes[0]["translated"]["missed_call"], "Appel manqué");
    assert_eq!(pushes[1]["title"], "ann in #tea");
    assert_eq!(pushes[1].get("translated"), None);
    Ok(())
}

#[tokio::test]
async fn a_person_without_a_language_gets_that_of_the_request_or_the_inviter() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    team.person("cy").await?;
    team.set_prefs(&bob, json!({ "locale": "de-DE" })).await?;
    let mut stranger = Browser::at(&team.node.base_url);
    for name in ["bob", "cy", "nobody"] {
        let args = json!({ "workspace": WORKSPACE, "name": name, "password": "not the password" });
        let reply = stranger.post_to("web/password/reset", &[SPANISH], args.clone()).await?;
        assert_eq!(reply.json()?, json!({ "ok": true }));
        let reply = stranger.post_to("web/signin", &[SPANISH], args).await?;
        assert_eq!(reply.json()?["message"], "El nombre o la contraseña son incorrectos.");
    }
    assert_eq!(received(&mail, "bob", 0).await?.0, "Setze dein Passwort zurück");
    assert_eq!(received(&mail, "cy", 0).await?.0, "Restablece tu contraseña");

    team.browser("bob").await?.ok("invitations/create", json!({ "email": "dee@example.org" })).await?;
    let (subject, body) = received(&mail, "dee", 0).await?;
    assert_eq!(subject, "Deine Einladung");
    assert!(body.contains("innerhalb von 7 Tagen"), "{body}");
    Ok(())
}

#[tokio::test]
async fn the_api_and_the_oauth_page_know_the_choice() -> Result<()> {
    let (team, bob) = Team::with_bob(options(None, &[])).await?;
    team.call(&bob, "users.prefs.set", json!({ "name": "locale", "value": "zh-CN" })).await?;
    let info = team.call(&team.ann, "users.info", json!({ "user": bob.id, "include_locale": true })).await?;
    assert_eq!(info["user"]["locale"], "zh-CN");
    let list = team.call(&team.ann, "users.list", json!({ "include_locale": true })).await?;
    for member in list["members"].as_array().context("members")? {
        assert_eq!(member["locale"], if member["name"] == "bob" { "zh-CN" } else { "en-US" });
    }
    let opened = team.call(&team.ann, "conversations.open", json!({ "users": bob.id })).await?;
    let args = json!({ "channel": opened["channel"]["id"], "include_locale": true });
    assert_eq!(team.call(&team.ann, "conversations.info", args).await?["channel"]["locale"], "zh-CN");

    for (browser, tag) in [(team.browser("bob").await?, "zh-CN"), (Browser::at(&team.node.base_url), "es")] {
        let page = browser.send("GET", "oauth/v2/authorize?client_id=none", &[SPANISH], "").await?.text();
        assert!(page.contains(&format!("lang=\"{tag}\"")) && !page.contains("No access"), "{page}");
    }
    Ok(())
}
