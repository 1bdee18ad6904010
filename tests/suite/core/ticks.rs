//! A session's behaviour on each tick of its shard's timer.

use super::{ping, post_and_receive};
use crate::prelude::in_process::*;

#[test]
fn draining_session_is_served_until_its_drain_time() {
    LocalNode::run_with(Config { ping_interval_ms: 10, ..LocalNode::config() }, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        // The first session of each shard is drained immediately. Open enough sessions for some shard to have two.
        let mut turns = Vec::new();
        for _ in 0..=node.context.host.shards() {
            turns.push(node.connect("ann", &[]).await);
        }
        node.drain(Duration::from_secs(3600)).await;
        let mut later = None;
        for mut ann in turns {
            while ann.sent_away.is_none() {
                ann.receive().await;
            }
            later = later.or(ann.sent_away.filter(|delay_ms| *delay_ms > 0).map(|_| ann));
        }
        let mut ann = later.expect("some session has a later drain time");
        let before = ann.pings;
        while ann.pings < before + 3 {
            ann.receive().await;
        }
        post_and_receive(node, &mut ann, &channel, "still here").await;
    });
}

#[test]
fn a_session_that_is_not_behind_gets_pings_but_no_beacon() {
    LocalNode::run_with(Config { ping_interval_ms: 10, ..LocalNode::config() }, async |node| {
        node.channel_of("general", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        // A session that waits for the store sends empty beacons, so count only from the end of its start.
        ping(&mut ann).await;
        let pings_before = ann.pings;
        let beacons_before = ann.empty_beacons;

        while ann.pings < pings_before + 3 {
            ann.receive().await;
        }
        assert_eq!(ann.empty_beacons, beacons_before);
    });
}
