//! A connection to the database, before the engine uses it: its checks, and the creation of the table.

use crate::client::{Client, Purpose, Shards};
use crate::error::not_sent;
use crate::link::ShardLink;
use crate::schema::Schema;
use crate::{Config, OpenError, Report};
use actors_store::StoreError;
use actors_store::keys::Key;
use cells_store_rows::completeness::{count_incomplete_logs, unfinished_copy};
use cells_store_rows::shards::{Cause, Failure, Link, Operation, Session, Shard, Verb};
use cells_store_rows::{Entry, Filter, Range, RowStore, after};
use cluster::host::Host;
use mysql_async::prelude::Queryable;
use std::sync::Arc;
use std::time::Duration;

/// Vitess takes a moment to learn of a new table or vindex. Their creation is tried this often, at this interval.
const CREATION_ATTEMPTS_MAX: u32 = 20;
const CREATION_INTERVAL: Duration = Duration::from_millis(250);
/// The first byte of the keys with which a transaction is tried. No stored row has it.
const TRIAL_KIND: u8 = 0xfe;
const IGNORES_CONDITIONS: &str = "the server has committed a transaction whose condition failed. Waggle needs MySQL \
    8.0.16 or later, MariaDB or Vitess, with the table's CHECK constraint enforced and InnoDB as its engine";

/// A connection to a database or a keyspace.
pub struct Database(Arc<Client>);

/// The store in a MySQL database. Clones share the connections, which close with the last clone.
#[derive(Clone)]
pub struct MySqlStore {
    client: Arc<Client>,
    session: Session,
    rows: RowStore,
}

impl MySqlStore {
    /// Returns the store's logs, views and claims.
    pub fn rows(&self) -> &RowStore {
        &self.rows
    }

    /// Returns this process's attachment to the shards.
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Reads the servers' settings.
    #[cluster::boxed]
    pub async fn report(&self) -> Result<Report, StoreError> {
        Report::read(&self.client).await.map_err(Failure::of_read)
    }
}

/// Reads of a shard by a process that is not attached to it.
struct Inspection<'a> {
    client: &'a Client,
    link: ShardLink,
    server: u64,
}

impl Inspection<'_> {
    async fn read(&self, ranges: &[Range]) -> Result<Vec<Vec<Entry>>, Failure> {
        self.client.in_time(self.link.read(self.server, &Vec::from_iter(ranges), Filter::default())).await
    }

    async fn has(&self, key: &Key) -> Result<bool, Failure> {
        Ok(!self.read(&[Range::single(key)]).await?[0].is_empty())
    }

    async fn count_incomplete_logs(&self) -> Result<usize, OpenError> {
        let read = |ranges: Vec<Range>| async move { self.read(&ranges).await.map_err(Failure::of_read) };
        Ok(count_incomplete_logs(read).await?)
    }
}

impl Database {
    /// Logs in. Changes nothing.
    #[cluster::boxed]
    pub async fn connect(host: &Host, config: &Config) -> Result<Self, OpenError> {
        Ok(Self(Arc::new(Client::connect(host, config).await?)))
    }

    /// Reads the servers' settings.
    #[cluster::boxed]
    pub async fn report(&self) -> Result<Report, OpenError> {
        Ok(Report::read(&self.0).await?)
    }

    async fn schema(&self) -> Result<Schema, OpenError> {
        self.0.in_time(async { Schema::read(&self.0, &self.0.shards().await?[0]).await }).await
    }

    /// Returns the version of the table, or 0 if there is none. Fails if this build cannot use it.
    #[cluster::boxed]
    pub async fn schema_version(&self) -> Result<u8, OpenError> {
        Ok(self.schema().await?.version)
    }

    /// Returns the statements that [`Self::migrate`] would run.
    #[cluster::boxed]
    pub async fn pending_statements(&self) -> Result<Vec<String>, OpenError> {
        Ok(self.schema().await?.pending(&self.0))
    }

