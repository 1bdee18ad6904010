//! Records what `replay --html` draws: the machines' states, faults, moves of slots and the waits of clients.
//!
//! Recording only reads. It schedules no event and draws no random number, so it does not change the run.

mod page;

use crate::world::World;
use crate::world::machine::{Crash, MachineId};
use actors::node::Node;
use actors_channel::router::Router;
use cluster::node::Node as Incarnation;
use cluster::ownership::slots::Slot;
use cluster::ownership::table::{Owner, SlotTable};
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of entries of each kind. Further ones are only counted.
const ENTRIES_MAX: usize = 100_000;
/// Moves between the same two nodes within this time are one entry, in seconds.
const MOVES_MERGED_WITHIN: f64 = 0.05;

/// Something that lasts for a time. Times are virtual seconds.
#[derive(Serialize)]
struct Span {
    /// The kind of fault, or the client that waits.
    name: String,
    detail: String,
    start: f64,
    end: Option<f64>,
    /// How a wait ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<String>,
}

#[derive(Serialize)]
struct StateChange {
    machine: u32,
    at: f64,
    state: &'static str,
}

/// A period in which one machine's packets do not reach another.
#[derive(Serialize)]
struct Cut {
    from: u32,
    to: u64,
    start: f64,
    end: Option<f64>,
}

struct Move {
    at: f64,
    from: Option<Arc<Incarnation>>,
    to: Arc<Incarnation>,
    slots: usize,
}

/// A running node whose slot table is watched.
struct Watched {
    /// The name of the store that it shares with other nodes.
    store: String,
    router: Router,
    seen: Option<Arc<SlotTable>>,
}

/// The record of one run.
#[derive(Default)]
pub(super) struct Timeline {
    states: Vec<StateChange>,
    cuts: Vec<Cut>,
    faults: Vec<Span>,
    moves: Vec<Move>,
    waits: Vec<Span>,
    omitted: u64,
    /// The index of each unanswered command in `waits`, by its key.
    waiting: BTreeMap<String, usize>,
    watched: BTreeMap<MachineId, Watched>,
    /// The machine of each node that has started.
    started: Vec<(Arc<Incarnation>, MachineId)>,
    /// For each store, the latest owner of each slot that any node has known.
    owners: BTreeMap<String, BTreeMap<Slot, Owner>>,
}

/// Appends an entry and returns its index, unless the list is full.
fn push<T>(list: &mut Vec<T>, omitted: &mut u64, entry: T) -> Option<usize> {
    if list.len() == ENTRIES_MAX {
        *omitted += 1;
        return None;
    }
    list.push(entry);
    Some(list.len() - 1)
}

impl Timeline {
    fn set_state(&mut self, machine: MachineId, at: f64, state: &'static str) {
        push(&mut self.states, &mut self.omitted, StateChange { machine: machine.0, at, state });
    }

    fn open_cut(&mut self, from: MachineId, to: u64) -> Option<&mut Cut> {
        self.cuts.iter_mut().rfind(|cut| (cut.from, cut.to) == (from.0, to)).filter(|cut| cut.end.is_none())
    }

    fn observe(&mut self, machine: MachineId, kind: &str, id: u64, at: f64) {
        match kind {
            "boot" | "resume" => self.set_state(machine, at, "up"),
            "pause" => self.set_state(machine, at, "paused"),
            "crash" if id == Crash::Power as u64 => self.set_state(machine, at, "without power"),
            "crash" => self.set_state(machine, at, "down"),
            "cut" if self.open_cut(machine, id).is_none() => {
                push(
                    &mut self.cuts,
                    &mut self.omitted,
                    Cut { from: machine.0, to: id, start: at, end: None },
                );
            }
            "heal" => self.open_cut(machine, id).into_iter().for_each(|cut| cut.end = Some(at)),
            _ => {}
        }
    }

