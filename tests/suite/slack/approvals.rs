//! An approval, a reinstallation or a token gives no more than its giver may.

use super::apps::manifest_named;
use crate::prelude::in_process::*;
use actors_apps::oauth::AuthorizationRequest;
use actors_context::app_registry::{app_settings, is_uninstalled};
use actors_model::access::may_use_credential;

/// Returns each scope that a user of the workspace holds, by a valid token or as an installed app.
pub(super) async fn grants(node: &LocalNode, workspace: &WorkspaceId) -> BTreeSet<(String, String)> {
    let context = &node.context;
    let tokens = context.store.workspace_tokens(workspace, None, 1000).await.unwrap();
    assert!(tokens.rows.len() < 1000);

    let mut held = BTreeSet::new();
    for (_, token) in tokens.rows {
        let user = context.store.user(workspace, &token.user.parse().unwrap()).await.unwrap().unwrap();
        if !token.revoked && may_use_credential(&user, token.created_us).is_ok() {
            held.extend(token.scopes.into_iter().map(|scope| (token.user.clone(), scope)));
        }
    }
    for (id, _) in context.store.users(workspace, None, 1000).await.unwrap().rows {
        let log = Context::user(workspace, &id);
        if let Some(app) = app_settings(context, &log).await.unwrap()
            && !is_uninstalled(context, &log).await.unwrap()
        {
            let all = app.scopes.into_iter().chain(app.unfurl_domains);
            held.extend(all.map(|scope| (id.to_string(), format!("events of {scope}"))));
        }
    }
    held
}

/// An app of the workspace `acme`, and another workspace whose owner has approved `chat:write`, `incoming-webhook` and
/// `links:read`. The bot and the owner are in the private channel `board`.
struct Scene<'a> {
    node: &'a LocalNode,
    name: String,
    client: Value,
    bot: String,
    owner: SlackUser,
    board: String,
}

fn manifest(name: &str, domains: &[&str]) -> Value {
    let bot = ["chat:write", "groups:history", "incoming-webhook", "links:read", "users:read"];
    manifest_named(name).with(json!({
        "features": { "unfurl_domains": domains },
        "oauth_config": { "redirect_urls": ["https://app.example/"], "scopes": { "bot": bot } },
    }))
}

impl<'a> Scene<'a> {
    async fn new(node: &'a LocalNode) -> Self {
        let name = node.context.mint('X').to_lowercase();
        let app = node.operate("app.create", json!({ "manifest": manifest(&name, &["a.example"]) })).await;
        let given = &app["environment"];
        let client =
            json!({ "client_id": given["SLACK_CLIENT_ID"], "client_secret": given["SLACK_CLIENT_SECRET"] });
        node.admin("workspace.create", json!({ "name": name })).await;
        let owner = node.member(&name, "ada", json!({ "role": "owner" })).await;
        let create = json!({ "name": "board", "is_private": true });
        let board = text(&node.ok(&owner, "conversations.create", create).await["channel"]["id"]);

        let scene = Self { node, name, client, bot: text(&app["user"]), owner, board };
        let code = scene.approve(&scene.owner, "chat:write,incoming-webhook,links:read", "board").await;
        assert_eq!(scene.exchange(&code.unwrap()).await["ok"], true);
        scene
    }

    async fn operate(&self, verb: &str, args: Value) -> Value {
        self.node.admin(verb, args.with(json!({ "workspace": self.name }))).await
    }

    /// Returns the code, or the error.
    async fn approve(&self, by: &SlackUser, scope: &str, channel: &str) -> Result<String, String> {
        let context = &self.node.context;
        let form =
            args_of(self.client.with(json!({ "scope": scope, "token": by.token, "channel": channel })));
        let request = AuthorizationRequest::read(context, &form).await.unwrap();
        let url = request.allow(context, &form).await.map_err(|failure| failure.code.into_owned())?;
        Ok(url.split_once("code=").unwrap().1.to_owned())
    }

