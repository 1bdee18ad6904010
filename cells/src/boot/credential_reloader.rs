//! Reloads a running node's credentials when their files change.
//!
//! Owns: the modification times of the files in use.
//! Promises: valid files take effect soon after their last change; invalid files are reported and ignored.
//! May lose: files that were replaced again before they were read.
//! Never does: close a link. To lock a peer out, disconnect it or stop its node.

use super::cluster_mode::JoinError;
use cells_transport::credentials::folder::ModifiedTimes;
use cells_transport::credentials::{Credentials, folder};
use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::membership::gossip::Gossip;
use cluster::membership::swim::seal::Key;
use cluster::node::{CellId, NodeId};
use cluster::transport::link::roles::Roles;
use std::{path::PathBuf, sync::Arc, time::Duration};

/// How often the files are checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The location of a node's credentials.
#[derive(Debug, Clone)]
pub(super) struct CredentialSource {
    pub(super) folder: PathBuf,
    pub(super) node: NodeId,
    /// The cell that the certificate must name, if it names one.
    pub(super) cell: CellId,
    /// The roles that the certificate must grant.
    pub(super) roles: Roles,
}

/// Credentials read from disk.
pub(super) struct LoadedCredentials {
    pub(super) credentials: Credentials,
    /// The gossip keys.
    pub(super) keys: Vec<Key>,
}

impl LoadedCredentials {
    /// Exports the expiry times of credentials that are now in use.
    pub(super) fn report_expiry(&self) {
        let own = self.credentials.expires_us().ok();
        let authority = self.credentials.authority_expires_us();
        for (certificate, ends_us) in [("node", own), ("authority", authority)] {
            if let Some(ends_us) = ends_us {
                metrics::gauge!("waggle_certificate_expiry_timestamp_seconds", "certificate" => certificate)
                    .set((ends_us / 1_000_000) as f64);
            }
        }
    }
}

impl CredentialSource {
    /// Reads the credentials and checks their roles and cell.
    pub(super) fn read(&self) -> Result<LoadedCredentials, JoinError> {
        let credentials = folder::read(&self.folder, &self.node)?;
        let given = credentials.roles()?;
        if !given.has_all(self.roles) {
            return Err(JoinError::Roles { node: self.node.clone(), given, wanted: self.roles });
        }
        if let Some(given) = credentials.cell()?.filter(|given| *given != self.cell) {
            return Err(JoinError::Cell { node: self.node.clone(), given, wanted: self.cell.clone() });
        }
        // A witness has no role in a cluster, and gets none of its keys.
        let keys = if self.roles == Roles::NONE { Vec::new() } else { folder::gossip_keys(&self.folder)? };
        Ok(LoadedCredentials { credentials, keys })
    }
    /// Returns the files' modification times.
    pub(super) fn modified_times(&self) -> ModifiedTimes {
        folder::modified_times(&self.folder, &self.node)
    }
}

/// Debounces changes to a set of files that are written one after another.
#[derive(Debug)]
struct ChangeDetector {
    loaded: ModifiedTimes,
    seen: ModifiedTimes,
}

impl ChangeDetector {
    /// Returns true if the files differ from the loaded ones and have not changed since the previous poll. They then
    /// count as loaded.
    fn should_reload(&mut self, now: ModifiedTimes) -> bool {
        let are_done = std::mem::replace(&mut self.seen, now) == now;
        are_done && std::mem::replace(&mut self.loaded, now) != now
    }
}

/// Applies changed credentials to a running node.
pub(super) struct CredentialReloader {
    host: Host,
    source: CredentialSource,
    changes: ChangeDetector,
    links: Arc<StreamLinks<TlsTransport>>,
    /// Absent for the links between storing regions.
    gossip: Option<Gossip>,
}

impl CredentialReloader {
    /// Creates a reloader. `loaded` holds the modification times of the credentials in use.
    pub(super) fn new(
        host: &Host,
        source: CredentialSource,
        taken: ModifiedTimes,
        links: Arc<StreamLinks<TlsTransport>>,
        gossip: Option<Gossip>,
    ) -> Self {
        Self {
            host: host.clone(),
            source,
            changes: ChangeDetector { loaded: taken, seen: taken },
            links,
            gossip,
        }
    }

    /// Polls until the process shuts down.
    pub(super) async fn run(mut self) {
        loop {
            self.host.sleep(POLL_INTERVAL).await;
            self.poll().await;
        }
    }

    /// Checks the files once and reloads them if they have changed.
    async fn poll(&mut self) {
        let source = self.source.clone();
        let Some(now) = self.host.blocking(move || source.modified_times()).await else { return };
        if !self.changes.should_reload(now) {
            return;
        }
        let source = self.source.clone();
        let Some(read) = self.host.blocking(move || source.read()).await else { return };
        let applied = read.and_then(|loaded| self.apply(&loaded));
        self.links.set_rejection(applied.as_ref().err().map(ToString::to_string));
        match applied {
            Ok(()) => tracing::info!("reloaded credentials; new links will use them"),
            Err(error) => {
                tracing::warn!(%error, "new credentials are invalid; keeping the previous ones");
            }
        }
    }

