//! The supervision scenario uses only actors, machines and randomness, to test that the simulation itself is
//! deterministic.
//!
//! Three machines each run a supervisor whose workers message each other at random times, occasionally panic, and are
//! restarted. One machine crashes and reboots, and another is paused. Randomness used by dependencies (hash order,
//! `select!`, the C library's entropy and clock) is deliberately written into the trace.

use crate::invariants::Invariant;
use crate::{
    invariants::liveness,
    scenarios::Settings,
    world::{
        World,
        machine::{Crash, Hardware, MachineId},
        panics::PLANNED_PANIC,
        report::Checked,
    },
};
use cluster::host::{Entropy, Host};
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SupervisionEvent};
use std::{collections::HashMap, time::Duration};

const MACHINES: u32 = 3;
const WORKERS: usize = 20;
const THINK_MS_MAX: u64 = 2_000;
const PANIC_ONE_IN: u64 = 200;

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let machines: Vec<MachineId> =
        (0..MACHINES).map(|number| world.machine(format!("yard-{number}"), Hardware::default())).collect();
    for machine in &machines {
        boot(&world, *machine).await;
    }
    record_system_randomness(&world).await;
    let part = settings.span() / 4;
    world.sleep(part).await;
    world.crash(machines[0], Crash::Power);
    world.pause(machines[1], part / 10);
    world.sleep(part).await;
    let before = world.counted("messages");
    boot(&world, machines[0]).await;
    world.sleep(part * 2).await;
    record_system_randomness(&world).await;
    let after = world.counted("messages");
    liveness::INVARIANT.check(after > before, || "no messages were sent after the restart".into())?;
    let panics = world.counted("panics.planned");
    let restarts = world.counted("restarts");
    // A crash may kill the supervisor between a panic and the worker's restart.
    Invariant::of_scenario("supervision")
        .check(panics - restarts <= 1, || format!("{panics} panics, {restarts} restarts"))
}

/// Boots a machine and its supervisor.
async fn boot(world: &World, machine: MachineId) {
    let host = world.boot(machine);
    let supervisor = Supervisor { world: world.clone(), machine, host };
    let (root, _task) = Actor::spawn(None, supervisor, ()).await.expect("the supervisor's start cannot fail");
    let cell = root.get_cell();
    world.on_crash(machine, move |_| cell.kill());
}

/// Records the randomness and time that other crates get from the system, so that the trace hash changes if they do not
/// come from the seed.
async fn record_system_randomness(world: &World) {
    let keys: HashMap<u64, ()> = (0..64).map(|key| (key, ())).collect();
    let order = keys.keys().fold(0u64, |order, key| order.wrapping_mul(67).wrapping_add(*key));
    let mut branches = 0u64;
    for _ in 0..64 {
        let bit = tokio::select! { () = async {} => 0, () = async {} => 1 };
        branches = branches << 1 | bit;
    }
    world.note(None, "strangers", [order, branches], "");
    let mut bytes = [0; 8];
    #[allow(clippy::disallowed_methods, reason = "this tests what other crates get from the system")]
    let entropy = getrandom::fill(&mut bytes);
    #[allow(clippy::disallowed_methods, reason = "this tests what other crates get from the system")]
    let instant = std::time::SystemTime::now();
    let wall = instant.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    world.note(
        None,
        "strangers",
        [u64::from_le_bytes(bytes), wall.as_micros() as u64],
        &format!("{entropy:?}"),
    );
}

struct Supervisor {
    world: World,
    machine: MachineId,
    host: Host,
}

enum SupervisorMessage {
    Replace(usize),
}
impl ractor::Message for SupervisorMessage {}

struct SupervisorState {
    workers: Vec<ActorRef<WorkerMessage>>,
    spawned: u64,
}

impl Supervisor {
    async fn spawn_worker(&self, supervisor: ActorCell, hired: &mut u64) -> ActorRef<WorkerMessage> {
        *hired += 1;
        let rng = self.host.entropy().fork(&format!("worker {hired}"));
        let worker = Worker { world: self.world.clone(), machine: self.machine, rng: rng.clone() };
        let spawned = Actor::spawn_linked(None, worker, *hired, supervisor).await;
        let (worker, _task) = spawned.expect("a worker's start cannot fail");
        let host = self.host.clone();
        let ticked = worker.clone();
        self.host.spawn("ticks", async move {
            while ticked.cast(WorkerMessage::Tick).is_ok() {
                host.sleep(Duration::from_micros(1 + rng.below(THINK_MS_MAX * 1000))).await;
            }
        });
        worker
    }

    fn introduce(workers: &[ActorRef<WorkerMessage>]) {
        for worker in workers {
            // A dead worker is replaced, and then all workers are introduced again.
            let _ = worker.cast(WorkerMessage::Meet(workers.to_vec()));
        }
    }
}

impl Actor for Supervisor {
    type Msg = SupervisorMessage;
    type State = SupervisorState;
    type Arguments = ();

    async fn pre_start(
        &self,
        myself: ActorRef<SupervisorMessage>,
        (): (),
    ) -> Result<SupervisorState, ActorProcessingErr> {
        let mut state = SupervisorState { workers: Vec::new(), spawned: 0 };
        for _ in 0..WORKERS {
            state.workers.push(self.spawn_worker(myself.get_cell(), &mut state.spawned).await);
        }
        Self::introduce(&state.workers);
        Ok(state)
    }

    async fn handle(
        &self,
        myself: ActorRef<SupervisorMessage>,
        SupervisorMessage::Replace(index): SupervisorMessage,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        state.workers[index] = self.spawn_worker(myself.get_cell(), &mut state.spawned).await;
        self.world.count("restarts", 1);
        Self::introduce(&state.workers);
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<SupervisorMessage>,
        event: SupervisionEvent,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(cell, _) = event {
            let index = state.workers.iter().position(|worker| worker.get_id() == cell.get_id());
            let index = index.expect("only workers are children");
            self.host.sleep(Duration::from_millis(5)).await;
            myself.cast(SupervisorMessage::Replace(index))?;
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Worker {
    world: World,
    machine: MachineId,
    rng: Entropy,
}

enum WorkerMessage {
    Meet(Vec<ActorRef<WorkerMessage>>),
    Tick,
    Greet { from: u64 },
}
impl ractor::Message for WorkerMessage {}

struct WorkerState {
    number: u64,
    others: Vec<ActorRef<WorkerMessage>>,
}

impl Actor for Worker {
    type Msg = WorkerMessage;
    type State = WorkerState;
    type Arguments = u64;

    async fn pre_start(
        &self,
        _myself: ActorRef<WorkerMessage>,
        number: u64,
    ) -> Result<WorkerState, ActorProcessingErr> {
        Ok(WorkerState { number, others: Vec::new() })
    }

    async fn handle(
        &self,
        _myself: ActorRef<WorkerMessage>,
        message: WorkerMessage,
        state: &mut WorkerState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            WorkerMessage::Meet(others) => state.others = others,
            WorkerMessage::Tick if state.others.is_empty() => {}
            WorkerMessage::Tick => {
                let chosen = self.rng.below(state.others.len() as u64) as usize;
                // A message to a worker that has just panicked is lost.
                let _ = state.others[chosen].cast(WorkerMessage::Greet { from: state.number });
            }
            WorkerMessage::Greet { from } => {
                self.world.count("messages", 1);
                self.world.note(Some(self.machine), "greet", [from, state.number], "");
                assert!(!self.rng.chance(1, PANIC_ONE_IN), "{PLANNED_PANIC}: greeted by {from}");
            }
        }
        Ok(())
    }
}
