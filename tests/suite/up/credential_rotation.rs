//! Rotating credentials in a running cluster, without restarting any process.

use super::bad_peers::cases::PeerTransport;
use super::bad_peers::{PostingCluster, on_a_machine};
use crate::prelude::*;
use cells_transport::credentials::folder::{AUTHORITY_FILE, GOSSIP_KEYS_FILE};
use cells_transport::credentials::{Credentials, IssuedCertificate, folder};
use cluster::host::Host;
use cluster::membership::swim::seal::Seal;
use cluster::node::{BootId, NodeId};
use std::cell::Cell;

/// The message that a node logs when it has loaded new credentials.
const RELOADED_MESSAGE: &str = "reloaded credentials; new links will use them";
/// The interval between posts during the rotation. All posts must fit in one page of history.
const PAUSE: Duration = Duration::from_millis(300);
const ALL: [&str; 4] = ["node-1", "node-2", "node-3", "store"];

/// Issues a node's certificate, which is valid for this many days.
fn issue(authority: &Path, name: &str, days: u32) -> Result<()> {
    let roles =
        if name == "store" { vec!["store".into()] } else { vec!["gateway".into(), "channels".into()] };
    let now = cells_machine::wall_clock_us();
    folder::create_node_credentials(authority, &NodeId::parse(name)?, None, &roles, now, days)?;
    Ok(())
}

/// A cluster's credentials directory, and a second one with a new certificate authority (CA).
struct CredentialDirs {
    data: Arc<ScratchDir>,
    /// The number of credential reloads so far, over all nodes.
    taken: usize,
}

impl CredentialDirs {
    /// Rewrites a live credentials file, given its current contents and those of the new directory's file.
    fn change(&self, file: &str, change: impl Fn(&str, &str) -> String) -> Result<()> {
        let [here, there] = [self.data.path().join("credentials"), self.data.root().join("elsewhere")];
        let new = change(&fs::read_to_string(here.join(file))?, &fs::read_to_string(there.join(file))?);
        Ok(fs::write(here.join(file), new)?)
    }
    /// Waits for `nodes` more credential reloads.
    async fn wait_for_reloads(&mut self, nodes: usize) -> Result<()> {
        self.taken += nodes;
        let reloads = || self.data.log_tail(1 << 20).matches(RELOADED_MESSAGE).count();
        eventually("nodes to reload their credentials", async || Ok(reloads() >= self.taken)).await
    }
    /// Rotates to a new CA and new gossip keys in three phases: trust them, use them, then remove the old ones.
    async fn replace(&mut self, host: &Host) -> Result<()> {
        let other_ca = self.data.root().join("elsewhere");
        folder::create_ca(&other_ca, host.now_us())?;
        let old_first = |old: &str, new: &str| format!("{old}{new}");
        self.change(AUTHORITY_FILE, old_first)?;
        self.change(GOSSIP_KEYS_FILE, old_first)?;
        self.wait_for_reloads(ALL.len()).await?;
        for name in ALL {
            issue(&other_ca, name, 90)?;
            for kind in ["key", "pem"] {
                self.change(&format!("{name}.{kind}"), |_, new| new.to_owned())?;
            }
            self.wait_for_reloads(1).await?;
        }
        self.change(GOSSIP_KEYS_FILE, |both, new| format!("{new}{}", both.replace(new, "")))?;
        self.wait_for_reloads(ALL.len()).await?;
        for file in [AUTHORITY_FILE, GOSSIP_KEYS_FILE] {
            self.change(file, |_, new| new.to_owned())?;
        }
        self.wait_for_reloads(ALL.len()).await
    }
}

#[test]
fn credentials_rotate_under_load_and_old_ones_are_then_refused() -> Result<()> {
    on_a_machine(async |host| {
        let mut cluster = Box::pin(PostingCluster::open()).await?;
        let data = cluster.node.data.clone();
        let own = data.path().join("credentials");
        let old_keys = folder::gossip_keys(&own)?;
        let old = issued(&own, "node-2")?;
        let subscriber = connected(cluster.node.options(&cluster.ann)).await?;
        let is_done = Cell::new(false);
        let mut folders = CredentialDirs { data: data.clone(), taken: 0 };
        let replacing = async {
            folders.replace(&host).await?;
            is_done.set(true);
            anyhow::Ok(())
        };
        let talking = async {
            while !is_done.get() {
                cluster.post(&cluster.posted.len().to_string()).await?;
                host.sleep(PAUSE).await;
            }
            anyhow::Ok(())
        };
        Box::pin(async { futures::try_join!(replacing, talking) }).await?;
        // The first two events are the channel's creation and the join.
        let last = 2 + cluster.posted.len() as u64;
        step("a subscriber to receive all messages", subscriber.applied(&cluster.channel, last)).await??;
        ensure!(!data.log_tail(1 << 20).contains("link down"), "no link may go down during the rotation");

        let authority = fs::read_to_string(own.join(AUTHORITY_FILE))?;
        let datagram = Seal::new(&old_keys, BootId(7)).seal(b"?").into();
        let tls = PeerTransport::Tls(Credentials::from_pem(&authority, &old)?);
        cluster.rejects(&host, &tls, &[], ("waggle_links_refused_total", "other_authority")).await?;
        let wrong_key = ("waggle_gossip_refused_total", "key");
        cluster.rejects(&host, &PeerTransport::Udp, &[datagram], wrong_key).await?;
        cluster.node.kill_nodes(&["node-2"]).await?;
        let again = Node::serve(cluster.node.again("node-2")).await?;
        cluster.post("all new").await?;
        Box::pin(cluster.end()).await?;
        assert_eq!(again.stop().await?, 0);
        Ok(())
    })
}

/// Reads a node's certificate and key.
fn issued(folder: &Path, name: &str) -> Result<IssuedCertificate> {
    let text = |kind| fs::read_to_string(folder.join(format!("{name}.{kind}")));
    Ok(IssuedCertificate { certificate: text("pem")?, key: text("key")? })
}

#[tokio::test]
async fn health_reports_an_expiring_certificate_and_its_advice_works() -> Result<()> {
    let node = Node::serve(serve_options(&[]).up(2)).await?;
    node.until_healthy().await?;
    node.remove_certificate("node-2")?;
    issue(&node.credentials(), "node-2", 20)?;
    let (code, reported) = node.until_health(|text| !text.starts_with("the cluster is healthy")).await?;
    assert_ne!(code, Some(0));
    ensure!(reported.starts_with("the certificate of node-2 expires in 19 days; "), "{reported}");
    let (_, command) = reported.trim().split_once(": waggle ").context("a command")?;
    run_waggle(&format!("{command} --credentials {}", arg(&node.credentials()))).await?.assert_exit(0, &[]);
    node.until_healthy().await
}
