//! A user's time zone, and the reminders, schedules and emails that follow it.

use super::{Team, options};
use crate::prelude::*;
use actors_model::time_zone::Zone;

fn clock(zone: &str, seconds: &Value) -> String {
    Zone::named(zone).unwrap().local(seconds.as_u64().unwrap() * 1_000_000).strftime("%H:%M").to_string()
}

#[test]
fn offsets_and_labels_follow_the_season() {
    for (name, date, minutes, label) in [
        ("America/New_York", "2026-01-15", -300, "Eastern Standard Time"),
        ("US/Eastern", "2026-07-15", -240, "Eastern Daylight Time"),
        ("Europe/Berlin", "2026-07-15", 120, "Central European Summer Time"),
        ("Asia/Shanghai", "2026-07-15", 480, "Shanghai Time"),
        ("Asia/Calcutta", "2026-07-15", 330, "Calcutta Time"),
        ("Etc/GMT+3", "2026-07-15", -180, "UTC-03"),
    ] {
        let zone = Zone::named(name).unwrap();
        let us = Zone::UTC.instant(date.parse().unwrap());
        assert_eq!(
            (zone.name(), zone.offset_s(us) / 60, zone.label(us).as_str()),
            (Some(name), minutes, label)
        );
    }
}

#[tokio::test]
async fn reminders_schedules_and_emails_follow_the_zone() -> Result<()> {
    let east = "Asia/Kathmandu";
    let west = "America/Lima";
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    assert_eq!(team.set_prefs(&bob, json!({ "tz": "asia/kathmandu" })).await?["prefs"]["tz"], east);
    for invalid in [json!("Mars/Olympus"), json!("Etc/Unknown"), json!("+02:00"), json!(7)] {
        for part in ["prefs", "profile"] {
            let method = format!("users.{part}.set");
            let args = json!({ part: { "tz": invalid, "title": "x" } });
            let reply = http::api(&team.node.api_url, &method, &bob.token, &args).await?;
            assert_eq!(reply["error"], format!("invalid_{part}"));
        }
    }
    let user = team.call(&team.ann, "users.info", json!({ "user": bob.id })).await?["user"].take();
    assert_eq!(json!([user["tz"], user["tz_offset"], user["profile"]["title"]]), json!([east, 20_700, ""]));

    let ts = team.say(&bob.id, "hello").await?;
    mail.expect("bob", &["hello"]).await?;
    let sent = clock(east, &ts.as_str().context("a ts")?[..10].parse::<Value>()?);
    assert!(mail.mails("bob")[0]["text"].to_string().contains(&format!("{sent} +0545")));

    for args in [
        json!({ "text": "to call Ann tomorrow at 9am", "time": "in_text" }),
        json!({ "text": "stand up", "time": "every weekday", "channel": tea }),
        json!({ "text": "pay", "time": "every month" }),
    ] {
        team.call(&bob, "reminders.add", args).await?;
    }
    team.set_prefs(&bob, json!({ "dnd_enabled": true })).await?;
    team.call(&bob, "users.profile.set", json!({ "name": "tz", "value": west })).await?;
    let team = Box::pin(team.restart(options(None, &[]))).await?;
    let all = team.call(&bob, "reminders.list", json!({})).await?["reminders"].take();
    assert_eq!(all[0]["text"], "call Ann");
    for (at, zone) in [east, east, west].into_iter().enumerate() {
        assert_eq!(clock(zone, &all[at]["time"]), "09:00", "only a personal series moves: {all}");
    }
    let seen = team.call(&team.ann, "dnd.teamInfo", json!({ "users": bob.id })).await?;
    assert_eq!(clock(west, &seen["users"][&bob.id]["next_dnd_start_ts"]), "22:00");

    // A move to the east passes the pending occurrence, which is then sent once.
    let daily = json!({ "text": "tea", "time": 3600, "recurrence": { "frequency": "daily" } });
    let daily = team.call(&bob, "reminders.add", daily).await?["reminder"].take();
    team.set_prefs(&bob, json!({ "tz": east })).await?;
    let next = daily["time"].as_u64().context("a time")? + 86_400 - 20_700 - 18_000;
    let own =
        team.call(&bob, "conversations.open", json!({ "users": bob.id })).await?["channel"]["id"].take();
    eventually("one reminder, and its next time", async || {
        let info = team.call(&bob, "reminders.info", json!({ "reminder": daily["id"] })).await?;
        let history = team.call(&bob, "conversations.history", json!({ "channel": own })).await?;
        let messages = elements(&history["messages"]);
        Ok(info["reminder"]["time"] == next
            && messages.filter(|one| one["text"] == "Reminder: tea").count() == 1)
    })
    .await
}

#[tokio::test]
async fn reminders_and_offsets_from_before_time_zones_keep_their_times() -> Result<()> {
    let data = golden_data("schedules/data.zip")?;
    let recorded: Value = serde_json::from_slice(&fs::read(data.path().join("recorded.json"))?)?;
    let node = Node::serve(ServeOptions::default().on(data)).await?;
    // The data is older than any downtime that needs no confirmation, or will be.
    node.cluster_exits("confirm-clock", 0, "confirmed").await?;
    let token = recorded["token"].as_str().context("a token")?;
    let call = |method, args| Box::pin(node.ok(method, token, args));
    let due = async || anyhow::Ok(call("reminders.list", json!({})).await?["reminders"][0]["time"].take());
    eventually("the reminder to recur", async || Ok(due().await? != recorded["time"])).await?;
    for (prefs, start) in [
        (json!({}), "20:00"),
        (json!({ "tz": "Asia/Tokyo" }), "13:00"),
        (json!({ "tz": "Asia/Dubai", "dnd_tz_offset": 3600 }), "21:00"),
        (json!({ "tz": "" }), "22:00"),
    ] {
        call("users.prefs.set", json!({ "prefs": prefs })).await?;
        assert_eq!(clock("UTC", &call("dnd.info", json!({})).await?["next_dnd_start_ts"]), start);
        assert_eq!(clock("UTC", &due().await?), clock("UTC", &recorded["time"]));
    }
    Ok(())
}
