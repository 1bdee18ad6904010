//! The configuration, with one section per component. It is read once, at startup.
//!
//! In order of precedence, settings come from flags, `WAGGLE_SECTION__KEY` variables, the file, and the defaults.
//! An unknown setting is an error that names it.

mod added;
mod addresses;
mod aliases;
mod cluster;
mod compat;
mod database;
mod memory;
mod regions;
mod replication;
pub mod spelling;

pub use added::{Added, Settings};
pub use cluster::Cluster;
pub use database::DatabaseConfig;
pub use memory::NodeAdded;
pub use replication::Replication;

use ::cluster::charm::peer_report::is_url;
use ::cluster::node::NodeId;
use ::cluster::transport::link::roles::Role;
use cells_machine::text_file;
use cells_store_redb::StorageConfig;
use serde::{Deserialize, Serialize};
use std::{
    io,
    path::{Path, PathBuf},
};
use toml::{Table, Value, de::DeTable};

/// Every setting with its default and a description. This is the output of `waggle config --explain`.
pub const EXPLAINED: &str = include_str!("../default.toml");
/// Environment variables that start with this prefix and contain `__` are settings.
const PREFIX: &str = "WAGGLE_";
/// Names the data directory, unless the configuration file or a setting overrides it. `waggle admin` also reads it.
pub const DATA_VARIABLE: &str = "WAGGLE_DATA";
/// Folder for file contents in a standalone node's data directory.
const FILES_FOLDER: &str = "files";

/// The settings whose structs cannot grow. [`Settings`] has all.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// This process.
    pub node: Node,
    /// Cluster membership.
    pub cluster: Cluster,
    /// Other storing regions.
    pub replication: Replication,
    /// Client connections.
    pub gateway: cells_settings::gateway::Config,
    /// The embedded store.
    pub storage: StorageConfig,
    /// Cassandra or ScyllaDB, in place of the embedded store.
    pub cassandra: cells_store_cassandra::Config,
    /// Uploaded files.
    pub files: cells_files::blobs::Config,
    /// The event stream on Kafka.
    pub events: cells_settings::events::Config,
    /// The bus on Valkey or Redis.
    pub bus: cells_bus::Config,
    /// The search index.
    pub search: cells_search::Config,
    /// The proxy and the private certificate authorities for all outgoing HTTP.
    pub network: cells_network::Config,
    /// Outbound HTTP requests to apps: the section `outbound`.
    #[serde(rename(deserialize = "outbound"), alias = "courier")]
    pub courier: cells_settings::outbound::Config,
    /// Link previews.
    pub previews: cells_settings::previews::Config,
    /// Notifications by email and Web Push.
    pub notifications: cells_settings::notifications::Config,
    /// Channels, sessions and user-facing limits.
    pub actors: actors_channel::config::Config,
    /// The export of traces.
    pub traces: cells_settings::traces::Config,
    /// Logging to stderr.
    pub log: Log,
}

/// The node's identity and process settings. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// Node name. Must be unique in the cluster.
    pub name: String,
    /// The cell that this node belongs to.
    pub cell: String,
    /// The region that this node's cell belongs to.
    pub region: String,
    /// Roles of this node: gateway (accepts clients), channels (owns channels), store (persists data).
    /// The role witness (decides between storing regions) excludes the others.
    pub roles: Vec<String>,
    /// Data directory.
    pub data: PathBuf,
    /// Initial content for an empty data directory: `demo` or `none`.
    pub bootstrap: Bootstrap,
    /// Maximum duration of a graceful shutdown, in ms. A slower shutdown ends with exit code 5.
    pub drain_timeout_ms: u64,
    /// During a shutdown, client disconnections are spread over this period, in ms.
    pub drain_window_ms: u64,
    /// Number of single-threaded runtimes that run sessions. 0: one per core.
    pub shards: usize,
    /// Number of threads for all other tasks. 0: one per core.
    pub workers: usize,
    /// Maximum number of threads for blocking work (disk I/O and hashing).
    pub blocking_threads_max: usize,
}

/// The value of [`actors_channel::config::Config::gateway_url`] that stands for the listen address.
pub const OWN_URL: &str = "own";

/// The node roles: accepting clients, owning channels, and hosting the store. A standalone node has all three.
pub const ROLES: [&str; 3] = [Role::Gateway.name(), Role::Channels.name(), Role::Store.name()];
/// The role of a process that only decides between storing regions. It belongs to no cluster.
pub const WITNESS_ROLE: &str = "witness";

