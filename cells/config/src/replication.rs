//! Settings for an installation with several storing regions.

use super::Config;
use super::addresses::{LOOPBACK, complete, resolve};
use ::cluster::region::RegionId;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The maximum number of entries in `replication.peers`. A node keeps a connection to each.
const PEERS_MAX: usize = 64;

/// The links to other storing regions. Unknown keys are errors.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Replication {
    /// Nodes of the other storing regions, each as REGION=HOST:PORT. List several of each region, with
    /// the roles gateway and channels among them. Entries for this node's region are ignored. Empty:
    /// this region stores all workspaces.
    pub peers: Vec<String>,
    /// Address and port for other storing regions. Empty: they do not list this node.
    pub listen: String,
    /// Folder with this node's certificate for links to other storing regions, as created by
    /// `waggle admin cluster`. Empty: `cluster.credentials`.
    pub credentials: PathBuf,
    /// Writes are refused while an asynchronous standby is further behind than this, in seconds. That
    /// bounds the loss in a failover. 0: no limit, so writes continue while the standby is down.
    pub lag_max_s: u64,
}

impl Config {
    /// Returns the region and address of each listed node of another storing region. The error names the setting.
    pub fn peer_regions(&self) -> Result<Vec<(RegionId, String)>, String> {
        let (own, mut peers) = (self.regions()?.home, Vec::new());
        for entry in &self.replication.peers {
            let (region, address) = entry
                .split_once('=')
                .ok_or_else(|| format!("replication.peers: {entry:?} is not REGION=HOST:PORT"))?;
            let region = super::regions::parse("replication.peers", region.trim())?;
            let address = complete("replication.peers", address.trim(), LOOPBACK, None)?;
            peers.extend((region != own).then_some((region, address)));
        }
        Ok(peers)
    }

    /// Returns the folder with the certificate for links to other storing regions.
    pub fn replication_credentials(&self) -> &Path {
        let own = &self.replication.credentials;
        if own.as_os_str().is_empty() { &self.cluster.credentials } else { own }
    }

    /// Validates the section, and completes its listen address. The error names the setting.
    pub(super) fn complete_replication(&mut self) -> Result<(), String> {
        let Replication { peers, listen, .. } = &self.replication;
        if peers.is_empty() {
            return if listen.is_empty() {
                Ok(())
            } else {
                Err("replication.listen: requires replication.peers".into())
            };
        }
        if peers.len() > PEERS_MAX {
            return Err(format!("replication.peers: at most {PEERS_MAX} nodes may be listed"));
        }
        if self.peer_regions()?.is_empty() {
            return Err(format!(
                "replication.peers: lists only this node's region, {}; give each region its own node.region",
                self.regions()?.home
            ));
        }
        if self.replication_credentials().as_os_str().is_empty() {
            return Err(
                "replication.credentials: links between regions need a certificate; create one with \
                        `waggle admin cluster cert`"
                    .into(),
            );
        }
        if !listen.is_empty() {
            self.replication.listen = resolve("replication.listen", listen)?.to_string();
        } else if !self.cluster.is_clustered() {
            return Err("replication.listen: a standalone node needs an address for the other regions".into());
        }
        Ok(())
    }
}
