//! Log consumers resume from their slot cursors, and take no deleted text from memory.

use crate::prelude::in_process::*;
use actors_channel::consumer::{Batch, Consumer, ConsumerError, Scope, Sink, SinkFuture};
use cluster::ownership::slots::Slot;
use parking_lot::Mutex;

#[derive(Default)]
struct State {
    logs: BTreeMap<LogId, u64>,
    slots: BTreeMap<Slot, u64>,
    texts: Vec<String>,
    /// The number of lookups of logs' cursors that will fail.
    failures: usize,
}

#[derive(Default)]
struct Recorder(Mutex<State>);

impl Sink for Recorder {
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        let mut state = self.0.lock();
        if state.failures > 0 {
            state.failures -= 1;
            return ready(Err(ConsumerError("the sink is down".into()))).boxed();
        }
        ready(Ok(logs.iter().map(|log| state.logs.get(log).copied().unwrap_or(0)).collect())).boxed()
    }
    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        let mut state = self.0.lock();
        for batch in batches {
            state.texts.extend(batch.events.iter().filter_map(text_of));
            state.logs.insert(batch.log.clone(), batch.end());
        }
        ready(Ok(())).boxed()
    }
    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        let state = self.0.lock();
        ready(Ok(slots.iter().map(|slot| state.slots.get(slot).copied().unwrap_or(0)).collect())).boxed()
    }
    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        let mut state = self.0.lock();
        for (slot, from, to) in moves {
            let cursor = state.slots.entry(slot).or_default();
            *cursor = if *cursor == from { to } else { *cursor };
        }
        ready(Ok(())).boxed()
    }
}

pub(super) async fn until_idle(node: &LocalNode, consumer: &Consumer) {
    let is_idle = async || {
        let status = consumer.status();
        !status.is_sweeping && status.logs_behind == 0
    };
    node.until("the consumer to catch up", is_idle).await;
}

/// Starts a consumer, and pauses it when it has caught up.
async fn catch_up(node: &LocalNode, sink: &Arc<Recorder>) -> Consumer {
    let consumer =
        Consumer::start("test", Scope::Owned, node.context.router.clone(), node.store.clone(), sink.clone());
    until_idle(node, &consumer).await;
    consumer.set_paused(true).await;
    consumer
}

#[test]
fn a_consumer_sweeps_only_without_usable_cursors() {
    let reads = ReadCounter::default();
    LocalNode::run_with_hook(LocalNode::config(), &reads, async |node| {
        let sink = Arc::new(Recorder::default());
        let mut channels = Vec::new();
        for number in 0..20 {
            channels.push(node.channel_of(&format!("c{number}"), &["ann"]).await);
        }
        sink.0.lock().failures = 1;
        catch_up(node, &sink).await;
        assert_eq!(sink.0.lock().logs.len(), channels.len());

        let sweeps_after = async |text: &str| {
            node.post_as("ann", &channels[0], text).await;
            reads.take();
            catch_up(node, &sink).await;
            assert_eq!(std::mem::take(&mut sink.0.lock().texts), [text]);
            reads.take().contains_key("conversations")
        };
        assert!(!sweeps_after("missed").await);
        // A cursor's minute is in its high bits.
        const EIGHT_DAYS: u64 = (8 * 24 * 60) << 36;
        sink.0.lock().slots.values_mut().for_each(|cursor| *cursor -= EIGHT_DAYS);
        assert!(sweeps_after("the feed was pruned").await);
        sink.0.lock().slots.values_mut().for_each(|cursor| *cursor += EIGHT_DAYS);
        assert!(sweeps_after("the store was rolled back").await);
        assert!(!sweeps_after("missed again").await);
    });
}

#[test]
fn a_waiting_post_loses_its_text_when_it_is_deleted() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("tea", &["ann"]).await;
        let sink = Arc::new(Recorder::default());
        let consumer = catch_up(node, &sink).await;
        let target_us = node.post_as("ann", &channel, "secret").await.us;
        node.apply("ann", &channel, Operation::Delete { target_us }).await;
        node.post_as("ann", &channel, "kept").await;
        consumer.set_paused(false).await;
        until_idle(node, &consumer).await;
        assert_eq!(sink.0.lock().texts, ["", "kept"]);
    });
}
