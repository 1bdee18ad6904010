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
    let (ann, bob) = (node.person("ann").await?, node.person("bob").await?);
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
