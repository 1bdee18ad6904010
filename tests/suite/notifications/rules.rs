//! Who is notified of which message, and what withdraws or postpones a notification.

use super::servers::MailServer;
use super::{Office, QUEUED, mention, options, series};
use crate::native::fixture::WORKSPACE;
use anyhow::Result;
use serde_json::json;

#[tokio::test]
async fn mentions_direct_messages_and_keywords_follow_the_preferences() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (bob, cat) = (office.person("bob").await?, office.person("cat").await?);
    let (dan, eve) = (office.person("dan").await?, office.person("eve").await?);
    let tea = office.channel("tea", &[&bob, &cat, &dan, &eve]).await?;
    let in_tea = |set| json!({ "channels": { tea.as_str(): set } }).to_string();
    let no_broadcasts = in_tea(json!({ "suppress_at_channel": true }));
    let keywords =
        json!({ "highlight_words": "Green Tea, c++, 北京", "all_notifications_prefs": no_broadcasts });
    office.set_prefs(&cat, keywords).await?;
    office
        .set_prefs(&dan, json!({ "all_notifications_prefs": in_tea(json!({ "desktop": "everything" })) }))
        .await?;
    office.set_prefs(&eve, json!({ "muted_channels": tea })).await?;
    let crew = json!({ "name": "Crew", "handle": "crew" });
    let crew = office.call(&office.ann, "usergroups.create", crew).await?["usergroup"]["id"].take();
    office
        .call(&office.ann, "usergroups.users.update", json!({ "usergroup": crew, "users": bob.id }))
        .await?;
    let secret = office.channel("secret", &[&bob]).await?;

    office.say(&secret, &mention(&cat, "green tea for a stranger")).await?;
    office.say(&secret, &mention(&bob, "secret")).await?;
    let group = format!("<!subteam^{}|@crew> group", crew.as_str().unwrap_or_default());
    for text in
        ["green teapot", "<!here> now", &mention(&eve, "muted"), "<!channel> all", &group, "GREEN tea!"]
    {
        office.say(&tea, text).await?;
    }
    for text in ["in C++", "去北京了", &mention(&bob, "a & b")] {
        office.say(&tea, text).await?;
    }
    office.say(&eve.id, "direct").await?;

    let for_bob = ["@bob secret", "@channel all", "@crew group", "@bob a & b"];
    let for_cat = ["GREEN tea!", "in C++", "去北京了"];
    let for_dan = [&for_bob[1..], &for_cat[..], &["green teapot", "@here now", "@eve muted"][..]].concat();
    for (name, expected) in
        [("bob", &for_bob[..]), ("cat", &for_cat[..]), ("dan", &for_dan[..]), ("eve", &["direct"][..])]
    {
        mail.expect(name, expected).await?;
    }
    office.until(QUEUED, 17).await?;
    assert_eq!(office.metric(QUEUED).await?, 17, "nothing else was queued");
    Ok(())
}

#[tokio::test]
async fn replies_notify_the_followers_of_their_thread() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (bob, cat) = (office.person("bob").await?, office.person("cat").await?);
    let tea = office.channel("tea", &[&bob, &cat]).await?;
    let thread = office.reply(&bob, &tea, &json!(null), "parent").await?;
    let about = json!({ "channel": tea, "thread_ts": thread });
    office.reply(&office.ann, &tea, &thread, "one").await?;
    mail.expect("bob", &["one"]).await?;

    office.call(&cat, "subscriptions.thread.add", about.clone()).await?;
    office.call(&bob, "subscriptions.thread.remove", about.clone()).await?;
    office.reply(&office.ann, &tea, &thread, "two").await?;
    mail.expect("cat", &["two"]).await?;

    office.snooze(&cat).await?;
    let ts = office.reply(&bob, &tea, &thread, "back").await?;
    office.reply(&office.ann, &tea, &thread, "three").await?;
    mail.expect("bob", &["one", "three"]).await?;
    office
        .call(&cat, "subscriptions.thread.mark", json!({ "channel": tea, "thread_ts": thread, "ts": ts }))
        .await?;
    // Reading the channel does not read its threads.
    let ts = office.say(&tea, "later").await?;
    office.call(&cat, "conversations.mark", json!({ "channel": tea, "ts": ts })).await?;
    office.resume(&cat).await?;
    mail.expect("cat", &["two", "three"]).await
}

