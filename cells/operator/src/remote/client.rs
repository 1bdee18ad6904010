//! Sends one operator request to a remote node.

use super::actor::OperatorMessage;
use super::address::RemoteAddress;
use super::{Greeting, Pipe, node_server, random_text, relay};
use crate::client::OperatorClientError;
use crate::{LINE_BYTES_MAX, OperatorErrorKind, Reply, Request};
use cells_transport::credentials::folder::operator::read_identity;
use cells_transport::links::operators;
use ractor::{Actor, ActorCell, ActorRef, rpc::CallResult};
use ractor_cluster::node::NodeServerSessionInformation as Session;
use ractor_cluster::{NodeEventSubscription, NodeServerMessage};
use rustls::{AlertDescription, CertificateError};
use std::{io, path::Path, pin::pin, time::Duration};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, BufReader};
use tokio::sync::mpsc;

/// Maximum time until the node has accepted the connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a greeting.
const GREETING_BYTES_MAX: u64 = 1024;
const ISSUE_HINT: &str = "issue one with: waggle admin cluster cert NAME --role operator";

/// The reason why a certificate cannot be used with a node.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Denied(String);

fn denied(reason: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, Denied(reason.to_string()))
}

/// A failed request, by whether it can have reached the node.
enum Failure {
    NotSent(io::Error),
    Sent(io::Error),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::NotSent(error)
    }
}

/// Sends a request and waits for its response, at most until the address's deadline.
pub(crate) fn send_request(node: &Path, request: &Request) -> Result<Reply, OperatorClientError> {
    let address = match RemoteAddress::parse(node, None, None) {
        Ok(address) => address,
        Err(why) => return Ok(Reply::refused(OperatorErrorKind::Usage, why)),
    };
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let reply = runtime.block_on(exchange(&address, request));
        // Do not wait for a name lookup that has outlasted the deadline.
        runtime.shutdown_background();
        reply
    };
    // The caller's thread may already be inside a runtime.
    let reply = std::thread::scope(|scope| scope.spawn(run).join());
    reply.unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map_err(|failure| match failure {
        Failure::NotSent(error) => OperatorClientError::NoNode(address.label(), error),
        Failure::Sent(error) => OperatorClientError::NoAnswer(address.label(), error),
    })
}

#[allow(clippy::disallowed_methods)] // a CLI process has no `Host` to provide a clock
#[cluster::boxed]
async fn exchange(address: &RemoteAddress, request: &Request) -> Result<Reply, Failure> {
    let request = serde_json::to_vec(request).map_err(io::Error::from)?;
    if request.len() > LINE_BYTES_MAX {
        let why = format!("a request must have at most {LINE_BYTES_MAX} bytes");
        return Ok(Reply::refused(OperatorErrorKind::Usage, why));
    }

    let connect_timeout = CONNECT_TIMEOUT.min(address.timeout);
    let mut connect_deadline = pin!(tokio::time::sleep(connect_timeout));
    let deadline = tokio::time::sleep(address.timeout);
    let (greeting, stream) = tokio::select! {
        greeted = Box::pin(connect(address)) => greeted.map_err(explain)?,
        () = &mut connect_deadline => return Err(timed_out(connect_timeout).into()),
    };

    let ticket = match greeting {
        Greeting::Ticket(ticket) => ticket,
        Greeting::Busy => return Ok(Reply::busy()),
        Greeting::Revoked => {
            let file = address.certificate.display();
            return Err(denied(format!("the certificate {file} has been revoked; {ISSUE_HINT}")).into());
        }
        Greeting::NotAnOperator => {
            let file = address.certificate.display();
            return Err(
                denied(format!("the certificate {file} lacks the operator role; {ISSUE_HINT}")).into()
            );
        }
    };

    let (pipe, copying) = relay(stream);
    let mut copying = Box::pin(copying);
    let (server, _) = Box::pin(Actor::spawn(None, node_server(&random_text()?).map_err(other)?, ()))
        .await
        .map_err(other)?;

    let calling = async {
        let operator = tokio::select! {
            operator = find_operator(&server, pipe) => operator?,
            _ = &mut copying => return Err(closed().into()),
            () = connect_deadline => return Err(timed_out(connect_timeout).into()),
        };
        let call = operator.call(|port| OperatorMessage::Ask(ticket, request, port), None);
        let reply = tokio::select! {
            reply = call => match reply {
                Ok(CallResult::Success(reply)) => serde_json::from_slice(&reply).map_err(io::Error::from),
                _ => Err(closed()),
            },
            _ = &mut copying => Err(closed()),
            () = deadline => Err(timed_out(address.timeout)),
        };
        reply.map_err(Failure::Sent)
    };
    let reply = calling.await;

    // This removes the actors from the library's registry. It fails only if they have already stopped.
    let _ = server.kill_and_wait(Some(CONNECT_TIMEOUT)).await;
    reply
}

