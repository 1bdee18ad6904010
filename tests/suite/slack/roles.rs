//! Roles: who assigns them, the last owner, and their effect on open connections. The submodules test the rights.

mod calls;
mod moderation;
mod privacy;
mod search;
mod settings;

use crate::prelude::in_process::*;
use actors_access::{auth, deactivation};
use actors_admin::administrator;

/// One user of each role, who are all in the public channel `tea`.
struct Team<'a> {
    node: &'a LocalNode,
    owner: SlackUser,
    admin: SlackUser,
    member: SlackUser,
    guest: SlackUser,
    bot: SlackUser,
    tea: String,
}

/// Returns a response's error code, or `ok`.
fn code(response: &Value) -> String {
    response["error"].as_str().unwrap_or("ok").to_owned()
}

/// Sends a native frame and returns the code of its refusal, or `ok`.
async fn frame(socket: &mut SlackSocket, frame: Value) -> String {
    socket.call(frame).await["refused"]["code"].as_str().unwrap_or("ok").to_owned()
}

/// Returns all frames up to the first that contains this text.
async fn until(socket: &mut SlackSocket, text: &str) -> String {
    let mut received = String::new();
    while !received.contains(text) {
        received += &socket.next_unchecked().await.expect("still open").to_string();
    }
    received
}

impl Team<'_> {
    fn test(test: impl AsyncFnOnce(&Team<'_>)) {
        let config = Config { api_rate_factor: 0, ..LocalNode::api_config() };
        LocalNode::acme_with(config, async |node| {
            let owner = node.member("acme", "owner", json!({ "admin": true })).await;
            let guest = node.member("acme", "guest", json!({ "guest": true })).await;
            let [admin, member] = node.people(["admin", "member"]).await;
            node.operate("user.role", json!({ "user": "admin", "role": "admin" })).await;
            let bot = node.bot("bot").await;
            let tea = node.channel(&owner, "tea").await;
            let users = [&admin, &member, &guest, &bot].map(|user| user.id.as_str()).join(",");
            node.invite(&owner, &tea, &users).await;
            Box::pin(test(&Team { node, owner, admin, member, guest, bot, tea })).await;
        });
    }

    /// Runs a command as the administration pages do.
    async fn run(&self, user: &SlackUser, verb: &str, args: Value) -> Value {
        let me = auth::identify(&self.node.context, &user.token).await.unwrap();
        let result = Box::pin(administrator::run(&self.node.context, &me, verb, args)).await;
        result.unwrap_or_else(|failure| json!({ "error": failure.code }))
    }

    async fn command(&self, user: &SlackUser, verb: &str, args: Value) -> String {
        code(&self.run(user, verb, args).await)
    }

    async fn method(&self, user: &SlackUser, method: &str, args: Value) -> String {
        code(&self.node.answer(user, method, args).await)
    }

    async fn assign(&self, by: &SlackUser, user: &SlackUser, role: &str) -> String {
        self.command(by, "user.role", json!({ "user": user.id, "role": role })).await
    }

    async fn role(&self, user: &SlackUser) -> Value {
        self.run(user, "settings.show", json!({})).await["role"].take()
    }

    async fn set(&self, setting: &str, value: &str) {
        let change = json!({ "setting": setting, "value": value });
        assert_eq!(self.command(&self.admin, "settings.set", change).await, "ok");
    }

    async fn delete_channel(&self, name: &str) {
        self.node.operate("channel.delete", json!({ "channel": name, "confirm": name })).await;
        let list = async || self.node.operate("deletion.list", json!({})).await.to_string();
        self.node.until("the deletion ends", async || !list().await.contains("running")).await;
    }

    async fn socket(&self, user: &SlackUser) -> SlackSocket {
        let mut socket = self.node.native();
        assert_eq!(frame(&mut socket, json!({ "hello": { "token": user.token } })).await, "ok");
        socket
    }

    /// Returns the audit log's entries for the completed actions with this verb.
    async fn audited(&self, verb: &str) -> Vec<Value> {
        let log = self.run(&self.owner, "workspace.audit", json!({})).await;
        let all = log["entries"].array().iter();
        all.filter(|entry| entry["verb"] == verb && entry["outcome"] == "done").cloned().collect()
    }
}

