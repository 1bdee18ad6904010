//! The circuit breaker for the calls to an external server, such as OpenSearch or a mail server.

use super::{Breaker, Recovery};
use crate::host::Host;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// The number of consecutive calls that must find the server unreachable to open the breaker.
const FAILURES_MAX: u64 = 5;
/// While the breaker is open, one call per interval is sent as a probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// Guards the calls to one server. Clones share the state.
#[derive(Debug, Clone)]
pub struct ServiceBreaker {
    host: Host,
    service: &'static str,
    state: Arc<Mutex<Breaker>>,
}

impl ServiceBreaker {
    /// Creates a closed breaker. `service` labels its metrics and log records.
    pub fn new(host: Host, service: &'static str) -> Self {
        let state = Arc::new(Mutex::new(Breaker::new(FAILURES_MAX, Recovery::Probe(PROBE_INTERVAL))));
        let breaker = Self { host, service, state };
        breaker.set_gauge(false);
        breaker
    }

    /// Runs a call. Returns `None` without starting it if the breaker is open.
    ///
    /// `is_outage` tells whether an error means that the server is down. Any other error shows that it responds.
    pub async fn call<T, E>(
        &self,
        call: impl Future<Output = Result<T, E>>,
        is_outage: impl FnOnce(&E) -> bool,
    ) -> Option<Result<T, E>> {
        let service = self.service;
        if !self.state.lock().allows(self.host.monotonic()) {
            metrics::counter!("waggle_service_calls_refused_total", "service" => service).increment(1);
            return None;
        }
        let result = call.await;
        let mut state = self.state.lock();
        if !result.as_ref().is_err_and(is_outage) {
            if state.record_success() {
                self.set_gauge(false);
                tracing::info!(service, "circuit breaker closed: the server responds again");
            }
        } else if state.record_failures(self.host.monotonic(), 1) {
            self.set_gauge(true);
            tracing::warn!(service, "circuit breaker opened: calls fail until the server responds");
        }
        Some(result)
    }

    fn set_gauge(&self, is_open: bool) {
        metrics::gauge!("waggle_service_breaker_open", "service" => self.service).set(u8::from(is_open));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::paused;
    use std::future::ready;

    #[tokio::test(start_paused = true)]
    async fn only_outages_open_it_and_a_probe_closes_it() {
        let host = paused::host();
        let breaker = ServiceBreaker::new(host.clone(), "test");
        let call =
            async |result: Result<(), &'static str>| breaker.call(ready(result), |why| *why == "down").await;
        for _ in 0..10 * FAILURES_MAX {
            assert_eq!(call(Err("refused")).await, Some(Err("refused")));
        }
        let mut sent = 0;
        for _ in 0..100 {
            sent += u64::from(call(Err("down")).await.is_some());
        }
        assert_eq!(sent, FAILURES_MAX + 1, "the failures and one probe");
        host.sleep(PROBE_INTERVAL).await;
        assert_eq!([call(Ok(())).await, call(Ok(())).await], [Some(Ok(())); 2]);
    }
}
