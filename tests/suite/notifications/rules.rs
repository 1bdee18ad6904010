//! Who is notified of which message, and what withdraws or postpones a notification.

use super::{QUEUED, Team, mention, series};
use crate::prelude::*;

#[tokio::test]
async fn mentions_direct_messages_and_keywords_follow_the_preferences() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let cat = team.person("cat").await?;
    let dan = team.person("dan").await?;
    let eve = team.person("eve").await?;
    let tea = team.channel("tea", &[&bob, &cat, &dan, &eve]).await?;
    let in_tea = |set| json!({ "channels": { tea.as_str(): set } }).to_string();
    let no_broadcasts = in_tea(json!({ "suppress_at_channel": true }));
    let keywords =
        json!({ "highlight_words": "Green Tea, c++, 北京", "all_notifications_prefs": no_broadcasts });
    team.set_prefs(&cat, keywords).await?;
    team.set_prefs(&dan, json!({ "all_notifications_prefs": in_tea(json!({ "desktop": "everything" })) }))
        .await?;
    team.set_prefs(&eve, json!({ "muted_channels": tea })).await?;
    let crew = json!({ "name": "Crew", "handle": "crew" });
    let crew = team.call(&team.ann, "usergroups.create", crew).await?["usergroup"]["id"].take();
    team.call(&team.ann, "usergroups.users.update", json!({ "usergroup": crew, "users": bob.id })).await?;
    let secret = team.channel("secret", &[&bob]).await?;

    team.say(&secret, &mention(&cat, "green tea for a stranger")).await?;
    team.say(&secret, &mention(&bob, "secret")).await?;
    let group = format!("<!subteam^{}|@crew> group", crew.as_str().unwrap_or_default());
    for text in
        ["green teapot", "<!here> now", &mention(&eve, "muted"), "<!channel> all", &group, "GREEN tea!"]
    {
        team.say(&tea, text).await?;
    }
    for text in ["in C++", "去北京了", &mention(&bob, "a & b")] {
        team.say(&tea, text).await?;
    }
    team.say(&eve.id, "direct").await?;

    let for_bob = ["@bob secret", "@channel all", "@crew group", "@bob a & b"];
    let for_cat = ["GREEN tea!", "in C++", "去北京了"];
    let for_dan = [&for_bob[1..], &for_cat[..], &["green teapot", "@here now", "@eve muted"][..]].concat();
    for (name, expected) in
        [("bob", &for_bob[..]), ("cat", &for_cat[..]), ("dan", &for_dan[..]), ("eve", &["direct"][..])]
    {
        mail.expect(name, expected).await?;
    }
    team.until(QUEUED, 17).await?;
    assert_eq!(team.metric(QUEUED).await?, 17, "nothing else was queued");
    Ok(())
}

#[tokio::test]
async fn replies_notify_the_followers_of_their_thread() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let cat = team.person("cat").await?;
    let tea = team.channel("tea", &[&bob, &cat]).await?;
    let thread = team.reply(&bob, &tea, &json!(null), "parent").await?;
    let about = json!({ "channel": tea, "thread_ts": thread });
    team.reply(&team.ann, &tea, &thread, "one").await?;
    mail.expect("bob", &["one"]).await?;

    team.call(&cat, "subscriptions.thread.add", about.clone()).await?;
    team.call(&bob, "subscriptions.thread.remove", about.clone()).await?;
    team.reply(&team.ann, &tea, &thread, "two").await?;
    mail.expect("cat", &["two"]).await?;

    team.snooze(&cat).await?;
    let ts = team.reply(&bob, &tea, &thread, "back").await?;
    team.reply(&team.ann, &tea, &thread, "three").await?;
    mail.expect("bob", &["one", "three"]).await?;
    team.call(&cat, "subscriptions.thread.mark", json!({ "channel": tea, "thread_ts": thread, "ts": ts }))
        .await?;
    // Reading the channel does not read its threads.
    let ts = team.say(&tea, "later").await?;
    team.call(&cat, "conversations.mark", json!({ "channel": tea, "ts": ts })).await?;
    team.resume(&cat).await?;
    mail.expect("cat", &["two", "three"]).await
}

