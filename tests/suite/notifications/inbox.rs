//! Threads and activity on a node without email or push: they survive a kill, and lose what is erased.

use super::{Office, mention, options};
use crate::native::fixture::{TestUser, WORKSPACE};
use crate::stored_data::eventually;
use anyhow::Result;
use serde_json::{Value, json};
use std::time::Duration;

/// Waits until a user has these unread counts of threads, and these unread flags of activity.
async fn expect(office: &Office, user: &TestUser, expected: Value) -> Result<()> {
    let column = async |method: &str, list: &str, field: &str| -> Result<Value> {
        let answer = office.call(user, method, json!({})).await?;
        Ok(answer[list].as_array().into_iter().flatten().map(|entry| entry[field].clone()).collect())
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
    let office = Office::open(plain()).await?;
    let bob = office.person("bob").await?;
    let tea = office.channel("tea", &[&bob]).await?;
    let (kept, left) = (office.say(&tea, "<!channel> kept").await?, office.say(&tea, "left").await?);
    office.reply(&office.ann, &tea, &kept, "one").await?;
    office.reply(&bob, &tea, &kept, "two").await?;
    let ts = office.reply(&office.ann, &tea, &left, &mention(&bob, "look")).await?;
    expect(&office, &bob, json!([[1, 0], [true, true]])).await?;
    office.call(&bob, "subscriptions.thread.remove", json!({ "channel": tea, "thread_ts": left })).await?;
    office
        .call(&bob, "subscriptions.thread.mark", json!({ "channel": tea, "thread_ts": kept, "ts": kept }))
        .await?;
    office.call(&bob, "activity.mark", json!({ "ts": ts })).await?;
    office.reply(&office.ann, &tea, &kept, &mention(&bob, "three")).await?;

    // No cursor has been stored yet, so the next node reads all events again.
    let office = Box::pin(office.restart(plain())).await?;
    office.reply(&office.ann, &tea, &left, "unseen").await?;
    office.reply(&office.ann, &tea, &kept, &mention(&bob, "four")).await?;
    expect(&office, &bob, json!([[4], [true, true, false, false]])).await?;

    Box::pin(office.server.node.admin(&[
        "channel",
        "delete",
        "--workspace",
        WORKSPACE,
        "tea",
        "--confirm",
        "tea",
    ]))
    .await?;
    expect(&office, &bob, json!([[], []])).await
}

/// With `WAGGLE_AWAIT_CURSORS`, the kill follows the write of the slot's cursors, which takes 30 s.
#[tokio::test]
async fn a_killed_node_continues_at_the_stored_cursors() -> Result<()> {
    const POSTS: usize = 130;
    const WAIT_S_MAX: usize = 120;
    const EVENTS: &str = "waggle_events_total";
    const REPEATED: &str = "waggle_consumer_events_total{consumer=\"notifications\",source=\"store\"}";
    let plain = || options(None, &[("WAGGLE_NOTIFICATIONS__PUSH", "false")]);
    let (office, awaits) = (Office::open(plain()).await?, std::env::var_os("WAGGLE_AWAIT_CURSORS").is_some());
    let bob = office.person("bob").await?;
    let tea = office.channel("tea", &[&bob]).await?;
    office.say(&tea, &mention(&bob, "one")).await?;
    expect(&office, &bob, json!([[], [true]])).await?;
    if awaits {
        for _ in 0..POSTS {
            office.say(&tea, "text").await?;
        }
        let before = office.metric(EVENTS).await?;
        for _ in 0..WAIT_S_MAX {
            if office.metric(EVENTS).await? > before {
                break;
            }
            #[allow(clippy::disallowed_methods, reason = "it waits for a real process")]
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
    office.say(&tea, &mention(&bob, "two")).await?;
    let office = Box::pin(office.restart(plain())).await?;
    expect(&office, &bob, json!([[], [true, true]])).await?;
    eventually("the repeated events", async || Ok(office.metric(REPEATED).await? > 0)).await?;
    assert!(office.metric(REPEATED).await? < 20);
    Ok(())
}
