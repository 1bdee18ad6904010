//! What native, RTM and Socket Mode clients and load balancers see of a drain.

use super::fixture::{CellsFixture, serve_options, total};
use crate::kill::within;
use crate::native::fixture::{WORKSPACE, connected};
use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use futures::future::try_join_all;
use proto::v1::server_frame::Frame;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use tests::client::{Client, ClientOptions, KeyGenerator};
use tests::harness::{http, step};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

/// An RTM or Socket Mode connection.
pub(crate) struct SlackSocket(WebSocketStream<MaybeTlsStream<TcpStream>>);

impl SlackSocket {
    pub(crate) async fn open(url: &str) -> Result<Self> {
        let mut socket = Self(Box::pin(step("a socket", connect_async(url))).await??.0);
        socket.until("hello").await?;
        Ok(socket)
    }
    /// Returns the next frame of this type.
    pub(crate) async fn until(&mut self, kind: &str) -> Result<Value> {
        loop {
            let message =
                step(kind, self.0.next()).await?.with_context(|| format!("closed before {kind}"))??;
            let frame: Value = serde_json::from_slice(&message.into_data()).unwrap_or_default();
            if frame["type"] == kind {
                return Ok(frame);
            }
        }
    }
}

/// Returns the cell of the gateway to which a WebSocket URL leads.
pub(crate) fn cell_of(cells: &CellsFixture, url: &str) -> Option<String> {
    let mut members = cells.members().into_iter();
    members.find(|member| url.starts_with(&http::socket_url(&member.base_url, ""))).map(|member| member.cell)
}

/// Calls a method that returns a socket URL, until the URL is in this cell. Nodes learn of gateways at different times.
async fn url_in(cells: &CellsFixture, cell: &str, method: &str, token: &str) -> Result<String> {
    let asking = async {
        loop {
            let answer = cells.fixture.node.ok(method, token, json!({})).await?;
            let url = answer["url"].as_str().context("a URL")?;
            if cell_of(cells, url).as_deref() == Some(cell) {
                return Ok(url.to_owned());
            }
        }
    };
    Box::pin(step(&format!("{method} to name a gateway in {cell}"), asking)).await?
}

/// Waits until a gateway answers a WebSocket handshake with status 503.
async fn until_refused(url: &str) {
    while !matches!(connect_async(url).await, Err(Error::Http(response)) if response.status() == 503) {
        within(Duration::from_millis(100), std::future::pending::<()>()).await;
    }
}

/// Waits for a client's next go-away and for its reconnection. Returns the cell that it was sent to, and its delay.
pub(crate) async fn follow(
    cells: &CellsFixture,
    client: &Client,
    number: usize,
) -> Result<(Option<String>, u32)> {
    let notices =
        step("a go-away", client.notices(number, |frame| matches!(frame, Frame::GoAway(_)))).await??;
    let Frame::GoAway(away) = &notices[number - 1] else { anyhow::bail!("not a go-away") };
    ensure!(away.reason == "moved" && away.delay_ms <= 5000, "{away:?}");
    step("a new welcome", client.notices(number + 1, |frame| matches!(frame, Frame::Welcome(_)))).await??;
    Ok((cell_of(cells, &away.address), away.delay_ms))
}

