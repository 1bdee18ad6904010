//! A session that waits for the store does not look frozen to its client.

use super::follow;
use crate::prelude::in_process::*;
use proto::v1::server_frame::Frame as Say;

#[test]
fn a_session_sends_empty_beacons_while_it_waits_for_the_store() {
    let reads = ReadFaults::default();
    LocalNode::run_with_hook(LocalNode::config(), &reads, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        reads.set(&["*"], ReadFault::Wait);
        ann.send(follow(&channel, 0)).await;
        while ann.empty_beacons == 0 {
            assert!(ann.pings < 3, "only pings arrive");
            ann.receive().await;
        }
        reads.clear();
        assert!(matches!(ann.response().await, Say::Following(_)));
    });
}
