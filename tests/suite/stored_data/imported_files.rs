//! `waggle admin import --fetch-files`.

use super::documents::{stored_contents, zip};
use super::installation::{Installation, bytes, list};
use super::{eventually, options, scratch, text};
use anyhow::Result;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use tests::harness::{LaunchMode, Node, ServeOptions};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// Stands in for Slack's file server until it is dropped.
struct FileServer {
    url: String,
    paths: Arc<Mutex<Vec<String>>>,
    _task: JoinSet<Result<()>>,
}

impl FileServer {
    async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (url, paths) = (format!("http://{}", listener.local_addr()?), Arc::new(Mutex::new(Vec::new())));
        let (mut task, log) = (JoinSet::new(), paths.clone());
        task.spawn(async move {
            loop {
                let (mut stream, mut head) = (BufReader::new(listener.accept().await?.0), String::new());
                while stream.read_line(&mut head).await? > 2 {}
                let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
                let (status, rest) = match path.as_str() {
                    "/my%20notes.txt?t=secret" => ("302 Found", "location: /moved\r\n\r\n"),
                    "/moved" => ("200 OK", "\r\nfetched words"),
                    "/page" => ("200 OK", "content-type: text/html\r\n\r\nSign in"),
                    "/cut" => ("200 OK", "content-length: 100\r\n\r\nonly the start"),
                    _ => ("404 Not Found", "\r\n"),
                };
                log.lock().unwrap().push(path);
                stream
                    .write_all(format!("HTTP/1.1 {status}\r\nconnection: close\r\n{rest}").as_bytes())
                    .await?;
            }
        });
        Ok(Self { url, paths, _task: task })
    }
}

/// Writes an archive with one message per file, and returns its path. A later archive has one more message.
fn archive(node: &Node, server: &FileServer, is_later: bool) -> Result<String> {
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
        let url = format!("{}{path}", server.url);
        let file =
            json!({ "id": id, "name": name, "user": "U0OLD", "created": 1_577_836_800, "url_private": url });
        json!({ "type": "message", "user": "U0OLD", "ts": format!("{number}.000100"), "files": [file] })
    };
    let mut messages: Vec<Value> = (1_577_836_801..).zip(files).map(message).collect();
    messages.extend(is_later.then(|| json!({ "user": "U0OLD", "ts": "1577836900.000100", "text": "later" })));
    let channels =
        json!([{ "id": "C0OLD", "name": "history", "created": 1_577_836_800, "members": ["U0OLD"] }]);
    let content = zip(&[
        ("users.json", br#"[{ "id": "U0OLD", "name": "old" }]"#),
        ("channels.json", channels.to_string().as_bytes()),
        ("history/2020-01-01.json", json!(messages).to_string().as_bytes()),
        ("__uploads/F0INSIDE/large.bin", &bytes(1_200_000)),
        ("history/attachments/F0BESIDE-a.png", &crate::slack::photos::png()),
        ("__uploads/F0BOMB/bomb.bin", &vec![0; 3 << 20]),
    ])?;
    let path = node.data.root().join("export.zip");
    std::fs::write(&path, content)?;
    Ok(text(&path))
}

async fn import(node: &Node, archive: &str, flags: &[&str]) -> Result<Value> {
    let args = [&["--json", "import", archive, "--workspace", "demo"], flags].concat();
    Ok(serde_json::from_str(&node.admin(&args).await?)?)
}

#[tokio::test]
async fn files_come_from_their_links_or_from_the_archive_once() -> Result<()> {
    let (data, server) = (scratch()?, FileServer::start().await?);
    let serve = options(&data, &["outbound.private=true", "files.size_max=2000000"]);
    let node = Node::serve(ServeOptions { launch: LaunchMode::Up(1), ..serve }).await?;
    let (mut installation, first) = (Installation::new(&node).await?, archive(&node, &server, false)?);
    import(&node, &first, &[]).await?;
    installation.token = node.admin(&["token", "create", "--workspace", "demo", "--user", "old"]).await?;
    assert_eq!(import(&node, &first, &["--fetch-files", "--dry-run"]).await?["attached files"]["new"], 8);
    assert_eq!(server.paths.lock().unwrap().len(), 0);

    let summary = import(&node, &first, &["--fetch-files"]).await?;
    assert_eq!(summary["attached files"], json!({ "new": 4, "known": 0 }), "{summary}");
    let skipped = summary["skipped"].to_string();
    for why in ["file_too_large", "file_is_page", "HTTP status 404", "the connection was lost"] {
        assert!(skipped.contains(why), "{why} is not in {skipped}");
    }
    eventually("the text", async || Ok(installation.find_files(&node, "fetched").await?[1].len() == 2))
        .await?;
    let summary = import(&node, &archive(&node, &server, true)?, &["--fetch-files"]).await?;
    assert_eq!(summary["attached files"], json!({ "new": 0, "known": 4 }), "{summary}");
    assert_eq!(summary["messages"]["new"], 1, "the history can be continued: {summary}");
    assert_eq!(server.paths.lock().unwrap().iter().filter(|path| *path == "/moved").count(), 1);
    assert_eq!(stored_contents(&data.path()), 3);

    let history = installation.history(&node, "C0OLD").await?;
    let files: Vec<&Value> = history.iter().rev().flat_map(|message| list(&message["files"])).collect();
    assert_eq!((&files[0]["id"], &files[0]["created"]), (&files[1]["id"], &json!(1_577_836_800)));
    assert_eq!(installation.download(&node, &files[0]["url_private"]).await?, "fetched words");
    assert_eq!(installation.download(&node, &files[2]["url_private"]).await?, bytes(1_200_000));
    assert!(installation.download(&node, &files[3]["thumb_64"]).await?.starts_with(b"\x89PNG"));
    assert_eq!(files[7]["url_private"], format!("{}/gone", server.url));
    node.stop().await.map(drop)
}

#[tokio::test]
async fn the_address_guard_refuses_links_to_this_machine() -> Result<()> {
    let (data, server) = (scratch()?, FileServer::start().await?);
    let node = Node::serve(options(&data, &[])).await?;
    let summary = import(&node, &archive(&node, &server, false)?, &["--fetch-files"]).await?;
    assert_eq!((&summary["attached files"]["new"], &summary["messages"]["new"]), (&json!(3), &json!(8)));
    let skipped = summary["skipped"].to_string();
    assert!(skipped.contains("outbound.private") && !skipped.contains("secret"), "{skipped}");
    assert_eq!(server.paths.lock().unwrap().len(), 0);
    Ok(())
}
