//! A connection to the database, before the engine uses it: its checks, and the creation of the schema.

use crate::connection::only_row;
use crate::error::Failure;
use crate::pool::Pool;
use crate::session::Session;
use crate::{Config, OpenError, PostgresStore, Report};
use cluster::host::Host;
use std::sync::Arc;
use std::time::Duration;
use tokio_postgres::types::{FromSqlOwned, Type};

/// The version of the tables and functions that this build creates.
pub const SCHEMA_VERSION: i32 = 1;
/// After a promotion, a starting process waits this many times for a running one to confirm that nothing was lost.
const CONFIRMATION_POLLS: u32 = 20;
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(300);

/// A connection to the primary of a database.
pub struct Database(Arc<Pool>);

impl Database {
    /// Finds the primary and logs in. Changes nothing.
    #[cluster::boxed]
    pub async fn connect(host: &Host, config: &Config) -> Result<Self, OpenError> {
        let pool = Pool::new(host, config)?;
        pool.find_primary(pool.timeout().max(pool.probe_timeout())).await?;
        Ok(Self(Arc::new(pool)))
    }

    /// Reads the server's settings.
    #[cluster::boxed]
    pub async fn report(&self) -> Result<Report, OpenError> {
        Ok(Report::read(&self.0).await?)
    }

    /// Runs a query for one value. `$1` and `{schema}` are the schema's name.
    async fn value<T: FromSqlOwned>(&self, sql: &str) -> Result<T, Failure> {
        let (sql, schema) = (sql.replace("{schema}", &self.0.schema), &self.0.schema);
        Ok(only_row(self.0.query(&sql, &[(schema, Type::TEXT)]).await?)?.try_get(0)?)
    }

    /// Returns the version of the schema, or 0 if there is none. Fails if this build cannot use it.
    #[cluster::boxed]
    pub async fn schema_version(&self) -> Result<i32, OpenError> {
        if self.value("SELECT to_regclass($1 || '.store') IS NULL").await? {
            return Ok(0);
        }
        let found = self.value("SELECT version FROM {schema}.store").await?;
        if found > SCHEMA_VERSION { Err(OpenError::NewerSchema(found)) } else { Ok(found) }
    }

    /// Fails unless this user could create the schema, or write to its tables. Changes nothing.
    #[cluster::boxed]
    pub async fn check_writable(&self) -> Result<(), OpenError> {
        let attempt = |(table, column): (&str, &str)| {
            let table = format!("{}.{table}", self.0.schema);
            format!(
                "INSERT INTO {table} SELECT * FROM {table} WHERE false ON CONFLICT ({column}) DO NOTHING;
                 DELETE FROM {table} WHERE false; UPDATE {table} SET {column} = {column} WHERE false;"
            )
        };
        let tables =
            [("head", "key"), ("state", "key"), ("history", "key"), ("writer", "id"), ("store", "id")];
        let script = self.pending_script().await?.unwrap_or_else(|| tables.map(attempt).concat());
        self.run_script(&format!("BEGIN; {script} ROLLBACK")).await
    }

    async fn run_script(&self, script: &str) -> Result<(), OpenError> {
        let connection = self.0.take().await?;
        Ok(self.0.in_time(connection.run_script(script)).await?)
    }

    /// Returns the statements that [`Self::migrate`] would run, if any.
    #[cluster::boxed]
    pub async fn pending_script(&self) -> Result<Option<String>, OpenError> {
        if self.schema_version().await? == SCHEMA_VERSION {
            return Ok(None);
        }
        // `IF NOT EXISTS` would need the right to create schemas, even if this one exists.
        let is_missing = self.value("SELECT to_regnamespace($1) IS NULL").await?;
        let first = if is_missing { "CREATE SCHEMA {schema};\n" } else { "" };
        Ok(Some([first, include_str!("schema.sql")].concat().replace("{schema}", &self.0.schema)))
    }

    /// Creates the schema in one transaction, unless it exists.
    #[cluster::boxed]
    pub async fn migrate(&self) -> Result<(), OpenError> {
        let Some(script) = self.pending_script().await? else { return Ok(()) };
        let created = self.run_script(&script).await;
        // All nodes of a new cluster try at once, and all but one fail.
        if self.schema_version().await? != SCHEMA_VERSION {
            created?;
        }
        Ok(())
    }

    /// Creates a missing schema, and attaches this process to the store.
    #[cluster::boxed]
    pub async fn open(&self) -> Result<PostgresStore, OpenError> {
        self.migrate().await?;
        self.check_writable().await?;
        if !self.0.knows_lineage() {
            self.0.find_primary(self.0.timeout()).await?;
        }
        for _ in 0..CONFIRMATION_POLLS {
            if self.value("SELECT lineage = {schema}.lineage()::text FROM {schema}.store").await? {
                break;
            }
            self.0.host.sleep(CONFIRMATION_INTERVAL).await;
        }
        Ok(PostgresStore::new(Session::start(self.0.clone()).await?))
    }
}
