//! `waggle up`: runs a local cluster until it receives a stop signal.

use super::announce::announce;
use super::exit;
use super::settings::Settings;
use super::stop::{StopSignal, THREAD_STOP_TIMEOUT};
use crate::boot::sign_in;
use anyhow::Context;
use cells_config::Format;
use cells_machine::{Machine, Threads};
use cells_operator::{Request, client::send_request};
use cells_telemetry::Telemetry;
use cells_up::metrics_address::{METRICS_SETTING, metrics_address};
use cells_up::{LocalCluster as Cluster, NODES_MAX, RegionReady, Topology, UpOptions};
use clap::{ArgGroup, Args};
use std::{io::IsTerminal, path::Path, process::ExitCode, time::Duration};

/// Run a local cluster: several nodes and a store as separate processes, behind one address.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("any_regions").multiple(true)))]
#[command(group(ArgGroup::new("storing").args(["storing_regions", "witness"])
    .multiple(true).conflicts_with("regions")))]
pub(super) struct Up {
    /// Number of cells, named cell-1, cell-2 and so on. The store node is in none of them [default: one cell].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    cells: Option<u16>,
    /// Number of nodes in each cell, not counting the store node.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    nodes: u16,
    /// Number of regions, named region-1, region-2 and so on. The first has the cells and the store. Each other has one
    /// cell of gateways, and its own load balancer on the next port [default: one region].
    #[arg(long, group = "any_regions", value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    regions: Option<u16>,
    /// Number of storing regions, named region-1, region-2 and so on. Each is a whole cluster with its own store. Each
    /// after the first has a subdirectory of its name, and its own load balancer on the next port.
    #[arg(long, group = "any_regions", value_parser = clap::value_parser!(u16).range(2..=NODES_MAX as i64))]
    storing_regions: Option<u16>,
    /// Add a witness, for automatic failover. Implies two storing regions, unless --storing-regions asks for more. New
    /// regions get the next one as their standby, in sync.
    #[arg(long, group = "any_regions")]
    witness: bool,
    /// Override a setting in one storing region, such as its cassandra.url. May be repeated.
    #[arg(long, value_name = "REGION:SECTION.KEY=VALUE", requires = "storing")]
    region_set: Vec<String>,
    /// Round-trip time that a proxy adds to the links between regions, at most 300.
    #[arg(long, value_name = "MS", requires = "any_regions", value_parser = clap::value_parser!(u64).range(..=300))]
    region_rtt_ms: Option<u64>,
    /// Data directory, with one subdirectory per node [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "DIR")]
    data: Option<String>,
    /// Address and port of the load balancer. Port 0 picks a free port [default: 127.0.0.1:8065].
    #[arg(long, value_name = "ADDR")]
    listen: Option<String>,
    #[command(flatten)]
    settings: Settings,
}

impl Up {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let mut topology = Topology::default();
        topology.cells = self.cells.map(usize::from);
        topology.regions = self.regions.map(usize::from);
        topology.region_round_trip = Duration::from_millis(self.region_rtt_ms.unwrap_or_default());
        topology.has_witness = self.witness;

        let storing = usize::from(self.storing_regions.unwrap_or(if self.witness { 2 } else { 1 }));
        let count = storing * topology.node_count(self.nodes.into());
        if count > NODES_MAX {
            let remote = if self.regions.is_some() {
                ", counting one cell for each region after the first"
            } else if storing > 1 {
                ", in all storing regions together"
            } else {
                ""
            };
            eprintln!(
                "waggle: cannot start {count} nodes: --cells times --nodes must be at most {NODES_MAX}{remote}"
            );
            return Ok(ExitCode::from(exit::USAGE));
        }

        let prefixes: Vec<String> = (1..=storing).map(|number| format!("region-{number}:")).collect();
        if let Some(set) =
            self.region_set.iter().find(|set| !prefixes.iter().any(|prefix| set.starts_with(prefix)))
        {
            let name = set.split('=').next().unwrap_or_default();
            eprintln!("waggle: --region-set {name}: must start with one of {}", prefixes.join(" "));
            return Ok(ExitCode::from(exit::USAGE));
        }

        let mut regions = Vec::new();
        let mut configs = Vec::new();
        for prefix in &prefixes {
            let (options, config) = self.region_options(prefix, count + storing)?;
            configs.iter().try_for_each(|other| check_separate(other, &config, prefix))?;
            topology.database = config.database();
            let certificate = config.gateway.tls_cert.clone();
            let key = config.gateway.tls_key.clone();
            topology.tls_files = (!certificate.is_empty() || !key.is_empty()).then_some((certificate, key));
            topology.settings = config.clone();
            regions.push((options, topology.clone()));
            configs.push(config);
        }