#[tokio::test]
async fn nothing_is_sent_once_it_is_read_deleted_or_out_of_reach() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let (ann, bob, cat) = (&office.ann, office.person("bob").await?, office.person("cat").await?);
    let (tea, secret) =
        (office.channel("tea", &[&bob, &cat]).await?, office.channel("secret", &[&bob]).await?);
    office.snooze(&bob).await?;
    office.snooze(&cat).await?;
    let mut stamps = Vec::new();
    for text in ["read", "deleted", "retracted", "tpyo"] {
        stamps.push(office.say(&tea, &mention(&bob, text)).await?);
    }
    office.say(&secret, &mention(&bob, "removed")).await?;
    office.say(&tea, &mention(&cat, "deactivated")).await?;
    office.until(QUEUED, 6).await?;

    office.call(&bob, "conversations.mark", json!({ "channel": tea, "ts": stamps[0] })).await?;
    office.call(ann, "chat.delete", json!({ "channel": tea, "ts": stamps[1] })).await?;
    office.call(ann, "chat.update", json!({ "channel": tea, "ts": stamps[2], "text": "never mind" })).await?;
    office
        .call(ann, "chat.update", json!({ "channel": tea, "ts": stamps[3], "text": mention(&bob, "typo") }))
        .await?;
    office.call(ann, "conversations.kick", json!({ "channel": secret, "user": bob.id })).await?;
    office.resume(&bob).await?;
    mail.expect("bob", &["@bob typo"]).await?;
    for cause in ["read", "deleted", "unwanted", "no_access"] {
        office.until(&series("dropped", "mail", cause), 1).await?;
    }

    // A connection holds Cat's email after the snooze, and her deactivation then ends the connection.
    let _connection = Box::pin(office.server.client(&cat)).await?;
    office.resume(&cat).await?;
    office.until(&series("postponed", "mail", "active"), 1).await?;
    Box::pin(office.server.node.admin(&["user", "deactivate", "--workspace", WORKSPACE, "cat"])).await?;
    office.until(&series("dropped", "mail", "no_access"), 2).await?;
    assert!(mail.mails("cat").is_empty());
    Ok(())
}

#[tokio::test]
async fn a_schedule_or_a_connection_postpones_the_mail() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[])).await?;
    let bob = office.person("bob").await?;
    let invalid = json!({ "dnd_enabled": true, "dnd_start_hour": "25:00", "all_notifications_prefs": "{" });
    let reply = office.set_prefs(&bob, invalid).await?;
    assert_eq!(reply["warning"], "invalid_prefs");
    assert_eq!(reply["response_metadata"]["messages"].as_array().map(Vec::len), Some(2), "{reply}");
    assert_eq!(office.call(&bob, "dnd.info", json!({})).await?["dnd_enabled"], false);

    // The offset puts Bob's local time at noon.
    let ts = office.say(&office.ann.id, "the time").await?;
    let now_s = proto::ts::parse(ts.as_str().unwrap_or_default()).unwrap_or_default() as i64 / 1_000_000;
    let offset = 12 * 3600 - now_s % 86_400;
    office
        .set_prefs(
            &bob,
            json!({ "dnd_start_hour": "11:00", "dnd_end_hour": "13:00", "dnd_tz_offset": offset }),
        )
        .await?;
    let status = office.call(&office.ann, "dnd.info", json!({ "user": bob.id })).await?;
    assert_eq!(
        (&status["next_dnd_start_ts"], &status["next_dnd_end_ts"]),
        (&json!(now_s - 3600), &json!(now_s + 3600))
    );
    office.say(&bob.id, "lunch?").await?;
    office.until(&series("postponed", "mail", "dnd"), 1).await?;

    let _connection = Box::pin(office.server.client(&bob)).await?;
    office.resume(&bob).await?;
    assert_eq!(office.call(&bob, "dnd.info", json!({})).await?["next_dnd_start_ts"], now_s + 23 * 3600);
    office.until(&series("postponed", "mail", "active"), 1).await?;
    assert!(mail.mails("bob").is_empty());
    office.call(&bob, "users.setPresence", json!({ "presence": "away" })).await?;
    mail.expect("bob", &["lunch?"]).await
}
