//! Finds out what a schema has, and which statements bring it to this build's tables and functions.

use crate::OpenError;
use crate::connection::only_row;
use crate::error::Failure;
use crate::pool::Pool;
use tokio_postgres::types::{FromSqlOwned, Type};

/// The version of the schema that this build creates. In version 2, the events of users' logs have no rows for their
/// idempotency keys. The tables and the functions' arguments are those of version 1, which this build also uses.
pub const SCHEMA_VERSION: i32 = 2;

const FUNCTIONS: &str = include_str!("functions.sql");
const TABLES: &str = include_str!("schema.sql");
/// The words in braces in the scripts, in the order of their replacement.
const WORDS: [(&str, &str); 4] = [
    // The search path with which a function finds the tables of the schema that its caller has named.
    ("{search_path}", r#"format('%I, pg_temp', split_part(current_query(), '"', 2))"#),
    // Selects the caller's row of `writer`, unless it has lost commits. `Functions::writer_id` explains the range.
    (
        "{own_row}",
        "id BETWEEN writer_id + known_commits / {commits_per_id} * {moves} AND writer_id + 4294967295 * {moves} \
         AND commits >= known_commits",
    ),
    // 1 if the caller's row moves to further ids, and 0 for a node of 0.3.0.
    ("{moves}", "(writer_id & 4294967295 = 0)::integer"),
    ("{commits_per_id}", "256"),
];
/// Whether all six functions exist and take their schema from the caller, and `write` takes sets.
const HAS_CURRENT_FUNCTIONS: &str = "SELECT count(*) = 6 FROM pg_proc
    WHERE pronamespace = to_regnamespace($1) AND strpos(prosrc, 'current_query()') > 0
    AND (proname IN ('attach', 'begin_write', 'lineage', 'mark_active', 'read')
        OR proname = 'write' AND strpos(prosrc, 'WG003') > 0)";
/// A node of 0.3.0 would miss the keys that version 2 leaves out. `write` refuses one that this check overlooks.
const RAISE_VERSION: &str = "
DO $$ BEGIN
  IF EXISTS (
    SELECT FROM {schema}.writer WHERE seen > now() - interval '5 s' AND id & 4294967295 <> commits / {commits_per_id}
  ) THEN
    RAISE 'a node of 0.3.0 has used the schema in the last 5 s, so nothing was changed. '
      'Upgrade all nodes first, or wait and repeat the command';
  END IF;
END $$;
UPDATE {schema}.store SET version = 2;
";
/// Whether the functions of 0.3.0 name the schema that they are in.
const NAMES_OWN_TABLES: &str = "SELECT EXISTS (
    SELECT FROM pg_proc WHERE oid = to_regproc($1 || '.attach') AND strpos(prosrc, $1 || '.store') > 0)";
/// Where the timeline is withheld, 0.3.0 stored a shorter lineage. The longer one must not count as a restore.
const TRANSLATE_LINEAGE: &str = "
UPDATE {schema}.store SET lineage = {schema}.lineage()::text WHERE lineage = format('(%s/%s,0)',
  (SELECT oid FROM pg_database WHERE datname = current_database()), '{schema}.head'::regclass::oid);
";

/// Runs a query for one value. `$1` and `{schema}` are the schema's name.
pub(crate) async fn value<T: FromSqlOwned>(pool: &Pool, sql: &str) -> Result<T, Failure> {
    let sql = sql.replace("{schema}", &pool.schema);
    Ok(only_row(pool.query(&sql, &[(&pool.schema, Type::TEXT)]).await?)?.try_get(0)?)
}

/// Returns the version of the schema, or 0 if there is none. Fails if this build cannot use it.
pub(crate) async fn version(pool: &Pool) -> Result<i32, OpenError> {
    if value(pool, "SELECT to_regclass($1 || '.store') IS NULL").await? {
        return Ok(0);
    }
    let found = value(pool, "SELECT version FROM {schema}.store").await?;
    if found > SCHEMA_VERSION { Err(OpenError::NewerSchema(found)) } else { Ok(found) }
}

/// The functions that a process calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Functions {
    Current,
    /// Those of 0.3.0, which this user may not replace. They take no single keys, sets or upkeep.
    Released,
}

impl Functions {
    /// Returns a process's id in the table `writer`.
    ///
    /// Each commit updates the process's row. An open snapshot keeps all versions of it, and a lookup by its id would
    /// visit them all. The row of an id whose lower half is zero therefore moves to the next id every 256 commits, and
    /// lookups start at the id of the known count.
    pub fn writer_id(self, random: u64) -> i64 {
        match self {
            Self::Current => (random << 32).cast_signed(),
            Self::Released => (random | 1 << 31).cast_signed(),
        }
    }
}

fn expand(pool: &Pool, script: &str) -> String {
    let script = WORDS.iter().fold(script.to_owned(), |script, (word, text)| script.replace(word, text));
    script.replace("{schema}", &pool.schema)
}

/// Returns the statements that create the schema, or that replace the functions of an earlier build, if it needs any.
/// Nodes of that build can still use the schema afterwards.
pub(crate) async fn start_script(pool: &Pool) -> Result<Option<String>, OpenError> {
    let parts = if version(pool).await? > 0 {
        if value(pool, HAS_CURRENT_FUNCTIONS).await? {
            return Ok(None);
        }
        [FUNCTIONS, TRANSLATE_LINEAGE].concat()
    } else {
        // `IF NOT EXISTS` would need the right to create schemas, even if this one exists.
        let is_missing = value(pool, "SELECT to_regnamespace($1) IS NULL").await?;
        let first = if is_missing { "CREATE SCHEMA {schema};\n" } else { "" };
        [first, FUNCTIONS, "\n", TABLES].concat()
    };
    Ok(Some(expand(pool, &parts)))
}

/// Like [`start_script`], and also raises the schema's version.
pub(crate) async fn migration_script(pool: &Pool) -> Result<Option<String>, OpenError> {
    let start = start_script(pool).await?;
    if version(pool).await? != 1 {
        return Ok(start);
    }
    Ok(Some(start.unwrap_or_default() + &expand(pool, RAISE_VERSION)))
}

/// Returns whether the schema has the functions of 0.3.0, and still the name that they were created with.
pub(crate) async fn has_usable_old_functions(pool: &Pool) -> Result<bool, OpenError> {
    Ok(version(pool).await? == 1 && value(pool, NAMES_OWN_TABLES).await?)
}
