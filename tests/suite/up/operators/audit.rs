//! The audit log, as `waggle admin audit` shows it.

use super::{audit_log, summary};
use crate::prelude::*;
use cells_operator::Request;
use cells_operator::client::send_request;

#[tokio::test]
async fn changes_are_listed_with_their_outcome_and_without_secrets() -> Result<()> {
    let started_us = cells_machine::wall_clock_us();
    let node = Node::acme(&[]).await?;
    let ann = node.person("ann").await?;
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
    assert_eq!(
        json!([entries[6]["who"], entries[6]["via"], entries[6]["from"]]),
        json!([own.who, "socket", own.from])
    );
    let period = started_us..cells_machine::wall_clock_us();
    assert!(entries.iter().all(|entry| entry["at_us"].as_u64().is_some_and(|at| period.contains(&at))));

    let data = node.kill().await?;
    let stored = std::fs::read(data.path().join("store.redb"))?;
    let stored = String::from_utf8_lossy(&stored);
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
    let page = async |words: &[&str]| -> Result<Value> {
        Ok(serde_json::from_str(&node.admin(&[&["audit", "--json"], words].concat()).await?)?)
    };
    let first = page(&[]).await?;
    let second = page(&["--before", first["next"].as_str().context("a cursor")?, "--limit", "5"]).await?;
    let names = |page: &Value| -> Vec<Value> {
        elements(&page["entries"]).map(|entry| entry["args"]["name"].clone()).collect()
    };
    assert_eq!(names(&first), (4..104).rev().map(|n| format!("user{n}")).collect::<Vec<_>>());
    assert_eq!(names(&second), ["user3", "user2", "user1", "user0", WORKSPACE]);
    assert!(second["next"].is_null());
    assert_eq!(audit_log(&node.operator).await?.len(), 105);
    let audit = ["admin", "--node", &node.operator, "audit"];
    let (_, printed) = run_waggle(&[&audit, &["--limit", "1"]]).await?;
    assert!(printed.contains("name=user103") && printed.contains("add: --before "), "{printed}");
    for bad in [["--limit", "101"], ["--before", "yesterday"]] {
        assert_eq!(run_waggle(&[&audit, &bad]).await?.0, Some(2), "{bad:?}");
    }
    Ok(())
}

#[tokio::test]
async fn workspaces_and_their_users_cannot_see_the_log() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let ann = node.person("ann").await?;
    let log = actors_admin::audit::log_id();
    let (workspace, channel) = (log.workspace.to_string(), log.channel.to_string());
    for method in ["conversations.history", "conversations.info", "conversations.join"] {
        let answer =
            node.api(method, &ann.token, json!({ "channel": channel, "team_id": workspace })).await?;
        assert_eq!(answer["error"], "channel_not_found", "{method}");
    }
    for words in [&["workspace", "list"][..], &["store", "stat"]] {
        assert_eq!(node.admin(words).await?.lines().count(), 1 + 1, "{words:?}");
    }
    let zip = node.data.root().join("export.zip").display().to_string();
    for words in [&["export", zip.as_str()][..], &["user", "create", "x"]] {
        let refusal = node.admin(&[words, &["--workspace", &workspace]].concat()).await.unwrap_err();
        assert!(refusal.to_string().contains("there is no workspace"), "{refusal}");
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
    let folder = node.data.root().join("export");
    std::fs::create_dir_all(folder.join("tea"))?;
    let write = |name: &str, value: Value| std::fs::write(folder.join(name), value.to_string());
    write("users.json", json!([{ "id": "U0000000001", "name": "ann" }]))?;
    write("channels.json", json!([{ "id": "C0000000001", "name": "tea", "members": ["U0000000001"] }]))?;
    for day in 1..=9 {
        let ts = format!("{}.000100", 1_577_836_800 + (day - 1) * 86_400);
        let message = json!({ "type": "message", "user": "U0000000001", "text": "private words", "ts": ts });
        write(&format!("tea/2020-01-0{day}.json"), json!([message]))?;
    }
    let import = ["import", folder.to_str().context("UTF-8")?, "--workspace", WORKSPACE];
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
    let (cluster, names) = (&node, ["node-1", "node-2", "node-3"]);
    let sockets = Vec::from_iter(cluster.members().into_iter().map(|member| member.operator));
    cluster.until_healthy().await?;
    let create = async |n: usize| {
        let words = ["user", "create", &format!("user{n}"), "--workspace", WORKSPACE];
        let (code, printed) = run_waggle(&[&["admin", "--node", &sockets[n % 3]], &words]).await?;
        ensure!(code == Some(0), "{printed}");
        Ok(())
    };
    try_join_all((0..12).map(create)).await?;
    assert_eq!(summary(&audit_log(&sockets[0]).await?)[1..], ["user.create done"; 12]);

    // One node of three cannot take over slots, so the owner of any given slot is frozen in at least one round.
    for survivor in [0, 1] {
        let others = names.iter().filter(|name| **name != names[survivor]);
        let pids = others.map(|name| cluster.pid_of(name)).collect::<Result<Vec<_>>>()?;
        pids.iter().try_for_each(|pid| send_signal(*pid, libc::SIGSTOP))?;
        let refused = run_waggle(&[&["cluster", "--node", &sockets[survivor], "forget", "nobody"]]).await;
        let entries = audit_log(&sockets[survivor]).await;
        pids.iter().try_for_each(|pid| send_signal(*pid, libc::SIGCONT))?;
        assert_eq!(refused?.1, "waggle: there is no member \"nobody\"\n");
        let entries = entries?;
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
    let (code, printed) =
        run_waggle(&[&["admin", "--node", &node.operator, "workspace", "create", "x"]]).await?;
    let expected = "nothing was changed, because the audit log cannot be written";
    assert!(code == Some(1) && printed.contains(expected), "{printed}");
    assert_eq!(run_waggle(&[&["cluster", "--node", &node.operator, "status"]]).await?.0, Some(0));
    Ok(())
}

#[tokio::test]
async fn a_node_with_only_the_gateway_role_records_its_actions() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let folder = node.data.path().join("credentials").display().to_string();
    node.admin(&["cluster", "cert", "edge", "--role", "gateway", "--credentials", &folder]).await?;
    let settings = [
        ("WAGGLE_NODE__NAME", "edge"),
        ("WAGGLE_NODE__ROLES", "gateway"),
        ("WAGGLE_CLUSTER__CREDENTIALS", &folder),
        ("WAGGLE_CLUSTER__SEEDS", &node.process("store")?.address),
        ("WAGGLE_CLUSTER__STORE", "store"),
    ];
    let edge = Node::serve(serve_options(&settings)).await?;
    edge.operate("user create ann").await?;
    let entries = audit_log(&node.operator).await?;
    assert_eq!(summary(&entries), ["workspace.create done", "user.create done"]);
    assert_eq!(entries[1]["node"], "edge");
    Ok(())
}
