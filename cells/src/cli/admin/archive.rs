//! `waggle admin import` and `waggle admin export`: read the exports of Slack and Mattermost, and write Slack's.

use super::super::terminal::{escape, escape_lines};
use super::super::{exit, output, request};
use cells_data::archive;
use cells_data::archive::{AdminClient, ArchiveError, ArchiveSummary};
use cells_operator::client::OperatorClientError;
use clap::Args;
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct Import {
    /// The export of Slack or Mattermost: a ZIP file, the folder that it was unpacked to, or Mattermost's JSONL file.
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
    /// Import only this team of a Mattermost export.
    #[arg(long, conflicts_with = "merge_teams")]
    team: Option<String>,
    /// Import all teams of a Mattermost export into the one workspace.
    #[arg(long)]
    merge_teams: bool,
    /// Merge the teams, or add one to another, although that lets people read the public channels of teams that they
    /// are not in.
    #[arg(long)]
    widen_access: bool,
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
        let options = archive::ImportOptions {
            dry_run: self.dry_run,
            files: self.fetch_files,
            team: self.team,
            merge_teams: self.merge_teams,
            widen_access: self.widen_access,
        };
        Ok(report(archive::import(&self.file, desk, options, &mut print_progress), json, false))
    }
}

impl Export {
    pub(super) fn run(self, node: Option<PathBuf>, json: bool) -> Result<ExitCode, ExitCode> {
        let is_stdout = output::is_stdout(&self.file)?;
        if self.file.is_dir() && !is_stdout {
            eprintln!(
                "waggle: {:?} is a folder; name the ZIP file to write. Nothing was exported",
                self.file
            );
            return Err(ExitCode::FAILURE);
        }
        if let Some(folder) = self.file.parent()
            && !folder.is_empty()
            && !folder.is_dir()
        {
            eprintln!("waggle: there is no folder {folder:?}. Nothing was exported");
            return Err(ExitCode::FAILURE);
        }

        let operator = node.unwrap_or_else(request::default_operator);
        let desk = AdminClient { operator: &operator, workspace: &self.workspace };
        let options = archive::ExportOptions { all: self.all, files: self.files, user: self.user };
        let exported = if is_stdout {
            archive::export_to_stream(&mut std::io::stdout().lock(), desk, options, &mut print_progress)
        } else {
            archive::export(&self.file, desk, options, &mut print_progress)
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
            output::print_summary(&text, is_on_stdout)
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
