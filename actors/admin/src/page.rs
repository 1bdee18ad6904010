//! One page of a list. If more follow, `next` is the value for the next request's `after`.

use crate::AdminError;
use actors_store::{ListPage, StoreError};
use serde::ser::{Serialize, SerializeMap, Serializer};
use std::str::FromStr;

/// Number of rows read for one page. A full page fits the operator socket's line limit.
pub(crate) const PAGE_ROWS: usize = 250;
/// Maximum number of reads for one page of a filtered list. After them the page is returned, even if it is empty.
const SCAN_READS_MAX: usize = 40;

/// A result whose rows are in the field `name`.
pub(crate) struct Page<Row> {
    name: &'static str,
    rows: Vec<Row>,
    next: Option<String>,
}

impl<Row> Page<Row> {
    /// Creates the page for `rows`, which were made from the stored page `read`.
    pub(crate) fn new<K: ToString, V>(name: &'static str, rows: Vec<Row>, read: &ListPage<K, V>) -> Self {
        let next = if read.more { read.rows.last().map(|(last, _)| last.to_string()) } else { None };
        Self { name, rows, next }
    }

    /// Creates the page that starts `rows`, which are all the remaining ones.
    pub(crate) fn first_of(name: &'static str, mut rows: Vec<Row>, key: impl Fn(&Row) -> String) -> Self {
        let next = (rows.len() > PAGE_ROWS).then(|| key(&rows[PAGE_ROWS - 1]));
        rows.truncate(PAGE_ROWS);
        Self { name, rows, next }
    }

    /// Creates the only page of a list.
    pub(crate) fn whole(name: &'static str, rows: Vec<Row>) -> Self {
        Self { name, rows, next: None }
    }

    /// Creates the page for the result of [`scan`].
    pub(crate) fn until(name: &'static str, rows: Vec<Row>, next: Option<impl ToString>) -> Self {
        Self { name, rows, next: next.map(|key| key.to_string()) }
    }
}

/// Reads up to `limit` wanted rows. Also returns the key after which the next page starts, if there may be one.
pub(crate) async fn scan<K: Clone, V, Read: Future<Output = Result<ListPage<K, V>, StoreError>>>(
    read: impl Fn(Option<K>) -> Read,
    mut after: Option<K>,
    limit: Option<u64>,
    is_wanted: impl Fn(&K, &V) -> bool,
) -> Result<(Vec<(K, V)>, Option<K>), AdminError> {
    let limit = limit.map_or(PAGE_ROWS, |limit| limit.clamp(1, PAGE_ROWS as u64) as usize);
    let mut found = Vec::new();
    for _ in 0..SCAN_READS_MAX {
        let page = read(after).await?;
        after = if page.more { page.rows.last().map(|(key, _)| key.clone()) } else { None };
        found.extend(page.rows.into_iter().filter(|(key, row)| is_wanted(key, row)));
        if found.len() > limit {
            found.truncate(limit);
            after = found.last().map(|(key, _)| key.clone());
        }
        if found.len() == limit || after.is_none() {
            break;
        }
    }
    Ok((found, after))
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
