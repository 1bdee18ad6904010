//! A workspace of 32,000 users: the size of a client's start, and the store reads of look-ups.

use super::{found, login, prefix};
use crate::prelude::in_process::*;
use actors_accounts::Accounts;
use actors_edge::first_screen;
use actors_model::login::Login;
use actors_slack::native;
use futures::stream::{self, StreamExt};
use proto::frame::WireForm;
use proto::v1::DirectoryQuery;
use proto::v1::server_frame::Frame;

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

async fn check_start_sizes(node: &LocalNode, person: &SlackUser, ann: &Login) {
    let context = &node.context;
    let accounts = Accounts::default();
    let screen = Box::pin(first_screen::native(context, ann, "")).await.unwrap();
    assert_eq!(screen.conversations.len(), CHANNELS + DIRECTS);
    assert_eq!(screen.users.len(), 1 + first_screen::PARTNERS_MAX);
    let bytes = native::server_frame(1, Frame::FirstScreen(screen), WireForm::Json).len();
    assert!(bytes <= START_BYTES_MAX, "the native start has {bytes} bytes");

    let mut cookie = String::new();
    let mut request =
        async |action, args| web_call(&accounts, context, &mut cookie, action, args).await.unwrap();
    request("link/confirm", sign_in_link(context, person).await).await;
    let boot = request("boot", json!({})).await;
    assert_eq!(boot["conversations"].array().len(), CHANNELS + DIRECTS);
    let bytes = boot.to_string().len();
    assert!(bytes <= START_BYTES_MAX, "the web client's start has {bytes} bytes");

    let mut after = Value::Null;
    let mut handles = Vec::new();
    for _ in 0..2 {
        let page = request("people", json!({ "after": after })).await;
        handles.extend(page["users"].array().iter().map(|user| user["name"].to_string()));
        after = page["next"].clone();
    }
    assert_eq!(handles.len(), 200);
    assert!(handles.is_sorted_by(|a, b| a < b), "{handles:?}");
}

/// Finds the last user and a channel by every kind of name.
async fn look_up_everything(node: &LocalNode, ann: &SlackUser) {
    let id = user(USERS - 1).to_string();
    let name = format!("user{}", USERS - 1);
    let email = format!("{name}@EXAMPLE.org");
    assert_eq!(node.ok(ann, "users.lookupByEmail", json!({ "email": email })).await["user"]["id"], id);
    let bot = node.ok(ann, "bots.info", json!({ "bot": "B0000000001" })).await;
    assert_eq!(bot["bot"]["user_id"], user(USERS - 2).as_str());
    let post = json!({ "channel": "#room1", "text": format!("@{name} #room1"), "link_names": true });
    let posted = node.ok(ann, "chat.postMessage", post).await;
    assert_eq!(posted["message"]["text"], format!("<@{id}> <#{}|room1>", posted["channel"].str()));
    let join = json!({ "workspace": "acme", "channel": "room1", "user": name });
    assert_eq!(node.admin("channel.join", join).await["user"], id);
    let query = json!({ "query": format!("in:#room1 from:@ann -from:\"Given Family{}\"", USERS - 1) });
    assert_eq!(node.ok(ann, "search.messages", query).await["messages"]["total"], 1);
    let form = json!({ "name": email, "password": "not the password" });
    let refused = web_call(&Accounts::default(), &node.context, &mut String::new(), "signin", form).await;
    assert_eq!(refused.unwrap_err().code, "invalid_credentials");
    assert_eq!(found(node, ann, prefix(&format!("family{}", USERS - 1))).await, format!("@{name}"));
}

#[test]
fn a_start_is_small_and_no_look_up_scans_the_users() {
    let reads = ReadCounter::default();
    LocalNode::acme_with_hook(&reads, async |node| {
        let context = &node.context;
        let person = node.person("ann").await;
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
        Box::pin(check_start_sizes(node, &person, &ann)).await;
        let pages = reads.take()["users"];
        assert_eq!(pages, 1, "only the web client reads a page, to recognise a small workspace");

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
