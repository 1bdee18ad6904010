//! What native, RTM and Socket Mode clients and load balancers see of a drain.

use crate::prelude::*;
use proto::v1::server_frame::Frame;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Error;

/// Returns the cell of the gateway to which a WebSocket URL leads.
pub(crate) fn cell_of(cells: &Node, url: &str) -> Option<String> {
    let mut members = cells.members().into_iter();
    members.find(|member| url.starts_with(&http::socket_url(&member.url, ""))).map(|member| member.cell)
}

/// Calls a method that returns a socket URL, until the URL is in this cell. Nodes learn of gateways at different times.
pub(crate) async fn url_in(
    cells: &Node,
    base_url: &str,
    cell: &str,
    method: &str,
    token: &str,
) -> Result<String> {
    let named = async || {
        let url = string(&http::ok(base_url, method, token, json!({})).await?["url"])?;
        Ok((cell_of(cells, &url).as_deref() == Some(cell)).then_some(url))
    };
    eventually(&format!("{method} to name a gateway in {cell}"), named).await
}

/// Waits for a client's next go-away and for its reconnection. Returns the cell that it was sent to, and its delay.
pub(crate) async fn follow(cells: &Node, client: &Client, number: usize) -> Result<(Option<String>, u32)> {
    let notices =
        step("a go-away", client.notices(number, |frame| matches!(frame, Frame::GoAway(_)))).await??;
    let Frame::GoAway(away) = &notices[number - 1] else { anyhow::bail!("not a go-away") };
    ensure!(away.reason == "moved" && away.delay_ms <= 5000, "{away:?}");
    step("a new welcome", client.notices(number + 1, |frame| matches!(frame, Frame::Welcome(_)))).await??;
    Ok((cell_of(cells, &away.address), away.delay_ms))
}

#[tokio::test]
async fn clients_of_every_kind_follow_their_workspace_and_readiness_follows_the_drain() -> Result<()> {
    let cells = Node::cells(3, 2).await?;
    let front = &cells.base_url;
    let (ann, channel) = cells.person_in("ann", "tea").await?;
    let app = cells.operate("app create greeter").await?;
    let app_token = app.split(['=', '\n']).find(|word| word.starts_with("xapp-")).context("an app token")?;
    let home = cells.home_of("tea").await?;
    let mut rtm = RawSocket::greeted(&url_in(&cells, front, &home, "rtm.connect", &ann.token).await?).await?;
    let mut app =
        RawSocket::greeted(&url_in(&cells, front, &home, "apps.connections.open", app_token).await?).await?;
    let old_gateway = cells.members_of(&home)[0].connect_url();
    let connect = |_| connected(ClientOptions { url: old_gateway.clone(), ..cells.options(&ann) });
    let natives = try_join_all((0..4).map(connect)).await?;
    assert_eq!(cell_of(&cells, &natives[0].home()).as_ref(), Some(&home));

    let moving = async {
        let url = rtm.until_type("reconnect_url").await?["url"].as_str().context("a URL")?.to_owned();
        rtm.until_type("goodbye").await?;
        assert_eq!(app.until_type("disconnect").await?["reason"], "refresh_requested");
        drop((rtm, app));
        anyhow::Ok((RawSocket::greeted(&url).await?, url))
    };
    let words = ["drain", home.as_str()];
    let (_, (mut rtm, rtm_url)) = tokio::try_join!(Box::pin(cells.cluster_json(&words)), Box::pin(moving))?;
    let new_home = cells.home_of("tea").await?;
    ensure!(new_home != home && cell_of(&cells, &rtm_url).as_ref() == Some(&new_home), "{rtm_url}");
    url_in(&cells, front, &new_home, "apps.connections.open", app_token).await?;
    let moved: BTreeSet<_> =
        try_join_all(natives.iter().map(|client| follow(&cells, client, 1))).await?.into_iter().collect();
    ensure!(moved.len() == natives.len(), "every client has its own time: {moved:?}");
    ensure!(moved.iter().all(|(cell, _)| cell.as_ref() == Some(&new_home)), "{moved:?}");
    cells.until_empty(&home).await?;
    for member in cells.members() {
        assert_eq!(member.readiness().await?, if member.cell == home { "drained" } else { "ready" });
    }
    let ack = acked(&natives[0], &channel, "still here").await?;
    step("a delivery", natives[1].applied(&channel, ack.seq)).await??;
    assert_eq!(rtm.until_type("message").await?["text"], "still here");

    let is_refused = async || {
        Ok(matches!(connect_async(&old_gateway).await, Err(Error::Http(reply)) if reply.status() == 503))
    };
    eventually("the drained gateway to refuse sockets", is_refused).await?;
    cells.cluster_json(&["undrain", &home]).await?;
    for client in &natives {
        assert_eq!(follow(&cells, client, 2).await?.0.as_ref(), Some(&home));
    }
    rtm.until_type("goodbye").await?;
    assert_eq!(cells.members_of(&home)[0].readiness().await?, "ready");
    Ok(())
}

/// Two cells have no majority without each other, so only the drain can move the frozen cell's slots.
#[tokio::test]
async fn frozen_cell_is_drained_without_a_majority_and_loses_its_connections() -> Result<()> {
    // No client gives up by itself during this test.
    let serve = serve_options(&[("WAGGLE_ACTORS__PING_INTERVAL_MS", "600000")]).cells(2, 2);
    let cells = Node::balanced(serve).await?;
    let warning = "if cell-1 or cell-2 is lost, the remaining cells cannot form a majority";
    cells.cluster_exits("health", 0, warning).await?;
    let (ann, channel) = cells.person_in("ann", "tea").await?;
    let home = cells.home_of("tea").await?;
    let clients = try_join_all((0..8).map(|_| cells.client(&ann))).await?;
    cells
        .until_status("sessions in the home cell", |status| cell_total(status, &home, "sessions") > 0)
        .await?;

    cells.signal_cell(&home, libc::SIGSTOP)?;
    // As many commands as nodes, so that some would reach a frozen node in their turn.
    let status = ["status"];
    try_join_all((0..4).map(|_| cells.cluster_json(&status))).await?;
    cells.cluster_json(&["drain", &home]).await?;
    cells.until_empty(&home).await?;
    for client in &clients {
        acked(client, &channel, "anybody?").await?;
    }

    cells.signal_cell(&home, libc::SIGCONT)?;
    cells.until_up().await?;
    cells.until_empty(&home).await
}
