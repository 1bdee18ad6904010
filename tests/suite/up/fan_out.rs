//! Fan-out between nodes: a message is copied once per gateway that has subscribers, regardless of their number.

use crate::prelude::*;

const NODES: usize = 4;
/// The number of subscribers at each gateway.
const LISTENERS: usize = 3;
const POSTS: u64 = 20;

/// Returns three metrics summed over all nodes: the events that were fanned out, and the two metrics that count their
/// copies.
async fn fan_out_counts(urls: &[String]) -> Result<[u64; 3]> {
    let mut counts = [0; 3];
    for url in urls {
        let names = ["waggle_events_total", "waggle_fanout_copies_total", "fan_out_ratio_sum"];
        for (count, name) in counts.iter_mut().zip(names) {
            *count += metrics::read(url, name, &[]).await? as u64;
        }
    }
    Ok(counts)
}

#[tokio::test]
async fn message_is_copied_once_per_gateway_with_subscribers() -> Result<()> {
    let node = Node::up(NODES, &[]).await?;
    let (ann, channel) = node.person_in("ann", "tea").await?;
    let urls: Vec<String> = node.processes().into_iter().map(|process| process.url).collect();
    let (mut keys, mut subscribers): (_, Vec<Client>) = (KeyGenerator::default(), Vec::new());
    for (at, url) in node.member_urls().iter().enumerate() {
        for _ in 0..LISTENERS {
            let subscriber = client_at(url, &ann.token).await?;
            step("a client to subscribe to the channel", subscriber.following(1)).await??;
            subscribers.push(subscriber);
        }
        let before = fan_out_counts(&urls).await?;
        let mut last = 0;
        for number in 0..POSTS {
            last =
                step("an ack", subscribers[0].post(&channel, &number.to_string(), &keys.make())).await??.seq;
        }
        for subscriber in &subscribers {
            step("a subscriber to receive all messages", subscriber.applied(&channel, last)).await??;
        }
        let after = fan_out_counts(&urls).await?;
        let [events, copies, ratios] = std::array::from_fn(|at| after[at] - before[at]);
        println!(
            "{} gateways, {} subscribers: {events} messages, {copies} copies",
            at + 1,
            subscribers.len()
        );
        assert_eq!((events, copies), (POSTS, POSTS * (at as u64 + 1)));
        assert_eq!(ratios, copies, "`fan_out_ratio` agrees with the number of copies");
    }
    Ok(())
}
