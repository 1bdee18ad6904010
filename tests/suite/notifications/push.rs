//! Web Push, with a service that verifies the signature and decrypts the payload.

use super::servers::PushService;
use super::{QUEUED, SENT, Team, mention, options, series};
use crate::prelude::*;

const PRIVATE: (&str, &str) = ("WAGGLE_OUTBOUND__PRIVATE", "true");
const REMOVED: &str = "waggle_push_subscriptions_removed_total";

fn with(device: &Value, name: &str, value: &str) -> Value {
    let mut changed = device.clone();
    changed[name] = value.into();
    changed
}

#[tokio::test]
async fn a_subscription_is_pushed_to_until_it_expires_or_its_session_ends() -> Result<()> {
    let service = PushService::start().await?;
    let (team, bob) = Team::with_bob(options(None, &[PRIVATE])).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    team.say(&tea, &mention(&bob, "before the subscription")).await?;
    let mut laptop = team.browser("bob").await?;
    let mut phone = team.browser("bob").await?;
    let key = laptop.ok("notifications/info", json!({})).await?["push_key"].take();
    let on_laptop = service.subscribe(&key).await?;
    let on_phone = service.subscribe(&key).await?;
    laptop.ok("notifications/subscribe", on_laptop.clone()).await?;
    phone.ok("notifications/subscribe", on_phone.clone()).await?;

    // The key and the subscriptions survive a restart.
    let team = Box::pin(team.restart(options(None, &[PRIVATE]))).await?;
    let ts = team.say(&tea, &mention(&bob, &"🐝".repeat(3000))).await?;
    team.until(SENT, 2).await?;
    let us = ts.as_str().unwrap_or_default().replace('.', "");
    let expected = json!({
        "title": "ann in #tea",
        "body": format!("@bob {}…", "🐝".repeat(295)),
        "path": format!("/archives/{tea}/p{us}"),
        "tag": format!("{tea}/{us}"),
        "more": 0,
        "team": team.call(&bob, "auth.test", json!({})).await?["team_id"],
        "channel": tea, "ts": ts, "thread_ts": null, "call": false,
    });
    for device in [&on_laptop, &on_phone] {
        assert_eq!(service.received(device).await?, std::slice::from_ref(&expected));
    }

    service.expire(&on_laptop).await?;
    phone.moved_to(&team.node.base_url).ok("signout", json!({})).await?;
    team.say(&bob.id, "too late").await?;
    for cause in ["expired", "signed_out"] {
        team.until(&format!("{REMOVED}{{cause=\"{cause}\"}}"), 1).await?;
    }
    team.until(&series("dropped", "push", "no_destination"), 2).await?;
    let info = laptop.moved_to(&team.node.base_url).ok("notifications/info", json!({})).await?;
    assert_fields(&info, json!({ "devices": 0, "push_key": key }));
    assert_eq!((service.received(&on_phone).await?.len(), team.metric(QUEUED).await?), (1, 4));
    Ok(())
}

#[tokio::test]
async fn endpoints_pass_the_address_guard_and_a_refusal_is_retried() -> Result<()> {
    let service = PushService::start().await?;
    let busy = MockServer::start(|_| MockServer::status(503)).await?;
    let (team, bob) = Team::with_bob(options(None, &[])).await?;
    let mut browser = team.browser("bob").await?;
    let key = browser.ok("notifications/info", json!({})).await?["push_key"].take();
    let device = with(&service.subscribe(&key).await?, "endpoint", &busy.url.replace("http:", "https:"));
    let long = format!("{}{}", busy.url.replace("http:", "https:"), "a".repeat(3000));
    for (name, value) in [("endpoint", &*busy.url), ("endpoint", &*long), ("p256dh", "AAAA"), ("auth", "!")] {
        let refusal = browser.error("notifications/subscribe", with(&device, name, value)).await?;
        assert_eq!(refusal, "400 invalid_subscription", "{name}");
    }
    browser.ok("notifications/subscribe", device.clone()).await?;
    team.say(&bob.id, "hello").await?;
    team.until(&series("failed", "push", "unreachable"), 1).await?;
    team.node.until_logged("(outbound.private)").await?;
    browser.ok("notifications/unsubscribe", device.clone()).await?;

    let team = Box::pin(team.restart(options(None, &[PRIVATE]))).await?;
    let mut browser = browser.moved_to(&team.node.base_url);
    browser.ok("notifications/subscribe", with(&device, "endpoint", &busy.url)).await?;
    team.say(&bob.id, "again").await?;
    team.until(&series("failed", "push", "refused"), 2).await?;
    assert!(busy.take().len() >= 2);
    assert_eq!(browser.ok("notifications/info", json!({})).await?["devices"], 1);
    Ok(())
}

