//! `waggle admin import` and `waggle admin export`: read and write Slack export ZIP files.

use super::super::terminal::{escape, escape_lines};
use super::super::{exit, request};
use cells_data::archive;
use cells_data::archive::{AdminClient, ArchiveError, ArchiveSummary};
use cells_operator::client::OperatorClientError;
use clap::Args;
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct Import {
    /// The Slack export to import: a ZIP file, or the folder that it was unpacked to.
    file: PathBuf,
    /// Name or id of the workspace to import into.
    #[arg(long)]
    workspace: String,
    /// Report what would be imported and left out, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Also store the messages' files: from the archive if it contains them, and otherwise from their links.
    #[arg(long)]
    fetch_files: bool,
}

#[derive(Debug, Args)]
pub(super) struct Export {
    /// The ZIP file to write. An existing file is replaced.
    file: PathBuf,
    /// Workspace name or id.
    #[arg(long)]
    workspace: String,
    /// Also export private channels and direct messages.
    #[arg(long)]
    all: bool,
    /// Also export the contents of files. `import --fetch-files` stores them again.
    #[arg(long)]
    files: bool,
    /// Export only the profile, settings and messages of this user, by name or id.
    #[arg(long, conflicts_with = "all")]
    user: Option<String>,
}

impl Import {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> ExitCode {
        let operator = node.unwrap_or_else(request::default_operator);
        let desk = AdminClient { operator: &operator, workspace: &self.workspace };
        if self.fetch_files {
            return report(
                archive::import_with_files(&self.file, desk, self.dry_run, &mut print_progress),
                json,
            );
        }
        let run = if self.dry_run { archive::check_import } else { archive::import };
        report(run(&self.file, desk, &mut print_progress), json)
    }
}

impl Export {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> ExitCode {
        let operator = node.unwrap_or_else(request::default_operator);
        let desk = AdminClient { operator: &operator, workspace: &self.workspace };
        let mut options = archive::ExportOptions::default();
        (options.all, options.files, options.user) = (self.all, self.files, self.user);
        report(archive::export_with(&self.file, desk, options, &mut print_progress), json)
    }
}

fn print_progress(line: String) {
    eprintln!("{}", escape(&line));
}

fn report(result: Result<ArchiveSummary, ArchiveError>, json: bool) -> ExitCode {
    match result {
        Ok(summary) => {
            if json {
                println!("{}", escape(&summary.json().to_string()))
            } else {
                println!("{}", escape_lines(&summary.to_string()))
            }
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("waggle: {}", escape(&error.to_string()));
            match error {
                ArchiveError::Node(error) if error.is_denied() => ExitCode::from(exit::DENIED),
                ArchiveError::Node(OperatorClientError::NoNode(..)) => ExitCode::from(exit::NO_NODE),
                _ if error.is_unknown() => ExitCode::from(exit::UNKNOWN),
                _ => ExitCode::FAILURE,
            }
        }
    }
}
