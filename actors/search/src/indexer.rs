//! Turns log events into changes of the index.

use crate::condition::Condition;
use crate::document::{Document, tag};
use crate::index::{Change, Index};
use actors_channel::channel::load;
use actors_channel::consumer::{Batch, ConsumerError, Sink, SinkFuture};
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, Store, StoreError, audit_log};
use cluster::ownership::slots::Slot;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryFutureExt};
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind, MessageKind, MessageRow};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// Maximum number of concurrent reads of changed messages.
const READS_MAX: usize = 8;
/// Documents are passed on once they have this many words. A word takes about 56 bytes of memory.
pub(crate) const HELD_WORDS_MAX: usize = 200_000;

/// The sink that keeps an index up to date.
pub struct Indexer {
    /// The store, for messages that have changed since they were posted.
    pub store: Arc<dyn Store>,
    /// The index.
    pub index: Arc<dyn Index>,
}

/// Returns the name under which an index keeps a slot's cursor: that of a log which is never indexed.
fn slot_key(slot: Slot) -> LogId {
    let conversation = ConversationId::parse(&format!("CSLOT{slot}")).expect("digits are valid in an id");
    LogId::new(audit_log::log_id().workspace, conversation)
}

impl Sink for Indexer {
    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        self.index.cursors(slots.into_iter().map(slot_key).collect())
    }

    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        self.index
            .apply(Vec::new(), moves.into_iter().map(|(slot, from, to)| (slot_key(slot), from, to)).collect())
    }

    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.index.cursors(logs)
    }

    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        self.deliver_undamaged(batches).map_ok(drop).boxed()
    }

    fn deliver_undamaged(&self, batches: Vec<Batch>) -> SinkFuture<'_, Vec<(LogId, ConsumerError)>> {
        async move {
            if batches.iter().any(|batch| batch.tail < batch.after) {
                self.index.invalidate().await?;
            }

            let mut all = Vec::new();
            let mut words = 0;
            let mut cursors = Vec::new();
            let mut damaged = Vec::new();
            'batches: for batch in &batches {
                if let Some(channel) = deleted_conversation(batch) {
                    let all = Condition::tag(tag::conversation(channel));
                    self.index.remove(batch.log.workspace.clone(), all).await?;
                    cursors.push((batch.log.clone(), batch.after, batch.end()));
                    continue;
                }
                if batch.has_gap {
                    self.rebuild(batch).await?;
                    cursors.push((batch.log.clone(), batch.after, batch.tail));
                    continue;
                }

                let mut changes = changes(&*self.store, batch);
                while let Some(change) = changes.next().await {
                    if let Err(error @ StoreError::Damaged(_)) = &change {
                        tracing::error!(log = ?batch.log, %error, "cannot index a damaged conversation");
                        damaged.push((batch.log.clone(), ConsumerError(error.to_string())));
                        continue 'batches;
                    }
                    let change = change?;
                    words += change.document.as_ref().map_or(0, |document| document.words.len());
                    all.push(change);
                    if words >= HELD_WORDS_MAX {
                        self.index.apply(std::mem::take(&mut all), Vec::new()).await?;
                        words = 0;
                    }
                }
                cursors.push((batch.log.clone(), batch.after, batch.end()));
            }

            self.index.apply(all, cursors).await.map(|()| damaged)
        }
        .boxed()
    }
}

impl Indexer {
    /// Indexes a conversation from its views, because its log does not reach back to the cursor.
    async fn rebuild(&self, Batch { log, tail, .. }: &Batch) -> Result<(), ConsumerError> {
        let Some(channel) = log.channel.conversation() else { return Ok(()) };
        self.index.remove(log.workspace.clone(), Condition::tag(tag::conversation(channel))).await?;
        let mut history = History::new(&*self.store, log.clone(), HELD_WORDS_MAX);
        while let Some(documents) = history.next(READ_ROWS_MAX).await? {
            let change = |document: Document| change(log, channel, document.us, *tail, Some(document));
            self.index.apply(documents.into_iter().map(change).collect(), Vec::new()).await?;
        }
        Ok(())
    }
}

