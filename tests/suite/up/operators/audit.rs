//! The audit log, as `waggle admin audit` shows it.

use super::{add_node, audit_log, summary};
use crate::prelude::*;
use cells_operator::Request;
use cells_operator::client::send_request;

#[tokio::test]
async fn changes_are_listed_with_their_outcome_and_without_secrets() -> Result<()> {
    let started_us = cells_machine::wall_clock_us();
    let (node, ann) = Node::with_person("ann", &[]).await?;
    let tokens: Value = serde_json::from_str(&node.operate("token list --json").await?)?;
    assert!(node.admin(&["user", "deactivate", &ann.token, "--workspace", WORKSPACE]).await.is_err());
    node.admin(&["token", "revoke", &ann.token]).await?;
    assert!(node.admin(&["workspace", "create", WORKSPACE]).await.is_err());
    let args = json!({ "user": "ann", "password": "hunter2", "dry_run": true });
    assert!(!send_request(node.operator.as_ref(), &Request { verb: "future.verb".to_owned(), args })?.ok);
    node.admin(&["store", "stat"]).await?;

    let node = node.restart().await?;
    let entries = audit_log(&node.operator).await?;
    let expected = [
        "workspace.create done",
        "user.create done",
        "token.create done",
        "user.deactivate refused",
        "token.revoke done",
        "workspace.create refused",
        "future.verb refused",
    ];
    assert_eq!(summary(&entries), expected);
    assert_eq!((&entries[1]["id"], &entries[1]["args"]["name"]), (&json!(ann.id), &json!("ann")));
    let token_id = &tokens["tokens"][0]["id"];
    assert_eq!((&entries[2]["id"], &entries[4]["args"]["token"]), (token_id, token_id));
    assert_eq!(entries[5]["error"], "refused: name_taken");
    let own = cells_operator::caller::this_process();
    assert_fields(&entries[6], json!({ "who": own.who, "via": "socket", "from": own.from }));
    let period = started_us..cells_machine::wall_clock_us();
    assert!(entries.iter().all(|entry| entry["at_us"].as_u64().is_some_and(|at| period.contains(&at))));

    let data = node.kill().await?;
    let stored = utf8(&fs::read(data.path().join("store.redb"))?);
    assert!(stored.contains("future.verb") && !stored.contains("hunter2") && !stored.contains(&ann.token));
    Ok(())
}

#[tokio::test]
async fn pages_are_bounded_and_join_without_gaps() -> Result<()> {
    let node = Node::acme(&[]).await?;
    for n in 0..104 {
        let args = json!({ "workspace": WORKSPACE, "name": format!("user{n}") });
        assert!(send_request(node.operator.as_ref(), &Request { verb: "user.create".to_owned(), args })?.ok);
    }
    let first = node.admin_json("audit").await?;
    let second = node.admin_json(&format!("audit --before {} --limit 5", string(&first["next"])?)).await?;
    let names = |page: &Value| -> Vec<Value> {
        elements(&page["entries"]).map(|entry| entry["args"]["name"].clone()).collect()
    };
    assert_eq!(names(&first), (4..104).rev().map(|n| format!("user{n}")).collect::<Vec<_>>());
    assert_eq!(names(&second), ["user3", "user2", "user1", "user0", WORKSPACE]);
    assert!(second["next"].is_null());
    assert_eq!(audit_log(&node.operator).await?.len(), 105);
    node.run("admin audit --limit 1").await?.assert_exit(0, &["name=user103", "add: --before "]);
    node.run("admin audit --limit 101").await?.assert_exit(2, &[]);
    node.run("admin audit --before yesterday").await?.assert_exit(2, &[]);
    Ok(())
}

#[tokio::test]
async fn workspaces_and_their_users_cannot_see_the_log() -> Result<()> {
    let (node, ann) = Node::with_person("ann", &[]).await?;
    let log = actors_admin::audit::log_id();
    let workspace = log.workspace.to_string();
    let channel = log.channel.to_string();
    for method in ["conversations.history", "conversations.info", "conversations.join"] {
        let answer =
            node.api(method, &ann.token, json!({ "channel": channel, "team_id": workspace })).await?;
        assert_eq!(answer["error"], "channel_not_found", "{method}");
    }
    for words in [&["workspace", "list"][..], &["store", "stat"]] {
        assert_eq!(node.admin(words).await?.lines().count(), 1 + 1, "{words:?}");
    }
    let zip = node.data.file("export.zip");
    for line in [&format!("export {zip}"), "user create x"] {
        let refused = node.admin_line(&format!("{line} --workspace {workspace}")).await;
        assert_refused(refused, &["there is no workspace"]);
    }
    assert!(node.admin(&["audit", "--json"]).await?.contains("user.create"));
    node.admin(&["export", &zip, "--all", "--workspace", WORKSPACE]).await?;
    let mut archive = zip::ZipArchive::new(std::fs::File::open(&zip)?)?;
    assert!(std::io::read_to_string(archive.by_name("users.json")?)?.contains(&ann.id));
    assert!(!unpacked(zip.as_ref())?.contains("user.create"));
    Ok(())
}

