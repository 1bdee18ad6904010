//! Malformed archives: each defect gets a specific error, and the rest of the archive is imported.

use super::fixtures::{acme, write};
use super::{counts, history, import, token};
use crate::prelude::*;

#[tokio::test]
async fn rejects_invalid_archives_with_specific_errors() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("x.zip");
    std::fs::write(&file, b"PK, but no more")?;
    assert_refused(import(&node, &file, "demo").await, &["invalid ZIP archive: "]);
    write(&file, [("readme.txt", b"hello".to_vec())].into_iter())?;
    assert_refused(import(&node, &file, "demo").await, &["the archive is not a Slack export"]);
    assert_refused(acme().import(&node, "nowhere").await, &["there is no workspace \"nowhere\""]);

    let misplaced = arg(&node.data.path().join("missing/x.zip"));
    assert_refused(node.admin(&["export", &misplaced, "--workspace", "demo"]).await, &["there is no folder"]);
    Ok(())
}

#[tokio::test]
async fn counts_broken_entries_and_imports_the_rest() -> Result<()> {
    let node = Node::open(ServeOptions::default()).await?;
    let file = node.data.path().join("x.zip");
    let parts = acme();
    let text = |name: &str| parts.0[name].to_string().into_bytes();
    let bomb = [b"[\"".to_vec(), vec![b' '; 64 << 20], b"\"]".to_vec()].concat();
    let half = text("general/2017-07-14.json");
    let files = [
        ("users.json", text("users.json")),
        ("channels.json", text("channels.json")),
        // A direct conversation with an unknown user must not be assigned to another user.
        ("dms.json", br#"[{ "id": "D0STRANGE1", "members": ["U0ANN00001", "U0STRANGE1"] }]"#.to_vec()),
        ("D0STRANGE1/2017-07-14.json", text("secret/2017-07-14.json")),
        ("general/2017-07-14.json", half[..half.len() - 200].to_vec()),
        ("general/2017-07-15.json", bomb),
        ("general/2017-07-16.json", b"{\"ok\":false}".to_vec()),
        ("general/2017-07-20.json", text("general/2017-07-20.json")),
        ("../../general/2017-07-21.json", text("general/2017-07-20.json")),
    ];
    write(&file, files.into_iter())?;
    let report = import(&node, &file, "acme").await?;
    assert_eq!(counts(&report, "messages"), (8, 0), "{report}");
    let skipped = json!({
        "conversations: user_not_found": 1,
        "files: broken or too large": 3,
        "files: unknown_file": 1,
        "messages: bad_timestamp": 1,
        "messages: of a conversation that was left out": 1,
    });
    assert_eq!(report["skipped"], skipped);
    let bob = token(&node, "acme", "bob").await?;
    assert_eq!(history(&node, &bob, "C0GENERAL1").await?.len(), 6);
    Ok(())
}
