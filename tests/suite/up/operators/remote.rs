//! `--node tls://HOST:PORT`, and the limit on operator connections.

use super::{audit_log, summary};
use crate::prelude::*;
use cells_transport::credentials::folder::operator::{create_operator_credentials, read_identity};
use cells_transport::links::operators;
use cluster::node::NodeId;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, UnixStream};

/// The number of local, and of remote, connections that a node serves.
const CONNECTIONS_MAX: usize = 32;

/// A cluster of one node and a store, and the certificate of the operator `ada`.
struct Operator {
    cluster: Node,
    credentials: PathBuf,
    endpoint: String,
    certificate: String,
}

impl Operator {
    async fn start() -> Result<Self> {
        // At this level a library that logs its messages would write tokens to the log.
        let options = serve_options(&[("WAGGLE_LOG__FILTER", "info,ractor_cluster=debug")]);
        let cluster = Node::serve(options.up(1)).await?;
        let credentials = cluster.data.path().join("credentials");
        let certificate = issue("ada", &credentials).await?;
        Ok(Self { endpoint: cluster.process("node-1")?.address, cluster, credentials, certificate })
    }

    async fn run(&self, command: &str, words: &[&str]) -> Result<(Option<i32>, String)> {
        run_at(&self.endpoint, &self.certificate, command, words).await
    }

    async fn ok(&self, command: &str, words: &[&str]) -> Result<String> {
        let (code, printed) = self.run(command, words).await?;
        ensure!(code == Some(0), "{words:?} exited with {code:?}: {printed}");
        Ok(printed.trim().to_owned())
    }
}

pub(super) async fn run_at(
    endpoint: &str,
    certificate: &str,
    command: &str,
    words: &[&str],
) -> Result<(Option<i32>, String)> {
    run_waggle(&[&[command, "--node", &format!("tls://{endpoint}"), "--certificate", certificate], words])
        .await
}

/// Issues an operator's certificate and returns its path.
pub(super) async fn issue(name: &str, folder: &Path) -> Result<String> {
    let words = ["admin", "cluster", "cert", name, "--role", "operator", "--credentials", &arg(folder)];
    waggle_ok(&words, &[]).await
}

async fn line(stream: impl AsyncRead + Unpin) -> Result<Value> {
    let mut line = String::new();
    step("a line", BufReader::new(stream).read_line(&mut line)).await??;
    Ok(serde_json::from_str(&line)?)
}

#[tokio::test]
async fn commands_work_remotely_and_are_recorded_under_each_operators_name() -> Result<()> {
    let remote = Operator::start().await?;
    assert!(remote.ok("cluster", &["status"]).await?.contains("node-1"));
    assert!(remote.ok("cluster", &["top", "--every", "1", "--times", "1"]).await?.contains("node-1"));
    remote.ok("admin", &["workspace", "create", WORKSPACE]).await?;
    let certificates = [remote.certificate.clone(), issue("bo", &remote.credentials).await?];
    let create = async |n: usize| {
        let name = format!("{}{n}", ["ada", "bo"][n % 2]);
        let words = ["user", "create", &name, "--workspace", WORKSPACE];
        let (code, printed) = run_at(&remote.endpoint, &certificates[n % 2], "admin", &words).await?;
        ensure!(code == Some(0), "{printed}");
        Ok(())
    };
    try_join_all((0..8).map(create)).await?;
    let token = remote.ok("admin", &["token", "create", "--workspace", WORKSPACE, "--user", "bo1"]).await?;
    assert_eq!(remote.cluster.ok("auth.test", &token, json!({})).await?["user"], "bo1");
    assert_eq!(remote.run("admin", &["workspace", "create", WORKSPACE]).await?.0, Some(1));

    let zip = arg(&remote.cluster.data.root().join("export.zip"));
    remote.ok("admin", &["export", &zip, "--workspace", WORKSPACE]).await?;
    let node = format!("tls://{}", remote.endpoint);
    let words = ["admin", "--node", &node, "user", "list", "--workspace", WORKSPACE];
    let listed = waggle(&words, &[("WAGGLE_CERTIFICATE", &remote.certificate)]).await?;
    assert_eq!(utf8(&listed.stdout).lines().count(), 1 + 8, "{listed:?}");

    let entries = audit_log(&remote.cluster.operator).await?;
    assert_eq!(entries.len(), 11, "{:?}", summary(&entries));
    for entry in &entries {
        let is_by_bo = entry["args"]["name"].as_str().is_some_and(|name| name.starts_with("bo"));
        let expected = json!([if is_by_bo { "bo" } else { "ada" }, "tls", "127.0.0.1", "node-1"]);
        assert_eq!(json!([entry["who"], entry["via"], entry["from"], entry["node"]]), expected);
    }
    let log = remote.cluster.log();
    assert!(!log.contains("ractor_cluster") && !log.contains("handshake rejected"), "{log}");
    Ok(())
}

