//! `waggle serve`: runs one node until it receives a stop signal.

use super::announce::announce;
use super::exit;
use super::settings::Settings;
use super::stop::{StopSignal, THREAD_STOP_TIMEOUT};
use crate::boot::Cause;
use crate::boot::RunningNode;
use anyhow::{Context, bail};
use cells_config::Sources;
use cells_machine::{Machine, Threads};
use cells_telemetry::Telemetry;
use clap::Args;
use std::{path::PathBuf, process::ExitCode, time::Duration};
use tokio::signal::unix::{SignalKind, signal};

/// Run one node. It needs no external services.
#[derive(Debug, Args)]
pub(super) struct Serve {
    /// Configuration file. `waggle config --explain` lists all settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// Address and port to listen on. Port 0 picks a free port [default: 127.0.0.1:8065].
    #[arg(long, value_name = "ADDR")]
    listen: Option<String>,
    /// Comma-separated roles of this node: gateway, channels, store; or only witness.
    #[arg(long, value_name = "ROLE,...")]
    role: Option<String>,
    #[command(flatten)]
    settings: Settings,
    /// Drain and exit when stdin closes, so this process ends with its parent.
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
}

impl Serve {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let with_stdin = self.stop_with_stdin;
        let config = cells_config::Config::load(self.sources()?)?;
        let telemetry = Telemetry::start(&config.node, &config.log)?;
        let code = serve(config, &telemetry, with_stdin);
        telemetry.flush();
        code
    }

    fn sources(self) -> Result<Sources, cells_config::ConfigError> {
        let own = [
            ("--data", "node", "data", self.data),
            ("--listen", "gateway", "listen", self.listen),
            ("--role", "node", "roles", self.role),
        ];
        self.settings.sources(self.config, own)
    }
}

/// Starts the node, runs it until a stop is requested, and drains it.
fn serve(config: cells_config::Config, telemetry: &Telemetry, with_stdin: bool) -> anyhow::Result<ExitCode> {
    cells_machine::raise_open_files();
    let threads = Threads {
        shards: config.node.shards,
        workers: config.node.workers,
        blocking_max: config.node.blocking_threads_max,
    };
    let drain = Duration::from_millis(config.node.drain_timeout_ms);
    let machine = Machine::start(threads).context("cannot start the runtime threads")?;
    let host = machine.host();

    let run_node = async move {
        let mut stop = StopSignal::new(with_stdin)?;
        // With a handler installed, exceeding the file size limit fails the write, like a full disk, instead of killing
        // the process.
        let _file_size = signal(SignalKind::from_raw(libc::SIGXFSZ))?;

        // A node that is not ready has nothing to drain.
        let running = tokio::select! {
            biased;
            running = RunningNode::start(host, config, telemetry) => running?,
            () = stop.requested() => return Ok((true, None)),
        };
        announce(&running.ready, &[], running.sign_in.as_deref(), telemetry);

        let eviction = tokio::select! {
            () = stop.requested() => None,
            cause = running.evicted() => Some(cause),
            () = running.store_went_back() => bail!(
                "exiting, because the database went back in time: it was restored, or failed over to a server that \
                 may lack acknowledged writes. Start the node again to continue from what the database has"
            ),
            cause = running.outnumbered() => bail!("exiting, because most nodes use another store: {cause}"),
        };

        tracing::info!(is_evicted = eviction.is_some(), "draining");
        let drained = tokio::select! {
            drained = running.stop(drain) => drained,
            () = stop.requested() => false, // a second signal aborts the drain
        };
        anyhow::Ok((drained, eviction))
    };

    let drained = machine.block_on(async {
        tokio::select! {
            drained = Box::pin(run_node) => drained,
            // A node that has lost a critical task cannot drain. Its peers treat the exit as a crash.
            task = machine.failed() => bail!(
                "the critical task {task:?} panicked, so the node is exiting. This is a bug in Waggle; the \
                 log above shows the location. No acknowledged data is lost. Restart the node"
            ),
        }
    });

    let ended = machine.stop(THREAD_STOP_TIMEOUT);
    let (drained, eviction) = drained?;
    let clean = drained && ended;
    tracing::info!(clean, "stopped");
    match eviction {
        Some(Cause::Replaced) => {
            bail!("another process has taken over this node's name and channels; node names must be unique")
        }
        Some(Cause::OtherRelease(refusal)) => bail!("cannot join the cluster: {refusal}"),
        None => Ok(if clean { ExitCode::SUCCESS } else { ExitCode::from(exit::NOT_DRAINED) }),
    }
}