#[tokio::test]
async fn nothing_is_sent_once_it_is_read_deleted_or_out_of_reach() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let ann = &team.ann;
    let cat = team.person("cat").await?;
    let tea = team.channel("tea", &[&bob, &cat]).await?;
    let secret = team.channel("secret", &[&bob]).await?;
    team.snooze(&bob).await?;
    team.snooze(&cat).await?;
    let mut stamps = Vec::new();
    for text in ["read", "deleted", "retracted", "tpyo"] {
        stamps.push(team.say(&tea, &mention(&bob, text)).await?);
    }
    team.say(&secret, &mention(&bob, "removed")).await?;
    team.say(&tea, &mention(&cat, "deactivated")).await?;
    team.until(QUEUED, 6).await?;

    team.call(&bob, "conversations.mark", json!({ "channel": tea, "ts": stamps[0] })).await?;
    team.call(ann, "chat.delete", json!({ "channel": tea, "ts": stamps[1] })).await?;
    team.call(ann, "chat.update", json!({ "channel": tea, "ts": stamps[2], "text": "never mind" })).await?;
    team.call(ann, "chat.update", json!({ "channel": tea, "ts": stamps[3], "text": mention(&bob, "typo") }))
        .await?;
    team.call(ann, "conversations.kick", json!({ "channel": secret, "user": bob.id })).await?;
    team.resume(&bob).await?;
    mail.expect("bob", &["@bob typo"]).await?;
    for cause in ["read", "deleted", "unwanted", "no_access"] {
        team.until(&series("dropped", "mail", cause), 1).await?;
    }

    // A connection holds Cat's email after the snooze, and her deactivation then ends the connection.
    let _connection = team.node.client(&cat).await?;
    team.resume(&cat).await?;
    team.until(&series("postponed", "mail", "active"), 1).await?;
    team.node.operate("user deactivate cat").await?;
    team.until(&series("dropped", "mail", "no_access"), 2).await?;
    assert!(mail.mails("cat").is_empty());
    Ok(())
}

#[tokio::test]
async fn a_schedule_or_a_connection_postpones_the_mail() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let invalid = json!({ "dnd_enabled": true, "dnd_start_hour": "25:00", "all_notifications_prefs": "{" });
    let reply = team.set_prefs(&bob, invalid).await?;
    assert_eq!(reply["warning"], "invalid_prefs");
    assert_eq!(reply["response_metadata"]["messages"].as_array().map(Vec::len), Some(2), "{reply}");
    assert_eq!(team.call(&bob, "dnd.info", json!({})).await?["dnd_enabled"], false);

    // The offset puts Bob's local time at noon.
    let ts = team.say(&team.ann.id, "the time").await?;
    let now_s = proto::ts::parse(ts.as_str().unwrap_or_default()).unwrap_or_default() as i64 / 1_000_000;
    let offset = 12 * 3600 - now_s % 86_400;
    let lunch = json!({ "dnd_start_hour": "11:00", "dnd_end_hour": "13:00", "dnd_tz_offset": offset });
    team.set_prefs(&bob, lunch).await?;
    let status = team.call(&team.ann, "dnd.info", json!({ "user": bob.id })).await?;
    assert_fields(&status, json!({ "next_dnd_start_ts": now_s - 3600, "next_dnd_end_ts": now_s + 3600 }));
    team.say(&bob.id, "lunch?").await?;
    team.until(&series("postponed", "mail", "dnd"), 1).await?;

    let _connection = team.node.client(&bob).await?;
    team.resume(&bob).await?;
    assert_eq!(team.call(&bob, "dnd.info", json!({})).await?["next_dnd_start_ts"], now_s + 23 * 3600);
    team.until(&series("postponed", "mail", "active"), 1).await?;
    assert!(mail.mails("bob").is_empty());
    team.call(&bob, "users.setPresence", json!({ "presence": "away" })).await?;
    mail.expect("bob", &["lunch?"]).await
}
