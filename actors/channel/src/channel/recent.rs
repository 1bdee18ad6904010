//! A hot channel's most recent events, for replays that do not need the store.
//!
//! Most events are never replayed, and the log of each active user holds hundreds of them. An event is therefore kept
//! encoded where possible, at a tenth of the memory. A replay decodes it until the channel's next idle check.

use super::replay::size_of_delivery;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::{LogId, erasure, redact, thread_items};
use prost::{Message, encoding};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, MessageRow};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

/// Maximum size of the cached events, in bytes. The newest event is kept regardless of its size.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// The memory of a decoded event with its frames: a fixed part, and a multiple of its encoded size.
const DECODED_BYTES: usize = 1024;
const DECODED_FACTOR: usize = 4;

/// An event with its context, as it is encoded.
#[derive(Message)]
struct Encoded {
    #[prost(message, required, tag = 1)]
    event: Event,
    #[prost(message, optional, boxed, tag = 2)]
    message: Option<Box<MessageRow>>,
    #[prost(message, optional, boxed, tag = 3)]
    parent: Option<Box<MessageRow>>,
}

/// An event. It has a delivery, an encoding, or both.
#[derive(Debug)]
struct Entry {
    encoded: Box<[u8]>,
    /// Shared by all replays, so that its frames are built once.
    delivery: OnceLock<Arc<Delivery>>,
    /// The times of the message and the parent in its context, or 0.
    context_us: [Micros; 2],
    /// The size of the event and its context when it was added.
    size: u32,
}

impl Entry {
    fn new(delivery: Arc<Delivery>) -> Self {
        let rows = context_rows(&delivery);
        let context_us = rows.map(|row| row.map_or(0, |row| row.us));
        if must_stay_decoded(&delivery) {
            let size = u32::try_from(size_of_delivery(&delivery)).unwrap_or(u32::MAX);
            return Self { encoded: Box::default(), delivery: delivery.into(), context_us, size };
        }
        // This writes an `Encoded` without copying its parts.
        let rows = (2..).zip(rows).filter_map(|(tag, row)| Some((tag, row?)));
        let rows_len: usize = rows.clone().map(|(tag, row)| encoding::message::encoded_len(tag, row)).sum();
        let mut encoded = Vec::with_capacity(encoding::message::encoded_len(1, &delivery.event) + rows_len);
        encoding::message::encode(1, &delivery.event, &mut encoded);
        rows.for_each(|(tag, row)| encoding::message::encode(tag, row, &mut encoded));
        let size = u32::try_from(encoded.len()).unwrap_or(u32::MAX);
        Self { encoded: encoded.into(), delivery: OnceLock::new(), context_us, size }
    }

    /// Returns an estimate of the memory that the delivery takes, if there is one.
    fn decoded_bytes(&self) -> usize {
        self.delivery.get().map_or(0, |_| DECODED_BYTES + DECODED_FACTOR * self.size as usize)
    }
}

/// A bounded, gap-free run of durable events that ends at the tail.
#[derive(Debug)]
pub struct RecentEvents {
    max: usize,
    /// The log and the seq of the oldest entry.
    first: Option<(LogId, u64)>,
    events: VecDeque<Entry>,
    /// The sum of the entries' sizes.
    bytes: usize,
    /// The sum of their [`Entry::decoded_bytes`].
    decoded_bytes: AtomicUsize,
}

