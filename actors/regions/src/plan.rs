//! The unfinished orders in a home record, and the step that they need next. Pure.

use actors_replication::{Divergence, HomeRecord, Mode, Stage, StoreIds, Term};
use cluster::node::RegionId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A standby and its mode. Without a standby, the mode is `async`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Protection {
    pub(crate) standby: Option<RegionId>,
    pub(crate) mode: Mode,
}

impl Protection {
    pub(crate) const NONE: Self = Self { standby: None, mode: Mode::Async };

    /// Returns whether this protects as well as a standby in that mode.
    pub(crate) fn covers(&self, mode: Mode) -> bool {
        self.standby.is_some() && (self.mode == Mode::Sync || mode == Mode::Async)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Plan {
    /// What the workspace has once all orders are done.
    pub(crate) wanted: Option<Protection>,
    pub(crate) moving_to: Option<RegionId>,
    /// Whether the mode is `sync` only for a move. It may then fall back without the standby's knowledge.
    pub(crate) is_sync_temporary: bool,
    /// A former standby that still has a copy.
    pub(crate) remove_from: Option<RegionId>,
    pub(crate) is_new_home: bool,
    /// A region needs the witness's grant of this term to continue without the other. A change of home keeps it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) term: Option<Term>,
    /// Whether the standby may still have an earlier term. A grant of this one is then of no use to the home.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_term_unshared: bool,
    /// Whether the home continues alone. Writes do not wait for the standby, and it does not become ready.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_suspended: bool,
    /// The mode before an override took `sync` or the standby away, until an operator restores that or gives it up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) overridden: Option<Mode>,
}

/// One change of a home record, with the work that must precede it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Takes up the work that the former home left unfinished.
    Settle,
    /// Makes sure that a home whose store has changed still has all that its standby has.
    Compare,
    Recover,
    /// Makes an unwanted standby unfit for a failover. It must learn that before the home stops shipping.
    Demote,
    Detach,
    RemoveCopy,
    Copy,
    Confirm,
    SetMode(Mode),
    Pause,
    HandOver,
    /// Ends a move's pause and its temporary mode.
    Resume,
}

/// A home record with its plan decoded.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Home {
    pub(crate) record: HomeRecord,
    pub(crate) plan: Plan,
}

impl Home {
    pub(crate) fn of(record: HomeRecord) -> Self {
        Self { plan: Plan::deserialize(&record.plan).unwrap_or_default(), record }
    }

    /// Returns the record to store. Names the next standby if there is none, and drops an order that is fulfilled.
    pub(crate) fn into_record(mut self) -> HomeRecord {
        let home = self.record.home.clone();
        let peer = self.peer().cloned();
        self.record.stores.retain(|region, _| *region == home || Some(region) == peer.as_ref());
        if self.record.standby.is_none() && self.plan.remove_from.is_none() {
            let mode = self.wanted().mode;
            self.record.standby = self.next_standby();
            self.record.mode = mode;
        }
        if self.plan.moving_to.is_none() && self.wanted() == self.current() {
            self.plan.wanted = None;
            self.plan.is_sync_temporary = false;
        }
        self.plan.overridden = self.plan.overridden.filter(|mode| !self.wanted().covers(*mode));
        self.record.plan =
            if self.plan == Plan::default() { Value::Null } else { serde_json::json!(self.plan) };
        self.record
    }

    fn current(&self) -> Protection {
        Protection { standby: self.record.standby.clone(), mode: self.record.mode }
    }

    pub(crate) fn wanted(&self) -> Protection {
        self.plan.wanted.clone().unwrap_or_else(|| self.current())
    }

    pub(crate) fn want(&mut self, wanted: Protection) {
        self.plan.is_sync_temporary &= wanted.mode == Mode::Async;
        self.plan.wanted = Some(wanted);
    }

    /// Returns the target of a move that has not been handed over.
    fn target(&self) -> Option<&RegionId> {
        self.plan.moving_to.as_ref().filter(|to| **to != self.record.home)
    }

