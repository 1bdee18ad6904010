//! Keeps a connection registered with its app's dispatcher, on whichever node that runs.
//!
//! Owns: the handle to the dispatcher.
//! Promises: if the dispatcher stops or its node becomes unreachable, the connection registers with the next one. The
//! app does not notice.
//! May lose: acknowledgements while there is no dispatcher; the next one redelivers those events.
//! Never does: block the connection from reading.

use crate::dispatcher::ToAppDispatcher;
use crate::remote::RemoteDispatcher;
use crate::socket_mode::{FRAMES_MAX, ToAppConnection};
use actors_channel::router;
use actors_model::login::Login;
use actors_session::gateway::Gateway;
use serde_json::Value;
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;
use tokio::sync::mpsc;

/// A registration that lasts this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// An acknowledgement: the envelope id and an optional response to the interaction.
pub(super) type EnvelopeAck = (String, Option<Value>);

/// The reason a connection could not register.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegistrationError {
    /// The app already has [`super::APP_CONNECTIONS_MAX`] connections.
    Full,
    /// The dispatcher is moving to another node.
    RetryLater,
}

/// A handle to a dispatcher.
pub(crate) enum DispatcherHandle {
    /// On this node.
    Local(mpsc::Sender<ToAppDispatcher>),
    /// On another node.
    Remote(RemoteDispatcher),
}

/// One connection's registration in one workspace.
pub(super) struct ConnectionRegistration {
    pub(super) gateway: Gateway,
    pub(super) login: Login,
    pub(super) sender: mpsc::Sender<ToAppConnection>,
    pub(super) acks: mpsc::Receiver<EnvelopeAck>,
    /// Whether this is the app's original workspace. Only there do the connection count and disconnect requests apply
    /// to the connection.
    pub(super) is_original_workspace: bool,
}

impl ConnectionRegistration {
    /// Runs until the connection ends. First sends the connection the app's connection count, or a rejection if there
    /// are too many.
    pub(super) async fn run(mut self) {
        let host = self.gateway.context().host.clone();
        let mut failures = 0;
        loop {
            // Use a new number each time, so that messages about an earlier registration do not affect this one.
            let number = host.entropy().next_u64();
            let (sender, receiver) = mpsc::channel(FRAMES_MAX);
            let begun = host.monotonic();
            match crate::AppDispatchers::of(self.gateway.context())
                .join(&self.gateway, &self.login, number, sender)
                .await
            {
                Ok((dispatcher, count)) => {
                    self.notify(ToAppConnection::Joined(count)).await;
                    if self.serve(&dispatcher, receiver).await.is_break() {
                        return dispatcher.leave(number).await;
                    }
                }
                Err(RegistrationError::Full) => {
                    return self.notify(ToAppConnection::Disconnect("too_many_websockets")).await;
                }
                Err(RegistrationError::RetryLater) => {}
            }

            failures = if host.monotonic() - begun >= STABLE_AFTER { 0 } else { failures + 1 };
            tokio::select! {
                () = self.sender.closed() => return,
                () = host.sleep(router::back_off(failures)) => {}
            }
        }
    }

    async fn notify(&self, message: ToAppConnection) {
        if self.is_original_workspace {
            let _ = self.sender.send(message).await; // a closed connection is detected later
        }
    }

    /// Forwards messages in both directions until the connection ends (`Break`) or the dispatcher stops.
    async fn serve(
        &mut self,
        dispatcher: &DispatcherHandle,
        mut receiver: mpsc::Receiver<ToAppConnection>,
    ) -> ControlFlow<()> {
        let Self { sender: line, acks, is_original_workspace: is_first, .. } = self;
        loop {
            // Reserve capacity first, so that no message from the dispatcher is held here.
            let forwarding = async {
                let Ok(permit) = line.reserve().await else { return Break(()) };
                let Some(message) = receiver.recv().await else { return Continue(false) };
                let is_last = matches!(message, ToAppConnection::Disconnect(_));
                if *is_first || !is_last {
                    permit.send(message);
                }
                if is_last { Break(()) } else { Continue(true) }
            };

            tokio::select! {
                biased;
                ack = acks.recv() => match ack {
                    Some(ack) => dispatcher.acked(ack).await,
                    None => return Break(()),
                },
                receiver = forwarding => match receiver {
                    Continue(true) => {}
                    Continue(false) => return Continue(()),
                    Break(()) => return Break(()),
                },
            }
        }
    }
}

impl DispatcherHandle {
    async fn acked(&self, (id, response): EnvelopeAck) {
        match self {
            // or the next one redelivers
            Self::Local(dispatcher) => _ = dispatcher.send(ToAppDispatcher::Acked(id, response)).await,
            Self::Remote(dispatcher) => dispatcher.acked(id, response),
        }
    }

    async fn leave(&self, number: u64) {
        match self {
            // A stopped dispatcher has already forgotten all its connections.
            Self::Local(dispatcher) => _ = dispatcher.send(ToAppDispatcher::Leave(number)).await,
            Self::Remote(dispatcher) => dispatcher.leave(),
        }
    }
}