#[tokio::test]
async fn clients_of_every_kind_follow_their_workspace_and_readiness_follows_the_drain() -> Result<()> {
    let cells = CellsFixture::start(3, 2).await?;
    let (fixture, ann) = (&cells.fixture, cells.fixture.person("ann").await?);
    let channel = fixture.channel("tea", &[&ann]).await?;
    let app = fixture.node.admin(&["app", "create", "--workspace", WORKSPACE, "greeter"]).await?;
    let app_token = app.split(['=', '\n']).find(|word| word.starts_with("xapp-")).context("an app token")?;
    let home = cells.home_of("tea").await?;
    let mut rtm = SlackSocket::open(&url_in(&cells, &home, "rtm.connect", &ann.token).await?).await?;
    let mut app =
        SlackSocket::open(&url_in(&cells, &home, "apps.connections.open", app_token).await?).await?;
    let old_gateway = http::socket_url(&cells.members_of(&home)[0].base_url, "connect");
    let connect = |_| connected(ClientOptions { url: old_gateway.clone(), ..fixture.options(&ann) });
    let natives = try_join_all((0..4).map(connect)).await?;
    assert_eq!(cell_of(&cells, &natives[0].home()).as_ref(), Some(&home));

    let moving = async {
        let url = rtm.until("reconnect_url").await?["url"].as_str().context("a URL")?.to_owned();
        rtm.until("goodbye").await?;
        assert_eq!(app.until("disconnect").await?["reason"], "refresh_requested");
        drop((rtm, app));
        anyhow::Ok((SlackSocket::open(&url).await?, url))
    };
    let words = ["drain", home.as_str()];
    let (_, (mut rtm, rtm_url)) = tokio::try_join!(Box::pin(cells.json(&words)), Box::pin(moving))?;
    let new_home = cells.home_of("tea").await?;
    ensure!(new_home != home && cell_of(&cells, &rtm_url).as_ref() == Some(&new_home), "{rtm_url}");
    url_in(&cells, &new_home, "apps.connections.open", app_token).await?;
    let moved: BTreeSet<_> =
        try_join_all(natives.iter().map(|client| follow(&cells, client, 1))).await?.into_iter().collect();
    ensure!(moved.len() == natives.len(), "every client has its own time: {moved:?}");
    ensure!(moved.iter().all(|(cell, _)| cell.as_ref() == Some(&new_home)), "{moved:?}");
    cells.until_empty(&home).await?;
    for member in cells.members() {
        assert_eq!(member.readiness().await?, if member.cell == home { "drained" } else { "ready" });
    }
    let ack =
        step("an ack", natives[0].post(&channel, "still here", &KeyGenerator::default().make())).await??;
    step("a delivery", natives[1].applied(&channel, ack.seq)).await??;
    assert_eq!(rtm.until("message").await?["text"], "still here");

    Box::pin(step("the drained gateway to refuse sockets", until_refused(&old_gateway))).await?;
    cells.json(&["undrain", &home]).await?;
    for client in &natives {
        assert_eq!(follow(&cells, client, 2).await?.0.as_ref(), Some(&home));
    }
    rtm.until("goodbye").await?;
    assert_eq!(cells.members_of(&home)[0].readiness().await?, "ready");
    Ok(())
}

/// Two cells have no majority without each other, so only the drain can move the frozen cell's slots.
#[tokio::test]
async fn frozen_cell_is_drained_without_a_majority_and_loses_its_connections() -> Result<()> {
    let mut serve = serve_options(2, 2);
    // No client gives up by itself during this test.
    serve.env.push(("WAGGLE_ACTORS__PING_INTERVAL_MS".to_owned(), "600000".to_owned()));
    let cells = CellsFixture::open(serve).await?;
    let (code, issues) = cells.run(&["health"]).await?;
    ensure!(
        code == Some(1)
            && issues.contains("if cell-1 or cell-2 is lost, the remaining cells cannot form a majority"),
        "{issues}"
    );
    let ann = cells.fixture.person("ann").await?;
    let channel = cells.fixture.channel("tea", &[&ann]).await?;
    let home = cells.home_of("tea").await?;
    let clients = try_join_all((0..8).map(|_| cells.fixture.client(&ann))).await?;
    cells.until_status("sessions in the home cell", |status| total(status, &home, "sessions") > 0).await?;

    cells.signal(&home, libc::SIGSTOP)?;
    // As many commands as nodes, so that some would reach a frozen node in their turn.
    let status = ["status"];
    try_join_all((0..4).map(|_| cells.json(&status))).await?;
    cells.json(&["drain", &home]).await?;
    cells.until_empty(&home).await?;
    for client in &clients {
        let key = KeyGenerator::default().make();
        step("an ack while the cell is frozen", client.post(&channel, "anybody?", &key)).await??;
    }

    cells.signal(&home, libc::SIGCONT)?;
    cells.until_up().await?;
    cells.until_empty(&home).await
}
