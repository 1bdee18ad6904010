//! Searches share their reads of the messages that the index lacks, and still see every change.

use super::Team;
use crate::prelude::*;

/// Checks a node on which searches read the store with this operation.
async fn check(team: Team, operation: &str) -> Result<()> {
    let Team { node, ann, bob, .. } = &team;
    let plans = &team.node.create_channel(&bob.token, "plans", true).await?;
    team.call(bob, "conversations.invite", json!({ "channel": plans, "users": ann.id })).await?;
    let edited = team.post(ann, plans, "note 1").await?;
    let deleted = team.post(ann, plans, "note 2").await?;
    let series = format!("store_qps{{operation=\"{operation}\"}}");
    let mut reads = Vec::new();
    for number in 0..10 {
        let before = node.metric(&series).await?;
        assert_eq!(team.found(&format!("notes -other{number}")).await?, ["note 1", "note 2"]);
        reads.push(node.metric(&series).await? - before);
    }
    // The cache may expire in between, and other jobs read the store too.
    assert!(reads[0] > 0.0 && reads.iter().filter(|reads| **reads == 0.0).count() >= 6, "{reads:?}");

    team.post(bob, plans, "note 3").await?;
    assert_eq!(team.found("note").await?, ["note 1", "note 2", "note 3"]);
    team.call(ann, "chat.update", json!({ "channel": plans, "ts": edited, "text": "memo" })).await?;
    assert_eq!(team.found("note").await?, ["note 2", "note 3"]);
    // The first page has only the newest match, so the count comes from the cache alone.
    let total = async || {
        let mut reply = team.call(ann, "search.messages", json!({ "query": "note", "count": 1 })).await?;
        anyhow::Ok(reply["messages"]["total"].take())
    };
    team.call(ann, "chat.delete", json!({ "channel": plans, "ts": deleted })).await?;
    assert_eq!(total().await?, 1);
    team.post(bob, plans, "note 4").await?;
    assert_eq!(total().await?, 2);
    team.call(bob, "conversations.kick", json!({ "channel": plans, "user": ann.id })).await?;
    assert_eq!(total().await?, 0);
    Ok(())
}

#[tokio::test]
async fn recent_events_are_read_once() -> Result<()> {
    let team = Team::of(Node::acme(&[]).await?).await?;
    team.control("pause").await?;
    Box::pin(check(team, "log")).await
}

#[tokio::test]
async fn without_an_index_the_newest_messages_are_read_once() -> Result<()> {
    let node = Node::acme(&[("WAGGLE_SEARCH__ENABLED", "false")]).await?;
    Box::pin(check(Team::of(node).await?, "messages")).await
}
