//! Admission control: limits the connections that have not sent a request yet, and those that serve HTTP.

use crate::Config;
use crate::client_address::TrustedProxies;
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

/// The limit that refused a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AdmissionError {
    /// `handshakes_max`.
    #[error("too many connections that have sent no request yet")]
    Handshakes,
    /// `handshakes_per_ip_max`.
    #[error("too many connections from this address that have sent no request yet")]
    Address,
    /// `http_connections_max`.
    #[error("too many HTTP connections")]
    Connections,
}

impl AdmissionError {
    /// Returns the limit's name, for metrics and responses.
    pub(crate) fn limit(self) -> &'static str {
        match self {
            Self::Handshakes => "handshakes_max",
            Self::Address => "handshakes_per_ip_max",
            Self::Connections => "http_connections_max",
        }
    }
}

/// A count with a limit.
#[derive(Debug)]
struct BoundedCounter {
    now: AtomicUsize,
    max: usize,
}

impl BoundedCounter {
    fn new(max: usize) -> Self {
        Self { now: AtomicUsize::new(0), max }
    }
    fn enter(&self) -> bool {
        self.now.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| (n < self.max).then_some(n + 1)).is_ok()
    }
    fn leave(&self) {
        self.now.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
struct AdmissionCounters {
    handshakes: BoundedCounter,
    http: BoundedCounter,
    per_address_max: usize,
    trusted: TrustedProxies,
    per_address: Mutex<BTreeMap<IpAddr, usize>>,
}

/// Admits connections within the limits. Clones share the counters.
#[derive(Debug, Clone)]
pub struct Admission(Arc<AdmissionCounters>);

impl Admission {
    /// Creates an admission controller with no connections.
    pub(crate) fn new(config: &Config) -> Self {
        let trusted = TrustedProxies(config.trusted.clone());
        Self(Arc::new(AdmissionCounters {
            handshakes: BoundedCounter::new(config.handshakes_max),
            http: BoundedCounter::new(config.http_connections_max),
            per_address_max: config.handshakes_per_ip_max,
            trusted,
            per_address: Mutex::default(),
        }))
    }
    pub(crate) fn trusted(&self) -> &TrustedProxies {
        &self.0.trusted
    }
    /// Acquires a permit for a connection that has not sent its first request. Dropping the permit releases it.
    pub(crate) fn handshake(&self, address: IpAddr) -> Result<HandshakePermit, AdmissionError> {
        if !self.0.handshakes.enter() {
            return Err(AdmissionError::Handshakes);
        }
        metrics::gauge!(PENDING).increment(1.0);
        let mut permit = HandshakePermit { counts: Arc::clone(&self.0), peer: address, address: None };
        if let Some(address) = self.0.limit_key(address) {
            let mut counts = self.0.addresses();
            let count = counts.entry(address).or_default();
            if *count >= self.0.per_address_max {
                drop(counts);
                return Err(AdmissionError::Address);
            }
            *count += 1;
            permit.address = Some(address);
        }
        Ok(permit)
    }
    /// Acquires a permit for an HTTP connection. Dropping the permit releases it.
    pub(crate) fn http(&self) -> Result<HttpPermit, AdmissionError> {
        if !self.0.http.enter() {
            return Err(AdmissionError::Connections);
        }
        metrics::gauge!(HTTP).increment(1.0);
        Ok(HttpPermit(Arc::clone(&self.0)))
    }
    /// Returns the number of connections that have not sent their first request.
    pub(crate) fn handshakes(&self) -> usize {
        self.0.handshakes.now.load(Ordering::Relaxed)
    }
    /// Returns the number of HTTP connections.
    pub(crate) fn http_connections(&self) -> usize {
        self.0.http.now.load(Ordering::Relaxed)
    }
}

const PENDING: &str = "ws_handshakes_pending";
const HTTP: &str = "waggle_http_connections";

impl AdmissionCounters {
    /// Returns the key under which an address is counted, or `None` if it is exempt. IPv6 addresses are grouped by /64,
    /// because one customer has a whole prefix.
    fn limit_key(&self, address: IpAddr) -> Option<IpAddr> {
        let address = address.to_canonical();
        if self.per_address_max == 0 || self.trusted.is_exempt(address) {
            return None;
        }
        Some(match address {
            IpAddr::V4(_) => address,
            IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 64 << 64).into()),
        })
    }
    fn addresses(&self) -> MutexGuard<'_, BTreeMap<IpAddr, usize>> {
        self.per_address.lock()
    }
}

