//! OAuth logins and connection limits, with a mock of a provider's token endpoint and mail server.

use super::{SENT, Team, mention, options};
use crate::prelude::*;
use base64::{Engine, prelude::BASE64_STANDARD};
use std::sync::{Mutex, MutexGuard};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio_rustls::rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivateKeyDer};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

type Stream = BufReader<TlsStream<tokio::net::TcpStream>>;
type Shared = Arc<Mutex<State>>;

#[derive(Default)]
struct State {
    /// The form of each request that got a token. Only the newest token is valid.
    grants: Vec<String>,
    expires_in: Value,
    /// The reply to every login, until another token is issued.
    revoked: Option<&'static str>,
    /// The reply to the next message.
    refusal: Option<&'static str>,
    connections: usize,
    connections_peak: usize,
    mails: usize,
}

async fn token_endpoint(mut stream: Stream, state: Shared) -> Result<()> {
    let mut head = String::new();
    while stream.read_line(&mut head).await? > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).context("a length")?;
    let mut form = String::new();
    (&mut stream).take(length.parse()?).read_to_string(&mut form).await?;
    let (status, body) = if form.contains("client_secret=a%2Bb&") {
        let mut state = state.lock().unwrap();
        state.grants.push(form);
        state.revoked = None;
        let token = format!("t{}", state.grants.len());
        let expires_in = &state.expires_in;
        (200, json!({ "access_token": token, "expires_in": expires_in, "refresh_token": "rotated" }))
    } else {
        (401, json!({ "error": "invalid_client", "error_description": "old-secret\r\nhas expired" }))
    };
    stream.write_all(format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}").as_bytes()).await?;
    Ok(stream.shutdown().await?)
}

async fn mail_server(mut stream: Stream, state: Shared) -> Result<()> {
    let mut reply = "220 mail";
    loop {
        stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
        let mut line = String::new();
        ensure!(stream.read_line(&mut line).await? > 0, "closed");
        if reply.starts_with("354") {
            while !line.ends_with("\r\n.\r\n") && stream.read_line(&mut line).await? > 0 {}
            // A slow server makes the connections overlap.
            sleep(Duration::from_millis(100)).await;
            line = ".".to_owned();
        }
        let mut state = state.lock().unwrap();
        let login = format!("user=chat@example.org\x01auth=Bearer t{}\x01\x01", state.grants.len());
        reply = match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["EHLO", _] => "250-mail\r\n250 AUTH LOGIN PLAIN XOAUTH2",
            ["AUTH", "XOAUTH2", sent] if sent == BASE64_STANDARD.encode(login) => {
                state.revoked.unwrap_or("235 ok")
            }
            ["AUTH", ..] => "535 5.7.3 wrong login",
            ["DATA"] => {
                state.connections += 1;
                state.connections_peak = state.connections_peak.max(state.connections);
                "354 go on"
            }
            ["."] => {
                state.connections -= 1;
                state.mails += usize::from(state.refusal.is_none());
                state.refusal.take().unwrap_or("250 ok")
            }
            _ => "250 ok",
        };
    }
}

struct Provider {
    state: Shared,
    folder: ScratchDir,
    tokens: MockServer,
    mail: MockServer,
}

