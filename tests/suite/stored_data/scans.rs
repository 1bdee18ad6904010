//! Virus scans with a real ClamAV daemon.

use super::documents::until_processed;
use super::installation::Installation;
use super::{options, scratch, start};
use crate::prelude::*;
use crate::slack::photos::png;
use actors_files::BlobNames;
use actors_files::cdn::Cdn;
use tokio::net::TcpStream;
use tokio::process::Child;

const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Returns the EICAR test file. It is written in halves, so that no scanner takes this file for it.
fn eicar() -> Vec<u8> {
    [r"X5O!P%@AP[4\PZX54(P^)7CC)7}$EICAR-STANDARD-", "ANTIVIRUS-TEST-FILE!$H+H*"].join("").into_bytes()
}

/// Returns a ZIP archive whose headers say that its entry is encrypted.
fn encrypted_zip() -> Result<Vec<u8>> {
    let mut archive = zip_of(&[("secret", &sample_bytes(100))])?;
    let directory =
        archive.windows(4).rposition(|part| part == b"PK\x01\x02").context("a central directory")?;
    archive[6] |= 1;
    archive[directory + 8] |= 1;
    Ok(archive)
}

/// Starts the daemon, which runs until it is dropped.
pub(super) async fn clamd(folder: &ScratchDir, port: u16, alert_encrypted: &str) -> Result<Child> {
    let args = ["run", &arg(folder.root()), &port.to_string()];
    let child =
        server_command("clamav", folder)?.args(args).env("CLAMD_ALERT_ENCRYPTED", alert_encrypted).spawn()?;
    eventually("clamd", async || Ok(TcpStream::connect(("127.0.0.1", port)).await.is_ok())).await?;
    Ok(child)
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
    for file in elements(&node.ok("files.list", &installation.token, json!({})).await?["files"]) {
        let info = installation.call(node, "files.info", json!({ "file": file["id"] })).await?;
        assert!(!info.to_string().contains("EICAR"), "{info}");
    }
    installation.assert_found(node, "antivirus", &[]).await
}

/// Returns the scan status of the file of each message, oldest first.
async fn statuses(installation: &Installation, node: &Node) -> Result<Vec<Value>> {
    let history = installation.history(node, &installation.channel).await?;
    assert!(history.iter().all(|message| message["edited"].is_null()), "{history:?}");
    let files = history.iter().rev().flat_map(|message| elements(&message["files"]));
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
    let data = scratch()?;
    let folder = scratch()?;
    let port = stable_port()?;
    let (node, installation) = start(&data, &[]).await?;
    let old = installation.upload(&node, "old.txt", b"from before".to_vec()).await?;
    node.kill().await?;

    let scanner = format!("files.scanner=127.0.0.1:{port}");
    let secret = format!("files.cdn_secret={SECRET}");
    let settings =
        [scanner.as_str(), &secret, "files.cdn_url=https://cdn.invalid", "files.scan_timeout_ms=200"];
    let (daemon, node) =
        tokio::try_join!(clamd(&folder, port, "yes"), Node::serve(options(&data, &settings)))?;
    // The stopped daemon accepts streams and gives no verdict.
    send_signal(daemon.id().context("a pid")?, libc::SIGSTOP)?;
    let mut infected = Vec::new();
    let image = [png(), eicar()].concat();
    for (name, content) in
        [("<!here>.txt", eicar()), ("a.png", image), ("a.zip", zip_of(&[("a", &eicar())])?)]
    {
        let file = installation.upload(&node, name, content).await?;
        assert_fields(&file, json!({ "scan_status": "pending", "thumb_64": null }));
        infected.extend(Box::pin(routes(&installation, &node, &file)).await?);
    }
    let clean = installation.upload(&node, "clean.png", png()).await?;
    installation.upload(&node, "clean.txt", b"harmless words".to_vec()).await?;
    node.until_metric("waggle_file_queue_depth{queue=\"slow_scan\"}", 4.0..=4.0).await?;
    Box::pin(assert_withheld(&installation, &node, &infected, &[409])).await?;
    assert_eq!(installation.get(&node, &clean["url_private"], &[]).await?.status, 409);
    assert_eq!(installation.get(&node, &old["url_private"], &[]).await?.status, 302);
    assert_eq!(statuses(&installation, &node).await?[1..], ["pending"; 5]);
    let node = node.restart().await?;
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
    let export = data.root().join("export.zip");
    node.admin(&["export", &arg(&export), "--workspace", "demo", "--all"]).await?;
    let backup = node.backup().await?;
    assert!(!unpacked(&export)?.contains("EICAR-STANDARD") && !unpacked(&backup)?.contains("EICAR-STANDARD"));
    Ok(())
}

#[tokio::test]
async fn nothing_passes_a_scanner_that_is_down_or_cannot_scan_it() -> Result<()> {
    let data = scratch()?;
    let folder = scratch()?;
    let scanner = format!("files.scanner={}/clamd.sock", arg(folder.root()));
    let (node, installation) = start(&data, &[&scanner]).await?;
    let bomb = zip_of(&[("zeros", &[vec![0; 20 << 20], eicar()].concat())])?;
    let names: Vec<String> = (0..30).map(|number| format!("entry number {number}")).collect();
    let many = zip_of(&names.iter().map(|name| (name.as_str(), name.as_bytes())).collect::<Vec<_>>())?;
    let mut files = Vec::new();
    for (name, content) in [
        ("a.bin", sample_bytes(1000)),
        ("large.bin", sample_bytes(3 << 20)),
        ("bomb.zip", bomb),
        ("many.zip", many),
        ("nested.zip", zip_of(&[("inner.zip", &encrypted_zip()?)])?),
    ] {
        files.push(installation.upload(&node, name, content).await?["url_private"].take());
    }
    node.until_metric("waggle_file_scans_total{result=\"failed\"}", 6.0..).await?;
    assert_eq!(node.metric("waggle_service_breaker_open{service=\"clamd\"}").await?, 1.0);
    Box::pin(assert_withheld(&installation, &node, &files, &[409])).await?;
    assert_eq!(installation.set_photo(&node, png()).await?["error"], "service_unavailable");

    let mut daemon = clamd(&folder, stable_port()?, "yes").await?;
    until_processed(&node).await?;
    assert_eq!(
        statuses(&installation, &node).await?,
        ["clean", "unscannable", "unscannable", "unscannable", "unscannable"]
    );
    assert_eq!(installation.download(&node, &files[0]).await?, sample_bytes(1000));
    Box::pin(assert_withheld(&installation, &node, &files[1..], &[403])).await?;
    assert_eq!(notices(&installation, &node).await?.len(), 4);
    assert_eq!(installation.set_photo(&node, [png(), eicar()].concat()).await?["error"], "bad_image");
    assert_eq!(installation.set_photo(&node, png()).await?["ok"], true);

    daemon.kill().await?;
    let _careless = clamd(&folder, stable_port()?, "no").await?;
    installation.upload(&node, "encrypted.zip", encrypted_zip()?).await?;
    installation.upload(&node, "plain.zip", zip_of(&[("plain", &sample_bytes(100))])?).await?;
    let results = async || Ok(statuses(&installation, &node).await?[5..] == ["unscannable", "clean"]);
    eventually("the results of a daemon that ignores encryption", results).await?;
    node.until_logged("AlertEncrypted yes").await
}
