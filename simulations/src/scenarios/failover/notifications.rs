//! The notifications scenario. Users mention absent users and delete some of these messages, while nodes crash or
//! pause, the store restarts, and the mail server refuses some emails.
//!
//! The scenario checks that:
//! - every mention that was not deleted is mailed to its user, and to nobody else;
//! - a message is mailed again only if its sender died, and then only after the lease;
//! - a deleted message is not mailed;
//! - each user's inbox has every such mention once, and its thread with the right number of unread replies;
//! - all queues end up empty, and cursors are stored at most once per log and interval.

use super::fixture::{FailoverCluster, user, workspace};
use super::layout::Layout;
use super::{POLL_INTERVAL, inbox, post, retry_until_acked};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::{Crash, MachineIncarnation};
use crate::world::report::Checked;
use actors_model::command::{Command, Operation};
use actors_notifications::Notifier;
use actors_notifications::transport::{Mail, Mailer, SendError};
use actors_store::{LogId, READ_ROWS_MAX, Store};
use cluster::host::{Entropy, Host};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use proto::id::UserId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("notifications");
/// Default duration, in virtual hours.
const HOURS: f64 = 0.045;
/// Number of users who write. Each mentions one who never does, because a post would read the earlier mentions.
const WRITERS: usize = 6;
const USERS: usize = 2 * WRITERS;
/// Number of times that each absent user is mentioned. One email can quote them all.
const MENTIONS: usize = 16;
/// One in this many mentions gets a reply. The same email can quote these too.
const REPLY_INTERVAL: usize = 4;
const MAIL_DELAY: Duration = Duration::from_secs(40);
/// Maximum duration of a pause or a store outage.
const OUTAGE_MS_MAX: u64 = 6000;
/// The time by which an outage can separate the last check of a message from its email.
const CHECK_TO_MAIL_MAX: Duration = Duration::from_secs(20);
/// The minimum time between an email and its repetition: what remains of a lease when sending starts.
const REPEATED_AFTER_MIN: Duration = Duration::from_secs(30);
/// The time between the mail server's acceptance of an email and its reply, in which the sender may die.
const REPLY_DELAY: Duration = Duration::from_secs(3);
/// The time within which all queues must be empty after the last fault. Refusals double the interval between attempts.
const SENT_WITHIN: Duration = Duration::from_secs(900);
/// Minimum interval between writes of a log's cursor by one node.
const CURSOR_INTERVAL_S: u64 = 30;

#[derive(Default)]
struct History {
    /// The time at which each acknowledged text was deleted, if it was.
    posted: BTreeMap<String, Option<Duration>>,
    /// The time and the sender of each text's latest email.
    mailed: BTreeMap<String, (Duration, MachineIncarnation)>,
    /// A node that has just sent an email.
    sending: Option<MachineIncarnation>,
    /// The expected inbox of each user.
    inboxes: BTreeMap<usize, inbox::Contents>,
    is_calm: bool,
}

struct SimulatedMailer {
    world: World,
    host: Host,
    incarnation: MachineIncarnation,
    history: Arc<Mutex<History>>,
}

impl SimulatedMailer {
    fn accept(&self, mail: &Mail) -> Checked {
        let mut history = self.history.lock();
        let now = self.world.now();
        for quote in mail.text.lines().filter_map(|line| line.strip_prefix("> @")) {
            let (name, text) = quote.split_once(' ').unwrap_or_default();
            let is_own = mail.address == format!("{name}@example.org");
            INVARIANT.check(is_own, || format!("{quote} was mailed to {}", mail.address))?;
            let deleted = history.posted.get(text).copied().flatten();
            INVARIANT.check(deleted.is_none_or(|at| now < at + CHECK_TO_MAIL_MAX), || {
                format!("{text} was deleted at {deleted:?} and mailed at {now:?}")
            })?;
            if let Some((at, sender)) = history.mailed.insert(text.to_owned(), (now, self.incarnation)) {
                let is_allowed = !self.world.is_running(sender) && now >= at + REPEATED_AFTER_MIN;
                INVARIANT.check(is_allowed, || format!("{text} was mailed at {at:?} and at {now:?}"))?;
                self.world.count("notifications.repeated", 1);
            }
        }
        Ok(())
    }
}

