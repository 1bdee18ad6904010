//! Replays a log's events to subscribers that are behind.
//!
//! An owner's replies are monotonic. It returns no event that it does not know to be durable, and it withholds none
//! that it has seen in the store.

use super::{ActiveChannel, ChannelMsg, load};
use crate::mailbox_limiter::Permit;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::{LogId, LogPage, StoreError};
use cluster::host::FaultPoint;
use prost::Message;
use proto::ts::Micros;
use std::sync::Arc;
use tokio::sync::oneshot;

/// The cursor that activates a channel without requesting any events.
pub const NO_EVENTS: u64 = u64::MAX;

/// A log's events, ready to be sent, and its tail.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    /// The events after the requested cursor, without gaps. They start later if retention has dropped rows.
    pub events: Vec<Arc<Delivery>>,
    /// The lowest seq that is still available.
    pub first: u64,
    /// Last durable seq.
    pub tail: u64,
    /// If the reply may be stale, the time at which the owner last confirmed its claim, by the owner's clock.
    pub stale_since: Option<Micros>,
}

impl Replay {
    /// Drops the events beyond `bytes_max`, but never the first. The reader continues from the last one that it gets.
    pub fn truncate(&mut self, bytes_max: usize) {
        let mut bytes = 0;
        let fits = |delivery: &&Arc<Delivery>| {
            bytes += size_of_delivery(delivery);
            bytes <= bytes_max
        };
        let count = self.events.iter().take_while(fits).count();
        self.events.truncate(count.max(1));
    }

    /// Builds a replay from a page read from the store.
    pub(crate) fn stored(log: &LogId, page: LogPage) -> Self {
        let delivery = |event| Arc::new(Delivery::new(log.clone(), event, EventContext::default()));
        let events = page.events.into_iter().map(delivery).collect();
        Self { events, first: page.first, tail: page.tail, stale_since: None }
    }
}

/// Returns the encoded size of an event and of the rows that come with it, in bytes.
pub(super) fn size_of_delivery(delivery: &Delivery) -> usize {
    let EventContext { message, previous, parent } = &delivery.aside;
    let rows = [message, previous, parent].into_iter().flatten().map(|row| row.encoded_len());
    delivery.event.encoded_len() + rows.sum::<usize>()
}

/// A request for events.
pub struct ReplayRequest {
    /// The seq after which to start.
    pub after: u64,
    /// Maximum number of events.
    pub limit: usize,
    /// The reply channel.
    pub reply: oneshot::Sender<Result<Replay, StoreError>>,
    /// The mailbox permit.
    pub place: Permit,
}

impl ReplayRequest {
    pub(super) fn answer(self, replay: Result<Replay, StoreError>) {
        let _ = self.reply.send(replay);
    }
}

impl ActiveChannel {
    /// Serves a replay from memory where possible, and otherwise from the store. As with commands, memory may be stale
    /// until this owner has written.
    pub(super) fn read(&mut self, reader: ReplayRequest) {
        if let Some(lost) = &self.lost {
            return reader.answer(Err(lost.clone()));
        }
        let Some(hot) = &self.hot else {
            if reader.after != NO_EVENTS
                && let Some(past) = &self.fallback
                && let Some(replay) = past.replay(reader.after, reader.limit)
            {
                return reader.answer(Ok(replay));
            }
            return self.readers.push(reader);
        };

        let tail = hot.log.durable();
        let after = reader.after;
        let nothing = |tail| Replay { first: 1, tail, ..Replay::default() };
        if after == NO_EVENTS || (after >= tail && hot.log.has_written()) {
            return reader.answer(Ok(nothing(tail)));
        }
        if after >= tail {
            let id = self.args.id.clone();
            let store = self.args.store().clone();
            return self
                .spawn_replay_read(reader, async move { load::tail(&*store, &id).await.map(nothing) });
        }

        if let Some(events) = self.recent.after(after, reader.limit)
            && !cluster::planted!(RecentNotAsked)
        {
            return reader.answer(Ok(Replay { events, ..nothing(tail) }));
        }

        metrics::counter!("waggle_replay_store_reads_total").increment(1);
        self.args.host().fault(FaultPoint::ReplayRead);
        let late = cluster::planted!(StoreReplaySkipsFirst) && after + 1 < tail;
        let id = self.args.id.clone();
        let page = self.args.store().log(&id, after + u64::from(late), reader.limit);
        self.spawn_replay_read(reader, async move { Ok(Replay::stored(&id, page.await?)) });
    }

    /// Runs a store read in the background.
    fn spawn_replay_read(
        &self,
        reader: ReplayRequest,
        replay: impl Future<Output = Result<Replay, StoreError>> + Send + 'static,
    ) {
        let myself = self.myself.clone();
        self.args.host().spawn("channel read", async move {
            // If the actor has ended, the request is dropped and the caller retries with the next actor.
            let _ = myself.cast(ChannelMsg::Replayed(Box::new((reader, replay.await))));
        });
    }

    /// Handles the store's response, which may be ahead of memory. The extra events are either this owner's batch in
    /// flight or another owner's. The batch's outcome decides which; if no batch is in flight, they are another
    /// owner's.
    pub(super) fn on_replay_read(&mut self, reader: ReplayRequest, replay: Result<Replay, StoreError>) {
        let Some(hot) = &self.hot else { return self.read(reader) };
        match replay {
            Ok(replay) if replay.tail > hot.log.durable() && hot.log.is_idle() => {
                self.readers.push(reader);
                self.tail_seen(replay.tail);
            }
            Ok(replay) if replay.tail > hot.log.durable() => self.ahead.push((reader, replay)),
            replay => reader.answer(replay),
        }
    }

    /// Resumes held replays after the batch in flight has committed. Those that had no events may now find some in
    /// memory.
    pub(super) fn resume_held_replays(&mut self) {
        for (reader, replay) in std::mem::take(&mut self.ahead) {
            if replay.events.is_empty() {
                self.read(reader);
            } else {
                self.on_replay_read(reader, Ok(replay));
            }
        }
    }
}
