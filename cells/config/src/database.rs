//! The choice of the store's engine.

use super::Settings;

/// The settings of the database in which a node keeps its data, instead of the embedded store.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum DatabaseConfig {
    /// Cassandra or ScyllaDB.
    Cassandra(cells_store_cassandra::Config),
    /// PostgreSQL.
    Postgres(cells_store_postgres::Config),
}

/// Returns the sections' URLs for a value of `--store`, which replaces any other configured database.
pub(super) fn urls(store: &str) -> [(&'static str, &str); 2] {
    match cells_store_postgres::is_url(store.trim_start_matches(['"', '\''])) {
        true => [("cassandra", ""), ("postgres", store)],
        false => [("cassandra", store), ("postgres", "")],
    }
}

impl DatabaseConfig {
    /// Returns the database's URL. It may contain a password.
    pub fn url(&self) -> &str {
        match self {
            Self::Cassandra(config) => &config.url,
            Self::Postgres(config) => &config.url,
        }
    }
}

impl Settings {
    /// Returns the configured database, or `None` for the embedded store.
    pub fn database(&self) -> Option<DatabaseConfig> {
        let cassandra = &self.cassandra;
        let postgres = &self.added.postgres;
        let cassandra = cassandra.is_enabled().then(|| DatabaseConfig::Cassandra(cassandra.clone()));
        cassandra.or_else(|| postgres.is_enabled().then(|| DatabaseConfig::Postgres(postgres.clone())))
    }

    pub(super) fn check_database(&self) -> Result<(), String> {
        match self.database() {
            Some(DatabaseConfig::Cassandra(_)) if self.added.postgres.is_enabled() => {
                Err("cassandra.url and postgres.url are both set; a node has one store".into())
            }
            Some(DatabaseConfig::Cassandra(config)) => {
                config.check().map(drop).map_err(|error| error.to_string())
            }
            Some(DatabaseConfig::Postgres(_)) if self.node.has_role(super::WITNESS_ROLE) => {
                Err("node.roles: a witness has no postgres.url".into())
            }
            Some(DatabaseConfig::Postgres(config)) => config.check().map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }
}
