//! Two connected users who keep causing presence updates, typing indicators and read marks, and note what arrives.

use super::fixture::{SharedNode, post};
use crate::harness::connection;
use crate::harness::tenant::Tenant;
use actors_channel::overload::Shed;
use actors_model::command::Command;
use actors_session::session::Incoming;
use parking_lot::Mutex;
use proto::frame::{self, WireForm};
use proto::v1::{Hello, Mark, Typing, Watch, client_frame::Frame as Ask, server_frame::Frame as Say};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Interval between rounds. It is well below the time between two levels of shedding.
const ROUND: Duration = Duration::from_millis(50);

/// The kinds of work that were served, with the times.
#[derive(Clone, Default)]
pub(super) struct Probe(Arc<Mutex<Vec<(Shed, Duration)>>>);

impl Probe {
    /// Starts the users. The tenant needs two channels.
    pub(super) async fn start(node: &SharedNode, tenant: &Tenant) -> Self {
        let probe = Self::default();
        let world = node.world.clone();
        let typist_id = tenant.people[1].0.clone();
        let message =
            node.node.context.execute(tenant.log(&tenant.channels[0]), Command::by(&typist_id, post(0)));
        let target_us = message.await.expect("no fault is active").us;
        let [watcher, typist] = [0, 1].map(|person| probe.connect(node, &tenant.people[person].1));
        let channels = [0, 1].map(|channel| tenant.channels[channel].to_string());
        node.node.context.host.spawn("probe", async move {
            for round in 0..usize::MAX {
                world.sleep(ROUND).await;
                // Each new watch is answered with the user's presence, and each change of channel with an indicator.
                let users = if round.is_multiple_of(2) { vec![typist_id.to_string()] } else { Vec::new() };
                send(&watcher, Ask::Watch(Watch { users }));
                send(&typist, Ask::Typing(Typing { channel: channels[round % 2].clone(), thread_us: 0 }));
                send(
                    &typist,
                    Ask::Mark(Mark { channel: channels[0].clone(), key: String::new(), target_us }),
                );
            }
        });
        probe
    }

    /// Returns whether this kind of work was served within a period.
    pub(super) fn saw(&self, work: Shed, period: &Range<Duration>) -> bool {
        self.0.lock().iter().any(|(seen, at)| *seen == work && period.contains(at))
    }

    fn connect(&self, node: &SharedNode, token: &str) -> mpsc::Sender<Incoming> {
        let permit = node.node.gateway.try_admit().expect("the node has room");
        let (to_server, mut from_server) = connection::open(&node.node, permit, None);
        send(&to_server, Ask::Hello(Hello { token: token.to_owned(), ..Hello::default() }));
        let probe = self.clone();
        let world = node.world.clone();
        let pongs = to_server.clone();
        node.node.context.host.spawn("probe reader", async move {
            while let Some(bytes) = from_server.recv().await {
                if connection::is_ping(&bytes) {
                    let _ = pongs.try_send(Incoming::Pong);
                }
                let Some(payload) = frame::binary_payload(&bytes) else { continue };
                let work = match frame::decode_server(&payload, WireForm::Proto).expect("a valid frame").frame
                {
                    Some(Say::Here(_)) => Shed::Presence,
                    Some(Say::Typed(_)) => Shed::Typing,
                    Some(Say::Ack(_)) => Shed::Unread,
                    _ => continue,
                };
                probe.0.lock().push((work, world.now()));
            }
        });
        to_server
    }
}

/// Sends a frame. If the session has stopped reading, the checks find that its work is not served.
fn send(to_server: &mpsc::Sender<Incoming>, ask: Ask) {
    let _ = to_server.try_send(connection::encode(1, ask));
}
