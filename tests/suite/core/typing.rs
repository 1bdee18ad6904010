//! Typing indicators are throttled, and travel only between members of a channel.

use super::{ping, post_and_receive};
use crate::fixtures::local_client::LocalClient;
use crate::prelude::*;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::{Typed, Typing};

/// Sends a typing indicator and waits until the server has read it.
async fn send_typing(client: &mut LocalClient, channel: &str, thread_us: u64) {
    client.send(Ask::Typing(Typing { channel: channel.to_owned(), thread_us })).await;
    ping(client).await;
}

#[test]
fn typing_is_throttled_per_channel_and_accepted_only_from_members() {
    LocalNode::run(async |node| {
        let one = node.channel_of("one", &["ann", "bob"]).await;
        let two = node.channel_of("two", &["ann", "bob"]).await;
        node.create_workspace(&node.workspace, &["eve"]).await;
        let mut ann = node.connect("ann", &[]).await;
        let mut bob = node.connect("bob", &[]).await;
        let mut eve = node.connect("eve", &[]).await;
        for _ in 0..5 {
            send_typing(&mut ann, &one, 0).await;
        }
        send_typing(&mut eve, &one, 0).await;
        send_typing(&mut ann, &two, 7).await;
        // A channel forwards typing indicators immediately, so they arrive before any later post.
        for channel in [&one, &two] {
            post_and_receive(node, &mut bob, channel, "done").await;
        }
        let user = user_id("ann").to_string();
        let ann_types =
            |channel: &str, thread_us| Typed { channel: channel.into(), user: user.clone(), thread_us };
        assert_eq!(bob.typed, [ann_types(&one, 0), ann_types(&two, 7)]);
        assert_eq!(ann.typed, [], "users do not receive their own typing indicators");
    });
}
