//! Two regions of real processes, with a delaying proxy in front of every node.

use super::cell_traffic::{COPIES, POSTS, counts, increase, post, subscribe};
use super::multi_cell::clients::{SlackSocket, cell_of, follow};
use super::multi_cell::fixture::CellsFixture;
use super::presence::{presence_in, wait_for_presence};
use super::wait_until_healthy;
use crate::native::fixture::{self, NodeFixture, TestUser, connected};
use crate::serve::{text, waggle};
use anyhow::{Context, Result, ensure};
use proto::v1::server_frame::Frame;
use serde_json::{Value, json};
use std::time::Duration;
use tests::client::{Client, ClientOptions, KeyGenerator};
use tests::harness::{LaunchMode, ScratchDir, ServeOptions, http, step};

const ROUND_TRIP: Duration = Duration::from_millis(100);
const HOME_CELL: &str = "cell-1";
const REMOTE_CELL: &str = "cell-2";

/// Starts two regions of two nodes each. Returns the cluster and the URL of the remote region's load balancer.
async fn start() -> Result<(CellsFixture, String)> {
    let mut serve = ServeOptions { launch: LaunchMode::Up(2), ..fixture::serve_options(&[]) };
    serve
        .args
        .extend(["--regions", "2", "--region-rtt-ms", &ROUND_TRIP.as_millis().to_string()].map(String::from));
    let env = serve.env.clone();
    let cells = CellsFixture::around(NodeFixture::open(serve).await?, env);
    cells.until_status("the remote gateways to be up", |status| status["regions"][1]["up"] == 2).await?;
    Box::pin(wait_until_healthy(&cells.fixture.node)).await?;
    let url =
        cells.fixture.node.ready["regions"][1]["base_url"].as_str().context("a second region")?.to_owned();
    Ok((cells, url))
}

/// Calls `rtm.connect` at an address, until it names a gateway in this cell.
async fn rtm_url(cells: &CellsFixture, base_url: &str, user: &TestUser, cell: &str) -> Result<String> {
    let asking = async {
        loop {
            let answer =
                http::api(&format!("{base_url}api/"), "rtm.connect", &user.token, &json!({})).await?;
            let url = answer["url"].as_str().with_context(|| format!("no URL in {answer}"))?;
            if cell_of(cells, url).as_deref() == Some(cell) {
                return Ok(url.to_owned());
            }
        }
    };
    Box::pin(step(&format!("{base_url} to name a gateway in {cell}"), asking)).await?
}

async fn client_at(base_url: &str, user: &TestUser) -> Result<Client> {
    connected(ClientOptions::new(http::socket_url(base_url, "connect"), user.token.clone())).await
}

/// Runs a command that must be refused with this message.
async fn refused(cells: &CellsFixture, words: &[&str], message: &str) -> Result<()> {
    let (code, printed) = cells.run(words).await?;
    ensure!(code == Some(1) && printed.contains(message), "{words:?} exited with {code:?}: {printed}");
    Ok(())
}

/// Searches at a remote gateway, until the result comes from an index. That gateway must have none of its own.
async fn search_remotely(cells: &CellsFixture, user: &TestUser) -> Result<()> {
    let (gateway, query) =
        (cells.members_of(REMOTE_CELL).remove(0), json!({ "query": "17 -18 after:2020-01-01" }));
    loop {
        let url = format!("{}api/", gateway.base_url);
        let answer = http::api(&url, "search.messages", &user.token, &query).await?;
        ensure!(
            answer["messages"]["total"] == 1 && answer["messages"]["matches"][0]["text"] == "17",
            "{answer}"
        );
        let metrics =
            http::send("GET", &format!("{}metrics", gateway.base_url), &[], Vec::new()).await?.text();
        if metrics.lines().any(|line| line.starts_with("waggle_searches_total") && line.contains("\"index\""))
        {
            let has_index = |name: &str| cells.fixture.node.data.path().join(name).join("search").exists();
            ensure!(has_index("node-1") && !has_index(&gateway.name), "only home gateways keep an index");
            return Ok(());
        }
    }
}

#[tokio::test]
async fn a_message_crosses_once_and_a_lost_region_disturbs_nothing() -> Result<()> {
    let (mut cells, _) = start().await?;
    let ann = cells.fixture.person("ann").await?;
    let (channel, all) = (cells.fixture.channel("tea", &[&ann]).await?, cells.members());
    let (status, mut keys) = (cells.json(&["status"]).await?, KeyGenerator::default());
    let region = |name: &str, is_home: bool, cell: &str| {
        json!({
            "region": name, "is_home": is_home, "cells": [cell], "nodes": 2, "up": 2, "drain_percent": 0
        })
    };
    assert_eq!(
        status["regions"],
        json!([region("region-1", true, HOME_CELL), region("region-2", false, REMOTE_CELL)])
    );
    let regions: Vec<&Value> =
        status["nodes"].as_array().into_iter().flatten().map(|node| &node["region"]).collect();
    assert_eq!(json!(regions), json!(["region-1", "region-1", "region-2", "region-2", "region-1"]));

    let at_home = subscribe(&cells.members_of(HOME_CELL), &ann).await?;
    let remote = subscribe(&cells.members_of(REMOTE_CELL), &ann).await?;
    let before = counts(&all, COPIES, "").await?;
    #[allow(
        clippy::disallowed_methods,
        reason = "a lower bound on real time shows that the proxy is in the path"
    )]
    let began = std::time::Instant::now();
    post(&remote[0], &at_home.iter().chain(&remote).collect::<Vec<_>>(), &channel, &mut keys).await?;
    ensure!(began.elapsed() >= ROUND_TRIP * POSTS as u32, "the posts did not pass the delaying proxy");
    let copies = increase(&before, counts(&all, COPIES, "").await?);
    assert_eq!(copies[&(HOME_CELL.to_owned(), REMOTE_CELL.to_owned())], POSTS, "{copies:?}");

    Box::pin(step("a remote search to use the home region's index", search_remotely(&cells, &ann))).await??;

    cells.kill(REMOTE_CELL).await?;
    cells.until_status("the remote region to be down", |status| status["regions"][1]["up"] == 0).await?;
    refused(&cells, &["health"], "region-2 is down or cut off").await?;
    refused(&cells, &["drain", "region-1"], "cannot drain region-1: it is the last region").await?;
    post(&at_home[0], &at_home.iter().collect::<Vec<_>>(), &channel, &mut keys).await?;
    cells.restart(REMOTE_CELL).await?;
    // The clients of the lost region resume from their cursors.
    post(&at_home[0], &at_home.iter().chain(&remote).collect::<Vec<_>>(), &channel, &mut keys).await?;
    assert_eq!(remote[1].events(&channel), at_home[1].events(&channel));
    Box::pin(wait_until_healthy(&cells.fixture.node)).await
}

