//! The edge cache of one node shows writes made at another, also after the workspace log's owner dies.

use super::{owner, processes, wait_until_healthy};
use crate::native::fixture;
use crate::native::fixture::{NodeFixture, connected};
use anyhow::{Context, Result, ensure};
use proto::v1::DirectoryQuery;
use serde_json::json;
use tests::client::ClientOptions;
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step, wait_for_exit};

#[tokio::test]
async fn a_query_includes_the_callers_write_at_another_node_across_a_failover() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..fixture::serve_options(&[]) }).await?;
    wait_until_healthy(&fixture.node).await?;
    let ann = fixture.person("ann").await?;
    let me = fixture.node.ok("auth.test", &ann.token, json!({})).await?;
    let log_owner =
        owner(&fixture.node, &format!("ws:{}", me["team_id"].as_str().context("a workspace")?)).await?;
    let is_other = |(name, _, _): &(String, u32, String)| name.starts_with("node-") && *name != log_owner;
    let urls: Vec<String> =
        processes(&fixture.node)?.into_iter().filter(is_other).map(|(_, _, url)| url).collect();
    let client =
        connected(ClientOptions::new(http::socket_url(&urls[0], "connect"), ann.token.clone())).await?;
    let api = format!("{}api/", urls[1]);
    for round in 0..10 {
        if round == 5 {
            let dead = fixture.node.pid_of(&log_owner)?;
            send_signal(dead, libc::SIGKILL)?;
            wait_for_exit(&[dead]).await?;
        }
        let name = format!("round{round}");
        let profile = json!({ "profile": { "display_name": name } });
        for (method, args) in
            [("users.profile.set", profile), ("conversations.create", json!({ "name": name }))]
        {
            let response = http::api(&api, method, &ann.token, &args).await?;
            ensure!(response["ok"] == true, "{method}: {response}");
        }
        let query =
            DirectoryQuery { text: "round".into(), users: 5, channels: 20, ..DirectoryQuery::default() };
        let results = step("a query", client.query(query)).await??;
        assert_eq!(
            (results.users[0].display_name.as_str(), results.channels.len()),
            (name.as_str(), round + 1)
        );
    }
    Ok(())
}
