//! A hyper timer backed by the host's clock. hyper uses it only for the timeout on request headers.

use cluster::host::Host;
use futures::future::BoxFuture;
use hyper::rt::{Sleep, Timer};
use parking_lot::Mutex;
use std::{
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};

/// Times out request headers. The first request must arrive quickly; later ones get the keep-alive period.
#[derive(Clone)]
pub struct HeaderTimer {
    host: Host,
    /// hyper measures time in `Instant`s. This instant corresponds to `anchor_at` on the host's monotonic clock.
    anchor: Instant,
    anchor_at: Duration,
    /// The extra time allowed for headers after the first response.
    patience: Duration,
    answered: Arc<AtomicBool>,
}

impl HeaderTimer {
    /// Creates a timer for one connection. It uses hyper's timeout, plus `patience` once `answered` is set.
    #[allow(clippy::disallowed_methods)] // an arbitrary reference point: only differences from it are used
    pub fn new(host: Host, patience: Duration, answered: Arc<AtomicBool>) -> Self {
        let anchor_at = host.monotonic();
        Self { host, anchor: Instant::now(), anchor_at, patience, answered }
    }
}

impl Timer for HeaderTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        let patience = if self.answered.load(Ordering::Relaxed) { self.patience } else { Duration::ZERO };
        Box::pin(HostSleep(Mutex::new(self.host.sleep(duration + patience))))
    }
    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        self.sleep(deadline.saturating_duration_since(self.now()))
    }
    fn now(&self) -> Instant {
        self.anchor + self.host.monotonic().saturating_sub(self.anchor_at)
    }
}

/// A sleep on the host's clock. The lock is never contended; it exists because hyper requires `Sync`.
struct HostSleep(Mutex<BoxFuture<'static, ()>>);

impl Future for HostSleep {
    type Output = ();
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.0.get_mut().as_mut().poll(cx)
    }
}

impl Sleep for HostSleep {}
