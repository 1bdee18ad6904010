//! Batching of store lookups.

use crate::prelude::in_process::*;
use actors_store::StoreFuture;
use actors_store::batcher::{Batcher, Query};
use futures::future::{Either, pending, select};
use std::pin::pin;

const DAMAGED: usize = 1001;
const HANGS: usize = 1002;
const REFUSED: usize = 1003;

/// A fake read that returns each key together with the size of its batch.
fn read(_: &dyn Store, keys: Vec<usize>) -> StoreFuture<Vec<Option<(usize, usize)>>> {
    match keys.iter().max() {
        Some(&DAMAGED) => ready(Err(StoreError::Damaged("a row".into()))).boxed(),
        Some(&HANGS) => pending().boxed(),
        Some(&REFUSED) => ready(Err(StoreError::Busy)).boxed(),
        _ => ready(Ok(keys.iter().map(|key| Some((*key, keys.len()))).collect())).boxed(),
    }
}

fn batcher(node: &LocalNode) -> Batcher<usize, (usize, usize)> {
    Batcher::new(node.context.host.clone(), node.store.clone(), Query { read, keys_max: 16, reads_max: 2 })
}

#[test]
fn concurrent_lookups_get_their_own_results_from_bounded_batches() {
    LocalNode::run(async |node| {
        let batcher = batcher(node);
        let found = join_all((0..1000).map(|key| batcher.look_up(key))).await;
        let (keys, among): (Vec<_>, Vec<_>) = found.into_iter().map(|found| found.unwrap().unwrap()).unzip();
        assert_eq!(keys, Vec::from_iter(0..1000));
        let most = among.into_iter().max().unwrap();
        assert!((2..=16).contains(&most), "{most} were read together");
    });
}

#[test]
fn a_damaged_row_fails_its_key_alone_and_a_refusal_is_passed_on() {
    LocalNode::run(async |node| {
        let batcher = batcher(node);
        let keys = (0..500).chain([DAMAGED]).chain(500..1000);
        let mut found = join_all(keys.map(|key| batcher.look_up(key))).await;
        assert_eq!(found.remove(500), Err(StoreError::Damaged("a row".into())));
        assert!(found.into_iter().map(|found| found.unwrap().unwrap().0).eq(0..1000));
        assert_eq!(batcher.look_up(REFUSED).await, Err(StoreError::Busy));
    });
}

#[test]
fn hanging_read_does_not_block_later_reads() {
    LocalNode::run(async |node| {
        let batcher = batcher(node);
        let host = &node.context.host;
        // A lookup that arrives before the read starts joins its batch, and hangs too.
        let answered = async || host.timeout(Duration::from_millis(100), batcher.look_up(1)).await.is_ok();
        let hangs = pin!(batcher.look_up(HANGS));
        let later = pin!(node.until("a later one is answered", answered));
        assert!(matches!(select(hangs, later).await, Either::Right(_)));
    });
}
