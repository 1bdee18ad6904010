//! Gives each process of a local cluster its own private address for metrics.

use std::net::SocketAddr;

/// The start of the setting among the `--set` arguments.
pub const METRICS_SETTING: &str = "gateway.metrics_listen=";

/// Returns the address of the process with this index: the configured one, with the index added to its port. Port 0
/// stays 0. Returns `None` if no address is set, or if the port would be too high.
pub fn metrics_address(sets: &[String], index: usize) -> Option<SocketAddr> {
    let given = sets.iter().rev().find_map(|set| set.strip_prefix(METRICS_SETTING))?;
    let mut address: SocketAddr = given.parse().ok()?;
    if address.port() != 0 {
        address.set_port(address.port().checked_add(u16::try_from(index).ok()?)?);
    }
    Some(address)
}