#[tokio::test]
async fn unusable_certificates_exit_with_7_and_change_nothing() -> Result<()> {
    let remote = Operator::start().await?;
    let root = remote.cluster.data.root();
    let (foreign, mixed) = (root.join("foreign"), root.join("mixed"));
    for folder in [&foreign, &mixed] {
        assert_eq!(
            run_waggle(&[&["admin", "cluster", "init", "--credentials", &arg(folder)]]).await?.0,
            Some(0)
        );
        issue("eve", folder).await?;
    }
    std::fs::copy(remote.credentials.join("authority.pem"), mixed.join("authority.pem"))?;
    let long_ago = cells_machine::wall_clock_us() - 3 * 24 * 3600 * 1_000_000;
    create_operator_credentials(&remote.credentials, &NodeId::parse("old")?, long_ago, 1)?;
    for (certificate, expected) in [
        (remote.credentials.join("node-1.pem"), "lacks the operator role"),
        (remote.credentials.join("old.pem"), "has expired"),
        (remote.credentials.join("nobody.pem"), "nobody.pem: No such file"),
        (foreign.join("eve.pem"), "another certificate authority than authority.pem"),
        (mixed.join("eve.pem"), "another certificate authority than the cluster's"),
    ] {
        let words = ["workspace", "create", "x"];
        let (code, printed) = run_at(&remote.endpoint, &arg(&certificate), "admin", &words).await?;
        assert!(code == Some(7) && printed.contains(expected), "{expected}: {code:?} {printed}");
    }
    assert_eq!(remote.ok("admin", &["workspace", "list"]).await?, "none");
    assert_eq!(remote.ok("admin", &["audit"]).await?, "none");

    let renewed = issue("old", &remote.credentials).await?;
    assert_eq!(run_at(&remote.endpoint, &renewed, "cluster", &["status"]).await?.0, Some(0));
    assert!(read_identity(renewed.as_ref())?.node().is_err(), "an operator's certificate names no node");
    let both = ["admin", "cluster", "cert", "x", "--role", "operator,gateway", "--credentials"];
    assert_eq!(run_waggle(&[&both, &[&arg(&remote.credentials)]]).await?.0, Some(2));
    Ok(())
}

#[tokio::test]
async fn unreachable_nodes_and_missed_deadlines_have_their_own_exit_codes() -> Result<()> {
    let remote = Operator::start().await?;
    let status = async |endpoint: &str, seconds| {
        run_at(endpoint, &remote.certificate, "cluster", &["status", "--request-timeout", seconds]).await
    };
    let silent = TcpListener::bind("127.0.0.1:0").await?;
    let closed = tokio::net::TcpSocket::new_v4()?;
    closed.bind("127.0.0.1:0".parse()?)?;
    for (endpoint, seconds, code, expected) in [
        (closed.local_addr()?.to_string(), "60", 4, "Connection refused"),
        (silent.local_addr()?.to_string(), "1", 4, "timed out after 1 s"),
        (remote.cluster.process("store")?.address, "60", 4, "only the store role"),
        ("127.0.0.1".to_owned(), "60", 2, "expected tls://HOST:PORT"),
        (remote.endpoint.clone(), "0", 2, "between 1 and 120"),
    ] {
        let (found, printed) = status(&endpoint, seconds).await?;
        assert!(found == Some(code) && printed.contains(expected), "{expected}: {found:?} {printed}");
    }
    let (code, printed) =
        run_waggle(&[&["cluster", "status", "--node", &format!("tls://{}", remote.endpoint)]]).await?;
    assert!(code == Some(2) && printed.contains("requires --certificate"), "{printed}");
    Ok(())
}

