//! `waggle admin store copy` and `waggle admin store mark-restored`, which work on a store that no node uses.

use super::super::output;
use anyhow::{Context, Result};
use cells_config::{Config, Sources};
use cells_data::store_copy;
use cells_data::store_copy::{Copied, CopyRequest};
use cells_machine::{Machine, Threads};
use clap::Args;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct StoreCopy {
    /// The source: a data directory, or a database's URL as for `waggle serve --store`. No node may be using it.
    #[arg(long, value_name = "STORE")]
    from: String,
    /// The target, in the same form. It must be empty, or hold an interrupted copy of the same source.
    #[arg(long, value_name = "STORE")]
    to: String,
    /// A configuration file with the other settings of the sections `postgres`, `mysql` and `cassandra`.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override any setting, such as cassandra.username. May be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE")]
    set: Vec<String>,
    /// Prepare a target directory for `waggle up` instead of `waggle serve`.
    #[arg(long)]
    up: bool,
}

impl StoreCopy {
    pub(super) fn run(self, json: bool) -> ExitCode {
        let copied = self.copy().context("the copy is not complete, and the source is unchanged");
        let printed = copied.and_then(|copied| {
            if json {
                return output::print_line(&serde_json::json!(copied).to_string());
            }
            output::print_line(&format!(
                "copied and verified {} logs with {} rows",
                copied.logs, copied.rows
            ))?;
            eprintln!(
                "waggle: start the nodes on the target only. File contents were not copied: keep the same \
                 files.store or files.folder, or move the data directory's folder `files`"
            );
            Ok(())
        });
        printed.map_or_else(|error| output::fail(&error), |()| ExitCode::SUCCESS)
    }

    fn copy(self) -> Result<Copied> {
        // The command line's own errors would repeat a URL that contains a password.
        let parse = |text: &str, flag| text.parse().map_err(anyhow::Error::msg::<String>).context(flag);
        let from = parse(&self.from, "--from")?;
        let to = parse(&self.to, "--to")?;
        let config = settings(self.config, self.set)?;
        let request = CopyRequest::new(from, to, &config, self.up);
        let style = ProgressStyle::with_template("{msg} {wide_bar} {human_pos}/{human_len}, {eta} left")?;
        let progress = ProgressBar::no_length().with_style(style).with_finish(ProgressFinish::AndClear);
        let machine = Machine::start(Threads { shards: 1, ..Threads::default() })?;
        machine.block_on(store_copy::copy(&machine.host(), &request, None, &progress))
    }
}

#[derive(Debug, Args)]
pub(super) struct MarkRestored {
    /// A data directory, or a database's URL as for `waggle serve --store`.
    store: String,
    /// A configuration file with the other settings of the sections `postgres`, `mysql` and `cassandra`.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override any setting, such as cassandra.username. May be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE")]
    set: Vec<String>,
}

impl MarkRestored {
    pub(super) fn run(self, json: bool) -> Result<()> {
        let store = self.store.parse().map_err(anyhow::Error::msg::<String>)?;
        let config = settings(self.config, self.set)?;
        let machine = Machine::start(Threads { shards: 1, ..Threads::default() })?;
        let marked = machine.block_on(store_copy::mark_restored(&machine.host(), store, &config));
        marked.context("the store was not marked as restored")?;
        super::store::print(if json {
            r#"{"marked":true}"#
        } else {
            "marked the store as restored; start all nodes"
        })
    }
}

fn settings(file: Option<PathBuf>, sets: Vec<String>) -> Result<Config> {
    let environment = cells_config::environment()?;
    Ok(Config::load_without_files(Sources { file, environment, flags: Vec::new(), sets })?)
}