/// Initial content for an empty data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Bootstrap {
    /// Workspace `demo` with user `admin` and channels `general` and `random`.
    Demo,
    /// No initial content.
    None,
}

/// Logging settings. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// A log level, or a filter by target. Examples: `info`, `warn,cells=debug`.
    pub filter: String,
    /// Log format: `auto` (text on a terminal, JSON lines elsewhere), `text` or `json`.
    pub format: Format,
}

/// The format of log records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// Text on a terminal, JSON lines elsewhere.
    Auto,
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

impl Default for Node {
    fn default() -> Self {
        Self {
            name: "node-1".into(),
            cell: "cell-1".into(),
            region: ::cluster::region::DEFAULT_REGION.into(),
            roles: ROLES.map(String::from).into(),
            data: "waggle-data".into(),
            bootstrap: Bootstrap::Demo,
            drain_timeout_ms: 30_000,
            drain_window_ms: 10_000,
            shards: 0,
            workers: 0,
            blocking_threads_max: 32,
        }
    }
}

impl Default for Log {
    fn default() -> Self {
        Self { filter: "info".into(), format: Format::Auto }
    }
}

/// The reason the configuration could not be loaded. Nothing was started.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file is missing or unreadable.
    #[error("cannot read the configuration file {0}: {1}")]
    Unreadable(PathBuf, io::Error),
    /// The file is not valid TOML, names an unknown setting, or has a value of the wrong type.
    #[error("invalid configuration file {0}: {1}")]
    File(PathBuf, String),
    /// An environment variable or flag refers to an unknown setting.
    #[error("{0} is not a known setting; `waggle config --explain` lists all settings")]
    Unknown(String),
    /// An environment variable or flag has an invalid value for its setting.
    #[error("{0} cannot be {1:?}: {2}")]
    Value(String, String, String),
    /// A value has the right type but fails validation.
    #[error("{0}")]
    Senseless(String),
}

