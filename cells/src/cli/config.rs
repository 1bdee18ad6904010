//! `waggle config`.

use super::output;
use cells_config::EXPLAINED;
use clap::Args;
use std::process::ExitCode;

/// Show the available settings.
#[derive(Debug, Args)]
pub(super) struct Config {
    /// Print every setting with its default and a description. The output is a valid configuration file.
    #[arg(long, required = true)]
    explain: bool,
}

impl Config {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        output::print(EXPLAINED.as_bytes())?;
        Ok(ExitCode::SUCCESS)
    }
}
