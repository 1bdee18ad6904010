//! Per-session limits, and the responses when they are reached.

use super::{follow, post, refused, unfollow};
use crate::prelude::in_process::*;
use proto::v1::server_frame::Frame as Say;

#[test]
fn enforces_the_limit_on_commands_in_flight() {
    let held = AppendBlocker::new(|log| log.channel.conversation().is_some());
    let config = Config { posts_in_flight_max: 3, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &held, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        held.set_mode(AppendMode::Wait);
        let mut in_flight = Vec::new();
        for key in ["1", "2", "3"] {
            in_flight.push(ann.send(post(&channel, key, key)).await);
        }
        let over = ann.request(post(&channel, "4", "4")).await;
        let Say::Refused(refused) = over else {
            panic!("expected a refusal of the fourth command in flight, got {over:?}")
        };
        assert_eq!((refused.code.as_str(), refused.state.as_str()), ("ratelimited", "not_applied"));
        held.set_mode(AppendMode::Pass);
        for number in in_flight {
            let taken = ann.response_to(number).await;
            assert!(matches!(taken, Say::Ack(_)), "the first three commands are acknowledged: {taken:?}");
        }
        assert!(matches!(ann.request(post(&channel, "5", "5")).await, Say::Ack(_)), "there is room again");
    });
}

#[test]
fn enforces_the_limit_on_subscriptions() {
    // The workspace log, the user log and two more.
    let config = Config { follows_max: 4, ..LocalNode::config() };
    LocalNode::run_with(config, async |node| {
        let [one, two] = [node.channel_of("one", &["bob"]).await, node.channel_of("two", &["bob"]).await];
        let mut bob = node.connect("bob", &[]).await;
        assert!(bob.follows(&one) && bob.follows(&two));
        bob.send(unfollow(&one)).await;
        let three = node.channel_of("three", &["bob"]).await;
        let seq = node.post_as("bob", &three, "there is room").await.seq;
        bob.events(&three, seq).await;
        assert_eq!(refused(&mut bob, follow(&one, 1)).await, "ratelimited", "the fifth subscription");
        bob.send(unfollow(&two)).await;
        let again = bob.request(follow(&one, 1)).await;
        assert!(matches!(again, Say::Following(_)), "there is room again: {again:?}");
    });
}
