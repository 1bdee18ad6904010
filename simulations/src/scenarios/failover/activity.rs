//! The presence scenario runs the failover scenario's cluster with users who flap, become idle and change gateways.
//!
//! The scenario checks that:
//! - a flapping user causes at most one change in 5 s, and watchers end up with the true state;
//! - a user becomes away when all of their devices are idle or have stopped reporting, and never through a device that
//!   reports no activity;
//! - presence does not change when a gateway is drained or crashes, an idle device reconnects, or an owner crashes;
//! - a connection receives only the users that it watches, and typing only for the conversations that it shows.

use super::INVARIANT;
use super::device::{Device, DeviceState, Update};
use super::fixture::{FailoverCluster, NODES_MIN, user, workspace};
use super::layout::Layout;
use crate::scenarios::Settings;
use crate::world::machine::Crash;
use crate::world::{World, report::Checked};
use actors_context::Context;
use cluster::host::Entropy;
use proto::v1::Show;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const WATCHER: usize = 0;
const FLAPPING: usize = 1;
const IDLE: usize = 2;
/// A user whose device reports no activity.
const SILENT: usize = 3;
const SUSPENDED: usize = 4;
const USERS: usize = 5;
/// The default of `idle_away_ms`.
const IDLE_AWAY: Duration = Duration::from_secs(600);
/// The shortest gap between two changes at a watcher: 5 s, less the variation of the network's delay.
const GAP_MIN: Duration = Duration::from_millis(4800);
/// Time within which a change must arrive: the grace after a disconnection, the gap between changes, and a margin.
const SETTLED_WITHIN: Duration = Duration::from_secs(7);
/// Time within which a failover or a reconnection is over, and every grace has expired.
const RECOVERED_WITHIN: Duration = Duration::from_secs(12);

struct Run {
    fixture: Arc<FailoverCluster>,
    rng: Entropy,
    watcher: Device,
    /// The gateway-only node that does not serve the watcher.
    gateway: usize,
}

/// Runs the scenario.
pub async fn run(world: World, settings: Settings) -> Checked {
    let nodes = settings.nodes.unwrap_or(NODES_MIN).max(NODES_MIN);
    let fixture = FailoverCluster::start(&world, Layout { nodes, ..Layout::of_seed(&world) }, USERS).await;
    fixture.boot_at_once(0..fixture.node_count());
    let watching = |watched| DeviceState { person: WATCHER, node: nodes, watched, ..DeviceState::default() };
    let watcher = Device::start(&fixture, watching((FLAPPING..USERS).collect()));
    let bystander = Device::start(&fixture, watching(vec![WATCHER]));
    world.sleep(SETTLED_WITHIN).await;
    let run = Run { fixture, rng: world.entropy("presence"), watcher, gateway: nodes + 1 };
    let silent = run.device(SILENT, None);
    let (flapping, idle, suspended) =
        Box::pin(futures::future::join3(run.flap(), run.become_idle(), run.suspend())).await;
    flapping.and(suspended)?;
    Box::pin(run.survive_faults(&idle?, &silent)).await?;
    let others: Vec<Update> =
        bystander.state().updates.iter().filter(|of| of.person != WATCHER).copied().collect();
    INVARIANT.check(others.is_empty(), || format!("a connection received unwatched {others:?}"))
}

impl Run {
    /// Starts a device at the second gateway. It reports activity if it has an idle time.
    fn device(&self, person: usize, idle: Option<Duration>) -> Device {
        let input = idle.map(|idle| (idle, self.fixture.world.now()));
        let shown = (person == IDLE).then(|| Show { channels: vec![self.channel(0)] });
        let state = DeviceState { person, node: self.gateway, input, shown, ..DeviceState::default() };
        Device::start(&self.fixture, state)
    }

    fn channel(&self, number: usize) -> String {
        self.fixture.logs()[number].channel.to_string()
    }

    /// The watcher types in two channels. The idle device shows the first, and the silent one has named none.
    async fn check_typing(&self, devices: [&Device; 2], when: &str) -> Checked {
        let both = [self.channel(0), self.channel(1)];
        self.watcher.state().typing = both.to_vec();
        self.fixture.world.sleep(Duration::from_secs(1)).await;
        let typed = devices.map(|device| std::mem::take(&mut device.state().typed));
        let expected = [BTreeSet::from([self.channel(0)]), BTreeSet::from(both)];
        INVARIANT.check(typed == expected, || {
            format!("{when}: expected typing in {expected:?}, but got {typed:?}")
        })
    }

    fn updates(&self, person: usize) -> Vec<Update> {
        self.watcher.state().updates.iter().filter(|update| update.person == person).copied().collect()
    }

