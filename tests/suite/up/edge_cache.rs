//! The edge cache of one node shows writes made at another, also after the workspace log's owner dies.

use crate::prelude::*;
use proto::v1::DirectoryQuery;

#[tokio::test]
async fn a_query_includes_the_callers_write_at_another_node_across_a_failover() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?;
    let log_owner = node.owner(&format!("ws:{}", node.team_id(&ann.token).await?)).await?;
    let others = node.members_except(&log_owner);
    let client = client_at(&others[0].url, &ann.token).await?;
    for round in 0..10 {
        if round == 5 {
            node.kill_nodes(&[&log_owner]).await?;
        }
        let name = format!("round{round}");
        let profile = json!({ "profile": { "display_name": name } });
        http::ok(&others[1].url, "users.profile.set", &ann.token, profile).await?;
        http::ok(&others[1].url, "conversations.create", &ann.token, json!({ "name": name })).await?;
        let query =
            DirectoryQuery { text: "round".into(), users: 5, channels: 20, ..DirectoryQuery::default() };
        let results = step("a query", client.query(query)).await??;
        assert_eq!((&results.users[0].display_name, results.channels.len()), (&name, round + 1));
    }
    Ok(())
}
