//! The email itself: its headers, its unsubscribe link, and a mail server that refuses it.

use super::{QUEUED, SENT, Team, mention, options, series};
use crate::prelude::*;

#[tokio::test]
async fn a_refused_mail_is_sent_later_unless_the_refusal_is_permanent() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let refused = series("failed", "mail", "refused");
    mail.refuse(Some("451 try again later"))?;
    team.say(&bob.id, "hello").await?;
    team.until(&refused, 1).await?;
    mail.refuse(Some("530 5.7.0 authentication required"))?;
    team.node.until_logged("authentication required").await?;
    mail.refuse(None)?;
    team.resume(&bob).await?;
    mail.expect("bob", &["hello"]).await?;
    assert_eq!(mail.mails("bob")[0]["hello"], "example.org");

    team.until(SENT, 1).await?;
    let attempts = team.metric(&refused).await?;
    let dropped = series("dropped", "mail", "no_destination");
    mail.refuse(Some("550 5.1.1 no such mailbox"))?;
    team.say(&bob.id, "rejected").await?;
    team.until(&dropped, 1).await?;
    mail.refuse(None)?;
    team.say(&bob.id, "again").await?;
    mail.expect("bob", &["hello", "again"]).await?;
    // This server does not offer SMTPUTF8.
    let zoe = ["user", "create", "--workspace", WORKSPACE, "zoe", "--email", "zoë@example.org"];
    team.say(&team.node.admin(&zoe).await?, "undeliverable").await?;
    team.until(&dropped, 2).await?;
    assert_eq!(team.metric("waggle_notifications_rejected_total").await?, 2);
    assert_eq!(team.metric(&refused).await?, attempts);
    let refused_calls = "waggle_service_calls_refused_total{service=\"smtp\"}";
    assert_eq!(team.metric(refused_calls).await?, 0, "a server that replies opens no breaker");
    team.node.until_logged("no such mailbox").await
}

#[tokio::test]
async fn trouble_with_the_sending_account_keeps_the_mail() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let replies = [
        "550 5.7.30 no passwords",
        "554 5.2.0 quota",
        "554 5.2.2 full",
        "550 5.4.5 limit",
        "554 paused",
        "550 5.1.1 Sender address rejected",
    ];
    for (sent, reply) in replies.into_iter().enumerate() {
        mail.refuse(Some(reply))?;
        team.say(&bob.id, "hello").await?;
        team.node.until_logged(&reply[4..]).await?;
        mail.refuse(None)?;
        team.resume(&bob).await?;
        team.until(SENT, sent + 1).await?;
    }
    assert_eq!(team.metric("waggle_notifications_rejected_total").await?, 0);
    Ok(())
}

#[tokio::test]
async fn header_characters_in_a_name_stay_text() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let node = &team.node;
    let name = json!({ "profile": { "real_name": "Bob \"B\" <eve@example.org>, x: y;" } });
    team.call(&bob, "users.profile.set", name).await?;
    let token = node.person("robot --bot").await?.token;
    let username = "Zoë\r\nBcc: eve@example.org\r\n\r\n=?utf-8?q?=0A?=";
    let post = json!({ "channel": bob.id, "username": username, "text": "a\r\n.\r\nUnsubscribe: here" });
    node.ok("chat.postMessage", &token, post).await?;
    mail.expect("bob", &["a ", ". ", "Unsubscribe: here"]).await?;
    let headers = mail.mails("bob")[0]["headers"].take();
    let names: Vec<&str> = headers.as_object().context("headers")?.keys().map(String::as_str).collect();
    let own = "auto-submitted content-transfer-encoding content-type date from list-unsubscribe \
               list-unsubscribe-post message-id mime-version subject to";
    assert!(names.iter().all(|name| own.split(' ').any(|known| known == *name)), "{names:?}");
    assert_eq!(headers["to"], "bob@example.org");
    assert_eq!(headers["subject"], "[acme] New message from Zoë  Bcc: eve@example.org    = ?utf-8?q?=0A?=");

    let odd = node.operate("user create odd --email a@example.org>,<eve@example.org").await?;
    team.say(&odd, "undeliverable").await?;
    team.until(&series("dropped", "mail", "no_destination"), 1).await?;
    team.until(SENT, 1).await?;
    assert_eq!(team.metric(SENT).await?, 1);
    Ok(())
}

#[tokio::test]
async fn one_click_unsubscribes_and_a_visit_does_not() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let cat = team.person("cat").await?;
    let tea = team.channel("tea", &[&bob, &cat]).await?;
    let ts = team.say(&tea, &mention(&bob, "hello")).await?;
    mail.expect("bob", &["@bob hello"]).await?;
    let first = mail.mails("bob").remove(0);
    let headers = &first["headers"];
    let text = first["text"].as_str().context("a body")?;
    let link = team.call(&bob, "chat.getPermalink", json!({ "channel": tea, "message_ts": ts })).await?;
    assert!(text.contains(link["permalink"].as_str().context("a permalink")?), "{text}");
    assert_eq!(headers["subject"], "[acme] New message from ann in #tea");
    assert_eq!(headers["list-unsubscribe-post"], "List-Unsubscribe=One-Click");
    let url = headers["list-unsubscribe"].as_str().context("the header")?.trim_matches(['<', '>']);
    assert!(text.contains(&format!("Unsubscribe: {url}")), "{text}");

    let form = [("content-type", "application/x-www-form-urlencoded")];
    let click = || b"List-Unsubscribe=One-Click".to_vec();
    assert!(http::get(url).await?.text().contains("<button"));
    for wrong in [url.replace(&bob.id, &cat.id), url[..url.len() - 1].to_owned()] {
        assert_eq!(http::send("POST", &wrong, &form, click()).await?.status, 404);
    }
    assert!(team.call(&bob, "users.prefs.get", json!({})).await?["prefs"]["email_alerts"].is_null());
    assert_eq!(http::send("POST", url, &form, click()).await?.status, 200);
    assert_eq!(team.call(&bob, "users.prefs.get", json!({})).await?["prefs"]["email_alerts"], "none");
    team.say(&tea, "<!channel> again").await?;
    mail.expect("cat", &["@channel again"]).await?;
    assert_eq!((team.metric(QUEUED).await?, mail.mails("bob").len()), (2, 1));
    Ok(())
}

#[tokio::test]
async fn an_invalid_setting_stops_the_start_and_is_named() -> Result<()> {
    let url = "WAGGLE_NOTIFICATIONS__SMTP_URL";
    let local = "smtp://127.0.0.1";
    for (env, expected) in [
        (vec![(url, "http://127.0.0.1")], "notifications.smtp_url is not"),
        (vec![(url, local), ("WAGGLE_NOTIFICATIONS__FROM", "nobody")], "notifications.from"),
        (vec![(url, local), ("WAGGLE_NOTIFICATIONS__SMTP_USERNAME", "ann")], "needs smtps://"),
    ] {
        assert_refused(Node::serve(options(None, &env)).await, &[expected]);
    }
    Ok(())
}
