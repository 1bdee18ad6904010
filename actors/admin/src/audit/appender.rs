//! Appends to the audit log without owning it. An append that loses to another node's is rebuilt on the new tail.

use super::log_id;
use actors_channel::router::{Router, back_off};
use actors_store::{Append, Appended, BUCKET_ROWS, BatchId, Store, StoreError, ViewWrite};
use cluster::host::Host;
use futures::channel::oneshot;
use parking_lot::Mutex;
use proto::v1::{Content, Edited, Event, Head, MessageKind, MessageRow, Posted, event::Body};
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of waiting writes. Further ones are refused.
const QUEUE_MAX: usize = 256;
/// Maximum number of writes in one append.
const BATCH_MAX: usize = 32;
/// A caller waits at most this long for its write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum number of times that a batch loses to other nodes' appends.
const CONFLICTS_MAX: u32 = 100;
/// Upper bound of the random delay after a conflict, in ms.
const CONFLICT_DELAY_MS_MAX: u64 = 20;
/// Maximum number of times that an append is resent because its outcome is unknown or the store is busy.
const RESENDS_MAX: u32 = 6;

/// A new entry, or a new text for a stored one.
pub(super) struct Write {
    pub(super) text: String,
    /// The console's link or session that the entry holds, or empty.
    pub(super) grant: String,
    pub(super) replaces: Option<MessageRow>,
}

type Waiting = (Write, oneshot::Sender<Result<MessageRow, StoreError>>);

#[derive(Default)]
struct Queue {
    waiting: Vec<Waiting>,
    is_flushing: bool,
}

/// Queues one process's writes, and keeps one append in flight.
pub(super) struct Appender {
    host: Host,
    store: Arc<dyn Store>,
    queue: Mutex<Queue>,
}

impl Appender {
    pub(super) fn new(host: Host, store: Arc<dyn Store>) -> Self {
        Self { host, store, queue: Mutex::default() }
    }

    /// Stores a write durably and returns the entry's row.
    pub(super) async fn write(self: &Arc<Self>, write: Write) -> Result<MessageRow, StoreError> {
        let (sender, stored) = oneshot::channel();
        let was_flushing = {
            let mut queue = self.queue.lock();
            if queue.waiting.len() >= QUEUE_MAX {
                return Err(StoreError::Busy);
            }
            queue.waiting.push((write, sender));
            std::mem::replace(&mut queue.is_flushing, true)
        };
        if !was_flushing {
            self.host.spawn("audit", self.clone().flush());
        }
        match self.host.timeout(WRITE_TIMEOUT, stored).await {
            Ok(Ok(stored)) => stored,
            _ => Err(StoreError::Unknown("the store did not respond in time".to_owned())),
        }
    }

    /// Appends batches until the queue is empty.
    async fn flush(self: Arc<Self>) {
        let mut batch: Vec<Waiting> = Vec::new();
        loop {
            {
                let mut queue = self.queue.lock();
                // An action does not run if its caller gave up on the entry. A late outcome is still worth storing.
                queue.waiting.retain(|(write, sender)| write.replaces.is_some() || !sender.is_canceled());
                let count = queue.waiting.len().min(BATCH_MAX - batch.len());
                batch.extend(queue.waiting.drain(..count));
                if batch.is_empty() {
                    queue.is_flushing = false;
                    return;
                }
            }
            let results = match self.append(&batch).await {
                Ok(rows) => rows.into_iter().map(Ok).collect(),
                Err(error) => vec![Err(error); batch.len()],
            };
            for ((_, sender), result) in batch.drain(..results.len()).zip(results) {
                let _ = sender.send(result); // the caller may have timed out
            }
        }
    }

    /// Appends the first writes of a batch, as many as fit the log's open bucket. Returns their rows.
    async fn append(&self, batch: &[Waiting]) -> Result<Vec<MessageRow>, StoreError> {
        for _ in 0..CONFLICTS_MAX {
            let head = self.store.head(&log_id()).await?.map(|(_, head)| head).unwrap_or_default();
            let (append, rows) = self.build(&head, batch);
            if self.send(&append).await? {
                return Ok(rows);
            }
            self.host.sleep(Duration::from_millis(self.host.entropy().below(CONFLICT_DELAY_MS_MAX))).await;
        }
        Err(StoreError::Busy)
    }

    fn build(&self, head: &Head, batch: &[Waiting]) -> (Append, Vec<MessageRow>) {
        let mut id = BatchId([0; 16]);
        self.host.entropy().fill(&mut id.0);
        let (bucket, room) = ((head.tail / BUCKET_ROWS) as u32, BUCKET_ROWS - head.tail % BUCKET_ROWS);
        let first_us = self.host.now_us().max(head.last_us + 1);
        let (mut events, mut rows) = (Vec::new(), Vec::new());
        for (offset, (write, _)) in (0..room).zip(batch) {
            let (seq, us) = (head.tail + 1 + offset, first_us + offset);
            let content = Some(Content {
                text: write.text.clone(),
                metadata: write.grant.clone(),
                ..Content::default()
            });
            let (body, mut row) = match &write.replaces {
                None => (
                    Body::Posted(Posted { content: content.clone(), ..Posted::default() }),
                    MessageRow { us, seq, bucket, kind: MessageKind::Plain.into(), ..MessageRow::default() },
                ),
                Some(row) => (
                    Body::Edited(Edited { target_us: row.us, content: content.clone(), unfurled: false }),
                    MessageRow { edited_us: us, ..row.clone() },
                ),
            };
            row.content = content;
            row.body_seqs.push(seq);
            let key = format!("{:032x}-{offset}", u128::from_be_bytes(id.0));
            events.push(Event { seq, us, epoch: head.epoch, key, body: Some(body), ..Event::default() });
            rows.push(row);
        }
        let append = Append {
            slot: Router::slot(&log_id()),
            log: log_id(),
            bucket,
            tail: head.tail,
            epoch: head.epoch,
            batch: id,
            // The events have no follow-ups, so the node that takes over the slot leaves the log alone.
            followed: head.tail + rows.len() as u64,
            events,
            views: rows.iter().cloned().map(ViewWrite::Message).collect(),
        };
        (append, rows)
    }

    /// Sends an append until its outcome is known. Returns whether it is in the log.
    async fn send(&self, append: &Append) -> Result<bool, StoreError> {
        let mut resends = 0;
        loop {
            match self.store.append(append.clone()).await {
                Ok(Appended::Applied | Appended::Already) => return Ok(true),
                // An earlier copy may have been applied before another node appended. The store's client can resend
                // by itself, so even the first refusal needs this check.
                Ok(Appended::Refused(_)) => {
                    let there = self.store.log(&append.log, append.tail, 1).await?;
                    return Ok(there.events.first().is_some_and(|event| event.key == append.events[0].key));
                }
                Err(StoreError::Unknown(_) | StoreError::Busy) if resends < RESENDS_MAX => {
                    self.host.sleep(back_off(resends)).await;
                    resends += 1;
                }
                Err(error) => return Err(error),
            }
        }
    }
}