    fn next_standby(&self) -> Option<RegionId> {
        self.target().cloned().or(self.wanted().standby)
    }

    /// Returns the region that the next step works with.
    pub(crate) fn peer(&self) -> Option<&RegionId> {
        self.record.standby.as_ref().or(self.plan.remove_from.as_ref())
    }

    /// Returns whether a standby with this record has every acknowledged event.
    pub(crate) fn is_lossless(&self) -> bool {
        self.record.is_ready() && self.record.mode == Mode::Sync && self.wanted().mode == Mode::Sync
    }

    pub(crate) fn is_shipped(&self) -> bool {
        matches!(self.record.stage, Stage::Following | Stage::Ready)
    }

    /// Returns whether either region can continue alone, given the witness's open term.
    pub(crate) fn is_protected(&self, open: Option<Term>) -> bool {
        open.is_some() && self.plan.term == open && !self.plan.is_term_unshared && self.record.is_ready()
    }

    /// Stops waiting for the standby, and keeps the wanted mode for its return.
    pub(crate) fn suspend(&mut self) {
        self.complete(Step::Resume);
        self.record.mode = Mode::Async;
        self.plan.is_suspended = true;
        if self.record.is_ready() {
            self.record.stage = Stage::Following;
        }
    }

    /// Returns to the wanted mode. The standby becomes ready once it has confirmed every log.
    pub(crate) fn end_suspension(&mut self) {
        self.record.mode = self.wanted().mode;
        self.plan.is_suspended = false;
    }

    /// In the home: takes back the steps that relied on a store which has changed. Returns whether there were any.
    pub(crate) fn check_stores(&mut self, ids: &StoreIds) -> bool {
        let before = self.clone();
        let home = self.record.home.clone();
        let is_peer_changed = self.peer().is_some_and(|peer| {
            let is_named = self.record.is_ready() || self.record.stores.contains_key(peer);
            is_named && ids.peers.get(peer).is_some_and(|id| self.record.stores.get(peer) != Some(id))
        });
        let is_own_changed = !self.record.is_for_store(&home, ids.own);

        if (is_own_changed || is_peer_changed) && self.plan.remove_from.is_some() {
            self.record.standby = self.plan.remove_from.take();
            self.plan.wanted = Some(before.wanted());
        }

        // A recovery needs no comparison, if it has a promoted copy to recover into.
        let is_recovering = self.record.standby.is_some()
            && self.record.stage == Stage::Returning
            && self.record.stores.get(&home) != Some(&HomeRecord::LOST_STORE);
        if is_own_changed && (self.peer().is_none() || is_recovering) {
            self.record.stores.insert(home, ids.own);
        } else if is_own_changed && self.record.divergence != Divergence::Found {
            self.record.divergence = Divergence::Unknown;
        }

        if is_peer_changed && self.record.is_ready() {
            self.record.stage = Stage::Following;
        }
        *self != before
    }

    /// Returns whether the standby may have events that the home has lost, and nobody has given them up.
    fn needs_comparison(&self) -> bool {
        self.record.standby.is_some()
            && matches!(self.record.divergence, Divergence::Unknown | Divergence::Found)
    }

    /// Gives up the events that only the standby has, if any were found.
    pub(crate) fn discard(&mut self, own_store: u64) {
        if self.record.divergence == Divergence::Found {
            self.record.divergence = Divergence::Discarded;
            self.record.stores.insert(self.record.home.clone(), own_store);
        }
    }

    /// Orders a move, or cancels it.
    pub(crate) fn move_to(&mut self, target: Option<RegionId>) {
        let is_new = self.plan.moving_to != target;
        self.plan.wanted = Some(self.wanted());
        self.plan.moving_to = target;
        if is_new {
            self.confirm_before_handover();
        }
    }

    /// Has every log confirmed shortly before a handover. A move in `async` does that when it switches to `sync`.
    fn confirm_before_handover(&mut self) {
        let is_target = self.target() == self.record.standby.as_ref();
        if is_target && self.record.is_ready() && self.record.mode == Mode::Sync && !self.needs_comparison() {
            self.record.stage = Stage::Following;
        }
    }