impl Mailer for SimulatedMailer {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), SendError>> {
        async move {
            let is_calm = self.history.lock().is_calm;
            if !is_calm && self.host.entropy().chance(1, 3) {
                self.world.count("notifications.refused", 1);
                return Err(SendError::Refused("451 try again later".to_owned()));
            }
            self.world.record(self.accept(&mail));
            self.history.lock().sending = Some(self.incarnation);
            self.world.count("notifications.mails", 1);
            self.host.sleep(REPLY_DELAY).await;
            Ok(())
        }
        .boxed()
    }
}

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let fixture = FailoverCluster::new(&world, Layout::of_seed(&world));
    let history = Arc::new(Mutex::new(History::default()));
    let clients = &fixture.clients;
    for number in 0..fixture.node_count() {
        let notified = fixture.clone();
        let history = history.clone();
        fixture.keep_up(number);
        clients.spawn("notifiers", async move { keep_notifier_running(&notified, number, &history).await });
    }
    let logs = fixture.populate(USERS).await;
    let rng = world.entropy("addresses");
    for person in 0..USERS {
        let fields = vec![("email".to_owned(), format!("p{person}@example.org"))];
        let change =
            Command::system(format!("email-{person}"), Operation::ChangeUser { user: user(person), fields });
        retry_until_acked(&fixture, &LogId::of_workspace(&workspace()), change, "an address", &rng).await;
    }
    world.sleep(Duration::from_secs(2)).await;
    let span = settings.span_or(HOURS);
    let mut work = Vec::new();
    for person in 0..WRITERS {
        work.push(write(&fixture, &history, &logs, person, span).boxed());
    }
    work.push(inject_faults(&fixture, &history, span).boxed());
    join_all(work).await;
    history.lock().is_calm = true;
    let [mailed, listed] =
        [1, CURSOR_INTERVAL_S].map(|period| world.deadline(SENT_WITHIN, Duration::from_secs(period)));
    while let Some(problem) = unfinished(&fixture, &history).await {
        mailed.retry(INVARIANT.violation(problem)).await?;
    }
    let expected = history.lock().inboxes.clone();
    while let Some(problem) = inbox::difference(&fixture, expected.clone()).await {
        listed.retry(INVARIANT.violation(problem)).await?;
    }
    let cursors = LogId::of_user(&workspace(), &UserId::parse("UNOTIFYCURSORS").expect("a valid ID"));
    let writes = fixture.read_log(&cursors).await.len() as u64;
    world.count("notifications.cursor_writes", writes);
    // A log's former and present owner may both store its cursor.
    let allowed = 2 * logs.len() as u64 * (world.now().as_secs() / CURSOR_INTERVAL_S);
    INVARIANT.check(writes <= allowed, || format!("{writes} cursors were stored, more than {allowed}"))
}

/// Starts notifications on every incarnation of a node.
async fn keep_notifier_running(fixture: &FailoverCluster, number: usize, history: &Arc<Mutex<History>>) {
    loop {
        if let Some((incarnation, node)) = fixture.node(number)
            && Notifier::of(&node.context).is_none()
        {
            let world = fixture.world.clone();
            let host = node.context.host.clone();
            let history = history.clone();
            let mailer: Arc<dyn Mailer> = Arc::new(SimulatedMailer { world, host, incarnation, history });
            let settings = actors_notifications::Settings {
                mailer: Some(mailer),
                mail_delay: MAIL_DELAY,
                pusher: None,
                push_delay: Duration::ZERO,
            };
            Notifier::start(&node.context, settings, number < fixture.nodes);
        }
        fixture.world.sleep(POLL_INTERVAL).await;
    }
}

