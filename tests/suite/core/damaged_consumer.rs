//! A log consumer that has to skip a damaged conversation says so until it has read it.

use super::consumer_cursors::until_idle;
use crate::prelude::in_process::*;
use actors_search::memory::MemoryIndex;
use actors_search::service::Search;

#[test]
fn the_status_names_the_damage_until_the_conversation_is_indexed() {
    for read in ["log", "message"] {
        let damaged = ReadFaults::default();
        LocalNode::run_with_hook(LocalNode::config(), &damaged, async |node| {
            let channel = node.channel_of("torn", &["ann"]).await;
            let target_us = node.post_as("ann", &channel, "first").await.us;
            node.apply("ann", &channel, edit_op(target_us, "edited")).await;
            damaged.set(&[read], ReadFault::Fail(StoreError::Damaged(format!("a {read} row"))));
            let search = Search::start(&node.context, Arc::new(MemoryIndex::new(false)));
            let indexing = search.indexing().unwrap();
            until_idle(node, &indexing.consumer).await;
            let error = indexing.consumer.status().error.expect(read);
            assert!(error.0.contains(&format!("a {read} row")), "{error}");

            damaged.clear();
            indexing.consumer.backlog().request_sweep();
            until_idle(node, &indexing.consumer).await;
            assert_eq!((indexing.consumer.status().error, indexing.index.count().await), (None, Ok(1)));
        });
    }
}
