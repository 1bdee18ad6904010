//! The recovery of orphaned tails, and the rewinding of clients' cursors.

mod decisions;
mod erasure;
mod lost_accounts;
mod reused_seqs;
mod revocations;

use super::{Team, World};
use crate::fixtures::local_client::ChannelSocket;
use crate::prelude::in_process::*;
use actors_model::command::CommandResult;
use actors_regions::recovery;
use actors_session::session::{self, Incoming};
use actors_store::replica;
use proto::frame::{self, WireForm};
use proto::v1::server_frame::Frame as Say;
use proto::v1::{self, Cursor, MessageKind, MessageRow};

async fn run(context: &Context, log: &LogId, command: Command) -> CommandResult {
    Box::pin(context.execute(log.clone(), command)).await.unwrap()
}

/// Returns a workspace that is homed in `a` and has a standby in `b`. Bob and Eve are in its channel.
async fn replicated() -> (World, Team) {
    let (world, team) = World::with_team(2).await;
    let a = world.context("a");
    for name in ["bob", "eve"] {
        run(&a, &LogId::of_workspace(&team.id), Command::system("", add_user_op(user_id(name), name))).await;
        run(&a, &team.log(), Command::by(&user_id(name), Operation::Join)).await;
    }
    world.add_standby("a", &team, "b", "async").await;
    (world, team)
}

async fn isolate(world: &World, team: &Team) {
    world.assert_same("a", "b", &team.id).await;
    world.cut("a", "b");
}

async fn promote(world: &World) {
    assert_eq!(world.operate("b", "region.failover", json!({ "from": "a" })).await["promoted"], 1);
    world.replication("b").wait_out_lease().await;
}

/// Lets the old home return, and returns each report entry's kind and reason.
async fn report_after_return(world: &World, team: &Team) -> Vec<String> {
    world.heal("a", "b");
    world.until("the old home to be the standby", async || world.record("b", team).await.is_ready()).await;
    reasons(world, team).await
}

async fn reasons(world: &World, team: &Team) -> Vec<String> {
    let mut all = Vec::new();
    let mut after = Some(String::new());
    while after.is_some() {
        let (entries, next) = recovery::report(&world.context("b"), &team.id, after, 2).await.unwrap();
        assert!(!format!("{entries:?}").contains("secret"), "{entries:?}");
        all.extend(entries.iter().map(|entry| format!("{} {}", entry.kind, entry.reason)));
        after = next;
    }
    all.sort();
    all
}

async fn posts(context: &Context, log: &LogId) -> (Vec<String>, Vec<MessageRow>) {
    let mut rows = context.store.messages(log, everything(100)).await.unwrap();
    rows.retain(|row| row.kind() == MessageKind::Plain);
    (rows.iter().map(|row| row.content.clone().unwrap().text).collect(), rows)
}

/// Cancels the recovery after ever more steps, until it finishes. Returns the number of cancellations too.
async fn recover_with_interruptions(world: &World, team: &Team) -> (recovery::Summary, usize) {
    let a = world.context("a");
    let b = world.context("b");
    // The link stays cut, so that only this test runs the recovery.
    let change = (team.id.clone(), Some(world.record("a", team).await), world.record("b", team).await);
    world.replication("a").replace(vec![change]).await.unwrap();
    world.replication("a").wait_out_lease().await;
    let mut interruptions = 0;
    loop {
        let mut attempt = Box::pin(recovery::recover(&b, &a, &team.id, 0));
        let mut polled = futures::poll!(&mut attempt);
        for _ in 0..interruptions / 8 {
            sleep(Duration::from_millis(10)).await;
            polled = if polled.is_ready() { polled } else { futures::poll!(&mut attempt) };
        }
        if let std::task::Poll::Ready(summary) = polled {
            return (summary.unwrap(), interruptions);
        }
        interruptions += 1;
    }
}

