//! Cluster membership by gossip: SWIM (Das, Gupta and Motivala, 2002), as implemented by foca. This module adds joining
//! by address alone, authenticated datagrams ([`seal`]), and longer timeouts while this node is slow itself
//! ([`health`]). [`crate::membership::gossip`] runs it.
//!
//! Owns: this node's view of the members of its cluster. It is pure: datagrams, time and timers are arguments and
//! effects.
//! Promises: all nodes soon learn that a node has started, died or restarted. A view is never proof of that.
//! May lose: any datagram.
//! Never does: decide ownership. The view is a hint for [`crate::ownership::fence`], and safety does not depend on it.

pub mod health;
pub mod identity;
pub mod seal;

use crate::{host::Entropy, node::NodeId};
use bytes::{BufMut, Bytes, BytesMut};
use foca::{
    Config as Settings, Foca, Header, Message, NoCustomBroadcast, Notification, PeriodicParams, PostcardCodec,
};
use health::LocalHealth;
pub use identity::{Address, AddressError, Identity};
use rand_chacha::ChaCha12Rng;
use rand_core::SeedableRng;
use std::{
    num::{NonZeroU8, NonZeroUsize},
    time::Duration,
};

/// The maximum datagram size before encryption. The encrypted datagram fits every network without fragmentation.
pub const DATAGRAM_BYTES_MAX: usize = 1200;
/// A timer that fires this late indicates that this node's event loop is slow.
pub(crate) const TIMER_LAG_THRESHOLD: Duration = Duration::from_millis(100);

/// The protocol's parameters. The measurements in `docs/internals/design/failure-detection.md` use the defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SwimConfig {
    /// One member is probed each period.
    pub probe_period: Duration,
    /// The timeout of a direct probe, after which other members probe indirectly. Must be below half the period.
    pub probe_rtt: Duration,
    /// The number of members that probe indirectly.
    pub indirect_probes: usize,
    /// A suspected member is declared down after this time, unless it refutes the suspicion.
    pub suspect_to_down: Duration,
    /// The interval at which updates are sent to [`Self::gossip_members`] members.
    pub gossip: Duration,
    /// The number of members that receive each round of updates.
    pub gossip_members: usize,
    /// The maximum number of times that each member sends an update.
    pub transmissions: u8,
    /// The interval at which one member is asked for its member list. In a large cluster the response fills a datagram.
    pub announce: Duration,
    /// The interval at which two down members are contacted, so that one that is actually up can rejoin.
    pub announce_to_down: Duration,
    /// The interval at which a node that knows no members contacts its seeds.
    pub join: Duration,
    /// Whether a slow node extends the timeouts that it applies to others.
    pub damped: bool,
}

impl Default for SwimConfig {
    fn default() -> Self {
        Self {
            probe_period: Duration::from_millis(300),
            probe_rtt: Duration::from_millis(100),
            indirect_probes: 8,
            suspect_to_down: Duration::from_millis(600),
            gossip: Duration::from_millis(100),
            gossip_members: 4,
            transmissions: 20,
            announce: Duration::from_secs(4),
            announce_to_down: Duration::from_secs(2),
            join: Duration::from_millis(500),
            damped: true,
        }
    }
}

impl SwimConfig {
    fn settings(&self) -> Settings {
        let some = |count: usize| NonZeroUsize::new(count.max(1)).expect("at least one");
        let every = |frequency, members| Some(PeriodicParams { frequency, num_members: some(members) });
        Settings {
            probe_period: self.probe_period,
            probe_rtt: self.probe_rtt,
            num_indirect_probes: some(self.indirect_probes),
            max_transmissions: NonZeroU8::new(self.transmissions.max(1)).expect("at least one"),
            suspect_to_down_after: self.suspect_to_down,
            remove_down_after: Some(Duration::from_secs(24 * 3600)),
            max_packet_size: some(DATAGRAM_BYTES_MAX - 1),
            // See [`Swim::is_live_member`].
            notify_down_members: true,
            periodic_announce: every(self.announce, 1),
            periodic_announce_to_down_members: every(self.announce_to_down, 2),
            periodic_gossip: every(self.gossip, self.gossip_members),
        }
    }
}

