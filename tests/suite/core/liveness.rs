//! A session that waits for the store does not look frozen to its client.

use super::follow;
use crate::prelude::*;
use actors_store::StoreError;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::v1::server_frame::Frame as Say;
use simulations::world::hooked_store::StoreHook;
use tokio::sync::watch;

/// A store hook that holds all reads while its value is true.
#[derive(Clone)]
struct HeldReads(watch::Receiver<bool>);

impl StoreHook for HeldReads {
    fn delay(&self, _name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        let mut is_held = self.0.clone();
        let released = async move {
            let _ = is_held.wait_for(|is_held| !is_held).await; // fails only when the test has ended
            Ok(())
        };
        Some(released.boxed())
    }
}

#[test]
fn a_session_sends_empty_beacons_while_it_waits_for_the_store() {
    let (hold, is_held) = watch::channel(false);
    LocalNode::run_with_hook(LocalNode::config(), &HeldReads(is_held), async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        hold.send(true).unwrap();
        ann.send(follow(&channel, 0)).await;
        while ann.empty_beacons == 0 {
            assert!(ann.pings < 3, "only pings arrive");
            ann.receive().await;
        }
        hold.send(false).unwrap();
        assert!(matches!(ann.response().await, Say::Following(_)));
    });
}
