//! Virus scans with a real ClamAV daemon.

use super::documents::{metric, until_processed, zip};
use super::installation::{Installation, bytes, list, string};
use super::{eventually, options, scratch, text};
use crate::slack::photos::png;
use actors_files::BlobNames;
use actors_files::cdn::Cdn;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::io::Read;
use std::path::Path;
use tests::harness::{Node, ScratchDir, http, port::stable_port, send_signal};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Returns the EICAR test file. It is written in halves, so that no scanner takes this file for it.
fn eicar() -> Vec<u8> {
    [r"X5O!P%@AP[4\PZX54(P^)7CC)7}$EICAR-STANDARD-", "ANTIVIRUS-TEST-FILE!$H+H*"].join("").into_bytes()
}

/// Returns a ZIP archive whose headers say that its entry is encrypted.
fn encrypted_zip() -> Result<Vec<u8>> {
    let mut archive = zip(&[("secret", &bytes(100))])?;
    let directory =
        archive.windows(4).rposition(|part| part == b"PK\x01\x02").context("a central directory")?;
    archive[6] |= 1;
    archive[directory + 8] |= 1;
    Ok(archive)
}

/// Starts the daemon, which runs until it is dropped.
pub(super) async fn clamd(folder: &ScratchDir, port: u16, alert_encrypted: &str) -> Result<Child> {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/servers/clamav"));
    command
        .args(["run", &text(folder.root()), &port.to_string()])
        .env("CLAMD_ALERT_ENCRYPTED", alert_encrypted)
        .stdout(folder.log()?)
        .stderr(folder.log()?);
    let child = command.kill_on_drop(true).spawn()?;
    eventually("clamd", async || Ok(TcpStream::connect(("127.0.0.1", port)).await.is_ok())).await?;
    Ok(child)
}

/// Asserts that no entry of a ZIP archive contains the test file.
fn assert_harmless(archive: &Path) -> Result<()> {
    let mut archive = ::zip::ZipArchive::new(std::fs::File::open(archive)?)?;
    for entry in 0..archive.len() {
        let mut content = Vec::new();
        archive.by_index(entry)?.read_to_end(&mut content)?;
        assert!(!content.windows(14).any(|part| part == b"EICAR-STANDARD"), "entry {entry}");
    }
    Ok(())
}

/// Makes a file public, and returns every URL that could serve it. Two of them are signed as a gateway would.
async fn routes(installation: &Installation, node: &Node, file: &Value) -> Result<Vec<Value>> {
    let public = installation.call(node, "files.sharedPublicURL", json!({ "file": file["id"] })).await?;
    let url = string(&file["url_private"])?;
    let (folder, name) = url.rsplit_once('/').context("a name")?;
    let (workspace, id) = folder.rsplit('/').next().and_then(BlobNames::parse).context("the ids")?;
    let sign =
        |side| Cdn::new("", SECRET, 3600).sign(&BlobNames::new(&workspace, &id), side, id.created_us());
    let mut routes = vec![file["url_private_download"].clone(), public["file"]["permalink_public"].clone()];
    routes.extend([format!("{folder}/thumb_64/{name}"), sign(None), sign(Some(64)), url].map(Value::from));
    Ok(routes)
}

/// Asserts that each URL is refused with one of these statuses, and that no other answer shows the test file.
async fn assert_withheld(
    installation: &Installation,
    node: &Node,
    routes: &[Value],
    statuses: &[u16],
) -> Result<()> {
    for url in routes {
        let reply = installation.get(node, url, &[]).await?;
        assert!(statuses.contains(&reply.status), "{url}: {} {}", reply.status, reply.text());
    }
    for file in list(&node.ok("files.list", &installation.token, json!({})).await?["files"]) {
        let info = installation.call(node, "files.info", json!({ "file": file["id"] })).await?;
        assert!(!info.to_string().contains("EICAR"), "{info}");
    }
    installation.assert_found(node, "antivirus", &[]).await
}

