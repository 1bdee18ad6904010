//! The report of an import: it accounts for every entry, a dry run predicts it, and it is safe to print.

use super::fixtures::{INES, OMAR, TS, acme, message, small};
use super::{counts, import};
use crate::prelude::*;

#[tokio::test]
async fn every_entry_is_imported_or_reported() -> Result<()> {
    let node = Node::start().await?;
    let mut files = small("plan", "plan");
    let mut popular = message("1709280070.000100", OMAR, "yes");
    popular["reactions"] = json!([{ "name": "tada", "users": [INES], "count": 3 }]);
    for entry in [message(TS, INES, "Who books the room?"), message(TS, OMAR, "other"), json!(7), popular] {
        files.list("plan/2024-03-01.json", entry);
    }
    files.put("unlisted/2024-03-01.json", json!([message(TS, INES, "a"), message(TS, INES, "b")]));
    files.put("integration_logs.json", json!([]));
    let report = files.import(&node, "demo").await?;
    let skipped = json!({
        "files: unknown_file": 1,
        "messages: duplicate": 1,
        "messages: folder_not_listed": 2,
        "messages: not a JSON object": 1,
        "messages: same_timestamp": 1,
        "reactions: user_not_named": 2,
    });
    assert_eq!((counts(&report, "messages"), &report["skipped"]), ((2, 0), &skipped));
    Ok(())
}

#[tokio::test]
async fn dry_run_predicts_the_report_and_changes_nothing() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    acme().write(&file)?;
    // The second round finds everything already present.
    for new_messages in [14, 0] {
        let predicted = node.admin_json(&format!("import {} --workspace demo --dry-run", arg(&file))).await?;
        let report = import(&node, &file, "demo").await?;
        assert_eq!(predicted, report);
        assert_eq!(counts(&report, "messages").0, new_messages);
    }
    Ok(())
}

#[tokio::test]
async fn names_reach_the_terminal_with_controls_escaped() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    let name = "a\u{1b}[2J\u{9b}\r\u{202e}b";
    let mut files = small(name, name);
    files.put(&format!("{name}.txt"), json!([]));
    files.put(&format!("x{name}/2024-03-01.json"), json!("not a list"));
    files.write(&file)?;
    let imported = node.run(&format!("admin import --workspace demo {}", arg(&file))).await?;
    let printed = imported.assert_exit(0, &["a\\u001b[2J\\u009b\\u000d\\u202eb", "left out: 1 files"]);
    let unprintable = ['\u{1b}', '\u{9b}', '\r', '\u{202e}', char::REPLACEMENT_CHARACTER];
    assert!(!printed.contains(unprintable), "{printed:?}");
    Ok(())
}