impl RecentEvents {
    /// Creates an empty cache for at most `max` events.
    pub(crate) fn new(max: usize) -> Self {
        Self { max, first: None, events: VecDeque::new(), bytes: 0, decoded_bytes: AtomicUsize::new(0) }
    }
    /// Adds the next event, evicting the oldest if the cache is full.
    pub(crate) fn push(&mut self, delivery: Arc<Delivery>) {
        let log = delivery.log.clone();
        let seq = delivery.event.seq;
        let entry = Entry::new(delivery);
        while (self.events.len() == self.max || self.bytes + entry.size as usize > BYTES_MAX)
            && let Some(oldest) = self.events.pop_front()
        {
            self.uncount(&oldest);
        }
        self.first = Some((log, seq - self.events.len() as u64));
        self.count(&entry);
        self.events.push_back(entry);
    }
    fn count(&mut self, entry: &Entry) {
        self.bytes += entry.size as usize;
        *self.decoded_bytes.get_mut() += entry.decoded_bytes();
    }
    fn uncount(&mut self, entry: &Entry) {
        self.bytes -= entry.size as usize;
        *self.decoded_bytes.get_mut() -= entry.decoded_bytes();
    }
    /// Replaces the entry at this index with a changed event and context.
    fn replace(&mut self, index: usize, change: impl FnOnce(&mut Event, &mut EventContext)) {
        let Some(cached) = self.events.get(index).and_then(|entry| self.delivery_of(entry)) else { return };
        let mut event = cached.event.clone();
        let mut context = cached.aside.clone();
        change(&mut event, &mut context);
        let entry = Entry::new(Arc::new(Delivery::new(cached.log.clone(), event, context)));
        self.count(&entry);
        let replaced = std::mem::replace(&mut self.events[index], entry);
        self.uncount(&replaced);
    }
    /// Frees the decoded copies that replays have made.
    pub(super) fn shrink(&mut self) {
        for entry in self.events.iter_mut().filter(|entry| !entry.encoded.is_empty()) {
            *self.decoded_bytes.get_mut() -= entry.decoded_bytes();
            entry.delivery.take();
        }
    }
    /// Returns an estimate of the memory that the cache takes.
    pub(super) fn memory_bytes(&self) -> usize {
        self.events.capacity() * size_of::<Entry>() + self.bytes + self.decoded_bytes.load(Relaxed)
    }
    /// Erases an event's content, as the store did, so that later replays return the redacted event.
    pub(crate) fn redact(&mut self, seq: u64) {
        self.change(seq, redact);
    }
    /// Erases what the newest event makes obsolete: the content of the events that it redacts, the description of a
    /// file that it deletes, a thread's items that it removes, and earlier versions of its message in the context of
    /// any event.
    pub(super) fn erase(&mut self, newest: &Delivery, redacted: impl Iterator<Item = u64>) {
        let EventContext { message, previous, .. } = &newest.aside;
        for seq in redacted {
            let row = message.as_deref().filter(|row| row.body_seqs.contains(&seq));
            self.change(seq, |event| erasure::apply(event, row.and_then(|row| row.content.as_ref())));
        }

        if let Some(id) = erasure::deleted_file(&newest.event) {
            let described =
                self.newest_changes_first().filter(|event| erasure::described_file(event) == Some(id));
            let seqs: Vec<u64> = described.map(|event| event.seq).collect();
            seqs.into_iter().for_each(|seq| self.redact(seq));
        }

        if thread_items::affected_thread(&newest.event).is_some()
            && newest.log.channel.conversation().is_some()
        {
            let removed = self.newest_changes_first().filter(|event| {
                thread_items::stored_by(event).is_some_and(|id| thread_items::removes(&newest.event, id))
            });
            let seqs: Vec<u64> = removed.map(|event| event.seq).collect();
            seqs.into_iter().for_each(|seq| self.redact(seq));
        }

        let Some(previous) = previous else { return };
        let Some((_, first)) = self.first else { return };
        for (index, seq) in (0..self.events.len()).zip(first..) {
            if seq == newest.event.seq {
                self.replace(index, |_, context| context.previous = None);
            } else if self.events[index].context_us.contains(&previous.us) {
                self.replace(index, |_, context| *context = EventContext::default());
            }
        }
    }
    /// Applies `change` to the cached event with this seq.
    pub(super) fn change(&mut self, seq: u64, change: impl FnOnce(&mut Event)) {
        let index = self.first.as_ref().and_then(|(_, first)| seq.checked_sub(*first));
        if let Some(index) = index.and_then(|index| usize::try_from(index).ok()) {
            self.replace(index, |event, context| {
                change(event);
                *context = EventContext::default();
            });
        }
    }
    /// Like [`Self::newest_first`], but may leave out the events for which [`must_stay_decoded`] does not hold.
    pub(super) fn newest_changes_first(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().rev().filter_map(|entry| Some(&entry.delivery.get()?.event))
    }
    /// Returns up to `limit` events after `after`, or `None` if the cache does not reach back that far. Like a page
    /// from the store, they end at [`LOG_PAGE_BYTES`].
    pub(crate) fn after(&self, after: u64, limit: usize) -> Option<Vec<Arc<Delivery>>> {
        let (_, first) = self.first.as_ref()?;
        let off = u64::from(cluster::planted!(RecentOffByOne));
        let skip = usize::try_from((after + 1 + off).checked_sub(*first)?.saturating_sub(off)).ok()?;
        let mut bytes = 0;
        let fits = |entry: &&Entry| {
            let is_first = bytes == 0;
            bytes += entry.size as usize;
            is_first || bytes <= LOG_PAGE_BYTES
        };
        let page = self.events.iter().skip(skip).take(limit).take_while(fits);
        page.map(|entry| self.delivery_of(entry).cloned()).collect()
    }

    /// Decodes an entry, unless it has a delivery already.
    fn delivery_of<'a>(&self, entry: &'a Entry) -> Option<&'a Arc<Delivery>> {
        let (log, _) = self.first.as_ref()?;
        Some(entry.delivery.get_or_init(|| {
            let Encoded { event, message, parent } =
                Encoded::decode(&*entry.encoded).expect("the cache encoded this event");
            let context = EventContext {
                message: message.map(Arc::from),
                parent: parent.map(Arc::from),
                previous: None,
            };
            self.decoded_bytes.fetch_add(DECODED_BYTES + DECODED_FACTOR * entry.size as usize, Relaxed);
            Arc::new(Delivery::new(log.clone(), event, context))
        }))
    }
}

/// Returns the message and the parent that an event's frames need. Those of a post need none, unless it is a reply.
fn context_rows(delivery: &Delivery) -> [Option<&MessageRow>; 2] {
    let EventContext { message, parent, .. } = &delivery.aside;
    match delivery.event.body {
        Some(Body::Posted(_)) if parent.is_none() => [None, None],
        _ => [message.as_deref(), parent.as_deref()],
    }
}

