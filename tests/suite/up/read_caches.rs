//! Cached tokens, history and views follow the writes of other nodes, also after an owner dies.

use crate::prelude::*;

/// Repeats a call at `url` until the node at `counter_url` counts a cache hit.
async fn until_cached(
    url: &str,
    token: &str,
    channel: &str,
    (counter_url, name): (&str, &str),
) -> Result<()> {
    let series = format!("{name}{{source=\"cache\"}}");
    let before = metrics::read(counter_url, &series, &[]).await?;
    let hits = async || {
        http::call(url, "conversations.history", token, json!({ "channel": channel })).await?;
        Ok(metrics::read(counter_url, &series, &[]).await? != before)
    };
    eventually("a cache hit", hits).await
}

#[tokio::test]
async fn caches_follow_revocations_and_deletions_at_other_nodes_across_a_failover() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?.token;
    let bob = node.person("bob").await?.token;
    let channel = &node.create_channel(&ann, "cached", false).await?;
    let log_owner = node.owner(channel).await?;
    let mut nodes = node.members();
    nodes.sort_by_key(|member| member.name == log_owner);
    let [reader, writer, owner_url] = [0, 1, 2].map(|number| nodes[number].url.as_str());

    for url in [reader, writer, owner_url] {
        until_cached(url, &bob, channel, (url, "waggle_identity_lookups_total")).await?;
    }
    ensure!(http::call(writer, "auth.revoke", &bob, json!({})).await?["revoked"] == true);
    for url in [reader, writer, owner_url] {
        assert_eq!(http::call(url, "auth.test", &bob, json!({})).await?["error"], "token_revoked");
    }

    until_cached(reader, &ann, channel, (owner_url, "waggle_history_pages_total")).await?;
    let newest = async || {
        let page = http::ok(reader, "conversations.history", &ann, json!({ "channel": channel })).await?;
        anyhow::Ok(page["messages"][0]["text"].clone())
    };
    for round in 0..3 {
        let before = newest().await?;
        let posted =
            http::call(writer, "chat.postMessage", &ann, json!({ "channel": channel, "text": "draft" }))
                .await?;
        if round == 1 {
            node.kill_nodes(&[&log_owner]).await?;
        }
        assert_eq!(newest().await?, "draft");
        let args = json!({ "channel": channel, "ts": posted["ts"], "text": "final" });
        for (method, expected) in [("chat.update", json!("final")), ("chat.delete", before)] {
            let response = http::call(writer, method, &ann, args.clone()).await?;
            assert_eq!(newest().await?, expected, "{method}: {response}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn marks_and_removals_hold_at_all_nodes_after_the_owner_is_killed() -> Result<()> {
    let node = Node::up_healthy(3, &[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let channel = &node.create_channel(&ann.token, "read", true).await?;
    let log_owner = node.owner(channel).await?;
    let mut nodes = node.members();
    nodes.sort_by_key(|member| member.name == log_owner);
    let at = async |node: usize, token: &str, method: &str, mut args: Value| {
        args["channel"] = json!(channel);
        http::call(&nodes[node].url, method, token, args).await
    };
    let has_activity =
        async || Ok(at(0, &bob.token, "activity.list", json!({})).await?["items"][0]["is_unread"] == true);
    for round in 0..3 {
        at(1, &ann.token, "conversations.invite", json!({ "users": bob.id })).await?;
        let posted =
            at(1, &ann.token, "chat.postMessage", json!({ "text": format!("<@{}>", bob.id) })).await?;
        if round == 1 {
            ensure!(metrics::read(&nodes[2].url, "waggle_view_reads_total", &["\"cache\""]).await? > 0.0);
            node.kill_nodes(&[&log_owner]).await?;
        }
        eventually("the mention", has_activity).await?;
        let mark = json!({ "ts": posted["ts"] });
        assert_eq!(at(0, &bob.token, "conversations.mark", mark.clone()).await?["ok"], true);
        let receipts = at(1, &ann.token, "conversations.receipts", json!({})).await?;
        assert_eq!(receipts["receipts"], json!([{ "user": bob.id, "ts": posted["ts"] }]));
        let counts = http::call(&nodes[1].url, "inbox.counts", &bob.token, json!({})).await?;
        assert_eq!(counts["activity"], json!([]));
        at(1, &ann.token, "conversations.kick", json!({ "user": bob.id })).await?;
        for method in ["conversations.mark", "conversations.receipts", "conversations.history"] {
            let reply = at(0, &bob.token, method, mark.clone()).await?;
            assert_eq!(reply["error"], "channel_not_found", "{method}");
        }
    }
    Ok(())
}

mod postgres {
    use crate::prelude::*;
    use actors_store::{Append, Appended, BatchId, LogId, Store, ViewWrite};
    use cells_machine::{Machine, Threads};
    use cells_store_postgres::{Config, connect};
    use proto::id::UserId;
    use proto::v1::event::Body;
    use proto::v1::{Event, UserChanged};
    use tests::harness::postgres::new_url;

    const MESSAGES: usize = 10;
    const SEARCHES: usize = 10;

    /// Renames a user under the epoch of the log's last writer, as an append of that owner would that commits late.
    async fn rename_as_earlier_owner(url: &str, user: &str, name: &str) -> Result<()> {
        let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
        let store = connect(&machine.host(), &Config::default().with_url(url)).await?;
        let (workspace, _) = store.workspaces().await?.remove(0);
        let log = LogId::of_workspace(&workspace);
        let user = UserId::parse(user)?;
        let (bucket, head) = store.head(&log).await?.context("a head")?;
        let mut row = store.user(&workspace, &user).await?.context("a user")?;
        name.clone_into(&mut row.name);
        let body = Some(Body::UserChanged(UserChanged::default()));
        let event =
            Event { seq: head.tail + 1, us: head.last_us + 1, epoch: head.epoch, body, ..Event::default() };
        let append = Append {
            slot: actors_channel::router::Router::slot(&log),
            log,
            bucket,
            tail: head.tail,
            epoch: head.epoch,
            batch: BatchId([1; 16]),
            followed: event.seq,
            events: vec![event],
            views: vec![ViewWrite::User { user, row }],
        };
        ensure!(store.append(append).await? == Appended::Applied);
        Ok(())
    }

    #[tokio::test]
    async fn a_search_after_a_restart_reads_few_rows_and_notices_a_late_append() -> Result<()> {
        let url = new_url();
        let node = Node::open(serve_options(&[]).set(&["actors.api_rate_factor=0"]).args(&["--store", &url]))
            .await?;
        let (ann, channel) = node.person_in("ann", "notes").await?;
        for _ in 0..MESSAGES {
            node.post(&ann.token, &channel, "honey").await?;
        }
        let node = node.restart().await?;
        let has_sender = async |name: &str| {
            let found = node.ok("search.messages", &ann.token, json!({ "query": "honey" })).await?;
            Ok(found["messages"]["matches"][MESSAGES - 1]["username"] == name)
        };
        eventually("the index", async || has_sender("ann").await).await?;
        let calls = async |operation: &str| {
            metrics::read(&node.base_url, "waggle_store_calls_total", &[&format!("\"{operation}\"")]).await
        };
        let before = (calls("user").await?, calls("member_and_conversation").await?);
        for _ in 0..SEARCHES {
            ensure!(has_sender("ann").await?);
        }
        assert!(calls("user").await? - before.0 < SEARCHES as f64, "the sender comes from the cache");
        assert_eq!(calls("member_and_conversation").await? - before.1, SEARCHES as f64);

        Box::pin(rename_as_earlier_owner(&url, &ann.id, "anne")).await?;
        eventually("the late append", async || has_sender("anne").await).await
    }
}
