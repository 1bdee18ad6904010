//! Somebody goes on writing while the owner of their channel is replaced.

use super::{owner, processes, well};
use crate::kill::within;
use crate::native::raw::{Heard, Raw};
use crate::native::stage::{self, Stage};
use anyhow::{Context, Result, bail, ensure};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use tests::client::Keys;
use tests::harness::{Program, Serve, http, send};

/// Fewer than a connection may have under way, over as long as a failover takes.
const POSTS: u64 = 30;
const APART: Duration = Duration::from_millis(30);
/// Longer than a post waits for an owner, and shorter than a client for its gateway.
const FROZEN: Duration = Duration::from_secs(16);
/// By this post the first ones have been tried several times, and the owner is not replaced yet.
const FROZEN_AT: u64 = 7;

#[tokio::test]
async fn posts_that_wait_for_the_next_owner_stand_in_the_order_in_which_they_were_sent() -> Result<()> {
    write_through_a_failover(3, None).await
}

#[tokio::test]
async fn posts_that_wait_at_a_gateway_while_it_is_frozen_are_taken_when_it_goes_on() -> Result<()> {
    write_through_a_failover(5, Some(FROZEN_AT)).await
}

async fn write_through_a_failover(nodes: usize, frozen_at: Option<u64>) -> Result<()> {
    let stage = Stage::open(Serve { program: Program::Up(nodes), ..stage::plain(&[]) }).await?;
    let ann = stage.person("ann").await?;
    let (channel, mut keys) = (stage.channel("tea", &[&ann]).await?, Keys::default());
    well(&stage.node).await?;
    let (owner, all) = (owner(&stage.node, &channel).await?, processes(&stage.node)?);
    let (_, gateway, url) =
        all.iter().find(|(name, ..)| *name != owner && name != "store").context("another node")?;
    let (mut raw, _) = Raw::welcomed(&http::socket_url(url, "connect"), &ann.token, json!([])).await?;

    send(stage.node.pid_of(&owner)?, libc::SIGKILL)?;
    for id in 1..=POSTS {
        let post = json!({ "channel": channel, "key": keys.make(), "content": { "text": id.to_string() } });
        raw.say(&json!({ "id": id.to_string(), "post": post })).await?;
        let _ = within(APART, std::future::pending::<()>()).await;
        if frozen_at == Some(id) {
            send(*gateway, libc::SIGSTOP)?;
            let _ = within(FROZEN, std::future::pending::<()>()).await;
            send(*gateway, libc::SIGCONT)?;
        }
    }

    let mut by_seq = BTreeMap::new();
    while by_seq.len() < POSTS as usize {
        let Heard::Frame(answer) = raw.hear().await? else { bail!("the connection has ended") };
        ensure!(answer["refused"].is_null(), "{answer}");
        let [seq, id] =
            [&answer["ack"]["seq"], &answer["re"]].map(|number| number.as_str()?.parse::<u64>().ok());
        by_seq.extend(seq.zip(id));
    }
    assert_eq!(Vec::from_iter(by_seq.into_values()), Vec::from_iter(1..=POSTS));
    Ok(())
}
