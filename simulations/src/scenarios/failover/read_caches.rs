//! The scenario for the caches of identities, history and views. All nodes use a token while one removes its user from
//! a conversation, and one revokes the token, deactivates the user or changes the user's role. The conversation is
//! written and read at all nodes. In most rounds a node is partitioned, paused or crashed.
//!
//! The scenario checks that:
//! - a change holds at once on its own node, at once everywhere without a fault, and otherwise within 5 s;
//! - a removal holds at once without a fault, and otherwise within 2 s;
//! - a page of history and cached rows equal the store's, unless the log has advanced during the read.

use super::fixture::{FailoverCluster, user, workspace};
use super::layout::{Backend, Layout};
use super::{ANSWERED_WITHIN, POLL_INTERVAL};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_access::auth;
use actors_channel::channel::load;
use actors_channel::views::{STALE_MAX, Views};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_store::{LogId, MessageRange, StoreError, message_pages};
use cluster::host::Entropy;
use futures::future::{join, try_join, try_join_all};
use proto::v1::TokenKind;
use std::sync::OnceLock;
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("read-caches");
/// Default duration, in virtual hours.
const HOURS: f64 = 0.03;
/// The documented time within which a change holds on all nodes.
const EFFECTIVE_WITHIN: Duration = Duration::from_secs(5);
/// The duration of a pause, which is long enough for a takeover.
const PAUSE: Duration = Duration::from_secs(4);
/// A round's usual duration.
const ROUND: Duration = Duration::from_secs(10);

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let fixture = FailoverCluster::start(&world, Layout::on(Backend::Memory), 1).await;
    fixture.boot_at_once(0..fixture.node_count());
    let rounds = 1 + (settings.span_or(HOURS).as_secs() / ROUND.as_secs()) as usize;
    let log = fixture.logs().remove(0);
    let rng = world.entropy(INVARIANT.name);
    world.sleep(ROUND).await;
    for number in 0..rounds {
        let round = Round {
            fixture: &fixture,
            rng: &rng,
            log: &log,
            number,
            changed: Default::default(),
            removed: Default::default(),
        };
        Box::pin(round.run()).await?;
        world.heal_all();
    }
    for (name, metric) in [
        ("identity_hits", "waggle_identity_lookups_total"),
        ("history_hits", "waggle_history_pages_total"),
        ("view_hits", "waggle_view_reads_total"),
    ] {
        world.count(&format!("read_caches.{name}"), world.metrics().labelled(metric, "cache"));
    }
    Ok(())
}

struct Round<'a> {
    fixture: &'a FailoverCluster,
    rng: &'a Entropy,
    log: &'a LogId,
    /// The first round has no fault.
    number: usize,
    /// The node that acknowledged the round's change, and when it did.
    changed: OnceLock<(usize, Duration)>,
    /// When the removal of the round's user from the conversation was acknowledged.
    removed: OnceLock<Duration>,
}

