//! Three database nodes in three racks, set up by the settings and statements of the production guide.

use super::certificate;
use crate::prelude::*;
use crate::released::repository_path;
use cells_machine::{Machine, Threads};
use cells_store_cassandra::Config;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use tests::harness::cassandra::Cassandra;

/// A running database that requires TLS, a login and permissions.
pub(crate) struct GuideDatabase {
    pub(crate) cassandra: Cassandra,
    /// The settings of the guide's role and keyspace.
    pub(crate) config: Config,
    jmx_port: String,
    _files: ScratchDir,
}

/// Returns the guide's code blocks in a language.
fn blocks(language: &str) -> Result<Vec<String>> {
    let guide = fs::read_to_string(repository_path("docs/operating/production-cassandra.md"))?;
    Ok(guide.split("```").filter_map(|block| block.strip_prefix(language)).map(String::from).collect())
}

/// Returns the environment that gives a process this login.
pub(crate) fn login_of(config: &Config) -> [(&'static str, &str); 3] {
    [
        ("WAGGLE_CASSANDRA__USERNAME", &config.username),
        ("WAGGLE_CASSANDRA__PASSWORD_FILE", config.password_file.to_str().expect("a scratch file")),
        ("WAGGLE_CASSANDRA__CA_FILE", config.ca_file.to_str().expect("a scratch file")),
    ]
}

impl GuideDatabase {
    /// Follows the guide. With `is_careless`, it first leaves out the replication of logins, and expects `store check`
    /// to report that.
    pub(crate) async fn start(is_careless: bool) -> Result<Self> {
        let files = ScratchDir::new()?;
        let jmx_port = stable_port()?.to_string();
        let pem = certificate(&files, "node.pem")?;
        let settings = blocks("yaml")?[0].replace("/etc/cassandra/node.pem", &pem);
        let cassandra =
            Cassandra::start(3, &[("CASSANDRA_SETTINGS", &settings), ("CASSANDRA_JMX_PORT", &jmx_port)])?;
        let config = Config {
            url: format!("cassandra://{}/waggle", cassandra.contact),
            username: "waggle".into(),
            password_file: files.write("password", "WAGGLE_PASSWORD")?.into(),
            ca_file: pem.into(),
            ..Config::default()
        };
        let database = Self { cassandra, config, jmx_port, _files: files };
        let admin = superuser(&database.cassandra, &database.config.ca_file).await?;
        if !is_careless {
            database.replicate_logins(&admin).await?;
        }
        run(&admin, &blocks("sql")?[1]).await?;
        // Three replicas can take longer to create the tables than a test lets a command run.
        let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
        let patient = Config { timeout_ms: 60_000, ..database.config.clone() };
        cells_store_cassandra::connect(&machine.host(), &patient).await?;
        if is_careless {
            assert_refused(database.check().await, &["system_auth has 1 replica", "ALTER KEYSPACE"]);
            database.replicate_logins(&admin).await?;
        }
        assert_eq!(database.check().await?, "", "the guide leaves no warning");
        Ok(database)
    }

    /// Runs `waggle admin store check`, which must succeed, and returns its warnings.
    pub(crate) async fn check(&self) -> Result<String> {
        let env = [&login_of(&self.config)[..], &[super::PATIENT]].concat();
        let output = waggle(&["admin", "store", "check", "--store", &self.config.url], &env).await?;
        ensure!(output.status.success(), "store check: {}", utf8(&output.stderr));
        Ok(utf8(&output.stderr))
    }

    async fn replicate_logins(&self, admin: &Session) -> Result<()> {
        run(admin, &blocks("sql")?[0]).await?;
        // Each of the three nodes has all ranges, so one repair is enough.
        self.cassandra.control(&["nodetool", "-p", &self.jmx_port, "repair", "--full", "system_auth"]).await
    }
}

/// Logs in with the default role, which a new cluster creates shortly after its start.
pub(super) async fn superuser(cassandra: &Cassandra, pem: &Path) -> Result<Session> {
    let mut roots = rustls::RootCertStore::empty();
    let certificate = CertificateDer::from_pem_file(pem)?;
    roots.add(certificate.clone())?;
    let tls =
        rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(vec![certificate], PrivateKeyDer::from_pem_file(pem)?)?;
    let builder = SessionBuilder::new()
        .known_nodes(cassandra.contact.split(','))
        .tls_context(Some(Arc::new(tls)))
        .user("cassandra", "cassandra");
    eventually("the default role's login", async || Ok(Box::pin(builder.build()).await.ok())).await
}

pub(super) async fn run(session: &Session, block: &str) -> Result<()> {
    for statement in block.trim().split_terminator(';') {
        Box::pin(session.query_unpaged(statement, ())).await.with_context(|| statement.to_owned())?;
    }
    Ok(())
}