#[tokio::test(start_paused = true)]
async fn posts_return_once_with_their_threads_however_often_the_recovery_is_interrupted() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let log = team.log();
    let ann = |verb| Command::by(&team.user, verb);
    let shared_us = run(&a, &log, ann(post_op("shared"))).await.us;
    isolate(&world, &team).await;
    let [resent, late] = ["resent", "late"].map(|text| ann(post_op(text)).keyed(text));
    run(&a, &log, resent.clone()).await;
    run(&a, &log, late.clone()).await;
    let us = run(&a, &log, ann(post_op("draft"))).await.us;
    for verb in [
        edit_op(us, "parent"),
        reply_op(us, "reply", false),
        Operation::React { target_us: us, name: "bee".into() },
        edit_op(shared_us, "secret"),
    ] {
        run(&a, &log, ann(verb)).await;
    }
    let private = json!({ "name": "plans", "is_private": true });
    let created = world.ok("a", &team, "conversations.create", private).await;
    let new = LogId::of_conversation(&team.id, &created["channel"]["id"].str().parse().unwrap());
    let id = proto::id::FileId::new(us, 1, &team.user);
    let file = v1::File { id: id.to_string(), ..v1::File::default() };
    let kept = v1::KeptFile { file: Some(file), channels: Vec::new(), public: "link".into() };
    let keep = keep_op(id.as_str(), What::KeptFile(kept), PutCondition::Absent);
    run(&a, &LogId::of_user(&team.id, &team.user), ann(keep)).await;
    run(&a, &new, ann(post_op("in a new log"))).await;
    promote(&world).await;
    run(&b, &log, resent).await;
    run(&b, &log, ann(edit_op(shared_us, "newer"))).await;

    let (summary, interruptions) = Box::pin(recover_with_interruptions(&world, &team)).await;
    assert_eq!((summary.recovered, summary.reported, interruptions > 7), (9, 2, true));
    assert_eq!(actors_files::access::stored_metadata(&b, &team.id, &id).await.unwrap().unwrap().public, "");
    assert!(run(&b, &log, late).await.retried);
    let (texts, rows) = posts(&b, &log).await;
    assert_eq!(texts, ["newer", "resent", "late", "parent"]);
    assert_eq!((rows[3].reply_count, &rows[3].emoji[..]), (1, &["bee".to_owned()][..]));
    assert_eq!(posts(&b, &new).await.0, ["in a new log"]);
    let history =
        world.ok("b", &team, "conversations.history", json!({ "channel": team.channel.as_str() })).await;
    assert_eq!(history["messages"][0]["original_ts"], proto::ts::format(us));
    assert_eq!(reasons(&world, &team).await, ["edited conflict", "edited no_effect"]);
}

#[tokio::test(start_paused = true)]
async fn restrictions_come_first_and_grants_are_only_reported() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let log = team.log();
    let own = LogId::of_user(&team.id, &team.user);
    let bob = user_id("bob");
    let eve = user_id("eve");
    let ann = |verb| Command::by(&team.user, verb);
    let target_us = run(&a, &log, ann(post_op("regretted"))).await.us;
    let doomed = world.api("a", &team.token, "conversations.create", json!({ "name": "doomed" })).await;
    let doomed = ConversationId::parse(doomed["channel"]["id"].str()).unwrap();
    isolate(&world, &team).await;
    run(&a, &log, ann(post_op("kept"))).await;
    for user in [&bob, &eve] {
        run(&a, &log, Command::by(user, post_op("secret"))).await;
    }
    run(&a, &log, ann(Operation::Kick { user: bob.clone() })).await;
    run(&a, &log, ann(Operation::Delete { target_us })).await;
    Box::pin(actors_access::deactivation::deactivate(&a, &team.id, &eve)).await.unwrap();
    let old = actors_access::auth::hash(&team.token);
    let new = actors_access::auth::hash("new");
    run(&a, &own, ann(user_token_op(&new, &[]))).await;
    run(&a, &own, ann(Operation::RevokeToken { hash: old.clone() })).await;
    let subject = actors_deletion::Subject::Channel(doomed.clone());
    Box::pin(actors_deletion::start(&a, &team.id, &subject, Vec::new())).await.unwrap();
    actors_audit::record(&a, &team.id, &team.user, "orphaned.action", json!({})).await.unwrap();
    promote(&world).await;

    let report = report_after_return(&world, &team).await;
    assert_eq!(
        report,
        ["left no_effect", "posted account_inactive", "posted not_in_channel", "tokenIssued grants_access"]
    );
    assert_eq!(posts(&b, &log).await.0, ["kept"]);
    assert!(b.store.token(&old).await.unwrap().unwrap().revoked);
    assert_eq!(b.store.token(&new).await.unwrap(), None);
    assert!(b.store.user(&team.id, &eve).await.unwrap().unwrap().deactivated);
    assert_eq!(b.store.conversation(&team.id, &doomed).await.unwrap(), None);
    let (audit, _) = posts(&b, &actors_store::audit_log::of_workspace(&team.id)).await;
    assert_eq!(audit.iter().filter(|entry| entry.contains("orphaned.action")).count(), 1);
    world.assert_same("a", "b", &team.id).await;
}

