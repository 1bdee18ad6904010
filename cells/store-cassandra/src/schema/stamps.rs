//! Finds rows that another program has written.
//!
//! The engine stamps a row with its log's position, and the highest timestamp wins. A plain `INSERT` takes the clock's
//! time, which is higher. If it restores a token's row, a later revocation succeeds but never replaces that row.

use super::Report;
use crate::error::during;
use crate::statement::Table;
use crate::{Database, OpenError, cql};
use scylla::response::PagingState;
use scylla::statement::unprepared::Statement;
use std::ops::ControlFlow;

/// A time in 2017, in microseconds. A log's own timestamps reach it only after 13 million resets.
const FOREIGN_STAMP_MIN: i64 = 1_500_000_000_000_000;
/// The number of rows of each table that are checked by default.
const SAMPLE_ROWS: usize = 100_000;
/// The database loads the values of a page too, and they may be large.
const PAGE_ROWS: i32 = 500;
const ACTION: &str = "read the rows' timestamps";

#[derive(Default)]
struct Scan {
    rows: usize,
    foreign: usize,
    /// The key of the first foreign row.
    example: Option<String>,
    is_whole: bool,
}

impl Database {
    /// Adds a problem to the report for each table that has rows with a clock's timestamp.
    pub(super) async fn check_stamps(&self, all_rows: bool, report: &mut Report) -> Result<(), OpenError> {
        for &table in Table::ALL {
            let name = cql::layout(table).name;
            let scan = self.scan_stamps(table, all_rows).await?;
            if !scan.is_whole {
                report.partly_checked.push(name.to_owned());
            }
            report.problems.extend(scan.example.map(|example| {
                format!(
                    "table {name} has {} row(s) that another program wrote with its own timestamp, such as \
                     {example}. Edits, deletions and revocations have no effect on them. Do not delete them; move \
                     the data to a new keyspace, as docs/operating/cassandra.md describes under \"Restoring rows\"",
                    scan.foreign
                )
            }));
        }
        Ok(())
    }

    async fn scan_stamps(&self, table: Table, all_rows: bool) -> Result<Scan, OpenError> {
        let mut statement =
            Statement::new(cql::select_stamps(&self.keyspace, table)).with_page_size(PAGE_ROWS);
        statement.set_is_idempotent(true);

        let mut scan = Scan::default();
        let mut state = PagingState::start();
        while all_rows || scan.rows < SAMPLE_ROWS {
            let page = Box::pin(self.session.query_single_page(statement.clone(), (), state));
            let (result, paging) = page.await.map_err(during(ACTION))?;
            let result = result.into_rows_result().map_err(during(ACTION))?;
            for row in result.rows::<(&str, i64, &[u8], Option<i64>)>().map_err(during(ACTION))? {
                let (scope, part, key, stamp) = row.map_err(during(ACTION))?;
                scan.rows += 1;
                if stamp >= Some(FOREIGN_STAMP_MIN) {
                    scan.foreign += 1;
                    scan.example
                        .get_or_insert_with(|| format!("('{scope}', {part}, 0x{})", hex::encode(key)));
                }
            }

            match paging.into_paging_control_flow() {
                ControlFlow::Continue(next) => state = next,
                ControlFlow::Break(()) => return Ok(Scan { is_whole: true, ..scan }),
            }
        }
        Ok(scan)
    }
}
