//! The choice of the store's engine.

use super::{Config, ConfigError};

/// The settings of the database in which a node keeps its data, instead of the embedded store.
#[derive(Debug, Clone)]
pub enum DatabaseConfig {
    /// Cassandra or ScyllaDB.
    Cassandra(cells_store_cassandra::Config),
    /// PostgreSQL.
    Postgres(cells_store_postgres::Config),
    /// MySQL, MariaDB or Vitess.
    MySql(cells_store_mysql::Config),
}

/// Returns the sections' URLs for a value of `--store`, which replaces any other configured database.
pub(super) fn urls(store: &str) -> Result<[(&'static str, &str); 3], ConfigError> {
    let unquoted = store.trim_start_matches(['"', '\'']);
    let named = if cells_store_mysql::is_url(unquoted) {
        "mysql"
    } else if cells_store_postgres::is_url(unquoted) {
        "postgres"
    } else if unquoted.trim().is_empty() || unquoted.to_lowercase().contains("cassandra://") {
        "cassandra"
    } else {
        let expected = "expected a URL that starts with postgres://, mysql:// or cassandra://";
        return Err(ConfigError::Value("--store".to_owned(), expected.to_owned()));
    };
    Ok(["cassandra", "postgres", "mysql"].map(|section| (section, if section == named { store } else { "" })))
}

impl DatabaseConfig {
    /// Returns the database's URL. It may contain a password.
    pub fn url(&self) -> &str {
        match self {
            Self::Cassandra(config) => &config.url,
            Self::Postgres(config) => &config.url,
            Self::MySql(config) => &config.url,
        }
    }

    fn section(&self) -> &'static str {
        match self {
            Self::Cassandra(_) => "cassandra",
            Self::Postgres(_) => "postgres",
            Self::MySql(_) => "mysql",
        }
    }
}

impl Config {
    /// Returns the configured database, or `None` for the embedded store.
    pub fn database(&self) -> Option<DatabaseConfig> {
        self.databases().into_iter().next()
    }

    fn databases(&self) -> Vec<DatabaseConfig> {
        let mut all = Vec::new();
        if self.cassandra.is_enabled() {
            all.push(DatabaseConfig::Cassandra(self.cassandra.clone()));
        }
        if self.postgres.is_enabled() {
            all.push(DatabaseConfig::Postgres(self.postgres.clone()));
        }
        if self.mysql.is_enabled() {
            all.push(DatabaseConfig::MySql(self.mysql.clone()));
        }
        all
    }

    pub(super) fn check_database(&self) -> Result<(), String> {
        match &self.databases()[..] {
            [] => Ok(()),
            [one, other, ..] => Err(format!(
                "{}.url and {}.url are both set; a node has one store",
                one.section(),
                other.section()
            )),
            [DatabaseConfig::Cassandra(config)] => {
                config.check().map(drop).map_err(|error| error.to_string())
            }
            [only] if self.node.has_role(super::WITNESS_ROLE) => {
                Err(format!("node.roles: a witness has no {}.url", only.section()))
            }
            [DatabaseConfig::Postgres(config)] => config.check().map_err(|error| error.to_string()),
            [DatabaseConfig::MySql(config)] => config.check().map_err(|error| error.to_string()),
        }
    }
}