    pub(crate) fn next_step(&self) -> Option<Step> {
        let Self { record, plan } = self;
        let is_moving_to_standby = self.target().is_some() && self.target() == record.standby.as_ref();
        let can_hand_over = is_moving_to_standby
            && record.is_ready()
            && record.mode == Mode::Sync
            && record.divergence == Divergence::None;
        let mode = self.wanted().mode;
        let is_discarded = record.divergence == Divergence::Discarded;

        Some(match record.stage {
            _ if record.paused && can_hand_over => Step::HandOver,
            _ if record.paused || plan.moving_to.as_ref() == Some(&record.home) => Step::Resume,
            _ if plan.is_sync_temporary && !is_moving_to_standby => Step::Resume,
            _ if self.needs_comparison() => Step::Compare,
            _ if plan.is_new_home => Step::Settle,
            _ if plan.remove_from.is_some() => Step::RemoveCopy,
            _ if record.standby.is_none() => return None,
            Stage::Returning if !is_discarded => Step::Recover,
            Stage::Ready if is_discarded || record.standby != self.next_standby() => Step::Demote,
            _ if is_discarded || record.standby != self.next_standby() => Step::Detach,
            Stage::Copying if plan.is_suspended => Step::Copy,
            _ if plan.is_suspended => return None,
            _ if !is_moving_to_standby && record.mode != mode => Step::SetMode(mode),
            Stage::Copying => Step::Copy,
            Stage::Following => Step::Confirm,
            _ if can_hand_over => Step::Pause,
            _ if is_moving_to_standby => Step::SetMode(Mode::Sync),
            _ => return None,
        })
    }

    /// Makes the change that completes a step.
    pub(crate) fn complete(&mut self, step: Step) {
        self.plan.wanted = Some(self.wanted());
        match step {
            Step::Settle => self.plan.is_new_home = false,
            Step::Compare => {
                self.record.divergence = Divergence::None;
                // The outbox may not hold what the standby lacks.
                if self.record.is_ready() {
                    self.record.stage = Stage::Following;
                }
            }
            Step::Recover => self.record.stage = Stage::Copying,
            Step::Demote | Step::Copy => self.record.stage = Stage::Following,
            Step::Detach => {
                self.plan.remove_from = self.record.standby.take();
                self.plan.term = None;
                self.plan.is_term_unshared = false;
                self.plan.is_suspended = false;
                self.record.stage = Stage::Copying;
                self.record.mode = Mode::Async;
            }
            Step::RemoveCopy => {
                self.plan.remove_from = None;
                self.record.divergence = Divergence::None;
            }
            Step::Confirm => self.record.stage = Stage::Ready,
            Step::SetMode(mode) => {
                self.plan.is_sync_temporary = mode != self.wanted().mode;
                self.record.mode = mode;
                // The mode says nothing about earlier appends, so they are confirmed again.
                if mode == Mode::Sync && self.record.is_ready() {
                    self.record.stage = Stage::Following;
                }
            }
            Step::Pause => self.record.paused = true,
            Step::HandOver => self.swap_roles(false),
            Step::Resume => {
                self.plan.moving_to = self.target().cloned();
                self.record.paused = false;
                if std::mem::take(&mut self.plan.is_sync_temporary) {
                    self.record.mode = Mode::Async;
                }
                self.confirm_before_handover();
            }
        }
    }

    fn swap_roles(&mut self, failed_over: bool) {
        let mut wanted = self.wanted();
        let record = &mut self.record;
        if wanted.standby == record.standby {
            wanted.standby = Some(record.home.clone());
        }
        std::mem::swap(&mut record.home, record.standby.as_mut().expect("the workspace has a standby"));
        record.generation += 1;
        record.failed_over = failed_over;
        record.paused = false;
        self.plan.wanted = Some(wanted);
        self.plan.is_new_home = true;
    }

