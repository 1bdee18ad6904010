//! One log's orphaned tail, and what the new home has appended in its place.
//!
//! The new log is the record of what is recovered. It is read from the cut before any command is sent, so a key is
//! found however far it lies outside the owner's deduplication window.

use super::change::Change;
use super::commands::Plan;
use super::decision::{Action, Addition, Decision, decide};
use super::{Entry, Outcome, Recovery, Result, Summary, audit, entries, execute, old_home};
use actors_model::command::Command;
use actors_retention::unrecovered::{self, Kind, Source};
use actors_store::{LogId, READ_ROWS_MAX, key_hash};
use futures::FutureExt;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Content, Event, ItemKind};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of events that are recovered from one log. Their keys and times are held in memory.
const EVENTS_MAX: u64 = 1_000_000;

/// The reasons for which an event is not missed, because its result is there or was removed on purpose.
const NO_LOSS: [&str; 4] = ["superseded", "no_effect", "deleted", "fired_again"];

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
        let last = Default::default();
        let first_us = Micros::MAX;
        let scanned = cut;
        let mut tail = Self {
            recovery,
            log,
            cut,
            end,
            first_us,
            keys: Default::default(),
            last,
            scanned,
            new_times: Default::default(),
            old_times: Default::default(),
            contested: Default::default(),
        };

        let mut after = cut;
        while after < end {
            for event in tail.page(&mut after).await? {
                tail.first_us = tail.first_us.min(event.us);
                let sender = event.sender.as_str();
                let derived = tail.derived_key(&event);
                // The system stands in for a sender whose account is missing.
                for (sender, key) in [(sender, &event.key), (sender, &derived), ("", &derived)] {
                    if !key.is_empty() {
                        tail.keys.insert(key_hash(sender, key), event.us);
                    }
                }

                // These are all repeated, since the posts between them need the membership and an open channel.
                let is_repeated = matches!(
                    decide(&tail.log, &event).action,
                    Action::Add(
                        Addition::Join(_) | Addition::Leave | Addition::Archive | Addition::Unarchive
                    )
                );
                for subject in tail.subjects(&event) {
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
        summary.is_incomplete |= self.end - self.cut >= EVENTS_MAX;
        // A conversation that is new to this region has nothing to restrict before it is created.
        let is_new = self.cut == 0 && self.log.channel.conversation().is_some();
        let mut after = self.cut;
        while after < self.end {
            let events = self.page(&mut after).await?;
            for event in &events {
                let decision = decide(&self.log, event);
                if restrictions == (matches!(decision.action, Action::Restrict(_)) && !is_new) {
                    *match self.settle(event, decision).boxed().await? {
                        Outcome::Recovered => &mut summary.recovered,
                        Outcome::Skipped => &mut summary.skipped,
                        Outcome::Reported(_) | Outcome::Lacking { .. } => &mut summary.reported,
                    } += 1;
                }
            }
        }
        Ok(())
    }

    async fn settle(&mut self, event: &Event, decision: Decision<'_>) -> Result<Outcome> {
        let Decision { action, what, is_minor } = decision;
        if matches!(action, Action::Skip) {
            return Ok(Outcome::Skipped);
        }
        let Recovery { context, workspace, .. } = *self.recovery;
        let mut entry = entry(self.recovery, &self.log, event);
        if entries::get(context, workspace, &entry.id()).await?.is_some() {
            return Ok(Outcome::Reported(""));
        }

        self.catch_up().await?;
        let mut outcome = Outcome::Recovered;
        if !self.new_times.contains_key(&event.us) {
            let plan = self.plan(event, &action).boxed().await?;
            outcome = match plan {
                Plan::Send(command) => self.send(event, command).await?,
                Plan::End(outcome) => outcome,
            };
        }
        if matches!(outcome, Outcome::Recovered) {
            outcome = self.complete(event, &action).boxed().await?;
        }

        let mut reason;
        (reason, entry.what, entry.minor) = match outcome {
            Outcome::Recovered | Outcome::Skipped => return Ok(outcome),
            Outcome::Reported(reason) => (reason, what.into_owned(), is_minor),
            Outcome::Lacking { reason, what, is_minor } => (reason, what, is_minor),
        };
        if !NO_LOSS.contains(&reason) && reason != "content_remains" && self.has_result(event).await? {
            reason = "no_effect";
        }

        if let Action::Add(addition) = &action
            && !NO_LOSS.contains(&reason)
        {
            entry.kept_until_us = self.keep_text(event, addition).boxed().await?.unwrap_or(0);
            // The edited message is gone, or has an entry of its own.
            entry.minor |= entry.kept_until_us == 0 && matches!(addition, Addition::Edit(..));
        }

        entry.minor |= self.starts_session(event);
        entry.store(context, workspace, reason).await?;
        Ok(Outcome::Reported(reason))
    }

    /// Returns whether an event issues the token of a browser session, whose user signs in again.
    fn starts_session(&self, event: &Event) -> bool {
        let Some(Body::TokenIssued(issued)) = &event.body else { return false };
        let session = format!("session:{}", issued.hash);
        self.last.contains_key(&key_hash(ItemKind::Credential.as_str_name(), &session))
    }

    /// Keeps the text of an event that is not recovered, and returns until when.
    async fn keep_text(&self, event: &Event, addition: &Addition<'_>) -> Result<Option<Micros>> {
        let Recovery { context, workspace, .. } = *self.recovery;
        let plain = |text: &str| Content { text: text.to_owned(), ..Content::default() };
        let (kind, us, thread_us, content) = match *addition {
            _ if self.is_deleted(&event.sender).await? => return Ok(None),
            Addition::Post { content, thread_us, .. } => {
                (Kind::Post, event.us, self.mapped(thread_us).unwrap_or(thread_us), content.clone())
            }
            Addition::Edit(us, content) => {
                // An orphaned post has its latest content.
                let Some(us) = self.mapped(us) else { return Ok(None) };
                (Kind::Edit, us, 0, content.clone())
            }
            Addition::SetTopic(text) => (Kind::Topic, event.us, 0, plain(text)),
            Addition::SetPurpose(text) => (Kind::Purpose, event.us, 0, plain(text)),
            // These are no messages, or are private to their user.
            Addition::React(..)
            | Addition::Unreact(..)
            | Addition::Join(_)
            | Addition::Leave
            | Addition::Archive
            | Addition::Unarchive
            | Addition::Rename { .. }
            | Addition::Pin(_)
            | Addition::Keep(..) => return Ok(None),
        };

        let source = Source::new(kind, &self.owner(), &event.sender, us);
        unrecovered::keep(context, workspace, source, thread_us, content).await
    }

    /// Sends a command under the event's key, or under a derived one if there is none or it is too old.
    pub(super) async fn send(&self, event: &Event, command: Command) -> Result<Outcome> {
        let send = |key| execute(self.recovery.context, &self.log, command.clone().keyed(key));
        let has_key = !event.key.is_empty() && command.sender_str() == event.sender;
        let mut result = send(if has_key { event.key.clone() } else { self.derived_key(event) }).await;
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

    /// Returns the id of the log's conversation, user or workspace.
    pub(super) fn owner(&self) -> String {
        self.log.channel.text().rsplit(':').next().unwrap_or_default().to_owned()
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
                } else {
                    let subjects = self.subjects(event);
                    if subjects.first().is_some_and(|subject| self.last.contains_key(subject)) {
                        self.contested.extend(subjects);
                    }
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

    fn is_replaced(&self, subject: u128, event: &Event) -> bool {
        self.last.get(&subject).is_some_and(|last| *last > event.seq)
    }

    /// Returns whether a later orphaned event replaces this one's effect.
    pub(super) fn is_superseded(&self, event: &Event) -> bool {
        self.subjects(event).first().is_some_and(|subject| self.is_replaced(*subject, event))
    }

    /// Returns whether the new home has changed the same thing.
    pub(super) fn is_contested(&self, event: &Event) -> bool {
        self.subjects(event).first().is_some_and(|subject| self.contested.contains(subject))
    }

    /// Returns whether a later orphaned event assigns a role to a user.
    pub(super) fn is_role_superseded(&self, event: &Event, user: &str) -> bool {
        self.is_replaced(role_of(user), event)
    }

    /// Returns whether the new home has assigned a role to a user.
    pub(super) fn is_role_contested(&self, user: &str) -> bool {
        self.contested.contains(&role_of(user))
    }

    /// Returns whether either home has assigned a role to a user.
    pub(super) fn has_role_change(&self, user: &str) -> bool {
        self.last.contains_key(&role_of(user)) || self.is_role_contested(user)
    }

    /// Identifies what an event changes, if a later event can change it again. A user's role is a second subject.
    fn subjects(&self, event: &Event) -> Vec<u128> {
        let message = |us: Micros| key_hash("message", &self.old_times.get(&us).unwrap_or(&us).to_string());
        vec![match Change::of(event) {
            None if self.is_audit() && matches!(event.body, Some(Body::Posted(_))) => message(event.us),
            None => return Vec::new(),
            Some(Change::Message(us)) => message(us),
            Some(Change::Reaction(us, name)) => message(us) ^ key_hash(&event.sender, name),
            Some(Change::Member { user, is_member: _ }) => key_hash("member", user),
            Some(Change::Topic(_)) => key_hash("topic", ""),
            Some(Change::Purpose(_)) => key_hash("purpose", ""),
            Some(Change::Archived(_)) => key_hash("archived", ""),
            Some(Change::User { user, assigns_role: true }) => {
                return vec![key_hash("user", user), role_of(user)];
            }
            Some(Change::User { user, assigns_role: false }) => key_hash("user", user),
            Some(Change::Name(channel)) => key_hash("name", channel),
            Some(Change::Token(hash)) => key_hash("token", hash),
            Some(Change::Item(kind, id, _)) => key_hash(kind.as_str_name(), id),
        }]
    }
}

fn role_of(user: &str) -> u128 {
    key_hash("role", user)
}

/// Returns the end of the longest common prefix of both homes' logs, and the last seq to recover.
///
/// The generations alone do not give it: an append that was never acknowledged can land in a region after it has become
/// the standby. They only provide the first guess.
async fn bounds(recovery: &Recovery<'_>, log: &LogId) -> Result<(u64, u64)> {
    let Recovery { context, workspace, lost, .. } = *recovery;
    let (_, end) = recovery.old.events(log, 0, 1).await?;
    let guess = actors_channel::home::cut(&*context.store, log, lost).await?;

    let mut shared = 0;
    let mut differs = end + 1;
    let mut is_compared = true;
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
            shared = seq;
            is_compared = !is_dropped;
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
    let target = Change::of(event).map_or("", |change| change.target());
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
        ..Entry::default()
    }
}
