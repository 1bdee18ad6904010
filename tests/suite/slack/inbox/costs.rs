//! Bounds on the reads, writes and stored state of inboxes.

use super::{Reference, Role, Team};
use crate::prelude::in_process::*;
use actors_notifications::inbox::references::{self, MENTIONS_MAX, THREADS_MAX};

#[test]
fn the_first_screen_costs_the_same_with_ten_times_the_threads() {
    let reads = ReadCounter::default();
    LocalNode::acme_with_hook(&reads, async |node| {
        let team = Team::new(node).await;
        let mut costs = Vec::new();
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

#[test]
fn trimming_never_makes_a_read_mention_unread() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        let read = team.say("read").await;
        let unread = team.say("unread").await;
        team.reply(ann, &read, "@bob").await;
        // The reference of a mention that an edit adds does not record its thread.
        let edited = [team.reply(ann, &unread, "soon").await, team.reply(ann, &read, "soon").await];
        team.settle().await;
        for ts in &edited {
            team.call(ann, "chat.update", json!({ "ts": ts, "text": format!("<@{}>", bob.id) })).await;
        }
        team.settle().await;
        team.call(bob, "subscriptions.thread.mark", json!({ "thread_ts": read, "ts": edited[1] })).await;
        let (workspace, user) = bob.ids();
        let fill = async |role: Role, count: usize| {
            let now_us = node.context.host.now_us();
            let other = |number: usize| Reference::new(role, &format!("C{number:010}"), 1, now_us);
            for number in 1..count {
                node.system(bob.log(), other(number).keep()).await.unwrap();
            }
            references::set(&node.context, &workspace, &user, other(0)).await.unwrap();
        };
        fill(Role::Reply, THREADS_MAX).await;
        fill(Role::Read, THREADS_MAX + 50).await;
        assert_eq!(team.activity().await, json!([["mention", false], ["mention", true], ["mention", false]]));
        assert_eq!(team.badges(bob).await, [0, 1]);
        assert_eq!(team.stored(bob, Role::Read).await.len(), THREADS_MAX + 41);

        // In a full inbox, the position leaves together with the mentions that it has read.
        for (role, count) in [(Role::Mention, MENTIONS_MAX - 3), (Role::Reaction, 100), (Role::Unread, 40)] {
            fill(role, count).await;
        }
        assert_eq!(team.activity().await, json!([["mention", true]]));
        assert_eq!(team.badges(bob).await, [0, 1]);
        assert_eq!(team.stored(bob, Role::Read).await.len(), THREADS_MAX + 40);
    });
}

/// Pushes all of Bob's threads and their positions out of his inbox.
async fn displace_threads(team: &Team<'_>) {
    let (workspace, user) = team.bob.ids();
    let now_us = team.node.context.host.now_us();
    for (role, count) in [(Role::Reply, THREADS_MAX), (Role::Read, THREADS_MAX + 50)] {
        let other = |number: usize| Reference::new(role, &format!("C{number:010}"), 1, now_us);
        for number in 1..count {
            team.node.system(team.bob.log(), other(number).keep()).await.unwrap();
        }
        references::set(&team.node.context, &workspace, &user, other(0)).await.unwrap();
    }
    assert!(team.stored(&team.bob, Role::Read).await.iter().all(|position| position.target_us == 1));
}

#[test]
fn read_replies_stay_read_after_their_thread_has_left_the_list() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, tea, .. } = &team;
        let direct = node.direct(bob, &ann.id).await;
        let mut threads = Vec::new();
        for (channel, text) in [(&direct, "answer"), (tea, "<!channel> answer")] {
            let root = node.post(bob, channel, "question").await;
            let place = json!({ "channel": channel, "thread_ts": root });
            let reply = place.with(json!({ "text": text, "reply_broadcast": channel == tea }));
            let read = node.ok(ann, "chat.postMessage", reply.clone()).await["ts"].take();
            node.ok(ann, "chat.postMessage", reply).await;
            node.ok(bob, "subscriptions.thread.mark", place.with(json!({ "ts": read }))).await;
            threads.push((channel, root));
        }
        node.until("both threads are listed", async || team.stored(bob, Role::Reply).await.len() == 2).await;
        team.settle().await;
        displace_threads(&team).await;
        assert_eq!(team.activity().await, json!([["broadcast", true], ["broadcast", false]]));
        for (channel, root) in &threads {
            node.reply(ann, channel, root, "one more").await;
        }
        node.until("both threads return", async || team.badges(bob).await[0] == 2).await;
        assert_eq!(team.threads().await, json!([[threads[1].1, 2], [threads[0].1, 2]]));
    });
}
