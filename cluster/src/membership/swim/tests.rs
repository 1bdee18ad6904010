use super::*;
use crate::node::{BootId, CellId, NodeId};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// A pending event: a datagram for an address, or a timer of a node.
enum PendingEvent {
    Datagram { from: Address, to: Address, datagram: Bytes },
    Timer { place: usize, timer: SwimTimer },
}

/// Nodes on a simulated network with packet loss. Time jumps to the next pending event.
struct TestCluster {
    config: SwimConfig,
    rng: Entropy,
    now: Duration,
    due: BTreeMap<(Duration, u64), PendingEvent>,
    put: u64,
    /// The nodes by index. `None` means that the process is dead.
    nodes: Vec<Option<Swim>>,
    events: Vec<(usize, MembershipEvent)>,
    /// The percentage of datagrams that are lost.
    loss: u64,
    /// The indexes of isolated nodes.
    cut: BTreeSet<usize>,
}

fn node_address(index: usize) -> Address {
    Address::parse(format!("place-{index}")).unwrap()
}

fn identity(index: usize, name: &str, boot: u64, rank: u64) -> Identity {
    Identity {
        node: NodeId::parse(name).unwrap(),
        boot: BootId(boot),
        cell: CellId::parse("a").unwrap(),
        gossip: node_address(index),
        link: Address::parse("x").unwrap(),
        rank,
    }
}

impl TestCluster {
    fn new(seed: u64, count: usize) -> Self {
        let mut cell = Self {
            config: SwimConfig::default(),
            rng: Entropy::from_u64(seed),
            now: Duration::ZERO,
            due: BTreeMap::new(),
            put: 0,
            nodes: Vec::new(),
            events: Vec::new(),
            loss: 0,
            cut: BTreeSet::new(),
        };
        for index in 0..count {
            cell.start(index, &format!("n{index}"), index as u64 + 1, 1000);
        }
        cell
    }
    /// Starts a process at the given index, with the first two nodes as seeds.
    fn start(&mut self, index: usize, name: &str, boot: u64, rank: u64) {
        let me = identity(index, name, boot, rank);
        let rng = self.rng.fork(&format!("{index}/{boot}"));
        let mut swim = Swim::new(me, vec![node_address(0), node_address(1)], self.config, &rng);
        let effects = swim.start();
        self.nodes.resize_with(self.nodes.len().max(index + 1), || None);
        self.nodes[index] = Some(swim);
        self.due.retain(|_, due| !matches!(due, PendingEvent::Timer { place: of, .. } if *of == index));
        self.apply_effects(index, effects);
    }
    fn schedule(&mut self, after: Duration, due: PendingEvent) {
        self.put += 1;
        self.due.insert((self.now + after, self.put), due);
    }
    fn apply_effects(&mut self, index: usize, effects: Vec<SwimEffect>) {
        for effect in effects {
            match effect {
                SwimEffect::Send { to, datagram } => {
                    assert!(datagram.len() <= DATAGRAM_BYTES_MAX);
                    if !self.rng.chance(self.loss, 100) && !self.cut.contains(&index) {
                        let late = Duration::from_micros(200 + self.rng.below(1800));
                        self.schedule(
                            late,
                            PendingEvent::Datagram { from: node_address(index), to, datagram },
                        );
                    }
                }
                SwimEffect::Wake { after, timer } => {
                    self.schedule(after, PendingEvent::Timer { place: index, timer })
                }
                SwimEffect::Seen(seen) => self.events.push((index, seen)),
            }
        }
    }
    fn run(&mut self, span: Duration) {
        let until = self.now + span;
        while let Some(due) = self.due.first_entry()
            && due.key().0 <= until
        {
            let ((at, _), due) = due.remove_entry();
            self.now = at;
            let (index, effects) = match due {
                PendingEvent::Timer { place: index, timer } => {
                    let Some(swim) = &mut self.nodes[index] else { continue };
                    (index, swim.wake(timer, Duration::ZERO))
                }
                PendingEvent::Datagram { from, to, datagram } => {
                    let index = (0..self.nodes.len()).find(|index| node_address(*index) == to).unwrap();
                    let Some(swim) = &mut self.nodes[index] else { continue };
                    if self.cut.contains(&index) {
                        continue;
                    }
                    (index, swim.receive(&from, &datagram))
                }
            };
            self.apply_effects(index, effects);
        }
        self.now = until;
    }
    /// Returns the members that a node sees, as names with boot ids.
    fn sees(&self, index: usize) -> BTreeSet<(String, u64)> {
        let swim = self.nodes[index].as_ref().unwrap();
        swim.members().map(|(member, _)| (member.node.to_string(), member.boot.0)).collect()
    }
    /// Returns whether every live node sees exactly the other live nodes.
    fn agree(&self) -> bool {
        let alive: Vec<usize> = (0..self.nodes.len()).filter(|index| self.nodes[*index].is_some()).collect();
        let name = |index: &usize| {
            let me = self.nodes[*index].as_ref().unwrap().me();
            (me.node.to_string(), me.boot.0)
        };
        alive.iter().all(|index| {
            let others = alive.iter().filter(|other| *other != index).map(name);
            self.sees(*index) == others.collect()
        })
    }
    fn renewed(&self) -> usize {
        self.events.iter().filter(|(_, seen)| matches!(seen, MembershipEvent::Renewed(_))).count()
    }
    fn downs(&self) -> usize {
        self.events.iter().filter(|(_, seen)| matches!(seen, MembershipEvent::Down(_))).count()
    }
}

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn nodes_join_through_seeds_and_stay_members() {
    for seed in 0..10 {
        let mut cell = TestCluster::new(seed, 12);
        cell.run(5 * SECOND);
        assert!(cell.agree(), "seed {seed}");
        cell.run(60 * SECOND);
        assert!(cell.agree() && cell.downs() == 0 && cell.renewed() == 0, "seed {seed}: {:?}", cell.events);
    }
}

