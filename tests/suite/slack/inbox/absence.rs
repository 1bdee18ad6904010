//! Counts and badges agree after a user has left a conversation, or has been deactivated.

use super::Team;
use crate::prelude::in_process::*;

#[test]
fn a_mention_from_before_a_return_is_read_unless_it_is_marked_unread() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let bob = &team.bob;
        let mention = team.say("@bob look").await;
        team.settle().await;
        assert_eq!(team.badges(bob).await, [0, 1]);
        team.call(bob, "conversations.leave", json!({})).await;
        team.invite(bob).await;
        team.settle().await;
        assert_eq!((team.badges(bob).await, team.activity().await), ([0, 0], json!([["mention", false]])));
        team.call(bob, "conversations.markUnread", json!({ "ts": mention })).await;
        assert_eq!(team.badges(bob).await, [0, 1]);
        team.call(bob, "conversations.markAll", json!({})).await;
        assert_eq!(team.badges(bob).await, [0, 0]);
    });
}

#[test]
fn a_threads_count_and_badge_agree_after_a_return() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        let root = team.say("question").await;
        team.reply(bob, &root, "mine").await;
        team.settle().await;
        team.call(bob, "conversations.leave", json!({})).await;
        team.reply(ann, &root, "missed").await;
        team.settle().await;
        team.invite(bob).await;
        team.settle().await;
        assert_eq!((team.threads().await, team.badges(bob).await), (json!([[root, 0]]), [0, 0]));
    });
}

#[test]
fn replies_and_mentions_during_a_deactivation_are_unread_after_it() {
    LocalNode::acme(async |node| {
        let mut team = Team::new(node).await;
        let root = team.say("question").await;
        team.reply(&team.bob, &root, "mine").await;
        node.operate("user.deactivate", json!({ "user": "bob" })).await;
        team.reply(&team.ann, &root, "missed").await;
        team.say("@bob").await;
        team.settle().await;
        node.operate("user.reactivate", json!({ "user": "bob" })).await;
        team.bob.token = node.token("acme", "bob", json!({})).await;
        assert_eq!((team.threads().await, team.badges(&team.bob).await), (json!([[root, 1]]), [1, 1]));
    });
}
