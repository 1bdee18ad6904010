//! Gives the users of a stopped node the logs that a month of work leaves, for the working day.
//!
//! Its argument is the embedded store's file, or a URL of PostgreSQL.
//!
//! Retention keeps a log's two newest buckets, so each log is filled up to a point in its second bucket. The events
//! repeat one of the user's read marks, each under a new key, so that no view changes.

use actors_channel::router::Router;
use actors_store::row_keys::bucket_of;
use actors_store::{APPEND_ROWS_MAX, Append, Appended, BUCKET_ROWS, BatchId, LogId, READ_ROWS_MAX, Store};
use anyhow::{Context, Result, ensure};
use cells_machine::{Machine, Threads};
use cells_store_redb::{RedbStore, StorageConfig};
use cluster::host::Host;
use futures::{StreamExt, TryStreamExt, stream};
use proto::id::{UserId, WorkspaceId};
use proto::v1::event::Body;
use proto::v1::{Event, Marked};
use std::path::Path;

/// Number of logs that are written at a time.
const CONCURRENCY: usize = 64;
const DATABASE_TIMEOUT_MS: u64 = 120_000;

async fn fill_log(host: &Host, store: &dyn Store, workspace: &WorkspaceId, user: UserId) -> Result<()> {
    let log = LogId::of_user(workspace, &user);
    let (_, head) = store.head(&log).await?.context("a user has no log")?;
    let (channel, row) = store.marks(workspace, &user).await?.pop().context("a user has no read mark")?;
    let mark = Marked {
        channel: channel.to_string(),
        target_us: row.us,
        seq: row.seq,
        countable: row.countable,
        broadcast: row.broadcast,
    };
    let entropy = host.entropy();
    let event = |seq: u64| {
        let us = head.last_us + seq;
        Event {
            seq,
            us,
            epoch: head.epoch,
            sender: user.to_string(),
            key: proto::key::mint(us, u128::from(entropy.next_u64()) << 64),
            key_lead_ms: 1,
            fingerprint: entropy.next_u64(),
            countable: head.countable,
            broadcast: head.broadcast,
            body: Some(Body::Marked(mark.clone())),
            ..Event::default()
        }
    };
    let last = BUCKET_ROWS + entropy.below(BUCKET_ROWS);
    let mut tail = head.tail;
    while tail < last {
        let bucket = bucket_of(tail + 1);
        let seqs = (tail + 1..=last).take(APPEND_ROWS_MAX).take_while(|seq| bucket_of(*seq) == bucket);
        let events: Vec<Event> = seqs.map(event).collect();
        let end = tail + events.len() as u64;
        let append = Append {
            log: log.clone(),
            slot: Router::slot(&log),
            bucket,
            tail,
            epoch: head.epoch,
            batch: BatchId(u128::from(entropy.next_u64()).to_be_bytes()),
            followed: end,
            events,
            views: Vec::new(),
        };
        let outcome = store.append(append).await?;
        ensure!(outcome == Appended::Applied, "cannot write {log:?}: {outcome:?}");
        tail = end;
    }
    Ok(())
}

async fn fill_store(host: &Host, store: &dyn Store) -> Result<()> {
    for (workspace, _) in store.workspaces().await? {
        let users = store.users(&workspace, None, READ_ROWS_MAX).await?;
        ensure!(!users.more, "{workspace} has more than {READ_ROWS_MAX} users");
        let fill = |(user, _)| Box::pin(fill_log(host, store, &workspace, user));
        stream::iter(users.rows).map(fill).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
    }
    Ok(())
}

async fn fill_file(host: &Host, path: &Path) -> Result<()> {
    ensure!(path.is_file(), "{} is not a store file", path.display());
    // Large commits straight to the file are the fastest.
    let config = StorageConfig { wal_bytes: 0, commit_rows_max: 65_536, ..StorageConfig::default() };
    let store = RedbStore::open_file(host.clone(), path, config)?;
    let filled = Box::pin(fill_store(host, &store)).await;
    store.close().await;
    filled
}

async fn fill_database(host: &Host, url: &str) -> Result<()> {
    let mut config = cells_store_postgres::Config::default().with_url(url);
    config.timeout_ms = DATABASE_TIMEOUT_MS;
    Box::pin(fill_store(host, &cells_store_postgres::connect(host, &config).await?)).await
}

fn main() -> Result<()> {
    let store = std::env::args().nth(1).context("usage: old_logs STORE_FILE|URL")?;
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    match cells_store_postgres::is_url(&store) {
        true => machine.block_on(Box::pin(fill_database(&host, &store))),
        false => machine.block_on(Box::pin(fill_file(&host, Path::new(&store)))),
    }
}
