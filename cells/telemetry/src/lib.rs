//! Observability: log records on stderr, and the contents of `/metrics`.

mod log_writer;
pub mod ready;
mod recorder;

use cells_config::{Format, Log, Node};
use cluster::host::Host;
use log_writer::LogWriter;
use metrics_exporter_prometheus::PrometheusHandle;
use recorder::SplitRecorder;
pub use recorder::render_once;
use std::{
    io::{IsTerminal, Write},
    panic,
    time::Duration,
};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::{
    EnvFilter, fmt, fmt::MakeWriter, layer::SubscriberExt, registry, util::SubscriberInitExt,
};

/// How often summary samples are aggregated, even if `/metrics` is never read. Aggregation blocks its thread, and five
/// busy seconds of samples take 3 to 15 ms.
const UPKEEP_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time that an exiting process waits for its log to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason telemetry failed to start. Nothing was started.
#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// `log.filter` is invalid.
    #[error("log.filter: {0}")]
    Filter(#[from] tracing_subscriber::filter::ParseError),
    /// A part of `log.filter` is a word that is no level.
    #[error("log.filter: expected a level (error, warn, info, debug, trace or off), or TARGET=LEVEL")]
    NoLevel,
    /// Telemetry is already running in this process.
    #[error("telemetry was started twice in one process")]
    Twice,
    /// The thread that writes log records could not be started.
    #[error("cannot start the log writer thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// Handles to the metrics recorder and the log writer.
#[derive(Clone)]
pub struct Telemetry {
    metrics: [PrometheusHandle; 2],
    log_writer: LogWriter,
}

impl Telemetry {
    /// Starts logging and recording metrics, and logs panics. Call it once per process.
    /// The histograms are labelled with the node's cell and region.
    pub fn start(node: &Node, log: &Log) -> Result<Self, TelemetryError> {
        // The library would take a misspelt level for a target, and log nothing else.
        let is_valid = |part: &str| part.contains(['=', '[']) || part.trim().parse::<LevelFilter>().is_ok();
        if !log.filter.split(',').all(is_valid) {
            return Err(TelemetryError::NoLevel);
        }
        let filter = EnvFilter::try_new(&log.filter)?;
        // Below this level the library logs every operator connection, and its messages, which contain tokens.
        let filter = filter.add_directive("ractor_cluster=error".parse()?);

        let terminal = std::io::stderr().is_terminal();
        let text = match log.format {
            Format::Auto => terminal,
            Format::Text => true,
            Format::Json => false,
        };

        let lines = LogWriter::start(std::io::stderr())?;
        let layer = fmt::layer().with_writer(lines.clone()).with_ansi(terminal);
        let filtered = registry().with(filter);
        let started = if text {
            filtered.with(layer).try_init()
        } else {
            filtered.with(layer.json().flatten_event(true).with_span_list(false)).try_init()
        };
        started.map_err(|_| TelemetryError::Twice)?;

        panic::set_hook(Box::new(|info| {
            let place = info.location().map_or_default(ToString::to_string);
            let what = info.payload_as_str().unwrap_or("non-string panic payload");
            tracing::error!(place, what, "panic");
        }));

        let recorder = SplitRecorder::new(&node.cell, &node.region);
        let handles = recorder.handles();
        metrics::set_global_recorder(recorder).map_err(|_| TelemetryError::Twice)?;
        Ok(Self { metrics: handles, log_writer: lines })
    }
    /// Renders the contents of `/metrics`.
    pub fn render(&self) -> String {
        self.metrics.iter().map(PrometheusHandle::render).collect()
    }
    /// Waits until pending log records are written. Call it just before the process exits.
    pub fn flush(&self) {
        self.log_writer.flush(FLUSH_TIMEOUT);
    }
    /// Forwards one complete log line from another process.
    pub fn forward_record(&self, line: &[u8]) {
        let _ = self.log_writer.make_writer().write_all(line); // writing to memory cannot fail
    }
    /// Spawns a task that aggregates samples until the process shuts down.
    pub fn spawn_upkeep(&self, host: &Host) {
        let handles = self.metrics.clone();
        let clock = host.clone();
        host.spawn("metrics upkeep", async move {
            loop {
                clock.tick(UPKEEP_INTERVAL).await;
                handles.iter().for_each(PrometheusHandle::run_upkeep);
            }
        });
    }
}