impl Provider {
    async fn start(expires_in: Value) -> Result<Self> {
        let folder = ScratchDir::new()?;
        let key = rcgen::KeyPair::generate()?;
        let certificate = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&key)?;
        fs::write(folder.file("ca.pem"), certificate.pem())?;
        folder.write("secret", "a+b\r\n")?;
        let tls = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            )?;
        let tls = TlsAcceptor::from(Arc::new(tls));
        let state = Arc::new(Mutex::new(State { expires_in, ..State::default() }));
        let serve = |is_mail: bool| {
            let tls = tls.clone();
            let state = state.clone();
            MockServer::accepting(move |stream, _, _| {
                let accepted = tls.accept(stream);
                let state = state.clone();
                async move {
                    let stream = BufReader::new(accepted.await?);
                    if is_mail {
                        mail_server(stream, state).await
                    } else {
                        token_endpoint(stream, state).await
                    }
                }
            })
        };
        let tokens = serve(false).await?;
        let mail = serve(true).await?;
        Ok(Self { state, folder, tokens, mail })
    }

    /// Returns the settings for client credentials, followed by `more`.
    fn sets(&self, more: &str) -> [String; 7] {
        [
            &*format!("smtp_url={}", self.mail.origin().replace("http:", "smtps:")),
            &format!("smtp_oauth_token_url={}", self.tokens.url.replace("http:", "https:")),
            &format!("smtp_oauth_client_secret_file={}", self.folder.file("secret")),
            "smtp_username=chat@example.org",
            "smtp_oauth_client_id=id",
            "smtp_oauth_scope=mail",
            more,
        ]
        .map(|set| format!("notifications.{set}"))
    }

    async fn team(&self, more: &str) -> Result<(Team, TestUser)> {
        let options = options(None, &[("SSL_CERT_FILE", &self.folder.file("ca.pem"))]);
        Team::with_bob(options.set(&self.sets(more).each_ref().map(String::as_str))).await
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

#[tokio::test]
async fn emails_share_a_token_and_the_allowed_connections() -> Result<()> {
    let provider = Provider::start(json!(3599)).await?;
    let (team, bob) = provider.team("smtp_connections_max=1").await?;
    let people = [&bob, &team.person("cat").await?, &team.person("dan").await?];
    let tea = team.channel("tea", &people).await?;
    let mut ann = team.browser("ann").await?;
    team.say(&tea, &people.map(|person| mention(person, "")).concat()).await?;
    ann.ok("invitations/create", json!({ "email": "eve@example.org" })).await?;
    team.until(SENT, 3).await?;

    provider.state().refusal = Some("432 4.3.2 too many connections");
    ann.ok("invitations/create", json!({ "email": "fay@example.org" })).await?;
    let state = provider.state();
    assert_eq!((state.mails, state.connections_peak), (5, 1));
    assert_eq!(state.grants, ["grant_type=client_credentials&client_id=id&client_secret=a%2Bb&scope=mail"]);
    Ok(())
}

#[tokio::test]
async fn mail_outlasts_an_expired_secret_and_revoked_tokens() -> Result<()> {
    let provider = Provider::start(json!(3599)).await?;
    provider.folder.write("secret", "old-secret")?;
    let (team, bob) = provider.team("push=false").await?;
    team.say(&bob.id, "hello").await?;
    team.node.until_logged("status 401: invalid_client: … has expired").await?;
    provider.folder.write("secret", "a+b")?;
    team.until(SENT, 1).await?;
    for (sent, reply) in [(2, "535 5.7.3 not authenticated"), (3, "334 eyJzdGF0dXMiOiI0MDEifQ==")] {
        provider.state().revoked = Some(reply);
        team.say(&bob.id, "again").await?;
        team.until(SENT, sent).await?;
        assert_eq!(provider.state().grants.len(), sent);
    }
    Ok(())
}

#[tokio::test]
async fn an_expiring_token_is_renewed_with_the_newest_refresh_token() -> Result<()> {
    let provider = Provider::start(json!("1")).await?;
    let file = provider.folder.write("refresh", "first\n")?;
    let (team, bob) = provider.team(&format!("smtp_oauth_refresh_token_file={file}")).await?;
    for (index, token) in ["first", "rotated", "replaced"].into_iter().enumerate() {
        if token == "replaced" {
            provider.folder.write("refresh", token)?;
        }
        let renewed = async || {
            let sent = team.metric(SENT).await?;
            team.say(&bob.id, "hello").await?;
            team.until(SENT, sent + 1).await?;
            Ok(provider.state().grants.len() > index)
        };
        eventually("a new token", renewed).await?;
        let form = format!(
            "grant_type=refresh_token&client_id=id&client_secret=a%2Bb&refresh_token={token}&scope=mail"
        );
        assert_eq!(provider.state().grants[index], form);
    }
    Ok(())
}

#[tokio::test]
async fn an_incomplete_or_unencrypted_login_prevents_the_start() -> Result<()> {
    let provider = Provider::start(Value::Null).await?;
    let data = provider.folder.file("node");
    let missing = provider.folder.file("missing");
    for (set, expected) in [
        ("smtp_oauth_client_id=".to_owned(), "smtp_oauth_client_id is required"),
        (format!("smtp_password_file={missing}"), "must be empty"),
        (format!("smtp_oauth_token_url={}", provider.tokens.url), "must be an https URL"),
        (format!("smtp_url={}", provider.mail.origin().replace("http:", "smtp:")), "needs smtps://"),
        (format!("smtp_oauth_refresh_token_file={missing}"), "cannot read notifications.smtp_oauth_refresh"),
    ] {
        let sets = provider.sets(&set);
        let mut args = vec!["serve", "--data", &data, "--listen", "127.0.0.1:0"];
        args.extend(sets.iter().flat_map(|set| ["--set", set.as_str()]));
        let output = waggle(&args, &[]).await?;
        assert!(!output.status.success() && utf8(&output.stderr).contains(expected), "{output:?}");
    }
    Ok(())
}