        let telemetry = Telemetry::start(&cells_config::Node::default(), &configs[0].log)?;
        let code = up(regions, &telemetry);
        telemetry.flush();
        code
    }

    /// Loads the settings of the storing region whose `--region-set` values start with `prefix`.
    fn region_options(
        &self,
        prefix: &str,
        processes: usize,
    ) -> anyhow::Result<(UpOptions, cells_config::Config)> {
        let mut settings = self.settings.clone();
        settings
            .set
            .extend(self.region_set.iter().filter_map(|set| set.strip_prefix(prefix)).map(str::to_owned));
        let own = [
            ("--data", "node", "data", self.data.clone()),
            ("--listen", "gateway", "listen", self.listen.clone()),
        ];
        let mut sets = settings.set.clone();
        let mut config = cells_config::Config::load(settings.sources(None, own)?)?;

        // This process runs the load balancer, and takes a part too.
        let budget =
            config.node.memory_of_each(processes as u64 + 1, cells_machine::memory::available_bytes());
        if let Some(bytes) = budget.map_err(anyhow::Error::msg)? {
            config.node.memory_bytes = bytes;
            sets.push(format!("node.memory_bytes={bytes}"));
        }
        if !config.gateway.metrics_listen.is_empty() {
            sets.push(format!("{METRICS_SETTING}{}", config.gateway.metrics_listen));
            anyhow::ensure!(
                metrics_address(&sets, processes - 1).is_some(),
                "gateway.metrics_listen: the processes need {processes} consecutive ports; choose a lower one"
            );
        }

        let text = config.log.format == Format::Text
            || config.log.format == Format::Auto && std::io::stderr().is_terminal();
        let options = UpOptions {
            nodes: usize::from(self.nodes),
            data: config.node.data.clone(),
            listen: config.gateway.listen.clone(),
            bootstrap: config.node.bootstrap,
            log_format: if text { "text" } else { "json" }.to_owned(),
            sets,
            drain: Duration::from_millis(config.node.drain_timeout_ms),
        };
        Ok((options, config))
    }
}

/// Fails if two storing regions would keep their data in the same place. Each would delete the other's.
fn check_separate(
    earlier: &cells_config::Config,
    config: &cells_config::Config,
    prefix: &str,
) -> anyhow::Result<()> {
    let places = |config: &cells_config::Config| {
        [
            ("cassandra.url", config.cassandra.url.clone(), String::new()),
            ("postgres.url", config.postgres.url.clone(), String::new()),
            ("mysql.url", config.mysql.url.clone(), String::new()),
            ("files.store", config.files.store.clone(), config.files.s3_endpoint.clone()),
            ("files.folder", config.files.folder.display().to_string(), String::new()),
            ("search.index", config.search.url.clone(), config.search.index.clone()),
            ("events.topic", config.events.kafka.clone(), config.events.topic.clone()),
            ("bus.url", config.bus.url.clone(), String::new()),
        ]
    };
    match places(config).into_iter().find(|place| !place.1.is_empty() && places(earlier).contains(place)) {
        Some((name, ..)) => {
            anyhow::bail!("each storing region needs its own {name}; add --region-set {prefix}{name}=VALUE")
        }
        None => Ok(()),
    }
}

/// Gives each region the next one as its standby.
fn set_standbys(regions: &[RegionReady]) -> anyhow::Result<()> {
    for (home, standby) in regions.iter().zip(regions.iter().cycle().skip(1)) {
        let args = serde_json::json!({ "region": standby.region, "mode": "sync" });
        let reply =
            send_request(Path::new(&home.operator), &Request { verb: "region.standby".to_owned(), args })?;
        anyhow::ensure!(reply.ok, "{}: {}", home.region, reply.error.unwrap_or_default());
    }
    Ok(())
}

/// Starts the cluster, runs it until a stop is requested, and drains it.
fn up(mut regions: Vec<(UpOptions, Topology)>, telemetry: &Telemetry) -> anyhow::Result<ExitCode> {
    cells_machine::raise_open_files();
    let machine = Machine::start(Threads { shards: 1, ..Threads::default() });
    let machine = machine.context("cannot start the runtime threads")?;
    let host = machine.host();

    let stopped = machine.block_on(async move {
        let mut stop = StopSignal::new(false)?;
        let needs_standbys = regions[0].1.has_witness && !regions[0].0.data.join("region-2").exists();
        let starting = async {
            if regions.len() > 1 {
                return Cluster::start_storing_regions(host.clone(), regions, telemetry).await;
            }
            let (options, topology) = regions.remove(0);
            Cluster::start(host.clone(), options, topology, telemetry).await
        };
        let mut cluster = tokio::select! {
            biased;
            cluster = Box::pin(starting) => cluster?,
            () = stop.requested() => return Ok(true), // child processes already started exit with this one
        };

        if needs_standbys {
            let regions = cluster.regions().to_vec();
            let set = host.blocking(move || set_standbys(&regions)).await.transpose();
            set.context("cannot set the standbys; start again, and run `waggle admin region standby`")?;
        }
        let link = sign_in::of_local_cluster(&cluster.ready);
        announce(&cluster.ready, cluster.regions(), link.as_deref(), telemetry);

        tokio::select! {
            () = cluster.watch() => {}
            () = stop.requested() => {}
        }
        tracing::info!("draining");
        let clean = tokio::select! {
            clean = cluster.stop() => clean,
            () = stop.requested() => false, // a second signal aborts the drain
        };
        anyhow::Ok(clean)
    });

    machine.stop(THREAD_STOP_TIMEOUT);
    let clean = stopped?;
    tracing::info!(clean, "stopped");
    Ok(if clean { ExitCode::SUCCESS } else { ExitCode::from(exit::NOT_DRAINED) })
}