#[tokio::test(start_paused = true)]
async fn neither_a_timer_that_fired_in_both_regions_nor_a_resend_outside_the_window_repeats() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let log = team.log();
    world.schedule(&team, "timed", 30).await;
    isolate(&world, &team).await;
    world.until("the timer in a", async || posts(&a, &log).await.0 == ["timed"]).await;
    let resent = Command::by(&team.user, post_op("resent")).keyed("no-time-in-it");
    run(&a, &log, resent.clone()).await;
    promote(&world).await;
    world.until("the timer in b", async || posts(&b, &log).await.0 == ["timed"]).await;
    run(&b, &log, resent).await;
    for _ in 0..2 * actors_store::BUCKET_ROWS / 64 {
        let filler = |_| run(&b, &log, actors_model::deletion::erase(v1::Erased::default()));
        join_all((0..64).map(filler)).await;
    }
    assert_eq!(report_after_return(&world, &team).await, ["posted fired_again"]);
    assert_eq!(posts(&b, &log).await.0, ["timed", "resent"]);
}

#[tokio::test(start_paused = true)]
async fn a_failover_lowers_read_marks_beyond_the_cut_and_reports_lost_memberships() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let channel = team.channel.clone();
    let last = run(&a, &team.log(), Command::by(&team.user, post_op("read"))).await;
    // These refer to events that the conversations' copies lack, as if only the users' logs had been shipped.
    let seq = last.seq + 5;
    let lost = ConversationId::parse("CLOST").unwrap();
    let target_us = last.us + 5;
    let mark = Operation::Mark { channel: channel.clone(), target_us, seq, countable: 6, broadcast: 0 };
    for (user, verb) in [
        (team.user.clone(), mark),
        (user_id("bob"), Operation::NoteLeft { channel, seq }),
        (user_id("eve"), Operation::NoteJoined { channel: lost, seq: 1, kind: ConversationKind::Public }),
    ] {
        run(&a, &LogId::of_user(&team.id, &user), Command::system("", verb)).await;
    }
    isolate(&world, &team).await;
    promote(&world).await;
    run(&b, &team.log(), Command::by(&user_id("eve"), post_op("unread"))).await;
    let is_checked = async || {
        let (_, mark) = b.store.marks(&team.id, &team.user).await.unwrap()[0];
        actors_conversations::unread::count_for(&*b.store, &team.log(), &team.user, mark).await == Ok(1)
            && reasons(&world, &team).await == ["inconsistency join_lost", "inconsistency leave_lost"]
    };
    world.until("the check of the cuts", is_checked).await;
}

