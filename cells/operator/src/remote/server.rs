//! Admits the connections of remote operators to a node.

use super::actor::{Admission, Attach, Operator, Supervisor};
use super::address::REQUEST_TIMEOUT_S_MAX;
use super::{Greeting, random_text, relay};
use crate::OPERATORS_MAX;
use crate::dispatcher::Dispatcher;
use actors_admin::audit::Caller;
use cells_transport::links::StreamLinks;
use cells_transport::links::operators::OperatorConnection;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use ractor::{Actor, ActorRef, ActorStatus};
use std::{io, sync::Arc, time::Duration};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::{Mutex, Semaphore};

/// A connection is closed after this time, which exceeds every deadline that a command can set.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(REQUEST_TIMEOUT_S_MAX + 10);
/// Maximum time for sending the greeting.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

struct Server {
    operator: Operator,
    permits: Arc<Semaphore>,
    /// Started by the first operator, so that other nodes do not open the library's listener.
    supervisor: Mutex<Option<ActorRef<Attach>>>,
}

/// Serves the operators that connect to the node's cluster address, until the process shuts down.
pub(crate) fn serve(host: &Host, links: &StreamLinks<TlsTransport>, dispatcher: Dispatcher) {
    let server = Arc::new(Server {
        operator: Operator::new(host.clone(), dispatcher),
        permits: Arc::new(Semaphore::new(OPERATORS_MAX)),
        supervisor: Mutex::default(),
    });
    let host = host.clone();
    links.on_operator(move |connection| {
        let server = server.clone();
        let address = connection.address;
        host.spawn("operator", async move {
            if let Err(error) = server.serve_connection(connection).await {
                tracing::debug!(%address, %error, "remote operator connection ended");
            }
        });
    });
}

impl Server {
    #[cluster::boxed]
    async fn serve_connection(&self, connection: OperatorConnection) -> io::Result<()> {
        let certificate = connection.certificate_id();
        let OperatorConnection { mut stream, address, operator } = connection;
        let Some((who, certificate)) = operator.zip(certificate) else {
            metrics::counter!("waggle_operators_denied_total").increment(1);
            tracing::warn!(%address, "rejected an operator connection: its certificate lacks the operator role");
            return self.greet(&mut stream, &Greeting::NotAnOperator).await;
        };
        let Ok(permit) = self.permits.clone().try_acquire_owned().map(Arc::new) else {
            metrics::counter!("waggle_operators_refused_total").increment(1);
            return self.greet(&mut stream, &Greeting::Busy).await;
        };
        if self.operator.revocations.is_revoked(&certificate).await == Some(true) {
            drop(permit);
            metrics::counter!("waggle_operators_denied_total").increment(1);
            tracing::warn!(%address, certificate, "rejected an operator connection: its certificate is revoked");
            return self.greet(&mut stream, &Greeting::Revoked).await;
        }

        let supervisor = self.supervisor().await?;
        let ticket = random_text()?;
        let caller = Caller { who, via: "tls", from: address.ip().to_string() };
        self.operator
            .tickets()
            .insert(ticket.clone(), Admission { caller, certificate, _permit: permit.clone() });

        let serving = Box::pin(async {
            self.greet(&mut stream, &Greeting::Ticket(ticket.clone())).await?;
            let (pipe, copying) = relay(&mut stream);
            supervisor.cast(Attach(pipe)).map_err(|_| io::ErrorKind::BrokenPipe)?;
            copying.await
        });
        let ended = self.operator.host.timeout(CONNECTION_TIMEOUT, serving).await;
        self.operator.tickets().remove(&ticket);
        ended.map_err(|_| io::ErrorKind::TimedOut)?.map(drop)
    }

    async fn greet(&self, stream: &mut (impl AsyncWrite + Unpin), greeting: &Greeting) -> io::Result<()> {
        let mut line = serde_json::to_vec(greeting)?;
        line.push(b'\n');
        let sending = async {
            stream.write_all(&line).await?;
            stream.flush().await
        };
        self.operator.host.timeout(GREETING_TIMEOUT, sending).await.map_err(|_| io::ErrorKind::TimedOut)?
    }

    /// Returns the supervisor, and starts it unless it is running.
    async fn supervisor(&self) -> io::Result<ActorRef<Attach>> {
        let mut current = self.supervisor.lock().await;
        if let Some(running) = current.as_ref().filter(|actor| actor.get_status() < ActorStatus::Stopping) {
            return Ok(running.clone());
        }
        let started = Box::pin(Actor::spawn(None, Supervisor(self.operator.clone()), ())).await;
        let (supervisor, _) = started.map_err(|error| {
            tracing::error!(%error, "cannot start the actors for remote operators");
            io::Error::other(error.to_string())
        })?;
        Ok(current.insert(supervisor).clone())
    }
}
