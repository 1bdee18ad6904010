//! Outgoing HTTP through a proxy, with a private certificate authority.
//!
//! One server on loopback plays the proxy and every service behind it, and connects to nothing.

use crate::fixtures::browser::member;
use crate::prelude::*;
use actors_context::http_client::{OutboundHttpClient, WebhookRequest};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use cells_machine::{Machine, Threads};
use cells_outbound::http_client::{Config, HyperHttpClient};
use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::{ServerConfig, pki_types::PrivatePkcs8KeyDer};
use tests::harness::STEP_MAX;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio_rustls::TlsAcceptor;

const USER: &str = "OFFICE\\waggle";
const PASSWORD: &str = "p@ss:%41 /#";
/// The first byte of a TLS handshake.
const HANDSHAKE: u8 = 0x16;

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Each request's head, after the layers through which it came.
type Log = Arc<Mutex<Vec<String>>>;

async fn serve(mut stream: Box<dyn Stream>, tls: TlsAcceptor, log: Log) -> Result<()> {
    let login = BASE64_STANDARD.encode(format!("{USER}:{PASSWORD}"));
    let mut layers = String::new();
    loop {
        let mut reader = BufReader::new(stream);
        let mut head = String::new();
        if reader.fill_buf().await?.first() == Some(&HANDSHAKE) {
            layers += "tls ";
            stream = Box::new(Box::pin(tls.accept(reader)).await?);
            continue;
        }
        while reader.read_line(&mut head).await? > 2 {}
        let is_for_proxy = !head.split(' ').nth(1).context("a request")?.starts_with('/');
        let reply = if is_for_proxy != head.contains(&login) {
            "407 Proxy Authentication Required\r\n\r\n"
        } else if head.starts_with("CONNECT") {
            layers += "tunnel ";
            reader.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await?;
            reader.flush().await?;
            stream = Box::new(reader);
            continue;
        } else if head.contains("/push ") {
            "403 Forbidden\r\nconnection: close\r\n\r\n{\"reason\":\n\"BadJwtToken\"}"
        } else {
            "503 Service Unavailable\r\nconnection: close\r\n\r\n"
        };
        log.lock().push(format!("{layers}{head}"));
        reader.write_all(format!("HTTP/1.1 {reply}").as_bytes()).await?;
        reader.shutdown().await?;
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await?;
        return Ok(());
    }
}

struct Server {
    address: String,
    log: Log,
    folder: ScratchDir,
    _listener: MockServer,
}

impl Server {
    async fn start() -> Result<Self> {
        let folder = ScratchDir::new()?;
        let ca_key = KeyPair::generate()?;
        let key = KeyPair::generate()?;
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "Company CA");
        fs::write(folder.root().join("ca.pem"), ca.self_signed(&ca_key)?.pem())?;
        fs::write(folder.root().join("password"), format!("{PASSWORD}\r\n"))?;
        let own =
            CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &Issuer::new(ca, ca_key))?;
        let config =
            ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
                .with_safe_default_protocol_versions()?
                .with_no_client_auth()
                .with_single_cert(
                    vec![own.der().clone()],
                    PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
                )?;
        let tls = TlsAcceptor::from(Arc::new(config));
        let log = Log::default();
        let shared = log.clone();
        let listener =
            MockServer::accepting(move |stream, _, _| serve(Box::new(stream), tls.clone(), shared.clone()))
                .await?;
        Ok(Self { address: listener.origin().replace("http://", ""), log, folder, _listener: listener })
    }

    fn settings(&self) -> cells_network::Config {
        let mut settings = cells_network::Config {
            proxy_url: format!("http://{}", self.address),
            proxy_username: USER.into(),
            proxy_password_file: self.folder.root().join("password"),
            ca_file: self.folder.root().join("ca.pem"),
            ..Default::default()
        };
        settings.no_proxy.clear();
        settings
    }

    /// Starts a node whose services are all on this server.
    async fn node(&self, no_proxy: &str) -> Result<Node> {
        let network = self.settings();
        let url = format!("https://{}", self.address);
        let settings = [
            format!("network.proxy_url={}", network.proxy_url),
            format!("network.proxy_username={USER}"),
            format!("network.proxy_password_file={}", network.proxy_password_file.display()),
            format!("network.ca_file={}", network.ca_file.display()),
            format!("network.no_proxy={no_proxy}"),
            format!("files.s3_endpoint={url}"),
            format!("search.url={url}/opensearch"),
            format!("traces.endpoint={url}"),
        ];
        let fixed = "files.store=s3://bucket files.s3_access_key_id=id files.s3_secret_access_key=secret \
                     traces.sample_one_in=1 outbound.private=true previews.private=true \
                     notifications.push_delay_ms=0 notifications.push_contact=it@example.org";
        let all = settings.iter().map(String::as_str).chain(fixed.split_whitespace());
        Node::demo(&Vec::from_iter(all)).await
    }

    fn requests(&self, path: &str) -> Vec<String> {
        self.log.lock().iter().filter(|request| request.contains(&format!(" {path}"))).cloned().collect()
    }
}

