//! The child process that writes or reads the archive of a job. It has a limit on its memory, so a hostile archive can
//! harm only that process. It sends its requests as lines on standard output, and reads the responses from standard
//! input, so it ends with its node.

use super::export::{self, ExportOptions};
use super::{ArchiveError, ArchiveSummary, ImportOptions, Node, import};
use actors_model::archive::reason;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

/// The child's limit on memory, in bytes, is what the node has free between these.
pub(super) const MEMORY_BYTES_MIN: u64 = 64 << 20;
pub(super) const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// Its limit on CPU time, in seconds.
const CPU_SECONDS_MAX: u64 = 3600;
/// Maximum size of a line for people, and maximum number of reasons in a summary. A job's row must fit in an item.
const TEXT_BYTES_MAX: usize = 300;
const REASONS_MAX: usize = 30;
/// Maximum number of teams that a job offers, and Mattermost's limit on the size of their names.
const TEAMS_MAX: usize = 200;
const TEAM_BYTES_MAX: usize = 64;

/// The first line that the child reads.
#[derive(Serialize, Deserialize)]
pub(super) enum Task {
    Export { file: PathBuf, options: ExportOptions },
    Import { file: PathBuf, options: ImportOptions },
}

/// A line from the child.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// A verb, whose arguments are the next line. The node responds with a `Result<Value, String>`.
    Request(String),
    Line(String),
    Percent(u64),
    Teams(Vec<String>),
    Finished(Result<Value, String>),
}

struct Parent;

fn send(line: &impl Serialize) -> io::Result<()> {
    writeln!(io::stdout(), "{}", serde_json::to_string(line)?)
}

fn receive<T: serde::de::DeserializeOwned>() -> io::Result<T> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}

impl Node for Parent {
    fn request(&self, verb: &str, args: Value) -> Result<Value, ArchiveError> {
        send(&Report::Request(verb.to_owned()))?;
        send(&args)?;
        receive::<Result<Value, String>>()?.map_err(ArchiveError::Refused)
    }

    fn advance(&self, done: u64, total: u64) {
        let _ = send(&Report::Percent(100 * done / total.max(done + 1))); // the next request reports a closed pipe
    }

    fn offer_teams(&self, teams: &[&str]) {
        let offered = teams.iter().filter(|team| team.len() <= TEAM_BYTES_MAX).take(TEAMS_MAX);
        let _ = send(&Report::Teams(offered.map(|team| (*team).to_owned()).collect()));
    }
}

/// Runs the task on standard input.
pub fn run() -> anyhow::Result<ExitCode> {
    cells_machine::child::limit_self(MEMORY_BYTES_MAX, CPU_SECONDS_MAX)?;

    let progress = &mut |line: String| _ = send(&Report::Line(short(&line)));
    let result = match receive()? {
        Task::Export { file, options } => export::run(&file, &Parent, options, progress),
        Task::Import { file, options } => import::run(&file, &Parent, import::Caller::Job, options, progress),
    };
    send(&Report::Finished(result.map(|summary| describe(&summary)).map_err(|error| explain(&error))))?;
    Ok(ExitCode::SUCCESS)
}

fn explain(error: &ArchiveError) -> String {
    match error {
        ArchiveError::Zip(zip::result::ZipError::InvalidArchive(_)) => {
            "the file is not a ZIP archive, or it is incomplete; download the export again".to_owned()
        }
        error => short(&error.to_string()),
    }
}

fn short(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].replace(char::is_control, " ")
}

/// Returns the counts, and the most frequent reasons for leaving something out.
fn describe(summary: &ArchiveSummary) -> Value {
    // The page lists the counts as what was added. The job's notes have the number of lines.
    let counts = summary.counts.iter().filter(|(what, _)| **what != import::LINES_READ);
    let counts = counts.map(|(what, (new, known))| json!({ "what": what, "new": new, "known": known }));
    let mut all: Vec<(&str, u64)> =
        summary.skipped.iter().map(|(why, count)| (why.as_str(), *count)).collect();
    all.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    if all.len() > REASONS_MAX {
        let rest = all.drain(REASONS_MAX..).map(|(_, count)| count).sum();
        all.push(("entries: other reasons", rest));
    }
    let skipped = all.into_iter().map(|(text, count)| {
        let (what, why) = text.split_once(": ").unwrap_or((text, ""));
        json!({ "what": what, "why": short(reason(why)), "count": count })
    });
    json!({ "counts": counts.collect::<Value>(), "skipped": skipped.collect::<Value>() })
}
