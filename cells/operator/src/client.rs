//! A blocking client for the operator socket, used by CLI commands.

use super::{REPLY_BYTES_MAX, Reply, Request, address, remote, socket_path};
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

/// Maximum time to wait for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// The reason a request got no response.
#[derive(Debug, thiserror::Error)]
pub enum OperatorClientError {
    /// No node is listening on the socket. The request was not sent.
    #[error("cannot connect to a node at {0}: {1}")]
    NoNode(String, io::Error),
    /// The connection failed before the response arrived. The request's outcome is unknown.
    #[error("the node at {0} did not respond: {1}; the request may or may not have taken effect")]
    NoAnswer(String, io::Error),
}

impl OperatorClientError {
    /// Returns whether the request was not sent because of a certificate.
    pub fn is_denied(&self) -> bool {
        let Self::NoNode(_, error) = self else { return false };
        error.get_ref().is_some_and(|inner| inner.is::<remote::client::Denied>())
    }
}

/// Sends one request and waits for its response. `operator` is the path of a socket, or a remote [`address`].
pub fn send_request(operator: &Path, request: &Request) -> Result<Reply, OperatorClientError> {
    if address::is_remote(operator) {
        return remote::client::send_request(operator, request);
    }
    let shown = operator.display().to_string();
    let mut stream =
        socket_path::connect(operator).map_err(|e| OperatorClientError::NoNode(shown.clone(), e))?;
    exchange(&mut stream, request).map_err(|e| OperatorClientError::NoAnswer(shown, e))
}

fn exchange(stream: &mut UnixStream, request: &Request) -> io::Result<Reply> {
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.set_write_timeout(Some(RESPONSE_TIMEOUT))?;
    let mut line = serde_json::to_vec(request)?;
    line.push(b'\n');
    match stream.write_all(&line) {
        // A busy node responds without reading the request, and may already have closed the connection.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
        sent => sent?,
    }
    let mut answer = Vec::new();
    BufReader::new(stream).take(REPLY_BYTES_MAX as u64).read_until(b'\n', &mut answer)?;
    if answer.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(serde_json::from_slice(&answer)?)
}