/// Makes the node contact each service, and checks the layers through which the requests come.
async fn use_every_service(server: &Server, node: &Node, layers: &str) -> Result<()> {
    let url = format!("https://{}", server.address);
    let mut ann = member(node, "ann").await?;
    let mut bob = member(node, "bob").await?;
    let key = bob.ok("notifications/info", json!({})).await?["push_key"].take();
    let device = json!({ "endpoint": format!("{url}/push"), "p256dh": key, "auth": "A".repeat(22) });
    bob.ok("notifications/subscribe", device).await?;
    let to = node.ok("auth.test", &bob.token().await?, json!({})).await?["user_id"].take();
    let message = json!({ "channel": to, "text": format!("{url}/page") });
    let posted = node.ok("chat.postMessage", &ann.token().await?, message).await?;
    ann.ok("previews/list", json!({ "channel": posted["channel"], "ts": posted["ts"] })).await?;
    let sso = format!("sso set --issuer {url}/sso --client-id a --client-secret b --label Work");
    node.operate(&sso).await.expect_err("the provider is unavailable");
    for path in ["/bucket", "/opensearch", "/v1/traces", "/page", "/sso", "/push"] {
        eventually(path, async || Ok(!server.requests(path).is_empty())).await?;
    }
    for request in server.log.lock().iter() {
        let rest = request.strip_prefix(layers);
        assert!(rest.is_some_and(|rest| rest.starts_with(char::is_uppercase)), "{request}");
        assert!(!request.contains("proxy-authorization"), "{request}");
    }
    Ok(())
}

#[tokio::test]
async fn every_service_is_reached_through_the_proxy() -> Result<()> {
    let server = Server::start().await?;
    let node = Box::pin(server.node("other.example")).await?;
    Box::pin(use_every_service(&server, &node, "tunnel tls ")).await
}

#[tokio::test]
async fn exempt_services_are_reached_directly_and_a_refused_push_keeps_its_token() -> Result<()> {
    let server = Server::start().await?;
    let node = Box::pin(server.node("127.0.0.0/8")).await?;
    Box::pin(use_every_service(&server, &node, "tls ")).await?;
    eventually("a second push", async || Ok(server.requests("/push").len() > 1)).await?;
    let token = |head: &String| Some(head.split_once("vapid t=")?.1.split_once(',')?.0.to_owned());
    let tokens: Vec<String> = server.requests("/push").iter().filter_map(token).collect();
    assert_eq!(tokens[0], tokens[1]);
    let claims = BASE64_URL_SAFE_NO_PAD.decode(tokens[0].split('.').nth(1).context("claims")?)?;
    assert_eq!(text(&serde_json::from_slice::<Value>(&claims)?["sub"]), "mailto:it@example.org");
    node.until_logged("BadJwtToken").await
}

type Change = fn(&mut cells_network::Config);

/// Posts as to an app. Returns the request that the server saw, or else the error. `$` is the server's address.
fn post(url: &str, private: bool, change: Change) -> Result<String> {
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    machine.block_on(async {
        let server = Server::start().await?;
        let mut settings = server.settings();
        change(&mut settings);
        let config = Config { private, timeout_ms: STEP_MAX.as_millis() as u64, ..Config::default() };
        let client = HyperHttpClient::new(host, config, settings.load().map_err(anyhow::Error::msg)?);
        let url = url.replace('$', &server.address);
        let sent = client.post(WebhookRequest { url, headers: Vec::new(), body: b"event".to_vec() }).await;
        let outcome = sent.map_or_else(|error| error.to_string(), |_| server.log.lock().concat());
        Ok(outcome.replace(&server.address, "$"))
    })
}

#[test]
fn a_post_takes_its_route_or_says_what_is_wrong() -> Result<()> {
    let cases: [(&str, Change, &str); 7] = [
        ("https://$/a", |_| {}, "tunnel tls POST /a "),
        ("http://ann@$/a?b", |_| {}, "POST http://$/a?b "),
        ("https://$/a", |all| all.proxy_url.insert(4, 's'), "tls tunnel tls POST /a "),
        ("http://$/a", |all| all.no_proxy.push("*".into()), "POST /a "),
        ("https://$/a", |all| all.proxy_username.clear(), "cannot connect: the proxy answered 407"),
        ("http://$/a", |all| all.proxy_username.clear(), "the proxy answered 407"),
        ("https://$/a", |all| all.ca_file = PathBuf::new(), "TLS handshake failed"),
    ];
    for (url, change, expected) in cases {
        let outcome = post(url, true, change)?;
        assert!(outcome.starts_with(expected), "{expected}: {outcome}");
    }
    let refusal = post("https://$/a", true, |all| all.ca_file = all.proxy_password_file.clone()).unwrap_err();
    assert!(refusal.to_string().contains("network.ca_file"), "{refusal}");
    Ok(())
}

#[test]
fn the_guard_applies_on_every_route() -> Result<()> {
    let routes: [Change; 3] =
        [|_| {}, |all| all.proxy_resolves_names = true, |all| all.no_proxy.push("*".into())];
    for change in routes {
        for url in ["https://$/", "http://$/"] {
            let outcome = post(url, false, change)?;
            assert!(outcome.ends_with("(outbound.private)"), "{url}: {outcome}");
        }
    }
    Ok(())
}