/// Returns the scan status of the file of each message, oldest first.
async fn statuses(installation: &Installation, node: &Node) -> Result<Vec<Value>> {
    let history = installation.history(node, &installation.channel).await?;
    assert!(history.iter().all(|message| message["edited"].is_null()), "{history:?}");
    let files = history.iter().rev().flat_map(|message| list(&message["files"]));
    Ok(files.map(|file| file["scan_status"].clone()).collect())
}

/// Returns the sorted messages of the user's conversation with themselves.
async fn notices(installation: &Installation, node: &Node) -> Result<Vec<String>> {
    let direct = node.ok("conversations.list", &installation.token, json!({ "types": "im" })).await?;
    let history = installation.history(node, &string(&direct["channels"][0]["id"])?).await?;
    let mut texts = history.iter().map(|message| string(&message["text"])).collect::<Result<Vec<_>>>()?;
    texts.sort();
    Ok(texts)
}

#[tokio::test]
async fn eicar_is_never_served_even_if_the_node_is_killed_during_its_scan() -> Result<()> {
    let (data, folder, port) = (scratch()?, scratch()?, stable_port()?);
    let node = Node::serve(options(&data, &[])).await?;
    let installation = Installation::new(&node).await?;
    let old = installation.upload(&node, "old.txt", b"from before".to_vec()).await?;
    node.kill().await?;

    let (scanner, secret) = (format!("files.scanner=127.0.0.1:{port}"), format!("files.cdn_secret={SECRET}"));
    let settings =
        [scanner.as_str(), &secret, "files.cdn_url=https://cdn.invalid", "files.scan_timeout_ms=200"];
    let (daemon, node) =
        tokio::try_join!(clamd(&folder, port, "yes"), Node::serve(options(&data, &settings)))?;
    // The stopped daemon accepts streams and gives no verdict.
    send_signal(daemon.id().context("a pid")?, libc::SIGSTOP)?;
    let mut infected = Vec::new();
    let image = [png(), eicar()].concat();
    for (name, content) in [("<!here>.txt", eicar()), ("a.png", image), ("a.zip", zip(&[("a", &eicar())])?)] {
        let file = installation.upload(&node, name, content).await?;
        assert_eq!((&file["scan_status"], &file["thumb_64"]), (&json!("pending"), &Value::Null));
        infected.extend(Box::pin(routes(&installation, &node, &file)).await?);
    }
    let clean = installation.upload(&node, "clean.png", png()).await?;
    installation.upload(&node, "clean.txt", b"harmless words".to_vec()).await?;
    let slow = "waggle_file_queue_depth{queue=\"slow_scan\"}";
    eventually("the slow queue", async || Ok(metric(&node, slow).await? == 4.0)).await?;
    Box::pin(assert_withheld(&installation, &node, &infected, &[409])).await?;
    assert_eq!(installation.get(&node, &clean["url_private"], &[]).await?.status, 409);
    assert_eq!(installation.get(&node, &old["url_private"], &[]).await?.status, 302);
    assert_eq!(statuses(&installation, &node).await?[1..], ["pending"; 5]);
    node.kill().await?;

    let node = Node::serve(options(&data, &settings)).await?;
    send_signal(daemon.id().context("a pid")?, libc::SIGCONT)?;
    let results = json!([null, "infected", "infected", "infected", "clean", "clean"]);
    eventually("the results", async || {
        Box::pin(assert_withheld(&installation, &node, &infected, &[409, 403])).await?;
        Ok(json!(statuses(&installation, &node).await?) == results)
    })
    .await?;
    until_processed(&node).await?;
    Box::pin(assert_withheld(&installation, &node, &infected, &[403])).await?;
    installation.assert_found(&node, "harmless", &["clean.txt"]).await?;
    let info = installation.call(&node, "files.info", json!({ "file": clean["id"] })).await?;
    let redirect = installation.get(&node, &info["file"]["thumb_64"], &[]).await?;
    assert!(installation.download(&node, &json!(redirect.header("location"))).await?.starts_with(b"\x89PNG"));
    let why = "the virus scanner found malware in it";
    let notice = |name| format!("Your file `{name}` was quarantined, because {why}. Nobody can download it.");
    assert_eq!(notices(&installation, &node).await?, ["&lt;!here&gt;.txt", "a.png", "a.zip"].map(notice));
    let [export, backup] = ["export.zip", "backup.zip"].map(|name| data.root().join(name));
    node.admin(&["export", &text(&export), "--workspace", "demo", "--all"]).await?;
    node.admin(&["backup", &text(&backup)]).await?;
    assert_harmless(&export).and(assert_harmless(&backup))
}

