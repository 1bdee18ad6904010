//! Passive channels: subscribing without an actor, and finishing the follow-ups that a dead node left behind.

use crate::prelude::in_process::*;
use actors_channel::channel::load;

#[test]
fn tail_is_known_without_an_actor_once_follow_ups_are_done() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let settled_tail = async |log: &LogId| {
            let head = node.store.heads(vec![log.clone()]).await.unwrap().remove(0).unwrap_or_default();
            load::is_settled(log, &head).then_some(head.tail)
        };
        let channel = node.channel_of("team", &["ann"]).await;
        let log = node.log(&channel);
        let own = node.user_log("ann");
        let mut last = 0;
        let finished = async || {
            last = node.post_as("ann", &channel, "x").await.seq;
            settled_tail(&log).await == Some(last)
        };
        node.until("the member's user log has the join", finished).await;
        held.set_mode(AppendMode::Wait);
        let joined = node.apply("bob", &channel, Operation::Join).await;
        assert_eq!(settled_tail(&log).await, None, "bob's user log does not have the join yet");
        held.set_mode(AppendMode::Pass);
        let is_notified = async || {
            node.post_as("ann", &channel, "x").await.seq > joined.seq && settled_tail(&log).await.is_some()
        };
        node.until("bob's user log has the join", is_notified).await;
        let (_, head) = node.store.head(&own).await.unwrap().unwrap();
        assert_eq!(settled_tail(&own).await, Some(head.tail), "a user log has no follow-ups");
        assert_eq!(settled_tail(&node.log("C0000000009")).await, Some(0), "an empty log");
    });
}

#[test]
fn subscribing_runs_the_follow_ups_that_a_dead_node_left() {
    let store = MemoryStore::new();
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    let mut channel = String::new();
    LocalNode::run_over(LocalNode::config(), HookedStore::new(store.clone(), held.clone()), async |node| {
        channel = node.channel_of("team", &["ann"]).await;
        held.set_mode(AppendMode::Fail);
        node.apply("ann", &channel, Operation::Leave).await;
    });
    LocalNode::run_over(LocalNode::config(), store, async |node| {
        let _ann = node.connect("ann", &[(&channel, 0)]).await;
        let log = node.user_log("ann");
        let left = |body: &Body| matches!(body, Body::ConversationLeft(left) if left.channel == channel);
        let is_notified =
            async || node.events(&log).await.iter().any(|it| it.body.as_ref().is_some_and(left));
        node.until("ann's user log has the leave", is_notified).await;
    });
}
