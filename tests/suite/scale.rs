//! The same work costs the same store calls and rows in an installation of ten times the size.

mod commands;
mod consumers;
pub(crate) mod installation;
mod unread_sign;

use crate::prelude::in_process::*;
use actors_accounts::Accounts;
use installation::{Costs, Installation, MINUTE, Running};

/// The number of quiet workspaces in the smaller installation.
const QUIET_WORKSPACES: usize = 4;
/// All workspaces share one block, so that its slots are as crowded as those of a large installation.
const BLOCK: u64 = 7;
/// This many channels cover every slot of a block.
const BUSY_CHANNELS: usize = 80;

/// Creates a workspace with an owner and a channel. Returns the owner's token.
async fn create_workspace(node: &Running, name: &str) -> String {
    node.ok("workspace.create", json!({ "name": name, "block": BLOCK })).await;
    node.ok("user.create", json!({ "workspace": name, "name": "ann", "role": "owner" })).await;
    create_channel(node, name, "tea").await;
    let created = node.ok("token.create", json!({ "workspace": name, "user": "ann" })).await;
    created["token"].str().to_owned()
}

async fn create_channel(node: &Running, workspace: &str, name: &str) {
    node.ok("channel.create", json!({ "workspace": workspace, "name": name })).await;
    node.ok("channel.join", json!({ "workspace": workspace, "channel": name, "user": "ann" })).await;
}

/// Creates a workspace with a message, a retention period and a reminder. Nothing in it is due during the test.
async fn create_quiet_workspace(node: &Running, name: &str) {
    let token = create_workspace(node, name).await;
    node.ok("retention.set", json!({ "workspace": name, "period": "90d" })).await;
    node.api("chat.postMessage", &token, json!({ "channel": "tea", "text": "hello" })).await;
    node.api("reminders.add", &token, json!({ "text": "later", "time": "in 60 days" })).await;
}

/// A new owner checks the channels of each slot's last active minutes, so both sizes get the same recent activity.
async fn create_recent_activity(node: &Running) {
    let token = create_workspace(node, "busy").await;
    for number in 0..BUSY_CHANNELS {
        create_channel(node, "busy", &format!("c{number}")).await;
    }
    for _ in 0..=actors_store::fence::LAST_ACTIVE_MINUTES {
        node.sleep(MINUTE).await;
        for number in 0..BUSY_CHANNELS {
            node.api("chat.postMessage", &token, json!({ "channel": format!("c{number}"), "text": "hello" }))
                .await;
        }
    }
}

async fn sign_in(node: &Running) {
    let accounts = Accounts::default();
    let call = async |action: &str, args: Value, mut cookie: String| {
        let reply = web_call(&accounts, &node.node.context, &mut cookie, action, args).await;
        node.record(&format!("sign-in: {action}")).await;
        reply.unwrap_or_else(|failure| panic!("{action}: {failure:?}"));
        cookie
    };
    let link = node.ok("user.link", json!({ "workspace": "acme", "user": "ann" })).await;
    let form = json!({ "workspace": "acme", "name": "ann", "password": "a long enough password" });
    call("info", json!({}), String::new()).await;
    let code = json!({ "code": link["url"].str().rsplit('/').next() });
    let cookie = call("link/confirm", code, String::new()).await;
    call("password", form.clone(), cookie).await;
    let cookie = call("signin", form, String::new()).await;
    call("boot", json!({}), cookie).await;
}

fn measure(quiet_workspaces: usize) -> Costs {
    let mut installation = Installation::default();
    installation.run("n1", async |node| {
        for number in 0..quiet_workspaces {
            create_quiet_workspace(node, &format!("quiet{number}")).await;
        }
        node.sleep(30 * MINUTE).await;
    });
    let token = installation.run("n1", async |node| {
        node.sleep(20 * MINUTE).await;
        let token = create_workspace(node, "acme").await;
        create_recent_activity(node).await;
        node.sleep(20 * MINUTE).await;
        token
    });
    for (name, step) in [("n1", "start-up"), ("n2", "takeover")] {
        installation.run(name, async |node| {
            node.sleep(10 * MINUTE).await;
            node.record(step).await;
        });
    }
    installation.run("n2", async |node| {
        node.sleep(61 * MINUTE).await;
        node.record("an idle hour").await;
        Box::pin(sign_in(node)).await;
        Box::pin(commands::run_all(node, &token)).await;
    });
    installation.costs()
}

#[test]
fn store_calls_and_rows_do_not_grow_with_the_installation() {
    let small = measure(QUIET_WORKSPACES);
    let large = measure(10 * QUIET_WORKSPACES);
    assert_eq!(small.len(), large.len());
    let mut differences = Vec::new();
    for ((step, small), (_, large)) in small.iter().zip(&large) {
        println!("{step}: {large:?}");
        if small != large {
            differences.push(format!("{step}:\n  small {small:?}\n  large {large:?}"));
        }
    }
    assert!(small[..3].iter().all(|(_, counts)| !counts.is_empty()), "nothing was counted");
    assert!(differences.is_empty(), "the (calls, rows) differ:\n{}", differences.join("\n"));
}
