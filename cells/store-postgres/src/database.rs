//! A connection to the database, before the engine uses it: its checks, and the creation of the schema.

use crate::completeness;
use crate::pool::Pool;
use crate::schema::Functions;
use crate::session::Session;
use crate::{Config, OpenError, PostgresStore, Report, schema};
use cluster::host::Host;
use std::sync::Arc;
use std::time::Duration;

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

    /// Reads the server's settings, and asks the URL's other hosts for their role.
    #[cluster::boxed]
    pub async fn report(&self) -> Result<Report, OpenError> {
        Ok(Report::read(&self.0, self.0.take().await?).await?)
    }

    /// Returns the version of the schema, or 0 if there is none. Fails if this build cannot use it.
    #[cluster::boxed]
    pub async fn schema_version(&self) -> Result<i32, OpenError> {
        schema::version(&self.0).await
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
        let script = match self.schema_version().await? {
            0 => self.pending_script().await?.unwrap_or_default(),
            _ => tables.map(attempt).concat(),
        };
        self.run_script(&format!("BEGIN; {script} ROLLBACK")).await
    }

    /// Fails if a restore or a copy has left a table empty or has not finished. With `all_rows`, it also looks for
    /// every event and message. Changes nothing.
    #[cluster::boxed]
    pub async fn check_complete(&self, all_rows: bool) -> Result<(), OpenError> {
        if self.schema_version().await? == 0 {
            return Ok(());
        }
        completeness::Tables::read(&self.0).await?.check_all()?;
        if all_rows {
            completeness::check_logs(&self.0).await?;
        }
        Ok(())
    }

    async fn run_script(&self, script: &str) -> Result<(), OpenError> {
        let connection = self.0.take().await?;
        Ok(self.0.in_time(connection.run_script(script)).await?)
    }

    /// Returns the statements that [`Self::migrate`] would run, if any.
    #[cluster::boxed]
    pub async fn pending_script(&self) -> Result<Option<String>, OpenError> {
        schema::migration_script(&self.0).await
    }

    /// Creates the schema, or brings it to this build's version, in one transaction. Fails while a node of 0.3.0 runs.
    #[cluster::boxed]
    pub async fn migrate(&self) -> Result<(), OpenError> {
        let Some(script) = self.pending_script().await? else { return Ok(()) };
        let migrated = self.run_script(&script).await;
        // Another process may have done the same.
        if self.pending_script().await?.is_some() {
            migrated?;
        }
        Ok(())
    }

    /// Creates the schema, or replaces the functions of an earlier build. Returns the functions that it then has.
    async fn prepare(&self) -> Result<Functions, OpenError> {
        let Some(script) = schema::start_script(&self.0).await? else { return Ok(Functions::Current) };
        let Err(error) = self.run_script(&script).await else { return Ok(Functions::Current) };
        // All nodes of a new cluster try at once, and all but one fail.
        if schema::start_script(&self.0).await?.is_none() {
            return Ok(Functions::Current);
        }
        // A user that may write to the tables, but does not own the functions, can go on as before.
        if !schema::has_usable_old_functions(&self.0).await? {
            return Err(error);
        }
        tracing::warn!(%error, "cannot replace the schema's functions; do not rename the schema");
        Ok(Functions::Released)
    }

    /// Creates a missing schema, and attaches this process to the store.
    #[cluster::boxed]
    pub async fn open(&self) -> Result<PostgresStore, OpenError> {
        let functions = self.prepare().await?;
        self.check_writable().await?;
        // The first write would fill an empty table, and so hide the fault.
        completeness::Tables::read(&self.0).await?.check_data()?;
        // The first search had no lineage if the schema was new, and that of another schema if it was renamed.
        self.0.refresh_lineage().await?;
        for _ in 0..CONFIRMATION_POLLS {
            let is_confirmed = "SELECT lineage = {schema}.lineage()::text FROM {schema}.store";
            if schema::value(&self.0, is_confirmed).await? {
                break;
            }
            self.0.host.sleep(CONFIRMATION_INTERVAL).await;
        }
        let version = self.schema_version().await?;
        Ok(PostgresStore::new(Session::start(self.0.clone(), functions).await?, version))
    }
}
