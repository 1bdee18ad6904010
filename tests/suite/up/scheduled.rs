//! Scheduled messages in a cluster in which a node dies before they are due.

use crate::prelude::*;

/// The number of users, each of whom schedules one message. It is large enough that the killed node owns some of their
/// logs.
const PEOPLE: usize = 8;
/// How far ahead the messages are scheduled. It leaves time to schedule all of them and to kill a node.
const AHEAD_US: u64 = 5_000_000;

#[tokio::test]
async fn scheduled_messages_are_posted_once_despite_a_node_failure() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let users = node.people("person", PEOPLE).await?;
    let channel = node.channel("tea", &users.iter().collect::<Vec<_>>()).await?;
    let client = node.client(&users[0]).await?;
    let posted = node.post(&users[0].token, &channel, "now").await?;
    let now = posted["ts"].as_str().and_then(proto::ts::parse).context("a ts")?;
    for (number, person) in users.iter().enumerate() {
        let post_at = proto::ts::format(now + AHEAD_US);
        let later = json!({ "channel": channel, "text": number.to_string(), "post_at": post_at });
        node.ok("chat.scheduleMessage", &person.token, later).await?;
    }
    send_signal(node.pid_of("node-2")?, libc::SIGKILL)?;
    // The creation, one join per user, the immediate message, and one scheduled message per user.
    step("all messages", client.applied(&channel, 2 + 2 * PEOPLE as u64)).await??;
    let page = step("the log", client.range(&channel, 0, 100)).await??;
    let posts = page.events.iter().filter(|event| event.us >= now + AHEAD_US);
    let mut texts: Vec<String> = posts.filter_map(text_of).collect();
    texts.sort_unstable();
    assert_eq!(texts, (0..PEOPLE).map(|number| number.to_string()).collect::<Vec<_>>());
    Ok(())
}
