//! A client's state, and how each server frame changes it. It uses no socket and no clock.

use super::activity::ActivityState;
use super::directory::Users;
use super::outbox::{Outbox, PROBE_ID};
use super::receiver::{Receiver, ReceiverStep};
use super::regions::Regions;
use super::watchdog::Watchdog;
use super::{ClientError, ClientOptions, ClientStats, QUEUED_EVENTS_MAX};
use proto::code;
use proto::v1;
use proto::v1::client_frame::Frame as Command;
use proto::v1::server_frame::Frame as Answer;
use std::collections::VecDeque;
use tokio::sync::oneshot;

/// Maximum number of unsolicited frames kept. The oldest are dropped first.
const NOTICES_MAX: usize = 10_000;

/// The channel to a caller that waits for a response.
pub(super) type Waiter = oneshot::Sender<Result<Answer, ClientError>>;

/// An action that the connection task must take after a frame has been handled.
#[derive(Debug)]
pub(super) enum Effect {
    /// Send this result to the waiting caller.
    Respond(Waiter, Result<Answer, ClientError>),
    /// Resend this command after the given delay in ms ([`Outbox::unpark`]).
    Unpark(u64, u32),
    /// Reconnect after the frame's delay, to its address if it has one.
    Leave(v1::GoAway),
}

/// A client's state.
pub(super) struct ClientState {
    /// The URL that the program gave.
    pub(super) url: String,
    /// The URL that the server named. It takes precedence until an attempt to connect there fails.
    pub(super) redirect: Option<String>,
    /// The alternatives to `url`.
    pub(super) regions: Regions,
    /// The position in each channel.
    pub(super) receiver: Receiver,
    /// The generation to which the positions belong, if it is known.
    pub(super) generation: Option<u32>,
    /// Commands that are waiting for a response.
    pub(super) outbox: Outbox<Waiter>,
    /// Every applied event in order, if `keep_events` is set.
    pub(super) log: Vec<(String, v1::Event)>,
    /// The events that the program has not taken yet, if it takes them.
    pub(super) queue: Option<VecDeque<(String, v1::Event)>>,
    /// The users whose presence the client watches. Each new connection subscribes to them.
    pub(super) watched: Vec<String>,
    /// The conversations that the program shows, if it has named them.
    pub(super) shown: Option<v1::Show>,
    /// The users that the server has described, if the program asked for profiles.
    pub(super) users: Option<Users>,
    /// The option of this name in each `hello`.
    pub(super) marks_can_wait: bool,
    /// Why the last connection attempt ended before a welcome.
    pub(super) last_failure: Option<String>,
    /// Unsolicited frames from the server, except deliveries.
    pub(super) notices: VecDeque<Answer>,
    /// Counters. `duplicates` and `resent` are counted by the receiver and the outbox.
    pub(super) stats: ClientStats,
    /// The limits from the last welcome.
    pub(super) limits: v1::Limits,
    /// The user id from the last welcome.
    pub(super) user: String,
    /// The preferred gateway from the last welcome.
    pub(super) preferred_gateway: String,
    /// True from a welcome until its connection ends.
    pub(super) online: bool,
    /// The reason the client ended, if it has.
    pub(super) ended: Option<ClientError>,
    /// The user's activity, if the program reports it.
    pub(super) activity: ActivityState,
    /// Detects a frozen gateway.
    pub(super) watchdog: Watchdog,
    keep_events: bool,
}

impl ClientState {
    /// Creates the state before the first connection.
    pub(super) fn new(options: &ClientOptions) -> Self {
        let mut receiver = Receiver::default();
        for (channel, seq) in &options.cursors {
            receiver.start(channel, *seq);
        }
        Self {
            url: options.url.clone(),
            redirect: None,
            regions: Regions::default(),
            receiver,
            generation: None,
            outbox: Outbox::default(),
            log: Vec::new(),
            queue: None,
            watched: Vec::new(),
            shown: None,
            users: None,
            marks_can_wait: false,
            last_failure: None,
            notices: VecDeque::new(),
            stats: ClientStats::default(),
            limits: v1::Limits::default(),
            user: String::new(),
            preferred_gateway: String::new(),
            online: false,
            ended: None,
            activity: ActivityState::default(),
            watchdog: Watchdog::default(),
            keep_events: options.keep_events,
        }
    }

    /// Returns the URL for the next connection.
    pub(super) fn next_url(&self) -> String {
        self.redirect.as_ref().or(self.regions.current.as_ref()).unwrap_or(&self.url).clone()
    }

    /// Selects the next storing region. Returns false if all have been tried.
    pub(super) fn change_region(&mut self) -> bool {
        self.regions.advance(&self.url)
    }

    /// Returns whether the client knows an alternative to its URL.
    pub(super) fn has_other_regions(&self) -> bool {
        !self.regions.others(&self.url).is_empty()
    }

    /// Returns whether the client should stop reading, because the program is behind and awaits no response.
    pub(super) fn is_backed_up(&self) -> bool {
        self.outbox.len() == 0 && self.queue.as_ref().is_some_and(|queue| queue.len() >= QUEUED_EVENTS_MAX)
    }

