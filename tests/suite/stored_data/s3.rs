//! Files on a real S3 server, which each test starts on loopback with `tests/servers/s3`.

use super::installation::Installation;
use super::{options, scratch, start};
use crate::prelude::*;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::process::Child;

const STORE: &str = "files.store=s3://files/waggle";
/// More than two parts of a multipart upload.
const LARGE_BYTES: usize = 11 * 1024 * 1024;

/// A server with the bucket `files`. Dropping it kills the process.
struct Server {
    process: Child,
    port: u16,
    endpoint: String,
    folder: Arc<ScratchDir>,
}

impl Server {
    async fn start() -> Result<Self> {
        Self::start_at(scratch()?, stable_port()?).await
    }

    async fn start_at(folder: Arc<ScratchDir>, port: u16) -> Result<Self> {
        let args = ["run", &arg(&folder.path()), &port.to_string(), "files"];
        let mut process = server_command("s3", &folder)?.args(args).spawn()?;
        let health = format!("http://127.0.0.1:{port}/minio/health/cluster");
        eventually("the S3 server", async || {
            ensure!(process.try_wait()?.is_none(), "the S3 server exited: {}", folder.log_tail(2000));
            Ok(http::get(&health).await.is_ok_and(|reply| reply.status == 200))
        })
        .await?;
        Ok(Self { process, port, endpoint: format!("http://127.0.0.1:{port}"), folder })
    }

    /// Returns the variables for this server. They replace any that the test inherited.
    fn variables(&self) -> [(&str, &str); 6] {
        [
            ("AWS_ENDPOINT_URL_S3", &self.endpoint),
            ("AWS_REGION", "us-east-1"),
            ("AWS_ACCESS_KEY_ID", "waggle-test"),
            ("AWS_SECRET_ACCESS_KEY", "waggle-test-secret"),
            ("AWS_SESSION_TOKEN", ""),
            ("NO_PROXY", "127.0.0.1"),
        ]
    }

    fn options(&self, data: &Arc<ScratchDir>, settings: &[&str]) -> ServeOptions {
        options(data, &[&[STORE], settings].concat()).env(&self.variables())
    }

    /// Counts the files with this name below a folder of the server. An object has one `xl.meta`.
    fn count(&self, folder: &str, name: &str) -> usize {
        let files = files_below(&self.folder.path().join("buckets").join(folder));
        files.iter().filter(|file| file.ends_with(name)).count()
    }
}

