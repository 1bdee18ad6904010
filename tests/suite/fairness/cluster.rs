//! Limits and admission across real nodes.

use super::admission::{TINY_BUDGET, exceed_budget};
use super::limits::{limit, wait_for_refusals};
use crate::prelude::*;

#[tokio::test]
async fn an_override_reaches_every_owner() -> Result<()> {
    let node = Node::up_healthy(2, &[("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0")]).await?;
    let ann = node.person("ann").await?;
    let mut by_owner = BTreeMap::new();
    for number in 0..64 {
        let channel = node.channel(&format!("tea{number}"), &[&ann]).await?;
        by_owner.insert(node.owner(&channel).await?, channel);
        if by_owner.len() == 2 {
            break;
        }
    }
    assert_eq!(by_owner.len(), 2, "each node owns a channel");
    limit(&node, "--messages 1").await?;
    for channel in by_owner.values() {
        wait_for_refusals(&node, &ann, channel).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_gateway_over_budget_names_another_one() -> Result<()> {
    let node = Node::up_healthy(2, &[TINY_BUDGET]).await?;
    let ann = node.person("ann").await?;
    let urls = Vec::from_iter(node.members().iter().map(Process::connect_url));
    // A node names the cluster's URL until it has learned the other one's.
    let is_named = async || Ok(exceed_budget(&urls[0], &ann).await?.address.as_ref() == Some(&urls[1]));
    eventually("the other gateway's URL", is_named).await
}
