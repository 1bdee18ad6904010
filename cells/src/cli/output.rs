//! Writes to a stdout whose reader may exit early, as `head` does, and reports failures.

use super::terminal::escape_lines;
use anyhow::Context;
use std::io::{self, ErrorKind, Write};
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

/// Prints an error with its causes to stderr, and returns the exit code.
pub(super) fn fail(error: &anyhow::Error) -> ExitCode {
    eprintln!("waggle: {}", escape_lines(&format!("{error:#}")));
    ExitCode::FAILURE
}