#[test]
fn only_owners_make_and_change_owners_and_the_last_one_stays() {
    Team::test(async |team| {
        let Team { node, owner, admin, member, guest, bot, .. } = team;
        for (by, user, role, expected) in [
            (member, member, "admin", "not_admin"),
            (admin, admin, "owner", "not_owner"),
            (admin, owner, "member", "not_owner"),
            (owner, owner, "admin", "last_owner"),
            (owner, bot, "admin", "user_is_bot"),
            (owner, member, "king", "invalid_arguments"),
            (admin, guest, "member", "ok"),
        ] {
            assert_eq!(team.assign(by, user, role).await, expected);
        }
        assert_eq!(team.audited("user.role").await[0]["args"], json!({ "user": guest.id, "role": "member" }));
        let title = json!({ "user": owner.id, "name": "title", "value": "x" });
        assert_eq!(team.method(admin, "users.profile.set", title).await, "not_owner");
        team.method(admin, "users.profile.set", json!({ "profile": { "role": "guest" } })).await;
        assert_eq!(team.role(admin).await, "admin", "a role is no profile field");

        node.operate("user.deactivate", json!({ "user": "guest" })).await;
        let transfer = |by, to: &str| team.command(by, "workspace.transfer", json!({ "to": to }));
        assert_eq!(transfer(owner, "guest").await, "user_disabled");
        assert_eq!(transfer(admin, "member").await, "not_owner");
        assert_eq!(transfer(owner, "member").await, "ok");
        for (user, is_owner) in [(owner, false), (member, true)] {
            let shown = node.ok(admin, "users.info", json!({ "user": user.id })).await["user"].take();
            assert_eq!(json!([shown["is_admin"], shown["is_owner"]]), json!([true, is_owner]));
        }
        let args = json!({ "workspace": "acme", "user": "member" });
        let refused = actors_admin::run(&node.context, "user.deactivate", &args).await;
        assert_eq!(refused, Err(Refusal::Named("last_owner").into()));
    });
}

#[test]
fn only_an_operator_deactivates_a_last_owner_whose_role_was_never_assigned() {
    Team::test(async |team| {
        let (workspace, user) = team.owner.ids();
        let refused = Box::pin(deactivation::deactivate(&team.node.context, &workspace, &user)).await;
        assert_eq!(refused, Err(Refusal::Named("last_owner")));
        team.node.operate("user.deactivate", json!({ "user": "owner" })).await;
    });
}

#[test]
fn of_two_concurrent_demotions_of_owners_one_succeeds() {
    Team::test(async |team| {
        let context = &team.node.context;
        let one = &team.owner;
        let other = &team.admin;
        for (targets, refusal) in [([other, one], "not_admin"), ([one, other], "last_owner")] {
            let mut demotions = Vec::new();
            for (by, target) in [one, other].into_iter().zip(targets) {
                team.node.operate("user.role", json!({ "user": by.id, "role": "owner" })).await;
                // Both callers are owners when they are authenticated.
                let me = auth::identify(context, &by.token).await.unwrap();
                let args = json!({ "user": target.id, "role": "member" });
                demotions
                    .push(async move { Box::pin(administrator::run(context, &me, "user.role", args)).await });
            }
            let results = join_all(demotions).await;
            let refusals: Vec<_> =
                results.into_iter().filter_map(|result| Some(result.err()?.code)).collect();
            assert_eq!(refusals, [refusal]);
        }
    });
}

#[test]
fn a_demotion_to_guest_reaches_open_sockets_cached_logins_and_tickets() {
    Team::test(async |team| {
        let Team { node, owner, member, .. } = team;
        let mut open = team.socket(member).await;
        let cached = node.scoped(member, &[]).await;
        assert!(!auth::login_by_token(&node.context, &cached.token).await.unwrap().is_guest);
        let ticket = node.ok(member, "rtm.connect", json!({})).await;
        assert_eq!(team.assign(owner, member, "guest").await, "ok");
        let mut resumed = team.socket(&cached).await;
        let mut rtm = node.rtm_at(ticket["url"].str()).await;
        let mut unrestricted = team.socket(&team.admin).await;
        let plans = node.channel(owner, "plans").await;
        node.person("latecomer").await;
        let received = until(&mut unrestricted, "latecomer").await;
        assert!(received.contains("plans") && received.contains("latecomer@"), "{received}");
        for socket in [&mut open, &mut resumed, &mut rtm] {
            let received = until(socket, "latecomer").await;
            assert!(!received.contains("plans") && !received.contains("latecomer@"), "{received}");
        }
        let join = json!({ "join": { "channel": plans } });
        let query = json!({ "query": { "names": ["#plans"] } });
        for socket in [&mut open, &mut resumed] {
            assert_eq!(frame(socket, join.clone()).await, "user_is_restricted");
            assert!(!socket.call(query.clone()).await.to_string().contains("plans"));
        }
        assert_eq!(team.assign(owner, member, "member").await, "ok");
        until(&mut open, "WORKSPACE_ROLE_MEMBER").await;
        assert_eq!(frame(&mut open, join).await, "ok");
        assert!(open.call(query).await.to_string().contains("plans"));
    });
}

#[test]
fn an_import_keeps_the_roles_of_new_users_and_changes_no_administrator() {
    Team::test(async |team| {
        let node = team.node;
        let users = node.ok(&team.owner, "users.list", json!({})).await["members"].take();
        node.admin("workspace.create", json!({ "name": "copy" })).await;
        node.admin("archive.users", json!({ "workspace": "copy", "users": users })).await;
        for role in ["owner", "admin", "member", "guest", "bot"] {
            let listed = node.admin("user.list", json!({ "workspace": "copy", "role": role })).await;
            let found = listed["users"].array().iter().find(|user| user["name"] == role);
            assert_eq!(found.unwrap()["role"], role.replace("owner", "admin"), "{listed}");
        }
        let users = json!([{ "id": team.owner.id, "name": "owner", "deleted": true, "is_restricted": true }]);
        node.operate("archive.users", json!({ "users": users })).await;
        assert_eq!(team.role(&team.owner).await, "owner");
    });
}
