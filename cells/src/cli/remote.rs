//! The options with which `waggle admin` and `waggle cluster` reach a node on another machine.

use super::exit;
use super::terminal::escape_lines;
use cells_config::spelling::{expand_home, with_lower_case_scheme};
use cells_operator::SOCKET_FILE;
use cells_operator::address::{RemoteAddress, is_remote};
use clap::Args;
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct RemoteOptions {
    /// The operator certificate for `--node tls://HOST:PORT`. Its key and the CA certificate, authority.pem, must be in
    /// the same folder.
    #[arg(long, value_name = "FILE", env = "WAGGLE_CERTIFICATE", global = true)]
    certificate: Option<PathBuf>,
    /// The deadline of each request to a remote node [default: 60].
    #[arg(long, value_name = "SECONDS", global = true)]
    request_timeout: Option<u64>,
}

impl RemoteOptions {
    /// Turns `--node` into a socket's path, or a remote address with its options. On failure, prints the reason and
    /// returns the exit code.
    pub(super) fn apply(&self, node: &mut Option<PathBuf>) -> Result<(), ExitCode> {
        *node = node.take().map(canonical);
        let completed = match node {
            Some(node) if is_remote(node) => {
                RemoteAddress::parse(node, self.certificate.as_deref().map(expand_home), self.request_timeout)
                    .map(|address| *node = address.to_path())
            }
            _ if self.request_timeout.is_some() => {
                Err("--request-timeout requires --node tls://HOST:PORT".into())
            }
            _ => Ok(()),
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
