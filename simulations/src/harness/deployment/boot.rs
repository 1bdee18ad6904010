//! Boots a node slot: a standalone node with its store, a clustered node, or a cluster's store.

use super::Deployment;
use crate::clients::PORT;
use crate::harness::cell_network::CellNetwork;
use crate::harness::fake_cell::FakeClaimant;
use crate::harness::gossip::StandaloneGossip;
use crate::harness::node_slot::{NodeSlot, NodeSlotKind, RunningProcess};
use crate::invariants::availability;
use crate::world::World;
use crate::world::links;
use crate::world::machine::{Crash, MachineId, MachineIncarnation};
use crate::world::report::{Checked, Violation};
use actors::node::Node;
use cells_http::Config;
use cells_http::Gateway;
use cluster::host::Host;
use cluster::memory::Share;
use cluster::node::{BootId, CellId, Node as Me};
use cluster::transport::link::LinkConfig;
use std::{
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, atomic::Ordering::Relaxed},
};

/// Number of failed starts tolerated on a healthy disk.
const FAILED_STARTS_MAX: u32 = 1;
/// A budget that holds two logs, so that logs unload all the time.
const TINY_BUDGET_BYTES: usize = 64 * 1024;

/// The reason why booting a node slot failed.
#[derive(Debug)]
pub enum BootError {
    /// The machine crashed during the boot.
    Died,
    /// The start failed although it should have succeeded.
    Broken(Violation),
}

/// A machine that has just been booted.
struct Booted {
    host: Host,
    machine: MachineId,
    incarnation: MachineIncarnation,
}

/// Passes every incoming connection on the machine to a gateway for its node.
pub(crate) fn serve_http(world: &World, machine: MachineId, node: &Node) -> Gateway {
    let host = &node.context.host;
    let gateway = Gateway::new(host.clone(), Config::default(), Arc::new(String::new));
    gateway.open(node.clone());
    let served = gateway.clone();
    let spawner = host.clone();
    let mut listener = world.listen(machine, PORT);
    host.spawn("listener", async move {
        while let Some(stream) = listener.accept().await {
            let peer = IpAddr::from(Ipv4Addr::from(stream.peer().machine.0));
            spawner.spawn("http", served.clone().serve(stream, peer));
        }
    });
    gateway
}

impl Deployment {
    /// With `is_memory_tight`, a process starts with a tiny memory budget half of the time.
    pub(crate) fn with_tight_memory(self, is_memory_tight: bool) -> Self {
        Self { is_memory_tight, ..self }
    }

    /// Boots a node slot's machine and starts its process.
    pub(crate) async fn boot(&self, node_slot: &NodeSlot) -> Result<(), BootError> {
        let machine = node_slot.machine();
        let host = self.world.boot(machine);
        self.world.count("boots", 1);
        if self.is_memory_tight && host.entropy().below(2) == 0 {
            let shares = vec![(Share::Logs, TINY_BUDGET_BYTES), (Share::Views, 4096), (Share::History, 4096)];
            host.memory().set_budget(TINY_BUDGET_BYTES as u64, 0, shares);
        }
        if let Some(point) = node_slot.take_crash_point() {
            self.world.crash_at(machine, point, 1, Crash::Process);
        }
        let end = self.wait_for_crash(machine);
        let Some(incarnation) = self.world.incarnation(machine) else { return Err(BootError::Died) };
        let booted = Booted { host, machine, incarnation };
        let start = async {
            match (node_slot.is_for, &self.network) {
                (NodeSlotKind::Store, Some(neighbours)) => self.start_store(&booted, neighbours),
                (NodeSlotKind::Member, Some(neighbours)) => {
                    let node = Some(neighbours.start(&booted.host, &node_slot.id, &self.config).await);
                    Ok(RunningProcess { life: incarnation, node, gossip: None })
                }
                _ => self.start_standalone(node_slot, &booted).await,
            }
        };
        // A start would wait forever on a crashed machine.
        let running = tokio::select! {
            biased;
            started = start => started?,
            () = end => return Err(BootError::Died),
        };
        if self.world.incarnation(machine) != Some(incarnation) {
            running.node.iter().for_each(Node::kill);
            return Err(BootError::Died);
        }
        if let Some(node) = &running.node {
            if let Some((identity, rollback)) = *self.store_facts.lock() {
                node.context.router.extensions().insert(identity);
                rollback.into_iter().for_each(|rollback| node.set_rollback(rollback));
            }
            let root = node.clone();
            self.world.on_crash(machine, move |_| root.kill());
            serve_http(&self.world, machine, node);
        }
        node_slot.set_running(running);
        Ok(())
    }