/// Returns the conversation if the batch deletes it. Its last event counts too, because a rebuild may have read the
/// views in between.
fn deleted_conversation(batch: &Batch) -> Option<&ConversationId> {
    let deletes =
        |event: &Event| matches!(&event.body, Some(Body::Erased(step)) if step.closed || step.emptied);
    if batch.events.iter().any(deletes) { batch.log.channel.conversation() } else { None }
}

fn change(
    log: &LogId,
    channel: &ConversationId,
    us: Micros,
    version: u64,
    document: Option<Document>,
) -> Change {
    Change { workspace: log.workspace.clone(), channel: channel.clone(), us, version, document }
}

/// Where a message's new document comes from.
enum Source {
    /// The post at this index of the batch.
    Post(usize),
    Store,
    Deleted,
}

/// Yields one change for each message that a batch affects, and builds only a few at a time. A new message needs no
/// store read.
pub(crate) fn changes<'a>(
    store: &'a dyn Store,
    batch: &'a Batch,
) -> BoxStream<'a, Result<Change, StoreError>> {
    let (log, Some(channel)) = (&batch.log, batch.log.channel.conversation()) else {
        return stream::empty().boxed();
    };

    let mut sources = BTreeMap::new();
    for (at, event) in batch.events.iter().enumerate() {
        let seq = event.seq;
        let us = event.us;
        match &event.body {
            Some(Body::Posted(posted)) => {
                sources.insert(us, (seq, Source::Post(at)));
                // The parent may have become a thread.
                if posted.thread_us != 0 {
                    sources.insert(posted.thread_us, (seq, Source::Store));
                }
            }
            Some(Body::Deleted(deleted)) => _ = sources.insert(deleted.target_us, (seq, Source::Deleted)),
            Some(body) => sources.extend(changed_message(body).map(|us| (us, (seq, Source::Store)))),
            None => {}
        }
    }

    let build = move |(us, (seq, source)): (Micros, (u64, Source))| async move {
        let document = match source {
            Source::Post(at) => row_of(&batch.events[at]).and_then(|row| Document::of_message(channel, &row)),
            Source::Store => read_document(store, log, us).await?,
            Source::Deleted => None,
        };
        Ok(change(log, channel, us, seq, document))
    };
    stream::iter(sources).map(build).buffered(READS_MAX).boxed()
}

fn row_of(event: &Event) -> Option<MessageRow> {
    let Some(Body::Posted(posted)) = &event.body else { return None };
    let kind = if posted.kind() == MessageKind::Unknown { MessageKind::Plain } else { posted.kind() };
    let sender = event.sender.clone();
    let content = posted.content.clone();
    Some(MessageRow {
        us: event.us,
        sender,
        kind: kind.into(),
        content,
        thread_us: posted.thread_us,
        ..Default::default()
    })
}

/// Returns the timestamp of the existing message whose document the event changes.
fn changed_message(body: &Body) -> Option<Micros> {
    let of_item = |kind: ItemKind, id: &str| match kind {
        ItemKind::Pin => id.parse().ok(),
        ItemKind::SharedFile => id.split_once(':')?.1.parse().ok(),
        _ => None,
    };
    match body {
        Body::Edited(edited) => Some(edited.target_us),
        Body::Reacted(reacted) => Some(reacted.target_us),
        Body::Unreacted(unreacted) => Some(unreacted.target_us),
        Body::ItemKept(kept) => of_item(actors_store::row_keys::kind_of(kept.item.as_ref()?), &kept.id),
        Body::ItemDropped(dropped) => of_item(dropped.kind(), &dropped.id),
        _ => None,
    }
}

