//! A circuit breaker for each service of each peer (Nygard, "Release It!"). A link can be healthy while the service
//! behind it hangs, for example on a disk. Callers then fail immediately instead of piling up.

use crate::node::NodeId;
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, time::Duration};

/// The number of consecutive timeouts that opens the breaker.
pub const MISSES_MAX: u32 = 16;
/// While the breaker is open, one call per interval is let through as a probe.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(250);

type ServiceKey = (NodeId, u32);

/// The breakers of services whose calls have timed out. The map is usually empty.
#[derive(Debug, Default)]
pub struct Breakers(Mutex<BTreeMap<ServiceKey, BreakerState>>);

#[derive(Debug, Default)]
struct BreakerState {
    timeouts: u32,
    next_probe: Duration,
}

impl Breakers {
    /// Returns whether a call to this service of the peer may be sent at `now`.
    pub fn allows(&self, peer: &NodeId, service: u32, now: Duration) -> bool {
        let mut states = self.states();
        if states.is_empty() {
            return true;
        }
        match states.get_mut(&(peer.clone(), service)) {
            Some(state) if state.timeouts >= MISSES_MAX => {
                let is_probe = now >= state.next_probe;
                if is_probe {
                    state.next_probe = now + PROBE_INTERVAL;
                }
                is_probe
            }
            _ => true,
        }
    }

    /// Records a response, which closes the breaker.
    pub fn record_response(&self, peer: &NodeId, service: u32) {
        let mut states = self.states();
        if !states.is_empty()
            && let Some(state) = states.remove(&(peer.clone(), service))
            && state.timeouts >= MISSES_MAX
        {
            tracing::info!(%peer, service, "circuit breaker closed: the service responds again");
        }
    }

    /// Records a timeout.
    pub fn record_timeout(&self, peer: &NodeId, service: u32) {
        let mut states = self.states();
        let state = states.entry((peer.clone(), service)).or_default();
        state.timeouts += 1;
        if state.timeouts == MISSES_MAX {
            metrics::counter!("waggle_breakers_opened_total", "service" => service.to_string()).increment(1);
            tracing::warn!(%peer, service, "circuit breaker opened: calls fail until the service responds");
        }
    }

    /// Resets the breakers of a peer whose link went down.
    pub fn forget(&self, peer: &NodeId) {
        self.states().retain(|(of, _), _| of != peer);
    }

    fn states(&self) -> MutexGuard<'_, BTreeMap<ServiceKey, BreakerState>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> NodeId {
        NodeId::parse(name).expect("a valid node name")
    }

    #[test]
    fn open_breaker_allows_one_probe_per_interval() {
        let (breakers, hangs, well) = (Breakers::default(), node("a"), node("b"));
        let mut now = Duration::from_secs(9);
        for _ in 0..MISSES_MAX {
            assert!(breakers.allows(&hangs, 2, now));
            breakers.record_timeout(&hangs, 2);
        }
        for _ in 0..3 {
            let let_through = (0..100).filter(|_| breakers.allows(&hangs, 2, now)).count();
            assert_eq!(let_through, 1, "at {now:?}");
            now += PROBE_INTERVAL;
        }
        assert!(
            breakers.allows(&hangs, 1, now) && breakers.allows(&well, 2, now),
            "other services are unaffected"
        );
        breakers.record_response(&hangs, 2);
        assert!((0..100).all(|_| breakers.allows(&hangs, 2, now)));
    }

    #[test]
    fn response_or_new_link_resets_the_count() {
        let (breakers, peer, now) = (Breakers::default(), node("a"), Duration::ZERO);
        let miss = || (1..MISSES_MAX).for_each(|_| breakers.record_timeout(&peer, 2));
        miss();
        breakers.record_response(&peer, 2);
        miss();
        breakers.forget(&peer);
        miss();
        assert!((0..100).all(|_| breakers.allows(&peer, 2, now)));
    }
}