    async fn exchange(&self, code: &str) -> Value {
        body(&self.node.call("oauth.v2.access", None, self.client.with(json!({ "code": code }))).await)
    }

    async fn grants(&self) -> BTreeSet<(String, String)> {
        grants(self.node, &self.owner.ids().0).await
    }

    /// Creates a person of one of [`GIVERS`]. All but the outsider are in `board`.
    async fn giver(&self, kind: &str) -> SlackUser {
        let role = match kind {
            "guest" | "member" => kind,
            "permitted member" => "member",
            _ => "admin",
        };
        let person = self.node.member(&self.name, "gus", json!({ "role": role })).await;
        if kind != "outside admin" {
            self.node.invite(&self.owner, &self.board, &person.id).await;
        }
        if kind == "permitted member" {
            self.operate("settings.set", json!({ "setting": "install_apps", "value": "members" })).await;
        }
        if kind == "limited token" { self.node.scoped(&person, &["emoji:read"]).await } else { person }
    }

    /// Brings about one of the situations in [`CASES`].
    async fn prepare(&self, situation: &str, giver: &SlackUser) {
        match situation {
            "removed" => drop(self.operate("app.remove", json!({ "user": self.bot })).await),
            "revoked" => {
                let listed = self.operate("token.list", json!({ "user": self.bot })).await;
                for token in listed["tokens"].as_array().unwrap() {
                    self.node.admin("token.revoke", json!({ "token": token["id"] })).await;
                }
            }
            "new domain" => {
                let manifest = manifest(&self.name, &["a.example", "b.example"]);
                self.node.operate("app.change", json!({ "user": self.bot, "manifest": manifest })).await;
            }
            _ => {}
        }
        let create = json!({ "name": "without-bot", "is_private": true });
        let channel = self.node.ok(&self.owner, "conversations.create", create).await["channel"]["id"].take();
        self.node.invite(&self.owner, channel.str(), &giver.id).await;
    }
}

const GIVERS: [&str; 6] = ["guest", "member", "limited token", "outside admin", "permitted member", "admin"];
const NO: &str = "not_admin";
const SCOPE: &str = "missing_scope";
const HIDDEN: &str = "not_authorized";

/// A situation, the approved scope, and the outcome for each of [`GIVERS`]: `same` if the approval succeeds and the app
/// gains nothing, `more` if it gains, or else the error.
const CASES: [(&str, &str, [&str; 6]); 8] = [
    ("installed", "chat:write", ["same"; 6]),
    ("installed", "users:read", [NO, NO, SCOPE, "more", "more", "more"]),
    ("installed", "chat:write,groups:history", [NO, NO, SCOPE, HIDDEN, "more", "more"]),
    ("installed", "incoming-webhook", ["user_is_restricted", "more", SCOPE, "more", "more", "more"]),
    ("new domain", "links:read", ["same", "same", "same", HIDDEN, "more", "more"]),
    ("revoked", "chat:write", [NO, NO, SCOPE, "more", "more", "more"]),
    ("revoked", "links:read", [NO, NO, SCOPE, HIDDEN, "more", "more"]),
    ("removed", "chat:write", [NO, NO, SCOPE, "more", "more", "more"]),
];

#[test]
fn an_approval_gives_the_bot_only_what_the_person_may_give() {
    LocalNode::acme(async |node| {
        for (situation, scope, outcomes) in CASES {
            for (kind, expected) in GIVERS.into_iter().zip(outcomes) {
                let scene = Box::pin(Scene::new(node)).await;
                let giver = scene.giver(kind).await;
                scene.prepare(situation, &giver).await;

                let before = scene.grants().await;
                let approved = scene.approve(&giver, scope, "without-bot").await;
                if let Ok(code) = &approved {
                    assert_eq!(scene.exchange(code).await["ok"], true);
                }

                let has_gained = scene.grants().await != before;
                let outcome = match (&approved, has_gained) {
                    (Ok(_), false) => "same",
                    (Ok(_), true) => "more",
                    (Err(error), false) => error,
                    (Err(_), true) => "refused, but granted",
                };
                assert_eq!(outcome, expected, "{kind} approves {scope}; {situation}");
            }
        }
    });
}