/// The sources of settings, in increasing order of precedence.
#[derive(Debug, Default)]
pub struct Sources {
    /// The file that `--config` names.
    pub file: Option<PathBuf>,
    /// The process's environment.
    pub environment: Vec<(String, String)>,
    /// The flags, each as its name, section, key and value.
    pub flags: Vec<(&'static str, &'static str, &'static str, String)>,
    /// `--set section.key=value`.
    pub sets: Vec<String>,
}

/// Like [`Settings::load`], but fails if a setting of [`Added`] differs from its default.
pub fn load(sources: Sources) -> Result<Config, ConfigError> {
    Settings::load(sources)?.into_base().map_err(ConfigError::Senseless)
}

/// Like [`Settings::load_without_files`], but fails if a setting of [`Added`] differs from its default.
pub fn load_without_files(sources: Sources) -> Result<Config, ConfigError> {
    Settings::load_without_files(sources)?.into_base().map_err(ConfigError::Senseless)
}

fn merge(sources: Sources) -> Result<Table, ConfigError> {
    let mut table = match &sources.file {
        Some(path) => read(&spelling::expand_home(path))?,
        None => Table::new(),
    };

    let mut variables: Vec<(String, String)> = sources.environment;
    variables.retain(|(name, value)| name != DATA_VARIABLE || !value.trim().is_empty());
    // The file's data directory overrides `WAGGLE_DATA`, so restarting a cluster node from its file uses that
    // node's data.
    if table.get("node").is_some_and(|node| node.get("data").is_some()) {
        variables.retain(|(name, _)| name != DATA_VARIABLE);
    }
    // Apply `WAGGLE_DATA` and aliases first, so a variable with the setting's current name overrides them.
    variables.sort_by_cached_key(|(name, _)| (has_current_name(name), name.clone()));
    for (name, value) in variables {
        if name == DATA_VARIABLE {
            set_value(&mut table, &name, "node", "data", &value)?;
        } else if let Some((section, key)) = setting_of(&name) {
            set_value(&mut table, &name, &section, &key, &value)?;
        }
    }

    for (flag, section, key, value) in sources.flags {
        let values = if flag == "--store" { database::urls(&value).into() } else { vec![(section, &*value)] };
        values
            .into_iter()
            .try_for_each(|(section, value)| set_value(&mut table, flag, section, key, value))?;
    }

    for set in sources.sets {
        let split = set.split_once('=').and_then(|(name, value)| Some((name.split_once('.')?, value)));
        let Some(((section, key), value)) = split else {
            return Err(ConfigError::Senseless(format!("--set takes SECTION.KEY=VALUE, not {set:?}")));
        };
        let plain = |word: &str| word.trim().to_lowercase().replace('-', "_");
        set_value(&mut table, &format!("--set {section}.{key}"), &plain(section), &plain(key), value)?;
    }
    Ok(table)
}

/// Returns the section and key that an environment variable names, if it is a setting.
fn setting_of(variable: &str) -> Option<(String, String)> {
    let (section, key) = variable.strip_prefix(PREFIX)?.split_once("__")?;
    Some((section.to_lowercase(), key.to_lowercase()))
}

/// Returns whether an environment variable names a setting, and not through an alias.
fn has_current_name(variable: &str) -> bool {
    setting_of(variable)
        .is_some_and(|(section, key)| aliases::current_name(&section, &key) == (&section, &key))
}

/// Reads the file. An error names its line.
fn read(path: &Path) -> Result<Table, ConfigError> {
    let text = text_file::read(path).map_err(|e| ConfigError::Unreadable(path.to_owned(), e))?;
    let wrong = |why: String| ConfigError::File(path.to_owned(), why);
    let mut table: Table = toml::from_str(&text).map_err(|error| {
        let why = error.to_string();
        // The error quotes its line, which may be a URL with a password.
        let names_database =
            |line: &str| ["postgres", "mysql", "mariadb"].iter().any(|name| line.contains(name));
        let lines: Vec<&str> =
            why.split('\n').filter(|line| !names_database(line) || !line.contains("://")).collect();
        wrong(format!("{}{}", lines.join("\n"), text_file::syntax_hint(&text)))
    })?;

    let defaults = defaults();
    for (section, keys) in &mut table {
        let at = |key: Option<&str>, why: String| {
            let name = key.map_or_else(|| section.clone(), |key| format!("{section}.{key}"));
            wrong(format!("line {}: {name}: {why}", line_of(&text, section, key).unwrap_or(1)))
        };
        check_section(section, Table::new()).map_err(|_| at(None, unknown(section, Some(&defaults))))?;
        let keys = keys.as_table_mut().ok_or_else(|| at(None, format!("expected a section, [{section}]")))?;
        for (key, value) in keys {
            *value = checked(&defaults, section, key, value).map_err(|why| at(Some(key), why))?;
        }
    }

    aliases::use_current_names(&mut table).map_err(wrong)?;
    Ok(table)
}

/// Returns the line of a section, or of one of its keys.
fn line_of(text: &str, section: &str, key: Option<&str>) -> Option<usize> {
    let file = DeTable::parse(text).ok()?;
    let keys = file.get_ref().get(section)?;
    let found = key.map_or(Some(keys), |key| keys.get_ref().get(key))?;
    Some(text[..found.span().start].matches('\n').count() + 1)
}

fn defaults() -> Table {
    toml::from_str(EXPLAINED).expect("a test verifies that default.toml parses")
}

fn default_of<'a>(defaults: &'a Table, section: &str, key: &str) -> Option<&'a Value> {
    let (section, key) = aliases::current_name(section, key);
    defaults.get(section)?.get(key)
}

/// Returns a setting's value in its canonical spelling. Fails if the setting is unknown or cannot have that value.
fn checked(defaults: &Table, section: &str, key: &str, value: &Value) -> Result<Value, String> {
    let known = defaults.get(aliases::current_name(section, key).0).and_then(Value::as_table);
    let default = default_of(defaults, section, key).ok_or_else(|| unknown(key, known))?;
    let value = spelling::canonical(section, key, value, default)?;
    check_section(section, Table::from_iter([(key.to_owned(), value.clone())]))?;
    Ok(value)
}

/// Describes an unknown section or key.
fn unknown(name: &str, known: Option<&Table>) -> String {
    let names: Vec<_> = known.into_iter().flatten().map(|(name, _)| format!("`{name}`")).collect();
    format!("unknown field `{name}`, expected one of {}", names.join(", "))
}

fn check_section(section: &str, keys: Table) -> Result<(), String> {
    let alone = Table::from_iter([(section.to_owned(), Value::Table(keys))]);
    Settings::from_table(alone).map(drop)
}

/// Sets one value in `table`, parsing it as the type of the setting's default.
fn set_value(table: &mut Table, name: &str, section: &str, key: &str, text: &str) -> Result<(), ConfigError> {
    let (section, key) = aliases::current_name(section, key);
    let defaults = defaults();
    let default = default_of(&defaults, section, key).ok_or_else(|| ConfigError::Unknown(name.to_owned()))?;
    let value = checked(&defaults, section, key, &spelling::from_text(text, default))
        .map_err(|why| ConfigError::Value(name.to_owned(), text.to_owned(), why))?;
    let section = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
    section
        .as_table_mut()
        .expect("the file's sections were validated as tables")
        .insert(key.to_owned(), value);
    Ok(())
}

