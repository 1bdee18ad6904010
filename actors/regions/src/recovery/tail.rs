//! One log's orphaned tail, and what the new home has appended in its place.
//!
//! The new log is the record of what is recovered. It is read from the cut before any command is sent, so a key is
//! found however far it lies outside the owner's deduplication window.

use super::commands::{Plan, is_derived, is_restriction};
use super::{Entry, Outcome, Recovery, Result, Summary, audit, entries, execute, old_home};
use actors_model::command::Command;
use actors_store::row_keys::kind_of;
use actors_store::{LogId, READ_ROWS_MAX, key_hash};
use futures::FutureExt;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::Event;
use proto::v1::event::Body;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of events that are recovered from one log. Their keys and times are held in memory.
const EVENTS_MAX: u64 = 1_000_000;

pub(super) struct Tail<'a> {
    pub(super) recovery: &'a Recovery<'a>,
    pub(super) log: LogId,
    /// The last seq at which both homes have the same event, and the last orphaned one.
    cut: u64,
    end: u64,
    /// The time of the first orphaned event.
    pub(super) first_us: Micros,
    /// The time of each orphaned event, by the hashes of its own key and its derived key.
    keys: BTreeMap<u128, Micros>,
    /// The seq of the last orphaned event that replaces each subject.
    last: BTreeMap<u128, u64>,
    /// The seq up to which the new log was read.
    pub(super) scanned: u64,
    /// The new times of recovered events by their old times, and the reverse.
    new_times: BTreeMap<Micros, Micros>,
    old_times: BTreeMap<Micros, Micros>,
    /// Those of the subjects that the new home has changed by itself.
    contested: BTreeSet<u128>,
}

impl<'a> Tail<'a> {
    pub(super) async fn open(recovery: &'a Recovery<'a>, log: LogId) -> Result<Self> {
        let (cut, end) = bounds(recovery, &log).boxed().await?;
        let (keys, last, new_times, old_times, contested) = Default::default();
        let (first_us, scanned) = (Micros::MAX, cut);
        let mut tail =
            Self { recovery, log, cut, end, first_us, keys, last, scanned, new_times, old_times, contested };
        let mut after = cut;
        while after < end {
            for event in tail.page(&mut after).await? {
                tail.first_us = tail.first_us.min(event.us);
                for key in [event.key.clone(), tail.derived_key(&event)] {
                    tail.keys.extend((!key.is_empty()).then(|| (key_hash(&event.sender, &key), event.us)));
                }
                if let Some(subject) = tail.subject(&event) {
                    // Joins and leaves are all repeated, since the posts between them need the membership.
                    let is_repeated = matches!(event.body, Some(Body::Joined(_) | Body::Left(_)))
                        && !is_restriction(&event);
                    let last = tail.last.entry(subject).or_default();
                    *last = if is_repeated { *last } else { event.seq };
                }
            }
        }
        Ok(tail)
    }

    /// Reads the next orphaned events.
    async fn page(&self, after: &mut u64) -> Result<Vec<Event>> {
        let (mut events, _) = self.recovery.old.events(&self.log, *after, READ_ROWS_MAX).await?;
        events.retain(|event| event.seq <= self.end);
        *after = events.last().ok_or("the old home's log became shorter during its recovery")?.seq;
        Ok(events)
    }

    /// Handles either the restrictions or all other events.
    pub(super) async fn recover(&mut self, restrictions: bool, summary: &mut Summary) -> Result {
        // A conversation that is new to this region has nothing to restrict before it is created.
        let is_new = self.cut == 0 && self.log.channel.conversation().is_some();
        let mut after = self.cut;
        while after < self.end {
            let events = self.page(&mut after).await?;
            for event in &events {
                if restrictions == (is_restriction(event) && !is_new) {
                    *match self.settle(event).boxed().await? {
                        Outcome::Recovered => &mut summary.recovered,
                        Outcome::Skipped => &mut summary.skipped,
                        Outcome::Reported(_) => &mut summary.reported,
                    } += 1;
                }
            }
        }
        Ok(())
    }

