//! The command line. Each command has its own file and exit codes.

mod admin;
mod announce;
mod cluster;
mod completions;
mod config;
mod doctor;
mod output;
mod remote;
mod request;
mod serve;
mod settings;
mod stop;
mod table;
mod terminal;
mod up;

use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// A Slack-compatible messaging cluster.
#[derive(Debug, Parser)]
#[command(name = "waggle", version, arg_required_else_help = true)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run one node. It needs no external services.
    Serve(serve::Serve),
    /// Run a local cluster: several nodes and a store as separate processes, behind one address.
    Up(up::Up),
    /// Create workspaces, users, tokens and channels on a running node.
    Admin(admin::Admin),
    /// Inspect cluster membership, slot ownership and health, and drain cells or nodes.
    Cluster(cluster::Cluster),
    /// Check the proxy, the machine, the mail server, the store and the backups of a running node. Exit with code 1 if
    /// there is a problem.
    Doctor(doctor::Doctor),
    /// Show the available settings.
    Config(config::Config),
    /// Print a shell completion script.
    Completions(completions::Completions),
    /// Print the text of the document on standard input. A node runs this as a child process.
    #[command(hide = true)]
    ExtractText(cells_files::pipeline::text::ExtractText),
    /// Run an image converter within limits. A node runs this as a child process.
    #[command(hide = true)]
    ConvertImage(cells_files::pipeline::images::ConvertImage),
    /// Write or read the archive of an export or import. A node runs this as a child process.
    #[command(hide = true)]
    ArchiveWorker,
}

impl Cli {
    /// Runs the command. The caller prints an error to stderr and exits with code 1.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            Command::Serve(serve) => serve.run(),
            Command::Up(up) => up.run(),
            Command::Admin(admin) => Ok(admin.run().unwrap_or_else(|code| code)),
            Command::Cluster(cluster) => cluster.run(),
            Command::Doctor(doctor) => doctor.run(),
            Command::Config(config) => config.run(),
            Command::Completions(completions) => completions.run(),
            Command::ExtractText(extract) => extract.run(),
            Command::ConvertImage(convert) => convert.run(),
            Command::ArchiveWorker => cells_data::archive::worker::run(),
        }
    }
}

/// Exit codes other than 0 (success) and 1 (refused, with the reason on stderr).
mod exit {
    /// The command line is invalid.
    pub(super) const USAGE: u8 = 2;
    /// The outcome of the request is unknown.
    pub(super) const UNKNOWN: u8 = 3;
    /// No node is listening on the operator socket.
    pub(super) const NO_NODE: u8 = 4;
    /// The node stopped before it finished draining.
    pub(super) const NOT_DRAINED: u8 = 5;
    /// An order is stored, but the work had not moved when the command stopped waiting.
    pub(super) const NOT_MOVED: u8 = 6;
    /// A certificate prevented the connection to a remote node.
    pub(super) const DENIED: u8 = 7;
}
