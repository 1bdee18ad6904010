//! Sends operator requests for commands that print the node's response.

use super::exit;
use super::terminal::escape_lines;
use cells_config::{DATA_VARIABLE, spelling};
use cells_operator::client::{OperatorClientError, send_request};
use cells_operator::{OperatorErrorKind, Request};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{path::PathBuf, process::ExitCode};

/// Sends a request and returns its result. On failure, prints the reason to stderr and returns the exit code.
///
/// `node` defaults to the operator socket in the data directory.
pub(super) fn request_or_exit_code(node: Option<PathBuf>, request: &Request) -> Result<Value, ExitCode> {
    let reply = match send_request(&node.unwrap_or_else(default_operator), request) {
        Ok(reply) => reply,
        Err(error) => {
            eprintln!("waggle: {error}");
            return Err(ExitCode::from(match error {
                _ if error.is_denied() => exit::DENIED,
                OperatorClientError::NoNode(..) => exit::NO_NODE,
                OperatorClientError::NoAnswer(..) => exit::UNKNOWN,
            }));
        }
    };
    if reply.ok {
        return Ok(reply.result.unwrap_or_default());
    }
    eprintln!("waggle: {}", escape_lines(&reply.error.unwrap_or_default()));
    Err(match reply.kind {
        Some(OperatorErrorKind::Usage) => ExitCode::from(exit::USAGE),
        Some(OperatorErrorKind::Unknown) => ExitCode::from(exit::UNKNOWN),
        _ => ExitCode::FAILURE,
    })
}

/// Reads a node's result as a type.
pub(super) fn parse<T: DeserializeOwned>(result: &Value) -> anyhow::Result<T> {
    T::deserialize(result).map_err(|error| {
        let why = escape_lines(&error.to_string());
        anyhow::anyhow!("the node has run the request, but its result cannot be read: {why}")
    })
}

pub(super) fn default_operator() -> PathBuf {
    let data = std::env::var_os(DATA_VARIABLE).and_then(|value| match value.into_string() {
        Ok(text) => spelling::data_directory(&text),
        Err(path) => Some(path.into()),
    });
    data.unwrap_or_else(|| "waggle-data".into()).join(cells_operator::SOCKET_FILE)
}
