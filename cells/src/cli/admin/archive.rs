//! `waggle admin import` and `waggle admin export`: read and write Slack export ZIP files.

use super::super::terminal::{escape, escape_lines};
use super::super::{exit, output, request};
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
    /// The ZIP file to write, or - for standard output. An existing file is replaced.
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
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> Result<ExitCode, ExitCode> {
        output::refuse_stdin(&self.file)?;
        let operator = node.unwrap_or_else(request::default_operator);
        let desk = AdminClient { operator: &operator, workspace: &self.workspace };
        let imported = match (self.fetch_files, self.dry_run) {
            (true, dry_run) => archive::import_with_files(&self.file, desk, dry_run, &mut print_progress),
            (false, true) => archive::check_import(&self.file, desk, &mut print_progress),
            (false, false) => archive::import(&self.file, desk, &mut print_progress),
        };
        Ok(report(imported, json, false))
    }
}

impl Export {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> Result<ExitCode, ExitCode> {
        let is_stdout = output::is_stdout(&self.file)?;
        let operator = node.unwrap_or_else(request::default_operator);
        let desk = AdminClient { operator: &operator, workspace: &self.workspace };
        let mut options = archive::ExportOptions::default();
        (options.all, options.files, options.user) = (self.all, self.files, self.user);
        let exported = match is_stdout {
            true => {
                archive::export_to_stream(&mut std::io::stdout().lock(), desk, options, &mut print_progress)
            }
            false => archive::export_with(&self.file, desk, options, &mut print_progress),
        };
        Ok(report(exported, json, is_stdout))
    }
}

fn print_progress(line: String) {
    eprintln!("{}", escape(&line));
}

fn report(result: Result<ArchiveSummary, ArchiveError>, json: bool, is_on_stdout: bool) -> ExitCode {
    match result {
        Ok(summary) => {
            let text =
                if json { escape(&summary.json().to_string()) } else { escape_lines(&summary.to_string()) };
            output::print_summary(&text, is_on_stdout);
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