#[tokio::test]
async fn a_response_that_never_arrives_is_an_unknown_outcome() -> Result<()> {
    let remote = Operator::start().await?;
    let proxy = TcpListener::bind("127.0.0.1:0").await?;
    // The proxy passes everything on until it has forwarded the request, which is the only large message.
    let name = "x".repeat(20_000);
    let withhold_response = async {
        let mut command = proxy.accept().await?.0;
        let mut node = tokio::net::TcpStream::connect(&remote.endpoint).await?;
        let (mut sent, mut up, mut down) = (0, vec![0; 4096], vec![0; 4096]);
        loop {
            tokio::select! {
                count = command.read(&mut up) => match count? {
                    0 => return anyhow::Ok(()),
                    count => {
                        sent += count;
                        node.write_all(&up[..count]).await?;
                    }
                },
                count = node.read(&mut down), if sent < name.len() => command.write_all(&down[..count?]).await?,
            }
        }
    };
    let endpoint = proxy.local_addr()?.to_string();
    let words = ["workspace", "create", &name, "--request-timeout", "5"];
    let command = run_at(&endpoint, &remote.certificate, "admin", &words);
    let ((), (code, printed)) =
        step("the command", async { tokio::try_join!(withhold_response, command) }).await??;
    assert!(code == Some(3) && printed.contains("may or may not have taken effect"), "{code:?} {printed}");
    assert_eq!(audit_log(&remote.cluster.operator).await?[0]["verb"], "workspace.create");

    let pid = remote.cluster.pid_of("node-1")?;
    send_signal(pid, libc::SIGSTOP)?;
    let frozen = remote.run("cluster", &["status", "--request-timeout", "1"]).await;
    send_signal(pid, libc::SIGCONT)?;
    assert_eq!(frozen?.0, Some(4), "a frozen node is unreachable");
    Ok(())
}

#[tokio::test]
async fn the_33rd_connection_is_told_that_the_node_is_busy() -> Result<()> {
    let remote = Operator::start().await?;
    let socket = remote.cluster.process("node-1")?.operator;
    let connector = operators::connector(&read_identity(remote.certificate.as_ref())?)?;
    let (mut local, mut distant) = (Vec::new(), Vec::new());
    for _ in 0..CONNECTIONS_MAX {
        let mut stream = UnixStream::connect(&socket).await?;
        stream.write_all(b"{\"verb\":\"workspace.list\"}\n").await?;
        assert_eq!(line(&mut stream).await?["ok"], true);
        local.push(stream);
        let mut stream = operators::connect(&connector, &remote.endpoint).await?;
        assert!(line(&mut stream).await?["ticket"].is_string());
        distant.push(stream);
    }
    let create = ["workspace", "create", "x"];
    for (code, printed) in
        [run_waggle(&[&["admin", "--node", &socket], &create]).await?, remote.run("admin", &create).await?]
    {
        assert!(code == Some(1) && printed.contains("already serves 32 operator connections"), "{printed}");
    }
    drop((local.pop().context("a connection")?, distant.pop().context("a connection")?));
    let list = ["workspace", "list"];
    let accepts = async || Ok(remote.run("admin", &list).await? == (Some(0), "none\n".to_owned()));
    eventually("a remote connection", accepts).await?;
    eventually("a local connection", async || Ok(remote.cluster.admin(&list).await.is_ok())).await
}
