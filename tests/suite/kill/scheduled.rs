//! Scheduled messages survive `kill -9`. Each is posted once, at its time or as soon as a node is running again.

use super::recorder::Recorder;
use super::verify;
use crate::prelude::*;

/// Posts a message to learn the node's time, then schedules another for `ms` milliseconds later.
async fn schedule(node: &Node, recorder: &Recorder, person: &TestUser, channel: &str, ms: u64) -> Result<()> {
    let token = &person.token;
    let text = format!("after {ms}");
    let posted = node.ok("chat.postMessage", token, json!({ "channel": channel, "text": "now" })).await?;
    let now = posted["ts"].as_str().and_then(proto::ts::parse).context("a ts")?;
    let later = json!({ "channel": channel, "text": text, "post_at": proto::ts::format(now + ms * 1000) });
    let scheduled = node.ok("chat.scheduleMessage", token, later).await?;
    let id = scheduled["scheduled_message_id"].as_str().context("an id")?;
    let own = recorder.name_of(&format!("user:{}", person.id));
    recorder.oracle.scheduled(&own, id, &recorder.name_of(channel), &text);
    Ok(())
}

#[tokio::test]
async fn messages_that_were_scheduled_before_a_kill_are_posted_once_after_it() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let recorder = Recorder::open(&node).await?;
    let (ann, channel) = node.person_in("ann", "tea").await?;
    // The first message is due roughly while the node is down, and the last after it has restarted.
    for ms in [1000, 2000, 4000] {
        schedule(&node, &recorder, &ann, &channel, ms).await?;
    }
    let node = node.restart().await?;
    let client = node.client(&ann).await?;
    // Eight events: the creation, the join, three posts that fetched the time, and three scheduled messages.
    step("all scheduled messages", client.applied(&channel, 8)).await??;
    // Restart again and schedule one more message. Any duplicate of an earlier message would be posted now.
    let node = node.restart().await?;
    schedule(&node, &recorder, &ann, &channel, 1500).await?;
    client.move_to(node.url());
    step("the last scheduled message", client.applied(&channel, 10)).await??;
    verify::check_run(&node.kill().await?.path(), &recorder, &[]).await?;
    Ok(())
}