impl Node {
    /// Returns whether the node has this role, one of [`ROLES`].
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|own| own == role)
    }
}

impl Config {
    /// Returns the folder for file contents. Returns `None` in cluster mode if no shared folder is configured.
    pub fn files_folder(&self, data: &Path) -> Option<PathBuf> {
        if !self.files.folder.as_os_str().is_empty() {
            return Some(self.files.folder.clone());
        }
        (!self.cluster.is_clustered()).then(|| data.join(FILES_FOLDER))
    }
}

impl Settings {
    /// Merges the sources and validates the result.
    pub fn load(sources: Sources) -> Result<Self, ConfigError> {
        let environment = sources.environment.clone();
        let mut settings = Self::load_without_files(sources)?;
        settings.files.complete_s3(&environment).map_err(ConfigError::Senseless)?;
        settings.files.check_pipeline().map_err(ConfigError::Senseless)?;
        Ok(settings)
    }

    /// Like [`Self::load`], for a command that uses no file storage. It needs no S3 key, which usually only the service
    /// has.
    pub fn load_without_files(sources: Sources) -> Result<Self, ConfigError> {
        let mut settings = Self::from_table(merge(sources)?).map_err(ConfigError::Senseless)?;
        settings.complete_addresses().map_err(ConfigError::Senseless)?;
        settings.check()?;
        settings.added.check(&settings.base).map_err(ConfigError::Senseless)?;
        settings.complete_replication().map_err(ConfigError::Senseless)?;
        Ok(settings)
    }

    /// Validates the constraints that types cannot express.
    fn check(&self) -> Result<(), ConfigError> {
        let invalid = |text: String| Err(ConfigError::Senseless(text));
        for (name, text) in [("node.name", &self.node.name), ("node.cell", &self.node.cell)] {
            if let Err(e) = NodeId::parse(text) {
                return invalid(format!("{name}: {e}"));
            }
        }
        if let Some(unknown) =
            self.node.roles.iter().find(|role| !ROLES.contains(&role.as_str()) && *role != WITNESS_ROLE)
        {
            return invalid(format!(
                "node.roles: unknown role {unknown:?}; valid roles are {}, {WITNESS_ROLE}",
                ROLES.join(", ")
            ));
        }

        self.regions().map_err(ConfigError::Senseless)?;
        self.cluster.check(&self.node, self.database().is_some()).map_err(ConfigError::Senseless)?;
        self.check_database().map_err(ConfigError::Senseless)?;
        self.check_region_urls().map_err(ConfigError::Senseless)?;
        self.bus.check().map_err(ConfigError::Senseless)?;
        self.network.check().map_err(ConfigError::Senseless)?;
        self.traces.check().map_err(ConfigError::Senseless)?;

        let actors = &self.actors;
        for (name, url) in [("public_url", &actors.public_url), ("gateway_url", &actors.gateway_url)] {
            let is_own = name == "gateway_url" && url == OWN_URL;
            if !url.is_empty() && !is_url(url) && !is_own {
                return invalid(format!(
                    "actors.{name}: {url:?} is not an http(s) URL without a query, such as https://chat.example.com"
                ));
            }
        }
        if url::Url::parse(&actors.public_url).is_ok_and(|url| url.path() != "/") {
            return invalid(format!(
                "actors.public_url: {:?} has a path, but the web client works only at the root of a host; give \
                 Waggle a host name or a port of its own, such as https://chat.example.com",
                actors.public_url
            ));
        }
        if !actors.gateway_url.is_empty() && !self.node.has_role("gateway") {
            return invalid(
                "actors.gateway_url: must be empty on a node without role \"gateway\"".to_owned(),
            );
        }

        let gateway = &self.gateway;
        let sizes = [
            ("header_bytes_max", gateway.header_bytes_max, 256, 65_536),
            ("frame_bytes_max", gateway.frame_bytes_max, 1024, proto::frame::FRAME_BYTES_MAX),
            ("body_bytes_max", gateway.body_bytes_max, 1024, 1 << 30),
        ];
        for (name, value, min, max) in sizes {
            if !(min..=max).contains(&value) {
                return invalid(format!("gateway.{name}: {value} is not between {min} and {max}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
