//! Writes the credentials and configuration of each node in a local cluster. With these files, an operator can restart
//! a node manually.

use super::metrics_address::{METRICS_SETTING, metrics_address};
use super::topology::{LocalNode, STORE_CELL, Topology, region_name};
use cells_config::{Bootstrap, OWN_URL, ROLES};
use cells_machine::data_directory::{STORE_FILE, check_no_restore_is_unfinished};
use cells_machine::database_marker::DatabaseMarker;
use cells_telemetry::ready::NodeReady;
use cells_transport::credentials::folder;
use cells_transport::credentials::folder::{AUTHORITY_FILE, CredentialFileError};
use cluster::node::{CellId, NameError, NodeId};
use hyper::Uri;
use proto::ts::Micros;
use std::os::unix::fs::PermissionsExt;
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};
use toml::{Table, Value};

/// The settings of `waggle up` that every node's file gets, each as a section and the start of its keys.
const INHERITED: [(&str, &str); 5] =
    [("node", "memory_bytes"), ("postgres", ""), ("mysql", ""), ("cassandra", ""), ("notifications", "")];
/// Maximum number of nodes on one machine.
pub const NODES_MAX: usize = 32;
/// Name of the process that hosts the store.
pub(super) const STORE: &str = "store";
/// Name of the first of the other nodes.
const FIRST_NODE: &str = "node-1";
/// The folder for file contents, shared by all nodes.
const FILES: &str = "files";
/// Validity of the certificates, which are reissued at each start.
pub(super) const CERTIFICATE_DAYS: u32 = 365;
/// Name of the configuration file in each node's folder.
pub(super) const CONFIG_FILE: &str = "waggle.toml";

/// The options of `waggle up`.
#[derive(Debug, Clone)]
pub struct UpOptions {
    /// The number of nodes in each cell, not counting the store node.
    pub nodes: usize,
    /// The data directory.
    pub data: PathBuf,
    /// The load balancer's address.
    pub listen: String,
    /// Initial content for an empty store.
    pub bootstrap: Bootstrap,
    /// The nodes' log format.
    pub log_format: String,
    /// Settings for all nodes, `section.key=value`.
    pub sets: Vec<String>,
    /// How long a node may take to drain.
    pub drain: Duration,
}

/// The reason the nodes' files could not be prepared. Files already written are kept.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// Creating the credentials failed.
    #[error(transparent)]
    Credentials(#[from] CredentialFileError),
    /// Writing a file failed.
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    /// The data directory holds a standalone node's store.
    #[error(
        "{0} is the store of a standalone node (`waggle serve`). Give the cluster its own --data. Or, to use that \
         store in the cluster, stop the node, and move the file to {1} in a new folder, together with store.redb.wal \
         if that exists"
    )]
    Alone(PathBuf, PathBuf),
    /// A generated node name is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
}

/// The arguments for starting a node.
#[derive(Debug, Clone)]
pub(super) struct NodeSpec {
    /// The node's name.
    pub(super) name: String,
    /// The node's configuration file.
    pub(super) file: PathBuf,
    /// Additional `--set` arguments.
    pub(super) sets: Vec<String>,
}

/// The addresses of the regions.
pub(super) struct RegionAddresses {
    /// The URL of each region's load balancer.
    pub(super) public_urls: Vec<String>,
    /// The address of each node's proxy, if the links between regions are delayed.
    pub(super) proxies: BTreeMap<String, String>,
}

/// The files of a local cluster.
pub(super) struct ClusterPlan {
    root: PathBuf,
    /// The name of the process that hosts the store.
    store: String,
    options: UpOptions,
    topology: Topology,
    addresses: RegionAddresses,
}

/// Fails if `waggle serve` has a store in the data directory. `store_file` is where the cluster keeps its own.
fn check_no_standalone_store(root: &Path, store_file: &Path) -> Result<(), PlanError> {
    let alone = root.join(STORE_FILE);
    if !alone.exists() {
        return Ok(());
    }
    // The advice to move the file is only safe if it replaces nothing.
    if !store_file.exists() {
        return Err(PlanError::Alone(alone, store_file.to_owned()));
    }

    let why = format!(
        "this is the store of a standalone node (`waggle serve`), and the cluster has its own in {}. Neither was \
         changed. To start the cluster, move the files {}* to a new directory",
        store_file.display(),
        alone.display()
    );
    Err(PlanError::File(alone, io::Error::other(why)))
}

