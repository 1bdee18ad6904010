//! The writes that the client has seen acknowledged. Only responses add to this list, and only a restore
//! shortens it.
//!
//! A fold of the logs cannot miss a post that was acknowledged and never logged, or that a failover has removed. So
//! each acknowledgement must first find its event, and that event must still be at its place when the run ends. A call
//! with an unknown outcome promises nothing.

use super::effects::{self, Statement};
use super::facts::{Fold, Origin};
use super::transport::{Call, Outcome, Reply};
use super::{Client, markers};
use crate::fold::losses::Losses;
use crate::harness::deployment::read_all;
use crate::invariants::{availability, durability};
use crate::world::report::Checked;
use actors_store::LogId;
use actors_store::live::with_deleted;
use proto::id::{ChannelId, ConversationId, WorkspaceId};
use proto::v1::Event;
use std::collections::BTreeSet;
use std::time::Duration;

#[derive(Debug, Clone)]
struct Ack {
    surface: String,
    at: Duration,
    /// The workspace, and the statement about it.
    about: (String, Statement),
    holds: bool,
    channel: String,
    /// The caller, and the user whom the call is about.
    users: [String; 2],
    /// The last event about the statement before the call. An earlier one does not count.
    after: Option<Origin>,
    event: Option<Origin>,
}

#[derive(Clone, Default)]
pub(super) struct Acks {
    writes: Vec<Ack>,
    /// The ids of the channels, people and workspaces whose deletion was acknowledged, and of those where it may have
    /// begun.
    deleted: BTreeSet<String>,
    maybe_deleted: BTreeSet<String>,
}

impl Ack {
    /// Returns the events since the call that have its effect.
    fn candidates<'a>(&'a self, fold: &'a Fold) -> impl Iterator<Item = &'a Origin> {
        let all = fold.effects.get(&self.about).map_or(&[][..], Vec::as_slice);
        let known = all.iter().position(|(_, origin)| Some(origin) == self.after.as_ref());
        let later = all.iter().skip(known.map_or(0, |at| at + 1));
        later.filter(|(holds, _)| *holds == self.holds).map(|(_, origin)| origin)
    }
}

impl Acks {
    /// Returns whether a deletion that the client has asked for may have blanked a write's event.
    fn may_be_erased(&self, ack: &Ack) -> bool {
        ack.users.iter().chain([&ack.about.0, &ack.channel]).any(|id| self.maybe_deleted.contains(id))
    }

    /// Finds the events of new acknowledgements. Without faults, each must be there at once.
    pub(super) fn find_events(&mut self, fold: &Fold, is_calm: bool) -> Checked {
        for ack in self.writes.iter_mut().filter(|ack| ack.event.is_none()) {
            let found = ack.candidates(fold).next().cloned();
            ack.event = found;
        }
        let lost = self.writes.iter().find(|ack| is_calm && ack.event.is_none() && !self.may_be_erased(ack));
        durability::INVARIANT.check(lost.is_none(), || format!("no log has the acknowledged {lost:?}"))
    }
}

impl Client {
    /// Notes what a response promises. The logs must not have been read since the call began.
    pub(super) fn note_reply(&mut self, call: &Call, (outcome, response): &Reply) {
        if !matches!(outcome, Outcome::Refused(_)) {
            self.acks.maybe_deleted.extend(effects::deleted(call));
        }
        if *outcome != Outcome::Done || call.has_wrong_id {
            return;
        }
        self.acks.deleted.extend(effects::deleted(call));
        let is_own = |number: &usize| self.markers.0[*number].surface == call.surface;
        let marker = markers::find(&call.arguments.to_string()).find(is_own);
        let Some((statement, holds)) = effects::promised(call, response, marker) else { return };
        let about = (call.workspace.clone(), statement);
        let last = self.facts.fold.effects.get(&about).and_then(|all| all.last());
        // A call that changes nothing needs no event.
        if last.is_some_and(|(held, _)| *held) != holds {
            let (channel, user) = effects::targets(call, response);
            let after = last.map(|(_, origin)| origin.clone());
            let surface = call.surface.clone();
            let at = self.world.now();
            let users = [call.user.clone(), user];
            self.acks.writes.push(Ack { surface, at, about, holds, channel, users, after, event: None });
            self.world.count("surfaces.acknowledged_writes", 1);
        }
    }

