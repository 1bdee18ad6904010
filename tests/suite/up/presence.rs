//! Presence queries and notifications across nodes, including after the node that tracks the user dies.

use crate::prelude::*;
use proto::v1::server_frame::Frame as Say;

/// Waits until the client's latest presence notification for this user has the given state.
pub(super) async fn wait_for_presence(client: &Client, person: &TestUser, is_active: bool) -> Result<()> {
    let is_shown = async || Ok(presences(client, person, 1).await?.last() == Some(&is_active));
    eventually("a presence notification", is_shown).await
}

/// Waits for this many presence notifications about a user. Returns whether each reports the user as active.
pub(crate) async fn presences(client: &Client, of: &TestUser, count: usize) -> Result<Vec<bool>> {
    let state = |notice: &Say| match notice {
        Say::Here(here) if here.active.contains(&of.id) => Some(true),
        Say::Here(here) if here.away.contains(&of.id) => Some(false),
        _ => None,
    };
    Ok(client.notices(count, |notice| state(notice).is_some()).await?.iter().filter_map(state).collect())
}

#[tokio::test]
async fn presence_reaches_watchers_on_any_node_and_survives_a_failover() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    // No client connects to the node that tracks bob's presence.
    let presence_owner = node.owner(&format!("user:{}", bob.id)).await?;
    let others = node.members_except(&presence_owner);
    let at = async |number: usize, person: &TestUser| client_at(&others[number].url, &person.token).await;
    let subscriber = at(0, &ann).await?;
    subscriber.watch(&[&bob.id]);
    wait_for_presence(&subscriber, &bob, false).await?;
    let device = at(1, &bob).await?;
    wait_for_presence(&subscriber, &bob, true).await?;

    node.kill_nodes(&[&presence_owner]).await?;
    http::ok(&others[0].url, "users.getPresence", &ann.token, json!({ "user": bob.id })).await?;
    device.close();
    wait_for_presence(&subscriber, &bob, false).await?;
    let seen = presences(&subscriber, &bob, 3).await?;
    assert_eq!(seen, [false, true, false], "the new owner must not report a connected user as away");
    let _back = at(1, &bob).await?;
    wait_for_presence(&subscriber, &bob, true).await
}

/// Types in both channels until the reader has two indicators from the second. Returns whether the first had any.
async fn hears_both(typist: &Client, reader: &Client, channels: [&str; 2]) -> Result<bool> {
    let count = async |channel: &str| {
        let is_there = |notice: &Say| matches!(notice, Say::Typed(typed) if typed.channel == channel);
        anyhow::Ok(reader.notices(0, is_there).await?.len())
    };
    reader.ping("the server has read `show`").await?;
    let before = [count(channels[0]).await?, count(channels[1]).await?];
    let has_heard = async || {
        for channel in channels {
            typist.typing(channel);
            // The post follows the indicator through the same owner.
            let ack = typist.post(channel, "text", &KeyGenerator::default().make()).await?;
            reader.applied(channel, ack.seq).await?;
        }
        Ok(count(channels[1]).await? >= before[1] + 2)
    };
    eventually("typing indicators", has_heard).await?;
    Ok(count(channels[0]).await? > before[0])
}

#[tokio::test]
async fn typing_is_limited_to_shown_conversations_after_a_reconnect_and_a_failover() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let one = node.create_channel(&ann.token, "one", false).await?;
    let two = node.create_channel(&ann.token, "two", false).await?;
    let one = one.as_str();
    let two = two.as_str();
    for channel in [one, two] {
        node.ok("conversations.join", &bob.token, json!({ "channel": channel })).await?;
    }
    let owner = node.owner(two).await?;
    let others = node.members_except(&owner);
    let typist = client_at(&others[0].url, &ann.token).await?;
    let reader = client_at(&others[1].url, &bob.token).await?;
    assert!(hears_both(&typist, &reader, [one, two]).await?, "without `show`");
    reader.show(&[two]);
    assert!(!hears_both(&typist, &reader, [one, two]).await?);
    reader.disconnect();
    reader.notices(2, |notice| matches!(notice, Say::Welcome(_))).await?;
    assert!(!hears_both(&typist, &reader, [one, two]).await?, "after a reconnect");
    node.kill_nodes(&[&owner]).await?;
    assert!(!hears_both(&typist, &reader, [one, two]).await?, "after a failover");
    reader.show(&[one]);
    assert!(!hears_both(&typist, &reader, [two, one]).await?, "after a switch");
    Ok(())
}

#[tokio::test]
async fn typing_names_its_thread_at_the_owner_and_at_other_nodes() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let channel = node.create_channel(&ann.token, "tea", false).await?;
    node.ok("conversations.join", &bob.token, json!({ "channel": channel })).await?;
    let owner = node.owner(&channel).await?;
    let mut readers = Vec::new();
    for member in node.members() {
        readers.push(RawSocket::at(&member.url, &bob.token).await?);
    }
    for (thread_us, expected) in [(7, json!("7")), (0, Value::Null)] {
        // A session sends at most one indicator in three seconds.
        let mut typist = RawSocket::at(&node.members_except(&owner)[0].url, &ann.token).await?;
        typist.send_json(&json!({ "typing": { "channel": channel, "threadUs": thread_us } })).await?;
        for reader in &mut readers {
            assert_eq!(reader.until("typed").await?["threadUs"], expected);
        }
    }
    Ok(())
}
