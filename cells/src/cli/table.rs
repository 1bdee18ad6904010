//! Formats responses as tables. A missing value is shown as a dash.

use super::terminal::escape;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The width at which the choices of a setting wrap.
const TERMINAL_COLUMNS: usize = 80;

/// Formats a value for a table cell, as it appears in JSON.
pub(super) fn cell(value: &impl Serialize) -> String {
    match json!(value) {
        Value::Null => "-".to_owned(),
        Value::String(text) => escape(&text),
        other => escape(&other.to_string()),
    }
}

/// Formats values of any types as the cells of a row.
macro_rules! row {
    ($($value:expr),+ $(,)?) => { vec![$($crate::cli::table::cell(&$value)),+] };
}
pub(super) use row;

/// Formats a duration in its two largest units.
pub(super) fn span(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m{:02}s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{}h{:02}m", seconds / 3600, seconds / 60 % 60),
        _ => format!("{}d{:02}h", seconds / 86_400, seconds / 3600 % 24),
    }
}

/// Formats a table whose columns are as wide as their contents.
pub(super) fn table(head: &[&str], rows: Vec<Vec<String>>) -> String {
    let head = head.iter().map(|name| (*name).to_owned()).collect();
    let all: Vec<Vec<String>> = std::iter::once(head).chain(rows).collect();
    let columns = all.iter().map(Vec::len).max().unwrap_or_default();
    let wide = |at: usize| all.iter().filter_map(|row| row.get(at)).map(|text| text.chars().count()).max();
    let widths: Vec<usize> = (0..columns).map(|at| wide(at).unwrap_or_default()).collect();
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(text, width)| format!("{text:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    all.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Formats a list of objects with one column per field. The name, id, node and state columns come first.
pub(super) fn listing(rows: &[Value]) -> String {
    let Some(first) = rows.first().and_then(Value::as_object) else { return "none".to_owned() };
    let mut names: Vec<&str> = first.keys().map(String::as_str).collect();
    names.sort_by_key(|name| ["name", "setting", "value", "id", "node", "state"].map(|first| *name != first));
    let head: Vec<String> = names.iter().map(|name| name.to_uppercase().replace('_', " ")).collect();
    let head: Vec<&str> = head.iter().map(String::as_str).collect();
    table(&head, rows.iter().map(|row| names.iter().map(|name| cell(&row[name])).collect()).collect())
}

/// A row of `settings show`.
#[derive(Deserialize)]
pub(super) struct Setting {
    setting: String,
    value: String,
    default: String,
    choices: Vec<String>,
}

/// Formats a workspace's settings. A long value, such as a URL, widens only its own line.
pub(super) fn settings(rows: &[Setting]) -> String {
    let start = |[setting, value, default]: [String; 3]| format!("{setting:<16}  {value:<10}  {default:<8} ");
    let mut lines = vec![start(["SETTING", "VALUE", "DEFAULT"].map(String::from)) + " CHOICES"];
    for row in rows {
        let mut line = start([&row.setting, &row.value, &row.default].map(cell));
        for choice in row.choices.iter().map(cell) {
            if line.len() + choice.len() >= TERMINAL_COLUMNS {
                lines.push(std::mem::replace(&mut line, start(Default::default())));
            }
            line = format!("{line} {choice}");
        }
        lines.push(line.trim_end().to_owned());
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_fit_their_contents() {
        let rows = vec![vec!["node-1".into(), "7".into()], vec!["n".into(), "1024".into()]];
        assert_eq!(table(&["NODE", "SLOTS"], rows), "NODE    SLOTS\nnode-1  7\nn       1024");
    }

    #[test]
    fn a_listing_has_a_column_for_each_field() {
        let row = json!({ "domain": "acme", "id": "T1", "name": "Acme Inc", "users": 7 });
        assert_eq!(listing(&[row]), "NAME      ID  DOMAIN  USERS\nAcme Inc  T1  acme    7");
        assert_eq!(listing(&[]), "none");
    }

    #[test]
    fn durations_use_their_two_largest_units() {
        let formatted = [5, 65, 3_700, 90_061].map(span);
        assert_eq!(formatted, ["5s", "1m05s", "1h01m", "1d01h"]);
    }
}
