//! Fan-out between nodes: a message is copied once per gateway that has subscribers, regardless of their number.

use crate::prelude::*;

const NODES: usize = 4;
/// The number of subscribers at each gateway.
const LISTENERS: usize = 3;
const POSTS: usize = 20;

/// Returns three metrics summed over all nodes: the events that were fanned out, and the two metrics that count their
/// copies.
async fn fan_out_counts(urls: &[String]) -> Result<Vec<usize>> {
    let names = ["waggle_events_total", "waggle_fanout_copies_total", "fan_out_ratio_sum"];
    try_join_all(names.map(|name| metrics::total(urls, name))).await
}

#[tokio::test]
async fn message_is_copied_once_per_gateway_with_subscribers() -> Result<()> {
    let (node, ann, channel) = Node::with_channel(serve_options(&[]).up(NODES)).await?;
    let urls: Vec<String> = node.processes().into_iter().map(|process| process.url).collect();
    let mut clients = Vec::new();
    for (at, url) in node.member_urls().iter().enumerate() {
        for _ in 0..LISTENERS {
            clients.push(subscriber_at(url, &ann).await?);
        }
        let before = fan_out_counts(&urls).await?;
        let mut last = 0;
        for number in 0..POSTS {
            last = acked(&clients[0], &channel, &number.to_string()).await?.seq;
        }
        delivered(&clients, &channel, last).await?;
        let after = fan_out_counts(&urls).await?;
        let [events, copies, ratios] = std::array::from_fn(|at| after[at] - before[at]);
        println!("{} gateways, {} subscribers: {events} messages, {copies} copies", at + 1, clients.len());
        assert_eq!((events, copies), (POSTS, POSTS * (at + 1)));
        assert_eq!(ratios, copies, "`fan_out_ratio` agrees with the number of copies");
    }
    Ok(())
}