async fn set_photo(installation: &Installation, node: &Node, image: Vec<u8>) -> Result<Value> {
    let head = b"--x\r\nContent-Disposition: form-data; name=\"image\"; filename=\"a.png\"\r\n\r\n";
    let bearer = format!("Bearer {}", installation.token);
    let headers = [("content-type", "multipart/form-data; boundary=x"), ("authorization", &bearer)];
    let body = [head, &image[..], b"\r\n--x--\r\n"].concat();
    http::send("POST", &format!("{}users.setPhoto", node.api_url), &headers, body).await?.json()
}

#[tokio::test]
async fn nothing_passes_a_scanner_that_is_down_or_cannot_scan_it() -> Result<()> {
    let (data, folder) = (scratch()?, scratch()?);
    let scanner = format!("files.scanner={}/clamd.sock", text(folder.root()));
    let node = Node::serve(options(&data, &[&scanner])).await?;
    let installation = Installation::new(&node).await?;
    let bomb = zip(&[("zeros", &[vec![0; 20 << 20], eicar()].concat())])?;
    let names: Vec<String> = (0..30).map(|number| format!("entry number {number}")).collect();
    let many = zip(&names.iter().map(|name| (name.as_str(), name.as_bytes())).collect::<Vec<_>>())?;
    let mut files = Vec::new();
    for (name, content) in [
        ("a.bin", bytes(1000)),
        ("large.bin", bytes(3 << 20)),
        ("bomb.zip", bomb),
        ("many.zip", many),
        ("nested.zip", zip(&[("inner.zip", &encrypted_zip()?)])?),
    ] {
        files.push(installation.upload(&node, name, content).await?["url_private"].take());
    }
    let failed = "waggle_file_scans_total{result=\"failed\"}";
    eventually("failed scans", async || Ok(metric(&node, failed).await? >= 6.0)).await?;
    assert_eq!(metric(&node, "waggle_service_breaker_open{service=\"clamd\"}").await?, 1.0);
    Box::pin(assert_withheld(&installation, &node, &files, &[409])).await?;
    assert_eq!(set_photo(&installation, &node, png()).await?["error"], "service_unavailable");

    let mut daemon = clamd(&folder, stable_port()?, "yes").await?;
    until_processed(&node).await?;
    assert_eq!(
        statuses(&installation, &node).await?,
        ["clean", "unscannable", "unscannable", "unscannable", "unscannable"]
    );
    assert_eq!(installation.download(&node, &files[0]).await?, bytes(1000));
    Box::pin(assert_withheld(&installation, &node, &files[1..], &[403])).await?;
    assert_eq!(notices(&installation, &node).await?.len(), 4);
    assert_eq!(set_photo(&installation, &node, [png(), eicar()].concat()).await?["error"], "bad_image");
    assert_eq!(set_photo(&installation, &node, png()).await?["ok"], true);

    daemon.kill().await?;
    let _careless = clamd(&folder, stable_port()?, "no").await?;
    installation.upload(&node, "encrypted.zip", encrypted_zip()?).await?;
    installation.upload(&node, "plain.zip", zip(&[("plain", &bytes(100))])?).await?;
    let results = async || Ok(statuses(&installation, &node).await?[5..] == ["unscannable", "clean"]);
    eventually("the results of a daemon that ignores encryption", results).await?;
    tests::harness::until("advice", || Ok(data.log_tail(20_000).contains("AlertEncrypted yes"))).await?;
    Ok(())
}