    async fn settle(&mut self, event: &Event) -> Result<Outcome> {
        if is_derived(&self.log, event) {
            return Ok(Outcome::Skipped);
        }
        let Recovery { context, workspace, .. } = *self.recovery;
        let entry = entry(self.recovery, &self.log, event);
        if entries::get(context, workspace, &entry.id()).await?.is_some() {
            return Ok(Outcome::Reported(""));
        }
        self.catch_up().await?;
        let mut outcome = Outcome::Recovered;
        if !self.new_times.contains_key(&event.us) {
            let plan = self.plan(event).boxed().await?;
            outcome = match plan {
                Plan::Send(command) => self.send(event, command).await?,
                Plan::End(outcome) => outcome,
            };
        }
        if matches!(outcome, Outcome::Recovered) {
            outcome = self.complete(event).boxed().await?;
        }
        if let Outcome::Reported(reason) = outcome {
            entry.store(context, workspace, reason).await?;
        }
        Ok(outcome)
    }

    /// Sends a command under the event's key, or under a derived one if there is none or it is too old.
    async fn send(&self, event: &Event, command: Command) -> Result<Outcome> {
        let send = |key| execute(self.recovery.context, &self.log, command.clone().keyed(key));
        let mut result =
            send(if event.key.is_empty() { self.derived_key(event) } else { event.key.clone() }).await;
        if matches!(result, Err(Refusal::BadKey(_))) {
            result = send(self.derived_key(event)).await;
        }
        match result {
            Ok(done) if done.seq == 0 => Ok(Outcome::Reported("no_effect")),
            Ok(_) => Ok(Outcome::Recovered),
            Err(refusal) if refusal.retry_after_ms() == 0 => Ok(Outcome::Reported(refusal.code())),
            Err(refusal) => {
                Err(format!("cannot recover seq {} of {:?} now: {refusal}", event.seq, self.log).into())
            }
        }
    }

    pub(super) fn derived_key(&self, event: &Event) -> String {
        format!("recovered:{}:{}", self.recovery.lost, event.seq)
    }

    pub(super) fn is_audit(&self) -> bool {
        self.log.workspace != *self.recovery.workspace
    }

    /// Reads the new log up to its tail.
    async fn catch_up(&mut self) -> Result {
        loop {
            let page = self.recovery.context.store.log(&self.log, self.scanned, READ_ROWS_MAX).await?;
            for event in &page.events {
                let key = if self.is_audit() { audit::key_of(event) } else { event.key.clone() };
                if let Some(&old_us) = self.keys.get(&key_hash(&event.sender, &key)) {
                    self.new_times.insert(old_us, event.us);
                    self.old_times.insert(event.us, old_us);
                } else if let Some(subject) =
                    self.subject(event).filter(|subject| self.last.contains_key(subject))
                {
                    self.contested.insert(subject);
                }
                self.scanned = event.seq;
            }
            if self.scanned >= page.tail || page.events.is_empty() {
                return Ok(());
            }
        }
    }

    /// Returns a message's time in the new home, or `None` if it is orphaned and was not recovered.
    pub(super) fn mapped(&self, us: Micros) -> Option<Micros> {
        if us < self.first_us { Some(us) } else { self.new_times.get(&us).copied() }
    }

    /// Returns whether a later orphaned event replaces this one's effect.
    pub(super) fn is_superseded(&self, event: &Event) -> bool {
        self.subject(event).and_then(|subject| self.last.get(&subject)).is_some_and(|last| *last > event.seq)
    }

    /// Returns whether the new home has changed the same thing.
    pub(super) fn is_contested(&self, event: &Event) -> bool {
        self.subject(event).is_some_and(|subject| self.contested.contains(&subject))
    }

