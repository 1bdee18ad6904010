//! Pending notifications survive the loss of a node and a dormant workspace, and old history causes none.

use super::servers::MailServer;
use super::{Office, POSTPONED, QUEUED, SENT, mention, options};
use crate::native::fixture::{WORKSPACE, metric};
use crate::stored_data::eventually;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::fs;
use tests::harness::{LaunchMode, ScratchDir, ServeOptions, http, send_signal, wait_for_exit};

const MAIL_DELAY: &str = "WAGGLE_NOTIFICATIONS__MAIL_DELAY_MS";

#[tokio::test]
async fn a_batch_survives_a_kill_and_is_sent_once() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(Some(&mail), &[(MAIL_DELAY, "3600000")])).await?;
    let bob = office.person("bob").await?;
    let tea = office.channel("tea", &[&bob]).await?;
    office.say(&bob.id, "one").await?;
    office.say(&tea, &mention(&bob, "two")).await?;
    office.say(&bob.id, "three").await?;
    office.until(QUEUED, 3).await?;

    let office = Box::pin(office.restart(options(Some(&mail), &[]))).await?;
    office.resume(&bob).await?;
    office.until(SENT, 1).await?;
    let subjects: Vec<Value> =
        mail.mails("bob").iter().map(|mail| mail["headers"]["subject"].clone()).collect();
    assert_eq!(subjects, ["[acme] 3 new messages, the latest from ann"]);

    // No cursor has been stored yet, so the next node reads the same messages again.
    let office = Box::pin(office.restart(options(Some(&mail), &[]))).await?;
    office.say(&bob.id, "four").await?;
    mail.expect("bob", &["one", "@bob two", "three", "four"]).await
}

#[tokio::test]
async fn a_dormant_workspace_sends_its_mail() -> Result<()> {
    let mail = MailServer::start().await?;
    let env = [(MAIL_DELAY, "3000"), ("WAGGLE_ACTORS__DORMANT_AFTER_MS", "200")];
    let office = Office::open(options(Some(&mail), &env)).await?;
    let bob = office.person("bob").await?;
    office.say(&bob.id, "hello").await?;
    office.until("waggle_workspaces_dormant_total", 1).await?;
    mail.expect("bob", &["hello"]).await
}

#[tokio::test]
async fn neither_old_history_nor_an_import_is_mailed() -> Result<()> {
    let mail = MailServer::start().await?;
    let office = Office::open(options(None, &[])).await?;
    let bob = office.person("bob").await?;
    let tea = office.channel("tea", &[&bob]).await?;
    office.say(&tea, &mention(&bob, "old")).await?;
    let office = Box::pin(office.restart(options(Some(&mail), &[]))).await?;
    let ts = office.say(&tea, &mention(&bob, "new")).await?;

    // The archive's message is newer than the start of the mail server.
    let archive = ScratchDir::new()?;
    let (folder, users) = (archive.path(), ["U0000000INE", "U0000000OMA"]);
    fs::create_dir_all(folder.join("old"))?;
    let omar = json!({ "id": users[1], "name": "omar", "profile": { "email": "omar@example.org" } });
    let channel = json!({ "id": "C0000000OLD", "name": "old", "created": 1_709_193_600, "members": users });
    let message = json!({ "type": "message", "ts": ts, "user": users[0], "text": "<!channel> imported" });
    fs::write(folder.join("users.json"), json!([{ "id": users[0], "name": "ines" }, omar]).to_string())?;
    fs::write(folder.join("channels.json"), json!([channel]).to_string())?;
    fs::write(folder.join("old/2024-03-01.json"), json!([message]).to_string())?;
    Box::pin(office.server.node.admin(&["import", &folder.display().to_string(), "--workspace", WORKSPACE]))
        .await?;
    office.call(&office.ann, "conversations.join", json!({ "channel": "C0000000OLD" })).await?;
    let history =
        office.call(&office.ann, "conversations.history", json!({ "channel": "C0000000OLD" })).await?;
    assert!(history.to_string().contains("imported"), "{history}");
    office.say("C0000000OLD", "<!channel> live").await?;
    mail.expect("omar", &["@channel live"]).await?;
    mail.expect("bob", &["@bob new"]).await?;
    office.until(QUEUED, 2).await?;
    assert_eq!(office.metric(QUEUED).await?, 2);
    Ok(())
}

#[tokio::test]
async fn the_other_nodes_send_what_a_killed_node_had_queued() -> Result<()> {
    let mail = MailServer::start().await?;
    let office =
        Office::open(ServeOptions { launch: LaunchMode::Up(3), ..options(Some(&mail), &[]) }).await?;
    let (cluster, names, mut users) = (&office.server.node, ["bob", "cat", "dan", "eve", "fay"], Vec::new());
    for name in names {
        let user = office.person(name).await?;
        office.snooze(&user).await?;
        office.say(&user.id, "before").await?;
        users.push(user);
    }
    let mut urls = Vec::new();
    for node in cluster.ready["nodes"].as_array().context("nodes")? {
        if node["node"].as_str().is_some_and(|name| name.starts_with("node-")) {
            urls.push((
                node["base_url"].as_str().context("a URL")?,
                node["pid"].as_u64().context("a pid")? as u32,
            ));
        }
    }
    let (browser, mut keys) = (office.browser("bob").await?, Vec::new());
    for (url, _) in &urls {
        let headers = [("origin", browser.origin()), ("content-type", "application/json")];
        let info =
            Box::pin(browser.moved_to(url).send("POST", "web/notifications/info", &headers, "{}")).await?;
        keys.push(info.json()?["push_key"].as_str().context("a key")?.to_owned());
    }
    assert_eq!(keys, [keys[0].as_str(); 3], "all nodes have the same VAPID key");

    let mut held = Vec::new();
    let all_held = eventually("every queue to be postponed", async || {
        held.clear();
        for (url, pid) in &urls {
            held.push((Box::pin(metric(url, POSTPONED)).await? as usize, *pid));
        }
        Ok(held.iter().map(|(count, _)| count).sum::<usize>() >= names.len())
    });
    Box::pin(all_held).await?;
    let (_, busiest) = held.into_iter().max().context("a node")?;
    send_signal(busiest, libc::SIGKILL)?;
    wait_for_exit(&[busiest]).await?;

    // A call may fail until the slots have moved.
    for (name, user) in names.iter().zip(&users) {
        let mailed = eventually("the mail of a killed node", async || {
            let _ = Box::pin(http::api(&cluster.api_url, "dnd.endDnd", &user.token, &json!({}))).await;
            Ok(!mail.mails(name).is_empty())
        });
        Box::pin(mailed).await?;
    }
    for (name, user) in names.iter().zip(&users) {
        office.say(&user.id, "after").await?;
        mail.expect(name, &["before", "after"]).await?;
    }
    Ok(())
}
