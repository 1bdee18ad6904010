//! Limits and admission across real nodes.

use super::admission::{TINY_BUDGET, exceed_budget};
use super::limits::{limit, wait_for_refusals};
use crate::native::fixture::{NodeFixture, serve_options};
use crate::up::{owner, processes, wait_until_healthy};
use anyhow::Result;
use std::collections::BTreeMap;
use tests::harness::{LaunchMode, ServeOptions, http, step};

async fn two_nodes(settings: &[(&str, &str)]) -> Result<NodeFixture> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(2), ..serve_options(settings) }).await?;
    wait_until_healthy(&fixture.node).await?;
    Ok(fixture)
}

#[tokio::test]
async fn an_override_reaches_every_owner() -> Result<()> {
    let fixture = two_nodes(&[("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0")]).await?;
    let (ann, mut by_owner) = (fixture.person("ann").await?, BTreeMap::new());
    for number in 0..64 {
        let channel = fixture.channel(&format!("tea{number}"), &[&ann]).await?;
        by_owner.insert(owner(&fixture.node, &channel).await?, channel);
        if by_owner.len() == 2 {
            break;
        }
    }
    assert_eq!(by_owner.len(), 2, "each node owns a channel");
    limit(&fixture, "--messages 1").await?;
    for channel in by_owner.values() {
        wait_for_refusals(&fixture, &ann, channel).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_gateway_over_budget_names_another_one() -> Result<()> {
    let fixture = two_nodes(&[TINY_BUDGET]).await?;
    let ann = fixture.person("ann").await?;
    let gateways = processes(&fixture.node)?.into_iter().filter(|(name, ..)| name != "store");
    let urls: Vec<String> = gateways.map(|(.., url)| http::socket_url(&url, "connect")).collect();
    // A node names the cluster's URL until it has learned the other one's.
    step("the other gateway's URL", async {
        while Box::pin(exceed_budget(&urls[0], &ann)).await?.address.as_ref() != Some(&urls[1]) {}
        anyhow::Ok(())
    })
    .await?
}
