//! Checks that the method table in `docs/reference/web-api.md` matches the server's. `WAGGLE_TABLE=write` regenerates
//! it.

use actors::methods::METHODS;
use actors_api::method::Method;
use actors_context::rate_limits::Tier;
use std::path::Path;
use std::{env, fs};

/// The columns that come from the server. The SDK tests (`tests/sdk`) generate the client columns.
const NAMES: [&str; 4] = ["method", "required arguments", "scopes (any one)", "calls per minute"];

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

#[allow(clippy::disallowed_methods, reason = "the test reads its write mode from the environment")]
fn is_write_mode() -> bool {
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
    let expected = expected.join("\n");
    if is_write_mode() {
        return fs::write(&path, format!("{before}\n{expected}\n\n{after}")).unwrap();
    }
    let there = format!("| method |{table}");
    assert!(
        there == expected,
        "the documented method table is out of date: rerun this test with WAGGLE_TABLE=write"
    );
}
