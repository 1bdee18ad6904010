//! Runs the contract of [`Links`] on the simulated network, with default and with tight limits.

use super::*;
use crate::world::machine::{Crash, Hardware};
use bytes::Bytes;
use cluster::node::{BootId, CellId};
use cluster::transport::link::contract::TestNetwork;
use cluster::transport::link::{DownReason, LinkError, LinkEvent, Links, Priority, contract};
use futures::future::BoxFuture;
use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

/// The number of seeds per case.
const SEEDS: u64 = 20;

struct Rig {
    world: World,
    clock: Host,
    config: LinkConfig,
    machines: BTreeMap<NodeId, MachineId>,
    nodes: Mutex<Vec<(Node, Arc<dyn Links>)>>,
    crash: Crash,
}

impl Rig {
    fn new(world: &World, config: LinkConfig, crash: Crash) -> Self {
        let machines =
            (0..3).map(|at| (id(at), world.machine(format!("n{at}"), Hardware::default()))).collect();
        let suite = world.machine("suite", Hardware::default());
        let clock = world.boot(suite);
        let rig = Self { world: world.clone(), clock, config, machines, nodes: Mutex::default(), crash };
        (0..3).for_each(|node| rig.boot(node, 1));
        rig
    }
    fn boot(&self, at: usize, boot: u64) {
        let machine = self.machine(at);
        let host = self.world.boot(machine);
        let node = Node { id: id(at), boot: BootId(boot), cell: CellId::parse("a").unwrap() };
        let links = join(
            &self.world,
            machine,
            &host,
            node.clone(),
            self.config,
            (&self.machines, &PeerIdentities::new()),
        );
        let endpoint: (Node, Arc<dyn Links>) = (node, Arc::new(links));
        let mut nodes = self.nodes.lock().unwrap();
        if at < nodes.len() { nodes[at] = endpoint } else { nodes.push(endpoint) }
    }
    fn machine(&self, at: usize) -> MachineId {
        self.machines[&id(at)]
    }
}

fn id(at: usize) -> NodeId {
    NodeId::parse(&format!("n{at}")).unwrap()
}

impl TestNetwork for Rig {
    fn config(&self) -> LinkConfig {
        self.config
    }
    fn host(&self) -> Host {
        self.clock.clone()
    }
    fn node(&self, node: usize) -> Node {
        self.nodes.lock().unwrap()[node].0.clone()
    }
    fn links(&self, node: usize) -> Arc<dyn Links> {
        Arc::clone(&self.nodes.lock().unwrap()[node].1)
    }
    fn cut(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        self.world.partition(self.machine(a), self.machine(b));
        Box::pin(async {})
    }
    fn heal(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        self.world.heal(self.machine(a), self.machine(b));
        self.world.heal(self.machine(b), self.machine(a));
        Box::pin(async {})
    }
    fn reboot(&self, node: usize) -> BoxFuture<'_, ()> {
        let boot = self.node(node).boot.0 + 1;
        self.world.crash(self.machine(node), self.crash);
        Box::pin(async move {
            self.world.sleep(Duration::from_secs(1)).await;
            self.boot(node, boot);
        })
    }
}

/// Limits small enough to be reached by a few frames.
fn tight() -> LinkConfig {
    LinkConfig {
        payload_bytes_max: 4000,
        queue_frames_max: 1500,
        queue_credits_max: 100_000,
        window_credits: 8200,
        batch_frames_max: 7,
        batch_bytes: 3000,
        ..LinkConfig::default()
    }
}

macro_rules! cases {
    ($($case:ident),+ $(,)?) => {
        $(#[test] fn $case() {
            let worlds = [(LinkConfig::default(), Crash::Process), (tight(), Crash::Power)];
            for (seed, (config, crash)) in (1..=SEEDS).zip(worlds.into_iter().cycle()) {
                World::evaluate(seed, |world| async move {
                    let rig = Rig::new(&world, config, crash);
                    contract::$case(&rig).await;
                });
            }
        })+
    };
}
cases! {
    frames_arrive_in_order,
    full_queue_rejects_and_loses_no_accepted_frame,
    an_urgent_frame_overtakes_a_backlog,
    oversized_frame_is_rejected_and_link_stays_up,
    cut_notifies_both_sides_and_drops_old_frames,
    restarted_peer_comes_up_with_new_incarnation,
    slow_reader_delays_no_other_peer,
    sending_to_unknown_node_fails,
}

#[test]
fn links_of_a_crashed_incarnation_are_closed() {
    World::evaluate(1, |world| async move {
        let rig = Rig::new(&world, LinkConfig::default(), Crash::Process);
        let old = rig.links(1);
        while !matches!(old.next().await, Some(LinkEvent::Up { .. })) {}
        world.crash(rig.machine(1), Crash::Process);
        while old.next().await.is_some() {}
        assert_eq!(old.send(&id(0), Priority::Urgent, Bytes::new()), Err(LinkError::Down));
    });
}

#[test]
fn silent_peer_is_down_after_the_heartbeat_timeout() {
    World::evaluate(1, |world| async move {
        let config = LinkConfig::default();
        let rig = Rig::new(&world, config, Crash::Power);
        let links = rig.links(0);
        let mut up = 0;
        while up < 2 {
            up += usize::from(matches!(links.next().await, Some(LinkEvent::Up { .. })));
        }
        world.sleep(Duration::from_secs(5)).await;
        let off = world.now();
        world.crash(rig.machine(2), Crash::Power);
        let down = LinkEvent::Down { peer: id(2), reason: DownReason::Silent };
        assert_eq!(links.next().await, Some(down));
        let after = world.now() - off;
        // The peer's last batch took time to arrive, and the writer checks only once per heartbeat.
        assert!(after <= config.silence_max() + config.heartbeat, "{after:?}");
    });
}

/// Crashes the middle node of three, and asserts whether both of the others see refused connections shortly afterwards.
fn refusals_after(crash: Crash, is_known: bool) {
    World::evaluate(1, move |world| async move {
        let rig = Rig::new(&world, LinkConfig::default(), crash);
        let refusals = || [0, 2].map(|at| rig.links(at).refuses(&id(1)));
        world.sleep(Duration::from_secs(5)).await;
        assert_eq!(refusals(), [false; 2]);
        world.crash(rig.machine(1), crash);
        world.sleep(rig.config.reconnect_min * 2).await;
        assert_eq!(refusals(), [is_known; 2]);
        rig.boot(1, 2);
        world.sleep(Duration::from_secs(1)).await;
        assert_eq!(refusals(), [false; 2], "it is back");
    });
}

#[test]
fn killed_process_is_detected_by_refusals_in_both_dial_directions() {
    refusals_after(Crash::Process, true);
}

#[test]
fn a_machine_without_power_refuses_nothing() {
    refusals_after(Crash::Power, false);
}

#[test]
fn restarted_node_is_redialled_immediately_despite_backoff() {
    for away_ms in [3300, 4000, 9500] {
        World::evaluate(1, move |world| async move {
            let rig = Rig::new(&world, LinkConfig::default(), Crash::Process);
            world.crash(rig.machine(2), Crash::Process);
            world.sleep(Duration::from_millis(away_ms)).await;
            rig.boot(2, 2);
            let links = rig.links(2);
            let back = world.now();
            for _ in 0..2 {
                assert!(matches!(links.next().await, Some(LinkEvent::Up { .. })));
            }
            let after = world.now() - back;
            assert!(after <= rig.config.reconnect_min * 3, "{after:?} after {away_ms} ms");
        });
    }
}