#[tokio::test]
async fn a_cluster_shares_its_files_through_the_bucket() -> Result<()> {
    let server = Server::start().await?;
    let data = scratch()?;
    let cluster = Node::serve(server.options(&data, &[]).up(2)).await?;
    let installation = Installation::new(&cluster).await?;
    let content = sample_bytes(LARGE_BYTES);
    let file = installation.upload(&cluster, "large.bin", content.clone()).await?;
    let path =
        file["url_private"].as_str().and_then(|url| url.strip_prefix(&cluster.base_url)).context("a URL")?;
    for url in cluster.member_urls() {
        assert!(http::get_as(&installation.token, &format!("{url}{path}"), &[]).await?.body == content);
    }
    let part =
        installation.get(&cluster, &file["url_private"], &[("range", "bytes=5242000-5243000")]).await?;
    assert!(part.status == 206 && part.body == content[5_242_000..=5_243_000]);
    assert_eq!(server.count("files", "xl.meta"), 2, "only the content and the mark are left in the bucket");
    assert!(!data.path().join("files").exists());
    let written = std::fs::read_to_string(data.path().join("node-1/waggle.toml"))?;
    assert!(written.contains("s3://files/waggle") && !written.contains("secret"), "{written}");

    cluster.ok("files.delete", &installation.token, json!({ "file": file["id"] })).await?;
    assert_eq!(server.count("files", "xl.meta"), 1);

    // Only a listing finds an unfinished upload.
    installation.reserve(&cluster, "unfinished.bin", 1).await?;
    assert_eq!(server.count("files", "xl.meta"), 2);
    cluster.operate("workspace delete --confirm demo").await?;
    eventually("the workspace's blobs are removed", async || Ok(server.count("files", "xl.meta") == 1))
        .await?;
    assert_eq!(cluster.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn uploads_stream_and_an_outage_costs_only_files() -> Result<()> {
    let mut server = Server::start().await?;
    let data = scratch()?;
    let node = Node::serve(server.options(&data, &[])).await?;
    let installation = Installation::new(&node).await?;
    let (url, _) = installation.reserve(&node, "a.bin", LARGE_BYTES).await?;
    let (host, path) = url.trim_start_matches("http://").split_once('/').context("a URL")?;
    let mut stream = TcpStream::connect(host).await?;
    let head = format!("POST /{path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {LARGE_BYTES}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), &sample_bytes(LARGE_BYTES / 2)].concat()).await?;
    let parts = || server.count(".minio.sys/multipart", "part.1");
    eventually("the first part arrives before the last byte was sent", async || Ok(parts() == 1)).await?;
    drop(stream);
    eventually("the parts of the abandoned upload are discarded", async || Ok(parts() == 0)).await?;
    assert_eq!(http::send("POST", &url, &[], sample_bytes(10)).await?.status, 400, "the length was declared");
    let (url, _) = installation.reserve(&node, "a.bin", 10).await?;
    assert_eq!(http::send("POST", &url, &[], sample_bytes(10)).await?.status, 200);
    assert_eq!(
        http::send("POST", &url, &[], b"other text".to_vec()).await?.status,
        404,
        "a URL takes one file"
    );
    let file = installation.upload(&node, "kept.bin", sample_bytes(1000)).await?;
    node.stop().await?;

    server.process.kill().await?;
    let node = Node::serve(server.options(&data, &[])).await?;
    installation.post(&node, json!({ "text": "messages need no files" })).await?;
    assert_refused(installation.reserve(&node, "b.bin", 1).await, &["files.getUploadURLExternal"]);
    assert!(installation.get(&node, &file["url_private"], &[]).await?.status >= 500);
    assert!(data.log_tail(20_000).contains("Check files.s3_endpoint"));
    let is_open =
        async || anyhow::Ok(node.metric("waggle_service_breaker_open{service=\"s3\"}").await? == 1.0);
    let get = async || anyhow::Ok(installation.get(&node, &file["url_private"], &[]).await?.status);
    eventually("the breaker opens", async || Ok(get().await? >= 500 && is_open().await?)).await?;
    let is_failing =
        |line: &str| line.starts_with("file sweep") && line.contains("failing on node-1: file storage");
    let status = async || waggle_ok(&["cluster", "status", "--node", &node.operator], &[]).await;
    eventually("the sweep's failure", async || Ok(status().await?.lines().any(is_failing))).await?;
    let _server = Server::start_at(server.folder.clone(), server.port).await?;
    eventually("the breaker closes", async || Ok(get().await? == 200 && !is_open().await?)).await?;
    assert_eq!(installation.download(&node, &file["url_private"]).await?, sample_bytes(1000));
    Ok(())
}

#[tokio::test]
async fn a_wrong_bucket_or_key_stops_the_start_and_names_the_remedy() -> Result<()> {
    let server = Server::start().await?;
    let data = scratch()?;
    let cases: [(&[&str], &[&str]); 4] = [
        (&["files.store=s3://missing"], &["s3://missing", "the bucket does not exist", "Create it"]),
        (
            &["files.s3_access_key_id=waggle-test", "files.s3_secret_access_key=mistyped"],
            &["rejected the credentials"],
        ),
        (&["files.s3_access_key_id=nobody", "files.s3_secret_access_key=mistyped"], &["$AWS_ACCESS_KEY_ID"]),
        (&["files.store=files"], &["files.store must be s3://BUCKET"]),
    ];
    for (settings, parts) in cases {
        let data = scratch()?;
        assert_refused(Node::serve(server.options(&data, settings)).await, parts);
        assert!(!data.log_tail(20_000).contains("mistyped") && !data.path().join("store.redb").exists());
    }
    let up = server.options(&data, &["files.store=s3://missing"]).up(1);
    assert_refused(Node::serve(up).await, &["the bucket does not exist"]);
    assert_eq!(server.count("files", "xl.meta"), 0);
    Ok(())
}

#[tokio::test]
async fn a_backup_moves_files_from_a_folder_to_a_bucket_and_back() -> Result<()> {
    let server = Server::start().await?;
    let first = scratch()?;
    let (mut node, installation) = start(&first, &[]).await?;
    installation.populate(&node).await?;
    installation.add_files(&node).await?;
    let answers = installation.answers(&node).await?;
    // The second restore finds its files in the bucket already.
    for is_in_bucket in [true, true, false] {
        let data = scratch()?;
        let file = arg(&data.root().join("backup.zip"));
        let folder = arg(&data.path());
        node.admin(&["backup", &file]).await?;
        node.kill().await?;
        let store = if is_in_bucket { STORE } else { "files.store=" };
        waggle_ok(&["admin", "restore", &file, "--data", &folder, "--set", store], &server.variables())
            .await?;
        assert_eq!(data.path().join("files").exists(), !is_in_bucket);
        node = Node::serve(server.options(&data, &[store])).await?;
        installation.assert_answers(&node, &answers).await?;
    }
    Ok(())
}