    /// Checks all acknowledgements against the final logs.
    pub(super) async fn check_acks(&self, losses: &Losses) -> Checked {
        let fold = &self.facts.fold;
        let state = &self.facts.fold.state;
        for id in &self.acks.deleted {
            let remains = state.users.get(id).is_some_and(|user| !user.is_erased)
                || state.channels.get(id).is_some_and(|channel| !channel.is_deleted)
                || self.facts.workspaces.contains(id) && !state.deleted_workspaces.contains(id);
            durability::INVARIANT.check(!remains, || format!("the acknowledged deletion of {id} is lost"))?;
        }
        for ack in &self.acks.writes {
            match &ack.event {
                _ if self.acks.may_be_erased(ack) => {}
                Some(event) if ack.candidates(fold).any(|found| found == event) => {}
                Some(event) => self.check_displaced(ack, event, losses).await?,
                None => self.check_unseen(ack, losses).await?,
            }
        }
        Ok(())
    }

    pub(super) async fn final_events(&self, log: &LogId) -> Checked<Vec<Event>> {
        let installation = &self.transport.installation;
        let store = installation.sites().swap_remove(installation.home(log.workspace.as_str())).store;
        let store = store.ok_or_else(|| availability::INVARIANT.violation("the store is down"))?;
        let (events, error) = read_all(with_deleted(&*store), log).await;
        error.map_or(Ok(events), |error| Err(availability::INVARIANT.violation(error)))
    }

    /// Checks a write whose event the fold has had, and no longer shows.
    async fn check_displaced(&self, ack: &Ack, origin: &Origin, losses: &Losses) -> Checked {
        let Origin { log, seq, generation, key, .. } = origin;
        let fold = &self.facts.fold;
        let events = self.final_events(log).await?;
        // An edit or a deletion has only blanked it.
        if events.iter().any(|event| (event.seq, event.us) == (*seq, origin.us)) {
            return Ok(());
        }
        let may_be_lost = losses.failovers.iter().any(|failover| failover.generation == *generation)
            && losses.failovers.iter().any(|failover| failover.during.start <= ack.at);
        durability::INVARIANT
            .check(may_be_lost, || format!("{ack:?} is gone, which no failover in async explains"))?;
        let is_key = |found: &String| {
            !key.is_empty() && found == key || *found == format!("recovered:{generation}:{seq}")
        };
        let is_recovered = events.iter().any(|event| is_key(&event.key))
            || ack.candidates(fold).any(|found| found.generation > *generation);
        let is_reported = losses
            .entries_of(log)
            .any(|entry| (entry.generation, entry.seq) == (*generation, *seq) || is_key(&entry.key));
        let is_of_lost_account =
            matches!(&log.channel, ChannelId::User(user) if losses.lacks_account(&log.workspace, user));
        durability::INVARIANT.check(is_recovered || is_reported || is_of_lost_account, || {
            format!("{ack:?} is neither recovered nor reported")
        })
    }

    /// Checks a write whose event the fold has never had.
    async fn check_unseen(&self, ack: &Ack, losses: &Losses) -> Checked {
        // The fold does not follow a conversation whose creation was lost.
        if let (Ok(workspace), Ok(channel)) =
            (WorkspaceId::parse(&ack.about.0), ConversationId::parse(&ack.channel))
            && losses.lacks_creation(&workspace, &channel)
        {
            let log = LogId::of_conversation(&workspace, &channel);
            let effect = (ack.about.1.clone(), ack.holds);
            if self
                .final_events(&log)
                .await?
                .iter()
                .any(|event| effects::shown(&log, event).contains(&effect))
            {
                return Ok(());
            }
        }
        // The old home's log was replaced before the client read it, so the event's seq is unknown.
        let mut failovers = losses.failovers.iter().filter(|failover| failover.during.contains(&ack.at));
        let is_reported = failovers
            .any(|failover| losses.report.iter().any(|entry| entry.generation == failover.generation));
        durability::INVARIANT
            .check(is_reported, || format!("{} was acknowledged, and no log has it: {ack:?}", ack.surface))
    }
}
