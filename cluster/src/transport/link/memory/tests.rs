//! Runs the link contract on the reference implementation.

use super::*;
use crate::host::{Host, paused};
use crate::node::{BootId, CellId};
use crate::transport::link::contract;
use crate::transport::link::contract::TestNetwork;

struct Rig {
    network: MemoryNetwork,
    config: LinkConfig,
    nodes: Mutex<Vec<(Node, Arc<dyn Links>)>>,
}

impl Rig {
    fn new(config: LinkConfig) -> Self {
        let network = MemoryNetwork::new(config);
        let rig = Self { network, config, nodes: Mutex::default() };
        (0..3).for_each(|node| rig.boot(node, 1));
        rig
    }
    fn boot(&self, at: usize, boot: u64) {
        let id = NodeId::parse(&format!("n{at}")).unwrap();
        let cell = CellId::parse("a").unwrap();
        let node = Node { id, boot: BootId(boot), cell };
        let endpoint: (Node, Arc<dyn Links>) = (node.clone(), Arc::new(self.network.join(node)));
        let mut nodes = self.nodes.lock();
        if at < nodes.len() { nodes[at] = endpoint } else { nodes.push(endpoint) }
    }
}

impl TestNetwork for Rig {
    fn config(&self) -> LinkConfig {
        self.config
    }
    fn host(&self) -> Host {
        paused::host()
    }
    fn node(&self, node: usize) -> Node {
        self.nodes.lock()[node].0.clone()
    }
    fn links(&self, node: usize) -> Arc<dyn Links> {
        Arc::clone(&self.nodes.lock()[node].1)
    }
    fn cut(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        self.network.cut(&self.node(a).id, &self.node(b).id);
        Box::pin(async {})
    }
    fn heal(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        self.network.heal(&self.node(a).id, &self.node(b).id);
        Box::pin(async {})
    }
    fn reboot(&self, node: usize) -> BoxFuture<'_, ()> {
        self.boot(node, self.node(node).boot.0 + 1);
        Box::pin(async {})
    }
}

/// Returns limits that a few frames can reach.
fn tight() -> LinkConfig {
    let payload_bytes_max = 4000;
    LinkConfig {
        payload_bytes_max,
        queue_frames_max: 1500,
        queue_credits_max: 100_000,
        window_credits: 8200,
        batch_frames_max: 7,
        batch_bytes: 3000,
        ..LinkConfig::default()
    }
}

fn run(case: impl AsyncFn(&Rig)) {
    for config in [LinkConfig::default(), tight()] {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(case(&Rig::new(config)));
    }
}

#[test]
fn frames_arrive_in_order() {
    run(async |rig| contract::frames_arrive_in_order(rig).await);
}

#[test]
fn full_queue_rejects_and_loses_no_accepted_frame() {
    run(async |rig| contract::full_queue_rejects_and_loses_no_accepted_frame(rig).await);
}

#[test]
fn an_urgent_frame_overtakes_a_backlog() {
    run(async |rig| contract::an_urgent_frame_overtakes_a_backlog(rig).await);
}

#[test]
fn oversized_frame_is_rejected_and_link_stays_up() {
    run(async |rig| contract::oversized_frame_is_rejected_and_link_stays_up(rig).await);
}

#[test]
fn cut_notifies_both_sides_and_drops_old_frames() {
    run(async |rig| contract::cut_notifies_both_sides_and_drops_old_frames(rig).await);
}

#[test]
fn restarted_peer_comes_up_with_new_incarnation() {
    run(async |rig| contract::restarted_peer_comes_up_with_new_incarnation(rig).await);
}

#[test]
fn slow_reader_delays_no_other_peer() {
    run(async |rig| contract::slow_reader_delays_no_other_peer(rig).await);
}

#[test]
fn sending_to_unknown_node_fails() {
    run(async |rig| contract::sending_to_unknown_node_fails(rig).await);
}

#[test]
fn links_of_a_replaced_incarnation_are_closed() {
    let rig = Rig::new(LinkConfig::default());
    let old = rig.links(1);
    rig.boot(1, 2);
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert_eq!(runtime.block_on(old.next()), None);
}
