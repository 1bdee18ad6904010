//! Gossip: runs the membership protocol ([`crate::membership::swim`]) over encrypted datagrams, and publishes the
//! node's view.
//!
//! Owns: the view, the timers and the datagram encryption.
//! Promises: watchers observe every lasting state of the view, in order.
//! May lose: datagrams, and states of the view that no watcher read in time.
//! Never does: wait for a watcher.

use crate::host::Host;
use crate::membership::swim::seal::{Key, Seal, SealError};
use crate::membership::swim::{Address, Identity, MembershipEvent, Swim, SwimEffect, SwimTimer};
use crate::node::{BootId, NodeId};
use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::{Notify, watch};

/// The longest time that the task sleeps. This is only a bound, because the protocol always has a timer pending.
const IDLE_MAX: Duration = Duration::from_secs(1);

/// The minimum interval between warnings about datagrams with an unknown key, because anyone can send them.
const UNKNOWN_KEY_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A datagram socket to other nodes: UDP in `cells-transport`, the simulated network in `simulations`.
pub trait Datagrams: Send + Sync + 'static {
    /// Sends a datagram without waiting. It may be lost silently.
    fn send(&self, to: &Address, datagram: Vec<u8>);
    /// Returns the next datagram and its sender, or `None` once the socket is closed. Only one task may call it.
    fn next(&self) -> BoxFuture<'_, Option<(Address, Bytes)>>;
}

/// A member as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The member's name and incarnation.
    pub identity: Identity,
    /// Whether a node failed to reach the member, and the member has not refuted that yet.
    pub is_suspected: bool,
}

/// The membership view, including this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MembershipView {
    /// This node's identity as its peers know it.
    pub me: Identity,
    /// All other members that are not down.
    pub members: BTreeMap<NodeId, Member>,
    /// This node's local health score. Higher means slower.
    pub health: u32,
    /// The number of times that members attributed this node's name to another incarnation.
    pub rivals: u64,
    /// The most recent such incarnation.
    pub rival: Option<Identity>,
}

impl MembershipView {
    fn of(swim: &Swim, rivals: u64, rival: Option<Identity>) -> Self {
        let member = |(identity, is_suspected): (&Identity, bool)| {
            (identity.node.clone(), Member { identity: identity.clone(), is_suspected })
        };
        let members = swim.members().map(member).collect();
        Self { me: swim.me().clone(), members, health: swim.health(), rivals, rival }
    }
    /// Returns the incarnation of a live member.
    pub fn incarnation(&self, node: &NodeId) -> Option<BootId> {
        self.members.get(node).map(|member| member.identity.boot)
    }
}

/// A handle to the running gossip task. Cheap to clone.
#[derive(Clone)]
pub struct Gossip {
    view: watch::Receiver<Arc<MembershipView>>,
    seal: SharedSeal,
    shutdown: Arc<Shutdown>,
    introduced: Introduced,
}

/// The members that the task has yet to add to its view.
type Introduced = Arc<Mutex<BTreeMap<NodeId, Identity>>>;

/// The datagram encryption, shared so that its keys can be replaced from outside the task.
#[derive(Clone)]
struct SharedSeal(Arc<Mutex<Seal>>);

impl SharedSeal {
    fn lock(&self) -> MutexGuard<'_, Seal> {
        self.0.lock()
    }
}

/// The request to stop the gossip task.
#[derive(Default)]
struct Shutdown {
    requested: Notify,
    is_silent: AtomicBool,
}

impl Gossip {
    /// Starts the gossip task.
    pub fn start(host: &Host, swim: Swim, keys: &[Key], datagrams: Arc<dyn Datagrams>) -> Self {
        let (shown, view) = watch::channel(Arc::new(MembershipView::of(&swim, 0, None)));
        let seal = SharedSeal(Arc::new(Mutex::new(Seal::new(keys, swim.me().boot))));
        let alarms = BTreeMap::new();
        let ends = Arc::<Shutdown>::default();
        let introduced = Introduced::default();
        let part = GossipTask {
            introduced: introduced.clone(),
            host: host.clone(),
            swim,
            seal: seal.clone(),
            datagrams,
            view: shown,
            timers: alarms,
            timers_set: 0,
            rivals: 0,
            rival: None,
            fingerprint: (0, 0),
            unknown_key_logged: None,
            shutdown: ends.clone(),
        };
        host.spawn_critical("gossip", part.run());
        Self { view, seal, shutdown: ends, introduced }
    }
    /// Adds a running member to the view. A datagram lists only a few members, so gossip alone is slow to tell a new
    /// node about hundreds.
    pub(crate) fn introduce(&self, member: &Identity) {
        self.introduced.lock().insert(member.node.clone(), member.clone());
    }
    /// Replaces the keys. The first one encrypts, and all of them decrypt. `keys` must not be empty.
    pub fn rekey(&self, keys: &[Key]) {
        self.seal.lock().rekey(keys);
    }
    /// Returns the current view.
    pub fn view(&self) -> Arc<MembershipView> {
        self.view.borrow().clone()
    }
    /// Waits until the view differs from the last one that this handle observed. Returns false if the task has stopped.
    pub async fn changed(&mut self) -> bool {
        self.view.changed().await.is_ok()
    }
    /// Notifies some members that this node is leaving, and stops gossiping.
    pub fn leave(&self) {
        self.shutdown.requested.notify_one();
    }
    /// Stops gossiping without notifying any member, because another process now has this node's name.
    pub fn quit(&self) {
        self.shutdown.is_silent.store(true, Relaxed);
        self.leave();
    }
}

