//! The commands as a workspace's administrators run them: their effects, and what they keep hidden.

mod apps;
mod first_links;
mod outsiders;
mod scene;

use crate::prelude::in_process::*;
use actors::methods::METHODS;
use actors_access::auth;
use actors_admin::administrator;
use actors_slack::failure::Failure;

/// Returns the scopes of the `admin.*` methods.
pub(super) fn admin_scopes() -> Vec<&'static str> {
    let scopes: BTreeSet<&str> = METHODS.iter().flat_map(|method| method.scopes).copied().collect();
    scopes.into_iter().filter(|scope| scope.starts_with("admin.")).collect()
}

fn text(value: &Value) -> String {
    value.str().to_owned()
}

/// A user who runs commands.
struct Caller<'a> {
    node: &'a LocalNode,
    user: SlackUser,
}

impl<'a> Caller<'a> {
    /// Creates a user who is named after their role.
    async fn new(node: &'a LocalNode, workspace: &str, role: &str) -> Self {
        Self { node, user: node.member(workspace, role, json!({ "role": role })).await }
    }

    async fn run(&self, verb: &str, args: Value) -> Result<Value, Failure> {
        let me = auth::identify(&self.node.context, &self.user.token).await.unwrap();
        Box::pin(administrator::run(&self.node.context, &me, verb, args)).await
    }

    async fn ok(&self, verb: &str, args: Value) -> Value {
        self.run(verb, args).await.unwrap_or_else(|failure| panic!("{verb}: {failure:?}"))
    }

    /// Asserts that a command fails with this text in its code or message.
    async fn refused(&self, verb: &str, args: Value, part: &str) {
        let failure = format!("{:?}", self.run(verb, args).await.expect_err(verb));
        assert!(failure.contains(part), "{verb}: {failure}");
    }

    /// Returns the sorted names in all pages of a list.
    async fn names(&self, verb: &str, mut args: Value) -> Vec<String> {
        let mut names = Vec::new();
        loop {
            let page = self.ok(verb, args.clone()).await;
            let rows = page.as_object().unwrap().values().find_map(Value::as_array).unwrap();
            names.extend(rows.iter().map(|row| text(&row["name"])));
            args["after"] = page["next"].clone();
            if args["after"].is_null() {
                names.sort();
                return names;
            }
        }
    }
}

#[test]
fn only_what_a_person_did_counts_as_their_last_activity() {
    LocalNode::acme(async |node| {
        let admin = Caller::new(node, "acme", "admin").await;
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let last_active = async |name: &str| {
            let listed = admin.ok("user.list", json!({ "query": name, "activity": true })).await;
            listed["users"][0]["last_active_us"].as_u64().unwrap()
        };
        let mention = format!("<@{}>", bob.id);
        let ts = node.post(&ann, &channel, &mention).await;
        assert_eq!(last_active("bob").await, 0);

        node.ok(&bob, "conversations.mark", json!({ "channel": channel, "ts": ts })).await;
        let read_us = last_active("bob").await;
        assert!(read_us > 0);

        for _ in 0..40 {
            node.post(&ann, &channel, &mention).await;
        }
        assert_eq!(last_active("bob").await, read_us);
        assert_eq!(admin.ok("user.list", json!({})).await["users"][0].get("last_active_us"), None);
    });
}

#[test]
fn an_administrator_manages_people_but_no_owner_and_gets_no_token_of_theirs() {
    LocalNode::acme(async |node| {
        let owner = Caller::new(node, "acme", "owner").await;
        let admin = Caller::new(node, "acme", "admin").await;
        let ann = node.person("ann").await;
        admin.ok("user.create", json!({ "name": "robo", "bot": true })).await;
        admin.ok("user.rename", json!({ "user": "ann", "real_name": "Ann Örn", "handle": "anna" })).await;
        assert_eq!(admin.names("user.list", json!({ "limit": 1 })).await, ["admin", "anna", "owner", "robo"]);
        assert_eq!(admin.names("user.list", json!({ "query": "ÖRN" })).await, ["anna"]);
        assert_eq!(admin.names("user.list", json!({ "role": "owner" })).await, ["owner"]);
        for verb in ["user.rename", "user.deactivate", "user.reactivate", "token.create", "token.revoke"] {
            let args = json!({ "user": "owner", "real_name": "X", "token": owner.user.token });
            admin.refused(verb, args, "not_owner").await;
        }
        admin.refused("user.deactivate", json!({ "user": "admin" }), "yourself").await;
        admin.refused("user.create", json!({ "name": "x", "bot": true, "admin": true }), "only a bot").await;
        admin.refused("user.create", json!({ "name": "x", "bot": true, "role": "owner" }), "has none").await;
        owner.refused("token.create", json!({ "user": ann.id }), "only for yourself").await;
        owner.refused("user.link", json!({ "user": ann.id }), "not_found").await;
        node.refuses(&owner.user, "admin.users.list", json!({}), "missing_scope").await;

        admin.ok("user.deactivate", json!({ "user": ann.id })).await;
        assert_eq!(admin.names("user.list", json!({ "state": "deactivated" })).await, ["anna"]);
        admin.ok("user.reactivate", json!({ "user": ann.id })).await;
        node.refuses(&ann, "auth.test", json!({}), "token_revoked").await;
        assert_eq!(admin.names("token.list", json!({})).await, ["admin", "owner"]);
        for _ in 0..300 {
            node.token("acme", "robo", json!({})).await;
        }
        assert_eq!(admin.names("token.list", json!({ "user": "robo" })).await.len(), 300);

        admin.refused("retention.set", json!({ "period": "90d" }), "not_owner").await;
        owner.ok("retention.set", json!({ "period": "90d" })).await;
        assert_eq!(admin.ok("retention.show", json!({})).await["in_force"], "90d");
    });
}

