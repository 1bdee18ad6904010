//! Collects the shipments of many logs into few calls, of which several are in flight.

use crate::follower::{self, Receipts, Shipment, Shipments};
use crate::link::not_a_peer;
use crate::position::Position;
use crate::{Replication, Result, malformed};
use actors_store::StoreError;
use cluster::node::RegionId;
use parking_lot::Mutex;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// A call ends at this number of shipments, or at this size in bytes.
const BATCH_SHIPMENTS: usize = 128;
const BATCH_BYTES: usize = 1024 * 1024;
/// Pause after a call that emptied the queue. The first shipment after an idle time does not wait.
const BATCH_INTERVAL: Duration = Duration::from_millis(5);
/// Maximum number of calls in flight to one region.
const CALLS_MAX: usize = 64;

type Waiting = (Shipment, oneshot::Sender<Result<Position>>);

pub(crate) struct Batches(BTreeMap<RegionId, (Mutex<Queue>, Arc<Semaphore>)>);

#[derive(Default)]
struct Queue {
    /// Bounded by the callers: each log has one shipment of appends at a time.
    waiting: VecDeque<Waiting>,
    is_served: bool,
}

impl Batches {
    pub(crate) fn new(peers: &BTreeSet<RegionId>) -> Self {
        let empty = || (Mutex::default(), Arc::new(Semaphore::new(CALLS_MAX)));
        Self(peers.iter().map(|peer| (peer.clone(), empty())).collect())
    }
}

impl Queue {
    /// Returns the next batch, and whether more is waiting.
    fn take(&mut self) -> (Vec<Waiting>, bool) {
        let mut batch = Vec::new();
        let mut bytes = 0usize;
        while batch.len() < BATCH_SHIPMENTS
            && let Some(next) =
                self.waiting.pop_front_if(|next| bytes == 0 || bytes + next.0.encoded_len() <= BATCH_BYTES)
        {
            bytes += next.0.encoded_len();
            batch.push(next);
        }
        self.is_served = !batch.is_empty();
        (batch, !self.waiting.is_empty())
    }
}

impl Replication {
    /// Sends a shipment, and returns the position that the standby confirms.
    pub(crate) async fn send(&self, to: &RegionId, shipment: Shipment) -> Result<Position> {
        let (sender, receipt) = oneshot::channel();
        let was_served = {
            let mut queue = self.0.batches.0.get(to).ok_or_else(|| not_a_peer(to))?.0.lock();
            queue.waiting.push_back((shipment, sender));
            std::mem::replace(&mut queue.is_served, true)
        };
        if !was_served {
            self.0.host.spawn_critical("replication batches", self.clone().send_batches(to.clone()));
        }
        receipt.await.map_err(|_| malformed("a shipment got no receipt"))?
    }

    async fn send_batches(self, to: RegionId) {
        let (queue, calls) = &self.0.batches.0[&to];
        loop {
            let permit = calls.clone().acquire_owned().await.expect("the semaphore is never closed");
            let (batch, more) = queue.lock().take();
            if batch.is_empty() {
                return;
            }
            self.0.host.spawn("replication call", self.clone().send_batch(to.clone(), batch, permit));
            if !more {
                self.0.host.sleep(BATCH_INTERVAL).await;
            }
        }
    }

    async fn send_batch(self, to: RegionId, batch: Vec<Waiting>, _permit: OwnedSemaphorePermit) {
        let (all, senders): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        let request = Shipments { all }.encode_to_vec();
        let answer = self.call(&to, follower::SERVICE, request.into()).await;
        match answer.and_then(|answer| Receipts::decode(answer).map_err(malformed)) {
            Ok(receipts) => {
                for (sender, receipt) in senders.into_iter().zip(receipts.all) {
                    let _ = sender.send(receipt.position.ok_or(StoreError::Unavailable(receipt.refusal)));
                }
            }
            Err(error) => senders.into_iter().for_each(|sender| _ = sender.send(Err(error.clone()))),
        }
    }
}
