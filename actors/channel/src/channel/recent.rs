//! A hot channel's most recent events, for replays that do not need the store.
//!
//! Most events are never replayed, and the log of each active user holds hundreds of them. An event is therefore kept
//! encoded until its first replay where possible, at a tenth of the memory.

use super::replay::size_of_delivery;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::{LogId, erasure, redact, thread_items};
use prost::Message;
use proto::v1::Event;
use proto::v1::event::Body;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

/// Maximum size of the cached events, in bytes. The newest event is kept regardless of its size.
const BYTES_MAX: usize = 8 * 1024 * 1024;

/// An event. It has a delivery, an encoding, or both.
#[derive(Debug)]
struct Entry {
    encoded: Box<[u8]>,
    /// Shared by all replays, so that its frames are built once.
    delivery: OnceLock<Arc<Delivery>>,
}

impl Entry {
    fn decoded(delivery: Arc<Delivery>) -> Self {
        Self { encoded: Box::default(), delivery: delivery.into() }
    }
}

/// A bounded, gap-free run of durable events that ends at the tail.
#[derive(Debug)]
pub struct RecentEvents {
    max: usize,
    /// The log and the seq of the oldest entry.
    first: Option<(LogId, u64)>,
    events: VecDeque<Entry>,
    /// The size of each event when it was added, and their sum.
    sizes: VecDeque<u32>,
    bytes: usize,
}

impl RecentEvents {
    /// Creates an empty cache for at most `max` events.
    pub fn new(max: usize) -> Self {
        Self { max, first: None, events: VecDeque::new(), sizes: VecDeque::new(), bytes: 0 }
    }
    /// Adds the next event, evicting the oldest if the cache is full.
    pub fn push(&mut self, delivery: Arc<Delivery>) {
        let is_plain = !must_stay_decoded(&delivery);
        let size = if is_plain { delivery.event.encoded_len() } else { size_of_delivery(&delivery) };
        while (self.events.len() == self.max || self.bytes + size > BYTES_MAX)
            && let Some(oldest) = self.sizes.pop_front()
        {
            self.events.pop_front();
            self.bytes -= oldest as usize;
        }
        let size = u32::try_from(size).unwrap_or(u32::MAX);
        self.sizes.push_back(size);
        self.bytes += size as usize;
        self.first = Some((delivery.log.clone(), delivery.event.seq - self.events.len() as u64));
        self.events.push_back(match is_plain {
            true => Entry { encoded: delivery.event.encode_to_vec().into(), delivery: OnceLock::new() },
            false => Entry::decoded(delivery),
        });
    }
    /// Erases an event's content, as the store did, so that later replays return the redacted event.
    pub fn redact(&mut self, seq: u64) {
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
        for entry in &mut self.events {
            let Some(cached) = entry.delivery.get() else { continue };
            let EventContext { message, parent, .. } = &cached.aside;
            let context = if cached.event.seq == newest.event.seq {
                EventContext { previous: None, ..cached.aside.clone() }
            } else if [message, parent].into_iter().flatten().any(|row| row.us == previous.us) {
                EventContext::default()
            } else {
                continue;
            };
            *entry =
                Entry::decoded(Arc::new(Delivery::new(cached.log.clone(), cached.event.clone(), context)));
        }
    }
    /// Applies `change` to the cached event with this seq.
    pub(super) fn change(&mut self, seq: u64, change: impl FnOnce(&mut Event)) {
        let Some((log, first)) = &self.first else { return };
        let index = seq.checked_sub(*first).and_then(|index| usize::try_from(index).ok());
        if let Some(entry) = index.and_then(|index| self.events.get_mut(index)) {
            let mut event = delivery_of(log, entry).event.clone();
            change(&mut event);
            *entry = Entry::decoded(Arc::new(Delivery::new(log.clone(), event, EventContext::default())));
        }
    }
    /// Returns the events, newest first.
    pub fn newest_first(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().rev().filter_map(|entry| Some(&delivery_of(&self.first.as_ref()?.0, entry).event))
    }
    /// Like [`Self::newest_first`], but may leave out the events for which [`must_stay_decoded`] does not hold.
    pub(super) fn newest_changes_first(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().rev().filter_map(|entry| Some(&entry.delivery.get()?.event))
    }
    /// Returns up to `limit` events after `after`, or `None` if the cache does not reach back that far. Like a page
    /// from the store, they end at [`LOG_PAGE_BYTES`].
    pub fn after(&self, after: u64, limit: usize) -> Option<Vec<Arc<Delivery>>> {
        let (log, first) = self.first.as_ref()?;
        let off = u64::from(cluster::planted!(RecentOffByOne));
        let skip = usize::try_from((after + 1 + off).checked_sub(*first)?.saturating_sub(off)).ok()?;
        let mut bytes = 0;
        let fits = |size: &&u32| {
            let is_first = bytes == 0;
            bytes += **size as usize;
            is_first || bytes <= LOG_PAGE_BYTES
        };
        let count = self.sizes.iter().skip(skip).take(limit).take_while(fits).count();
        Some(self.events.iter().skip(skip).take(count).map(|entry| delivery_of(log, entry).clone()).collect())
    }
}

