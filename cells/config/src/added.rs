//! The home of new settings.
//!
//! Programs build [`Config`] and most of its sections with struct literals, which a new field would break. New sections
//! and keys therefore go into [`Added`]. An operator sees no difference: the loader merges all sources into one table,
//! and gives each key to the struct that declares it.

use super::Config;
use super::memory::NodeAdded;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};
use toml::{Table, Value};

/// All settings. Dereferences to [`Config`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Settings {
    /// The settings whose structs cannot grow.
    pub base: Config,
    /// All others.
    pub added: Added,
    /// The settings that a source has named, as `section.key`, even if they have their defaults.
    pub(super) given: BTreeSet<String>,
    /// The ranges in `gateway.trusted`. That field of [`Config`] can hold only single addresses.
    trusted_ranges: Vec<IpNet>,
}

/// New sections, and new keys of the sections of [`Config`]. Each field has its section's name, and a
/// `#[non_exhaustive]` type. A key that ends in `_file` names the file of a secret.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Added {
    /// The memory budget.
    pub node: NodeAdded,
    /// PostgreSQL, in place of the embedded store.
    pub postgres: cells_store_postgres::Config,
    /// MySQL, MariaDB or Vitess, in place of the embedded store.
    pub mysql: cells_store_mysql::Config,
    /// The mail server's connection limit and OAuth login.
    pub notifications: cells_settings::notifications::Added,
}

impl Added {
    /// Validates the constraints that types cannot express.
    pub(super) fn check(&self, base: &Config) -> Result<(), String> {
        self.node.check()?;
        self.notifications.check(&base.notifications)
    }

    /// Returns the section, key and value of each setting that differs from its default.
    pub fn changed(&self) -> Vec<(String, String, Value)> {
        let defaults = Self::default().to_table();
        let mut changed = Vec::new();
        for (section, keys) in self.to_table() {
            for (key, value) in keys.as_table().into_iter().flatten() {
                if defaults[&section].get(key) != Some(value) {
                    changed.push((section.clone(), key.clone(), value.clone()));
                }
            }
        }
        changed
    }

    fn to_table(&self) -> Table {
        Table::try_from(self).expect("settings are TOML values")
    }
}

impl Settings {
    /// Gives each key to the struct that declares it. Fails if a key is unknown or has the wrong type.
    pub(super) fn from_table(mut base: Table) -> Result<Self, String> {
        let mut given = BTreeSet::new();
        for (section, keys) in &base {
            given.extend(keys.as_table().into_iter().flatten().map(|(key, _)| format!("{section}.{key}")));
        }
        let trusted_ranges = take_trusted_ranges(&mut base)?;
        let mut added = Table::new();
        for (section, declared) in Added::default().to_table() {
            let Some(Value::Table(keys)) = base.get(&section).cloned() else { continue };
            let (own, rest): (Table, Table) =
                keys.into_iter().partition(|(key, _)| declared.get(key).is_some());
            if rest.is_empty() {
                base.remove(&section);
            } else {
                base.insert(section.clone(), rest.into());
            }
            added.insert(section, own.into());
        }
        let message = |error: toml::de::Error| error.message().to_owned();
        let base = base.try_into().map_err(message)?;
        let added = added.try_into().map_err(message)?;
        Ok(Self { base, added, given, trusted_ranges })
    }

    /// Returns the ranges in `gateway.trusted`.
    #[doc(hidden)]
    pub fn trusted_ranges(&self) -> &[IpNet] {
        &self.trusted_ranges
    }

    /// Fails if a setting would be lost.
    pub(super) fn into_base(self) -> Result<Config, String> {
        if !self.trusted_ranges.is_empty() {
            let why =
                "gateway.trusted has a range, but this program cannot use it; it must call `Settings::load`";
            return Err(why.to_owned());
        }
        match self.added.changed().first() {
            None => Ok(self.base),
            Some((section, key, _)) => Err(format!(
                "{section}.{key} is set, but this program cannot use it; it must call `Settings::load`"
            )),
        }
    }
}

/// Removes the ranges from `gateway.trusted`, and returns them.
fn take_trusted_ranges(table: &mut Table) -> Result<Vec<IpNet>, String> {
    let trusted = table.get_mut("gateway").and_then(|gateway| gateway.get_mut("trusted"));
    let Some(Value::Array(items)) = trusted else { return Ok(Vec::new()) };
    let is_range = |item: &mut Value| item.as_str().is_some_and(|text| text.contains('/'));
    let parse = |item: Value| match item.as_str().and_then(|text| text.parse::<IpNet>().ok()) {
        None => Err("expected an address, or a range such as 172.18.0.0/16".to_owned()),
        Some(range) if range.prefix_len() == 0 => {
            Err(format!("{range} would let every client choose its own address; list only the proxies"))
        }
        Some(range) => Ok(range),
    };
    items.extract_if(.., is_range).map(parse).collect()
}

impl From<Config> for Settings {
    fn from(base: Config) -> Self {
        Self { base, ..Self::default() }
    }
}

impl Deref for Settings {
    type Target = Config;

    fn deref(&self) -> &Config {
        &self.base
    }
}

impl DerefMut for Settings {
    fn deref_mut(&mut self) -> &mut Config {
        &mut self.base
    }
}