async fn read_document(store: &dyn Store, log: &LogId, us: Micros) -> Result<Option<Document>, StoreError> {
    let pin = store.item(log, ItemKind::Pin, &us.to_string());
    let (Some(row), pin) = futures::future::try_join(store.message(log, us), pin).await? else {
        return Ok(None);
    };
    let pins = pin.map(|_| us).into_iter().collect();
    Ok(documents(store, log, &[row], &pins).await?.pop())
}

/// Builds the documents of message rows, with their reactions and pins.
async fn documents(
    store: &dyn Store,
    log: &LogId,
    rows: &[MessageRow],
    pins: &BTreeSet<Micros>,
) -> Result<Vec<Document>, StoreError> {
    let mut documents = Vec::new();
    for row in rows {
        let Some(mut document) = log.channel.conversation().and_then(|id| Document::of_message(id, row))
        else {
            continue;
        };

        if !row.emoji.is_empty() {
            for reaction in store.reactions(log, row.us, row.us).await? {
                document.tags.extend([tag::REACTION.to_owned(), tag::reaction(&reaction.name)]);
            }
        }
        for text in actors_files::text::of_message(store, log, row).await? {
            document.add_text(&text);
        }
        if pins.contains(&row.us) {
            document.tags.push(tag::PIN.to_owned());
        }
        documents.push(document);
    }
    Ok(documents)
}

/// Reads a conversation's documents from the store's views, newest first. A thread's replies follow its parent.
pub(crate) struct History<'a> {
    store: &'a dyn Store,
    log: LogId,
    /// A page of documents ends once it has this many words.
    page_words_max: usize,
    pins: Option<BTreeSet<Micros>>,
    /// The ranges still to read, as (parent or 0 for the conversation, newest timestamp). The last one is next.
    ranges: Vec<(Micros, Micros)>,
    /// The rows of the last page that have no document yet.
    rows: VecDeque<MessageRow>,
    /// The number of rows read so far.
    pub(crate) rows_read: usize,
}

impl<'a> History<'a> {
    pub(crate) fn new(store: &'a dyn Store, log: LogId, page_words_max: usize) -> Self {
        let ranges = vec![(0, Micros::MAX)];
        Self { store, log, page_words_max, pins: None, ranges, rows: VecDeque::new(), rows_read: 0 }
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.ranges.is_empty() && self.rows.is_empty()
    }

    /// Reads about `limit` more rows, or fewer if they have many words. Returns `None` at the end.
    pub(crate) async fn next(&mut self, limit: usize) -> Result<Option<Vec<Document>>, StoreError> {
        if self.is_finished() {
            return Ok(None);
        }

        let store = self.store;
        let log = &self.log;
        let mut all = Vec::new();
        if self.pins.is_none() {
            let pins = load::all_pages(|after| store.items(log, ItemKind::Pin, after, READ_ROWS_MAX)).await?;
            self.pins = Some(pins.iter().filter_map(|(id, _)| id.parse().ok()).collect());
        }

        let mut count = 0;
        let mut words = 0;
        while words < self.page_words_max {
            if let Some(row) = self.rows.pop_front() {
                let found = documents(store, log, &[row], self.pins.get_or_insert_default()).await?;
                words += found.iter().map(|document| document.words.len()).sum::<usize>();
                all.extend(found);
                count += 1;
                continue;
            }

            let Some((parent_us, to_us)) = self.ranges.pop_if(|_| count < limit) else { break };
            let range =
                MessageRange { from_us: 0, to_us, newest_first: true, limit: limit.min(READ_ROWS_MAX) };
            let mut rows = store.message_page(log, parent_us, range).await?;
            // A page can be short because of its size in bytes, so only an empty one ends the range.
            self.ranges.extend(rows.last().and_then(|row| Some((parent_us, row.us.checked_sub(1)?))));
            match parent_us {
                0 => self.ranges.extend(
                    rows.iter().rev().filter(|row| row.reply_count > 0).map(|row| (row.us, Micros::MAX)),
                ),
                _ => rows.retain(|row| !row.reply_broadcast),
            }
            self.rows = rows.into();
        }

        self.rows_read += count;
        Ok(Some(all))
    }
}
