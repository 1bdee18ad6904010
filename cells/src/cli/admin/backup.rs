//! `waggle admin backup` and `waggle admin restore`.

use super::super::terminal::escape_lines;
use super::super::{exit, output, request};
use anyhow::{Context, Result, anyhow};
use cells_config::Sources;
use cells_data::backup;
use cells_data::backup::{Destination, SOCKET_FILE, Summary, up_store_folder};
use cells_machine::{Machine, Threads};
use clap::Args;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::os::unix::net::UnixStream;
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct Backup {
    /// The ZIP file to write. It must not exist.
    file: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct Restore {
    /// The file that `waggle admin backup` wrote.
    file: PathBuf,
    /// The data directory to restore into [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// The node's configuration file, for its data directory and file storage.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override any setting, such as files.store. May be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE")]
    set: Vec<String>,
    /// Prepare the directory for `waggle up` instead of `waggle serve`.
    #[arg(long)]
    up: bool,
    /// Only verify the backup, and write nothing.
    #[arg(long)]
    dry_run: bool,
}

impl Backup {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> ExitCode {
        let operator = node.unwrap_or_else(request::default_operator);
        if cells_operator::address::is_remote(&operator) {
            eprintln!("waggle: a backup cannot be taken remotely; run it on the machine that has the store");
            return ExitCode::from(exit::USAGE);
        }
        let data = if operator.is_dir() { operator } else { operator.with_file_name("") };
        let mut is_absent = false;
        let connect = || {
            let socket = data.join(SOCKET_FILE);
            let of_up =
                |error| UnixStream::connect(up_store_folder(&data).join(SOCKET_FILE)).map_err(|_| error);
            UnixStream::connect(&socket).or_else(of_up).map_err(|error| {
                is_absent = true;
                anyhow!(
                    "cannot connect to a node with the embedded store at {}: {error}. Start the node, or pass the \
                     data directory of the node that has the store as --node. Back up Cassandra with its own tools",
                    socket.display()
                )
            })
        };
        let saved = backup::save(connect, &self.file, &progress("saving"));
        let code = report(saved.context("no backup was saved"), "saved", json);
        if is_absent { ExitCode::from(exit::NO_NODE) } else { code }
    }
}

impl Restore {
    pub(super) fn run(self, json: bool) -> ExitCode {
        match self.dry_run {
            true => report(self.verify(), "verified", json),
            false => report(self.restore().context("the backup was not restored"), "restored", json),
        }
    }

    fn verify(&self) -> Result<Summary> {
        Ok(backup::verify(&self.file, &progress("verifying"))?.summary().clone())
    }

    fn restore(self) -> Result<Summary> {
        let flags = self.data.map(|data| ("--data", "node", "data", data)).into_iter().collect();
        let environment = std::env::vars().collect();
        let config =
            cells_config::Settings::load(Sources { file: self.config, environment, flags, sets: self.set })?;
        let mut verified = backup::verify(&self.file, &progress("verifying"))?;
        let destination = Destination::lock(&config.node.data, self.up)?;
        let machine = Machine::start(Threads { shards: 1, ..Threads::default() })?;
        let (host, progress) = (machine.host(), progress("restoring"));
        machine.block_on(backup::restore(&host, &mut verified, (&destination, &config.base), &progress))?;
        Ok(verified.summary().clone())
    }
}

/// Returns a byte counter that is shown on a terminal until it is dropped.
fn progress(activity: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg}: {bytes} ({bytes_per_sec})").expect("a valid template");
    ProgressBar::no_length().with_style(style).with_message(activity).with_finish(ProgressFinish::AndClear)
}

fn report(result: Result<Summary>, done: &str, json: bool) -> ExitCode {
    let summary = match result {
        Ok(summary) => summary,
        Err(error) => return output::fail(&error),
    };
    summary.warnings.iter().for_each(|warning| eprintln!("waggle: warning: {}", escape_lines(warning)));
    match json {
        true => println!("{}", serde_json::json!(summary)),
        false => println!("{done} {} rows and {} stored files", summary.rows, summary.files),
    }
    ExitCode::SUCCESS
}