/// Mentions an absent user, between posts that mention nobody, and deletes some of the mentions. Some of the
/// others get a reply.
async fn write(
    fixture: &FailoverCluster,
    history: &Mutex<History>,
    logs: &[LogId],
    person: usize,
    span: Duration,
) {
    let world = &fixture.world;
    let rng = fixture.world.entropy(&format!("writer/{person}"));
    for number in 0..MENTIONS {
        world.sleep(random_span(&rng, 2 * span.as_millis() as u64 / MENTIONS as u64)).await;
        let log = &logs[rng.below(logs.len() as u64) as usize];
        let text = format!("{person}-{number}");
        Box::pin(post(fixture, log, person, &format!("plain-{text}"), &rng)).await;
        let verb = operations::post(format!("<@{}> {text}", user(WRITERS + person)));
        let command = Command::by(&user(person), verb).keyed(format!("mention-{text}"));
        let target_us = Box::pin(retry_until_acked(fixture, log, command, &text, &rng)).await.us;
        let mut deleted = None;
        if rng.chance(1, 4) {
            world.sleep(random_span(&rng, 2000)).await;
            let delete =
                Command::by(&user(person), Operation::Delete { target_us }).keyed(format!("delete-{text}"));
            Box::pin(retry_until_acked(fixture, log, delete, &text, &rng)).await;
            deleted = Some(world.now());
            world.count("notifications.deleted", 1);
        } else {
            let has_reply = number % REPLY_INTERVAL == 0;
            if has_reply {
                let verb = operations::reply(format!("reply-{text}"), target_us);
                let reply = Command::by(&user(person), verb).keyed(format!("reply-{text}"));
                Box::pin(retry_until_acked(fixture, log, reply, &text, &rng)).await;
                world.count("notifications.replies", 1);
            }
            let mut history = history.lock();
            let inbox = history.inboxes.entry(WRITERS + person).or_default();
            inbox.mentions.push(target_us);
            inbox.threads.extend(has_reply.then_some((target_us, 1)));
        }
        history.lock().posted.insert(text, deleted);
        world.count("messages", 2);
    }
}

fn random_span(rng: &Entropy, ms_max: u64) -> Duration {
    Duration::from_millis(rng.below(ms_max.max(1)))
}

/// Crashes or pauses one owner at a time, or restarts the store. One node crashes while it sends an email.
async fn inject_faults(fixture: &FailoverCluster, history: &Mutex<History>, span: Duration) {
    let world = &fixture.world;
    let rng = fixture.world.entropy("faults");
    let until = world.now() + span;
    let mut has_crashed_a_sender = false;
    let crash = |machine| {
        world.crash(machine, Crash::Process);
        world.count("notifications.crashes", 1);
    };
    while world.now() < until {
        let next = world.now() + Duration::from_secs(5) + random_span(&rng, 10_000);
        while world.now() < next {
            world.sleep(POLL_INTERVAL).await;
            let sender = history.lock().sending.take();
            if let Some(sender) = sender.filter(|_| !has_crashed_a_sender && fixture.all_run()) {
                has_crashed_a_sender = true;
                crash(sender.machine);
            }
        }
        let number = rng.below(fixture.nodes as u64) as usize;
        let outage = random_span(&rng, OUTAGE_MS_MAX);
        match rng.below(4) {
            _ if !fixture.all_run() => {}
            0 => fixture.restart_store(outage).await,
            1 => {
                world.pause(fixture.machine(number), outage);
                world.sleep(outage).await;
            }
            _ => {
                fixture.boot_at_once(rng.chance(3, 4).then_some(number));
                crash(fixture.machine(number));
            }
        }
        // An email that was accepted during this fault may have its reply by now.
        history.lock().sending = None;
    }
}

/// Describes a mention that is not mailed yet, or a queue that is not empty.
async fn unfinished(fixture: &FailoverCluster, history: &Mutex<History>) -> Option<String> {
    let queues = fixture.store.all_due(None, READ_ROWS_MAX).await.expect("the in-memory store cannot fail");
    let history = history.lock();
    let mut kept = history.posted.iter().filter(|(_, deleted)| deleted.is_none());
    let lost = kept.find(|(text, _)| !history.mailed.contains_key(*text));
    let lost = lost.map(|(text, _)| format!("{text} was never mailed"));
    lost.or_else(|| queues.rows.first().map(|(log, _)| format!("{log:?} still has a queue")))
}