#[tokio::test]
async fn a_drain_moves_a_regions_users_and_their_presence_stays() -> Result<()> {
    let (cells, remote_url) = start().await?;
    let (ann, bob) = (cells.fixture.person("ann").await?, cells.fixture.person("bob").await?);
    let (channel, home_url) =
        (cells.fixture.channel("tea", &[&ann, &bob]).await?, cells.members()[0].base_url.clone());
    rtm_url(&cells, &home_url, &ann, HOME_CELL).await?;
    let mut rtm = SlackSocket::open(&rtm_url(&cells, &remote_url, &ann, REMOTE_CELL).await?).await?;
    let (watcher, traveller) = (client_at(&home_url, &ann).await?, client_at(&remote_url, &bob).await?);
    assert_eq!(cell_of(&cells, &traveller.home()).as_deref(), Some(REMOTE_CELL));
    watcher.watch(&[&bob.id]);
    wait_for_presence(&watcher, &bob, true).await?;

    refused(&cells, &["drain", "region-9"], "there is no region, cell or node named \"region-9\"").await?;
    refused(&cells, &["drain", "region-2", "--percent", "10"], "cannot drain a part of region region-2")
        .await?;
    refused(&cells, &["undrain", "region-2"], "there is no drain of region-2").await?;
    let (_, dry_run) = cells.run(&["drain", "region-2", "--dry-run"]).await?;
    ensure!(dry_run.contains("2 connections would move to region-1; nothing was changed"), "{dry_run}");

    let moving = async {
        let url = rtm.until("reconnect_url").await?["url"].as_str().context("a URL")?.to_owned();
        drop(rtm);
        anyhow::Ok((SlackSocket::open(&url).await?, url))
    };
    let words = ["drain", "region-2"];
    let (answer, (mut rtm, url)) = tokio::try_join!(Box::pin(cells.json(&words)), Box::pin(moving))?;
    assert_eq!((&answer["order"]["next"], &answer["order"]["slots"]), (&json!("region-1"), &json!(0)));
    assert_eq!(cell_of(&cells, &url).as_deref(), Some(HOME_CELL));
    assert_eq!(follow(&cells, &traveller, 1).await?.0.as_deref(), Some(HOME_CELL));
    for member in cells.members() {
        assert_eq!(member.readiness().await?, if member.cell == REMOTE_CELL { "drained" } else { "ready" });
    }
    rtm_url(&cells, &remote_url, &ann, HOME_CELL).await?;
    refused(&cells, &["drain", "region-1"], "it is the last region").await?;

    cells.json(&["undrain", "region-2"]).await?;
    rtm_url(&cells, &remote_url, &bob, REMOTE_CELL).await?;
    traveller.move_to(http::socket_url(&cells.members_of(REMOTE_CELL)[0].base_url, "connect"));
    traveller.disconnect();
    step("a third welcome", traveller.notices(3, |frame| matches!(frame, Frame::Welcome(_)))).await??;
    let ack =
        step("an ack", traveller.post(&channel, "back again", &KeyGenerator::default().make())).await??;
    step("a delivery", watcher.applied(&channel, ack.seq)).await??;
    assert_eq!(rtm.until("message").await?["text"], "back again");
    let seen = watcher.notices(1, |frame| presence_in(frame, &bob).is_some()).await?;
    assert_eq!(seen.iter().map(|frame| presence_in(frame, &bob)).collect::<Vec<_>>(), [Some(true)]);
    Ok(())
}

#[tokio::test]
async fn a_gateway_with_wrong_settings_about_regions_does_not_start() -> Result<()> {
    let mut serve = ServeOptions { launch: LaunchMode::Up(1), ..fixture::serve_options(&[]) };
    serve.args.extend(["--regions", "2"].map(String::from));
    let mut cells = CellsFixture::around(NodeFixture::open(serve).await?, Vec::new());
    cells.stop_node("node-2").await?;
    let data: &ScratchDir = &cells.fixture.node.data;
    let file = data.path().join("node-2/waggle.toml").display().to_string();
    for (setting, message) in [
        ("cluster.home_region=mars", "names the unknown region mars: the seed node-1 is in region-1"),
        ("node.region=the moon", "node.region: \"the moon\" is not a valid region name"),
        ("node.roles=gateway,channels", "a node in region-2 can only have the role \"gateway\""),
        ("cluster.seeds=", "a node in region-2 needs the address of a node in region-1"),
    ] {
        let output = waggle(&["serve", "--config", &file, "--set", setting], &[]).await?;
        let stderr = text(&output.stderr);
        ensure!(!output.status.success() && stderr.contains(message), "{setting}: {stderr}");
    }
    Ok(())
}