/// Returns whether a deletion or a degraded read searches for an event, or whether it has an earlier version of a
/// message, which is about to be erased.
fn must_stay_decoded(delivery: &Delivery) -> bool {
    let Delivery { event, aside: context, .. } = delivery;
    match event.body {
        Some(Body::Posted(_)) => false,
        Some(Body::Created(_) | Body::Joined(_) | Body::Left(_)) => true,
        _ => {
            context.previous.is_some()
                || erasure::described_file(event).is_some()
                || thread_items::stored_by(event).is_some()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::frame::WireForm;
    use proto::id::{ConversationId, WorkspaceId};
    use proto::v1::{Content, ItemKept, Joined, Marked, Mentioned, MessageRow, Posted};

    fn post(seq: u64, is_reply: bool) -> Arc<Delivery> {
        let log = LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").unwrap());
        let content = Some(Content { text: format!("text {seq}"), ..Content::default() });
        let body = Some(Body::Posted(Posted { content, thread_us: is_reply.into(), ..Posted::default() }));
        let row = Some(Arc::new(MessageRow { us: 1, sender: "U2".into(), ..MessageRow::default() }));
        let context = EventContext { message: row.clone(), parent: row.filter(|_| is_reply), previous: None };
        let event = Event { seq, us: seq, sender: "U1".into(), body, ..Event::default() };
        Arc::new(Delivery::new(log, event, context))
    }

    #[test]
    fn replays_have_the_frames_of_the_live_events_and_share_them() {
        let mut recent = RecentEvents::new(3);
        let live = [5, 6, 7, 8].map(|seq| post(seq, seq == 7));
        live.iter().for_each(|delivery| recent.push(delivery.clone()));
        assert_eq!(live.each_ref().map(Arc::strong_count), [1; 4], "all are encoded");
        assert!(recent.after(4, 9).is_none());
        let replayed = recent.after(5, 9).unwrap();
        for form in [WireForm::Proto, WireForm::Json, WireForm::Rtm] {
            let frames =
                |all: &[Arc<Delivery>]| Vec::from_iter(all.iter().map(|one| one.frames("", form).to_vec()));
            assert_eq!(frames(&replayed), frames(&live[1..]));
        }
        assert!(Arc::ptr_eq(&recent.after(7, 1).unwrap()[0], &replayed[2]));
        let with_copies = recent.memory_bytes();
        recent.shrink();
        assert!(replayed.iter().all(|one| Arc::strong_count(one) == 1));
        assert!(recent.memory_bytes() <= with_copies - 3 * DECODED_BYTES);
    }

    #[test]
    fn read_marks_and_inbox_events_are_kept_encoded() {
        let bodies = [
            Body::Marked(Marked { channel: "C1".into(), ..Marked::default() }),
            Body::Mentioned(Mentioned::default()),
            Body::ItemKept(ItemKept { id: "thread".into(), ..ItemKept::default() }),
            Body::Joined(Joined { user: "U2".into(), ..Joined::default() }),
        ];
        let mut recent = RecentEvents::new(9);
        let mut live = Vec::new();
        for (seq, body) in (1..).zip(bodies) {
            let event = Event { seq, body: Some(body), ..Event::default() };
            live.push(Arc::new(Delivery::new(post(seq, false).log.clone(), event, EventContext::default())));
        }
        live.iter().for_each(|delivery| recent.push(delivery.clone()));
        assert!(live.iter().map(Arc::strong_count).eq([1, 1, 1, 2]), "only the join is held");
        assert!(recent.newest_changes_first().map(|event| event.seq).eq([4]));
        let replayed = recent.after(0, 9).unwrap();
        assert!(replayed.iter().map(|one| &one.event).eq(live.iter().map(|one| &one.event)));
    }

    #[test]
    fn large_events_shorten_the_cache_and_its_replays() {
        let mut recent = RecentEvents::new(1000);
        for seq in 1..=40 {
            let small = post(seq, false);
            let event = Event { key: "k".repeat(LOG_PAGE_BYTES / 3), ..small.event.clone() };
            recent.push(Arc::new(Delivery::new(small.log.clone(), event, EventContext::default())));
        }
        assert!(recent.after(16, 9).is_none(), "24 events exceed {BYTES_MAX} bytes");
        let seqs = |after| Vec::from_iter(recent.after(after, 9).unwrap().iter().map(|one| one.event.seq));
        assert_eq!((seqs(17), seqs(39)), (vec![18, 19], vec![40]));
    }

    #[test]
    fn redaction_erases_the_encoded_text() {
        let mut recent = RecentEvents::new(3);
        (1..=2).for_each(|seq| recent.push(post(seq, false)));
        recent.redact(1);
        assert!(!String::from_utf8_lossy(&recent.events[0].encoded).contains("text 1"));
        let replayed = format!("{:?}", recent.after(0, 9).unwrap());
        assert!(!replayed.contains("text 1") && replayed.contains("text 2"), "{replayed}");
    }
}