#[test]
fn an_administrator_manages_public_channels_and_only_their_own_private_ones() {
    LocalNode::acme(async |node| {
        let admin = Caller::new(node, "acme", "owner").await;
        let ann = node.person("ann").await;
        let tea = node.channel(&ann, "tea").await;
        let hidden = node.private_channel(&ann, "hidden").await;
        let robo = node.bot("robo").await;
        admin.ok("channel.create", json!({ "name": "own", "private": true })).await;
        admin.ok("channel.create", json!({ "name": "general" })).await;
        assert_eq!(admin.names("channel.list", json!({ "limit": 1 })).await, ["general", "own", "tea"]);
        let verbs = ["join", "kick", "members", "rename", "archive", "unarchive"]
            .map(|verb| format!("channel.{verb}"));
        for verb in verbs.iter().map(String::as_str).chain(["webhook.create"]) {
            for channel in ["hidden", hidden.as_str(), "missing"] {
                let args = json!({ "channel": channel, "user": robo.id, "name": "x" });
                admin.refused(verb, args, "there is no channel").await;
            }
        }
        admin.refused("channel.archive", json!({ "channel": "general" }), "cant_archive_general").await;
        admin.ok("channel.rename", json!({ "channel": tea, "name": "chai" })).await;
        admin.ok("channel.archive", json!({ "channel": "chai" })).await;
        assert_eq!(admin.names("channel.list", json!({ "state": "archived" })).await, ["chai"]);
        admin.refused("channel.join", json!({ "channel": tea, "user": "robo" }), "is_archived").await;
        admin.ok("channel.unarchive", json!({ "channel": tea })).await;
        admin.ok("channel.join", json!({ "channel": tea, "user": "robo" })).await;
        admin.ok("channel.kick", json!({ "channel": tea, "user": "ann" })).await;
        assert_eq!(admin.names("channel.members", json!({ "channel": tea })).await, ["robo"]);
        node.ok(&robo, "conversations.history", json!({ "channel": tea })).await;

        node.operate("webhook.create", json!({ "channel": hidden, "user": "robo" })).await;
        let hook = admin.ok("webhook.create", json!({ "channel": tea, "user": "robo" })).await;
        let poster = SlackUser { token: text(&hook["token"]), ..robo };
        node.refuses(&poster, "conversations.history", json!({ "channel": hidden }), "missing_scope").await;
        let proof = json!({ "user": "robo", "current_token": poster.token });
        admin.refused("token.create", proof, "lacks the scope").await;
        let lists = [admin.ok("webhook.list", json!({})).await, admin.ok("token.list", json!({})).await];
        let shown = json!(lists).to_string();
        assert!(shown.contains("chai") && !shown.contains("hidden") && !shown.contains(&hidden), "{shown}");
        admin.ok("token.revoke", json!({ "token": hook["id"] })).await;
        assert_eq!(admin.names("webhook.list", json!({})).await, ["robo"]);
    });
}

#[test]
fn an_administrator_edits_user_groups() {
    LocalNode::acme(async |node| {
        let admin = Caller::new(node, "acme", "admin").await;
        let ann = node.person("ann").await;
        let hidden = node.private_channel(&ann, "hidden").await;
        let made =
            admin.ok("usergroup.create", json!({ "name": "Ops", "handle": "ops", "description": "x" })).await;
        admin
            .refused("usergroup.create", json!({ "name": "B", "handle": "ops" }), "handle_already_exists")
            .await;
        admin
            .refused("usergroup.add", json!({ "usergroup": "ops", "channel": [hidden] }), "channel_not_found")
            .await;
        admin.ok("usergroup.add", json!({ "usergroup": "ops", "user": ["ann", "admin", ann.id] })).await;
        admin.ok("usergroup.remove", json!({ "usergroup": "Ops", "user": ["admin"] })).await;
        let listed = node.ok(&ann, "usergroups.users.list", json!({ "usergroup": made["id"] })).await;
        assert_eq!(listed["users"], json!([ann.id]));
        admin
            .ok("usergroup.change", json!({ "usergroup": made["id"], "description": "", "disabled": true }))
            .await;
        let group = admin.ok("usergroup.list", json!({})).await["usergroups"][0].clone();
        assert_fields(&group, json!({ "handle": "ops", "description": "", "disabled": true }));
    });
}
