//! A cell whose links are slow still answers probes. It is reported as gray, drained automatically, and undrained when
//! it has recovered.

use super::multi_cell::fixture::{CellsFixture, Member, serve_options};
use super::wait_until_healthy;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::time::Duration;
use tests::harness::fault_proxy::{FaultProxy, NetworkConditions};
use tests::harness::{LaunchMode, Node, ServeOptions, StartingNode, http, send_signal, step, wait_for_exit};

/// The cell behind the proxies. Its nodes' names sort last, so the other nodes dial them.
const GRAY: &str = "cell-3";
/// A round trip is late from 64 ms, and a gossip probe fails from 100 ms.
const DELAY: Duration = Duration::from_millis(40);
const SETTINGS: [(&str, &str); 3] = [
    ("WAGGLE_ACTORS__AUTO_DRAIN", "true"),
    ("WAGGLE_ACTORS__AUTO_DRAIN_AFTER_MS", "2000"),
    ("WAGGLE_ACTORS__AUTO_UNDRAIN_AFTER_MS", "2000"),
];

/// Restarts a node so that its peers reach it through a proxy.
async fn behind_proxy(cells: &CellsFixture, member: &Member) -> Result<(FaultProxy, Node)> {
    let proxy = FaultProxy::to(&member.address).await?;
    send_signal(member.pid, libc::SIGKILL)?;
    wait_for_exit(&[member.pid]).await?;
    let options = ServeOptions {
        launch: LaunchMode::Again(format!("{}/waggle.toml", member.name)),
        data: Some(cells.fixture.node.data.clone()),
        args: vec!["--set".to_owned(), format!("cluster.advertise={}", proxy.address())],
        ..ServeOptions::default()
    };
    Ok((proxy, StartingNode::spawn(options)?.ready().await?))
}

/// Runs a command until its JSON output satisfies `holds`, and returns that output.
async fn until(
    cells: &CellsFixture,
    verb: &str,
    what: &str,
    holds: impl Fn(&Value) -> bool,
) -> Result<Value> {
    let polling = async {
        loop {
            let (_, output) = cells.run(&[verb, "--json"]).await?;
            let first = serde_json::Deserializer::from_str(&output).into_iter::<Value>().next();
            let output = first.with_context(|| format!("the output of {verb}"))??;
            if holds(&output) {
                return anyhow::Ok(output);
            }
        }
    };
    Box::pin(step(what, polling)).await?
}

/// Scrapes the node that judges for the first cell until it exports this sample.
async fn wait_for_sample(cells: &CellsFixture, sample: &str) -> Result<()> {
    let judge = cells.members_of("cell-1").into_iter().next().context("a node of cell-1")?;
    let url = format!("{}metrics", judge.base_url);
    let scraping = async {
        while !Box::pin(http::send("GET", &url, &[], Vec::new())).await?.text().contains(sample) {}
        anyhow::Ok(())
    };
    step(sample, scraping).await?
}

/// Returns one field of each cell in the output of `status`.
fn of_cells(status: &Value, field: &str) -> Value {
    status["cells"].as_array().into_iter().flatten().map(|cell| cell[field].clone()).collect()
}

#[tokio::test]
async fn slow_cell_is_named_and_drained_until_it_recovers() -> Result<()> {
    let mut serve = serve_options(3, 2);
    serve.env.extend(SETTINGS.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let cells = CellsFixture::open(serve).await?;
    let mut proxied = Vec::new();
    for member in cells.members_of(GRAY) {
        proxied.push(Box::pin(behind_proxy(&cells, &member)).await?);
    }
    wait_until_healthy(&cells.fixture.node).await?;
    let ann = cells.fixture.person("ann").await?;
    let channel = cells.fixture.channel("tea", &[&ann]).await?;

    let set = |conditions| proxied.iter().for_each(|(proxy, _)| proxy.set(conditions));
    set(NetworkConditions { delay: DELAY, ..NetworkConditions::HEALTHY });
    let health = until(&cells, "health", "a gray cell", |health| health["gray_cells"][0].is_object()).await?;
    assert_eq!(health["gray_cells"].as_array().map(Vec::len), Some(1), "{health}");
    let sentence =
        format!("{GRAY} is gray: in the last 15 s, round trips from cell-1 and cell-2 were late in");
    assert!(health["troubles"].to_string().contains(&sentence), "{health}");
    Box::pin(wait_for_sample(&cells, &format!("waggle_cell_gray{{cell=\"{GRAY}\"}} 1\n"))).await?;
    let is_drained = |status: &Value| {
        of_cells(status, "drain_percent") == json!([0, 0, 100]) && of_cells(status, "slots")[2] == 0
    };
    until(&cells, "status", "the automatic drain", is_drained).await?;
    Box::pin(wait_for_sample(&cells, &format!("waggle_cell_drained_ratio{{cell=\"{GRAY}\"}} 1\n"))).await?;
    let post = json!({ "channel": channel, "text": "still served" });
    cells.fixture.node.ok("chat.postMessage", &ann.token, post).await?;

    set(NetworkConditions::HEALTHY);
    let is_undrained = |status: &Value| of_cells(status, "drain_percent") == json!([0, 0, 0]);
    until(&cells, "status", "the automatic undrain", is_undrained).await?;
    let audit: Value = serde_json::from_str(&cells.fixture.node.admin(&["audit", "--json"]).await?)?;
    let is_recorded = |entry: &Value| entry["who"] == "automatic drain" && entry["verb"] == "cluster.drain";
    assert!(audit["entries"].as_array().is_some_and(|entries| entries.iter().any(is_recorded)), "{audit}");
    for (_, node) in proxied {
        node.kill().await?;
    }
    Ok(())
}
