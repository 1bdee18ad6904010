//! Presence queries and notifications across nodes, including after the node that tracks the user dies.

use super::{owner, processes, wait_until_healthy};
use crate::native::fixture;
use crate::native::fixture::{NodeFixture, TestUser, connected};
use anyhow::{Result, ensure};
use proto::v1::Here;
use proto::v1::server_frame::Frame as Say;
use serde_json::json;
use tests::client::{Client, ClientOptions};
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step, wait_for_exit};

/// Waits until the client's latest presence notification for this user has the given state.
pub(super) async fn wait_for_presence(client: &Client, person: &TestUser, is_active: bool) -> Result<()> {
    let believed = async {
        let mut notice_count = 0;
        loop {
            notice_count += 1;
            let notices = client.notices(notice_count, |frame| presence_in(frame, person).is_some()).await?;
            if notices.last().and_then(|frame| presence_in(frame, person)) == Some(is_active) {
                return anyhow::Ok(());
            }
            notice_count = notices.len();
        }
    };
    Box::pin(step("a presence notification", believed)).await?
}

/// Returns whether a frame reports the user as active, or `None` if it does not mention the user.
pub(super) fn presence_in(frame: &Say, person: &TestUser) -> Option<bool> {
    let Say::Here(Here { active, away }) = frame else { return None };
    let is_among = |users: &[String]| users.contains(&person.id);
    (is_among(active) || is_among(away)).then(|| is_among(active))
}

#[tokio::test]
async fn presence_reaches_watchers_on_any_node_and_survives_a_failover() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..fixture::serve_options(&[]) }).await?;
    wait_until_healthy(&fixture.node).await?;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    // No client connects to the node that tracks bob's presence.
    let presence_owner = owner(&fixture.node, &format!("user:{}", bob.id)).await?;
    let is_other =
        |(name, _, _): &(String, u32, String)| name.starts_with("node-") && *name != presence_owner;
    let urls: Vec<String> =
        processes(&fixture.node)?.into_iter().filter(is_other).map(|(_, _, url)| url).collect();
    let at = |number: usize, person: &TestUser| {
        connected(ClientOptions::new(http::socket_url(&urls[number], "connect"), person.token.clone()))
    };
    let subscriber = at(0, &ann).await?;
    subscriber.watch(&[&bob.id]);
    wait_for_presence(&subscriber, &bob, false).await?;
    let device = at(1, &bob).await?;
    wait_for_presence(&subscriber, &bob, true).await?;

    let dead = fixture.node.pid_of(&presence_owner)?;
    send_signal(dead, libc::SIGKILL)?;
    wait_for_exit(&[dead]).await?;
    let api = format!("{}api/", urls[0]);
    let response = http::api(&api, "users.getPresence", &ann.token, &json!({ "user": bob.id })).await?;
    ensure!(response["ok"] == true, "{response}");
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