    /// Records the slots for which a node knows a newer owner than any node did before.
    fn find_moves(&mut self, at: f64) {
        for watched in self.watched.values_mut() {
            let table = Arc::clone(&watched.router.table().now());
            if watched.seen.replace(table.clone()).is_some_and(|seen| Arc::ptr_eq(&seen, &table)) {
                continue;
            }
            let owners = self.owners.entry(watched.store.clone()).or_default();
            for slot in Slot::all() {
                let is_newer =
                    |owner: &&Owner| owners.get(&slot).is_none_or(|known| known.epoch < owner.epoch);
                let Some(owner) = table.owner(slot).filter(is_newer) else { continue };
                let from = owners.insert(slot, owner.clone()).map(|known| known.node);
                let to = owner.node.clone();
                if from.as_ref() == Some(&to) {
                    continue;
                }
                let mut recent =
                    self.moves.iter_mut().rev().take_while(|moved| at - moved.at < MOVES_MERGED_WITHIN);
                if let Some(moved) = recent.find(|moved| moved.from == from && moved.to == to) {
                    moved.slots += 1;
                    continue;
                }
                push(&mut self.moves, &mut self.omitted, Move { at, from, to, slots: 1 });
            }
        }
    }
}

/// A fault on the timeline. It lasts until this is dropped.
pub(crate) struct FaultSpan(Option<(World, usize)>);

impl Drop for FaultSpan {
    fn drop(&mut self) {
        if let Some((world, index)) = &self.0 {
            world.with_timeline(|timeline, now| timeline.faults[*index].end = Some(now));
        }
    }
}

impl World {
    /// Starts to record the timeline. Call it before the scenario starts.
    pub fn record_timeline(&self) {
        self.0.timeline.get_or_init(Mutex::default);
    }

    /// Calls `change` with the timeline and the time, if a timeline is being recorded.
    fn with_timeline<T>(&self, change: impl FnOnce(&mut Timeline, f64) -> T) -> Option<T> {
        let timeline = self.0.timeline.get()?;
        let now = self.state().now as f64 / 1e9;
        let mut timeline = timeline.lock();
        Some(change(&mut timeline, now))
    }

    /// Records an event of a machine, if it is of a kind that the timeline shows.
    pub(super) fn draw_event(&self, machine: Option<MachineId>, kind: &str, id: u64) {
        let Some(machine) = machine else { return };
        self.with_timeline(|timeline, now| timeline.observe(machine, kind, id, now));
        if kind == "crash" {
            self.draw_moves();
            self.with_timeline(|timeline, _| timeline.watched.remove(&machine));
        }
    }

    pub(super) fn draw_moves(&self) {
        self.with_timeline(Timeline::find_moves);
    }

    /// Watches a node's slot table until its machine crashes. Nodes that share slots name the same `store`.
    pub(crate) fn draw_slots_of(&self, machine: MachineId, node: &Node, store: &str) {
        if self.incarnation(machine).is_some() {
            self.with_timeline(|timeline, _| {
                timeline.started.push((node.me.clone(), machine));
                let watched =
                    Watched { store: store.to_owned(), router: node.context.router.clone(), seen: None };
                timeline.watched.insert(machine, watched)
            });
        }
    }

    /// Records the start of a fault or of an operator's order.
    pub(crate) fn draw_fault(&self, name: &str, detail: impl FnOnce() -> String) -> FaultSpan {
        let index = self.with_timeline(|timeline, start| {
            let span = Span { name: name.to_owned(), detail: detail(), start, end: None, outcome: None };
            push(&mut timeline.faults, &mut timeline.omitted, span)
        });
        FaultSpan(index.flatten().map(|index| (self.clone(), index)))
    }

    /// Records that a client starts to wait for a command, unless it already does. `describe` names both.
    pub(crate) fn draw_wait(&self, key: &str, describe: impl FnOnce() -> (String, String)) {
        self.with_timeline(|timeline, start| {
            if !timeline.waiting.contains_key(key) {
                let (name, detail) = describe();
                let span = Span { name, detail, start, end: None, outcome: None };
                let index = push(&mut timeline.waits, &mut timeline.omitted, span);
                timeline.waiting.extend(index.map(|index| (key.to_owned(), index)));
            }
        });
    }

    /// Records the end of a wait. `refusal` is the code with which the client gave up.
    pub(crate) fn end_wait(&self, key: &str, refusal: Option<&str>) {
        self.with_timeline(|timeline, now| {
            if let Some(index) = timeline.waiting.remove(key) {
                let wait = &mut timeline.waits[index];
                wait.end = Some(now);
                wait.outcome = Some(refusal.unwrap_or("acknowledged").to_owned());
            }
        });
    }
}
