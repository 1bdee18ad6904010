//! Lazy start, pushed profiles and dormancy, as clients of a real node see them.

use crate::prelude::*;
use proto::v1::DirectoryQuery;
use proto::v1::event::Body;
use tests::client::ClientBuilder;

/// Reads up to the next post, and returns the sorted names of the users that were pushed before it.
async fn pushed_before_post(socket: &mut RawSocket) -> Result<Vec<String>> {
    let mut names = Vec::new();
    loop {
        let frame = socket.frame().await?;
        let users = elements(&frame["profiles"]["users"]);
        names.extend(users.map(|user| user["name"].as_str().unwrap_or_default().to_owned()));
        if frame["deliver"]["events"][0]["posted"].is_object() {
            names.sort();
            return Ok(names);
        }
    }
}

#[tokio::test]
async fn profiles_precede_a_message_once_and_only_on_request() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let cy = node.person("cy").await?;
    let tea = node.channel("tea", &[&ann, &bob]).await?;
    let open = async |seq: u64, profiles: bool| {
        let mut socket = RawSocket::json(&node.url(), &ann.token).await?;
        let hello = json!({ "profiles": profiles, "cursors": [{ "channel": tea, "seq": seq }] });
        socket.ask(json!({ "id": "1", "hello": hello }), "welcome").await?;
        anyhow::Ok(socket)
    };
    let mut asking = Box::pin(open(3, true)).await?;
    let mut released = Box::pin(open(3, false)).await?;
    node.post(&bob.token, &tea, &format!("<@{}> and <@UNOBODY>", cy.id)).await?;
    assert_eq!(pushed_before_post(&mut asking).await?, ["bob", "cy"]);
    let dee = node.person("dee").await?;
    node.post(&bob.token, &tea, &format!("<@{}> meet <@{}|dee>", cy.id, dee.id)).await?;
    assert_eq!(pushed_before_post(&mut asking).await?, ["dee"], "only the user who is new to the connection");
    let mention = json!({ "type": "user", "user_id": ann.id });
    let blocks = json!([{ "type": "rich_text", "elements": [{ "type": "rich_text_section", "elements": [mention] }] }]);
    node.ok("chat.postMessage", &bob.token, json!({ "channel": tea, "text": "hi", "blocks": blocks }))
        .await?;
    assert_eq!(pushed_before_post(&mut asking).await?, ["ann"]);
    for _ in 0..3 {
        assert!(pushed_before_post(&mut released).await?.is_empty());
    }
    let replayed = pushed_before_post(&mut Box::pin(open(3, true)).await?).await?;
    assert_eq!(replayed, ["ann", "bob", "cy", "dee"]);
    Ok(())
}

#[tokio::test]
async fn the_rust_client_starts_lazily_and_keeps_pushed_profiles_current() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let ann = node.person("ann").await?;
    let bob = node.person("bob").await?;
    let cy = node.person("cy").await?;
    let tea = node.channel("tea", &[&ann, &bob]).await?;
    node.post(&bob.token, &tea, "<!channel> tea is ready").await?;
    // These do not fit on one page.
    for number in 0..100 {
        node.ok("conversations.create", &ann.token, json!({ "name": format!("room{number}") })).await?;
    }
    let connecting = ClientBuilder::new(node.options(&ann)).with_profiles().connect();
    let (client, mut events) = step("connecting", connecting).await??;
    client.open(&[&bob.id]).await?;
    let screen = step("the first screen", client.first_screen()).await??;
    let names: Vec<_> = screen.users.iter().map(|user| user.name.as_str()).collect();
    assert_eq!((screen.workspace_name.as_str(), screen.conversations.len()), ("acme", 102));
    assert_eq!(names, ["ann", "bob"]);
    let own =
        screen.conversations.iter().find(|own| own.channel.as_ref().is_some_and(|channel| channel.id == tea));
    assert_eq!(own.map(|own| (own.unread, own.mentions)), Some((1, 1)));

    assert_eq!(client.profile(&cy.id), None);
    node.post(&bob.token, &tea, &format!("<@{}>", cy.id)).await?;
    while !matches!(step("the post", events.next()).await??.1.body, Some(Body::Posted(_))) {}
    assert_eq!(client.profile(&cy.id).context("a profile")?.name, "cy");
    node.ok("users.profile.set", &cy.token, json!({ "profile": { "display_name": "Cyrus" } })).await?;
    while !matches!(step("the change", events.next()).await??.1.body, Some(Body::UserChanged(_))) {}
    assert_eq!(client.profile(&cy.id).context("a profile")?.display_name, "Cyrus");
    Ok(())
}