    /// Applies both the certificate and the gossip keys, or neither.
    fn apply(&self, loaded: &LoadedCredentials) -> Result<(), JoinError> {
        self.links.renew(&loaded.credentials)?;
        self.gossip.iter().for_each(|gossip| gossip.rekey(&loaded.keys));
        loaded.report_expiry();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cells_machine::{Machine, Threads};
    use cells_transport::credentials::folder::{GOSSIP_KEYS_FILE, create_ca, create_node_credentials};
    use cells_transport::links::StreamLinks;
    use cells_transport::links::tls::TlsTransport;
    use cells_transport::links::udp::UdpDatagrams;
    use cluster::membership::swim::{Address, Identity, Swim, SwimConfig};
    use cluster::node::{BootId, Node};
    use cluster::transport::link::LinkConfig;
    use cluster::transport::link::roles::Role;
    use proto::ts::Micros;
    use std::{fs, time::SystemTime};
    use tokio::net::TcpListener;

    #[test]
    fn reloads_once_after_files_are_stable_for_one_poll() {
        let stamps = |second| [Some(SystemTime::UNIX_EPOCH + Duration::from_secs(second)); 4];
        let mut changes = ChangeDetector { loaded: stamps(1), seen: stamps(1) };
        let polls = [(1, false), (2, false), (3, false), (3, true), (3, false), (1, false), (1, true)];
        for (at, (second, is_taken)) in polls.into_iter().enumerate() {
            assert_eq!(changes.should_reload(stamps(second)), is_taken, "poll {at}");
        }
    }

    /// Starts a node's links and gossip. Returns its reloader and link address.
    async fn start(host: &Host, source: CredentialSource) -> (CredentialReloader, String) {
        let stamps = source.modified_times();
        let loaded = source.read().unwrap();
        let me = Node { id: source.node.clone(), boot: BootId(1), cell: CellId::parse("a").unwrap() };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let transport = TlsTransport::new(host, listener, &loaded.credentials).unwrap();
        let links = Arc::new(StreamLinks::start(host, me.clone(), None, LinkConfig::default(), transport));
        let link = Address::parse(address.as_str()).unwrap();
        let identity = Identity {
            node: me.id,
            boot: me.boot,
            cell: me.cell,
            gossip: link.clone(),
            link,
            rank: host.now_us(),
        };
        let swim = Swim::new(identity, Vec::new(), SwimConfig::default(), host.entropy());
        let datagrams = Arc::new(UdpDatagrams::bind(host, "127.0.0.1:0").await.unwrap());
        let gossip = Gossip::start(host, swim, &loaded.keys, datagrams);
        (CredentialReloader::new(host, source, stamps, links, Some(gossip)), address)
    }

    #[test]
    fn reloads_valid_credentials_and_ignores_invalid_ones() {
        let machine = Machine::start(Threads { shards: 1, workers: 2, blocking_max: 1 }).unwrap();
        machine.block_on(async {
            let host = machine.host();
            let folder = tempfile::tempdir().unwrap();
            let node = NodeId::parse("n").unwrap();
            let now = host.now_us();
            create_ca(folder.path(), now).unwrap();
            let make = |role: &str, days| {
                let _ = (
                    fs::remove_file(folder.path().join("n.pem")),
                    fs::remove_file(folder.path().join("n.key")),
                );
                create_node_credentials(folder.path(), &node, None, &[role.to_owned()], now, days)
                    .map(drop)
                    .unwrap();
            };
            make("gateway", 90);
            let roles = Roles::of(&[Role::Gateway]);
            let source = CredentialSource {
                folder: folder.path().to_owned(),
                node: node.clone(),
                cell: CellId::parse("a").unwrap(),
                roles,
            };
            let (mut reloader, address) = start(&host, source).await;
            let links = reloader.links.clone();
            let days = async || {
                let ends_us: Micros = links.check_certificate(&address).await.unwrap();
                (ends_us - now).div_ceil(24 * 3600 * 1_000_000)
            };
            assert_eq!(days().await, 90);
            let keys = fs::read(folder.path().join(GOSSIP_KEYS_FILE)).unwrap();
            let spoil = |text: &[u8]| fs::write(folder.path().join(GOSSIP_KEYS_FILE), text).unwrap();
            let steps: [(&dyn Fn(), u64); 5] = [
                (&|| make("gateway", 100), 100),
                (&|| make("store", 110), 100),
                (&|| make("gateway", 120), 120),
                (&|| (make("gateway", 130), spoil(b"no key")).0, 120),
                (&|| spoil(&keys), 130),
            ];
            for (step, (change, expected)) in (0..).zip(steps) {
                change();
                // Set the time explicitly, because file timestamps may be too coarse to distinguish the steps.
                let changed = SystemTime::UNIX_EPOCH + Duration::from_secs(step);
                fs::File::open(folder.path().join("n.pem")).unwrap().set_modified(changed).unwrap();
                reloader.poll().await;
                reloader.poll().await;
                assert_eq!(days().await, expected);
            }
        });
    }
}
