//! A node acts for a workspace only in its home: logins, connections, epochs, journals and search.

use super::{Team, World};
use crate::prelude::in_process::*;
use actors_access::auth;
use actors_channel::home;
use actors_channel::router::Router;
use actors_search::index::Index;
use actors_search::memory::MemoryIndex;
use actors_session::session::{self, FrameSocket, Incoming, SocketError};
use actors_store::journal::{Journal, JournalChange};
use actors_store::{StoreFuture, audit_log};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::frame::WireForm;
use proto::v1::JournalRow;

/// Waits until a region serves the workspace, and nothing is being copied or removed.
async fn settled_in(world: &World, team: &Team, region: &str) {
    let is_settled = async || {
        let row = super::orders::home(world, region, team).await;
        row["home"] == region && (row["state"] == "ready" || row["state"] == "none")
    };
    world.until("the workspace has settled", is_settled).await;
}

pub(super) async fn move_to(world: &World, team: &Team, from: &str, to: &str) {
    world.operate(from, "workspace.move", json!({ "workspace": team.id.as_str(), "to": to })).await;
    settled_in(world, team, to).await;
}

/// Promotes the standby, `b`.
pub(super) async fn fail_over(world: &World, team: &Team) {
    world.operate("b", "region.failover", json!({ "from": "a" })).await;
    world.until("b serves", async || world.context("b").router.serves(&team.id).await == Ok(true)).await;
}

/// Creates a user in `a`, and returns their id and a token.
pub(super) async fn add_user(world: &World, team: &Team, name: &str, guest: bool) -> (String, String) {
    let workspace = team.id.as_str();
    let email = format!("{name}@example.com");
    let args = json!({ "workspace": workspace, "name": name, "guest": guest, "email": email });
    let user = world.operate("a", "user.create", args).await;
    let token = world.operate("a", "token.create", json!({ "workspace": workspace, "user": name })).await;
    (user["id"].str().to_owned(), token["token"].str().to_owned())
}

/// A client that sends at most one frame, and keeps what it receives.
#[derive(Clone, Default)]
struct Listener {
    hello: Option<Bytes>,
    received: Arc<Mutex<String>>,
}

impl FrameSocket for Listener {
    async fn next(&mut self) -> Option<Result<Incoming, SocketError>> {
        let Some(hello) = self.hello.take() else { return std::future::pending().await };
        Some(Ok(Incoming::Text(hello)))
    }
    async fn send(&mut self, frames: &[Bytes]) -> Result<(), SocketError> {
        self.received.lock().extend(frames.iter().map(|frame| String::from_utf8_lossy(frame)));
        Ok(())
    }
    async fn close(&mut self, _code: u16, _reason: &str) {}
}

impl Listener {
    /// Connects to `a`. Without a form, it uses Socket Mode.
    async fn connect(world: &World, token: &str, form: Option<WireForm>) -> Self {
        let node = world.node("a");
        let is_native = form == Some(WireForm::Json);
        let hello = is_native.then(|| Bytes::from(json!({ "id": 1, "hello": {} }).to_string()));
        let this = Self { hello, ..Self::default() };
        let login = auth::identify(&node.context, token).await.unwrap().login;
        let permit = node.gateway.try_admit().unwrap();
        let connection = match form {
            Some(form) => session::run(permit, this.clone(), form, Some(login)).boxed(),
            None => actors_apps::socket_mode::run(permit, this.clone(), login).boxed(),
        };
        node.context.host.spawn("test client", connection);
        this.expect(world, if is_native { "welcome" } else { "hello" }).await;
        this
    }

    async fn expect(&self, world: &World, text: &str) {
        world.until(text, async || self.received.lock().contains(text)).await;
    }
}

async fn without_pings() -> World {
    World::start_with(2, |config, _| config.ping_interval_ms = 3_600_000).await
}

fn topic(team: &Team) -> Command {
    Command::by(&team.user, Operation::SetTopic { topic: "new".to_owned() })
}