#[tokio::test]
async fn a_dormant_workspace_leaves_memory_fires_its_timers_and_wakes() -> Result<()> {
    let settings = [("WAGGLE_ACTORS__DORMANT_AFTER_MS", "300"), ("WAGGLE_ACTORS__CHANNEL_IDLE_MS", "1000")];
    let (node, ann, tea) = Node::with_channel(serve_options(&settings)).await?;
    let query = || DirectoryQuery { text: "a".into(), users: 1, ..DirectoryQuery::default() };
    let client = node.client(&ann).await?;
    client.query(query()).await?;
    node.until_metric("channel_server_channels_per_host", 0.0..=0.0).await?;
    assert!(node.metric("waggle_edge_cache_bytes").await? > 0.0, "a silent connection keeps it awake");

    let now_us = client.post(&tea, "now", "").await?.us;
    let post_at = proto::ts::format(now_us + 5_000_000);
    let later = json!({ "channel": tea, "text": "later", "post_at": post_at });
    node.ok("chat.scheduleMessage", &ann.token, later).await?;
    client.close();
    let kept = [
        "waggle_workspaces_awake",
        "waggle_edge_cache_bytes",
        "channel_server_channels_per_host",
        "waggle_idle_tails",
    ];
    for gauge in kept {
        node.until_metric(gauge, 0.0..=0.0).await?;
    }
    let loads = node.metric("waggle_edge_cache_loads_total").await?;
    node.until_metric("waggle_rings_total", 1.0..).await?;

    let client = node.client_from(&ann, &tea, 3).await?;
    step("the scheduled message", client.applied(&tea, 4)).await??;
    assert!(client.events(&tea)[0].us >= now_us + 5_000_000);
    assert_eq!(client.query(query()).await?.users[0].name, "ann");
    assert_eq!(node.metric("waggle_edge_cache_loads_total").await?, loads + 1.0);
    assert!(node.metric("waggle_edge_cache_lookups_total").await? >= 2.0);
    assert!((0.0..1.0).contains(&node.metric("edge_cache_hit_rate").await?), "waking was a miss");
    Ok(())
}

#[tokio::test]
async fn the_workspace_log_shows_addresses_only_with_their_scope() -> Result<()> {
    let (node, ann) = Node::with_person("ann", &[]).await?;
    let log = format!("ws:{}", node.team_id(&ann.token).await?);
    for (name, scopes, is_shown) in
        [("bob", "rtm:stream", false), ("cy", "rtm:stream,users:read.email", true)]
    {
        let token = node.operate(&format!("token create --user {} --scope {scopes}", ann.id)).await?;
        let mut socket = RawSocket::at(&node.base_url, &token).await?;
        let address = format!("{name}@example.com");
        node.admin(&["user", "create", "--workspace", WORKSPACE, name, "--email", &address]).await?;
        let mut live = String::new();
        while !live.contains("userAdded") {
            live = socket.until("deliver").await?.to_string();
        }
        socket.send_json(&json!({ "id": "2", "range": { "channel": log, "limit": 100 } })).await?;
        for shown in [live, socket.until("page").await?.to_string()] {
            assert!(shown.contains(name) && shown.contains(&address) == is_shown, "{shown}");
        }
    }
    Ok(())
}
