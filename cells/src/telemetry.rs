//! Observability: log records on stderr, and the contents of `/metrics`.

mod log_filter;
mod log_writer;

use crate::config::{Format, Log};
use cluster::host::Host;
use log_writer::LogWriter;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use std::{
    io::{IsTerminal, Write},
    panic,
    time::Duration,
};
use tracing_subscriber::{
    EnvFilter, fmt, fmt::MakeWriter, layer::SubscriberExt, registry, util::SubscriberInitExt,
};

/// How often summary samples are aggregated, even if `/metrics` is never read. Aggregation blocks its thread, and five
/// busy seconds of samples take 3 to 15 ms.
const UPKEEP_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum time that an exiting process waits for its log to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The quantiles of every summary. They cover the last minute.
const QUANTILES: [f64; 4] = [0.5, 0.9, 0.99, 1.0];

/// The reason telemetry failed to start. Nothing was started.
#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// `log.filter` is invalid.
    #[error("log.filter: {0}")]
    Filter(#[from] tracing_subscriber::filter::ParseError),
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
    metrics: PrometheusHandle,
    log_writer: LogWriter,
}

impl Telemetry {
    /// Starts logging and recording metrics, and logs panics. Call it once per process.
    pub fn start(log: &Log) -> Result<Self, TelemetryError> {
        let filter = EnvFilter::try_new(log_filter::with_moved_modules(&log.filter))?;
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
        let started = if text {
            registry().with(filter).with(layer).try_init()
        } else {
            registry().with(filter).with(layer.json().flatten_event(true).with_span_list(false)).try_init()
        };
        started.map_err(|_| TelemetryError::Twice)?;
        panic::set_hook(Box::new(|info| {
            let place = info.location().map(ToString::to_string).unwrap_or_default();
            let what = info.payload_as_str().unwrap_or("non-string panic payload");
            tracing::error!(place, what, "panic");
        }));
        let recorder = PrometheusBuilder::new()
            .set_quantiles(&QUANTILES)
            .expect("the quantiles are non-empty and between 0 and 1")
            .build_recorder();
        let handle = recorder.handle();
        metrics::set_global_recorder(recorder).map_err(|_| TelemetryError::Twice)?;
        describe();
        Ok(Self { metrics: handle, log_writer: lines })
    }
    /// Renders the contents of `/metrics`.
    pub fn render(&self) -> String {
        self.metrics.render()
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
        let (handle, clock) = (self.metrics.clone(), host.clone());
        host.spawn("metrics upkeep", async move {
            loop {
                clock.sleep(UPKEEP_INTERVAL).await;
                handle.run_upkeep();
            }
        });
    }
}

/// Registers the `# HELP` text of the metrics.
fn describe() {
    metrics::describe_gauge!("ws_connections_active", "Open sessions.");
    metrics::describe_gauge!("ws_handshakes_pending", "Connections that have not sent their first request.");
    metrics::describe_gauge!("waggle_http_connections", "Open HTTP connections.");
    metrics::describe_histogram!(
        "message_delivery_latency_p99",
        "Seconds from a post until it is enqueued for its recipients."
    );
    metrics::describe_histogram!(
        "message_persist_latency_p99",
        "Seconds from the start of an append until it is durable."
    );
    metrics::describe_histogram!(
        "waggle_channel_load_seconds",
        "Seconds to load a channel before its first command."
    );
    metrics::describe_gauge!(
        "channel_server_channels_per_host",
        "Channels with a running actor on this node (recently written channels)."
    );
    metrics::describe_gauge!(
        "waggle_write_behind_fill_ratio",
        "How full the write-behind journal is, from 0 to 1."
    );
    metrics::describe_counter!(
        "waggle_write_behind_posts_total",
        "Posts offered to the journal, by outcome."
    );
    metrics::describe_gauge!("waggle_store_full", "1 while the store's disk is full and writes are refused.");
    metrics::describe_counter!("store_qps", "Store requests, by operation. Its rate is queries per second.");
    metrics::describe_histogram!(
        "fan_out_ratio",
        "Copies of an event (one per subscribed gateway node), by conversation size."
    );
    metrics::describe_counter!("waggle_api_calls_total", "Web API calls, by method and success.");
    metrics::describe_counter!(
        "waggle_gateway_refusals_total",
        "Connections and requests refused by a gateway limit, by limit."
    );
    metrics::describe_counter!("waggle_http_errors_total", "HTTP connections that ended with an error.");
    metrics::describe_counter!("waggle_http_requests_total", "HTTP requests served, by route and status.");
    metrics::describe_histogram!(
        "waggle_http_request_seconds",
        "Seconds to produce an HTTP response, by route."
    );
    metrics::describe_counter!("waggle_task_panics_total", "Tasks that panicked.");
    metrics::describe_counter!("waggle_links_refused_total", "Failed link handshakes, by reason.");
    metrics::describe_counter!("waggle_links_down_total", "Links to other nodes that ended, by reason.");
    metrics::describe_counter!("waggle_gossip_refused_total", "Rejected gossip datagrams, by reason.");
    metrics::describe_counter!("waggle_calls_refused_total", "Rejected calls from other nodes, by reason.");
    metrics::describe_counter!(
        "waggle_ws_closes_unanswered_total",
        "Close frames that the peer did not answer."
    );
    metrics::describe_counter!(
        "waggle_ws_frames_refused_total",
        "WebSocket frames that caused their connection to close, by reason."
    );
}