#[tokio::test(start_paused = true)]
async fn only_the_home_authenticates_and_runs_channels() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let other = world.team("a", "stays").await;
    let (_, guest) = add_user(&world, &team, "gus", true).await;
    let (_, gone) = add_user(&world, &team, "dee", false).await;
    world.on_acme("a", "user.deactivate", json!({ "user": "dee" })).await;
    world.add_standby("a", &team, "b", "async").await;
    for (generation, from, to) in [(1, "a", "b"), (2, "b", "a")] {
        let context = world.context(to);
        for token in [&team.token, &guest, &gone] {
            assert!(home::is_elsewhere(&auth::identify(&context, token).await.unwrap_err()));
            assert!(home::is_elsewhere(&auth::login_by_token(&context, token).await.unwrap_err()));
        }
        assert!(home::is_elsewhere(&context.execute(team.log(), topic(&team)).await.unwrap_err()));
        assert!(home::is_elsewhere_error(&context.router.read(&team.log(), 0, 1).await.unwrap_err()));
        let claim = || context.router.table().now().owner(Router::slot(&team.log())).unwrap().epoch;
        let before = claim();

        move_to(&world, &team, from, to).await;
        world.post(to, &team, to).await;
        world.post("a", &other, to).await;
        actors_audit::record(&context, &team.id, &team.user, "test", json!({})).await.unwrap();
        let heads = context.store.heads(vec![team.log(), audit_log::of_workspace(&team.id)]).await.unwrap();
        let epochs: Vec<u64> = heads.into_iter().flatten().map(|head| head.epoch).collect();
        assert_eq!(epochs, [home::epoch(generation, before), home::epoch(generation, 0)]);
        assert_eq!(claim(), before);
        let history =
            world.api(to, &guest, "conversations.history", json!({ "channel": team.channel.as_str() }));
        assert_eq!(history.await["error"], "channel_not_found");
        assert_eq!(auth::identify(&context, &gone).await.unwrap_err().retry_after_ms(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_waits_for_the_end_of_a_pause_and_holds_up_no_other_workspace() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let other = world.team("a", "stays").await;
    let context = world.context("a");
    world.on_acme("a", "workspace.move", json!({ "to": "b" })).await;
    world.until("the pause", async || context.router.serves(&team.id).await == Ok(false)).await;
    let mut waiting = Box::pin(context.execute(team.log(), topic(&team)));
    assert!(context.host.timeout(Duration::from_millis(200), &mut waiting).await.is_err());
    world.post("a", &other, "meanwhile").await;
    world.on_acme("a", "workspace.move", json!({ "to": "a" })).await;
    assert!(!waiting.await.unwrap().retried);
}

#[tokio::test(start_paused = true)]
async fn connections_leave_with_their_workspace() {
    let world = without_pings().await;
    let team = world.team("a", "acme").await;
    let other = world.team("a", "stays").await;
    let manifest = json!({ "display_information": { "name": "bee" } });
    let app = world.on_acme("a", "app.create", json!({ "manifest": manifest })).await;
    let app = Listener::connect(&world, app["environment"]["SLACK_APP_TOKEN"].str(), None).await;
    let native = Listener::connect(&world, &team.token, Some(WireForm::Json)).await;
    let rtm = Listener::connect(&world, &team.token, Some(WireForm::Rtm)).await;
    let stays = Listener::connect(&world, &other.token, Some(WireForm::Rtm)).await;
    move_to(&world, &team, "a", "b").await;
    for (client, notice) in [(app, "refresh_requested"), (native, "moved"), (rtm, "goodbye")] {
        client.expect(&world, notice).await;
    }
    world.until("one session is left", async || world.node("a").gateway.sessions() == 1).await;
    world.post("a", &other, "still here").await;
    stays.expect(&world, "still here").await;
}

async fn holds(world: &World, index: &MemoryIndex, count: u64) {
    world.until(&format!("{count} documents"), async || index.count().await == Ok(count)).await;
}

#[tokio::test(start_paused = true)]
async fn a_running_node_serves_rewound_logs_and_its_index_follows_the_copy() {
    let world = without_pings().await;
    let [at_a, at_b] = ["a", "b"].map(|region| {
        let index = Arc::new(MemoryIndex::new(false));
        world.node(region).start_search(Some(index.clone()));
        index
    });
    let team = world.team("a", "acme").await;
    let other = world.team("a", "stays").await;
    let channel = team.channel.as_str();
    world.post("a", &other, "word elsewhere").await;
    world.post("a", &team, "word copied").await;
    world.add_standby("a", &team, "b", "async").await;
    holds(&world, &at_b, 1).await;
    world.post("a", &team, "word shipped").await;
    holds(&world, &at_b, 2).await;

    world.cut("a", "b");
    let before = Listener::connect(&world, &team.token, Some(WireForm::Rtm)).await;
    world.post("a", &team, "word orphaned").await;
    world.api("a", &team.token, "conversations.history", json!({ "channel": channel })).await;
    holds(&world, &at_a, 4).await;
    fail_over(&world, &team).await;
    world.post("b", &team, "word promoted").await;
    world.heal("a", "b");
    before.expect(&world, "goodbye").await;
    settled_in(&world, &team, "b").await;
    holds(&world, &at_a, 5).await;

    move_to(&world, &team, "b", "a").await;
    let after = Listener::connect(&world, &team.token, Some(WireForm::Rtm)).await;
    world.post("a", &team, "word returned").await;
    after.expect(&world, "word returned").await;
    holds(&world, &at_a, 6).await;
    let found = world.api("a", &team.token, "search.messages", json!({ "query": "word" })).await;
    let history = world.api("a", &team.token, "conversations.history", json!({ "channel": channel })).await;
    for messages in [&found["messages"]["matches"], &history["messages"]] {
        let texts = messages.array().iter().filter_map(|message| message["text"].as_str());
        let mut texts: Vec<&str> = texts.filter_map(|text| text.strip_prefix("word ")).collect();
        texts.sort_unstable();
        assert_eq!(texts, ["copied", "orphaned", "promoted", "returned", "shipped"]);
    }
    world.on_acme("a", "workspace.standby", json!({ "remove": true })).await;
    holds(&world, &at_b, 0).await;
}

/// The journal that a crashed gateway has left.
struct LeftJournal(Vec<JournalRow>);

impl Journal for LeftJournal {
    fn load(&self) -> StoreFuture<Vec<(u64, JournalRow)>> {
        Box::pin(std::future::ready(Ok((0..).zip(self.0.clone()).collect())))
    }
    fn commit(&self, _: JournalChange) -> StoreFuture<()> {
        Box::pin(std::future::ready(Ok(())))
    }
}

fn journal_row(team: &Team, key: String, text: &str) -> JournalRow {
    let workspace = team.id.to_string();
    let channel = team.channel.to_string();
    let sender = team.user.to_string();
    JournalRow { workspace, channel, sender, key, content: Some(text_content(text)), ..JournalRow::default() }
}

#[tokio::test(start_paused = true)]
async fn journaled_posts_reach_the_new_home_once_and_in_order() {
    let (world, team) = World::with_team(2).await;
    move_to(&world, &team, "a", "b").await;
    let mut expected = world.texts("b", &team).await;
    let gateway = world.node("a").gateway;
    let now_us = gateway.context().host.now_us();
    let rows = [1u128, 2, 1].map(|n| journal_row(&team, proto::key::mint(now_us, n << 64), &n.to_string()));
    world.cut("a", "b");
    gateway.open_journal(Arc::new(LeftJournal(rows.into()))).await.unwrap();
    sleep(Duration::from_secs(15)).await;
    world.heal("a", "b");
    world.until("the journal is empty", async || gateway.write_behind().unwrap().is_empty()).await;
    expected.extend(["1", "2"].map(str::to_owned));
    assert_eq!(world.texts("b", &team).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_journaled_post_outlasts_a_store_that_lacks_its_workspace() {
    let (world, team) = World::with_team(2).await;
    let disks = world.store("a").snapshot();
    let key = proto::key::mint(world.context("a").host.now_us(), 1);
    let row = journal_row(&team, key, "accepted");
    for (store, is_kept) in [(Default::default(), true), (disks, false)] {
        world.restart_on("a", &store).await;
        let gateway = world.node("a").gateway;
        gateway.open_journal(Arc::new(LeftJournal(vec![row.clone()]))).await.unwrap();
        sleep(Duration::from_secs(5)).await;
        let health = world.operate("a", "cluster.health", json!({})).await.to_string();
        assert_eq!(health.contains("which the store does not have"), is_kept, "{health}");
        assert_eq!(gateway.write_behind().unwrap().is_empty(), !is_kept);
    }
    assert_eq!(world.texts("a", &team).await, ["accepted"]);
}
