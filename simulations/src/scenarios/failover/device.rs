//! A user's device in the presence scenario: one connection that may report activity and watch other users.

use super::POLL_INTERVAL;
use super::fixture::{FailoverCluster, user, workspace};
use crate::harness::connection;
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use actors_session::session::Incoming;
use parking_lot::{Mutex, MutexGuard};
use proto::frame::{self, WireForm};
use proto::v1::{
    Activity, Hello, Limits, Show, Typing, Watch, client_frame::Frame as Ask, server_frame::Frame as Say,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Delay before a device replaces a lost connection. It is longer than the grace for an ordinary disconnection.
const RECONNECT_DELAY: Duration = Duration::from_secs(3);

/// A presence that a device received.
#[derive(Debug, Clone, Copy)]
pub(super) struct Update {
    pub(super) at: Duration,
    pub(super) person: usize,
    pub(super) is_active: bool,
}

/// What the scenario tells a device to do, and what the device has received.
#[derive(Default)]
pub(super) struct DeviceState {
    pub(super) person: usize,
    /// The node to which it connects.
    pub(super) node: usize,
    pub(super) watched: Vec<usize>,
    /// The user's idle time at a given time. `None` if the device reports no activity.
    pub(super) input: Option<(Duration, Duration)>,
    /// Whether the device answers pings but sends no reports, like a suspended page.
    pub(super) is_suspended: bool,
    pub(super) is_off: bool,
    pub(super) next_report: Duration,
    pub(super) limits: Limits,
    /// What it sends after each `hello`, if it names the conversations that it shows.
    pub(super) shown: Option<Show>,
    /// The conversations in which its user is about to type.
    pub(super) typing: Vec<String>,
    /// The conversations of the typing indicators that it has received.
    pub(super) typed: BTreeSet<String>,
    pub(super) welcomes: u32,
    pub(super) updates: Vec<Update>,
}

impl DeviceState {
    fn report(&mut self, now: Duration) -> Option<Activity> {
        let (idle, at) = self.input.filter(|_| !self.is_suspended)?;
        let report = Activity::new(idle + (now - at));
        self.next_report = now + report.offered_interval(&self.limits).unwrap_or(report.interval());
        Some(report)
    }
}

/// A handle to a running device.
#[derive(Clone)]
pub(super) struct Device(Arc<Mutex<DeviceState>>);

impl Device {
    pub(super) fn start(fixture: &Arc<FailoverCluster>, state: DeviceState) -> Self {
        let fixture = fixture.clone();
        let device = Self(Arc::new(Mutex::new(state)));
        let clients = fixture.clients.clone();
        let running = device.clone();
        clients.spawn("device", async move {
            while !running.state().is_off {
                running.run_connection(&fixture).await;
                fixture.world.sleep(RECONNECT_DELAY).await;
            }
        });
        device
    }

    pub(super) fn state(&self) -> MutexGuard<'_, DeviceState> {
        self.0.lock()
    }

    /// Runs one connection until it ends, or until the device is switched off or sent to another node.
    async fn run_connection(&self, fixture: &FailoverCluster) -> Option<()> {
        let (number, login, greeting) = {
            let mut state = self.state();
            let hello = Hello { activity: state.report(fixture.world.now()), ..Hello::default() };
            let watch =
                Watch { users: state.watched.iter().map(|person| user(*person).to_string()).collect() };
            (state.node, login(state.person), [Ask::Hello(hello), Ask::Watch(watch)])
        };
        let (incarnation, node) = fixture.node(number)?;
        let permit = node.gateway.try_admit().ok()?;
        let (to_server, mut from_server) = connection::open(&node, permit, Some(login));
        let send = |ask| to_server.try_send(connection::encode(0, ask)).ok();
        let show = self.state().shown.clone().map(Ask::Show);
        greeting.into_iter().chain(show).try_for_each(send)?;
        while fixture.world.is_running(incarnation) {
            let received = fixture.with_timeout(incarnation, POLL_INTERVAL, from_server.recv()).await;
            let mut state = self.state();
            let now = fixture.world.now();
            if state.is_off || state.node != number {
                break;
            }
            if now >= state.next_report
                && let Some(report) = state.report(now)
            {
                send(Ask::Activity(report))?;
            }
            if let Some(channel) = state.typing.pop() {
                send(Ask::Typing(Typing { channel, thread_us: 0 }))?;
            }
            let Some(received) = received else { continue };
            let bytes = received?;
            if connection::is_ping(&bytes) {
                to_server.try_send(Incoming::Pong).ok()?;
            } else if let Some(payload) = frame::binary_payload(&bytes) {
                record(&mut state, frame::decode_server(&payload, WireForm::Proto).ok()?.frame?, now);
            }
        }
        Some(())
    }
}

fn record(state: &mut DeviceState, frame: Say, at: Duration) {
    match frame {
        Say::Welcome(welcome) => {
            state.welcomes += 1;
            state.limits = welcome.limits.unwrap_or_default();
        }
        Say::Typed(typed) => _ = state.typed.insert(typed.channel),
        Say::Here(here) => {
            for (users, is_active) in [(here.active, true), (here.away, false)] {
                let person = |id: &String| id[1..].parse::<usize>().expect("the scenario's ids are numbers");
                state.updates.extend(users.iter().map(|id| Update { at, person: person(id), is_active }));
            }
        }
        _ => {}
    }
}

pub(super) fn login(person: usize) -> Login {
    Login {
        workspace: workspace(),
        user: user(person),
        token_hash: String::new(),
        bot_id: String::new(),
        app_id: String::new(),
        scopes: Scopes::Default(&[]),
        batches_presence: false,
        is_guest: false,
    }
}
