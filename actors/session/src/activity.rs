//! The activity of the users who are connected to this gateway.
//!
//! Owns: for each connected user, the time until which each connection counts as active.
//! Promises: the owner of a user's log learns when the user becomes idle here, returns, or is about to move; a
//! connection that reports no activity is never idle.
//! May lose: a state that changes again before the owner has received it.
//! Never does: send a heartbeat to another node, or run a timer for a user who cannot become idle.

use actors_channel::channel::subscribers::GatewaySink;
use actors_channel::router::Router;
use actors_store::{LogId, StoreError};
use parking_lot::Mutex;
use proto::id::ChannelId;
use proto::v1::{Activity, UserActivity};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::oneshot;

/// Delay before a state is sent again to an owner that did not respond.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The lowest effective `idle_away_ms`. Below it, a user who gives input would become away between two heartbeats.
const IDLE_AWAY_MIN: Duration = Duration::from_secs(10);
/// Checks for idleness are rounded up to a multiple of this time, so that many share one wake-up of a thread.
const CHECK_GRAIN: Duration = Duration::from_millis(250);

/// One user's connections to this gateway. Times are on the host's monotonic clock.
#[derive(Default)]
struct UserConnections {
    /// Number of connections that report no activity.
    silent: u32,
    /// The other connections: the time at which each becomes idle, and its number.
    reporting: BTreeSet<(Duration, u64)>,
    /// Number of connections that have been asked to leave.
    moving: u32,
    /// The state in the latest subscription. Unknown if the owner may have another one.
    sent: UserActivity,
    is_sending: bool,
    /// The time of the pending check for idleness. Dropping the sender cancels the check.
    timer: Option<Box<(Duration, oneshot::Sender<()>)>>,
}

impl UserConnections {
    /// Returns the time at which the last connection becomes idle, if all of them can.
    fn idle_at(&self) -> Option<Duration> {
        if self.silent == 0 { self.reporting.last().map(|(at, _)| *at) } else { None }
    }

    fn activity(&self, now: Duration) -> UserActivity {
        match self.idle_at() {
            Some(at) if at <= now => UserActivity::Idle,
            _ if self.moving > 0 => UserActivity::Moving,
            _ => UserActivity::Active,
        }
    }

    fn add(&mut self, connection: &ConnectionActivity) {
        match connection.idle_at {
            Some(at) => _ = self.reporting.insert((at, connection.number)),
            None => self.silent += 1,
        }
        self.moving += u32::from(connection.is_moving);
    }

    fn remove(&mut self, connection: &ConnectionActivity) {
        match connection.idle_at {
            Some(at) => _ = self.reporting.remove(&(at, connection.number)),
            None => self.silent -= 1,
        }
        self.moving -= u32::from(connection.is_moving);
    }
}

struct Shared {
    router: Router,
    sink: GatewaySink,
    users: Mutex<BTreeMap<LogId, UserConnections>>,
    next: AtomicU64,
}

/// The activity of all connected users, keyed by user log. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ActivityTracker(Arc<Shared>);

impl ActivityTracker {
    /// Creates the tracker of the gateway whose relay `sink` leads to.
    pub(crate) fn new(router: Router, sink: GatewaySink) -> Self {
        Self(Arc::new(Shared { router, sink, users: Mutex::default(), next: AtomicU64::new(0) }))
    }

    /// Adds a connection of this log's user. Call it before the session subscribes, so that the first subscription
    /// already carries the user's state.
    pub(crate) fn connect(
        &self,
        log: LogId,
        first: Option<Activity>,
        idle_away_ms: u64,
    ) -> ConnectionActivity {
        let connection = ConnectionActivity {
            tracker: self.clone(),
            number: self.0.next.fetch_add(1, Relaxed),
            idle_at: first.and_then(|report| self.idle_at(report, idle_away_ms)),
            is_moving: false,
            log,
        };
        self.0.users.lock().entry(connection.log.clone()).or_default().add(&connection);
        connection
    }

    /// Subscribes this gateway to a log, and returns the tail. A subscription to a user's log carries their state.
    pub(crate) async fn subscribe(&self, log: &LogId) -> Result<u64, StoreError> {
        if !matches!(log.channel, ChannelId::User(_)) {
            return self.0.router.subscribe(log, &self.0.sink).await;
        }
        let activity = self.0.users.lock().get_mut(log).map_or(UserActivity::Unknown, |user| {
            user.sent = user.activity(self.now());
            user.sent
        });
        let tail = self.0.router.subscribe(log, &self.0.sink.clone().with_activity(activity)).await;
        self.update(log, |user| user.sent = confirmed(user.sent, activity));
        tail
    }