    /// Waits, and then checks that the watcher has seen this many changes. Every user starts as away.
    async fn expect(&self, wait: Duration, person: usize, changes: usize, when: &str) -> Checked {
        self.fixture.world.sleep(wait).await;
        let updates = self.updates(person);
        let is_as_expected =
            updates.iter().map(|update| update.is_active).eq((0..=changes).map(|n| n % 2 == 1));
        self.fixture.world.count("presence.checks", 1);
        INVARIANT.check(is_as_expected, || {
            format!("{when}: expected {changes} changes of user {person}, but got {updates:?}")
        })
    }

    async fn flap(&self) -> Checked {
        let world = &self.fixture.world;
        let pause = |least_ms: u64| world.sleep(Duration::from_millis(least_ms + self.rng.below(1200)));
        for _ in 0..25 {
            let device = self.device(FLAPPING, self.rng.chance(1, 2).then_some(Duration::ZERO));
            pause(200).await;
            device.state().is_off = true;
            pause(800).await;
        }
        world.sleep(SETTLED_WITHIN).await;
        let updates = self.updates(FLAPPING);
        let changes = updates.get(1..).unwrap_or_default();
        world.count("presence.flapping_changes", changes.len() as u64);
        let is_spaced = changes.windows(2).all(|pair| pair[1].at - pair[0].at >= GAP_MIN);
        let ends_away = changes.last().is_some_and(|last| !last.is_active);
        INVARIANT.check(is_spaced && ends_away, || format!("a flapping user caused {updates:?}"))
    }

    /// Returns the device of a user who is idle by now.
    async fn become_idle(&self) -> Checked<Device> {
        let device = self.device(IDLE, Some(IDLE_AWAY - Duration::from_secs(20)));
        self.expect(Duration::from_secs(19), IDLE, 1, "before the idle time").await?;
        self.expect(Duration::from_secs(3), IDLE, 2, "after the idle time").await?;
        let second = self.device(IDLE, None);
        self.expect(SETTLED_WITHIN, IDLE, 3, "with a device that reports no activity").await?;
        second.state().is_off = true;
        self.expect(SETTLED_WITHIN, IDLE, 4, "with only the idle device").await?;
        Ok(device)
    }

    async fn suspend(&self) -> Checked {
        let device = self.device(SUSPENDED, Some(Duration::ZERO));
        self.expect(Duration::from_secs(1), SUSPENDED, 1, "after connecting").await?;
        device.state().is_suspended = true;
        self.expect(Duration::from_secs(28), SUSPENDED, 1, "before the report expires").await?;
        self.expect(Duration::from_secs(3), SUSPENDED, 2, "after the report has expired").await?;
        device.state().is_suspended = false;
        self.expect(SETTLED_WITHIN, SUSPENDED, 3, "after the next report").await?;
        self.expect(Duration::from_secs(30), SUSPENDED, 3, "with reports at the offered interval").await?;
        device.state().is_off = true;
        Ok(())
    }

    fn crash_owner_of(&self, person: usize) {
        let router = self.fixture.expect_node(self.fixture.nodes).context.router;
        let log = Context::user(&workspace(), &user(person));
        let number = self.fixture.owner_known_to(&router, &log).expect("every slot has an owner");
        self.fixture.world.crash(self.fixture.machine(number), Crash::Process);
    }

    async fn unchanged(&self, devices: [&Device; 2], when: &str) -> Checked {
        self.expect(RECOVERED_WITHIN, IDLE, 4, when).await?;
        self.check_typing(devices, when).await?;
        self.expect(Duration::ZERO, SILENT, 1, when).await
    }

    /// Checks that the idle user stays away and the silent user stays active, whatever fails.
    async fn survive_faults(&self, idle: &Device, silent: &Device) -> Checked {
        self.crash_owner_of(if self.rng.chance(2, 3) { IDLE } else { SILENT });
        self.unchanged([idle, silent], "after an owner crashed").await?;
        self.fixture.stop(self.gateway).await;
        self.unchanged([idle, silent], "after the gateway was drained").await?;
        self.fixture.world.crash(self.fixture.machine(self.gateway), Crash::Process);
        self.unchanged([idle, silent], "after the gateway crashed").await?;
        idle.state().node = self.fixture.nodes;
        self.unchanged([idle, silent], "after the idle device changed gateways").await?;
        let welcomes = [idle, silent].map(|device| device.state().welcomes);
        INVARIANT.check(welcomes == [4, 3], || format!("the devices connected {welcomes:?} times"))?;
        {
            let mut state = idle.state();
            let now = self.fixture.world.now();
            state.input = Some((Duration::ZERO, now));
            state.next_report = now;
        }
        silent.state().is_off = true;
        self.expect(Duration::from_secs(1), IDLE, 5, "after input").await?;
        self.expect(Duration::from_secs(1), SILENT, 2, "after disconnecting").await
    }
}
