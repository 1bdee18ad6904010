//! Bounds on the reads, writes and stored state of inboxes.

use super::{Role, Team};
use crate::prelude::in_process::*;
use actors_notifications::inbox::references::{MENTIONS_MAX, THREADS_MAX};

#[test]
fn the_first_screen_costs_the_same_with_ten_times_the_threads() {
    let reads = ReadCounter::default();
    LocalNode::acme_with_hook(&reads, async |node| {
        let (team, mut costs) = (Team::new(node).await, Vec::new());
        for added in [32, 288] {
            let mut parents = Vec::new();
            for _ in 0..added {
                parents.push(team.say("question").await);
            }
            // The conversation itself has one unread message both times.
            team.call(&team.bob, "conversations.markAll", json!({})).await;
            team.say("news").await;
            for parent in &parents {
                team.reply(&team.ann, parent, "@bob").await;
            }
            team.settle().await;
            // Background jobs read too, so the lowest of three counts is the requests' own.
            let mut samples = Vec::new();
            for _ in 0..3 {
                reads.take();
                team.call(&team.bob, "conversations.counts", json!({ "channels": team.tea })).await;
                assert_eq!(team.badges(&team.bob).await, [10, 10]);
                samples.push(reads.take());
            }
            costs.push(samples.into_iter().min_by_key(|sample| sample.values().sum::<u64>()));
        }
        assert_eq!(costs[0], costs[1]);
        assert_eq!(team.stored(&team.bob, Role::Reply).await.len(), THREADS_MAX);
        assert_eq!(team.stored(&team.bob, Role::Mention).await.len(), MENTIONS_MAX);
        team.call(&team.bob, "subscriptions.thread.markAll", json!({})).await;
        assert_eq!(team.badges(&team.bob).await, [0, 0]);
    });
}

#[test]
fn mentioning_everyone_writes_nothing_for_a_member() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let log = team.bob.log();
        team.settle().await;
        let before = node.context.store.head(&log).await.unwrap();
        for _ in 0..25 {
            team.say("<!channel>").await;
        }
        team.settle().await;
        assert_eq!(team.activity().await, json!(vec![json!(["broadcast", true]); 20]));
        assert_eq!(node.context.store.head(&log).await.unwrap(), before);
    });
}
