//! The operator actor, which is a node's only remotely callable actor, and its supervisor.
//!
//! Owns: the tickets of the open connections, and the node's `NodeServer`.
//! Promises: a ticket runs at most one request, under the identity that it was issued to. A failed child is restarted.
//! May lose: a reply, if the connection ends first. The request still runs to its end and is recorded.
//! Never does: wait for a request in its message loop, or run a request without a ticket.

use super::revocation::RevocationCheck;
use super::{Pipe, node_server};
use crate::dispatcher::Dispatcher;
use crate::{LINE_BYTES_MAX, OperatorErrorKind, REPLY_BYTES_MAX, Reply, Request};
use actors_admin::audit::Caller;
use cluster::host::Host;
use parking_lot::{Mutex, MutexGuard};
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort, SupervisionEvent};
use ractor_cluster::{NodeServerMessage, RactorClusterMessage, RactorMessage};
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::OwnedSemaphorePermit;

/// The remote interface of a node.
#[derive(RactorClusterMessage)]
pub(super) enum OperatorMessage {
    /// Runs a request. The fields are the ticket, a [`Request`] as JSON, and the port for a [`Reply`] as JSON.
    #[rpc]
    Ask(String, Vec<u8>, RpcReplyPort<Vec<u8>>),
}

/// The right of one connection to run one request.
pub(super) struct Admission {
    pub(super) caller: Caller,
    pub(super) certificate: String,
    /// The connection's place in the limit. A running request keeps it after the connection has ended.
    pub(super) _permit: Arc<OwnedSemaphorePermit>,
}

/// Runs the requests of remote operators.
#[derive(Clone)]
pub(super) struct Operator {
    pub(super) host: Host,
    dispatcher: Dispatcher,
    pub(super) revocations: Arc<RevocationCheck>,
    tickets: Arc<Mutex<BTreeMap<String, Admission>>>,
}

impl Operator {
    pub(super) fn new(host: Host, dispatcher: Dispatcher) -> Self {
        let revocations = Arc::new(RevocationCheck::new(dispatcher.context().clone()));
        Self { host, dispatcher, revocations, tickets: Arc::default() }
    }

    /// Returns the unused tickets.
    pub(super) fn tickets(&self) -> MutexGuard<'_, BTreeMap<String, Admission>> {
        self.tickets.lock()
    }
}

impl Actor for Operator {
    type Msg = OperatorMessage;
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<OperatorMessage>, _: ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle(
        &self,
        _: ActorRef<OperatorMessage>,
        OperatorMessage::Ask(ticket, request, port): OperatorMessage,
        _: &mut (),
    ) -> Result<(), ActorProcessingErr> {
        let Some(admission) = self.tickets().remove(&ticket) else {
            respond(port, &Reply::refused(OperatorErrorKind::Usage, "a connection carries only one request"));
            return Ok(());
        };

        let dispatcher = self.dispatcher.clone();
        let revocations = self.revocations.clone();
        self.host.spawn("operator", async move {
            let reply = match serde_json::from_slice::<Request>(&request) {
                _ if request.len() > LINE_BYTES_MAX => {
                    let why = format!("a request must have at most {LINE_BYTES_MAX} bytes");
                    Reply::refused(OperatorErrorKind::Usage, why)
                }
                Ok(request) => match revocations.refusal(&admission.certificate, &request).await {
                    Some(refusal) => refusal,
                    None => dispatcher.dispatch(&admission.caller, &request).await,
                },
                Err(error) => Reply::refused(OperatorErrorKind::Usage, format!("invalid request: {error}")),
            };
            respond(port, &reply);
            drop(admission);
        });
        Ok(())
    }
}

fn respond(port: RpcReplyPort<Vec<u8>>, reply: &Reply) {
    let encode = |reply: &Reply| serde_json::to_vec(reply).expect("a reply has only string keys");
    let mut bytes = encode(reply);
    if bytes.len() > REPLY_BYTES_MAX {
        let why = format!("the request ran, but its response exceeds {REPLY_BYTES_MAX} bytes");
        bytes = encode(&Reply::refused(OperatorErrorKind::Unknown, why));
    }
    let _ = port.send(bytes); // the caller may have given up
}

/// Hands an admitted connection to the `NodeServer`.
#[derive(RactorMessage)]
pub(super) struct Attach(pub(super) Pipe);

/// Supervises the operator actor and the `NodeServer`.
pub(super) struct Supervisor(pub(super) Operator);

impl Supervisor {
    #[cluster::boxed]
    async fn start_operator(&self, myself: &ActorRef<Attach>) -> Result<(), ActorProcessingErr> {
        Box::pin(Actor::spawn_linked(None, self.0.clone(), (), myself.get_cell())).await?;
        Ok(())
    }

    async fn start_server(
        myself: &ActorRef<Attach>,
    ) -> Result<ActorRef<NodeServerMessage>, ActorProcessingErr> {
        Ok(Box::pin(Actor::spawn_linked(None, node_server("node")?, (), myself.get_cell())).await?.0)
    }
}

impl Actor for Supervisor {
    type Msg = Attach;
    type State = ActorRef<NodeServerMessage>;
    type Arguments = ();

    async fn pre_start(&self, myself: ActorRef<Attach>, _: ()) -> Result<Self::State, ActorProcessingErr> {
        self.start_operator(&myself).await?;
        Self::start_server(&myself).await
    }

    async fn handle(
        &self,
        _: ActorRef<Attach>,
        Attach(pipe): Attach,
        server: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        // If the server has just failed, the pipe is dropped and the command reports that it could not connect.
        let _ = server
            .cast(NodeServerMessage::ConnectionOpenedExternal { stream: Box::new(pipe), is_server: true });
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<Attach>,
        event: SupervisionEvent,
        server: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        let SupervisionEvent::ActorFailed(child, error) = event else { return Ok(()) };
        tracing::error!(%error, "an actor for remote operators failed; restarting it");
        if child.get_id() == server.get_id() {
            *server = Self::start_server(&myself).await?;
            return Ok(());
        }
        self.start_operator(&myself).await
    }
}