/// Connects to the node and reads its greeting.
async fn connect(address: &RemoteAddress) -> io::Result<(Greeting, impl AsyncRead + AsyncWrite + use<>)> {
    let credentials = read_identity(&address.certificate).map_err(denied)?;
    let connector = operators::connector(&credentials).map_err(|error| {
        denied(format!("cannot use the certificate {} with its key: {error}", address.certificate.display()))
    })?;
    let mut stream = BufReader::new(operators::connect(&connector, &address.endpoint).await?);
    let mut line = Vec::new();
    (&mut stream).take(GREETING_BYTES_MAX).read_until(b'\n', &mut line).await?;
    if line.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok((serde_json::from_slice(&line)?, stream))
}

/// Adds the cause and the remedy to an error from before the greeting.
fn explain(error: io::Error) -> io::Error {
    use rustls::Error::{AlertReceived, InvalidCertificate};
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(AlertReceived(AlertDescription::CertificateExpired)) => denied(format!(
            "the certificate has expired or is not valid yet, by the node's clock; {ISSUE_HINT}"
        )),
        // All authorities have the same name, so a foreign one shows up as a bad signature.
        Some(AlertReceived(AlertDescription::UnknownCA | AlertDescription::DecryptError)) => denied(format!(
            "the certificate is from another certificate authority than the cluster's; {ISSUE_HINT}"
        )),
        Some(InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => denied(
            "the node's certificate is from another certificate authority than authority.pem; check the address, \
             and use that cluster's credentials",
        ),
        Some(InvalidCertificate(why)) => denied(format!("the node's own certificate is invalid: {why}")),
        Some(why) => {
            other(format!("TLS failed ({why}); use the node's ADDRESS from `waggle cluster status`"))
        }
        None if error.kind() == io::ErrorKind::UnexpectedEof => other(
            "the connection was closed. The node is starting or has only the store role, or this is not its \
             ADDRESS from `waggle cluster status`",
        ),
        None => error,
    }
}

/// Reports a session once the peer has announced its actors.
struct OnReady(mpsc::Sender<ActorCell>);

impl NodeEventSubscription for OnReady {
    fn node_session_opened(&self, _: Session) {}
    fn node_session_disconnected(&self, _: Session) {}
    fn node_session_authenticated(&self, _: Session) {}
    fn node_session_ready(&self, session: Session) {
        let _ = self.0.try_send(session.actor.get_cell()); // the request may have timed out
    }
}

/// Attaches the connection and returns the node's operator actor, which is the session's only remote child.
async fn find_operator(
    server: &ActorRef<NodeServerMessage>,
    pipe: Pipe,
) -> io::Result<ActorRef<OperatorMessage>> {
    let (sender, mut ready) = mpsc::channel(1);
    let subscription = Box::new(OnReady(sender));
    server
        .cast(NodeServerMessage::SubscribeToEvents { id: "request".to_owned(), subscription })
        .map_err(other)?;
    ractor_cluster::client_connect_external(server, Box::new(pipe)).await.map_err(other)?;
    let session = ready.recv().await.ok_or_else(closed)?;
    let operator = session.get_children().into_iter().find(|child| !child.get_id().is_local());
    Ok(operator.ok_or_else(|| other("the node's operator actor is restarting; try again"))?.into())
}

fn other(error: impl ToString) -> io::Error {
    io::Error::other(error.to_string())
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the connection was closed")
}

fn timed_out(limit: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", limit.as_secs()))
}