    /// Identifies what an event changes, if a later event can change it again.
    fn subject(&self, event: &Event) -> Option<u128> {
        let message = |us: Micros| key_hash("message", &self.old_times.get(&us).unwrap_or(&us).to_string());
        Some(match event.body.as_ref()? {
            Body::Posted(_) if self.is_audit() => message(event.us),
            Body::Edited(edited) if !edited.unfurled => message(edited.target_us),
            Body::Deleted(deleted) => message(deleted.target_us),
            Body::Reacted(added) => message(added.target_us) ^ key_hash(&event.sender, &added.name),
            Body::Unreacted(removed) => message(removed.target_us) ^ key_hash(&event.sender, &removed.name),
            Body::Joined(joined) => key_hash("member", &joined.user),
            Body::Left(left) => key_hash("member", &left.user),
            Body::TopicSet(_) => key_hash("topic", ""),
            Body::PurposeSet(_) => key_hash("purpose", ""),
            Body::UserChanged(changed) => key_hash("user", &changed.user),
            Body::ConversationRenamed(renamed) => key_hash("name", &renamed.channel),
            Body::ItemKept(kept) => key_hash(kind_of(kept.item.as_ref()?).as_str_name(), &kept.id),
            Body::FellDue(fell) => key_hash(kind_of(fell.item.as_ref()?).as_str_name(), &fell.id),
            Body::ItemDropped(dropped) => key_hash(dropped.kind().as_str_name(), &dropped.id),
            _ => return None,
        })
    }
}

/// Returns the end of the longest common prefix of both homes' logs, and the last seq to recover.
///
/// The generations alone do not give it: an append that was never acknowledged can land in a region after it has become
/// the standby. They only provide the first guess.
async fn bounds(recovery: &Recovery<'_>, log: &LogId) -> Result<(u64, u64)> {
    let Recovery { context, workspace, lost, .. } = *recovery;
    let (_, end) = recovery.old.events(log, 0, 1).await?;
    let guess = actors_channel::home::cut(&*context.store, log, lost).await?;
    let (mut shared, mut differs, mut is_compared) = (0, end + 1, true);
    while shared + 1 < differs {
        let guessed = [guess, guess + 1].into_iter().find(|seq| (shared + 1..differs).contains(seq));
        let seq = guessed.unwrap_or(u64::midpoint(shared, differs));
        let here = context.store.log(log, seq - 1, 1).await?;
        let (there, _) = recovery.old.events(log, seq - 1, 1).await?;
        let at = |events: &[Event]| {
            events.first().filter(|event| event.seq == seq).map(|event| (event.epoch, event.us))
        };
        let is_dropped = seq < here.first || at(&there).is_none();
        if is_dropped || at(&here.events) == at(&there) {
            (shared, is_compared) = (seq, !is_dropped);
        } else {
            differs = seq;
        }
    }
    let last = end.min(shared + EVENTS_MAX);
    for (applies, seq, reason) in
        [(!is_compared, shared, "log_expired"), (last < end, last + 1, "tail_too_long")]
    {
        if applies {
            let entry = entry(recovery, log, &Event { seq, ..Event::default() });
            entry.store(context, workspace, reason).await?;
        }
    }
    Ok((shared, last))
}

fn entry(recovery: &Recovery<'_>, log: &LogId, event: &Event) -> Entry {
    let target: &str = match &event.body {
        Some(Body::Joined(joined)) => &joined.user,
        Some(Body::Left(left)) => &left.user,
        Some(Body::UserAdded(added)) => &added.user,
        Some(Body::UserChanged(changed)) => &changed.user,
        Some(Body::ConversationAdded(added)) => &added.channel,
        Some(Body::ConversationRenamed(renamed)) => &renamed.channel,
        Some(Body::ItemKept(kept)) => kept.item.as_ref().map_or("", |item| kind_of(item).as_str_name()),
        Some(Body::ItemDropped(dropped)) => dropped.kind().as_str_name(),
        _ => "",
    };
    // An event with nothing but a body has one field in JSON, which is named after it.
    let body =
        serde_json::to_value(Event { body: event.body.clone(), ..Event::default() }).unwrap_or_default();
    Entry {
        generation: recovery.lost,
        log: old_home::name_of(recovery.workspace, log),
        seq: event.seq,
        kind: body.as_object().and_then(|fields| fields.keys().next().cloned()).unwrap_or_default(),
        sender: event.sender.clone(),
        target: target.to_owned(),
        key: event.key.clone(),
        reason: String::new(),
    }
}
