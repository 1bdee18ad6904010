//! The options with which `waggle admin` and `waggle cluster` reach a node, and choose their output.

use super::exit;
use super::terminal::escape_lines;
use cells_config::spelling::{expand_home, with_lower_case_scheme};
use cells_operator::SOCKET_FILE;
use cells_operator::address::{RemoteAddress, is_remote};
use clap::Args;
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct NodeOptions {
    /// The node's data directory or operator socket, or tls://HOST:PORT [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "OPERATOR", global = true)]
    node: Option<PathBuf>,
    /// The operator certificate for `--node tls://HOST:PORT`. Its key and the CA certificate, authority.pem, must be in
    /// the same folder.
    #[arg(long, value_name = "FILE", env = "WAGGLE_CERTIFICATE", global = true)]
    certificate: Option<PathBuf>,
    /// The deadline of each request to a remote node [default: 60].
    #[arg(long, value_name = "SECONDS", global = true)]
    request_timeout: Option<u64>,
    /// Print the full response as one line of JSON.
    #[arg(long, global = true)]
    pub(super) json: bool,
}

impl NodeOptions {
    /// Turns `--node` into a socket's path, or a remote address with its options. On failure, prints the reason and
    /// returns the exit code.
    pub(super) fn node(&self) -> Result<Option<PathBuf>, ExitCode> {
        let completed = match self.node.clone().map(canonical) {
            Some(node) if is_remote(&node) => RemoteAddress::parse(
                &node,
                self.certificate.as_deref().map(expand_home),
                self.request_timeout,
            )
            .map(|address| Some(address.to_path())),
            _ if self.request_timeout.is_some() => {
                Err("--request-timeout requires --node tls://HOST:PORT".into())
            }
            node => Ok(node),
        };
        completed.map_err(|why| {
            eprintln!("waggle: {}", escape_lines(&why));
            ExitCode::from(exit::USAGE)
        })
    }
}

fn canonical(node: PathBuf) -> PathBuf {
    let node = node.to_str().map(|text| with_lower_case_scheme(text.trim()).into()).unwrap_or(node);
    let node = expand_home(&node);
    if node.is_dir() { node.join(SOCKET_FILE) } else { node }
}