    /// Creates the table, and on Vitess its vindex.
    #[cluster::boxed]
    pub async fn migrate(&self) -> Result<(), OpenError> {
        let mut failure = Failure::new(Cause::NotSent, "the new table has not appeared; repeat the command");
        let mut has_run = None;
        for _ in 0..CREATION_ATTEMPTS_MAX {
            // Each statement must show before the next. A row without the vindex could reach a wrong shard.
            let pending = self.pending_statements().await?;
            let Some(statement) = pending.first() else { return Ok(()) };

            let run = async {
                let mut connection = self.0.open(Purpose::Writes(&self.0.shards().await?[0])).await?;
                connection.query_drop(statement).await.map_err(not_sent)
            };
            match self.0.in_time(run).await {
                Ok(()) if has_run.replace(statement.clone()).as_ref() != Some(statement) => continue,
                Ok(()) => {}
                Err(error) if self.0.is_vitess => failure = error,
                Err(error) => return Err(error.into()),
            }
            self.0.host.sleep(CREATION_INTERVAL).await;
        }
        Err(OpenError::Failed(format!(
            "{}. `waggle admin store migrate --dry-run` prints the statements",
            failure.text
        )))
    }

    async fn inspect(&self, shard: &Shard) -> Result<Inspection<'_>, Failure> {
        let link = ShardLink::new(self.0.clone(), shard.clone());
        let server = self.0.in_time(link.server()).await?.id;
        Ok(Inspection { client: &self.0, link, server })
    }

    /// Fails unless this user can write to every shard, and a failed condition undoes its transaction there. Changes
    /// nothing.
    #[cluster::boxed]
    pub async fn check_writable(&self) -> Result<(), OpenError> {
        if !self.pending_statements().await?.is_empty() {
            return Ok(());
        }

        for shard in self.0.in_time(self.0.shards()).await? {
            let key = |number: u8| Key::default().u8(TRIAL_KIND).u16(shard.first.number()).u8(number);
            let operation =
                |verb, key: Key, operand| Operation::new(verb, shard.first, key.bytes(), vec![1], operand);
            // The removal touches the first row, so the condition is in a later statement than the second row.
            let operations = [
                operation(Verb::Put, key(0), Vec::new()),
                operation(Verb::Put, key(1), Vec::new()),
                operation(Verb::Delete, key(0), after(key(0).bytes())),
                operation(Verb::Swap, key(2), vec![2]),
            ];

            let inspection = self.inspect(&shard).await?;
            match self.0.in_time(inspection.link.commit(inspection.server, &operations)).await {
                Err(failure) if failure.cause != Cause::Conflict => return Err(failure.into()),
                Err(_) if !inspection.has(&key(1)).await? => {}
                _ => {
                    let all = Key::default().u8(TRIAL_KIND).u16(shard.first.number());
                    let removal = [operation(Verb::Delete, all.clone(), all.end())];
                    self.0.in_time(inspection.link.commit(inspection.server, &removal)).await?;
                    return Err(OpenError::Failed(IGNORES_CONDITIONS.into()));
                }
            }
        }
        Ok(())
    }

    /// Fails if a restore or a copy has not finished. With `all_rows`, it also looks for every event and message.
    /// Changes nothing.
    #[cluster::boxed]
    pub async fn check_complete(&self, all_rows: bool) -> Result<(), OpenError> {
        if self.schema_version().await? == 0 {
            return Ok(());
        }

        let mut lacking = 0;
        for shard in self.0.in_time(self.0.shards()).await? {
            let inspection = self.inspect(&shard).await?;
            if inspection.has(&unfinished_copy()).await? {
                return Err(OpenError::UnfinishedCopy);
            }
            if all_rows {
                lacking += inspection.count_incomplete_logs().await?;
            }
        }

        if lacking > 0 {
            let why = format!(
                "the table was restored only in part: {lacking} logs lack events or messages. Restore it again"
            );
            return Err(OpenError::Failed(why));
        }
        Ok(())
    }

    /// Creates a missing table, and attaches this process to the store.
    #[cluster::boxed]
    pub async fn open(&self) -> Result<MySqlStore, OpenError> {
        self.migrate().await?;
        self.check_writable().await?;

        let client = self.0.clone();
        let shards = Arc::new(Shards(client.clone()));
        let session =
            Session::start(&client.host, shards, client.timeout(), client.config.connections_max).await?;
        Ok(MySqlStore { client, rows: session.store(), session })
    }
}