impl ClusterPlan {
    /// Creates the CA if there is none, issues the node certificates, and writes the store's configuration.
    pub(super) fn make(
        root: &Path,
        options: &UpOptions,
        topology: Topology,
        addresses: RegionAddresses,
        now: Micros,
    ) -> Result<Self, PlanError> {
        let store = topology.process_name(STORE);
        let store_file = root.join(&store).join(STORE_FILE);
        if topology.database.is_none() {
            check_no_standalone_store(root, &store_file)?;
        }
        if !store_file.exists() {
            check_no_restore_is_unfinished(root).map_err(|why| PlanError::File(root.to_owned(), why))?;
        }

        let first_node = root.join(topology.process_name(FIRST_NODE));
        if topology.database.is_none()
            && let Some(marker) = DatabaseMarker::find(root).or_else(|| DatabaseMarker::read(&first_node))
        {
            return Err(PlanError::File(root.to_owned(), marker.refusal()));
        }

        let plan = Self { root: root.to_owned(), store, options: options.clone(), topology, addresses };
        let credentials = plan.credentials();
        if !credentials.join(AUTHORITY_FILE).exists() {
            folder::create_ca(&credentials, now)?;
        }

        for name in plan.names(false).chain(plan.names(true)).chain(plan.store().map(|store| store.name)) {
            for file in [credentials.join(format!("{name}.pem")), credentials.join(format!("{name}.key"))] {
                remove_if_exists(&file)?;
            }
            let roles: Vec<String> = plan.roles(&name).map(str::to_owned).collect();
            let cell = if name == plan.store { None } else { plan.cell(&name) };
            let cell = cell.map(|cell| CellId::parse(&cell)).transpose()?;
            folder::create_node_credentials(
                &credentials,
                &NodeId::parse(&name)?,
                cell.as_ref(),
                &roles,
                now,
                CERTIFICATE_DAYS,
            )?;
        }

        if plan.store().is_some() {
            plan.write(&plan.store, None, &[])?;
        }
        Ok(plan)
    }

