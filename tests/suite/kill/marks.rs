//! Read marks that wait for the tick survive `kill -9`. Each is stored once, in order, where its ack said.

use crate::prelude::*;
use proto::v1::event::Body;
use tests::client::ClientBuilder;

const READERS: usize = 4;
/// Each round has two marks of each reader.
const ROUNDS: usize = 3;

#[tokio::test]
async fn waiting_marks_are_stored_once_and_in_order_across_kills() -> Result<()> {
    let serve = ServeOptions { port: stable_port()?, ..serve_options(&[]) };
    let mut node = Node::open(serve.clone()).await?;
    let people = node.people("reader", READERS).await?;
    let channel = node.channel("tea", &people.iter().collect::<Vec<_>>()).await?;
    let mut readers = Vec::new();
    let mut acknowledged = Vec::new();
    for person in &people {
        readers.push(ClientBuilder::new(node.options(person)).with_waiting_marks().connect().await?.0);
    }
    for _ in 0..ROUNDS {
        let targets =
            [acked(&readers[0], &channel, "one").await?.us, acked(&readers[0], &channel, "two").await?.us];
        let mark = async |(reader, us): (usize, u64)| {
            let ack = readers[reader].mark(&channel, us, &KeyGenerator::default().make()).await?;
            anyhow::Ok((reader, ack.seq, us))
        };
        let marks = try_join_all((0..READERS).flat_map(|reader| targets.map(|us| (reader, us))).map(&mark));
        let restart = async {
            // The node has read a connection's marks when it acknowledges a later post.
            try_join_all(readers.iter().map(|reader| acked(reader, &channel, "after"))).await?;
            Node::serve(serve.clone().on(node.kill().await?)).await
        };
        let (marks, restarted) =
            step("the marks", futures::future::try_join(marks, Box::pin(restart))).await??;
        acknowledged.extend(marks);
        node = Node::serve(serve.clone().on(restarted.kill().await?)).await?;
    }
    let mut stored = Vec::new();
    for (reader, person) in people.iter().enumerate() {
        let own = format!("user:{}", person.id);
        for event in step("the user's log", readers[reader].range(&own, 0, 100)).await??.events {
            if let Some(Body::Marked(marked)) = event.body {
                stored.push((reader, event.seq, marked.target_us));
            }
        }
    }
    acknowledged.sort_by_key(|(reader, _, us)| (*reader, *us));
    assert_eq!(stored, acknowledged);
    Ok(())
}
