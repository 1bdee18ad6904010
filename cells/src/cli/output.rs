//! Writes to a stdout whose reader may exit early, as `head` does, and reports failures.

use super::exit;
use super::terminal::escape_lines;
use anyhow::Context;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;

/// Writes the bytes to stdout. Returns `false` if the reader has closed the pipe, which is not an error.
pub(super) fn print(bytes: &[u8]) -> anyhow::Result<bool> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error).context("cannot write to stdout"),
    }
}

/// Writes a line to stdout.
pub(super) fn print_line(text: &str) -> anyhow::Result<()> {
    print(format!("{text}\n").as_bytes()).map(drop)
}

/// Returns whether an archive's name stands for stdout. Refuses a terminal, and returns the exit code.
pub(super) fn is_stdout(file: &Path) -> Result<bool, ExitCode> {
    let is_stdout = file.as_os_str() == "-";
    if is_stdout && io::stdout().is_terminal() {
        eprintln!(
            "waggle: an archive cannot be written to a terminal; name a file, or pipe it into a program"
        );
        return Err(ExitCode::from(exit::USAGE));
    }
    Ok(is_stdout)
}

/// Refuses `-` as the name of an archive to read, and returns the exit code.
pub(super) fn refuse_stdin(file: &Path) -> Result<(), ExitCode> {
    if file.as_os_str() != "-" {
        return Ok(());
    }
    eprintln!("waggle: an archive cannot be read from standard input; save it to a file, and name that");
    Err(ExitCode::from(exit::USAGE))
}

/// Prints a command's summary, and returns the exit code. It goes to stderr if stdout has an archive.
pub(super) fn print_summary(text: &str, has_archive: bool) -> ExitCode {
    if has_archive {
        eprintln!("{text}");
    } else if let Err(error) = print_line(text) {
        return fail(&error);
    }
    ExitCode::SUCCESS
}

/// Prints an error with its causes to stderr, and returns the exit code.
pub(super) fn fail(error: &anyhow::Error) -> ExitCode {
    eprintln!("waggle: {}", escape_lines(&format!("{error:#}")));
    ExitCode::FAILURE
}
