//! Compares a stored row with its expected value and describes the difference.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

/// Number of characters of a long row shown on each side of the first difference.
const AROUND: usize = 160;

/// Compares two values. `row` returns the name of the view and row for the error.
pub(super) fn same<T: PartialEq + Debug>(
    row: impl FnOnce() -> String,
    has: &T,
    expected: &T,
) -> Result<(), String> {
    if has == expected {
        return Ok(());
    }
    let has = format!("{has:?}");
    let expected = format!("{expected:?}");
    let first = has.chars().zip(expected.chars()).take_while(|(a, b)| a == b).count();
    let has = excerpt(&has, first);
    let expected = excerpt(&expected, first);
    Err(format!("{}: the store has {has}, the log implies {expected}", row()))
}

/// Compares all rows of a view by key, and reports the first that differs.
pub(super) fn maps<K: Ord + Debug, V: PartialEq + Debug>(
    view: &str,
    has: &BTreeMap<K, V>,
    expected: &BTreeMap<K, V>,
) -> Result<(), String> {
    let keys: BTreeSet<&K> = has.keys().chain(expected.keys()).collect();
    keys.into_iter()
        .try_for_each(|key| same(|| format!("{view}, {key:?}"), &has.get(key), &expected.get(key)))
}

/// Returns the part of a text around a position.
fn excerpt(text: &str, position: usize) -> String {
    let from = if text.chars().count() > 2 * AROUND { position.saturating_sub(AROUND) } else { 0 };
    let part: String = text.chars().skip(from).take(2 * AROUND).collect();
    let before = if from > 0 { "…" } else { "" };
    let after = if text.chars().count() > from + 2 * AROUND { "…" } else { "" };
    format!("{before}{part}{after}")
}