#[test]
fn a_code_is_void_once_its_giver_could_no_longer_give_it() {
    LocalNode::acme(async |node| {
        for change in ["none", "user.deactivate", "user.role", "channel.kick", "app.change"] {
            let scene = Box::pin(Scene::new(node)).await;
            let giver = scene.giver("admin").await;
            let code = scene.approve(&giver, "groups:history,incoming-webhook", "board").await.unwrap();

            let narrower = json!({ "user": scene.bot, "manifest": manifest_named(&scene.name) });
            let of_giver = json!({ "user": giver.id, "role": "member", "channel": "board" });
            match change {
                "none" => {}
                "app.change" => drop(scene.operate(change, narrower).await),
                _ => drop(scene.operate(change, of_giver).await),
            }

            let expected = if change == "none" { Value::Null } else { json!("invalid_code") };
            assert_eq!(scene.exchange(&code).await["error"], expected, "{change}");
        }
    });
}

#[test]
fn an_operator_sees_who_approved_which_scopes_and_withdraws_one() {
    LocalNode::acme(async |node| {
        let scene = Box::pin(Scene::new(node)).await;
        let code = scene.approve(&scene.owner, "groups:history", "").await.unwrap();
        let reader = SlackUser::holding(&scene.exchange(&code).await["access_token"]);
        node.ok(&reader, "conversations.history", json!({ "channel": scene.board })).await;

        let log = scene.operate("workspace.audit", json!({})).await;
        let mut entries = log["entries"].as_array().unwrap().iter();
        let approval = entries.find(|entry| entry["args"]["scope"] == json!(["groups:history"])).unwrap();
        assert_fields(approval, json!({ "verb": "app.approve", "who": scene.owner.id }));

        let mut manifest = scene.operate("app.show", json!({ "user": scene.bot })).await["manifest"].take();
        let scopes = manifest["oauth_config"]["scopes"]["bot"].as_array_mut().unwrap();
        assert_eq!(scopes.pop().unwrap(), "groups:history");
        scene.operate("app.change", json!({ "user": scene.bot, "manifest": manifest })).await;
        scene.operate("app.rotate", json!({ "user": scene.bot, "kind": "tokens" })).await;

        node.refuses(&reader, "auth.test", json!({}), "token_revoked").await;
        assert!(
            scene
                .grants()
                .await
                .iter()
                .all(|(holder, scope)| *holder != scene.bot || !scope.contains("groups"))
        );
        let guest = scene.giver("guest").await;
        assert_eq!(scene.approve(&guest, "groups:history", "").await, Err(NO.to_owned()));
    });
}

#[test]
fn scopes_are_withdrawn_by_editing_what_is_shown_and_never_widen_by_it() {
    LocalNode::acme(async |node| {
        let bot =
            node.operate("app.create", json!({ "manifest": manifest("wren", &[]) })).await["user"].take();
        let mut shown = node.operate("app.show", json!({ "user": bot })).await;
        shown["manifest"]["oauth_config"]["scopes"]["bot"] = json!(["chat:write"]);
        node.operate("app.change", json!({ "user": bot, "manifest": shown })).await;

        shown["manifest"]["oauth_config"]["scopes"]["bot"] = json!([]);
        let args = json!({ "workspace": "acme", "user": bot, "manifest": shown });
        let refused = actors_admin::run(&node.context, "app.change", &args).await.unwrap_err();
        assert_contains(&refused.to_string(), &["app remove"]);
        let shown = node.operate("app.show", json!({ "user": bot })).await;
        assert_eq!(shown["manifest"]["oauth_config"]["scopes"]["bot"], json!(["chat:write"]));
    });
}