    /// Starts a standalone node with its own store.
    async fn start_standalone(
        &self,
        node_slot: &NodeSlot,
        booted: &Booted,
    ) -> Result<RunningProcess, BootError> {
        let Booted { host, machine, incarnation } = booted;
        let store = self.opened(self.vault.open_for(host, *machine), *machine)?;
        let cell = CellId::parse("paper").expect("a valid name");
        let me = Me { id: node_slot.id.clone(), boot: BootId(host.entropy().next_u64()), cell };
        let started = Node::start(host.clone(), store.clone(), store, self.config.clone(), me.clone()).await;
        let node = match started {
            Ok(node) => node,
            Err(_) if self.world.incarnation(*machine) != Some(*incarnation) => return Err(BootError::Died),
            // Claims cannot be written to a failing disk. The caller restarts the node.
            Err(_) if self.may_fail_to_start(node_slot) => {
                self.world.crash(*machine, Crash::Process);
                return Err(BootError::Died);
            }
            Err(error) => {
                return Err(BootError::Broken(availability::failed("cannot start the node", error)));
            }
        };
        if self.world.incarnation(*machine) != Some(*incarnation) {
            node.kill();
            return Err(BootError::Died);
        }
        self.world.draw_slots_of(*machine, &node, node_slot.id.as_str());
        let config = LinkConfig::default();
        let peers = (&self.peers, &links::PeerIdentities::new());
        let links = links::join(&self.world, *machine, host, me.clone(), config, peers);
        let player = FakeClaimant::new(&self.world, host, &me, self.fake_table.clone());
        let gossip = StandaloneGossip::start(host, Arc::new(links), &me, player);
        Ok(RunningProcess { life: *incarnation, node: Some(node), gossip: Some(gossip) })
    }

    /// Starts a cluster's shared store.
    fn start_store(&self, booted: &Booted, neighbours: &CellNetwork) -> Result<RunningProcess, BootError> {
        let Booted { host, machine, incarnation } = booted;
        neighbours.serve_store(host, self.opened(self.vault.open_to_serve(host, *machine), *machine)?);
        Ok(RunningProcess { life: *incarnation, node: None, gossip: None })
    }

    /// Handles the result of opening the store. Opening may fail only if the disk is faulty.
    fn opened<T>(&self, opened: Checked<T>, machine: MachineId) -> Result<T, BootError> {
        match opened {
            Err(_) if self.disk().is_faulty() => {
                self.world.crash(machine, Crash::Process);
                self.world.crash(self.disk_machine(), Crash::Process);
                Err(BootError::Died)
            }
            opened => opened.map_err(BootError::Broken),
        }
    }

    /// Returns whether a failed start is tolerated. It is while the disk is faulty, and once more for a start that
    /// began before the disk healed.
    fn may_fail_to_start(&self, node_slot: &NodeSlot) -> bool {
        self.disk().is_faulty() || node_slot.failed_starts.fetch_add(1, Relaxed) < FAILED_STARTS_MAX
    }

    /// Returns a future that completes when the machine's current incarnation ends, even if that happens before it is
    /// polled.
    fn wait_for_crash(&self, machine: MachineId) -> impl Future<Output = ()> + use<> {
        let (sender, receiver) = tokio::sync::oneshot::channel::<()>();
        self.world.on_crash(machine, move |_| drop(sender));
        async move { drop(receiver.await) }
    }
}
