//! Presence queries and notifications across nodes, including after the node that tracks the user dies.

use crate::prelude::*;
use proto::v1::Here;
use proto::v1::server_frame::Frame as Say;

/// Waits until the client's latest presence notification for this user has the given state.
pub(super) async fn wait_for_presence(client: &Client, person: &TestUser, is_active: bool) -> Result<()> {
    let is_shown = async || {
        let notices = client.notices(1, |frame| presence_in(frame, person).is_some()).await?;
        Ok(notices.last().and_then(|frame| presence_in(frame, person)) == Some(is_active))
    };
    eventually("a presence notification", is_shown).await
}

/// Returns whether a frame reports the user as active, or `None` if it does not mention the user.
pub(super) fn presence_in(frame: &Say, person: &TestUser) -> Option<bool> {
    let Say::Here(Here { active, away }) = frame else { return None };
    let is_among = |users: &[String]| users.contains(&person.id);
    (is_among(active) || is_among(away)).then(|| is_among(active))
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
    let notices = subscriber.notices(3, |frame| presence_in(frame, &bob).is_some()).await?;
    let notices: Vec<Option<bool>> = notices.iter().map(|frame| presence_in(frame, &bob)).collect();
    assert_eq!(
        notices,
        [Some(false), Some(true), Some(false)],
        "the new owner must not report a connected user as away"
    );
    let _back = at(1, &bob).await?;
    wait_for_presence(&subscriber, &bob, true).await
}