/// A timer of the protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwimTimer {
    /// One of foca's timers.
    Inner(foca::Timer<Identity>),
    /// Contact the seeds if no member is known yet.
    Join,
}

/// An action that the caller must perform for the protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwimEffect {
    /// Send a datagram; it may get lost.
    Send {
        /// The destination.
        to: Address,
        /// At most [`DATAGRAM_BYTES_MAX`] bytes, not yet encrypted.
        datagram: Bytes,
    },
    /// Pass the timer to [`Swim::wake`] after a delay.
    Wake {
        /// The delay.
        after: Duration,
        /// The timer.
        timer: SwimTimer,
    },
    /// The view has changed.
    Seen(MembershipEvent),
}

/// A change of the membership view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MembershipEvent {
    /// This incarnation of a member is up.
    Up(Identity),
    /// This incarnation of a member is down, as far as the members know.
    Down(Identity),
    /// Peers had declared this node dead. It continues under this identity, with the same incarnation.
    Renewed(Identity),
    /// Peers attributed this node's name to that incarnation: an earlier one, if the clock was set back, or a second
    /// process.
    Namesake(Identity),
}

/// Kinds of datagrams.
const GOSSIP: u8 = 1;
const IDENTITY_REQUEST: u8 = 2;
const IDENTITY_RESPONSE: u8 = 3;
const NAME_CONFLICT: u8 = 4;

/// One node's protocol state.
pub struct Swim {
    foca: Foca<Identity, PostcardCodec, ChaCha12Rng, NoCustomBroadcast>,
    config: SwimConfig,
    seeds: Vec<Address>,
    health: LocalHealth,
    /// The last member that missed a probe, if no member has responded since.
    missed: Option<NodeId>,
}

impl Swim {
    /// Creates a node that knows no members. `seeds` are addresses at which a member may be found.
    pub fn new(me: Identity, seeds: Vec<Address>, config: SwimConfig, entropy: &Entropy) -> Self {
        let mut seed = [0; 32];
        entropy.fork("swim").fill(&mut seed);
        let rng = ChaCha12Rng::from_seed(seed);
        let foca = Foca::new(me, config.settings(), rng, PostcardCodec);
        Self { foca, config, seeds, health: LocalHealth::default(), missed: None }
    }

    /// Returns this node's identity as its peers know it.
    pub fn me(&self) -> &Identity {
        self.foca.identity()
    }
    /// Returns the members that are not down, each with whether it is suspected.
    pub fn members(&self) -> impl Iterator<Item = (&Identity, bool)> {
        self.foca.iter_members().map(|member| (member.id(), member.state() == foca::State::Suspect))
    }
    /// Returns a hash that changes with the view, barring collisions. It avoids rebuilding a view of a thousand members
    /// for every datagram.
    pub(crate) fn fingerprint(&self) -> u64 {
        let of = |identity: &Identity, more: u64| {
            let mixed = identity.boot.0.wrapping_add(identity.rank.rotate_left(17)).wrapping_add(more);
            mixed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ mixed.rotate_left(31)
        };
        let members = self.members().map(|(identity, is_suspected)| of(identity, u64::from(is_suspected)));
        // The sum does not depend on the order of the members.
        members.fold(of(self.me(), u64::from(self.health()) << 32), u64::wrapping_add)
    }
    /// Returns this node's local health score, from 0 (healthy) to [`health::SCORE_MAX`] (very slow).
    pub(crate) fn health(&self) -> u32 {
        self.health.score()
    }

    /// Starts the protocol.
    pub fn start(&mut self) -> Vec<SwimEffect> {
        self.join()
    }

    /// Handles a timer that fired `late` after its due time.
    pub fn wake(&mut self, timer: SwimTimer, late: Duration) -> Vec<SwimEffect> {
        if late >= TIMER_LAG_THRESHOLD {
            self.health.worse();
        }
        match timer {
            SwimTimer::Join => self.join(),
            SwimTimer::Inner(timer) => self.step(|foca, effects| foca.handle_timer(timer, effects)),
        }
    }