#[test]
fn all_peers_detect_exactly_the_dead_node() {
    for seed in 0..10 {
        let mut cell = TestCluster::new(seed, 6);
        cell.run(5 * SECOND);
        cell.nodes[3] = None;
        cell.run(5 * SECOND);
        assert!(cell.agree() && cell.downs() == 5, "seed {seed}: {:?}", cell.events);
    }
}

#[test]
fn new_incarnation_replaces_the_old_one() {
    for rank in [2000, 5] {
        let mut cell = TestCluster::new(1, 6);
        cell.run(5 * SECOND);
        // Rank 5 simulates a clock that was set back: the old incarnation wins until the new one learns of it.
        cell.start(3, "n3", 77, rank);
        cell.run(5 * SECOND);
        assert!(cell.agree(), "rank {rank}: {:?}", cell.sees(0));
    }
}

#[test]
fn node_declared_dead_rejoins_with_the_same_incarnation() {
    for seed in 0..10 {
        let mut cell = TestCluster::new(seed, 6);
        cell.run(5 * SECOND);
        cell.cut.insert(2);
        cell.run(10 * SECOND);
        assert!(!cell.sees(0).contains(&("n2".to_owned(), 3)), "seed {seed}: it is declared dead");
        cell.cut.clear();
        cell.run(10 * SECOND);
        assert!(cell.agree(), "seed {seed}: {:?}", cell.sees(0));
    }
}

#[test]
fn node_rejoins_although_no_peer_hears_its_renewal() {
    for seed in 0..10 {
        let mut cell = TestCluster::new(seed, 3);
        cell.run(5 * SECOND);

        // A paused process resumes, outranks the one that has replaced it, and stops. The peers believe it, and so no
        // longer send to the replacement.
        let paused = identity(3, "n2", 99, 2000);
        cell.nodes.push(None);
        for peer in 0..2 {
            let effects = cell.nodes[peer].as_mut().unwrap().introduce(vec![paused.clone()]);
            cell.apply_effects(peer, effects);
        }
        cell.cut.insert(2);
        let conflict = framed(NAME_CONFLICT, &postcard::to_allocvec(&paused).unwrap());
        let effects = cell.nodes[2].as_mut().unwrap().receive(&node_address(0), &conflict);
        cell.apply_effects(2, effects);
        cell.run(SECOND / 10);
        cell.cut.clear();

        cell.run(20 * SECOND);
        assert!(cell.agree(), "seed {seed}: {:?}", cell.sees(0));
    }
}

#[test]
fn isolated_node_waits_longer_before_declaring_peers_dead() {
    let taken_for_dead = |seed, damped| {
        let mut cell = TestCluster::new(seed, 12);
        cell.config.damped = damped;
        cell.nodes.clear();
        (0..12).for_each(|index| cell.start(index, &format!("n{index}"), index as u64 + 1, 1000));
        cell.run(10 * SECOND);
        cell.cut.insert(2);
        cell.run(8 * SECOND);
        cell.events
            .iter()
            .filter(|(index, seen)| *index == 2 && matches!(seen, MembershipEvent::Down(_)))
            .count()
    };
    let all = |damped| (0..10).map(|seed| taken_for_dead(seed, damped)).sum::<usize>();
    let damped = all(true);
    let plain = all(false);
    assert!(damped * 2 < plain, "{damped} with local health, {plain} without");
}

#[test]
fn refuted_suspicion_causes_no_rejoin() {
    let mut cell = TestCluster::new(3, 5);
    // Long enough that loss alone never lets a suspicion expire. The bug in foca 2.0.0 would make healthy members
    // rejoin.
    cell.config.suspect_to_down = 8 * SECOND;
    cell.nodes.clear();
    (0..5).for_each(|index| cell.start(index, &format!("n{index}"), index as u64 + 1, 1000));
    cell.loss = 10;
    cell.run(300 * SECOND);
    assert_eq!((cell.downs(), cell.renewed()), (0, 0), "{:?}", cell.events);
    assert!(cell.agree());
}

#[test]
fn detects_duplicate_node_name() {
    let mut cell = TestCluster::new(1, 4);
    cell.run(5 * SECOND);
    cell.start(4, "n2", 99, 3000);
    cell.run(10 * SECOND);
    let namesakes = cell.events.iter().filter(|(_, seen)| matches!(seen, MembershipEvent::Namesake(_)));
    let indices: BTreeSet<usize> = namesakes.map(|(index, _)| *index).collect();
    assert!(indices.contains(&2), "{indices:?}");
}

#[test]
fn leaving_node_is_removed_immediately() {
    let mut cell = TestCluster::new(1, 6);
    cell.run(5 * SECOND);
    let effects = cell.nodes[4].as_mut().unwrap().leave();
    cell.apply_effects(4, effects);
    cell.nodes[4] = None;
    cell.run(SECOND / 2);
    assert!(cell.agree(), "{:?}", cell.sees(0));
}

proptest! {
    #[test]
    fn arbitrary_bytes_change_nothing_and_never_panic(datagram in prop::collection::vec(any::<u8>(), 0..300)) {
        let me = identity(0, "n0", 1, 1);
        let mut swim = Swim::new(me.clone(), Vec::new(), SwimConfig::default(), &Entropy::from_u64(1));
        for kind in [GOSSIP, IDENTITY_REQUEST, IDENTITY_RESPONSE] {
            let framed = [&[kind][..], &datagram].concat();
            swim.receive(&node_address(9), &framed);
        }
        swim.receive(&node_address(9), &datagram);
        prop_assert_eq!(swim.me(), &me);
    }
}
