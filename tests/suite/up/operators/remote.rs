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

/// A certificate, and the address of the node at which it is used.
#[derive(Clone)]
pub(super) struct Operator {
    endpoint: String,
    pub(super) certificate: String,
}

impl Operator {
    /// Issues a certificate for use at node-1.
    pub(super) async fn new(cluster: &Node, name: &str) -> Result<Self> {
        let certificate = cluster.issue(name, "operator").await?;
        Ok(Self { endpoint: cluster.process("node-1")?.address, certificate })
    }

    pub(super) fn at(&self, endpoint: &str) -> Self {
        Self { endpoint: endpoint.to_owned(), ..self.clone() }
    }

    pub(super) async fn run(&self, line: &str) -> Result<Exited> {
        let line = line.replacen(' ', &format!(" --certificate {} ", self.certificate), 1);
        run_at(&format!("tls://{}", self.endpoint), &line).await
    }

    pub(super) async fn ok(&self, line: &str) -> Result<String> {
        let exited = self.run(line).await?;
        ensure!(exited.code == Some(0), "{line}: {exited:?}");
        Ok((exited.stdout + &exited.stderr).trim().to_owned())
    }
}

/// Starts a cluster of one node and a store, with the operator `ada`.
async fn start() -> Result<(Node, Operator)> {
    // At this level a library that logs its messages would write tokens to the log.
    let options = serve_options(&[("WAGGLE_LOG__FILTER", "info,ractor_cluster=debug")]);
    let cluster = Node::serve(options.up(1)).await?;
    let ada = Operator::new(&cluster, "ada").await?;
    Ok((cluster, ada))
}

async fn line(stream: impl AsyncRead + Unpin) -> Result<Value> {
    let mut line = String::new();
    step("a line", BufReader::new(stream).read_line(&mut line)).await??;
    Ok(serde_json::from_str(&line)?)
}

#[tokio::test]
async fn commands_work_remotely_and_are_recorded_under_each_operators_name() -> Result<()> {
    let (cluster, remote) = start().await?;
    assert!(remote.ok("cluster status").await?.contains("node-1"));
    assert!(remote.ok("cluster top --every 1 --times 1").await?.contains("node-1"));
    remote.ok("admin workspace create acme").await?;
    let operators = [("ada", remote.clone()), ("bo", Operator::new(&cluster, "bo").await?)];
    let create = async |n: usize| {
        let (name, operator) = &operators[n % 2];
        operator.ok(&format!("admin user create {name}{n} --workspace acme")).await
    };
    try_join_all((0..8).map(create)).await?;
    let token = remote.ok("admin token create --workspace acme --user bo1").await?;
    assert_eq!(cluster.ok("auth.test", &token, json!({})).await?["user"], "bo1");
    assert_eq!(remote.run("admin workspace create acme").await?.code, Some(1));

    remote.ok(&format!("admin export {} --workspace acme", cluster.data.file("export.zip"))).await?;
    let node = format!("tls://{}", remote.endpoint);
    let words = ["admin", "--node", &node, "user", "list", "--workspace", WORKSPACE];
    let listed = waggle(&words, &[("WAGGLE_CERTIFICATE", &remote.certificate)]).await?;
    assert_eq!(utf8(&listed.stdout).lines().count(), 1 + 8, "{listed:?}");

    let entries = audit_log(&cluster.operator).await?;
    assert_eq!(entries.len(), 11, "{:?}", summary(&entries));
    for entry in &entries {
        let is_by_bo = entry["args"]["name"].as_str().is_some_and(|name| name.starts_with("bo"));
        let expected = json!([if is_by_bo { "bo" } else { "ada" }, "tls", "127.0.0.1", "node-1"]);
        assert_eq!(json!([entry["who"], entry["via"], entry["from"], entry["node"]]), expected);
    }
    let log = cluster.log();
    assert!(!log.contains("ractor_cluster") && !log.contains("handshake rejected"), "{log}");
    Ok(())
}