/// Returns whether an event's frames need its context, or whether a deletion or a degraded read searches for it.
fn must_stay_decoded(delivery: &Delivery) -> bool {
    let Delivery { event, aside: context, .. } = delivery;
    match event.body {
        // The frames of a post need no context, unless it is a reply.
        Some(Body::Posted(_)) => context.parent.is_some(),
        Some(Body::Created(_) | Body::Joined(_) | Body::Left(_)) => true,
        _ => {
            *context != EventContext::default()
                || erasure::described_file(event).is_some()
                || thread_items::stored_by(event).is_some()
        }
    }
}

fn delivery_of<'a>(log: &LogId, entry: &'a Entry) -> &'a Arc<Delivery> {
    entry.delivery.get_or_init(|| {
        let event = Event::decode(&*entry.encoded).expect("the cache encoded this event");
        Arc::new(Delivery::new(log.clone(), event, EventContext::default()))
    })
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
        let (mut recent, live) = (RecentEvents::new(3), [5, 6, 7, 8].map(|seq| post(seq, seq == 7)));
        live.iter().for_each(|delivery| recent.push(delivery.clone()));
        assert_eq!(live.each_ref().map(Arc::strong_count), [1, 1, 2, 1], "only the reply is held");
        assert!(recent.after(4, 9).is_none());
        let replayed = recent.after(5, 9).unwrap();
        for form in [WireForm::Proto, WireForm::Json, WireForm::Rtm] {
            let frames =
                |all: &[Arc<Delivery>]| Vec::from_iter(all.iter().map(|one| one.frames(form).to_vec()));
            assert_eq!(frames(&replayed), frames(&live[1..]));
        }
        assert!(Arc::ptr_eq(&recent.after(7, 1).unwrap()[0], &replayed[2]));
        assert!(recent.newest_first().map(|event| event.seq).eq([8, 7, 6]));
    }

    #[test]
    fn read_marks_and_inbox_events_are_kept_encoded() {
        let bodies = [
            Body::Marked(Marked { channel: "C1".into(), ..Marked::default() }),
            Body::Mentioned(Mentioned::default()),
            Body::ItemKept(ItemKept { id: "thread".into(), ..ItemKept::default() }),
            Body::Joined(Joined { user: "U2".into(), ..Joined::default() }),
        ];
        let (mut recent, mut live) = (RecentEvents::new(9), Vec::new());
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
        assert!(recent.events[0].encoded.is_empty());
        let replayed = format!("{:?}", recent.after(0, 9).unwrap());
        assert!(!replayed.contains("text 1") && replayed.contains("text 2"), "{replayed}");
    }
}