#[tokio::test]
async fn an_import_is_recorded_per_kind_of_batch_and_its_dry_run_not_at_all() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let mut files = json!({
        "users.json": [{ "id": "U0000000001", "name": "ann" }],
        "channels.json": [{ "id": "C0000000001", "name": "tea", "members": ["U0000000001"] }],
    });
    for day in 1..=9 {
        let ts = format!("{}.000100", 1_577_836_800 + (day - 1) * 86_400);
        let message = json!({ "type": "message", "user": "U0000000001", "text": "private words", "ts": ts });
        files[format!("tea/2020-01-0{day}.json")] = json!([message]);
    }
    let import = ["import", &node.data.write_export(files)?, "--workspace", WORKSPACE];
    node.admin(&[&import[..], &["--dry-run"]].concat()).await?;
    assert_eq!(audit_log(&node.operator).await?.len(), 1);
    assert!(node.admin(&import).await?.contains("messages: 9"));
    let entries = audit_log(&node.operator).await?;
    assert_eq!(summary(&entries).iter().filter(|line| *line == "archive.messages done").count(), 1);
    assert!(!json!(entries).to_string().contains("private words"));
    Ok(())
}

#[tokio::test]
async fn every_node_records_and_lists_while_the_others_are_frozen_or_dead() -> Result<()> {
    let node = Node::up(3, &[]).await?;
    let cluster = &node;
    let names = ["node-1", "node-2", "node-3"];
    let sockets = Vec::from_iter(cluster.members().into_iter().map(|member| member.operator));
    cluster.until_healthy().await?;
    let create = async |n: usize| {
        let line = format!("admin user create user{n} --workspace acme");
        run_at(&sockets[n % 3], &line).await?.assert_exit(0, &[]);
        anyhow::Ok(())
    };
    try_join_all((0..12).map(create)).await?;
    assert_eq!(summary(&audit_log(&sockets[0]).await?)[1..], ["user.create done"; 12]);

    // One node of three cannot take over slots, so the owner of any given slot is frozen in at least one round.
    for survivor in [0, 1] {
        let others = names.iter().filter(|name| **name != names[survivor]);
        others.clone().try_for_each(|name| cluster.signal_node(name, libc::SIGSTOP))?;
        let refused = run_at(&sockets[survivor], "cluster forget nobody").await?;
        let entries = audit_log(&sockets[survivor]).await?;
        others.clone().try_for_each(|name| cluster.signal_node(name, libc::SIGCONT))?;
        assert_eq!(refused.stdout + &refused.stderr, "waggle: there is no member \"nobody\"\n");
        assert_eq!(summary(&entries)[13..], vec!["cluster.forget refused"; survivor + 1]);
        assert_eq!(entries[13 + survivor]["node"], names[survivor]);
    }
    cluster.kill_nodes(&names[..2]).await?;
    let listed =
        eventually("the last node to reach the store", async || Ok(audit_log(&sockets[2]).await.ok()));
    assert_eq!(listed.await?.len(), 15);
    Ok(())
}

#[tokio::test]
async fn a_change_that_cannot_be_recorded_is_refused() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    node.kill_nodes(&["store"]).await?;
    let expected = "nothing was changed, because the audit log cannot be written";
    node.run("admin workspace create x").await?.assert_exit(1, &[expected]);
    node.run("cluster status").await?.assert_exit(0, &[]);
    Ok(())
}

#[tokio::test]
async fn a_node_with_only_the_gateway_role_records_its_actions() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let edge = add_node(&node, "edge", "gateway").await?;
    edge.operate("user create ann").await?;
    let entries = audit_log(&node.operator).await?;
    assert_eq!(summary(&entries), ["workspace.create done", "user.create done"]);
    assert_eq!(entries[1]["node"], "edge");
    Ok(())
}
