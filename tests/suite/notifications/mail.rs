//! The email itself: its headers, its unsubscribe link, and a mail server that refuses it.

use super::servers::MailServer;
use super::{Office, QUEUED, SENT, mention, options, series};
use crate::native::fixture::WORKSPACE;
use anyhow::{Context, Result};
use serde_json::json;
use tests::harness::{Node, http};

#[tokio::test]
async fn a_refused_mail_is_sent_later_unless_the_refusal_is_permanent() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (bob, refused) = (office.person("bob").await?, series("failed", "mail", "refused"));
    mail.refuse(Some("451 try again later"))?;
    office.say(&bob.id, "hello").await?;
    office.until(&refused, 1).await?;
    mail.refuse(Some("530 5.7.0 authentication required"))?;
    let log = || Ok(office.server.node.data.log_tail(20_000).contains("authentication required"));
    tests::harness::until("the server's reply in the log", log).await?;
    mail.refuse(None)?;
    office.resume(&bob).await?;
    mail.expect("bob", &["hello"]).await?;
    assert_eq!(mail.mails("bob")[0]["hello"], "example.org");

    office.until(SENT, 1).await?;
    let (attempts, dropped) = (office.metric(&refused).await?, series("dropped", "mail", "no_destination"));
    mail.refuse(Some("550 5.1.1 no such mailbox"))?;
    office.say(&bob.id, "rejected").await?;
    office.until(&dropped, 1).await?;
    mail.refuse(None)?;
    office.say(&bob.id, "again").await?;
    mail.expect("bob", &["hello", "again"]).await?;
    // This server does not offer SMTPUTF8.
    let zoe = ["user", "create", "--workspace", WORKSPACE, "zoe", "--email", "zoë@example.org"];
    office.say(&office.server.node.admin(&zoe).await?, "undeliverable").await?;
    office.until(&dropped, 2).await?;
    assert_eq!(office.metric("waggle_notifications_rejected_total").await?, 2);
    assert_eq!(office.metric(&refused).await?, attempts);
    let refused_calls = "waggle_service_calls_refused_total{service=\"smtp\"}";
    assert_eq!(office.metric(refused_calls).await?, 0, "a server that replies opens no breaker");
    let log = || Ok(office.server.node.data.log_tail(20_000).contains("no such mailbox"));
    tests::harness::until("the rejection in the log", log).await
}

#[tokio::test]
async fn header_characters_in_a_name_stay_text() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (bob, node) = (office.person("bob").await?, &office.server.node);
    let name = json!({ "profile": { "real_name": "Bob \"B\" <eve@example.org>, x: y;" } });
    office.call(&bob, "users.profile.set", name).await?;
    let bot = node.admin(&["user", "create", "--workspace", WORKSPACE, "--bot", "robot"]).await?;
    let token = node.admin(&["token", "create", "--workspace", WORKSPACE, "--user", &bot]).await?;
    let username = "Zoë\r\nBcc: eve@example.org\r\n\r\n=?utf-8?q?=0A?=";
    let post = json!({ "channel": bob.id, "username": username, "text": "a\r\n.\r\nUnsubscribe: here" });
    Box::pin(node.ok("chat.postMessage", &token, post)).await?;
    mail.expect("bob", &["a ", ". ", "Unsubscribe: here"]).await?;
    let headers = mail.mails("bob")[0]["headers"].take();
    let names: Vec<&str> = headers.as_object().context("headers")?.keys().map(String::as_str).collect();
    let own = "auto-submitted content-transfer-encoding content-type date from list-unsubscribe \
               list-unsubscribe-post message-id mime-version subject to";
    assert!(names.iter().all(|name| own.split(' ').any(|known| known == *name)), "{names:?}");
    assert_eq!(headers["to"], "bob@example.org");
    assert_eq!(headers["subject"], "[acme] New message from Zoë  Bcc: eve@example.org    = ?utf-8?q?=0A?=");

    let odd =
        ["user", "create", "--workspace", WORKSPACE, "odd", "--email", "a@example.org>,<eve@example.org"];
    let odd = node.admin(&odd).await?;
    office.say(&odd, "undeliverable").await?;
    office.until(&series("dropped", "mail", "no_destination"), 1).await?;
    office.until(SENT, 1).await?;
    assert_eq!(office.metric(SENT).await?, 1);
    Ok(())
}

#[tokio::test]
async fn one_click_unsubscribes_and_a_visit_does_not() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (bob, cat) = (office.person("bob").await?, office.person("cat").await?);
    let tea = office.channel("tea", &[&bob, &cat]).await?;
    let ts = office.say(&tea, &mention(&bob, "hello")).await?;
    mail.expect("bob", &["@bob hello"]).await?;
    let first = mail.mails("bob").remove(0);
    let (headers, text) = (&first["headers"], first["text"].as_str().context("a body")?);
    let link = office.call(&bob, "chat.getPermalink", json!({ "channel": tea, "message_ts": ts })).await?;
    assert!(text.contains(link["permalink"].as_str().context("a permalink")?), "{text}");
    assert_eq!(headers["subject"], "[acme] New message from ann in #tea");
    assert_eq!(headers["list-unsubscribe-post"], "List-Unsubscribe=One-Click");
    let url = headers["list-unsubscribe"].as_str().context("the header")?.trim_matches(['<', '>']);
    assert!(text.contains(&format!("Unsubscribe: {url}")), "{text}");

    let form = [("content-type", "application/x-www-form-urlencoded")];
    let click = || b"List-Unsubscribe=One-Click".to_vec();
    assert!(Box::pin(http::send("GET", url, &[], Vec::new())).await?.text().contains("<button"));
    for wrong in [url.replace(&bob.id, &cat.id), url[..url.len() - 1].to_owned()] {
        assert_eq!(Box::pin(http::send("POST", &wrong, &form, click())).await?.status, 404);
    }
    assert!(office.call(&bob, "users.prefs.get", json!({})).await?["prefs"]["email_alerts"].is_null());
    assert_eq!(Box::pin(http::send("POST", url, &form, click())).await?.status, 200);
    assert_eq!(office.call(&bob, "users.prefs.get", json!({})).await?["prefs"]["email_alerts"], "none");
    office.say(&tea, "<!channel> again").await?;
    mail.expect("cat", &["@channel again"]).await?;
    assert_eq!((office.metric(QUEUED).await?, mail.mails("bob").len()), (2, 1));
    Ok(())
}

#[tokio::test]
async fn an_invalid_setting_stops_the_start_and_is_named() -> Result<()> {
    let (url, local) = ("WAGGLE_NOTIFICATIONS__SMTP_URL", "smtp://127.0.0.1");
    for (env, expected) in [
        (vec![(url, "http://127.0.0.1")], "notifications.smtp_url is not"),
        (vec![(url, local), ("WAGGLE_NOTIFICATIONS__FROM", "nobody")], "notifications.from"),
        (vec![(url, local), ("WAGGLE_NOTIFICATIONS__SMTP_USERNAME", "ann")], "needs smtps://"),
    ] {
        let error = Box::pin(Node::serve(options(None, &env))).await.expect_err(expected);
        assert!(error.to_string().contains(expected), "{error}");
    }
    Ok(())
}
