//! Orphaned changes of apps, roles and channels, and how the report shows them.

use super::{isolate, posts, promote, replicated, report_after_return, run};
use crate::homes::World;
use crate::prelude::in_process::*;
use actors_context::app_registry::app_settings;
use actors_model::access::Role;
use proto::v1::Credential;

/// Describes the entries of the report that need action.
pub(super) async fn actions(world: &World) -> Vec<String> {
    let report = world.on_acme("b", "workspace.recovery", json!({})).await;
    let describe = |entry: &Value| {
        let fields = ["log_name", "what", "target_name", "sender_name", "reason"];
        let words = fields.map(|name| entry[name].str());
        words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" | ")
    };
    let entries = report["entries"].array().iter();
    let mut all: Vec<_> = entries.filter(|entry| entry["needs_action"] == true).map(describe).collect();
    all.sort();
    all
}

#[tokio::test(start_paused = true)]
async fn replaced_credentials_stay_replaced_and_a_removed_app_stays_removed() {
    let (world, team) = Box::pin(replicated()).await;
    let create = async |name: &str| {
        let manifest = json!({ "display_information": { "name": name } });
        world.on_acme("a", "app.create", json!({ "manifest": manifest })).await
    };
    let rotate = async |region: &str, user: &str, kind: &str| {
        world.on_acme(region, "app.rotate", json!({ "user": user, "kind": kind })).await
    };
    let rotated = create("rotated").await;
    let removed = create("removed").await;
    world.on_acme("a", "two_factor.set", json!({ "mode": "required" })).await;
    isolate(&world, &team).await;
    rotate("a", "rotated", "tokens").await;
    let secret = rotate("a", "rotated", "signing-secret").await["environment"]["SLACK_SIGNING_SECRET"].take();
    world.on_acme("a", "app.remove", json!({ "user": "removed" })).await;
    world.on_acme("a", "two_factor.set", json!({ "mode": "optional" })).await;
    // A lost session needs no action.
    let session = keep_op("session:hash", What::Credential(Credential::default()), PutCondition::Absent);
    for verb in [session, user_token_op("hash", &[])] {
        run(&world.context("a"), &LogId::of_user(&team.id, &team.user), Command::system("", verb)).await;
    }
    promote(&world).await;
    let reissued = rotate("b", "removed", "tokens").await;
    report_after_return(&world, &team).await;

    for app in [&rotated, &removed, &reissued] {
        let token = app["environment"]["SLACK_BOT_TOKEN"].str();
        assert_eq!(world.api("b", token, "auth.test", json!({})).await["error"], "token_revoked", "{app}");
    }
    let log = LogId::of_user(&team.id, &UserId::parse(rotated["user"].str()).unwrap());
    assert_eq!(secret, app_settings(&world.context("b"), &log).await.unwrap().unwrap().signing_secret);
    let apps = world.on_acme("b", "app.list", json!({})).await;
    assert!(apps["apps"].array().iter().all(|app| app["installed"] == (app["name"] == "rotated")));
    let token = "@rotated | a new token or webhook | grants_access";
    let loosened = "the workspace | the end of requiring a second factor | grants_access";
    assert_eq!(actions(&world).await, [token, token, loosened]);
}

#[tokio::test(start_paused = true)]
async fn the_last_role_counts_and_a_profile_change_does_not_keep_a_higher_one() {
    let (world, team) = Box::pin(replicated()).await;
    let assign = async |region: &str, user: &str, role: &str| {
        world.on_acme(region, "user.role", json!({ "user": user, "role": role })).await;
    };
    world.on_acme("a", "user.create", json!({ "name": "kim" })).await;
    assign("a", "eve", "admin").await;
    isolate(&world, &team).await;
    for (user, role) in [("bob", "admin"), ("eve", "guest"), ("eve", "member"), ("kim", "admin")] {
        assign("a", user, role).await;
    }
    promote(&world).await;
    assign("b", "bob", "owner").await;
    world.on_acme("b", "user.rename", json!({ "user": "eve", "real_name": "Eve Day" })).await;
    report_after_return(&world, &team).await;

    for (user, role) in [("bob", Role::Owner), ("eve", Role::Member)] {
        let row = world.context("b").store.user(&team.id, &user_id(user)).await.unwrap().unwrap();
        assert_eq!(Role::of(&row), role, "{user}");
    }
    assert_eq!(
        actions(&world).await,
        [
            "the workspace | the role admin | @bob | conflict",
            "the workspace | the role admin | @kim | grants_access"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_channel_returns_with_its_posts_despite_its_name_and_its_missing_creator() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    isolate(&world, &team).await;
    let kim = world.on_acme("a", "user.create", json!({ "name": "kim" })).await;
    let kim = UserId::parse(kim["id"].str()).unwrap();
    let channel = ConversationId::parse("COUTAGE").unwrap();
    let log = LogId::of_conversation(&team.id, &channel);
    let members = vec![kim.clone(), team.user.clone()];
    let add = Operation::AddConversation {
        channel,
        name: "outage".into(),
        kind: ConversationKind::Public,
        members,
    };
    run(&a, &LogId::of_workspace(&team.id), Command::by(&kim, add)).await;
    world.until("the channel's log", async || a.store.head(&log).await.unwrap().is_some()).await;
    run(&a, &log, Command::by(&team.user, post_op("it is down"))).await;
    run(&a, &log, Command::by(&kim, post_op("on it"))).await;
    promote(&world).await;
    for name in ["outage", "outage-recovered"] {
        world.on_acme("b", "channel.create", json!({ "name": name })).await;
    }
    report_after_return(&world, &team).await;

    assert_eq!(posts(&b, &log).await.0, ["it is down"]);
    assert_eq!(
        actions(&world).await,
        [
            "#outage-recovered-2 | a message | @kim | account_inactive",
            "the workspace | a new account | @kim | grants_access",
            "the workspace | a new conversation | #outage-recovered-2 | @kim | renamed",
        ]
    );
    let kept = &world.on_acme("b", "archive.unrecovered", json!({})).await["messages"][0];
    assert_fields(kept, json!({ "text": "on it", "user_name": "kim", "channel_name": "outage-recovered-2" }));
    let left_s = kept["available_until"].as_u64().unwrap() - b.host.now_us() / 1_000_000;
    assert_eq!(left_s.div_ceil(24 * 3600), 30);
}
