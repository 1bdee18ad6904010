//! The bus on a real Valkey server, with TLS and a restricted user.

use crate::prelude::*;
use std::process::Stdio;
use tests::harness::metrics::total;
use tokio::process::{Child, Command};

const NODES: usize = 3;
const PASSWORD: &str = "secret-of-the-bus";
/// The rights that the manual names.
const RIGHTS: &str = "~waggle:* &waggle:* +ping +publish +subscribe +unsubscribe +eval +pttl +set";
/// The number of posts in flight at once.
const BURST: usize = 10;

struct Valkey {
    folder: ScratchDir,
    port: u16,
}

impl Valkey {
    fn prepare() -> Result<Self> {
        let folder = ScratchDir::new()?;
        let key = rcgen::KeyPair::generate()?;
        let certificate = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&key)?;
        folder.write("server.pem", &certificate.pem())?;
        folder.write("server.key", &key.serialize_pem())?;
        folder.write("password", &format!("{PASSWORD}\n"))?;
        folder.write("users", &format!("user default off\nuser waggle on >{PASSWORD} {RIGHTS}\n"))?;
        Ok(Self { folder, port: stable_port()? })
    }

    fn start(&self) -> Result<Child> {
        Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/servers/valkey"))
            .args(["run", "--port", "0", "--tls-port", &self.port.to_string(), "--tls-auth-clients", "no"])
            .args(["--tls-cert-file", "server.pem", "--tls-key-file", "server.key", "--aclfile", "users"])
            .current_dir(self.folder.root())
            .stdout(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .context("starting Valkey")
    }

    /// Returns the options of a cluster that uses this server.
    fn cluster(&self) -> ServeOptions {
        serve_options(&[
            ("WAGGLE_BUS__URL", format!("rediss://127.0.0.1:{}", self.port).as_str()),
            ("WAGGLE_BUS__GATEWAYS_MIN", "2"),
            ("WAGGLE_BUS__USERNAME", "waggle"),
            ("WAGGLE_BUS__PASSWORD_FILE", &self.folder.file("password")),
            ("WAGGLE_BUS__CA_FILE", &self.folder.file("server.pem")),
            ("WAGGLE_ACTORS__API_RATE_FACTOR", "1"),
        ])
        .up(NODES)
    }
}

async fn until_total(urls: &[String], name: &str, wanted: usize) -> Result<()> {
    eventually(&format!("{name} to be {wanted}"), async || Ok(total(urls, name).await? == wanted)).await
}

/// A channel with a client at each gateway.
struct Load {
    urls: Vec<String>,
    channel: String,
    clients: Vec<Client>,
    acked: Vec<u64>,
}

impl Load {
    /// Posts a burst, and waits until all clients have it. `meanwhile` runs after the first acknowledgement.
    async fn burst(&mut self, meanwhile: impl FnOnce() -> Result<()>) -> Result<()> {
        let senders = self.clients.iter().cycle().take(BURST);
        let posts = senders.map(|client| Box::pin(acked(client, &self.channel, "tea?")));
        let (first, _, others) = futures::future::select_all(posts).await;
        meanwhile()?;
        let others = try_join_all(others).await?;
        self.acked.extend(others.iter().map(|ack| ack.seq).chain([first?.seq]));
        self.acked.sort_unstable();
        delivered(&self.clients, &self.channel, *self.acked.last().context("an ack")?).await
    }

    /// Posts until the metric shows that a whole burst has reached the other gateways on its path, without a repair.
    async fn until_copied_by(&mut self, metric: &str) -> Result<()> {
        eventually(metric, async || {
            let copies = total(&self.urls, metric).await?;
            let gaps = total(&self.urls, "waggle_relay_gaps_total").await?;
            self.burst(|| Ok(())).await?;
            Ok(total(&self.urls, metric).await? == copies + BURST * (NODES - 1)
                && total(&self.urls, "waggle_relay_gaps_total").await? == gaps)
        })
        .await
    }
}

#[tokio::test]
async fn every_post_arrives_once_when_the_server_is_killed_under_load() -> Result<()> {
    let valkey = Valkey::prepare()?;
    let mut server = valkey.start()?;
    let (node, ann, channel) = Node::with_channel(valkey.cluster()).await?;
    let urls = node.member_urls();
    let clients = subscribers(&node.members(), &ann).await?;
    let mut load = Load { urls, channel, clients, acked: Vec::new() };
    load.until_copied_by("waggle_bus_copies_total").await?;

    load.burst(|| Ok(server.start_kill()?)).await?;
    step("Valkey to exit", server.wait()).await??;
    load.until_copied_by("waggle_cell_event_copies_total").await?;
    until_total(&load.urls, "waggle_bus_subscriptions", 0).await?;

    let _server = valkey.start()?;
    until_total(&load.urls, "waggle_bus_connected", NODES).await?;
    load.until_copied_by("waggle_bus_copies_total").await?;
    for client in &load.clients {
        let seqs = client.events(&load.channel).into_iter().map(|event| event.seq);
        assert_eq!(seqs.filter(|seq| *seq >= load.acked[0]).collect::<Vec<_>>(), load.acked);
    }
    let log = node.log();
    assert!(log.contains("cannot use the bus") && !log.contains(PASSWORD), "{log}");
    Ok(())
}

/// Returns a number that grows when a node's report is answered, or is lost with a connection that has timed out.
async fn reports(url: &str) -> Result<usize> {
    let node = [url.to_owned()];
    Ok(total(&node, "waggle_bus_counts_total").await? + total(&node, "waggle_bus_fallbacks_total").await?)
}

/// Repeats a request at each node in turn until it is refused there. Returns how many each node has accepted.
async fn accepted(urls: &[String], path: &str, token: &str, body: &Value) -> Result<Vec<usize>> {
    let mut counts = Vec::new();
    for url in urls {
        let origin = [("origin", url.trim_end_matches('/'))];
        let mut count = 0;
        let route = format!("{url}{path}");
        loop {
            let before = reports(url).await?;
            until_total(std::slice::from_ref(url), "waggle_bus_connected", 1).await?;
            if http::post_as(token, &route, &origin, body).await?.status == 429 {
                break;
            }
            count += 1;
            eventually("the node's report", async || Ok(reports(url).await? != before)).await?;
        }
        counts.push(count);
    }
    Ok(counts)
}

#[tokio::test]
async fn nodes_count_api_calls_and_wrong_passwords_together() -> Result<()> {
    let valkey = Valkey::prepare()?;
    let _server = valkey.start()?;
    let node = Node::open(valkey.cluster()).await?;
    let urls = node.member_urls();
    let ann = node.person("ann").await?;
    let guess = json!({ "workspace": WORKSPACE, "name": "ann", "password": "not her password" });
    for (path, body, limit) in [("api/emoji.list", json!({}), 20), ("web/signin", guess, 5)] {
        let counts = step(path, Box::pin(accepted(&urls, path, &ann.token, &body))).await??;
        // On its own, each node would accept the whole limit.
        assert!(counts[0] >= limit && counts[1..].iter().all(|count| *count < limit), "{path}: {counts:?}");
    }
    Ok(())
}

#[tokio::test]
async fn a_password_in_the_url_is_refused_and_not_repeated() -> Result<()> {
    let url = format!("redis://:{PASSWORD}@127.0.0.1:{}", stable_port()?);
    let started = Node::serve(serve_options(&[("WAGGLE_BUS__URL", url.as_str())])).await;
    assert!(!assert_refused(started, &["bus.password_file"]).contains(PASSWORD));
    Ok(())
}
