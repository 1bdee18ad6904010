//! Threads and activity on a node without email or push: they survive a kill, and lose what is erased.

use super::{Team, mention, options};
use crate::prelude::*;

/// Waits until a user has these unread counts of threads, and these unread flags of activity.
async fn expect(team: &Team, user: &TestUser, expected: Value) -> Result<()> {
    let column = async |method: &str, list: &str, field: &str| -> Result<Value> {
        let answer = team.call(user, method, json!({})).await?;
        Ok(elements(&answer[list]).map(|entry| entry[field].clone()).collect())
    };
    eventually(&format!("the inbox {expected}"), async || {
        let threads = column("subscriptions.thread.list", "threads", "unread_count").await?;
        Ok(json!([threads, column("activity.list", "items", "is_unread").await?]) == expected)
    })
    .await
}

#[tokio::test]
async fn a_kill_neither_loses_nor_repeats_nor_undoes_anything() -> Result<()> {
    let plain = || options(None, &[("WAGGLE_NOTIFICATIONS__PUSH", "false")]);
    let (team, bob) = Team::with_bob(plain()).await?;
    let tea = team.channel("tea", &[&bob]).await?;
    let kept = team.say(&tea, "<!channel> kept").await?;
    let left = team.say(&tea, "left").await?;
    team.reply(&team.ann, &tea, &kept, "one").await?;
    team.reply(&bob, &tea, &kept, "two").await?;
    let ts = team.reply(&team.ann, &tea, &left, &mention(&bob, "look")).await?;
    expect(&team, &bob, json!([[1, 0], [true, true]])).await?;
    team.call(&bob, "subscriptions.thread.remove", json!({ "channel": tea, "thread_ts": left })).await?;
    team.call(&bob, "subscriptions.thread.mark", json!({ "channel": tea, "thread_ts": kept, "ts": kept }))
        .await?;
    team.call(&bob, "activity.mark", json!({ "ts": ts })).await?;
    team.reply(&team.ann, &tea, &kept, &mention(&bob, "three")).await?;

    // No cursor has been stored yet, so the next node reads all events again.
    let team = Box::pin(team.restart(plain())).await?;
    team.reply(&team.ann, &tea, &left, "unseen").await?;
    team.reply(&team.ann, &tea, &kept, &mention(&bob, "four")).await?;
    expect(&team, &bob, json!([[4], [true, true, false, false]])).await?;

    team.node.operate("channel delete tea --confirm tea").await?;
    expect(&team, &bob, json!([[], []])).await
}

/// With `WAGGLE_AWAIT_CURSORS`, the kill follows the write of the slot's cursors, which takes 30 s.
#[tokio::test]
async fn a_killed_node_continues_at_the_stored_cursors() -> Result<()> {
    const POSTS: usize = 130;
    const WAIT_S_MAX: usize = 120;
    const EVENTS: &str = "waggle_events_total";
    const REPEATED: &str = "waggle_consumer_events_total{consumer=\"notifications\",source=\"store\"}";
    let plain = || options(None, &[("WAGGLE_NOTIFICATIONS__PUSH", "false")]);
    let team = Team::open(plain()).await?;
    let awaits = std::env::var_os("WAGGLE_AWAIT_CURSORS").is_some();
    let bob = team.person("bob").await?;
    let tea = team.channel("tea", &[&bob]).await?;
    team.say(&tea, &mention(&bob, "one")).await?;
    expect(&team, &bob, json!([[], [true]])).await?;
    if awaits {
        for _ in 0..POSTS {
            team.say(&tea, "text").await?;
        }
        let before = team.metric(EVENTS).await?;
        let pauses = std::iter::repeat_n(Duration::from_secs(1), WAIT_S_MAX);
        // The last assertion decides, also if the cursors were stored before this wait.
        _ = poll("the cursors", pauses, async || Ok(team.metric(EVENTS).await? > before)).await;
    }
    team.say(&tea, &mention(&bob, "two")).await?;
    let team = Box::pin(team.restart(plain())).await?;
    expect(&team, &bob, json!([[], [true, true]])).await?;
    eventually("the repeated events", async || Ok(team.metric(REPEATED).await? > 0)).await?;
    assert!(team.metric(REPEATED).await? < 20);
    Ok(())
}
