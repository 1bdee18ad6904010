//! One page of a list. If more follow, `next` is the value for the next request's `after`.

use crate::AdminError;
use actors_store::ListPage;
use serde::ser::{Serialize, SerializeMap, Serializer};
use std::str::FromStr;

/// Number of rows read for one page. A full page fits the operator socket's line limit.
pub(crate) const PAGE_ROWS: usize = 250;

/// A result whose rows are in the field `name`.
pub(crate) struct Page<Row> {
    name: &'static str,
    rows: Vec<Row>,
    next: Option<String>,
}

impl<Row> Page<Row> {
    /// Creates the page for `rows`, which were made from the stored page `read`.
    pub(crate) fn new<K: ToString, V>(name: &'static str, rows: Vec<Row>, read: &ListPage<K, V>) -> Self {
        Self { name, rows, next: read.rows.last().filter(|_| read.more).map(|(last, _)| last.to_string()) }
    }
}

impl<Row: Serialize> Serialize for Page<Row> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry(self.name, &self.rows)?;
        self.next.iter().try_for_each(|next| fields.serialize_entry("next", next))?;
        fields.end()
    }
}

/// Parses a request's `after`.
pub(crate) fn after<K: FromStr>(after: Option<String>) -> Result<Option<K>, AdminError> {
    let invalid = |_| AdminError::Usage("after must be the `next` of the previous page".to_owned());
    after.map(|key| key.parse().map_err(invalid)).transpose()
}
