//! What `waggle admin store check` and `waggle cluster health` say about the server.

use crate::connection::only_row;
use crate::error::Failure;
use crate::pool::Pool;
use serde::Serialize;

/// The server's settings, as far as they decide whether an acknowledged write can be lost.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The host and port of the primary.
    pub primary: String,
    /// The version of PostgreSQL.
    pub server_version: String,
    /// The server's `synchronous_standby_names`.
    pub synchronous_standby_names: String,
    /// The number of standbys that are connected.
    pub standbys: i64,
    /// The settings that can lose acknowledged writes, each with its remedy.
    pub unsafe_settings: Vec<String>,
}

/// Any user may read these columns. A sender that has a database serves logical replication, not a standby.
const SETTINGS: &str =
    "SELECT current_setting('server_version'), current_setting('synchronous_standby_names'),
    (SELECT count(*) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid)
        WHERE a.datid IS NULL AND r.application_name NOT IN ('pg_basebackup', 'pg_receivewal')),
    current_setting('fsync')::boolean, current_setting('full_page_writes')::boolean";

impl Report {
    pub(crate) async fn read(pool: &Pool) -> Result<Self, Failure> {
        let row = only_row(pool.query(SETTINGS, &[]).await?)?;
        let (names, standbys): (String, i64) = (row.try_get(1)?, row.try_get(2)?);
        let can_fail_over = standbys > 0 || pool.has_several_hosts();
        let rules: [(bool, &str); 3] = [
            (row.try_get(3)?, "has fsync off, so a power failure can lose acknowledged messages. Turn it on"),
            (
                row.try_get(4)?,
                "has full_page_writes off, so a power failure can damage the store. Turn it on",
            ),
            (
                !names.is_empty() || !can_fail_over,
                "waits for no standby, so a failover can lose acknowledged messages. Set synchronous_standby_names",
            ),
        ];
        let broken = rules.into_iter().filter(|(is_met, _)| !is_met);
        Ok(Self {
            primary: pool.primary_name().to_owned(),
            server_version: row.try_get(0)?,
            synchronous_standby_names: names,
            standbys,
            unsafe_settings: broken
                .map(|(_, text)| format!("PostgreSQL {text}, or set postgres.accept_unsafe_settings"))
                .collect(),
        })
    }
}
