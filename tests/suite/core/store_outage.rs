//! During a store outage, owners serve reads from memory, and only to members.

use super::{acked, follow, post, refused, unfollow};
use crate::fixtures::local_client::LocalClient;
use crate::prelude::in_process::*;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Page, Range};

/// A store hook that fails every call while the first flag is set. If the second flag is also set, the next append has
/// an unknown outcome.
#[derive(Clone, Default)]
struct StoreOutage(Arc<AtomicBool>, Arc<AtomicBool>);

impl StoreOutage {
    fn error(&self) -> Option<StoreError> {
        self.0.load(Relaxed).then(|| StoreError::Unavailable("the store is down".into()))
    }
}

impl StoreHook for StoreOutage {
    fn append(&self, _append: &Append, _store: &Arc<dyn Store>) -> AppendOverride {
        let is_open = self.0.load(Relaxed) && self.1.swap(false, Relaxed);
        let open = is_open.then(|| StoreError::Unknown("the store went down during the request".into()));
        ready(open.or(self.error()).map(Err)).boxed()
    }
    fn delay(&self, _name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        self.error().map(|error| ready(Err(error)).boxed())
    }
}

async fn page(client: &mut LocalClient, channel: &str, after: u64) -> Page {
    match client.request(Ask::Range(Range { channel: channel.into(), after, limit: 10 })).await {
        Say::Page(page) => page,
        other => panic!("expected a page, got {other:?}"),
    }
}

#[test]
fn members_read_and_subscribe_from_owner_memory_even_after_failed_posts() {
    let gone = StoreOutage::default();
    LocalNode::run_with_hook(LocalNode::config(), &gone, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        node.post_as("ann", &channel, "before bob").await;
        let joined = node.apply("bob", &channel, Operation::Join).await.seq;
        node.wait_for_join("bob", &channel).await;
        let last = node.post_as("ann", &channel, "to both").await.seq;
        let mut bob = node.connect("bob", &[]).await;
        gone.0.store(true, Relaxed);
        for key in ["first", "second"] {
            let page = page(&mut bob, &channel, 0).await;
            let seqs = seqs_of(&page.events);
            assert_eq!((seqs, page.tail), (vec![joined, last], last), "the page starts at the join");
            bob.send(unfollow(&channel)).await;
            let Say::Following(following) = bob.request(follow(&channel, joined)).await else {
                panic!("{key}")
            };
            let tails: Vec<_> = following.tails.into_iter().map(|tail| (tail.channel, tail.seq)).collect();
            assert_eq!(tails, [(channel.clone(), joined)]);
            assert_eq!(refused(&mut bob, post(&channel, key, "refused")).await, "service_unavailable");
        }
        let log = node.log(&channel);
        let by_non_member = node.context.router.degraded_read(&log, &user_id("eve"), 0, 10).await;
        assert_eq!(by_non_member.unwrap_err(), Refusal::Named("not_in_channel"));
        gone.0.store(false, Relaxed);
        let again = acked(&mut bob, post(&channel, "first", "refused")).await;
        assert_eq!(again.seq, last + 1, "the refused posts were not applied");
        assert_eq!(seqs_of(&bob.events(&channel, again.seq).await).last(), Some(&again.seq));
    });
}

/// Retries a command until it is acknowledged, as a client does. Returns its `seq`.
async fn retry_until_acked(client: &mut LocalClient, say: impl Fn() -> Ask) -> u64 {
    loop {
        match client.request(say()).await {
            Say::Ack(ack) => return ack.seq,
            Say::Refused(refused) => assert!(refused.retry_after_ms > 0, "{refused:?}"),
            other => panic!("expected an answer, got {other:?}"),
        }
    }
}

#[test]
fn callers_fail_fast_if_the_store_dies_during_an_append() {
    let gone = StoreOutage::default();
    LocalNode::run_with_hook(LocalNode::config(), &gone, async |node| {
        let channel = node.channel_of("general", &["ann", "bob"]).await;
        let last = node.post_as("ann", &channel, "before").await.seq;
        let mut ann = node.connect("ann", &[]).await;
        let mut bob = node.connect("bob", &[]).await;
        gone.1.store(true, Relaxed);
        gone.0.store(true, Relaxed);
        let began = node.context.host.monotonic();
        for _ in 0..2 {
            let open = refused(&mut ann, post(&channel, "open", "may be there")).await;
            assert_eq!(open, "internal_error", "the append's outcome is unknown");
            let new = refused(&mut bob, post(&channel, "new", "is not there")).await;
            assert_eq!(new, "service_unavailable");
        }
        assert!(node.context.host.monotonic() - began < Duration::from_secs(1));
        assert_eq!(page(&mut bob, &channel, last - 1).await.tail, last, "reads still work");
        gone.0.store(false, Relaxed);
        let first = retry_until_acked(&mut ann, || post(&channel, "open", "may be there")).await;
        let second = retry_until_acked(&mut bob, || post(&channel, "new", "is not there")).await;
        assert_eq!((first, second), (last + 1, last + 2), "each post is applied once");
    });
}

#[test]
fn events_missing_from_owner_memory_are_refused_not_skipped() {
    let gone = StoreOutage::default();
    LocalNode::run_with_hook(LocalNode::config(), &gone, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        node.post_as("ann", &channel, "forgotten").await;
        node.panic(&channel);
        node.wait_for_mailbox(&channel).await;
        let last = node.post_as("ann", &channel, "remembered").await.seq;
        let mut ann = node.connect("ann", &[]).await;
        gone.0.store(true, Relaxed);
        assert_eq!(page(&mut ann, &channel, last - 1).await.events.len(), 1);
        let range = Ask::Range(Range { channel: channel.clone(), after: 0, limit: 10 });
        assert_eq!(refused(&mut ann, range).await, "service_unavailable");
        assert_eq!(refused(&mut ann, follow(&channel, 0)).await, "service_unavailable");
    });
}

/// A store hook that fails appends while it is set, and no reads.
#[derive(Clone, Default)]
struct FailingDisk(Arc<AtomicBool>);

impl StoreHook for FailingDisk {
    fn append(&self, _: &Append, _: &Arc<dyn Store>) -> AppendOverride {
        ready(self.0.load(Relaxed).then(|| Err(StoreError::Unavailable("input/output error".into())))).boxed()
    }
}

#[test]
fn a_node_whose_writes_all_fail_is_not_ready_until_one_succeeds() {
    let disk = FailingDisk::default();
    LocalNode::run_with_hook(LocalNode::config(), &disk, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        let post = async || {
            node.context.host.sleep(Duration::from_millis(100)).await;
            node.execute_as("ann", &channel, post_op("hello")).await
        };
        disk.0.store(true, Relaxed);
        let is_unready = async || post().await.is_err() && node.inner.unready().is_some();
        node.until("the node to be unready", is_unready).await;
        let obstacle = node.inner.unready().unwrap();
        assert!(obstacle.reason() == "writes_fail" && obstacle.cause().contains("input/output error"));
        let health = Box::pin(node.inner.operate("cluster.health", &Value::Null)).await.unwrap();
        assert_eq!(health["troubles"], json!([obstacle.cause()]));
        disk.0.store(false, Relaxed);
        node.until("a post", async || post().await.is_ok()).await;
        assert_eq!(node.inner.unready(), None);
    });
}