    /// Makes the standby the home, on its store with this id. A move ends here.
    pub(crate) fn fail_over(&mut self, store: u64) {
        self.swap_roles(true);
        self.record.stores.insert(self.record.home.clone(), store);
        self.record.divergence = Divergence::None;
        self.record.mode = self.wanted().mode;
        self.record.stage = Stage::Returning;
        let Plan { wanted, term, is_term_unshared, overridden, .. } = std::mem::take(&mut self.plan);
        self.plan = Plan { wanted, term, is_term_unshared, overridden, is_new_home: true, ..Plan::default() };
        if term.is_some() {
            self.suspend();
        }
    }

    /// Stops waiting for a region. One that is destroyed is also no longer the standby.
    pub(crate) fn override_loss(&mut self, lost: &RegionId, is_destroyed: bool, own_store: u64) {
        let is_standby = self.record.standby.as_ref() == Some(lost);
        // Appends do not wait for a former home, so its mode can stay for its return.
        if is_standby && self.record.stage == Stage::Returning && !is_destroyed {
            return;
        }

        self.plan.moving_to.take_if(|to| *to == *lost);
        if self.wanted().standby.as_ref() == Some(lost) {
            self.plan.overridden = self.plan.overridden.or(Some(self.wanted().mode));
            self.want(Protection { standby: (!is_destroyed).then(|| lost.clone()), mode: Mode::Async });
        }

        if is_standby {
            self.complete(Step::Resume);
            self.record.mode = Mode::Async;
            // A changed store is served, and compared when the standby returns.
            let before = self.record.stores.insert(self.record.home.clone(), own_store);
            if before.is_some_and(|id| id != own_store) && self.record.divergence == Divergence::None {
                self.record.divergence = Divergence::Unknown;
            }
        }

        if is_standby && is_destroyed {
            self.complete(Step::Detach);
        }
        if is_destroyed && self.plan.remove_from.as_ref() == Some(lost) {
            self.complete(Step::RemoveCopy);
        }
    }

    /// Returns the state as operators see it.
    pub(crate) fn state(&self) -> &'static str {
        match self.next_step() {
            None if self.record.standby.is_none() => "none",
            None if self.plan.is_suspended => "suspended",
            None => "ready",
            _ if self.record.divergence == Divergence::Found => "diverged",
            _ if self.record.paused => "paused",
            _ if self.record.stage == Stage::Returning => "returning",
            _ if self.plan.moving_to.is_some() || self.plan.is_new_home => "moving",
            Some(Step::Demote | Step::Detach | Step::RemoveCopy) => "removing",
            Some(_) => "copying",
        }
    }

    /// Describes the next step.
    pub(crate) fn describe(&self) -> Option<String> {
        let peer = self.peer().map_or("", RegionId::as_str);
        if self.plan.is_suspended && self.next_step().is_none() {
            return Some(format!("wait until {peer} answers steadily"));
        }
        Some(match self.next_step()? {
            Step::Settle => "take up unfinished work".to_owned(),
            Step::Compare => format!("check that {peer} has no events that the home lacks"),
            Step::Recover => format!("recover the events that only {peer} has"),
            Step::Demote => format!("end the right of {peer} to take over"),
            Step::Detach => format!("stop shipping to {peer}"),
            Step::RemoveCopy => format!("remove the copy in {peer}"),
            Step::Copy => format!("copy the logs to {peer}"),
            Step::Confirm => format!("confirm all logs and files in {peer}"),
            Step::SetMode(Mode::Sync) => "switch to sync".to_owned(),
            Step::SetMode(_) => "switch to async".to_owned(),
            Step::Pause => "pause writes".to_owned(),
            Step::HandOver => format!("make {peer} the home"),
            Step::Resume => "return to the usual mode".to_owned(),
        })
    }

    /// Describes all remaining steps.
    pub(crate) fn describe_all(self) -> Vec<String> {
        let states = std::iter::successors(Some(Self::of(self.into_record())), |home| {
            let mut next = home.clone();
            next.complete(home.next_step()?);
            Some(Self::of(next.into_record()))
        });
        states.filter_map(|home| home.describe()).collect()
    }
}