/// A permit for a connection that has not sent its first request.
#[derive(Debug)]
pub struct HandshakePermit {
    counts: Arc<AdmissionCounters>,
    peer: IpAddr,
    /// The key under which the connection is counted, unless it is exempt.
    address: Option<IpAddr>,
}

impl HandshakePermit {
    /// Returns the address of the connection's other end.
    pub(crate) fn peer(&self) -> IpAddr {
        self.peer.to_canonical()
    }
}

impl Drop for HandshakePermit {
    fn drop(&mut self) {
        self.counts.handshakes.leave();
        metrics::gauge!(PENDING).decrement(1.0);
        let Some(address) = self.address else { return };
        let mut counts = self.counts.addresses();
        let count = counts.get_mut(&address).expect("the address was counted when the permit was issued");
        *count -= 1;
        if *count == 0 {
            counts.remove(&address);
        }
    }
}

/// A permit for an HTTP connection.
#[derive(Debug)]
pub struct HttpPermit(Arc<AdmissionCounters>);

impl Drop for HttpPermit {
    fn drop(&mut self) {
        self.0.http.leave();
        metrics::gauge!(HTTP).decrement(1.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admission(handshakes_max: usize, handshakes_per_ip_max: usize) -> Admission {
        let trusted = vec!["10.9.9.9".to_owned().try_into().unwrap()];
        let http_connections_max = 1;
        Admission::new(&Config {
            handshakes_max,
            handshakes_per_ip_max,
            trusted,
            http_connections_max,
            ..Config::default()
        })
    }
    fn full(admission: &Admission, address: &str) -> Option<AdmissionError> {
        admission.handshake(address.parse().unwrap()).err()
    }

    #[test]
    fn one_address_cannot_take_all_permits() {
        let admission = admission(10, 2);
        let held: Vec<_> =
            (0..2).map(|_| admission.handshake("10.0.0.1".parse().unwrap()).unwrap()).collect();
        assert_eq!(full(&admission, "10.0.0.1"), Some(AdmissionError::Address));
        assert_eq!(full(&admission, "::ffff:10.0.0.1"), Some(AdmissionError::Address));
        assert_eq!(full(&admission, "10.0.0.2"), None);
        drop(held);
        assert_eq!(full(&admission, "10.0.0.1"), None);
        assert_eq!(admission.handshakes(), 0);
        assert!(admission.0.addresses().is_empty());
    }

    #[test]
    fn addresses_of_one_network_count_together_and_trusted_ones_do_not_count() {
        let admission = admission(10, 1);
        let _one = admission.handshake("2001:db8::1".parse().unwrap()).unwrap();
        assert_eq!(full(&admission, "2001:db8::2"), Some(AdmissionError::Address));
        assert_eq!(full(&admission, "2001:db8:0:1::2"), None);
        let _many: Vec<_> = ["127.0.0.1", "127.0.0.1", "::1", "::1", "10.9.9.9", "10.9.9.9"]
            .iter()
            .map(|address| admission.handshake(address.parse().unwrap()).unwrap())
            .collect();
        assert_eq!(admission.handshakes(), 7);
    }

    #[test]
    fn dropping_a_permit_releases_it() {
        let admission = admission(1, 0);
        let held = admission.handshake("10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!(full(&admission, "10.0.0.2"), Some(AdmissionError::Handshakes));
        drop(held);
        assert_eq!(full(&admission, "10.0.0.2"), None);
        let held = admission.http().unwrap();
        assert_eq!(admission.http().err(), Some(AdmissionError::Connections));
        drop(held);
        assert!(admission.http().is_ok());
    }
}
