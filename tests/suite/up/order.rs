//! A client keeps posting while its channel's owner fails over. Its posts must stay in order.

use crate::prelude::*;

/// The number of posts, which is below a connection's in-flight limit. They are spread over the duration of a failover.
const POSTS: u64 = 30;
const POST_INTERVAL: Duration = Duration::from_millis(30);
/// Longer than a post waits for an owner, but shorter than a client waits for its gateway.
const FROZEN: Duration = Duration::from_secs(16);
/// The post after which the gateway is frozen. By then the first posts have been retried several times, and the owner
/// has not been replaced yet.
const FROZEN_AT: u64 = 7;

#[tokio::test]
async fn posts_keep_their_order_through_a_failover() -> Result<()> {
    write_through_a_failover(3, None).await
}

#[tokio::test]
async fn posts_waiting_at_a_frozen_gateway_are_applied_when_it_resumes() -> Result<()> {
    write_through_a_failover(5, Some(FROZEN_AT)).await
}

async fn write_through_a_failover(nodes: usize, frozen_at: Option<u64>) -> Result<()> {
    let (node, ann, channel) = Node::with_channel(serve_options(&[]).up(nodes)).await?;
    let mut keys = KeyGenerator::default();
    node.until_healthy().await?;
    let owner = node.owner(&channel).await?;
    let gateway = node.members_except(&owner).remove(0);
    let (mut raw, _) = RawSocket::welcomed(&gateway.connect_url(), &ann.token, json!([])).await?;

    send_signal(node.pid_of(&owner)?, libc::SIGKILL)?;
    for id in 1..=POSTS {
        let post = json!({ "channel": channel, "key": keys.make(), "content": { "text": id.to_string() } });
        raw.send_json(&json!({ "id": id.to_string(), "post": post })).await?;
        sleep(POST_INTERVAL).await;
        if frozen_at == Some(id) {
            send_signal(gateway.pid, libc::SIGSTOP)?;
            sleep(FROZEN).await;
            send_signal(gateway.pid, libc::SIGCONT)?;
        }
    }

    let mut by_seq = BTreeMap::new();
    while by_seq.len() < POSTS as usize {
        let answer = raw.frame().await?;
        ensure!(answer["refused"].is_null(), "{answer}");
        let [seq, id] =
            [&answer["ack"]["seq"], &answer["re"]].map(|number| number.as_str()?.parse::<u64>().ok());
        by_seq.extend(seq.zip(id));
    }
    assert_eq!(Vec::from_iter(by_seq.into_values()), Vec::from_iter(1..=POSTS));
    Ok(())
}
