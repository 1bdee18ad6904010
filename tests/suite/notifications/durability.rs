//! Pending notifications survive the loss of a node and a dormant workspace, and old history causes none.

use super::servers::MailServer;
use super::{POSTPONED, QUEUED, SENT, Team, mention, options};
use crate::prelude::*;

const MAIL_DELAY: &str = "WAGGLE_NOTIFICATIONS__MAIL_DELAY_MS";

#[tokio::test]
async fn a_batch_survives_a_kill_and_is_sent_once() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[(MAIL_DELAY, "3600000")]).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    team.say(&bob.id, "one").await?;
    team.say(&tea, &mention(&bob, "two")).await?;
    team.say(&bob.id, "three").await?;
    team.until(QUEUED, 3).await?;

    let team = Box::pin(team.restart(options(Some(&mail), &[]))).await?;
    team.resume(&bob).await?;
    team.until(SENT, 1).await?;
    let subjects: Vec<Value> =
        mail.mails("bob").iter().map(|mail| mail["headers"]["subject"].clone()).collect();
    assert_eq!(subjects, ["[acme] 3 new messages, the latest from ann"]);

    // No cursor has been stored yet, so the next node reads the same messages again.
    let team = Box::pin(team.restart(options(Some(&mail), &[]))).await?;
    team.say(&bob.id, "four").await?;
    mail.expect("bob", &["one", "@bob two", "three", "four"]).await
}

#[tokio::test]
async fn a_dormant_workspace_sends_its_mail() -> Result<()> {
    let env = [(MAIL_DELAY, "3000"), ("WAGGLE_ACTORS__DORMANT_AFTER_MS", "200")];
    let (team, mail, bob) = Team::with_mail(&env).await?;
    team.say(&bob.id, "hello").await?;
    team.until("waggle_workspaces_dormant_total", 1).await?;
    mail.expect("bob", &["hello"]).await
}

#[tokio::test]
async fn neither_old_history_nor_an_import_is_mailed() -> Result<()> {
    let mail = MailServer::start().await?;
    let (team, bob) = Team::with_bob(options(None, &[])).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    team.say(&tea, &mention(&bob, "old")).await?;
    let team = Box::pin(team.restart(options(Some(&mail), &[]))).await?;
    let ts = team.say(&tea, &mention(&bob, "new")).await?;

    // The archive's message is newer than the start of the mail server.
    let users = ["U0000000INE", "U0000000OMA"];
    let omar = json!({ "id": users[1], "name": "omar", "profile": { "email": "omar@example.org" } });
    let folder = team.node.data.write_export(json!({
        "users.json": [{ "id": users[0], "name": "ines" }, omar],
        "channels.json": [{ "id": "C0000000OLD", "name": "old", "created": 1_709_193_600, "members": users }],
        "old/2024-03-01.json": [{ "type": "message", "ts": ts, "user": users[0], "text": "<!channel> imported" }],
    }))?;
    team.node.admin(&["import", &folder, "--workspace", WORKSPACE]).await?;
    team.call(&team.ann, "conversations.join", json!({ "channel": "C0000000OLD" })).await?;
    let history = team.call(&team.ann, "conversations.history", json!({ "channel": "C0000000OLD" })).await?;
    assert!(history.to_string().contains("imported"), "{history}");
    team.say("C0000000OLD", "<!channel> live").await?;
    mail.expect("omar", &["@channel live"]).await?;
    mail.expect("bob", &["@bob new"]).await?;
    team.until(QUEUED, 2).await?;
    assert_eq!(team.metric(QUEUED).await?, 2);
    Ok(())
}

#[tokio::test]
async fn the_other_nodes_send_what_a_killed_node_had_queued() -> Result<()> {
    let mail = MailServer::start().await?;
    let team = Team::open(options(Some(&mail), &[]).up(3)).await?;
    let cluster = &team.node;
    let names = ["bob", "cat", "dan", "eve", "fay"];
    let mut users = Vec::new();
    for name in names {
        let user = team.person(name).await?;
        team.snooze(&user).await?;
        team.say(&user.id, "before").await?;
        users.push(user);
    }
    let members = cluster.members();
    let browser = team.browser("bob").await?;
    let mut keys = Vec::new();
    for Process { url, .. } in &members {
        let headers = [("origin", browser.origin()), ("content-type", "application/json")];
        let info = browser.moved_to(url).send("POST", "web/notifications/info", &headers, "{}").await?;
        keys.push(info.json()?["push_key"].as_str().context("a key")?.to_owned());
    }
    assert_eq!(keys, [keys[0].as_str(); 3], "all nodes have the same VAPID key");

    let mut held = Vec::new();
    let all_held = eventually("every queue to be postponed", async || {
        held.clear();
        for Process { url, name, .. } in &members {
            held.push((metrics::read(url, POSTPONED, &[]).await? as usize, name.clone()));
        }
        Ok(held.iter().map(|(count, _)| count).sum::<usize>() >= names.len())
    });
    all_held.await?;
    let (_, busiest) = held.into_iter().max().context("a node")?;
    cluster.kill_nodes(&[&busiest]).await?;

    // A call may fail until the slots have moved.
    for (name, user) in names.iter().zip(&users) {
        let mailed = eventually("the mail of a killed node", async || {
            let _ = http::api(&cluster.api_url, "dnd.endDnd", &user.token, &json!({})).await;
            Ok(!mail.mails(name).is_empty())
        });
        mailed.await?;
    }
    for (name, user) in names.iter().zip(&users) {
        team.say(&user.id, "after").await?;
        mail.expect(name, &["before", "after"]).await?;
    }
    Ok(())
}