    /// Handles one server frame.
    pub(super) fn handle_frame(&mut self, frame: v1::ServerFrame) -> Option<Effect> {
        let re = frame.re;
        self.watchdog.heard(self.outbox.is_waiting(re));
        frame.frame.iter().for_each(|answer| self.regions.heard(answer));
        if let (Some(users), Some(answer)) = (&mut self.users, &frame.frame) {
            users.learn(answer);
        }

        if re == PROBE_ID {
            return None;
        }
        let steps = match frame.frame? {
            Answer::Profiles(_) => return None,
            Answer::Deliver(deliver) => self.receiver.deliver(&deliver.channel, deliver.events),
            Answer::Beacon(beacon) => {
                let tails = beacon.tails.iter();
                let steps = tails.flat_map(|tail| self.receiver.beacon(&tail.channel, tail.seq)).collect();
                self.notice(Answer::Beacon(beacon));
                steps
            }
            Answer::SkipTo(skip) => {
                let steps = self.receiver.skip_to(&skip.channel, skip.seq);
                self.notice(Answer::SkipTo(skip));
                steps
            }
            Answer::Page(page) if self.outbox.is_internal(re) => {
                self.outbox.complete(re);
                self.receiver.page(&page.channel, page.events, page.tail)
            }
            Answer::Refused(refused) => return self.on_refusal(re, refused),
            Answer::GoAway(away) => {
                self.stats.go_aways += 1;
                self.notice(Answer::GoAway(away.clone()));
                return Some(Effect::Leave(away));
            }
            Answer::Welcome(welcome) => {
                self.on_welcome(&welcome);
                self.notice(Answer::Welcome(welcome));
                return None;
            }
            answer => return self.on_response(re, answer),
        };

        for step in steps {
            self.step(step);
        }
        None
    }

    fn notice(&mut self, notice: Answer) {
        if self.notices.len() >= NOTICES_MAX {
            self.notices.pop_front();
        }
        self.notices.push_back(notice);
    }

    fn on_welcome(&mut self, welcome: &v1::Welcome) {
        self.stats.welcomes += 1;
        self.watchdog.welcomed();
        self.online = true;
        self.regions.learn(&welcome.region_urls);
        self.user.clone_from(&welcome.user);
        self.preferred_gateway.clone_from(&welcome.home);
        self.limits = welcome.limits.unwrap_or_default();
        self.activity.limits = self.limits;
        self.generation = Some(welcome.generation);

        for cut in &welcome.rewound {
            let remains =
                |(channel, event): &(String, v1::Event)| *channel != cut.channel || event.seq <= cut.seq;
            self.queue.iter_mut().for_each(|queue| queue.retain(remains));
        }
        for cursor in welcome.rewound.iter().chain(&welcome.following) {
            self.receiver.truncate(&cursor.channel, cursor.seq);
        }
        self.start_channels(&welcome.following);

        if let Some(show) = &self.shown {
            self.outbox.push(Command::Show(show.clone()), None);
        }
        if !self.watched.is_empty() {
            self.outbox.push(Command::Watch(v1::Watch { users: self.watched.clone() }), None);
        }
    }

    fn start_channels(&mut self, cursors: &[v1::Cursor]) {
        for cursor in cursors {
            let steps = self.receiver.skip_to(&cursor.channel, cursor.seq.saturating_add(1));
            steps.into_iter().for_each(|step| self.step(step));
        }
    }

    /// Handles a response to a command, or an unsolicited frame.
    fn on_response(&mut self, re: u64, answer: Answer) -> Option<Effect> {
        match &answer {
            Answer::Following(following) => self.start_channels(&following.tails),
            Answer::Lagging(_) => self.stats.lagging += 1,
            _ => {}
        }
        match self.outbox.complete(re) {
            Some(answered) => Some(Effect::Respond(answered.waiter?, Ok(answer))),
            None => {
                self.notice(answer);
                None
            }
        }
    }

    /// Handles a refusal. A command with a key is retried if the refusal has a retry delay or an unknown outcome.
    fn on_refusal(&mut self, re: u64, mut refused: v1::Refused) -> Option<Effect> {
        if (refused.retry_after_ms > 0 || refused.state == "unknown") && self.outbox.park(re) {
            self.stats.refused += 1;
            return Some(Effect::Unpark(re, refused.retry_after_ms));
        }
        // The server can no longer look up an earlier attempt under such a key.
        if refused.code == code::IDEMPOTENCY_KEY_TOO_OLD {
            "unknown".clone_into(&mut refused.state);
        }
        let Some(answered) = self.outbox.complete(re) else {
            self.notice(Answer::Refused(refused));
            return None;
        };
        match (answered.waiter, answered.command) {
            (Some(waiter), _) => Some(Effect::Respond(waiter, Err(ClientError::Refused(refused)))),
            (None, Command::Range(range)) => {
                self.receiver.on_range_refused(&range.channel);
                None
            }
            (None, _) => None,
        }
    }

    fn step(&mut self, step: ReceiverStep) {
        match step {
            ReceiverStep::Apply(channel, event) => {
                self.stats.applied += 1;
                self.users.iter_mut().for_each(|users| users.apply(&event));
                if let Some(queue) = &mut self.queue {
                    queue.push_back((channel, *event));
                } else if self.keep_events {
                    self.log.push((channel, *event));
                }
            }
            ReceiverStep::Ask { channel, after, limit } => {
                self.stats.ranges += 1;
                self.outbox.push(Command::Range(v1::Range { channel, after, limit }), None);
            }
        }
    }
}