#[tokio::test]
async fn unusable_certificates_exit_with_7_and_change_nothing() -> Result<()> {
    let (cluster, remote) = start().await?;
    let root = cluster.data.root();
    let foreign = root.join("foreign");
    let mixed = root.join("mixed");
    for folder in [&foreign, &mixed] {
        for verb in ["init", "cert eve --role operator"] {
            let line = format!("admin cluster {verb} --credentials {}", arg(folder));
            run_waggle(&line).await?.assert_exit(0, &[]);
        }
    }
    std::fs::copy(cluster.credentials().join("authority.pem"), mixed.join("authority.pem"))?;
    let long_ago = cells_machine::wall_clock_us() - 3 * 24 * 3600 * 1_000_000;
    create_operator_credentials(&cluster.credentials(), &NodeId::parse("old")?, long_ago, 1)?;
    for (certificate, expected) in [
        (cluster.credentials().join("node-1.pem"), "lacks the operator role"),
        (cluster.credentials().join("old.pem"), "has expired"),
        (cluster.credentials().join("nobody.pem"), "nobody.pem: No such file"),
        (foreign.join("eve.pem"), "another certificate authority than authority.pem"),
        (mixed.join("eve.pem"), "another certificate authority than the cluster's"),
    ] {
        let operator = Operator { certificate: arg(&certificate), ..remote.clone() };
        operator.run("admin workspace create x").await?.assert_exit(7, &[expected]);
    }
    assert_eq!(remote.ok("admin workspace list").await?, "none");
    assert_eq!(remote.ok("admin audit").await?, "none");

    let renewed = Operator::new(&cluster, "old").await?;
    renewed.ok("cluster status").await?;
    let identity = read_identity(renewed.certificate.as_ref())?;
    assert!(identity.node().is_err(), "an operator's certificate names no node");
    assert_refused(cluster.issue("x", "operator,gateway").await, &["status: 2:"]);
    Ok(())
}

#[tokio::test]
async fn unreachable_nodes_and_missed_deadlines_have_their_own_exit_codes() -> Result<()> {
    let (cluster, remote) = start().await?;
    let silent = TcpListener::bind("127.0.0.1:0").await?;
    let closed = tokio::net::TcpSocket::new_v4()?;
    closed.bind("127.0.0.1:0".parse()?)?;
    for (endpoint, seconds, code, expected) in [
        (closed.local_addr()?.to_string(), "60", 4, "Connection refused"),
        (silent.local_addr()?.to_string(), "1", 4, "timed out after 1 s"),
        (cluster.process("store")?.address, "60", 4, "only the store role"),
        ("127.0.0.1".to_owned(), "60", 2, "expected tls://HOST:PORT"),
        (remote.endpoint.clone(), "0", 2, "between 1 and 120"),
    ] {
        let status = format!("cluster status --request-timeout {seconds}");
        remote.at(&endpoint).run(&status).await?.assert_exit(code, &[expected]);
    }
    let anonymous = format!("cluster status --node tls://{}", remote.endpoint);
    run_waggle(&anonymous).await?.assert_exit(2, &["requires --certificate"]);
    Ok(())
}

#[tokio::test]
async fn a_response_that_never_arrives_is_an_unknown_outcome() -> Result<()> {
    let (cluster, remote) = start().await?;
    let proxy = TcpListener::bind("127.0.0.1:0").await?;
    // The proxy passes everything on until it has forwarded the request, which is the only large message.
    let name = "x".repeat(20_000);
    let withhold_response = async {
        let mut command = proxy.accept().await?.0;
        let mut node = tokio::net::TcpStream::connect(&remote.endpoint).await?;
        let mut sent = 0;
        let mut up = vec![0; 4096];
        let mut down = vec![0; 4096];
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
    let proxied = remote.at(&proxy.local_addr()?.to_string());
    let create = format!("admin workspace create {name} --request-timeout 5");
    let command = async { tokio::try_join!(withhold_response, proxied.run(&create)) };
    step("the command", command).await??.1.assert_exit(3, &["may or may not have taken effect"]);
    assert_eq!(audit_log(&cluster.operator).await?[0]["verb"], "workspace.create");

    // A frozen node is unreachable.
    cluster.signal_node("node-1", libc::SIGSTOP)?;
    remote.run("cluster status --request-timeout 1").await?.assert_exit(4, &[]);
    Ok(())
}

#[tokio::test]
async fn the_33rd_connection_is_told_that_the_node_is_busy() -> Result<()> {
    let (cluster, remote) = start().await?;
    let socket = cluster.process("node-1")?.operator;
    let connector = operators::connector(&read_identity(remote.certificate.as_ref())?)?;
    let mut local = Vec::new();
    let mut distant = Vec::new();
    for _ in 0..CONNECTIONS_MAX {
        let mut stream = UnixStream::connect(&socket).await?;
        stream.write_all(b"{\"verb\":\"workspace.list\"}\n").await?;
        assert_eq!(line(&mut stream).await?["ok"], true);
        local.push(stream);
        let mut stream = operators::connect(&connector, &remote.endpoint).await?;
        assert!(line(&mut stream).await?["ticket"].is_string());
        distant.push(stream);
    }
    let create = "admin workspace create x";
    for exited in [run_at(&socket, create).await?, remote.run(create).await?] {
        exited.assert_exit(1, &["already serves 32 operator connections"]);
    }
    drop((local.pop().context("a connection")?, distant.pop().context("a connection")?));
    let accepts = async || Ok(remote.ok("admin workspace list").await.is_ok_and(|list| list == "none"));
    eventually("a remote connection", accepts).await?;
    eventually("a local connection", async || Ok(cluster.admin_line("workspace list").await.is_ok())).await
}
