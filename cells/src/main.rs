//! The `waggle` binary.

use cells::cli::Cli;
use clap::{CommandFactory, FromArgMatches};
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Scripts read the version as the second word of `--version`, so the commit follows it.
const LONG_VERSION: &str = cells_version::version_with_commit!();

fn main() -> ExitCode {
    parse_arguments().run().unwrap_or_else(|error| {
        eprintln!("waggle: {error:#}");
        ExitCode::FAILURE
    })
}

fn parse_arguments() -> Cli {
    let mut matches = Cli::command().long_version(LONG_VERSION).get_matches();
    Cli::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.format(&mut Cli::command()).exit())
}
