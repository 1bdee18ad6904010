//! The Rust client as programs use it: events that are taken from a bounded queue, and errors at the first attempt.

use crate::prelude::*;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame;
use std::process::Stdio;
use tests::client::{ClientBuilder, ClientError, ConnectError, QUEUED_EVENTS_MAX};
use tests::harness::binary;
use tokio::io::{AsyncBufReadExt, BufReader};

#[tokio::test]
async fn a_program_that_falls_behind_still_gets_responses_and_every_event_in_order() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    let (reader, mut events) = step("Ann", ClientBuilder::new(node.options(&ann)).connect()).await??;
    let (writer, _) = step("Bob", ClientBuilder::new(node.options(&bob)).connect()).await??;
    step("the channel", reader.following(1)).await??;
    let first = reader.cursors().get(&channel).context("a cursor")? + 1;
    let posts = QUEUED_EVENTS_MAX + 1000;
    for sent in (0..posts).step_by(500) {
        burst(&writer, &channel, "hello", 500.min(posts - sent)).await?;
    }
    eventually("a full queue", async || Ok(reader.stats().applied >= QUEUED_EVENTS_MAX as u64)).await?;
    assert!(reader.stats().applied < posts as u64, "the client stopped reading");

    let last = acked(&reader, &channel, "still here").await?.seq;
    let mut expected = first;
    while expected <= last {
        let (name, event) = step("an event", events.next()).await??;
        if name == channel {
            assert_eq!(event.seq, expected);
            expected += 1;
        }
    }
    assert!(reader.events(&channel).is_empty(), "events that were taken are not kept");
    Ok(())
}

#[tokio::test]
async fn presence_is_watched_again_after_a_reconnect() -> Result<()> {
    let (node, ann) = Node::with_person("ann", &[]).await?;
    let (client, _) = step("Ann", ClientBuilder::new(node.options(&ann)).connect()).await??;
    client.watch(&[&ann.id]);
    while !matches!(step("presence", client.next_notice()).await??, Frame::Here(_)) {}
    client.disconnect();
    while !matches!(step("a welcome", client.next_notice()).await??, Frame::Welcome(_)) {}
    while !matches!(step("presence again", client.next_notice()).await??, Frame::Here(_)) {}
    assert_eq!(client.stats().welcomes, 2);
    Ok(())
}

#[tokio::test]
async fn a_wrong_url_or_token_is_reported_at_once() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let failure = async |url: &str| {
        let connecting = ClientBuilder::new(ClientOptions::new(url, "xoxp-unknown")).connect();
        step("a failure", connecting).await?.err().context("an error")
    };
    assert_eq!(failure(&node.url()).await?, ConnectError::Refused(ClientError::Handshake(401)));
    for url in ["", "not a URL", &node.base_url] {
        assert!(matches!(failure(url).await?, ConnectError::Unreachable(_)), "{url}");
    }
    Ok(())
}

#[tokio::test]
async fn the_example_answers_ping() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let (ann, bot, channel) = node.pair_in(["ann", "robo"], "tea").await?;
    let mut example = tokio::process::Command::new(binary("examples/ping_bot")?);
    let mut example =
        example.args([node.url(), bot.token]).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut lines = BufReader::new(example.stdout.take().context("it is piped")?).lines();
    assert_eq!(step("the example", lines.next_line()).await??, Some(format!("connected as {}", bot.id)));
    let mut client = node.client(&ann).await?;
    client.post(&channel, "ping", &KeyGenerator::default().make()).await?;
    loop {
        let (_, event) = step("the answer", client.next_event()).await??;
        if let Some(Body::Posted(posted)) = event.body.filter(|_| event.sender == bot.id) {
            assert_eq!(posted.content.context("content")?.text, "pong");
            return Ok(());
        }
    }
}
