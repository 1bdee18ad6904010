//! Tests that also run on MariaDB and Vitess.

use super::{new_url, open};
use crate::prelude::in_process::*;
use crate::store_contract::builders::LogBuilder;
use crate::store_contract::differential;
use actors_store::{BUCKET_ROWS, replica};

#[tokio::test]
async fn two_processes_in_turn_agree_with_the_memory_engine() {
    let url = new_url();
    let turn = AtomicUsize::new(0);
    let both = join_all([open(&url), open(&url)]).await;
    Box::pin(differential::agrees_with_memory(0, || both[turn.fetch_add(1, Relaxed) % 2].rows().clone()))
        .await;
}

/// Vitess refuses a statement of more than 10,000 rows, and a packet of more than 16 MiB.
#[tokio::test]
async fn more_rows_and_bytes_than_one_statement_takes_are_written_read_and_removed() -> Result<()> {
    let store = open(&new_url()).await.rows().clone();
    let mut log = LogBuilder::new("C1");
    let rows = BUCKET_ROWS as usize;
    for _ in 0..2 {
        log.fill(&store, rows).await;
        log.roll();
    }
    let long = "x".repeat(200_000);
    log.post(&store, &vec![long.as_str(); 50]).await;

    let page = store.log(&log.id, 2 * rows as u64, usize::MAX).await?;
    assert!(!page.events.is_empty() && page.tail == 2 * rows as u64 + 50);
    replica::reset(&store, &log.id).await?;
    assert_eq!(store.head(&log.id).await?, None);
    assert!(log.shown(&store, 9).await.is_empty());
    Ok(())
}
