//! Links that connect on demand, on the simulated network.

use super::simulator_path;
use bytes::Bytes;
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::transport::link::on_demand::{IDLE_AFTER, OnDemand};
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::link::{LinkConfig, LinkEvent, Links, Priority};
use futures::FutureExt;
use simulations::world::World;
use simulations::world::links::{PeerIdentities, SimLinks, join};
use simulations::world::machine::{Hardware, MachineId};
use simulations::world::trace::TraceLevel;
use std::{process::Command, time::Duration};

/// Two nodes that were introduced to each other. The first one is the dialler.
struct Pair {
    world: World,
    machines: [MachineId; 2],
    links: [SimLinks; 2],
}

fn node(side: usize) -> Node {
    Node { id: NodeId::parse(["a", "b"][side]).unwrap(), boot: BootId(1), cell: CellId::parse("c").unwrap() }
}

impl Pair {
    /// Runs a case. The nodes have all roles, and are introduced with `roles`.
    fn run<F: Future<Output = ()> + Send + 'static>(roles: Roles, case: impl FnOnce(Self) -> F) {
        let report = World::simulate(1, TraceLevel::Silent, |world| {
            let machines = ["a", "b"].map(|name| world.machine(name, Hardware::default()));
            let links = [0, 1].map(|side| {
                let host = world.boot(machines[side]);
                let peers = [(node(1 - side).id, machines[1 - side])].into();
                let peers = (&peers, &PeerIdentities::new());
                let links = join(&world, machines[side], &host, node(side), LinkConfig::default(), peers);
                links.limit_full_mesh(0);
                assert!(links.introduce(&node(1 - side), 0, roles));
                links
            });
            let pair = Self { world, machines, links };
            assert_eq!(pair.events(), ["up", "up"]);
            case(pair).map(Ok)
        });
        assert_eq!(report.violation, None);
    }

    fn send(&self, side: usize, text: &str) {
        self.links[side].send(&node(1 - side).id, Priority::Normal, Bytes::from(text.to_owned())).unwrap();
    }

    /// Returns the unread events of each side.
    fn events(&self) -> [String; 2] {
        let text = |event| match event {
            LinkEvent::Up { .. } => Some("up".to_owned()),
            LinkEvent::Down { .. } => Some("down".to_owned()),
            LinkEvent::Frame { payload, .. } => String::from_utf8(payload.to_vec()).ok(),
            LinkEvent::Late { .. } => None,
        };
        self.links.each_ref().map(|links| {
            std::iter::from_fn(|| links.next().now_or_never()?).filter_map(text).collect::<Vec<_>>().join(" ")
        })
    }
}

#[test]
fn frames_sent_while_a_connection_closes_arrive_once_without_a_link_event() {
    Pair::run(Roles::ALL, |pair| async move {
        let latency = (Duration::from_millis(10), Duration::from_millis(20));
        pair.world.set_latency(pair.machines[0], pair.machines[1], latency);
        pair.world.set_latency(pair.machines[1], pair.machines[0], latency);
        // The gaps sweep across the closing handshake.
        for step in 0..200 {
            let side = step % 2;
            pair.send(side, "one");
            pair.send(side, "two");
            pair.world.sleep(IDLE_AFTER + Duration::from_millis(3 * step as u64)).await;
            let events = pair.events();
            assert_eq!([&events[side], &events[1 - side]], ["", "one two"], "step {step}");
        }
        pair.world.sleep(IDLE_AFTER).await;
        assert!(pair.world.connected(pair.machines[0]).is_empty());
        assert!(pair.world.metrics().sum("waggle_link_connections_total") > 100);
    });
}

#[test]
fn both_sides_learn_of_a_frame_that_found_no_connection() {
    for (side, was_used) in [(0, false), (0, true), (1, false), (1, true)] {
        Pair::run(Roles::ALL, |pair| async move {
            if was_used {
                pair.links[side].connect(&node(1 - side).id);
            }
            pair.world.sleep(2 * IDLE_AFTER).await;
            pair.world.partition(pair.machines[0], pair.machines[1]);
            pair.send(side, "lost");
            pair.world.sleep(IDLE_AFTER).await;
            pair.world.heal_all();
            pair.world.sleep(IDLE_AFTER).await;
            assert_eq!(pair.events(), ["down up", "down up"]);
        });
    }
}

#[test]
fn no_frame_goes_to_a_peer_that_has_other_roles_than_it_was_introduced_with() {
    Pair::run(Roles::of(&[Role::Store]), |pair| async move {
        pair.send(0, "for the store");
        pair.world.sleep(IDLE_AFTER).await;
        assert_eq!(pair.events(), ["down up", "down up"]);
    });
}

#[test]
fn eighteen_nodes_start_and_idle_with_few_connections_and_fail_over() {
    let arguments = ["replay", "1", "--json", "--scenario", "mesh", "--nodes", "18"];
    let output = Command::new(simulator_path()).args(arguments).output().expect("waggle-sim runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let line: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one JSON line");
    let count = |name: &str| line["counts"][name].as_u64().expect("a count");
    assert!(count("mesh.connections_opened_per_node") <= 12, "{line}");
    assert!(count("mesh.idle_peer_bytes_per_s.mean") <= 5000, "{line}");
}