    /// Handles a datagram from a member.
    pub fn receive(&mut self, from: &Address, datagram: &[u8]) -> Vec<SwimEffect> {
        match datagram.split_first() {
            Some((&GOSSIP, data)) => {
                let rival = self.inspect_header(data);
                let mut effects = self.step(|foca, effects| foca.handle_data(data, effects));
                effects.extend(rival.map(|datagram| SwimEffect::Send { to: from.clone(), datagram }));
                effects
            }
            Some((&IDENTITY_REQUEST, [])) => {
                let here = postcard::to_allocvec(self.me()).unwrap_or_default();
                vec![SwimEffect::Send { to: from.clone(), datagram: framed(IDENTITY_RESPONSE, &here) }]
            }
            Some((&IDENTITY_RESPONSE, data)) => match postcard::from_bytes::<Identity>(data) {
                Ok(seed) if seed.node != self.me().node => {
                    self.step(|foca, effects| foca.announce(seed, effects))
                }
                _ => Vec::new(),
            },
            Some((&NAME_CONFLICT, data)) => match postcard::from_bytes::<Identity>(data) {
                Ok(rival) if rival.node == self.me().node && rival.outranks(self.me()) => self.outrank(rival),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        }
    }

    /// Adds members that this node has learned of elsewhere. What gossip says about the same identity prevails.
    pub(super) fn introduce(&mut self, members: Vec<Identity>) -> Vec<SwimEffect> {
        self.step(|foca, effects| {
            foca.apply_many(members.into_iter().map(foca::Member::alive), false, effects)
        })
    }

    /// Notifies some members that this node is leaving. The view is meaningless afterwards.
    pub fn leave(&mut self) -> Vec<SwimEffect> {
        self.step(|foca, effects| foca.leave_cluster(effects))
    }

    /// Requests the identities of the seeds, repeatedly, until a member is known.
    fn join(&mut self) -> Vec<SwimEffect> {
        let alone = self.foca.num_members() == 0;
        let seeds = self.seeds.clone();
        let me = self.me().gossip.clone();
        let targets = seeds.into_iter().filter(|seed| alone && *seed != me);
        let request = |to| SwimEffect::Send { to, datagram: framed(IDENTITY_REQUEST, &[]) };
        let again = SwimEffect::Wake { after: self.config.join, timer: SwimTimer::Join };
        targets.map(request).chain([again]).collect()
    }

    /// Runs one foca operation and post-processes its effects.
    fn step(
        &mut self,
        work: impl FnOnce(
            &mut Foca<Identity, PostcardCodec, ChaCha12Rng, NoCustomBroadcast>,
            &mut EffectCollector,
        ) -> Result<(), foca::Error>,
    ) -> Vec<SwimEffect> {
        let stretch = if self.config.damped { self.health.stretch() } else { 1 };
        let mut runtime = EffectCollector { effects: Vec::new(), stretch, down_notices: Vec::new() };
        if let Err(error) = work(&mut self.foca, &mut runtime) {
            // The datagram is damaged, is for an earlier identity of this node, or has a duplicate name. Nothing
            // changed.
            tracing::debug!(%error, "ignored a gossip message");
        }
        // A change of identity cancels foca's timers until a member sends something, and no member does if all believe
        // this node dead. An empty update starts them again.
        let restarted = self.foca.apply_many(std::iter::empty(), false, &mut runtime);
        restarted.expect("an empty update cannot fail");

        let EffectCollector { mut effects, down_notices, .. } = runtime;
        for (to, data) in down_notices {
            if !self.is_live_member(&to) {
                effects.push(SwimEffect::Send { to: to.gossip, datagram: framed(GOSSIP, &data) });
            }
        }

        if let Some(target) = effects.iter().find_map(indirect_probe_target) {
            // One silent member is probably dead. Several different ones in a row suggest that the problem is this
            // node.
            if self.missed.as_ref().is_some_and(|before| *before != target) {
                self.health.worse();
            }
            self.missed = Some(target);
        }
        effects
    }

    /// Returns whether `to` is a live member, which must not be told that it is down. foca 2.0.0 sends that message
    /// whenever a suspicion times out, even a refuted one, and a healthy member would then leave and rejoin.
    fn is_live_member(&self, to: &Identity) -> bool {
        self.foca.iter_members().any(|member| member.id() == to)
    }

    /// Updates the local health score from a datagram's header. If the sender's name is attributed to another
    /// incarnation, returns a message that says so, because members otherwise ignore a node that they believe dead.
    fn inspect_header(&mut self, data: &[u8]) -> Option<Bytes> {
        use foca::Codec;
        let header: Header<Identity> = PostcardCodec.decode_header(data).ok()?;
        match header.message {
            Message::Ack(_) | Message::ForwardedAck { .. } => {
                self.missed = None;
                self.health.better();
            }
            Message::TurnUndead => self.health.worse(),
            _ => {}
        }
        let rivals = |other: &&Identity| {
            other.node == header.src.node && other.boot != header.src.boot && other.outranks(&header.src)
        };
        let rival = self.foca.iter_membership_state().map(|member| member.id()).find(rivals)?;
        Some(framed(NAME_CONFLICT, &postcard::to_allocvec(rival).ok()?))
    }

    /// Raises this node's rank above that of another incarnation or process that peers believe instead, for example
    /// after the clock was set back.
    fn outrank(&mut self, rival: Identity) -> Vec<SwimEffect> {
        let renewed = Identity { rank: rival.rank.saturating_add(1), ..self.me().clone() };
        let mut effects = self.step(|foca, runtime| foca.change_identity(renewed.clone(), runtime));
        effects.extend([
            SwimEffect::Seen(MembershipEvent::Namesake(rival)),
            SwimEffect::Seen(MembershipEvent::Renewed(renewed)),
        ]);
        effects
    }
}

fn framed(kind: u8, data: &[u8]) -> Bytes {
    let mut datagram = BytesMut::with_capacity(1 + data.len());
    datagram.put_u8(kind);
    datagram.put_slice(data);
    datagram.freeze()
}

/// Returns the member that missed a direct probe, if `effect` requests an indirect probe.
fn indirect_probe_target(effect: &SwimEffect) -> Option<NodeId> {
    use foca::Codec;
    let SwimEffect::Send { datagram, .. } = effect else { return None };
    let (&kind, data) = datagram.split_first()?;
    let header: Header<Identity> = (kind == GOSSIP).then(|| PostcardCodec.decode_header(data).ok())??;
    match header.message {
        Message::PingReq { target, .. } => Some(target.node),
        _ => None,
    }
}

/// Collects the effects that foca requests.
struct EffectCollector {
    effects: Vec<SwimEffect>,
    stretch: u32,
    /// Messages that would tell their recipients that they are down.
    down_notices: Vec<(Identity, Bytes)>,
}

impl foca::Runtime<Identity> for EffectCollector {
    fn notify(&mut self, notification: Notification<'_, Identity>) {
        let event = match notification {
            Notification::MemberUp(member) => MembershipEvent::Up(member.clone()),
            Notification::MemberDown(member) => MembershipEvent::Down(member.clone()),
            // A member's change of incarnation is reported as down, followed by up.
            Notification::Rename(before, after) if before.boot != after.boot => {
                self.effects.push(SwimEffect::Seen(MembershipEvent::Down(before.clone())));
                MembershipEvent::Up(after.clone())
            }
            Notification::Rejoin(me) => MembershipEvent::Renewed(me.clone()),
            _ => return,
        };
        self.effects.push(SwimEffect::Seen(event));
    }

    fn send_to(&mut self, to: Identity, data: &[u8]) {
        use foca::Codec;
        let header: Result<Header<Identity>, _> = PostcardCodec.decode_header(data);
        if header.is_ok_and(|header| header.message == Message::TurnUndead) {
            return self.down_notices.push((to, Bytes::copy_from_slice(data)));
        }
        self.effects.push(SwimEffect::Send { to: to.gossip, datagram: framed(GOSSIP, data) });
    }

    fn submit_after(&mut self, timer: foca::Timer<Identity>, after: Duration) {
        use foca::Timer as Inner;
        let stretched = matches!(
            timer,
            Inner::ProbeRandomMember(_) | Inner::SendIndirectProbe { .. } | Inner::ChangeSuspectToDown { .. }
        );
        let after = if stretched { after * self.stretch } else { after };
        self.effects.push(SwimEffect::Wake { after, timer: SwimTimer::Inner(timer) });
    }
}

#[cfg(test)]
mod tests;