/// Gives the isolated standby one log as the home has it.
async fn ship_only(world: &World, log: &LogId) {
    let rows = world.rows("a", &log.workspace).await.remove(log).unwrap();
    replica::reset(&world.store("b"), log).await.unwrap();
    replica::import(&world.store("b"), log, rows, world.context("a").host.now_us()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_failover_reports_a_conversation_without_a_log_and_repeats_a_leave_with_its_seq() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let bob = user_id("bob");
    isolate(&world, &team).await;
    world.on_acme("a", "channel.create", json!({ "name": "new" })).await;
    let left = run(&a, &team.log(), Command::by(&bob, Operation::Leave)).await;
    // The next appends record that the follow-ups are done, so the new home does not repeat them.
    sleep(Duration::from_secs(1)).await;
    world.post("a", &team, "later").await;
    world.on_acme("a", "user.create", json!({ "name": "kim" })).await;
    for log in [LogId::of_workspace(&team.id), team.log()] {
        ship_only(&world, &log).await;
    }
    promote(&world).await;
    world.until("the report", async || reasons(&world, &team).await == ["inconsistency log_lost"]).await;
    assert_eq!(b.all_joined(&team.id, &bob).await.unwrap()[0].1.left_seq, left.seq);
}

/// Resumes the team's channel, and describes the frames that the client gets within a second.
async fn resume(world: &World, region: &str, team: &Team, generation: Option<u32>, seq: u64) -> String {
    let cursors = vec![Cursor { channel: team.channel.to_string(), seq }];
    let token = team.token.clone();
    let knows_generation = generation.is_some();
    let generation = generation.unwrap_or(0);
    let hello = v1::Hello { token, cursors, generation, knows_generation, ..v1::Hello::default() };
    let hello = v1::ClientFrame { id: 1, frame: Some(v1::client_frame::Frame::Hello(hello)) };
    let (socket, to_server, mut frames) = ChannelSocket::new(64);
    to_server.send(Incoming::Binary(frame::encode_client(&hello, WireForm::Proto).into())).await.unwrap();
    let host = world.context(region).host;
    let permit = world.node(region).gateway.try_admit().unwrap();
    host.spawn_on(permit.shard(), "session", session::run(permit, socket, WireForm::Proto, None));
    sleep(Duration::from_secs(1)).await;
    let describe = |frame| match frame {
        Say::Welcome(welcome) => {
            let at = welcome.following.iter().find(|cursor| cursor.channel == team.channel.as_str()).unwrap();
            let how = if welcome.rewound.contains(at) { "rewound to" } else { "at" };
            format!("g{} {how} {};", welcome.generation, at.seq)
        }
        Say::SkipTo(skip) => format!(" skip to {};", skip.seq),
        Say::Deliver(deliver) => deliver.events.iter().map(|event| format!(" {}", event.seq)).collect(),
        Say::Refused(refused) => refused.code,
        _ => String::new(),
    };
    let payloads =
        std::iter::from_fn(|| frames.try_recv().ok()).filter_map(|bytes| frame::binary_payload(&bytes));
    payloads
        .map(|bytes| describe(frame::decode_server(&bytes, WireForm::Proto).unwrap().frame.unwrap()))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_cursor_beyond_the_cut_is_rewound_and_a_planned_move_keeps_cursors_valid() {
    let (world, team) = Box::pin(replicated()).await;
    let post = async |region| {
        run(&world.context(region), &team.log(), Command::by(&team.user, post_op("x"))).await.seq
    };
    while post("a").await < 5 {}
    isolate(&world, &team).await;
    promote(&world).await;
    while post("b").await < 7 {}
    for (generation, seq, frames) in [
        (Some(0), 4, "g1 at 4; 5 6 7"),
        (Some(0), 5, "g1 at 5; 6 7"),
        (Some(0), 6, "g1 rewound to 5; 6 7"),
        (Some(1), 6, "g1 at 6; 7"),
        (None, 5, "g1 at 5; 6 7"),
        (None, 6, "g1 at 5; skip to 7; 7"),
        (None, 9, "g1 rewound to 5; 6 7"),
    ] {
        assert_eq!(resume(&world, "b", &team, generation, seq).await, frames, "{generation:?} at {seq}");
    }
    assert_eq!(resume(&world, "a", &team, Some(1), 7).await, "service_unavailable");

    assert!(report_after_return(&world, &team).await.is_empty());
    world.on_acme("b", "workspace.move", json!({ "to": "a" })).await;
    world.until("the move", async || world.context("a").router.require_home(&team.id).await == Ok(2)).await;
    post("a").await;
    assert_eq!(resume(&world, "a", &team, Some(1), 7).await, "g2 at 7; 8");
    assert_eq!(resume(&world, "a", &team, Some(0), 7).await, "g2 rewound to 5; 6 7 8");
}
