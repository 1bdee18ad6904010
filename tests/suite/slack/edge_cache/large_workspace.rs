//! A workspace of 32,000 users: the size of a client's start, and the store reads of look-ups.

use super::{found, login, prefix};
use crate::prelude::*;
use actors_access::session_key::SessionKey;
use actors_accounts::{Accounts, CookieChange, Request, links};
use actors_context::Context;
use actors_edge::first_screen;
use actors_model::command::{Command, Operation};
use actors_model::idempotency::Args;
use actors_model::login::Login;
use actors_slack::native;
use futures::stream::{self, StreamExt};
use proto::frame::WireForm;
use proto::id::UserId;
use proto::v1::DirectoryQuery;
use proto::v1::server_frame::Frame;
use simulations::world::hooked_store::ReadCounter;

const USERS: usize = 32_000;
/// The starting user's channels and direct conversations.
const CHANNELS: usize = 40;
const DIRECTS: usize = 30;
const START_BYTES_MAX: usize = 50 * 1024;

fn user(number: usize) -> UserId {
    UserId::parse(&format!("U{number:0>10}")).unwrap()
}

async fn add_users(context: &Context, ann: &Login) {
    let add = |number: usize| {
        let add = Operation::AddUser {
            user: user(number),
            name: format!("user{number}"),
            real_name: format!("Given Family{number}"),
            email: format!("user{number}@example.org"),
            bot_id: if number == USERS - 2 { "B0000000001".into() } else { String::new() },
            admin: false,
        };
        context.execute(Context::workspace(&ann.workspace), Command::system("", add))
    };
    let mut added = stream::iter(0..USERS).map(add).buffer_unordered(256);
    while let Some(result) = added.next().await {
        result.unwrap();
    }
}

fn request<'a>(action: &'a str, args: Value, key: Option<SessionKey>) -> Request<'a> {
    let args: Args = args.as_object().unwrap().clone().into_iter().collect();
    Request { action, args, key, user_agent: "test", address: None }
}

async fn check_start_sizes(node: &LocalNode, ann: &Login) {
    let (context, accounts) = (&node.context, Accounts::default());
    let screen = Box::pin(first_screen::native(context, ann, "")).await.unwrap();
    assert_eq!(
        (screen.conversations.len(), screen.users.len()),
        (CHANNELS + DIRECTS, 1 + first_screen::PARTNERS_MAX)
    );
    let bytes = native::server_frame(1, Frame::FirstScreen(screen), WireForm::Json).len();
    assert!(bytes <= START_BYTES_MAX, "the native start has {bytes} bytes");

    let link = links::create(context, &ann.workspace, &ann.user).await.unwrap();
    let confirm = request("link/confirm", json!({ "code": link.rsplit('/').next() }), None);
    let Ok((_, CookieChange::Set(cookie))) = Box::pin(accounts.call(context, &confirm)).await else {
        panic!("the link did not sign in");
    };
    let boot = request("boot", json!({}), SessionKey::from_cookie(&cookie));
    let boot = Value::Object(Box::pin(accounts.call(context, &boot)).await.unwrap().0);
    assert_eq!(boot["conversations"].as_array().unwrap().len(), CHANNELS + DIRECTS);
    let bytes = boot.to_string().len();
    assert!(bytes <= START_BYTES_MAX, "the web client's start has {bytes} bytes");

    let (mut after, mut handles) = (Value::Null, Vec::new());
    for _ in 0..2 {
        let people = request("people", json!({ "after": after }), SessionKey::from_cookie(&cookie));
        let page = Box::pin(accounts.call(context, &people)).await.unwrap().0;
        handles.extend(page["users"].as_array().unwrap().iter().map(|user| user["name"].to_string()));
        after = page["next"].clone();
    }
    assert_eq!(handles.len(), 200);
    assert!(handles.is_sorted_by(|a, b| a < b), "{handles:?}");
}

/// Finds the last user and a channel by every kind of name.
async fn look_up_everything(node: &LocalNode, ann: &SlackUser) {
    let (id, name) = (user(USERS - 1).to_string(), format!("user{}", USERS - 1));
    let email = format!("{name}@EXAMPLE.org");
    assert_eq!(node.ok(ann, "users.lookupByEmail", json!({ "email": email })).await["user"]["id"], id);
    let bot = node.ok(ann, "bots.info", json!({ "bot": "B0000000001" })).await;
    assert_eq!(bot["bot"]["user_id"], user(USERS - 2).as_str());
    let post = json!({ "channel": "#room1", "text": format!("@{name} #room1"), "link_names": true });
    let posted = node.ok(ann, "chat.postMessage", post).await;
    assert_eq!(
        posted["message"]["text"],
        format!("<@{id}> <#{}|room1>", posted["channel"].as_str().unwrap())
    );
    let join = json!({ "workspace": "acme", "channel": "room1", "user": name });
    assert_eq!(node.admin("channel.join", join).await["user"], id);
    let query = json!({ "query": format!("in:#room1 from:@ann -from:\"Given Family{}\"", USERS - 1) });
    assert_eq!(node.ok(ann, "search.messages", query).await["messages"]["total"], 1);
    let sign_in = request("signin", json!({ "name": email, "password": "not the password" }), None);
    let refused = Box::pin(Accounts::default().call(&node.context, &sign_in)).await.err();
    assert_eq!(refused.unwrap().code, "invalid_credentials");
    assert_eq!(found(node, ann, prefix(&format!("family{}", USERS - 1))).await, format!("@{name}"));
}

#[test]
fn a_start_is_small_and_no_look_up_scans_the_users() {
    let reads = ReadCounter::default();
    LocalNode::acme_with_hook(&reads, async |node| {
        let (context, person) = (&node.context, node.person("ann").await);
        let ann = login(node, &person).await;
        assert_eq!(found(node, &person, prefix("")).await, "@ann");
        add_users(context, &ann).await;
        for number in 0..CHANNELS {
            node.channel(&person, &format!("room{number}")).await;
        }
        for number in 0..DIRECTS {
            node.ok(&person, "conversations.open", json!({ "users": user(number).as_str() })).await;
        }
        reads.take();
        Box::pin(check_start_sizes(node, &ann)).await;
        assert_eq!(
            reads.take()["users"],
            1,
            "only the web client reads a page, to recognise a small workspace"
        );

        // The log no longer reaches back to the cached copy, so the cache must load the workspace again.
        assert!(
            context.store.retain_log(&Context::workspace(&ann.workspace), u64::MAX, 2).await.unwrap() > 0
        );
        assert_eq!(found(node, &person, DirectoryQuery { users: 1, ..prefix("user0") }).await, "@user0");
        reads.take();
        Box::pin(look_up_everything(node, &person)).await;
        let reads = reads.take();
        assert!(!reads.contains_key("users") && !reads.contains_key("conversations"), "{reads:?}");
    });
}