#[tokio::test]
async fn a_direct_call_rings_without_the_delay() -> Result<()> {
    let service = PushService::start().await?;
    let team =
        Team::open(options(None, &[PRIVATE, ("WAGGLE_NOTIFICATIONS__PUSH_DELAY_MS", "600000")])).await?;
    team.node.operate("settings set call_url https://meet.example/{room}").await?;
    let bob = team.person("bob").await?;
    let mut phone = team.browser("bob").await?;
    let key = phone.ok("notifications/info", json!({})).await?["push_key"].take();
    let device = service.subscribe(&key).await?;
    phone.ok("notifications/subscribe", device.clone()).await?;
    team.call(&team.ann, "calls.start", json!({ "channel": bob.id })).await?;
    team.until(SENT, 1).await?;
    assert_eq!(service.received(&device).await?[0]["call"], true);

    let mut caller = team.browser("ann").await?;
    assert_eq!(caller.ok("token", json!({})).await?["has_calls"], true);
    assert_eq!(caller.ok("drafts/list", json!({})).await?["drafts"], json!([]), "a call is no draft");
    Ok(())
}

#[tokio::test]
async fn retry_after_holds_back_retries_and_new_messages() -> Result<()> {
    let busy = MockServer::start(|request| {
        let wait = if request.path == "/date" { "Fri, 01 Jan 2100 00:00:00 GMT" } else { "3600" };
        hyper::Response::builder().status(429).header("retry-after", wait).body(String::new()).ok()
    });
    let service = PushService::start().await?;
    let busy = busy.await?;
    let (team, bob) = Team::with_bob(options(None, &[PRIVATE])).await?;
    let mut browser = team.browser("bob").await?;
    let device = service.subscribe(&browser.ok("notifications/info", json!({})).await?["push_key"]).await?;
    for path in ["date", "seconds"] {
        browser
            .ok("notifications/subscribe", with(&device, "endpoint", &format!("{}{path}", busy.url)))
            .await?;
    }
    for postponed in [2, 4] {
        team.say(&bob.id, "hello").await?;
        team.until(&series("postponed", "push", "throttled"), postponed).await?;
    }
    assert_eq!(busy.take().len(), 2);
    Ok(())
}

#[tokio::test]
async fn push_and_mail_name_only_the_channels_that_the_recipient_sees() -> Result<()> {
    let service = PushService::start().await?;
    let (team, mail, bob) = Team::with_mail(&[PRIVATE]).await?;
    let gus = team.node.person("gus --guest --email gus@example.org").await?;
    let tea = team.channel("tea", &[&bob, &gus]).await?;
    let news = team.node.create_channel(&team.ann.token, "news", false).await?;
    let secret = team.node.create_channel(&team.ann.token, "secret", true).await?;
    let mut phone = team.browser("bob").await?;
    let key = phone.ok("notifications/info", json!({})).await?["push_key"].take();
    let device = service.subscribe(&key).await?;
    phone.ok("notifications/subscribe", device.clone()).await?;
    team.say(&tea, &format!("<!channel> <#{tea}|old> <#{news}> <#{secret}|secret> <#C0000000000>")).await?;
    team.until(SENT, 3).await?;
    let expected = "@channel #tea #news #private-channel #private-channel";
    assert_eq!(service.received(&device).await?[0]["body"], expected);
    mail.expect("bob", &[expected]).await?;
    mail.expect("gus", &[expected.replace("news", "private-channel").as_str()]).await
}
