//! Checks that `docs/reference/web-api.md` matches the server's methods. `WAGGLE_TABLE=write` regenerates it.

use super::tour::{TOUR, declared, substitute};
use crate::prelude::in_process::*;
use actors::methods::{METHODS, TABLE, ignored};
use actors_api::args::Entry;
use actors_api::method::Method;
use actors_context::rate_limits::Tier;
use serde_json::Map;
use std::env;

/// The columns that come from the server. The SDK tests (`tests/sdk`) generate the client columns.
const NAMES: [&str; 4] = ["method", "required arguments", "scopes (any one)", "calls per minute"];
/// The methods' sections follow this line.
const MARKER: &str = "<!-- generated -->\n";

fn cells(method: &Method) -> [String; 4] {
    let coded = |words: &[&str]| words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(" ");
    let rate = match method.tier {
        Tier::T1 => "1",
        Tier::T2 => "20",
        Tier::T3 => "50",
        Tier::T4 => "100",
        Tier::Special => "600",
    };
    [coded(&[method.name]), coded(method.required), coded(method.scopes), rate.to_owned()]
}

/// Formats JSON on one line, with spaces at which a browser can wrap it.
fn spaced(value: &Value) -> String {
    let text = format!("{value:#}").replace(",\n", ", \n");
    format!("`{}`", text.lines().map(str::trim_start).collect::<String>())
}

/// Returns the place at a path of the tour, such as `items.0.ts`, and creates it if necessary.
fn place<'a>(root: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(root, |at, part| {
        let Ok(index) = part.parse::<usize>() else { return &mut at[part] };
        let mut items = at.as_array().cloned().unwrap_or_default();
        items.resize(items.len().max(index + 1), Value::Null);
        *at = items.into();
        &mut at[index]
    })
}

/// Describes a method by its declaration and its first call in the tour, preferably a successful one. `examples` has
/// values for the tour's variables, and under `METHOD NAME` for single arguments and fields.
fn section(method: &Method, entries: &[Entry], tour: &[Value], examples: &Map<String, Value>) -> String {
    let arguments = |is_required: bool| {
        let some =
            declared(entries).into_iter().filter(|(name, _)| method.required.contains(name) == is_required);
        let shown = some.map(|(name, kind)| match kind {
            "text" | "any" => format!("`{name}`"),
            "flag" | "list" | "time" | "json" => format!("`{name}` ({kind})"),
            _ => format!("`{name}` (number)"),
        });
        shown.collect::<Vec<_>>().join(", ")
    };
    let example = |mut shown: Value, fields: &Value| {
        for (path, value) in fields.as_object().unwrap() {
            let value = examples.get(&format!("{} {path}", method.name)).unwrap_or(value);
            if value != "*" {
                let path = substitute(examples, &path.as_str().into());
                *place(&mut shown, path.str()) = substitute(examples, value);
            }
        }
        assert!(!shown.to_string().contains('$'), "add the variables of {shown} to tour-examples.json");
        if shown == json!({}) || shown["error"].is_string() { String::new() } else { spaced(&shown) }
    };
    let steps = tour.iter().filter(|step| step[1] == method.name);
    let step = steps.min_by_key(|step| step[3]["error"].is_string()).unwrap();
    let reasoned = |(names, reason): (&[&str], &str)| format!("`{}` ({reason})", names.join("`, `"));
    let lines = [
        ("Required", arguments(true)),
        ("Optional", arguments(false)),
        ("Ignored", ignored::of(method.name).map(reasoned).collect::<Vec<_>>().join("; ")),
        ("Refused", ignored::refused(method.name).map(reasoned).collect::<Vec<_>>().join("; ")),
        ("Example", example(json!({}), &step[2])),
        ("Response", example(json!({ "ok": true }), &step[3])),
    ];
    let lines = lines.iter().filter(|(_, text)| !text.is_empty());
    lines.fold(format!("\n### {}\n\n", method.name), |all, (label, text)| format!("{all}- {label}: {text}\n"))
}

#[allow(clippy::disallowed_methods, reason = "the test reads its write mode from the environment")]
pub(super) fn is_write_mode() -> bool {
    env::var("WAGGLE_TABLE").is_ok_and(|what| what == "write")
}

#[test]
fn documented_method_table_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/web-api.md");
    let text = fs::read_to_string(&path).unwrap();
    let (before, rest) = text.split_once("\n| method |").unwrap();
    let (table, after) = rest.split_once("\n\n").unwrap();
    let split = |line: &str| -> Vec<String> {
        line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect()
    };
    let mut lines = format!("| method |{table}").lines().map(split).collect::<Vec<_>>().into_iter();
    let names = lines.next().unwrap();
    // A table that lacks the server's columns has only the method name before the client columns.
    let own = if names[1] == NAMES[1] { NAMES.len() } else { 1 };
    let rows: Vec<Vec<String>> = lines.skip(1).collect();
    let clients = |method: &str| {
        let row = rows.iter().find(|row| row[0] == method);
        row.map_or_else(|| vec![String::new(); names.len() - own], |row| row[own..].to_vec())
    };
    let line = |cells: &[String], more: &[String]| format!("| {} |", [cells, more].concat().join(" | "));
    let head = NAMES.map(str::to_owned);
    let mut expected = vec![line(&head, &names[own..]), "|---".repeat(NAMES.len() + names.len() - own) + "|"];
    expected.extend(METHODS.iter().map(cells).map(|cells| line(&cells, &clients(&cells[0]))));
    let examples =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/golden/tour-examples.json")).unwrap();
    let tour: Vec<_> = serde_json::from_str(TOUR).unwrap();
    let examples = serde_json::from_str(&examples).unwrap();
    let mut page =
        format!("{before}\n{}\n\n{}{MARKER}", expected.join("\n"), after.split_once(MARKER).unwrap().0);
    page.extend(TABLE.iter().map(|(method, entries)| section(method, entries, &tour, &examples)));
    if is_write_mode() {
        return fs::write(&path, page).unwrap();
    }
    assert!(text == page, "the Web API's reference is out of date: rerun this test with WAGGLE_TABLE=write");
}
