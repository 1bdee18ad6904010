//! `waggle admin backup` and `waggle admin restore`.

use super::super::terminal::escape_lines;
use super::super::{exit, output, request};
use super::backup_rotation;
use actors::node::rollback::describe_lost_period;
use anyhow::{Context, Result, anyhow, ensure};
use cells_config::Sources;
use cells_data::backup;
use cells_data::backup::last::Archive;
use cells_data::backup::{Destination, SOCKET_FILE, SparingFile, Summary, up_store_folder};
use cells_data::store_copy::Location;
use cells_machine::{Machine, Threads};
use cells_operator::socket_path;
use clap::Args;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(super) struct Backup {
    /// The ZIP file to write, which must not exist, or - for standard output. With --keep, a folder.
    file: PathBuf,
    /// Write a file named by its time into the folder, verify it, and then remove all but the N newest backups of this
    /// store. The newest complete one always stays.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
}

#[derive(Debug, Args)]
pub(super) struct Restore {
    /// The file that `waggle admin backup` wrote.
    file: PathBuf,
    /// The data directory to restore into [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// Restore into the database with this URL [default: the configured database, unless --data or --rehearsal is
    /// given].
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    /// The node's configuration file, for its data directory, database and file storage.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override any setting, such as files.store. May be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE")]
    set: Vec<String>,
    /// Prepare the directory for `waggle up` instead of `waggle serve`.
    #[arg(long)]
    up: bool,
    /// Make a copy for a drill, in an empty data directory. It contacts no mail server, app, directory or other region,
    /// and keeps its files and search index in that directory, whatever its settings say.
    #[arg(long)]
    rehearsal: bool,
    /// Only verify the backup, and write nothing.
    #[arg(long)]
    dry_run: bool,
}

impl Backup {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> Result<ExitCode, ExitCode> {
        let is_stdout = output::is_stdout(&self.file)?;
        if self.keep.is_some() && (is_stdout || !self.file.is_dir()) {
            eprintln!(
                "waggle: --keep needs an existing folder, but {:?} is none; no backup was saved",
                self.file
            );
            return Err(ExitCode::from(exit::USAGE));
        }
        let operator = node.unwrap_or_else(request::default_operator);
        if cells_operator::address::is_remote(&operator) {
            eprintln!("waggle: a backup cannot be taken remotely; run it on the machine that has the store");
            return Err(ExitCode::from(exit::USAGE));
        }

        let data = if operator.is_dir() { operator } else { operator.with_file_name("") };
        let mut is_absent = false;
        let connect = || {
            let socket = data.join(SOCKET_FILE);
            let of_up = |error| connect_within_up(&data).ok_or(error);
            socket_path::connect(&socket).or_else(of_up).map_err(|error| {
                is_absent = true;
                anyhow!(
                    "cannot connect to a node that serves backups at {}: {error}. Start the node, or pass the \
                     data directory of the node that has the store as --node. With a database, that is any gateway",
                    socket.display()
                )
            })
        };

        let saved = if is_stdout { stream(connect, &data) } else { self.save(connect, &data) };
        let code = report(saved, "saved", json, is_stdout);
        Ok(if is_absent { ExitCode::from(exit::NO_NODE) } else { code })
    }

    fn save(&self, connect: impl FnOnce() -> Result<UnixStream>, data: &Path) -> Result<Summary> {
        let _lock = self.keep.and_then(|_| backup_rotation::lock(&self.file));
        let file =
            if self.keep.is_some() { backup_rotation::new_path(&self.file)? } else { self.file.clone() };
        let mut summary = backup::save(connect, &file, &progress("saving")).context("no backup was saved")?;
        let Some(keep) = self.keep else {
            record(data, &mut summary, Archive::at(&file, false).ok());
            return Ok(summary);
        };

        // An older backup is removed only when the new one is known to be usable.
        backup::verify(&file, &progress("verifying"))
            .context("the new backup is unusable; no other was removed")?;
        record(data, &mut summary, Archive::at(&file, true).ok());
        let notes = backup_rotation::remove_surplus(&file, keep.into());
        summary.warnings.extend(notes.context("the backup was saved, but older ones remain")?);
        Ok(summary)
    }
}

/// Writes a backup to standard output.
fn stream(connect: impl FnOnce() -> Result<UnixStream>, data: &Path) -> Result<Summary> {
    let output = SparingFile::new(std::io::stdout().as_fd().try_clone_to_owned()?.into());
    let streamed = connect().and_then(|node| backup::stream(node, output, &progress("saving")));
    let mut summary = streamed.context("no complete backup was written")?;

    if is_discarded() {
        summary.warnings.push("standard output is closed or /dev/null, so no backup was kept".to_owned());
    } else {
        record(data, &mut summary, None);
    }
    Ok(summary)
}

