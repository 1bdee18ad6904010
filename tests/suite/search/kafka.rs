//! Kafka's codecs, TLS and logins, and the status of a consumer that cannot advance. The test in `servers` runs these
//! checks on its broker.

use super::Team;
use super::recovery::restart;
use crate::prelude::*;
use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, AlterConfig, ResourceSpecifier};
use rdkafka::consumer::{BaseConsumer, Consumer};
use std::os::unix::fs::FileExt;
use tests::harness::until_java_starts;

const PASSWORD: &str = "correct-horse";
const WRONG_PASSWORD: &str = "battery-staple";
const TOPIC: &str = "WAGGLE_EVENTS__TOPIC";
const MECHANISM: &str = "WAGGLE_EVENTS__SASL_MECHANISM";
const CA_FILE: &str = "WAGGLE_EVENTS__CA_FILE";
/// The codecs, at the numbers that they have in a record batch.
const CODECS: [&str; 5] = ["uncompressed", "gzip", "snappy", "lz4", "zstd"];
/// The offsets of a record batch's length, of the byte with its codec, and of its records.
const LENGTH_AT: usize = 8;
const CODEC_AT: usize = 22;
const RECORDS_AT: usize = 61;

type Settings = Vec<(&'static str, String)>;

pub(super) fn env(settings: &Settings) -> Vec<(&str, &str)> {
    settings.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

/// The files and ports of `tests/servers/kafka/run`.
pub(super) struct Broker {
    folder: PathBuf,
    plain_port: u16,
    tls_port: u16,
}

impl Broker {
    /// Writes the credentials. The broker and the client each have a self-signed certificate.
    pub(super) fn prepare(folder: PathBuf, plain_port: u16, tls_port: u16) -> Result<Self> {
        let issue = |name: &str| {
            let key = rcgen::KeyPair::generate()?;
            let mut params = rcgen::CertificateParams::new([name.into()])?;
            params.distinguished_name.push(rcgen::DnType::CommonName, name);
            anyhow::Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
        };
        let (broker, broker_key) = issue("127.0.0.1")?;
        let (client, client_key) = issue("waggle")?;
        fs::create_dir_all(&folder)?;
        for (name, content) in [
            ("broker.pem", format!("{broker_key}{broker}")),
            ("ca.pem", format!("{client}{broker}")),
            ("client.pem", client),
            ("client.key", client_key),
            ("password", format!("{PASSWORD}\n")),
            ("wrong-password", WRONG_PASSWORD.to_owned()),
        ] {
            fs::write(folder.join(name), content)?;
        }
        Ok(Self { folder, plain_port, tls_port })
    }

    fn file(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }

    /// Returns the environment of a node that logs in with the default mechanism. Later entries take precedence.
    pub(super) fn settings(&self, more: &[(&'static str, &str)]) -> Settings {
        let mut settings = vec![
            ("WAGGLE_EVENTS__KAFKA", format!("127.0.0.1:{}", self.tls_port)),
            (CA_FILE, self.file("ca.pem")),
            ("WAGGLE_EVENTS__CERTIFICATE_FILE", self.file("client.pem")),
            ("WAGGLE_EVENTS__KEY_FILE", self.file("client.key")),
            ("WAGGLE_EVENTS__USERNAME", "waggle".to_owned()),
            ("WAGGLE_EVENTS__PASSWORD_FILE", self.file("password")),
        ];
        settings.extend(more.iter().map(|(name, value)| (*name, (*value).to_owned())));
        settings
    }

    async fn node(&self, more: &[(&'static str, &str)]) -> Result<Team> {
        let settings = self.settings(&[more, &[("WAGGLE_EVENTS__PARTITIONS", "1")]].concat());
        Team::of(Node::acme(&env(&settings)).await?).await
    }

    fn client(&self) -> ClientConfig {
        ClientConfig::new().set("bootstrap.servers", format!("127.0.0.1:{}", self.plain_port)).clone()
    }

    pub(super) async fn check(&self) -> Result<()> {
        let listens = async || Ok(tokio::net::TcpStream::connect(("127.0.0.1", self.tls_port)).await.is_ok());
        until_java_starts("Kafka", listens).await?;
        tokio::try_join!(
            Box::pin(self.every_codec_is_read_and_damage_is_reported()),
            Box::pin(self.a_member_that_cannot_join_is_not_current()),
            Box::pin(self.a_refused_connection_is_explained()),
            Box::pin(self.the_store_has_the_cursors_that_the_topic_lacks()),
            Box::pin(self.a_restored_store_takes_no_event_or_cursor_of_its_lost_history()),
        )?;
        Ok(())
    }

    /// Returns the file with a topic's records, and the offset and codec of its last batch.
    fn last_batch(&self, topic: &str) -> Result<(PathBuf, usize, &'static str)> {
        let path = self.folder.join(format!("data/{topic}-0/{:020}.log", 0));
        let bytes = fs::read(&path)?;
        let mut next = 0;
        let mut last = (0, "");
        while let Some(header) = bytes.get(next..next + RECORDS_AT) {
            last = (next, CODECS[usize::from(header[CODEC_AT] & 7)]);
            next += LENGTH_AT + 4 + u32::from_be_bytes(header[LENGTH_AT..][..4].try_into()?) as usize;
        }
        Ok((path, last.0, last.1))
    }

    async fn every_codec_is_read_and_damage_is_reported(&self) -> Result<()> {
        // This node finds the broker's certificate among the system's.
        let system = [(CA_FILE, ""), ("WAGGLE_EVENTS__TLS", "true"), ("SSL_CERT_FILE", &self.file("ca.pem"))];
        let team = self.node(&[&system[..], &[(TOPIC, "codecs"), (MECHANISM, "PLAIN")]].concat()).await?;
        team.until_indexed(1, 0).await?;
        let admin: AdminClient<_> = self.client().create()?;
        let mut posted = 0;
        let from_broker = "waggle_consumer_events_total{consumer=\"search\",source=\"broker\"}";
        let before = team.node.metric(from_broker).await?;
        for codec in CODECS {
            let change = AlterConfig::new(ResourceSpecifier::Topic("codecs")).set("compression.type", codec);
            assert!(admin.alter_configs([&change], &AdminOptions::new()).await?[0].is_ok(), "{codec}");
            eventually(codec, async || {
                team.post(&team.ann, &team.tea, codec).await?;
                posted += 1;
                team.node.until_metric(from_broker, before + posted as f64..).await?;
                Ok(self.last_batch("codecs")?.2 == codec)
            })
            .await?;
        }
        team.until_indexed(1, posted).await?;

        // A new node has a new group, which reads the topic from its start.
        let (path, batch, _) = self.last_batch("codecs")?;
        fs::File::options().write(true).open(path)?.write_all_at(&[0; 4], (batch + RECORDS_AT) as u64)?;
        let stuck = self.node(&[(TOPIC, "codecs"), ("WAGGLE_NODE__NAME", "node-2")]).await?;
        until_retrying(&stuck, "Decompression").await?;
        let lag = "waggle_consumer_lag_seconds{consumer=\"search\"}";
        eventually("the lag to grow", async || {
            assert_eq!(stuck.control("status").await?[0]["state"], "retrying");
            Ok(stuck.node.metric(lag).await? >= 3.0)
        })
        .await
    }

    async fn the_store_has_the_cursors_that_the_topic_lacks(&self) -> Result<()> {
        // Under a new name, the node need not wait until its group has dropped the killed member.
        let settings = |name: &str| self.settings(&[(TOPIC, "resumed"), ("WAGGLE_NODE__NAME", name)]);
        let mut team = self.node(&[(TOPIC, "resumed")]).await?;
        // With this many conversations, the check at the next start stores its cursors at once.
        for number in 0..32 {
            team.call(&team.ann, "conversations.create", json!({ "name": format!("c{number}") })).await?;
        }
        team.until_indexed(1, 0).await?;
        team = Box::pin(restart(team, &env(&settings("node-2")), |same| same)).await?;
        team.until_indexed(1, 0).await?;
        assert_eq!(team.consumed("kafka").await?, 0.0, "the topic has the cursors");

        let admin: AdminClient<_> = self.client().create()?;
        assert!(admin.delete_topics(&["resumed-cursors"], &AdminOptions::new()).await?[0].is_ok());
        team = Box::pin(restart(team, &env(&settings("node-3")), |same| same)).await?;
        team.post(&team.ann, &team.tea, "hello").await?;
        team.until_indexed(1, 1).await?;
        assert_eq!(team.consumed("kafka").await?, 1.0, "the store has the cursors");
        Ok(())
    }

    async fn a_restored_store_takes_no_event_or_cursor_of_its_lost_history(&self) -> Result<()> {
        let team = self.node(&[(TOPIC, "restored")]).await?;
        let backup = arg(&team.node.backup().await?);
        for text in ["note lost", "note lost too"] {
            team.post(&team.ann, &team.tea, text).await?;
        }
        team.until_indexed(1, 2).await?;

        // Under a new name, the node's group reads the topic from its start.
        let data = Arc::new(ScratchDir::new()?);
        waggle_ok(&["admin", "restore", &backup, "--data", &arg(&data.path())], &[]).await?;
        let settings = self.settings(&[(TOPIC, "restored"), ("WAGGLE_NODE__NAME", "node-2")]);
        let team = Team { node: Node::serve(serve_options(&env(&settings)).on(data)).await?, ..team };
        team.post(&team.ann, &team.tea, "note new").await?;
        eventually("the new event to be published", async || Ok(team.consumed("kafka").await? >= 1.0))
            .await?;
        team.until_indexed(1, 1).await?;
        assert_eq!(team.found("note").await?, ["note new"]);
        Ok(())
    }

    async fn a_member_that_cannot_join_is_not_current(&self) -> Result<()> {
        // The broker refuses a member whose assignment strategy differs from the group's.
        let mut other = self.client();
        other
            .set("group.id", "groups.search.node-1")
            .set("partition.assignment.strategy", "cooperative-sticky");
        let other: BaseConsumer = other.create()?;
        other.subscribe(&["waggle-events"])?;
        eventually("the other member", async || {
            drop(other.poll(Duration::ZERO));
            Ok(other.assignment()?.count() > 0)
        })
        .await?;
        let team = self.node(&[(TOPIC, "groups"), (MECHANISM, "SCRAM-SHA-256")]).await?;
        team.post(&team.ann, &team.tea, "hello").await?;
        until_retrying(&team, "Inconsistent group protocol").await?;
        drop(other);
        team.until_indexed(1, 1).await
    }

    async fn a_refused_connection_is_explained(&self) -> Result<()> {
        for (setting, file, reason) in [
            ("WAGGLE_EVENTS__PASSWORD_FILE", "wrong-password", "invalid credentials"),
            (CA_FILE, "client.pem", "certificate verify failed"),
        ] {
            let team = self.node(&[(setting, &self.file(file)), ("WAGGLE_LOG__FILTER", "debug")]).await?;
            let shown = until_retrying(&team, reason).await?.to_string() + &team.node.log();
            assert!(!shown.contains(PASSWORD) && !shown.contains(WRONG_PASSWORD));
        }
        Ok(())
    }
}

/// Waits until the status names this reason, and returns it. Until then, the status must never be `current`.
async fn until_retrying(team: &Team, reason: &str) -> Result<Value> {
    let mut status = Value::Null;
    let named = eventually(reason, async || {
        status = team.control("status").await?.remove(0);
        assert_ne!(status["state"], "current");
        Ok(status["state"] == "retrying" && status["error"].to_string().contains(reason))
    });
    named.await.with_context(|| status.to_string())?;
    Ok(status)
}