/// The task that runs the protocol.
struct GossipTask {
    introduced: Introduced,
    host: Host,
    swim: Swim,
    seal: SharedSeal,
    datagrams: Arc<dyn Datagrams>,
    view: watch::Sender<Arc<MembershipView>>,
    /// Pending timers, ordered by due time and then by creation.
    timers: BTreeMap<(Duration, u64), SwimTimer>,
    timers_set: u64,
    rivals: u64,
    rival: Option<Identity>,
    /// The fingerprint of the last published view.
    fingerprint: (u64, u64),
    unknown_key_logged: Option<Duration>,
    shutdown: Arc<Shutdown>,
}

impl GossipTask {
    async fn run(mut self) {
        let start = self.swim.start();
        self.apply_effects(start);
        let datagrams = self.datagrams.clone();
        let ends = self.shutdown.clone();
        let mut left = pin!(ends.requested.notified());

        loop {
            let now = self.host.monotonic();
            let rest = self.timers.keys().next().map_or(IDLE_MAX, |(due, _)| due.saturating_sub(now));
            let mut rest = pin!(self.host.sleep(rest));
            let received = select(datagrams.next(), rest.as_mut());
            let effects = match select(received, left.as_mut()).await {
                Either::Left((Either::Left((None, _)), _)) => return,
                Either::Left((Either::Left((Some((from, sealed)), _)), _)) => self.receive(&from, &sealed),
                Either::Left((Either::Right(_), _)) => Vec::new(),
                Either::Right(_) if ends.is_silent.load(Relaxed) => return,
                Either::Right(_) => {
                    let goodbye = self.swim.leave();
                    return self.apply_effects(goodbye);
                }
            };
            self.apply_effects(effects);

            let introduced = std::mem::take(&mut *self.introduced.lock());
            if !introduced.is_empty() {
                let effects = self.swim.introduce(introduced.into_values().collect());
                self.apply_effects(effects);
            }
            self.fire_timers();
            self.publish_view();
        }
    }

    fn receive(&mut self, from: &Address, sealed: &[u8]) -> Vec<SwimEffect> {
        let opened = self.seal.lock().open(sealed);
        match opened {
            Ok(datagram) => self.swim.receive(from, &datagram),
            Err(error) => {
                self.refuse(from, error);
                Vec::new()
            }
        }
    }

    fn refuse(&mut self, from: &Address, error: SealError) {
        metrics::counter!("waggle_gossip_refused_total", "reason" => error.metric_label()).increment(1);
        let now = self.host.monotonic();
        let is_logged =
            self.unknown_key_logged.is_some_and(|logged_at| now - logged_at < UNKNOWN_KEY_LOG_INTERVAL);
        let advice = match error {
            SealError::Key => "gossip.keys must be the same on all nodes",
            SealError::Version(_) => "the nodes of a cluster must run consecutive builds",
            _ => return tracing::debug!(%from, %error, "rejected a gossip datagram"),
        };
        if !is_logged {
            // Nothing else would explain why two nodes that can reach each other never form a cluster.
            tracing::warn!(%from, %error, "rejected a gossip datagram: {advice}");
            self.unknown_key_logged = Some(now);
        }
    }

    /// Fires the timers that are due.
    fn fire_timers(&mut self) {
        let now = self.host.monotonic();
        while let Some(alarm) = self.timers.first_entry()
            && alarm.key().0 <= now
        {
            let ((due, _), timer) = alarm.remove_entry();
            let effects = self.swim.wake(timer, now - due);
            self.apply_effects(effects);
        }
    }

    fn apply_effects(&mut self, effects: Vec<SwimEffect>) {
        for effect in effects {
            match effect {
                SwimEffect::Send { to, datagram } => {
                    let sealed = self.seal.lock().seal(&datagram);
                    metrics::counter!("waggle_gossip_sent_bytes_total").increment(sealed.len() as u64);
                    self.datagrams.send(&to, sealed);
                }
                SwimEffect::Wake { after, timer } => {
                    let after = self.host.toward_tick(after, crate::charm::TICK);
                    self.timers_set += 1;
                    self.timers.insert((self.host.monotonic() + after, self.timers_set), timer);
                }
                SwimEffect::Seen(event) => {
                    log_event(&event);
                    if let MembershipEvent::Namesake(rival) = event {
                        self.rivals += 1;
                        self.rival = Some(rival);
                    }
                }
            }
        }
    }

    /// Publishes the view if it has changed. Any datagram can change it, but few do.
    fn publish_view(&mut self) {
        let fingerprint = (self.swim.fingerprint(), self.rivals);
        if std::mem::replace(&mut self.fingerprint, fingerprint) == fingerprint {
            return;
        }
        let view = MembershipView::of(&self.swim, self.rivals, self.rival.clone());
        self.view.send_if_modified(|shown| {
            let is_new = **shown != view;
            if is_new {
                *shown = Arc::new(view);
            }
            is_new
        });
    }
}

fn log_event(event: &MembershipEvent) {
    match event {
        MembershipEvent::Up(member) => tracing::info!(node = %member.node, boot = %member.boot, "member up"),
        MembershipEvent::Down(member) => {
            tracing::info!(node = %member.node, boot = %member.boot, "member down")
        }
        MembershipEvent::Renewed(me) => tracing::info!(
            rank = me.rank,
            "peers declared this node dead; rejoined with the same incarnation"
        ),
        MembershipEvent::Namesake(other) => {
            metrics::counter!("waggle_gossip_namesakes_total").increment(1);
            let node = &other.node;
            let boot = other.boot;
            tracing::warn!(
                %node, %boot,
                "duplicate node name: peers know another incarnation; run one process per name"
            );
        }
    }
}