/// Tells `waggle doctor` of a backup.
fn record(data: &Path, summary: &mut Summary, archive: Option<Archive>) {
    if let Err(error) = backup::last::record(data, summary, archive) {
        summary
            .warnings
            .push(format!("the backup is complete, but `waggle doctor` will not know of it: {error}"));
    }
}

impl Restore {
    pub(super) fn run(self, node: Option<&Path>, json: bool) -> Result<ExitCode, ExitCode> {
        output::refuse_stdin(&self.file)?;
        if node.is_some() && self.data.is_none() && self.store.is_none() && !self.dry_run {
            eprintln!(
                "waggle: warning: a restore ignores --node, and writes to the configured data directory or database. \
                 Name another directory with --data"
            );
        }
        Ok(if self.dry_run {
            report(self.verify(), "verified", json, false)
        } else {
            report(self.restore().context("the backup was not restored"), "restored", json, false)
        })
    }

    fn verify(&self) -> Result<Summary> {
        Ok(backup::verify(&self.file, &progress("verifying"))?.summary().clone())
    }

    fn restore(self) -> Result<Summary> {
        let uses_configured_database = self.data.is_none() && !self.rehearsal;
        let flags = self.data.map(|data| ("--data", "node", "data", data)).into_iter().collect();
        let environment = cells_config::environment()?;
        let config =
            cells_config::Config::load(Sources { file: self.config, environment, flags, sets: self.set })?;
        let configured = if uses_configured_database { config.database() } else { None };
        let configured = configured.map(|database| database.url().to_owned());
        let database = self.store.or(configured).as_deref().map(parse_database).transpose()?;

        let mut verified = backup::verify(&self.file, &progress("verifying"))?;
        if self.rehearsal {
            verified = verified.for_rehearsal();
        }

        let machine = Machine::start(Threads { shards: 1, ..Threads::default() })?;
        let host = machine.host();
        let progress = progress("restoring");
        if let Some(to) = database {
            machine.block_on(Box::pin(backup::restore_to_database(
                &host,
                &mut verified,
                (to, &config),
                &progress,
            )))?;
        } else {
            let destination = Destination::lock(&config.node.data, self.up)?;
            machine.block_on(backup::restore(&host, &mut verified, (&destination, &config), &progress))?;
        }

        drop(progress);
        let summary = verified.summary().clone();
        if !self.rehearsal {
            eprintln!("waggle: {}", describe_lost_period(Some(summary.lost_period_start())));
        }
        Ok(summary)
    }
}

/// Returns whether standard output keeps nothing.
fn is_discarded() -> bool {
    std::fs::read_link("/proc/self/fd/1").is_ok_and(|target| target == Path::new("/dev/null"))
}

/// Connects to the store node of `waggle up`, or to any of its gateways if it runs on a database.
fn connect_within_up(data: &Path) -> Option<UnixStream> {
    let connect = |folder: PathBuf| socket_path::connect(&folder.join(SOCKET_FILE)).ok();
    connect(up_store_folder(data)).or_else(|| {
        // The folders of any other directory may belong to different installations.
        data.join(cells_operator::SOCKET_FILE).symlink_metadata().ok()?;
        data.read_dir().ok()?.flatten().find_map(|entry| connect(entry.path()))
    })
}

fn parse_database(url: &str) -> Result<Location> {
    let location = url.parse().map_err(anyhow::Error::msg::<String>).context("--store")?;
    ensure!(
        !matches!(location, Location::Directory(_)),
        "--store takes a database's URL; name a directory with --data"
    );
    Ok(location)
}

/// Returns a byte counter that is shown on a terminal until it is dropped.
fn progress(activity: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg}: {bytes} ({bytes_per_sec})").expect("a valid template");
    ProgressBar::no_length().with_style(style).with_message(activity).with_finish(ProgressFinish::AndClear)
}

fn report(result: Result<Summary>, done: &str, json: bool, is_on_stdout: bool) -> ExitCode {
    let summary = match result {
        Ok(summary) => summary,
        Err(error) => return output::fail(&error),
    };
    summary.warnings.iter().for_each(|warning| eprintln!("waggle: warning: {}", escape_lines(warning)));
    let text = if json {
        serde_json::json!(summary).to_string()
    } else {
        format!("{done} {} rows and {} stored files", summary.rows, summary.files)
    };
    output::print_summary(&text, is_on_stdout)
}
