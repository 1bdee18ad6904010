//! Presence from activity reports, and the limit on a flapping user's changes.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "clients use real time")]

use crate::prelude::*;
use crate::up::presence::presences;
use std::time::Instant;

/// The default of `actors.idle_away_ms`.
const IDLE_AWAY: Duration = Duration::from_secs(600);
/// The minimum time between two changes of one user, in seconds.
const CHANGE_INTERVAL_S: u64 = 5;

/// Returns each state of this user that the client has received, as whether they were active.
async fn states(client: &Client, of: &TestUser) -> Result<Vec<bool>> {
    client.ping("everything before this has arrived").await?;
    presences(client, of, 0).await
}

async fn shown(client: &Client, of: &TestUser, is_active: bool) -> Result<()> {
    eventually("a presence change", async || Ok(states(client, of).await?.last() == Some(&is_active))).await
}

async fn own_presence(node: &Node, user: &TestUser) -> Result<Value> {
    node.ok("users.getPresence", &user.token, json!({})).await
}

async fn idle_user_becomes_away(node: &Node, watcher: &Client, user: &TestUser) -> Result<()> {
    // This connection reports activity from its hello on.
    let reporting = Client::start(node.options(user));
    reporting.report_activity(IDLE_AWAY);
    reporting.ping("connected").await?;
    let own = own_presence(node, user).await?;
    assert_fields(&own, json!({ "presence": "away", "online": true, "auto_away": true }));
    assert_eq!(states(watcher, user).await?, [false], "connecting is no activity");

    let silent = node.client(user).await?;
    shown(watcher, user, true).await?;
    assert_eq!(own_presence(node, user).await?["auto_away"], false);
    silent.report_activity(IDLE_AWAY - Duration::from_secs(1));
    shown(watcher, user, false).await?;

    reporting.report_activity(Duration::ZERO);
    eventually("the user's return", async || Ok(own_presence(node, user).await?["presence"] == "active"))
        .await
}

async fn flapping_is_limited(node: &Node, watcher: &Client, user: &TestUser) -> Result<()> {
    let started = Instant::now();
    for _ in 0..3 {
        let connection = node.client(user).await?;
        eventually("active", async || Ok(own_presence(node, user).await?["presence"] == "active")).await?;
        connection.close();
        eventually("away", async || Ok(own_presence(node, user).await?["presence"] == "away")).await?;
    }
    shown(watcher, user, false).await?;
    let changes = states(watcher, user).await?.len() as u64 - 1;
    assert!(
        (2..=1 + started.elapsed().as_secs() / CHANGE_INTERVAL_S).contains(&changes),
        "{changes} changes"
    );
    Ok(())
}

#[tokio::test]
async fn watchers_see_idleness_and_few_changes_of_a_flapping_user() -> Result<()> {
    let (node, ann) = Node::with_person("ann", &[]).await?;
    let idle = node.person("idle").await?;
    let flapping = node.person("flapping").await?;
    let watcher = node.client(&ann).await?;
    let bystander = node.client(&ann).await?;
    watcher.watch(&[&idle.id, &flapping.id]);
    bystander.watch(&[&ann.id]);
    shown(&watcher, &idle, false).await?;
    shown(&watcher, &flapping, false).await?;
    tokio::try_join!(
        Box::pin(idle_user_becomes_away(&node, &watcher, &idle)),
        Box::pin(flapping_is_limited(&node, &watcher, &flapping)),
    )?;
    for (user, expected) in [(&ann, &[true][..]), (&idle, &[][..]), (&flapping, &[][..])] {
        assert_eq!(states(&bystander, user).await?, expected, "only watched users are reported");
    }
    Ok(())
}
