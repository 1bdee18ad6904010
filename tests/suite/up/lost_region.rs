//! A storing region whose processes are killed: where its clients go, and what its operator sees.

use super::storing_regions::admin;
use crate::prelude::*;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const POSTS: usize = 60;

/// Gives the second region an address that is known before it starts.
async fn relay(listener: TcpListener, to: &str) -> Result<()> {
    let mut connections = JoinSet::new();
    loop {
        let mut client = listener.accept().await?.0;
        let mut server = TcpStream::connect(to).await?;
        connections.spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
    }
}

async fn protect(regions: &Value) -> Result<()> {
    admin(&regions[0], "workspace standby --workspace acme --region region-2 --mode sync").await?;
    let row = async || admin(&regions[1], "workspace home --workspace acme").await;
    eventually("a ready standby", async || Ok(row().await.is_ok_and(|row| row.contains("ready")))).await
}

async fn lose_home(home: &Node) -> Result<()> {
    let regions = &home.ready["regions"];
    let ann = home.person("ann").await?;
    let channel = home.channel("talk", &[&ann]).await?;
    protect(regions).await?;
    let options = ClientOptions { backoff_base_ms: 100, ..home.options(&ann) };
    let sender = connected(options.clone()).await?;
    let reader = connected(options).await?;
    let keys = Vec::from_iter((0..POSTS).map(|_| KeyGenerator::default().make()));
    let first = sender.post(&channel, &keys[0], &keys[0]).await?;
    let posts = try_join_all(keys[1..POSTS - 1].iter().map(|key| sender.post(&channel, key, key)));
    let failover = async {
        reader.applied(&channel, first.seq + 1).await?;
        home.kill_nodes(&["node-1", "store"]).await?;
        admin(&regions[1], "region failover --from region-1").await
    };
    futures::try_join!(async { anyhow::Ok(posts.await?) }, failover)?;
    let last = sender.post(&channel, &keys[POSTS - 1], &keys[POSTS - 1]).await?;
    assert_eq!(last.seq - first.seq + 1, POSTS as u64);
    for client in [sender, reader] {
        client.applied(&channel, last.seq).await?;
        let texts = Vec::from_iter(client.events(&channel).iter().filter_map(text_of));
        assert!(texts.len() == POSTS && keys.iter().all(|key| texts.contains(key)), "{texts:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_sender_and_a_reader_follow_a_failover_and_get_each_post_once() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let urls = format!("actors.region_urls=http://{}", listener.local_addr()?);
    let serve =
        serve_options(&[]).up(1).args(&["--storing-regions", "2", "--region-rtt-ms", "20", "--set", &urls]);
    let home = Node::open(serve).await?;
    let second = home.ready["regions"][1]["base_url"].as_str().and_then(|url| url.split('/').nth(2));
    tokio::select! {
        failed = relay(listener, second.context("the second region's address")?) => failed,
        done = step("the loss of the home", Box::pin(lose_home(&home))) => done?,
    }
}

fn two_regions() -> ServeOptions {
    serve_options(&[]).up(1).args(&["--storing-regions", "2", "--region-rtt-ms", "2"])
}

#[tokio::test]
async fn a_region_whose_store_alone_has_died_forwards_its_clients_to_the_new_home() -> Result<()> {
    let (home, ann, channel) = Node::with_channel(two_regions()).await?;
    let regions = &home.ready["regions"];
    let bob = home.person("bob").await?;
    protect(regions).await?;
    let reader = home.client(&ann).await?;
    home.kill_nodes(&["store"]).await?;
    admin(&regions[1], "region failover --from region-1").await?;
    // The gateway has seen only Ann's token.
    for token in [&ann.token, &bob.token] {
        eventually("the new home", async || Ok(home.api("auth.test", token, json!({})).await?["ok"] == true))
            .await?;
    }
    home.post(&ann.token, &channel, "forwarded").await?;
    let has_post =
        async || Ok(reader.events(&channel).iter().filter_map(text_of).any(|text| text == "forwarded"));
    eventually("the post at a client that only reads", has_post).await?;
    assert_ne!(Browser::at(&home.base_url).ok("info", json!({})).await?["workspace"], Value::Null);
    Ok(())
}

#[tokio::test]
async fn health_fails_after_an_override_until_sync_is_restored() -> Result<()> {
    let home = Node::open(two_regions()).await?;
    let regions = &home.ready["regions"];
    protect(regions).await?;
    home.signal_node("region-2-node-1", libc::SIGSTOP)?;
    let overridden = admin(&regions[0], "region override --lost region-2 --json").await;
    home.signal_node("region-2-node-1", libc::SIGCONT)?;
    assert!(overridden?.contains("in async instead of sync"));
    let (code, health) = home.until_health(|health| !health.contains("unreachable")).await?;
    assert!(code == Some(1) && health.contains("--region region-2 --mode sync"), "{health}");
    protect(regions).await?;
    eventually("a healthy region", async || Ok(home.cluster(&["health"]).await?.0 == Some(0))).await
}
