//! The output of a node that has become ready: one JSON line for scripts, or a banner for terminals.

use cells_config::Config;
use cluster::membership::swim::Address;
use hyper::Uri;
use serde::{Deserialize, Serialize};
use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
};

/// The ready line. Fields are only ever added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReadyInfo {
    /// Version of this format.
    pub v: u8,
    /// Always true.
    pub ready: bool,
    /// Version of the binary.
    pub version: &'static str,
    /// URL of this cluster, with a trailing slash.
    pub base_url: String,
    /// Base URL for Slack SDKs.
    pub api_url: String,
    /// Path of the operator socket that `waggle admin` connects to.
    pub operator: String,
    /// The nodes that were started.
    pub nodes: Vec<NodeReady>,
}

/// One node of the ready line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReady {
    /// The node's name.
    pub node: String,
    /// The node's cell.
    pub cell: String,
    /// The node's process id.
    pub pid: u32,
    /// The node's roles.
    pub roles: Vec<String>,
    /// The node's direct URL.
    pub base_url: String,
    /// Path of the node's operator socket. Empty for a store-only node.
    pub operator: String,
    /// The address at which peers reach the node. Absent in standalone mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

impl ReadyInfo {
    /// Builds the ready line of a single node. `actors.public_url` must already be resolved.
    pub fn of(config: &Config, own_url: String, address: Option<&Address>) -> Self {
        let node = NodeReady {
            node: config.node.name.clone(),
            cell: config.node.cell.clone(),
            pid: std::process::id(),
            roles: config.node.roles.clone(),
            base_url: own_url,
            operator: String::new(),
            address: address.map(Address::to_string),
        };
        Self::of_nodes(config.actors.public_url.clone(), String::new(), vec![node])
    }
    /// Builds the ready line of nodes that share one URL and one operator socket.
    pub fn of_nodes(base_url: String, operator: String, nodes: Vec<NodeReady>) -> Self {
        Self {
            v: 1,
            ready: true,
            version: env!("CARGO_PKG_VERSION"),
            api_url: format!("{base_url}api/"),
            base_url,
            operator,
            nodes,
        }
    }
    /// Sets the path of the operator socket.
    pub fn set_operator_socket(&mut self, operator: &Path) {
        let operator = operator.display().to_string();
        self.nodes.iter_mut().for_each(|node| node.operator.clone_from(&operator));
        self.operator = operator;
    }
    /// Returns the JSON line, without a trailing newline.
    pub fn line(&self) -> String {
        serde_json::to_string(self).expect("strings and numbers always serialize to JSON")
    }
}

/// Formats the banner.
impl fmt::Display for ReadyInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "waggle {} is ready", self.version)?;
        writeln!(f, "  open      {}", self.base_url)?;
        writeln!(f, "  Slack API {}", self.api_url)?;
        write!(f, "  operator  {}", self.operator)?;
        if self.nodes.len() > 1 {
            let has_cells = self.nodes.iter().any(|node| node.cell != self.nodes[0].cell);
            for NodeReady { node, cell, pid, roles, base_url, .. } in &self.nodes {
                let cell = if has_cells && cell != node { format!("{cell}, ") } else { String::new() };
                write!(f, "\n  {node:<9} {cell}pid {pid}, {}, {base_url}", roles.join(" and "))?;
            }
        }
        Ok(())
    }
}

/// Returns the URL of a listen address. A wildcard address is replaced by loopback.
pub fn url(mut address: SocketAddr) -> String {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    format!("http://{address}/")
}

/// Returns `own_url`, or an empty string if it is a loopback URL and `public_url` is not.
pub fn reachable<'a>(own_url: &'a str, public_url: &str) -> &'a str {
    if is_loopback_url(own_url) && !is_loopback_url(public_url) { "" } else { own_url }
}

fn is_loopback_url(url: &str) -> bool {
    let url: Option<Uri> = url.parse().ok();
    let host = url.as_ref().and_then(Uri::host).map(|host| host.trim_matches(['[', ']']));
    let is_loopback = |host: &str| host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
    host.is_some_and(|host| host == "localhost" || is_loopback(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_line_has_stable_fields() {
        let mut config = Config::default();
        config.actors.public_url = "http://127.0.0.1:8065/".into();
        let mut ready = ReadyInfo::of(&config, config.actors.public_url.clone(), None);
        ready.set_operator_socket(Path::new("/d/operator.sock"));
        let line = ready.line();
        let version = env!("CARGO_PKG_VERSION");
        let pid = std::process::id();
        let expected = format!(
            "{{\"v\":1,\"ready\":true,\"version\":\"{version}\",\"base_url\":\"http://127.0.0.1:8065/\",\
             \"api_url\":\"http://127.0.0.1:8065/api/\",\"operator\":\"/d/operator.sock\",\
             \"nodes\":[{{\"node\":\"node-1\",\"cell\":\"cell-1\",\"pid\":{pid},\
             \"roles\":[\"gateway\",\"channels\",\"store\"],\"base_url\":\"http://127.0.0.1:8065/\",\
             \"operator\":\"/d/operator.sock\"}}]}}"
        );
        assert_eq!(line, expected);
    }

    #[test]
    fn advertises_loopback_only_if_the_public_url_is_loopback() {
        let here = "http://127.0.0.1:81/";
        let there = "http://10.0.0.1:81/";
        for public in ["http://127.0.0.1:80/", "http://localhost/", "http://[::1]:80/"] {
            assert_eq!([reachable(here, public), reachable(there, public)], [here, there], "{public}");
        }
        for public in ["https://chat.example/", "http://10.0.0.2:80/", ""] {
            assert_eq!([reachable(here, public), reachable(there, public)], ["", there], "{public}");
        }
    }

    #[test]
    fn wildcard_address_is_shown_as_loopback() {
        for (address, expected) in [
            ("0.0.0.0:80", "http://127.0.0.1:80/"),
            ("[::]:81", "http://[::1]:81/"),
            ("10.1.2.3:82", "http://10.1.2.3:82/"),
        ] {
            assert_eq!(url(address.parse().unwrap()), expected);
        }
    }
}
