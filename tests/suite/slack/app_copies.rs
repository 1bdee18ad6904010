//! An app's installations in other workspaces follow its manifest, within what each workspace has approved.

use super::apps::{app, manifest_named, with_features};
use crate::prelude::in_process::*;
use actors_apps::oauth::OauthClient;

/// The app `deployer` of the workspace "acme", which "other" has installed.
struct Installed<'a> {
    node: &'a LocalNode,
    client_id: String,
}

fn manifest(command: &str, scopes: &[&str], domain: &str) -> Value {
    let features = json!({ "slash_commands": [{ "command": command }], "unfurl_domains": [domain] });
    with_features(features).with(json!({ "oauth_config": { "scopes": { "bot": scopes } } }))
}

impl<'a> Installed<'a> {
    async fn new(node: &'a LocalNode) -> Self {
        app(node, manifest("/old", &["commands", "links:read", "pins:read"], "old.example")).await;
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let client_id = text(&node.operate("app.list", json!({})).await["apps"][0]["client_id"]);
        let installed = Self { node, client_id };
        installed.install().await;
        installed
    }

    async fn install(&self) -> Value {
        self.node.admin("app.install", json!({ "workspace": "other", "client_id": self.client_id })).await
    }

    /// Changes the app in its own workspace, and returns the warnings.
    async fn change(&self, manifest: Value) -> String {
        let args = json!({ "user": "deployer", "manifest": manifest });
        self.node.operate("app.change", args).await["warnings"].to_string()
    }

    async fn shown_in(&self, workspace: &str) -> Value {
        self.node.admin("app.show", json!({ "workspace": workspace, "user": "deployer" })).await["manifest"]
            .take()
    }
}

#[test]
fn a_change_reaches_a_copy_but_new_scopes_and_domains_need_its_approval() {
    LocalNode::acme(async |node| {
        let app = Installed::new(node).await;
        let mut changed = manifest("/new", &["commands", "links:read", "users:read"], "new.example");
        changed["features"]["agent_view"] = json!({ "agent_description": "helps" });
        changed["features"]["slash_commands"][0]["should_escape"] = true.into();
        changed["settings"] = json!({ "event_subscriptions": { "bot_events": ["link_shared"] } });
        assert_contains(&app.change(changed).await, &["has not approved users:read, new.example"]);
        let mut expected = app.shown_in("acme").await;
        expected["oauth_config"]["scopes"]["bot"] = json!(["commands", "links:read"]);
        expected["features"]["unfurl_domains"] = json!([]);
        assert_eq!(app.shown_in("other").await, expected);
        app.install().await;
        assert_eq!(app.shown_in("other").await, app.shown_in("acme").await);
    });
}

#[test]
fn a_copy_leaves_a_taken_command_to_the_other_app() {
    LocalNode::acme(async |node| {
        let app = Installed::new(node).await;
        let features = json!({ "features": { "slash_commands": [{ "command": "/new" }] } });
        let rival = json!({ "workspace": "other", "manifest": manifest_named("rival").with(features) });
        node.admin("app.create", rival).await;
        let lacks = &["lacks the command /new"];
        assert_contains(&app.change(manifest("/new", &["commands"], "old.example")).await, lacks);
        assert_contains(&app.install().await["warnings"].to_string(), lacks);
        let copy = app.shown_in("other").await.to_string();
        assert!(!copy.contains("/new") && !copy.contains("/old") && !copy.contains("pins:read"), "{copy}");
    });
}

#[test]
fn a_removed_copy_stays_removed_and_is_current_when_it_is_installed_again() {
    LocalNode::acme(async |node| {
        let app = Installed::new(node).await;
        node.admin("app.remove", json!({ "workspace": "other", "user": "deployer" })).await;
        assert_eq!(app.change(manifest("/new", &["commands", "users:read"], "new.example")).await, "null");
        assert!(!app.shown_in("other").await.to_string().contains("/new"));
        app.install().await;
        assert_eq!(app.shown_in("other").await, app.shown_in("acme").await);
    });
}

#[test]
fn a_copy_never_replaces_its_original() {
    LocalNode::acme(async |node| {
        let app = Installed::new(node).await;
        let (acme, _) = node.person("ann").await.ids();
        let before = app.shown_in("acme").await;
        let own = manifest("/own", &["commands"], "own.example");
        node.admin("app.change", json!({ "workspace": "other", "user": "deployer", "manifest": own })).await;
        let listed = node.admin("app.list", json!({ "workspace": "other" })).await;
        let copy = OauthClient::find(&node.context, listed["apps"][0]["client_id"].str()).await.unwrap();
        assert_eq!(copy.install(&node.context, &acme).await.unwrap_err().code(), "invalid_client_id");
        assert_eq!(app.shown_in("acme").await, before);
    });
}

#[test]
fn a_change_gives_a_removed_app_no_token() {
    LocalNode::acme(async |node| {
        Installed::new(node).await;
        node.admin("app.remove", json!({ "workspace": "other", "user": "deployer" })).await;
        let wider = manifest("/own", &["commands", "channels:history"], "own.example");
        let change = json!({ "workspace": "other", "user": "deployer", "manifest": wider });
        let changed = node.admin("app.change", change).await.to_string();
        assert!(changed.contains("not installed") && !changed.contains("xoxb-"), "{changed}");
    });
}
