//! `apps.uninstall`: what an app loses, what it keeps, and how it returns.

use super::apps::{app, manifest_named, next_envelope};
use crate::prelude::*;
use actors_api::webhook;
use actors_apps::oauth::AuthorizationRequest;
use actors_model::idempotency::Args;

fn args(value: Value) -> Args {
    value.as_object().unwrap().clone().into_iter().collect()
}

fn holder(token: &Value) -> SlackUser {
    SlackUser { id: String::new(), token: token.as_str().unwrap().to_owned(), workspace: String::new() }
}

/// Creates an app with the command `/NAME`. Returns its environment and its client credentials.
async fn oauth_app(node: &LocalNode, name: &str) -> (Value, Value) {
    let manifest = json!({
        "display_information": { "name": name },
        "features": { "slash_commands": [{ "command": format!("/{name}") }] },
        "oauth_config": {
            "redirect_urls": ["https://app.example/done"],
            "scopes": { "bot": ["chat:write", "commands", "im:history"], "user": ["search:read"] },
        },
    });
    let created = node.operate("app.create", json!({ "manifest": manifest })).await;
    let environment = created["environment"].clone();
    let client = json!({
        "client_id": environment["SLACK_CLIENT_ID"], "client_secret": environment["SLACK_CLIENT_SECRET"],
    });
    (environment, client)
}

/// Returns the token that a user grants to an app.
async fn grant(node: &LocalNode, client: &Value, user: &SlackUser) -> SlackUser {
    let query = args(json!({ "client_id": client["client_id"], "user_scope": "search:read" }));
    let request = AuthorizationRequest::read(&node.context, &query).await.unwrap();
    let url = request.allow(&node.context, &args(json!({ "token": user.token }))).await.unwrap();
    let mut exchange = client.clone();
    exchange["code"] = url.split_once("code=").unwrap().1.into();
    holder(&body(&node.call("oauth.v2.access", None, exchange).await)["authed_user"]["access_token"])
}

#[test]
fn an_uninstalled_app_loses_its_tokens_channels_commands_and_events() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let ((environment, client), (_, other_client)) =
            (oauth_app(node, "brew").await, oauth_app(node, "other").await);
        let bot = holder(&environment["SLACK_BOT_TOKEN"]);
        let (granted, others) = (grant(node, &client, &ann).await, grant(node, &other_client, &ann).await);
        let hook = node.operate("webhook.create", json!({ "user": "brew", "channel": tea })).await;
        let direct = node.ok(&bot, "chat.postMessage", json!({ "channel": ann.id, "text": "hi" })).await;
        let direct = direct["channel"].as_str().unwrap();
        let mut socket = node.app(&holder(&environment["SLACK_APP_TOKEN"])).await;
        assert_eq!(socket.next_unchecked().await.unwrap()["type"], "hello");
        node.ok(&bot, "apps.uninstall", client.clone()).await;
        next_envelope(&mut socket, |payload| payload["event"]["type"] == "app_uninstalled").await;
        for revoked in [&bot, &granted] {
            node.refuses(revoked, "auth.test", json!({}), "token_revoked").await;
        }
        node.ok(&others, "auth.test", json!({})).await;
        let (_, path) = hook["url"].as_str().unwrap().split_once("/services/").unwrap();
        assert_eq!(webhook::call(&node.context, path, args(json!({ "text": "x" }))).await.status, 403);
        assert_eq!(
            node.ok(&ann, "conversations.members", json!({ "channel": tea })).await["members"],
            json!([ann.id])
        );
        let command = json!({ "channel": tea, "command": "/brew" });
        node.refuses(&ann, "chat.command", command.clone(), "app_not_found").await;
        let install = json!({ "workspace": "acme", "client_id": client["client_id"] });
        let again = node.admin("app.install", install).await;
        node.post(&holder(&again["environment"]["SLACK_BOT_TOKEN"]), direct, "back").await;
        node.ok(&ann, "chat.command", command).await;
        next_envelope(&mut socket, |payload| payload["command"] == "/brew").await;
    });
}

#[test]
fn uninstalling_needs_the_secret_and_a_token_of_the_same_app() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let (environment, client) = oauth_app(node, "brew").await;
        let (bot, (stranger, _)) =
            (holder(&environment["SLACK_BOT_TOKEN"]), app(node, manifest_named("other")).await);
        let wrong = json!({ "client_id": client["client_id"], "client_secret": "wrong" });
        node.refuses(&bot, "apps.uninstall", wrong, "bad_client_secret").await;
        for caller in [&ann, &stranger] {
            node.refuses(caller, "apps.uninstall", client.clone(), "client_id_token_mismatch").await;
        }
        node.ok(&bot, "auth.test", json!({})).await;
        node.ok(&grant(node, &client, &ann).await, "apps.uninstall", client).await;
        node.refuses(&bot, "auth.test", json!({}), "token_revoked").await;
    });
}

#[test]
fn other_installations_keep_working() {
    LocalNode::acme(async |node| {
        let (environment, client) = oauth_app(node, "brew").await;
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let install = json!({ "workspace": "other", "client_id": client["client_id"] });
        let elsewhere = holder(&node.admin("app.install", install).await["environment"]["SLACK_BOT_TOKEN"]);
        node.ok(&holder(&environment["SLACK_BOT_TOKEN"]), "apps.uninstall", client.clone()).await;
        let commands = node.ok(&elsewhere, "client.appCommands", json!({})).await;
        assert_eq!(commands["commands"][0]["name"], "/brew");
        node.ok(&elsewhere, "apps.uninstall", client).await;
        let listed = node.admin("app.list", json!({ "workspace": "other" })).await;
        assert_eq!(listed["apps"][0]["installed"], false);
    });
}