impl Round<'_> {
    async fn run(&self) -> Checked {
        let user = user(self.number + 1);
        let name = format!("round{}", self.number);
        let own = Context::user(&workspace(), &user);
        let token = format!("xoxp-{name}");
        self.execute(&Context::workspace(&workspace()), operations::add_user(user.clone(), name)).await;
        self.execute(self.log, Operation::Invite { user: user.clone() }).await;
        let hash = auth::hash(&token);
        self.execute(
            &own,
            Operation::IssueToken { hash: hash.clone(), kind: TokenKind::User, scopes: Vec::new() },
        )
        .await;
        let set = |name: &str, value: &str| {
            let fields = vec![(name.to_owned(), value.to_owned())];
            (Context::workspace(&workspace()), Operation::ChangeUser { user: user.clone(), fields })
        };
        let (target, change) = match self.rng.below(3) {
            0 => (own.clone(), Operation::RevokeToken { hash }),
            1 => set("deactivated", "true"),
            _ => set("role", "guest"),
        };
        let change = async {
            self.fixture.world.sleep(Duration::from_millis(500 + self.rng.below(4000))).await;
            self.inject_fault(&own).await;
            let removal = async {
                self.execute(self.log, Operation::Kick { user: user.clone() }).await;
                self.removed.get_or_init(|| self.fixture.world.now());
            };
            let change = async {
                let node = self.execute(&target, change).await;
                self.changed.get_or_init(|| (node, self.fixture.world.now()));
                let checks: Vec<_> =
                    (0..self.fixture.node_count()).map(|node| self.check_token(node, &token)).collect();
                try_join_all(checks).await
            };
            join(Box::pin(removal), Box::pin(change)).await.1
        };
        let readers: Vec<_> =
            (0..self.fixture.node_count()).map(|node| Box::pin(self.read(node, &token))).collect();
        try_join(try_join(Box::pin(change), Box::pin(self.write())), try_join_all(readers)).await.map(drop)
    }

    fn is_over(&self) -> bool {
        self.changed
            .get()
            .is_some_and(|(_, at)| self.fixture.world.now() > *at + EFFECTIVE_WITHIN + 10 * POLL_INTERVAL)
    }

    /// Strikes the owner of the user's log or of the conversation, or a gateway. The store stays reachable.
    async fn inject_fault(&self, own: &LogId) {
        let fixture = self.fixture;
        let world = &self.fixture.world;
        let router = fixture.any_node(self.rng).await.2.router;
        let owner = |log: &LogId| fixture.machine(fixture.owner_known_to(&router, log).unwrap_or(0));
        let isolate = |victim| {
            let others = (0..fixture.node_count()).map(|node| fixture.machine(node));
            others.filter(|other| *other != victim).for_each(|other| world.partition(victim, other));
        };
        match self.number.checked_sub(1).map(|number| number % 5) {
            None => {}
            Some(0) => isolate(fixture.machine(fixture.nodes)),
            Some(1) => world.crash(owner(self.log), Crash::Power),
            Some(2) => isolate(owner(own)),
            Some(3) => world.pause(owner(self.log), PAUSE),
            Some(_) => world.crash(owner(own), Crash::Power),
        }
    }

    /// Repeats a command at random nodes, and returns the node that acknowledged it.
    async fn execute(&self, log: &LogId, operation: Operation) -> usize {
        let command = Command::system(format!("k{}", self.rng.next_u64()), operation);
        self.fixture.execute(self.rng, log, command).await
    }

    /// Changes the conversation at random. A refusal or a lost reply does not matter, because the store is the oracle.
    async fn write(&self) -> Checked {
        while !self.is_over() {
            let target_us = self.recent_message().await;
            let content = operations::content(self.rng.next_u64().to_string());
            let operation = match self.rng.below(7) {
                0 => Operation::Delete { target_us },
                1 => Operation::Edit { target_us, content },
                2 => Operation::React { target_us, name: "wave".into() },
                6 => Operation::Unreact { target_us, name: "wave".into() },
                kind => {
                    let thread_us = if kind == 3 { target_us } else { 0 };
                    let reply_broadcast = self.rng.chance(1, 2);
                    Operation::Post { content, thread_us, reply_broadcast, client_msg_id: String::new() }
                }
            };
            let (_, incarnation, context) = self.fixture.any_node(self.rng).await;
            let attempt = context.execute(self.log.clone(), Command::by(&user(0), operation));
            self.fixture.with_timeout(incarnation, 5 * POLL_INTERVAL, attempt).await;
            self.fixture.world.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn recent_message(&self) -> u64 {
        let limit = 1 + self.rng.below(20) as usize;
        let range = MessageRange { from_us: 0, to_us: u64::MAX, newest_first: true, limit };
        let page = message_pages::read(&*self.fixture.store, self.log, 0, range).await;
        page.expect("the in-memory store cannot fail").0.last().map_or(0, |row| row.us)
    }

    async fn read(&self, node: usize, token: &str) -> Checked {
        while !self.is_over() {
            self.check_token(node, token).await?;
            self.check_history(node).await?;
            Box::pin(self.check_removal(node)).await?;
            Box::pin(self.check_views(node)).await?;
            self.fixture.world.sleep(Duration::from_millis(1 + self.rng.below(400))).await;
        }
        Ok(())
    }

    async fn check_token(&self, number: usize, token: &str) -> Checked {
        let world = &self.fixture.world;
        let changed = self.changed.get();
        let Some((incarnation, node)) = self.fixture.node(number) else { return Ok(()) };
        let began = world.now();
        let lookup = auth::identify(&node.context, token);
        let result = self.fixture.with_timeout(incarnation, ANSWERED_WITHIN, lookup).await;
        let Some(&(by, at)) = changed else { return Ok(()) };
        let is_stale = matches!(result, Some(Ok(me)) if !me.login.is_guest);
        world.count(if is_stale { "read_caches.stale_tokens" } else { "read_caches.current_tokens" }, 1);
        let may_be_stale = self.number > 0 && number != by && began < at + EFFECTIVE_WITHIN;
        INVARIANT.check(!is_stale || may_be_stale, || {
            format!("node {number} ignores a change that node {by} acknowledged {:?} earlier", began - at)
        })
    }

    async fn check_removal(&self, number: usize) -> Checked {
        let Some((incarnation, node)) = self.fixture.node(number) else { return Ok(()) };
        let user = user(self.number + 1);
        let since = self.removed.get().map(|at| self.fixture.world.now() - *at);
        let read = Box::pin(node.context.views().is_member(self.log, &user));
        let is_member = self.fixture.with_timeout(incarnation, ANSWERED_WITHIN, read).await == Some(Ok(true));
        INVARIANT.check(!is_member || since.is_none_or(|since| self.number > 0 && since < STALE_MAX), || {
            format!("node {number} still has a member who was removed {since:?} earlier")
        })
    }

    /// Describes all cached rows that concern a message.
    async fn rows(&self, views: Views<'_>, us: u64) -> Result<String, StoreError> {
        let log = self.log;
        let user = user(self.number + 1);
        let rows = futures::try_join!(
            views.membership_and_mark(log, &user, us),
            views.members(log),
            views.outline(log, us),
            views.authors(log, us, u64::MAX, 3),
            views.has_other_reactor(log, us, &user),
        )?;
        Ok(format!("{rows:?}"))
    }

    async fn check_views(&self, number: usize) -> Checked {
        let Some((incarnation, node)) = self.fixture.node(number) else { return Ok(()) };
        let store = &*self.fixture.store;
        let us = self.recent_message().await;
        // The message may change or vanish meanwhile.
        self.fixture.world.sleep(POLL_INTERVAL).await;
        let before = load::tail(store, self.log).await.expect("the in-memory store cannot fail");
        let read = Box::pin(self.rows(node.context.views().as_of(before), us));
        let Some(rows @ Ok(_)) = self.fixture.with_timeout(incarnation, ANSWERED_WITHIN, read).await else {
            return Ok(());
        };
        let stored = Box::pin(self.rows(Views::cached(&node.context.router, store).uncached(), us)).await;
        let has_advanced = load::tail(store, self.log).await != Ok(before);
        self.fixture.world.count("read_caches.views", u64::from(!has_advanced));
        INVARIANT.check(has_advanced || rows == stored, || {
            format!("node {number} returns {rows:?}, but the store has {stored:?}")
        })
    }

    async fn check_history(&self, number: usize) -> Checked {
        let Some((incarnation, node)) = self.fixture.node(number) else { return Ok(()) };
        let from_us = if self.rng.chance(1, 3) { self.recent_message().await } else { 0 };
        let limit = 1 + self.rng.below(30) as usize;
        let range = MessageRange { from_us, to_us: u64::MAX, newest_first: from_us == 0, limit };
        let store = &*self.fixture.store;
        let before = load::tail(store, self.log).await;
        let read = Box::pin(node.context.router.read_history(&*node.context.store, self.log, range));
        let Some(page @ Ok(_)) = self.fixture.with_timeout(incarnation, ANSWERED_WITHIN, read).await else {
            return Ok(());
        };
        let stored = message_pages::read(store, self.log, 0, range).await;
        let has_advanced = load::tail(store, self.log).await != before;
        self.fixture.world.count("read_caches.pages", u64::from(!has_advanced));
        INVARIANT.check(has_advanced || page == stored, || {
            format!("node {number} returns {page:?} for {range:?}, but the store has {stored:?}")
        })
    }
}
