//! Archives as they arrive: packed again on other systems, unpacked, saved in other encodings, or from Enterprise Grid.

use super::fixtures::{ArchiveFiles, CHANNEL, INES, OMAR, TS, channel, message, small, write};
use super::{counts, history, import, token};
use crate::prelude::*;

/// Imports a form of the small archive into a new workspace, and checks that all of it arrives.
async fn assert_complete(node: &Node, file: &Path, workspace: &str, name: &str) -> Result<()> {
    node.admin(&["workspace", "create", workspace]).await?;
    let report = import(node, file, workspace).await?;
    assert_eq!((counts(&report, "messages"), &report["skipped"]), ((1, 0), &json!({})), "{workspace}");
    let ines = token(node, workspace, "ines").await?;
    assert_eq!(history(node, &ines, CHANNEL).await?[0]["user"], INES, "{workspace}");
    let info = node.ok("conversations.info", &ines, json!({ "channel": CHANNEL })).await?;
    assert_eq!(info["channel"]["name"], name);
    Ok(())
}

fn with_paths(files: ArchiveFiles, change: impl Fn(String) -> String) -> ArchiveFiles {
    ArchiveFiles(files.0.into_iter().map(|(path, value)| (change(path), value)).collect())
}

#[tokio::test]
async fn reads_backslashes_top_folders_and_unpacked_archives() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    with_paths(small("plan", "plan"), |path| format!("Export/{path}").replace('/', "\\")).write(&file)?;
    assert_complete(&node, &file, "windows", "plan").await?;

    let mut mac = with_paths(small("plan", "plan"), |path| format!("Acme export/{path}"));
    for metadata in ["__MACOSX/Acme export/._users.json", "Acme export/plan/.DS_Store"] {
        mac.put(metadata, json!("metadata"));
    }
    mac.write(&file)?;
    assert_complete(&node, &file, "mac", "plan").await?;

    let folder = node.data.write_export(json!(mac.0))?;
    assert_complete(&node, folder.as_ref(), "unpacked", "plan").await
}

#[tokio::test]
async fn matches_folder_names_in_other_forms_and_encodings() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    let forms: [(&str, &str, &[u8]); 6] = [
        ("decomposed", "\u{30c7}", "\u{30c6}\u{3099}".as_bytes()),
        ("marks", "ทีมพัฒนา-ข่าว", "ทีมพัฒนา-ข่าว".as_bytes()),
        ("shift-jis", "営業部", b"\x89\x63\x8b\xc6\x95\x94"),
        ("backslash-byte", "表-2024", b"\x95\x5c-2024"),
        ("dos", "büro-2", b"b\x81ro-2"),
        ("garbled", "büro", "b├╝ro".as_bytes()),
    ];
    for (workspace, name, folder) in forms {
        // The ZIP library writes only UTF-8 names, so the test replaces a placeholder of the same length.
        let placeholder = "Q".repeat(folder.len());
        small(name, &placeholder).write(&file)?;
        let mut bytes = std::fs::read(&file)?;
        let path = format!("{placeholder}/2024");
        while let Some(at) = bytes.windows(path.len()).position(|window| window == path.as_bytes()) {
            bytes[at..at + folder.len()].copy_from_slice(folder);
        }
        std::fs::write(&file, bytes)?;
        assert_complete(&node, &file, workspace, name).await?;
    }
    Ok(())
}

#[tokio::test]
async fn reads_json_with_byte_order_marks_and_in_utf16() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    let files = small("büro", "büro");
    for encoding in ["utf-8", "utf-16le", "utf-16be"] {
        let saved = files.0.iter().map(|(path, value)| {
            let text = format!("\u{feff}{value:#}\n\n").replace('\n', "\r\n");
            let bytes = match encoding {
                "utf-16le" => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                "utf-16be" => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                _ => text.into_bytes(),
            };
            (path.as_str(), bytes)
        });
        write(&file, saved)?;
        assert_complete(&node, &file, encoding, "büro").await?;
    }
    Ok(())
}

#[tokio::test]
async fn grid_teams_are_imported_and_their_namesakes_stay_apart() -> Result<()> {
    let node = Node::start().await?;
    let mut files = with_paths(small("plan", "plan"), |path| path.replace("users.json", "org_users.json"));
    let teams = [("north", "G0NORTH001", "ines", INES), ("south", "G0SOUTH001", "omar", OMAR)];
    for (team, id, name, user) in teams {
        files.list(&format!("teams/{team}/users.json"), json!({ "id": user, "name": name }));
        files.list(&format!("teams/{team}/channels.json"), channel(CHANNEL, "plan", &[user]));
        files.list(&format!("teams/{team}/groups.json"), channel(id, "leads", &[user]));
        files.list(&format!("teams/{team}/leads/2024-03-01.json"), message(TS, user, team));
    }
    let report = files.import(&node, "demo").await?;
    let found = ["users", "conversations", "messages"].map(|kind| counts(&report, kind));
    assert_eq!((found, &report["skipped"]), ([(2, 0), (3, 0), (3, 0)], &json!({})));
    for ((team, id, user, _), name) in teams.into_iter().zip(["leads", "leads-south"]) {
        let token = token(&node, "demo", user).await?;
        assert_eq!(history(&node, &token, id).await?[0]["text"], team);
        let info = node
            .ok("conversations.info", &token, json!({ "channel": id, "include_num_members": true }))
            .await?;
        assert_fields(&info["channel"], json!({ "name": name, "num_members": 1 }));
    }
    assert_eq!(counts(&files.import(&node, "demo").await?, "messages"), (0, 3));
    Ok(())
}
