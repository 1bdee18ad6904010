//! Finds the primary among a URL's hosts, and keeps idle connections to it. Callers limit how many they use.

use crate::config::read_text;
use crate::connection::{Connection, Parameters, only_row};
use crate::error::{Cause, Failure};
use crate::url::{Address, Endpoint};
use crate::{Config, OpenError};
use cluster::host::Host;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use std::time::Duration;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::sync::CancellationToken;

/// How long a search for the primary waits for a host, unless the URL has `connect_timeout`.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A running primary.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Primary {
    /// The index of its host in the URL.
    endpoint: usize,
    /// The time at which its process started.
    start: String,
    /// The same for a primary and its standbys.
    system: String,
    /// Rises with each promotion.
    timeline: i64,
}

#[derive(Default)]
struct Current {
    primary: Primary,
    idle: Vec<Connection>,
    /// Ends all connections to this primary.
    close: CancellationToken,
}

pub(crate) struct Pool {
    pub host: Host,
    pub config: Config,
    /// The schema's name, in quotes.
    pub schema: String,
    endpoints: Vec<Endpoint>,
    tls: MakeRustlsConnect,
    current: Mutex<Current>,
}

impl Pool {
    pub fn new(host: &Host, config: &Config) -> Result<Self, OpenError> {
        config.check()?;
        let Address { endpoints, schema, tls } = Address::parse(&config.url)?;
        let tls = MakeRustlsConnect::new(tls.client_config()?);
        Ok(Self {
            host: host.clone(),
            config: config.clone(),
            schema,
            endpoints,
            tls,
            current: Mutex::default(),
        })
    }

    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.config.timeout_ms)
    }

    pub fn probe_timeout(&self) -> Duration {
        self.endpoints[0].driver.get_connect_timeout().copied().unwrap_or(PROBE_TIMEOUT)
    }

    pub fn has_several_hosts(&self) -> bool {
        self.endpoints.len() > 1
    }

    /// Returns false if the schema, which reports the primary's timeline, did not exist at the last search.
    pub fn knows_lineage(&self) -> bool {
        !self.current.lock().primary.system.is_empty()
    }

    pub fn primary(&self) -> Primary {
        self.current.lock().primary.clone()
    }

    pub fn primary_name(&self) -> &str {
        &self.endpoints[self.current.lock().primary.endpoint].name
    }

    /// Fails if a statement takes longer than the configured limit.
    pub async fn in_time<T>(&self, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        self.host.timeout(self.timeout(), Box::pin(work)).await.unwrap_or_else(|_| {
            let (name, waited) = (self.primary_name(), self.config.timeout_ms);
            let why =
                format!("{name} did not respond within {waited} ms. Check it and its synchronous standby");
            Err(Failure::new(Cause::Unknown, why))
        })
    }

    async fn connect(&self, endpoint: usize, close: CancellationToken) -> Result<Connection, Failure> {
        let mut driver = self.endpoints[endpoint].driver.clone();
        if !self.config.password_file.as_os_str().is_empty() {
            let password = read_text("password_file", &self.config.password_file);
            let password = password.map_err(|error| Failure::new(Cause::NoPrimary, error.to_string()))?;
            driver.password(password.trim_end_matches(['\r', '\n']));
        }
        Connection::open(&self.host, &driver, self.tls.clone(), close).await
    }

    /// Closes the idle connections. They keep the role's settings from the time of their login.
    pub fn close_idle(&self) {
        self.current.lock().idle.clear();
    }

    /// Takes an idle connection to the primary, or opens one.
    pub async fn take(&self) -> Result<Connection, Failure> {
        let (endpoint, close) = {
            let mut current = self.current.lock();
            current.idle.retain(|connection| !connection.is_closed());
            if let Some(connection) = current.idle.pop() {
                return Ok(connection);
            }
            (current.primary.endpoint, current.close.child_token())
        };
        let connected = self.in_time(self.connect(endpoint, close)).await;
        connected.map_err(|failure| Failure { cause: Cause::NoPrimary, ..failure })
    }

    /// Runs one statement on the primary, as a transaction of its own.
    pub async fn query(&self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<Row>, Failure> {
        let connection = self.take().await?;
        let result = self.in_time(connection.query(sql, parameters)).await;
        if !matches!(result, Err(Failure { cause: Cause::Unknown | Cause::NoPrimary, .. })) {
            self.current.lock().idle.push(connection);
        }
        result
    }

    #[cluster::boxed]
    async fn probe(&self, endpoint: usize) -> Result<Primary, Failure> {
        let connection = self.connect(endpoint, CancellationToken::new()).await?;
        let sql = "SELECT pg_is_in_recovery(), pg_postmaster_start_time()::text, to_regproc($1) IS NOT NULL";
        let lineage = format!("{}.lineage", self.schema);
        let row = only_row(connection.query(sql, &[(&lineage, Type::TEXT)]).await?)?;
        if row.try_get(0)? {
            let why = "it is a read-only standby. Name the primary in postgres.url, or promote this server";
            return Err(Failure::new(Cause::NoPrimary, why));
        }
        let mut found = Primary { endpoint, start: row.try_get(1)?, ..Primary::default() };
        if row.try_get(2)? {
            let row = only_row(connection.query(&format!("SELECT * FROM {lineage}()"), &[]).await?)?;
            (found.system, found.timeline) = (row.try_get(0)?, row.try_get(1)?);
        }
        Ok(found)
    }

    /// Asks all hosts at once, and moves to the primary that was promoted last. A replaced primary that still runs
    /// therefore gets no further statement.
    #[cluster::boxed]
    pub async fn find_primary(&self, limit: Duration) -> Result<(), Failure> {
        let known = self.primary();
        let probe = |at: usize| async move { (at, self.host.timeout(limit, self.probe(at)).await) };
        let mut probes: FuturesUnordered<_> = (0..self.endpoints.len()).map(probe).collect();
        let (mut primaries, mut reasons) = (Vec::new(), Vec::new());
        while let Some((at, result)) = probes.next().await {
            let name = &self.endpoints[at].name;
            match result {
                Ok(Ok(found)) if found.system == known.system && found.timeline < known.timeline => {
                    reasons.push(format!("{name}: it was replaced by a failover. Make it a standby"));
                }
                Ok(Ok(found)) => {
                    let is_promoted = found.system == known.system && found.timeline > known.timeline;
                    primaries.push(found);
                    if is_promoted {
                        break;
                    }
                }
                Ok(Err(failure)) => reasons.push(format!("{name}: {}", failure.text)),
                Err(_) => reasons.push(format!("{name}: it did not respond within {limit:?}")),
            }
        }
        let newest = primaries.into_iter().max_by_key(|found| (found.timeline, *found == known));
        let primary = newest.ok_or_else(|| Failure::new(Cause::NoPrimary, reasons.join("; ")))?;
        if primary != known {
            std::mem::replace(&mut *self.current.lock(), Current { primary, ..Current::default() })
                .close
                .cancel();
        }
        Ok(())
    }
}
