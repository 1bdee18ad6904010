//! Shedding and recovery on a real node.

use crate::prelude::*;
use std::cell::Cell;

const SOCKETS: usize = 32;
const IN_FLIGHT: usize = 32;

/// Keeps a socket's window of posts full until one is refused. Returns the number of acknowledged posts.
async fn post_until_refused(socket: &mut RawSocket, channel: &str, is_over: &Cell<bool>) -> Result<u64> {
    let post = json!({ "id": "2", "post": { "channel": channel, "content": { "text": "more" } } });
    let mut waiting = 0;
    let mut acks = 0;
    while waiting > 0 || !is_over.get() {
        while waiting < IN_FLIGHT && !is_over.get() {
            socket.send_json(&post).await?;
            waiting += 1;
        }
        let frame = socket.frame().await?;
        waiting -= usize::from(frame["re"] == "2");
        acks += u64::from(!frame["ack"].is_null());
        if let Some(refused) = frame.get("refused") {
            assert_eq!((&refused["code"], &refused["state"]), (&json!("ratelimited"), &json!("not_applied")));
            is_over.set(true);
        }
    }
    Ok(acks)
}

#[tokio::test]
async fn an_overloaded_node_refuses_sends_without_applying_them_and_recovers() -> Result<()> {
    let node = Node::acme(&[("WAGGLE_ACTORS__OVERLOAD_DELAY_MS", "1")]).await?;
    let (ann, channel) = node.person_in("ann", "tea").await?;
    let client = node.client(&ann).await?;
    let first = acked(&client, &channel, "before").await?.seq;
    let mut sockets = Vec::new();
    for _ in 0..SOCKETS {
        let mut socket = RawSocket::json(&node.url(), &ann.token).await?;
        socket.ask(json!({ "id": "1", "hello": { "manual": true } }), "welcome").await?;
        sockets.push(socket);
    }
    let is_over = Cell::new(false);
    let posting = sockets.iter_mut().map(|socket| Box::pin(post_until_refused(socket, &channel, &is_over)));
    let acks: u64 = step("a refusal", try_join_all(posting)).await??.into_iter().sum();
    assert!(node.metric("waggle_shed_total").await? > 0.0);
    node.until_metric("waggle_overload_level", ..=0.0).await?;
    let last = acked(&client, &channel, "after").await?.seq;
    assert_eq!(last - first - 1, acks, "the log has exactly the acknowledged posts");
    Ok(())
}
