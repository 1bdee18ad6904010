//! A workspace's audit log.

use crate::fixtures::browser::member;
use crate::prelude::*;

fn find<'a>(page: &'a Value, verb: &str) -> Option<&'a Value> {
    page["entries"].as_array()?.iter().find(|entry| entry["verb"] == verb)
}

#[tokio::test]
async fn administrators_read_their_own_workspaces_entries_until_they_expire() -> Result<()> {
    let node = Node::demo(&["actors.retention_interval_ms=100"]).await?;
    let mut owner = Browser::signed_in(&node, "admin").await?;
    let mut ordinary = member(&node, "marker").await?;
    let stranger = node.workspace_of("other", "stranger").await?;
    let owner_id = owner.ok("token", json!({})).await?["user"]["id"].clone();
    let member_id = ordinary.ok("token", json!({})).await?["user"]["id"].clone();
    owner.ok("admin/audit.retention.set", json!({ "period": "2 weeks" })).await?;

    let page = owner.ok("admin/workspace.audit", json!({ "workspace": "other" })).await?;
    let set = find(&page, "audit.retention.set").unwrap();
    assert_eq!(json!([set["who"], set["via"], set["outcome"]]), json!([owner_id, "user", "done"]));
    let joined = find(&page, "channel.join").unwrap();
    assert_fields(joined, json!({ "via": "socket", "from": "", "/args/user": member_id }));
    assert!(!page.to_string().contains("marker") && !page.to_string().contains(stranger.trim()), "{page}");
    assert!(node.operate("audit").await?.contains("audit.retention.set"));
    assert_eq!(ordinary.error("admin/workspace.audit", json!({})).await?, "403 not_admin");
    for verb in ["audit.list", "workspace.create", "user.link", "operator.revoke"] {
        assert_eq!(owner.error(&format!("admin/{verb}"), json!({})).await?, "404 not_found");
    }

    let refusal = owner.error("admin/audit.retention.set", json!({ "period": "6m" })).await?;
    assert_eq!(refusal, "400 invalid_arguments");
    assert_eq!(owner.ok("admin/audit.retention.show", json!({})).await?["period"], "14d");
    owner.ok("admin/audit.retention.set", json!({ "period": "1s" })).await?;
    eventually("the entries expire", async || Ok(node.operate("audit").await?.trim() == "none")).await?;
    assert!(node.admin(&["audit", "--workspace", "other"]).await?.contains(stranger.trim()));
    assert!(node.admin(&["audit"]).await?.contains("name=marker"), "the operators' log does not expire");
    Ok(())
}

#[tokio::test]
async fn an_operators_revocation_is_recorded_in_the_tokens_workspace() -> Result<()> {
    let node = Node::serve(ServeOptions::default()).await?;
    let token = node.token("admin").await?;
    node.admin(&["token", "revoke", token.trim()]).await?;
    assert_refused(node.admin(&["token", "revoke", "xoxb-unknown"]).await, &["there is no token"]);

    let entries = node.operate("audit --json").await?;
    assert_eq!(entries.matches("token.revoke").count(), 1, "{entries}");
    assert!(!entries.contains(token.trim()), "{entries}");
    Ok(())
}