    /// Returns the folder of the certificates. All storing regions use that of the first.
    fn credentials(&self) -> PathBuf {
        let first_root = if self.topology.storing_index() > 0 { self.root.parent() } else { None };
        first_root.unwrap_or(&self.root).join("credentials")
    }
    /// Returns the names of the nodes outside the home region, or of those in it.
    fn names(&self, is_remote: bool) -> impl Iterator<Item = String> {
        let nodes = self.topology.nodes(self.options.nodes);
        nodes.filter(move |node| (node.region > 0) == is_remote).map(|node| node.name)
    }
    fn node(&self, name: &str) -> Option<LocalNode> {
        self.topology.nodes(self.options.nodes).find(|node| node.name == name)
    }
    /// Returns the index of a process's region.
    fn region(&self, name: &str) -> usize {
        self.node(name).map_or(0, |node| node.region)
    }
    /// Returns a process's roles: the store node has only the store role, a node outside the home region only the
    /// gateway role, and the others have gateway and channels.
    fn roles(&self, name: &str) -> impl Iterator<Item = &'static str> + use<> {
        let is_store = name == self.store;
        let is_remote = self.region(name) > 0;
        ROLES
            .into_iter()
            .filter(move |role| (*role == STORE) == is_store && (!is_remote || *role == "gateway"))
    }
    /// Returns a process's cell, or `None` if no cells were requested.
    fn cell(&self, name: &str) -> Option<String> {
        if name == self.store {
            self.topology.names_cells().then(|| STORE_CELL.to_owned())
        } else {
            self.node(name)?.cell
        }
    }
    /// Returns a process's private address for metrics, if one is set. The store's follows those of the nodes.
    fn metrics_listen(&self, name: &str) -> Option<String> {
        let index = self.topology.nodes(self.options.nodes).take_while(|node| node.name != name).count();
        let earlier = self.topology.storing_index() * (self.topology.node_count(self.options.nodes) + 1);
        metrics_address(&self.options.sets, earlier + index).map(|address| address.to_string())
    }
    fn spec(&self, name: &str) -> NodeSpec {
        let file = self.root.join(name).join(CONFIG_FILE);
        let name = name.to_owned();
        // The cell comes last, so that it overrides the environment and the settings for all nodes.
        let cell = self.cell(&name).map(|cell| format!("node.cell={cell}"));
        let metrics = self.metrics_listen(&name).map(|address| format!("{METRICS_SETTING}{address}"));
        let regions = self.topology.regions.map(|_| {
            let own = region_name(self.region(&name));
            let home = region_name(0);
            [format!("node.region={own}"), format!("cluster.home_region={home}")]
        });

        let sets = self
            .options
            .sets
            .iter()
            .cloned()
            .chain(metrics)
            .chain(["gateway.tls_cert=", "gateway.tls_key="].map(String::from))
            .chain(cell)
            .chain(
                self.topology.storing.as_ref().map(|own| format!("node.region={}", region_name(own.index))),
            )
            .chain(regions.into_iter().flatten())
            .collect();
        NodeSpec { name, file, sets }
    }

    /// Returns the arguments for the store node, which starts first. There is none if the nodes use a database.
    pub(super) fn store(&self) -> Option<NodeSpec> {
        self.topology.database.is_none().then(|| self.spec(&self.store))
    }
    /// Writes the configurations of the home region's nodes with this seed address, and returns their arguments.
    pub(super) fn nodes(&self, seed: &str) -> Result<Vec<NodeSpec>, PlanError> {
        self.names(false).map(|name| self.write(&name, None, &[seed]).map(|()| self.spec(&name))).collect()
    }
    /// Writes the configurations of the other regions' gateways, and returns their arguments.
    pub(super) fn remote_nodes(&self, home: &[NodeReady]) -> Result<Vec<NodeSpec>, PlanError> {
        let write =
            |name: String| self.write(&name, None, &self.seeds(&name, home)).map(|()| self.spec(&name));
        self.names(true).map(write).collect()
    }
    /// Returns the addresses at which a node reaches those of `nodes` that are in the home region.
    fn seeds<'a>(&'a self, name: &str, nodes: &'a [NodeReady]) -> Vec<&'a str> {
        let address = |seed: &'a NodeReady| {
            let proxy = if self.region(name) > 0 { self.addresses.proxies.get(&seed.node) } else { None };
            proxy.or(seed.address.as_ref()).map(String::as_str)
        };
        nodes.iter().filter(|seed| self.region(&seed.node) == 0).filter_map(address).collect()
    }
    /// Rewrites all configurations with the actual addresses. A manually restarted node then keeps its ports and finds
    /// its peers.
    pub(super) fn persist_addresses(&self, all: &[NodeReady]) -> Result<(), PlanError> {
        all.iter().try_for_each(|node| self.write(&node.node, Some(node), &self.seeds(&node.node, all)))
    }

    /// Adds a node's settings about regions, if regions were requested. Each region's clients go to the one after it.
    fn add_region_settings(&self, name: &str, table: &mut Table) {
        if let (Some(storing), Some(Value::Table(node))) = (&self.topology.storing, table.get_mut("node")) {
            node.insert("region".to_owned(), region_name(storing.index).into());
            let listen = storing.addresses.get(name).cloned().unwrap_or_default();
            let settings = [
                ("peers".to_owned(), Value::from(storing.peers.clone())),
                ("listen".to_owned(), listen.into()),
            ];
            let witness =
                storing.witness.clone().map(|witness| ("witnesses".to_owned(), vec![witness].into()));
            table.insert(
                "replication".to_owned(),
                Value::Table(settings.into_iter().chain(witness).collect()),
            );
        }

        let (Some(count), region) = (self.topology.regions, self.region(name)) else { return };
        let proxy = self.addresses.proxies.get(name).cloned().unwrap_or_default();
        let settings = [
            ("node", "region", Value::from(region_name(region))),
            ("cluster", "home_region", Value::from(region_name(0))),
            ("cluster", "next_regions", Value::from(vec![region_name((region + 1) % count.max(1))])),
            ("cluster", "advertise_remote", Value::from(proxy)),
        ];
        for (section, key, value) in settings {
            if let Some(Value::Table(section)) = table.get_mut(section) {
                section.insert(key.to_owned(), value);
            }
        }
    }

    /// Writes a node's configuration. Uses the ports in `found` if given, and port 0 otherwise.
    fn write(&self, name: &str, found: Option<&NodeReady>, seeds: &[&str]) -> Result<(), PlanError> {
        let folder = self.root.join(name);
        let text = |text: &str| Value::String(text.to_owned());
        let list = |items: Vec<String>| Value::Array(items.into_iter().map(Value::String).collect());
        let path = |path: &Path| Value::String(path.display().to_string());
        // Only the first node seeds an empty store.
        let bootstrap = match self.options.bootstrap {
            Bootstrap::Demo if name == FIRST_NODE => "demo",
            _ => "none",
        };

        let database = &self.topology.database;
        // Without a store node, the first node is the seed.
        let is_first = name == self.topology.process_name(FIRST_NODE);
        let seed = if database.is_some() && is_first { seeds.first().copied() } else { None };
        let address = found.and_then(|found| found.address.as_deref()).or(seed).unwrap_or("127.0.0.1:0");
        let listen = found.and_then(|found| host_and_port(&found.base_url));
        let listen = listen.as_deref().unwrap_or("127.0.0.1:0");

        let mut actors = vec![("public_url", text(&self.addresses.public_urls[self.region(name)]))];
        // With TLS, clients are never sent to a node's own, plain address.
        if name != self.store && self.topology.tls_files.is_none() {
            actors.push(("gateway_url", text(OWN_URL)));
        }
        let mut node = vec![
            ("name", text(name)),
            ("roles", list(self.roles(name).map(str::to_owned).collect())),
            ("data", path(&folder)),
            ("bootstrap", text(bootstrap)),
        ];
        node.extend(self.cell(name).map(|cell| ("cell", text(&cell))));
        // The load balancer connects from loopback.
        let mut gateway = vec![("listen", text(listen)), ("trusted", list(vec!["127.0.0.1".to_owned()]))];
        gateway.extend(self.metrics_listen(name).map(|address| ("metrics_listen", text(&address))));

        let sections = [
            ("node", node),
            (
                "cluster",
                vec![
                    ("credentials", path(&self.credentials())),
                    ("listen", text(address)),
                    ("seeds", list(seeds.iter().map(|seed| (*seed).to_owned()).collect())),
                    ("members", list(self.names(false).collect())),
                    ("store", text(if database.is_some() { "" } else { &self.store })),
                ],
            ),
            ("gateway", gateway),
            ("files", file_settings(path(&self.root.join(FILES)), &self.options.sets)),
            ("actors", actors),
        ];

        let mut table = Table::new();
        for (section, settings) in sections {
            let settings: Table = settings.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
            table.insert(section.to_owned(), Value::Table(settings));
        }
        self.add_region_settings(name, &mut table);
        let file = folder.join(CONFIG_FILE);
        write_inherited(&self.topology.settings, &mut table);

        // The database's URL may contain a password.
        let written = fs::create_dir_all(&folder)
            .and_then(|()| fs::File::create(&file)?.set_permissions(fs::Permissions::from_mode(0o600)))
            .and_then(|()| fs::write(&file, table.to_string()));
        written.map_err(|error| PlanError::File(file, error))
    }
}

