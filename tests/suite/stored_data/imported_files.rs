//! `waggle admin import --fetch-files`.

use super::documents::stored_contents;
use super::installation::Installation;
use super::{options, scratch};
use crate::prelude::*;
use tokio::io::AsyncRead;

/// Stands in for Slack's file server.
fn serve_file(path: &str, _head: &str) -> std::io::Result<Box<dyn AsyncRead + Send + Unpin>> {
    let (status, rest) = match path {
        "/my%20notes.txt?t=secret" => ("302 Found", "location: /moved\r\n\r\n"),
        "/moved" => ("200 OK", "\r\nfetched words"),
        "/page" => ("200 OK", "content-type: text/html\r\n\r\nSign in"),
        "/cut" => ("200 OK", "content-length: 100\r\n\r\nonly the start"),
        _ => ("404 Not Found", "\r\n"),
    };
    Ok(Box::new(std::io::Cursor::new(format!("HTTP/1.1 {status}\r\nconnection: close\r\n{rest}"))))
}

/// Writes an archive with one message per file, and returns its path. A later archive has one more message.
fn archive(node: &Node, server: &MockServer, is_later: bool) -> Result<String> {
    let files = [
        ("F0NOTES", "my notes.txt", "/my notes.txt?t=secret"),
        ("F0NOTES", "my notes.txt", "/my notes.txt?t=secret"),
        ("F0INSIDE", "large.bin", "/unused"),
        ("F0BESIDE", "a.png", "/unused"),
        ("F0BOMB", "bomb.bin", "/unused"),
        ("F0PAGE", "a.pdf", "/page"),
        ("F0CUT", "cut.txt", "/cut"),
        ("F0GONE", "gone.txt", "/gone"),
    ];
    let message = |(number, (id, name, path)): (u64, (&str, &str, &str))| {
        let url = format!("{}{path}", server.origin());
        let file =
            json!({ "id": id, "name": name, "user": "U0OLD", "created": 1_577_836_800, "url_private": url });
        json!({ "type": "message", "user": "U0OLD", "ts": format!("{number}.000100"), "files": [file] })
    };
    let mut messages: Vec<Value> = (1_577_836_801..).zip(files).map(message).collect();
    messages.extend(is_later.then(|| json!({ "user": "U0OLD", "ts": "1577836900.000100", "text": "later" })));
    let channels =
        json!([{ "id": "C0OLD", "name": "history", "created": 1_577_836_800, "members": ["U0OLD"] }]);
    let content = zip_of(&[
        ("users.json", br#"[{ "id": "U0OLD", "name": "old" }]"#),
        ("channels.json", channels.to_string().as_bytes()),
        ("history/2020-01-01.json", json!(messages).to_string().as_bytes()),
        ("__uploads/F0INSIDE/large.bin", &sample_bytes(1_200_000)),
        ("history/attachments/F0BESIDE-a.png", &crate::slack::photos::png()),
        ("__uploads/F0BOMB/bomb.bin", &vec![0; 3 << 20]),
    ])?;
    let path = node.data.root().join("export.zip");
    std::fs::write(&path, content)?;
    Ok(arg(&path))
}

async fn import(node: &Node, archive: &str, flags: &[&str]) -> Result<Value> {
    let args = [&["--json", "import", archive, "--workspace", "demo"], flags].concat();
    Ok(serde_json::from_str(&node.admin(&args).await?)?)
}

#[tokio::test]
async fn files_come_from_their_links_or_from_the_archive_once() -> Result<()> {
    let data = scratch()?;
    let server = MockServer::raw(serve_file).await?;
    let serve = options(&data, &["outbound.private=true", "files.size_max=2000000"]);
    let node = Node::serve(serve.up(1)).await?;
    let mut installation = Installation::new(&node).await?;
    let first = archive(&node, &server, false)?;
    import(&node, &first, &[]).await?;
    installation.author.token = node.token("old").await?;
    assert_eq!(import(&node, &first, &["--fetch-files", "--dry-run"]).await?["attached files"]["new"], 8);
    assert_eq!(server.take().len(), 0);

    let summary = import(&node, &first, &["--fetch-files"]).await?;
    assert_eq!(summary["attached files"], json!({ "new": 4, "known": 0 }), "{summary}");
    let skipped = summary["skipped"].to_string();
    for why in ["file_too_large", "file_is_page", "HTTP status 404", "the connection was lost"] {
        assert!(skipped.contains(why), "{why} is not in {skipped}");
    }
    eventually("the text", async || Ok(installation.find_files(&node, "fetched").await?[1].len() == 2))
        .await?;
    let with_contents = archive(&node, &server, true)?;
    let without_flag =
        ["admin", "--node", &node.operator, "import", &with_contents, "--workspace", "demo", "--dry-run"];
    assert_contains(&utf8(&waggle(&without_flag, &[]).await?.stderr), &["--fetch-files imports it"]);

    let summary = import(&node, &with_contents, &["--fetch-files"]).await?;
    assert_eq!(summary["attached files"], json!({ "new": 0, "known": 4 }), "{summary}");
    assert_eq!(summary["messages"]["new"], 1, "the history can be continued: {summary}");
    assert_eq!(server.take().iter().filter(|request| request.path == "/moved").count(), 1);
    assert_eq!(stored_contents(&data.path()), 3);

    let history = installation.history(&node, "C0OLD").await?;
    let files: Vec<&Value> = history.iter().rev().flat_map(|message| elements(&message["files"])).collect();
    assert_fields(files[0], json!({ "id": files[1]["id"], "created": 1_577_836_800 }));
    assert_eq!(installation.download(&node, &files[0]["url_private"]).await?, "fetched words");
    assert_eq!(installation.download(&node, &files[2]["url_private"]).await?, sample_bytes(1_200_000));
    assert!(installation.download(&node, &files[3]["thumb_64"]).await?.starts_with(b"\x89PNG"));
    assert_eq!(files[7]["url_private"], format!("{}/gone", server.origin()));
    node.stop().await.map(drop)
}

#[tokio::test]
async fn the_address_guard_refuses_links_to_this_machine() -> Result<()> {
    let data = scratch()?;
    let server = MockServer::raw(serve_file).await?;
    let node = Node::serve(options(&data, &[])).await?;
    let summary = import(&node, &archive(&node, &server, false)?, &["--fetch-files"]).await?;
    assert_eq!((&summary["attached files"]["new"], &summary["messages"]["new"]), (&json!(3), &json!(8)));
    let skipped = summary["skipped"].to_string();
    assert!(skipped.contains("outbound.private") && !skipped.contains("secret"), "{skipped}");
    assert_eq!(server.take().len(), 0);
    Ok(())
}
