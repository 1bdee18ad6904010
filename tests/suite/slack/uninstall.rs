//! `apps.uninstall`: what an app loses, what it keeps, and how it returns.

use super::apps::{app, manifest_named, next_event, next_payload, tokens};
use crate::prelude::in_process::*;
use actors_apps::oauth::AuthorizationRequest;

/// Creates an app with the command `/NAME`. Returns its bot and app-level tokens, and its client credentials.
async fn oauth_app(node: &LocalNode, name: &str) -> ([SlackUser; 2], Value) {
    let manifest = json!({
        "display_information": { "name": name },
        "features": { "slash_commands": [{ "command": format!("/{name}") }] },
        "oauth_config": {
            "redirect_urls": ["https://app.example/done"],
            "scopes": { "bot": ["chat:write", "commands", "im:history"], "user": ["search:read"] },
        },
    });
    let created = node.operate("app.create", json!({ "manifest": manifest })).await;
    let environment = &created["environment"];
    let client = json!({
        "client_id": environment["SLACK_CLIENT_ID"], "client_secret": environment["SLACK_CLIENT_SECRET"],
    });
    (tokens(&created), client)
}

/// Returns the token that a user grants to an app.
async fn grant(node: &LocalNode, client: &Value, user: &SlackUser) -> SlackUser {
    let query = args_of(json!({ "client_id": client["client_id"], "user_scope": "search:read" }));
    let request = AuthorizationRequest::read(&node.context, &query).await.unwrap();
    let url = request.allow(&node.context, &args_of(json!({ "token": user.token }))).await.unwrap();
    let exchange = client.with(json!({ "code": url.split_once("code=").unwrap().1 }));
    let granted = body(&node.call("oauth.v2.access", None, exchange).await);
    SlackUser::holding(&granted["authed_user"]["access_token"])
}

#[test]
fn an_uninstalled_app_loses_its_tokens_channels_commands_and_events() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let ([bot, token], client) = oauth_app(node, "brew").await;
        let (_, other_client) = oauth_app(node, "other").await;
        let granted = grant(node, &client, &ann).await;
        let others = grant(node, &other_client, &ann).await;
        let hook = node.webhook("brew", &tea).await;
        let direct = node.ok(&bot, "chat.postMessage", json!({ "channel": ann.id, "text": "hi" })).await;
        let direct = direct["channel"].str();
        let mut socket = node.app(&token).await;
        assert_eq!(socket.next_unchecked().await.unwrap()["type"], "hello");
        node.ok(&bot, "apps.uninstall", client.clone()).await;
        next_event(&mut socket, "type", "app_uninstalled").await;
        for revoked in [&bot, &granted] {
            node.refuses(revoked, "auth.test", json!({}), "token_revoked").await;
        }
        node.ok(&others, "auth.test", json!({})).await;
        assert_eq!(node.post_webhook(&hook, json!({ "text": "x" })).await.0, 403);
        let listed = node.ok(&ann, "conversations.members", json!({ "channel": tea })).await;
        assert_eq!(listed["members"], json!([ann.id]));
        let command = json!({ "channel": tea, "command": "/brew" });
        node.refuses(&ann, "chat.command", command.clone(), "app_not_found").await;
        let install = json!({ "workspace": "acme", "client_id": client["client_id"] });
        let again = node.admin("app.install", install).await;
        node.post(&SlackUser::holding(&again["environment"]["SLACK_BOT_TOKEN"]), direct, "back").await;
        node.ok(&ann, "chat.command", command).await;
        next_payload(&mut socket, "command", "/brew").await;
    });
}

#[test]
fn an_app_is_told_when_it_has_lost_all_tokens_of_a_user() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bob = node.person("bob").await;
        let ([bot, token], client) = oauth_app(node, "brew").await;
        let mut manifest = node.operate("app.show", json!({ "user": "brew" })).await["manifest"].take();
        manifest["settings"]["event_subscriptions"]["bot_events"] = json!(["tokens_revoked"]);
        let changed = node.operate("app.change", json!({ "user": "brew", "manifest": manifest })).await;
        let mut socket = node.app(&token).await;
        socket.next_unchecked().await.unwrap();
        let mut revoked = async || next_event(&mut socket, "type", "tokens_revoked").await["tokens"].take();
        grant(node, &client, &bob).await;
        for user in [&bob, &ann] {
            node.ok(&grant(node, &client, user).await, "auth.revoke", json!({})).await;
        }
        assert_eq!(revoked().await, json!({ "oauth": [ann.id], "bot": [] }), "Bob has another token");
        node.operate("user.deactivate", json!({ "user": "bob" })).await;
        assert_eq!(revoked().await, json!({ "oauth": [bob.id], "bot": [] }));
        node.ok(&bot, "apps.uninstall", client).await;
        assert_eq!(revoked().await["bot"], json!([changed["id"]]));
    });
}

#[test]
fn uninstalling_needs_the_secret_and_a_token_of_the_same_app() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let ([bot, _], client) = oauth_app(node, "brew").await;
        let (stranger, _) = app(node, manifest_named("other")).await;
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
        let ([bot, _], client) = oauth_app(node, "brew").await;
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let install = json!({ "workspace": "other", "client_id": client["client_id"] });
        let installed = node.admin("app.install", install).await;
        let elsewhere = SlackUser::holding(&installed["environment"]["SLACK_BOT_TOKEN"]);
        node.ok(&bot, "apps.uninstall", client.clone()).await;
        let commands = node.ok(&elsewhere, "client.appCommands", json!({})).await;
        assert_eq!(commands["commands"][0]["name"], "/brew");
        node.ok(&elsewhere, "apps.uninstall", client).await;
        let listed = node.admin("app.list", json!({ "workspace": "other" })).await;
        assert_eq!(listed["apps"][0]["installed"], false);
    });
}