/// Returns the `files` section. It names the bucket and the scanner, so that a manually restarted node keeps using
/// them. Credentials are not written.
fn file_settings(folder: Value, sets: &[String]) -> Vec<(&'static str, Value)> {
    let given = ["store", "s3_endpoint", "s3_region", "scanner"].into_iter().filter_map(|key| {
        let value = sets.iter().rev().find_map(|set| set.strip_prefix(&format!("files.{key}=")))?;
        Some((key, Value::String(value.to_owned())))
    });
    given.chain([("folder", folder)]).collect()
}

/// Adds the [`INHERITED`] settings that differ from their defaults. Their paths become absolute, so that a node can be
/// restarted from any directory.
fn write_inherited(settings: &cells_config::Config, file: &mut Table) {
    let [given, defaults] =
        [settings, &Default::default()].map(|all| Table::try_from(all).expect("settings are TOML"));
    for (section, prefix) in INHERITED {
        for (key, value) in given[section].as_table().into_iter().flatten() {
            if !key.starts_with(prefix) || defaults[section].get(key) == Some(value) {
                continue;
            }
            let path = value
                .as_str()
                .filter(|_| key.ends_with("_file"))
                .and_then(|path| std::path::absolute(path).ok());
            let value = path.map_or_else(|| value.clone(), |path| path.display().to_string().into());
            if let Value::Table(keys) = file.entry(section).or_insert_with(|| Table::new().into()) {
                keys.insert(key.clone(), value);
            }
        }
    }
}

pub(super) fn remove_if_exists(file: &Path) -> Result<(), PlanError> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(PlanError::File(file.to_owned(), error)),
        _ => Ok(()),
    }
}

/// Extracts the host and port from a node's URL.
pub(super) fn host_and_port(url: &str) -> Option<String> {
    let url = url.parse().ok().filter(|url: &Uri| url.scheme_str() == Some("http"))?;
    url.authority().map(ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_keeps_brackets_and_the_default_port() {
        for address in ["127.0.0.1:80", "[::1]:8065"] {
            assert_eq!(host_and_port(&format!("http://{address}/")).as_deref(), Some(address));
        }
        assert_eq!(["", "127.0.0.1:80", "https://a:1/"].map(host_and_port), [None, None, None]);
    }
}
