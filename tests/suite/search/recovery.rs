//! Indexing catches up after an upgrade, damage to the index, and the loss of a node.

use super::{SearchFixture, texts};
use crate::native::fixture::{NodeFixture, serve_options};
use anyhow::Result;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use tests::client::KeyGenerator;
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step, wait_for_exit};

/// A change to a file's bytes.
type Damage = fn(Vec<u8>) -> Vec<u8>;

/// Kills the node, lets `between` change its index's files, and starts it again with these settings.
async fn restart(fixture: SearchFixture, env: &[(&str, &str)], between: Damage) -> Result<SearchFixture> {
    let data = fixture.server.node.kill().await?;
    for file in fs::read_dir(data.path().join("search/1")).into_iter().flatten() {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "idx") {
            fs::write(&path, between(fs::read(&path)?))?;
        }
    }
    let server = NodeFixture::reopen(ServeOptions { data: Some(data), ..serve_options(env) }).await?;
    Ok(SearchFixture { server, ann: fixture.ann, bob: fixture.bob, tea: fixture.tea })
}

#[tokio::test]
async fn old_data_is_indexed_and_a_damaged_index_is_rebuilt() -> Result<()> {
    let short_scan = ("WAGGLE_ACTORS__SEARCH_SCAN_MAX", "10");
    let server = NodeFixture::with(&[short_scan, ("WAGGLE_SEARCH__ENABLED", "false")]).await?;
    let mut fixture = SearchFixture::of(server).await?;
    for number in 0..30 {
        fixture.post(&fixture.ann, &fixture.tea, &format!("note {number}")).await?;
    }
    let reply = fixture.search("note").await?;
    assert_eq!((&reply["messages"]["partial"], &reply["warning"]), (&json!(true), &json!("partial_results")));
    assert_eq!(texts(&reply)?.len(), 10);

    let flip: Damage = |bytes| bytes.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == 0)).collect();
    let damages: [(Damage, f64); 4] =
        [(|same| same, 0.0), (|same| same, 0.0), (flip, 1.0), (|_| Vec::new(), 1.0)];
    for (round, (damage, resets)) in damages.into_iter().enumerate() {
        fixture = Box::pin(restart(fixture, &[short_scan], damage)).await?;
        fixture.until_indexed(1, 30).await?;
        assert_eq!(fixture.found("note 0").await?, ["note 0"]);
        assert_eq!(fixture.server.metric("waggle_search_index_resets_total").await?, resets, "round {round}");
        let events = fixture.server.metric("waggle_consumer_events_total").await?;
        assert_eq!(events == 0.0, round == 1, "only an intact index continues at its cursors");
    }
    fixture.control("reindex").await?;
    fixture.until_indexed(1, 30).await
}

/// Posts and deletes messages in many channels while a node is killed. The others must index exactly what remains.
pub(super) async fn check_failover(env: &[(&str, &str)]) -> Result<()> {
    let server = NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..serve_options(env) }).await?;
    let fixture = SearchFixture::of(server).await?;
    let mut channels = Vec::new();
    for number in 0..8 {
        channels.push(fixture.server.channel(&format!("c{number}"), &[&fixture.ann]).await?);
    }
    let (mut keys, mut kept) = (KeyGenerator::default(), BTreeSet::new());
    let until_done = async |method: &str, args: Value| {
        let retries = async {
            loop {
                match http::api(&fixture.server.node.api_url, method, &fixture.ann.token, &args).await {
                    Ok(reply) if reply["ok"] == true || reply["error"] == "message_not_found" => {
                        return reply;
                    }
                    _ => {}
                }
            }
        };
        Box::pin(step(method, retries)).await
    };
    for (number, channel) in (0..64).zip(channels.iter().cycle()) {
        if number == 32 {
            let status: Value = serde_json::from_str(
                &crate::up::cluster(&fixture.server.node, &["status", "--json"]).await?.1,
            )?;
            let pid =
                fixture.server.node.pid_of(if status["asked"] == "node-3" { "node-2" } else { "node-3" })?;
            send_signal(pid, libc::SIGKILL)?;
            wait_for_exit(&[pid]).await?;
        }
        let text = format!("note {number}");
        let post = json!({ "channel": channel, "text": text, "client_msg_id": keys.make() });
        let ts = until_done("chat.postMessage", post).await?["ts"].take();
        match number % 5 {
            0 => _ = until_done("chat.delete", json!({ "channel": channel, "ts": ts })).await?,
            _ => _ = kept.insert(text),
        }
    }
    fixture.until_indexed(2, kept.len()).await?;
    let found = fixture.found("note").await?;
    assert_eq!((found.len(), found.into_iter().collect()), (kept.len(), kept));
    Ok(())
}

#[tokio::test]
async fn every_gateway_indexes_everything_across_a_failover() -> Result<()> {
    Box::pin(check_failover(&[])).await
}