    fn now(&self) -> Duration {
        self.0.router.host().monotonic()
    }

    /// Returns the time at which a connection becomes idle unless another report follows. A client that stops
    /// reporting, such as a suspended page whose browser still answers pings, becomes idle when its report expires.
    fn idle_at(&self, report: Activity, idle_away_ms: u64) -> Option<Duration> {
        let remaining = Duration::from_millis(idle_away_ms).max(IDLE_AWAY_MIN).saturating_sub(report.idle());
        (idle_away_ms > 0).then(|| self.now() + remaining.min(report.expiry()))
    }

    /// Changes a user's connections, and then brings the timer and the owner up to date.
    fn update(&self, log: &LogId, change: impl FnOnce(&mut UserConnections)) {
        let mut users = self.0.users.lock();
        let Some(user) = users.get_mut(log) else { return };
        change(user);
        if user.silent == 0 && user.reporting.is_empty() {
            users.remove(log);
            return;
        }
        let now = self.now();
        // A timer that is due earlier stays, so a heartbeat usually starts no task.
        let needs_timer = |at: &Duration| *at > now && user.timer.as_ref().is_none_or(|timer| *at < timer.0);
        if let Some(at) = user.idle_at().filter(needs_timer) {
            user.timer = Some(Box::new((at, self.check_at(log.clone(), at))));
        }
        let activity = user.activity(now);
        if user.sent != activity && !user.is_sending {
            user.sent = activity;
            user.is_sending = true;
            self.0.router.host().spawn("user activity", self.clone().send(log.clone(), activity));
        }
    }

    /// Evaluates the user again at this time, unless the returned sender is dropped first.
    fn check_at(&self, log: LogId, at: Duration) -> oneshot::Sender<()> {
        let tracker = self.clone();
        let (timer, cancelled) = oneshot::channel();
        self.0.router.host().spawn("idle check", async move {
            let grains = at.as_nanos().div_ceil(CHECK_GRAIN.as_nanos());
            let wait =
                Duration::from_nanos_u128(grains * CHECK_GRAIN.as_nanos()).saturating_sub(tracker.now());
            if tracker.0.router.host().timeout(wait, cancelled).await.is_err() {
                tracker.update(&log, |user| drop(user.timer.take_if(|timer| timer.0 == at)));
            }
        });
        timer
    }

    /// Gives the owner a user's new state, by subscribing again.
    async fn send(self, log: LogId, activity: UserActivity) {
        let Shared { router, sink, .. } = &*self.0;
        let has_arrived = router.subscribe(&log, &sink.clone().with_activity(activity)).await.is_ok();
        sink.release_if_unused(log.clone()).await;
        if !has_arrived {
            router.host().sleep(RETRY_DELAY).await;
        }
        self.update(&log, |user| {
            user.sent = if has_arrived { confirmed(user.sent, activity) } else { UserActivity::Unknown };
            user.is_sending = false;
        });
    }
}

/// Returns the state that the owner has after a subscription with `finished`. If a later one has `latest`, the two may
/// have arrived in either order.
fn confirmed(latest: UserActivity, finished: UserActivity) -> UserActivity {
    if latest == finished { latest } else { UserActivity::Unknown }
}

/// One connection's part in its user's activity. Dropping it removes the connection.
pub(crate) struct ConnectionActivity {
    tracker: ActivityTracker,
    log: LogId,
    number: u64,
    /// The time at which the connection becomes idle. `None` if it reports no activity.
    idle_at: Option<Duration>,
    is_moving: bool,
}

impl ConnectionActivity {
    /// Records that the session has subscribed. It may share a subscription that carries an earlier state.
    pub(crate) fn subscribed(&self) {
        self.tracker.update(&self.log, |_| ());
    }

    /// Records a heartbeat.
    pub(crate) fn report(&mut self, report: Activity, idle_away_ms: u64) {
        metrics::counter!("waggle_activity_reports_total").increment(1);
        self.set(self.tracker.idle_at(report, idle_away_ms), self.is_moving);
    }

    /// Records that the client is about to reconnect at another gateway.
    pub(crate) fn moving(&mut self) {
        self.set(self.idle_at, true);
    }

    fn set(&mut self, idle_at: Option<Duration>, is_moving: bool) {
        let tracker = self.tracker.clone();
        let log = self.log.clone();
        tracker.update(&log, |user| {
            user.remove(self);
            self.idle_at = idle_at;
            self.is_moving = is_moving;
            user.add(self);
        });
    }
}

impl Drop for ConnectionActivity {
    fn drop(&mut self) {
        self.tracker.update(&self.log, |user| user.remove(self));
    }
}
