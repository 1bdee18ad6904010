//! One connection to a server. Each statement is unnamed and takes one round trip, so a pooler may give the next one
//! to another server process.

use crate::error::{Cause, Failure};
use cluster::host::Host;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Row};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The server's function that warns when a commit's wait for the standby is cancelled. The warning's text depends on
/// the server's language, and its code is the general one.
const STANDBY_WAIT_ROUTINE: &str = "SyncRepWaitForLSN";

pub(crate) type Parameters<'a> = &'a [(&'a (dyn ToSql + Sync), Type)];

/// Dropping it closes the socket, even if the server does not respond.
pub(crate) struct Connection {
    client: Client,
    has_unconfirmed_commit: Arc<AtomicBool>,
    _close: DropGuard,
}

impl Connection {
    /// Connects and logs in. Cancelling `close` ends the connection, and fails its statement.
    #[cluster::boxed]
    pub async fn open(
        host: &Host,
        config: &tokio_postgres::Config,
        tls: MakeRustlsConnect,
        close: CancellationToken,
    ) -> Result<Self, Failure> {
        let connected = close.run_until_cancelled(Box::pin(config.connect(tls))).await;
        let (client, mut socket) =
            connected.ok_or(Failure::new(Cause::NoPrimary, "the primary has changed"))??;
        let has_unconfirmed_commit = Arc::new(AtomicBool::new(false));
        let (flag, closed) = (has_unconfirmed_commit.clone(), close.clone());
        // The driver yields a notice before it delivers the end of that statement's result.
        let drive = Box::pin(async move {
            while let Some(Ok(message)) = poll_fn(|context| socket.poll_message(context)).await {
                if matches!(message, AsyncMessage::Notice(notice) if notice.routine() == Some(STANDBY_WAIT_ROUTINE))
                {
                    flag.store(true, SeqCst);
                }
            }
        });
        host.spawn("postgres connection", async move { _ = closed.run_until_cancelled(drive).await });
        Ok(Self { client, has_unconfirmed_commit, _close: close.drop_guard() })
    }

    pub fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    pub async fn query(&self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<Row>, Failure> {
        let rows = self.client.query_typed(sql, parameters).await;
        if self.has_unconfirmed_commit.swap(false, SeqCst) {
            return Err(Failure::new(Cause::Unknown, "the commit's wait for the standby was cancelled"));
        }
        Ok(rows?)
    }

    /// Runs several statements that return nothing.
    pub async fn run_script(&self, sql: &str) -> Result<(), Failure> {
        Ok(self.client.batch_execute(sql).await?)
    }
}

/// Returns the row of a statement that yields exactly one.
pub(crate) fn only_row(mut rows: Vec<Row>) -> Result<Row, Failure> {
    rows.pop()
        .ok_or_else(|| Failure::new(Cause::Unknown, "a row of Waggle's schema is missing; restore a backup"))
}
