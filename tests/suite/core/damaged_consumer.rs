//! A log consumer that has to skip a damaged conversation says so until it has read it.

use crate::prelude::*;
use actors_model::command::Operation;
use actors_search::memory::MemoryIndex;
use actors_search::service::Search;
use actors_store::StoreError;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use proto::v1::Content;
use simulations::world::hooked_store::StoreHook;
use tokio::sync::watch;

/// Reports damage from the read with this name.
#[derive(Clone, Default)]
struct DamagedRead(watch::Sender<&'static str>);

impl StoreHook for DamagedRead {
    fn delay(&self, name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        (name == *self.0.borrow()).then(|| ready(Err(StoreError::Damaged(format!("a {name} row")))).boxed())
    }
}

#[test]
fn the_status_names_the_damage_until_the_conversation_is_indexed() {
    for read in ["log", "message"] {
        let damaged = DamagedRead::default();
        LocalNode::run_with_hook(LocalNode::config(), &damaged, async |node| {
            let channel = node.channel_of("torn", &["ann"]).await;
            let target_us = node.post_as("ann", &channel, "first").await.us;
            let content = Content { text: "edited".into(), ..Content::default() };
            node.execute_as("ann", &channel, Operation::Edit { target_us, content }).await.unwrap();
            damaged.0.send_replace(read);
            let search = Search::start(&node.context, Arc::new(MemoryIndex::new(false)));
            let indexing = search.indexing().unwrap();
            let is_idle = async || {
                let status = indexing.consumer.status();
                !status.is_sweeping && status.logs_behind == 0
            };
            node.until("the conversation is skipped", is_idle).await;
            let error = indexing.consumer.status().error.expect(read);
            assert!(error.0.contains(&format!("a {read} row")), "{error}");

            damaged.0.send_replace("");
            indexing.consumer.backlog().request_sweep();
            node.until("the conversation is indexed", is_idle).await;
            assert_eq!((indexing.consumer.status().error, indexing.index.count().await), (None, Ok(1)));
        });
    }
}
