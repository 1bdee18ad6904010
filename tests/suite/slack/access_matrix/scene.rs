//! The setting of a row: a workspace with one user for each kind of actor, and a channel that holds secrets.

use super::probes::Probes;
use crate::prelude::in_process::*;
use crate::slack::apps::manifest_named;
use simulations::surfaces::table::{ACTORS, Row};

/// The actors that are members while a row is prepared, and then lose that status or their credentials.
const FORMER: [&str; 3] = ["removed", "deactivated", "reactivated"];

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Visibility {
    Public,
    Private,
    /// Public until its file was shared.
    MadePrivate,
}

pub(super) struct Scene<'a> {
    node: &'a LocalNode,
    visibility: Visibility,
    users: BTreeMap<&'static str, SlackUser>,
    variables: BTreeMap<&'static str, String>,
    /// The channel's tail when it was set up. A channel that has changed since is replaced.
    channel_tail: Option<u64>,
}

impl<'a> Scene<'a> {
    pub(super) async fn new(node: &'a LocalNode, visibility: Visibility) -> Self {
        let mut scene =
            Self { node, visibility, users: BTreeMap::new(), variables: BTreeMap::new(), channel_tail: None };
        let create = async |name| text(&node.admin("workspace.create", json!({ "name": name })).await["id"]);
        let workspace = create(scene.unique()).await;
        let other = create(scene.unique()).await;
        // The witness is a further member, who observes an actor or is its target.
        for name in ACTORS.into_iter().filter(|name| *name != "bot").chain(["witness"]) {
            let email = format!("{name}.{}@example.org", scene.unique());
            let guest = name.ends_with("guest");
            let bot = name.ends_with("bot");
            let admin = name == "foreigner";
            let role = json!({ "guest": guest, "bot": bot, "admin": admin, "email": email });
            scene.users.insert(name, node.member(if admin { &other } else { &workspace }, name, role).await);
            if name.ends_with("admin") {
                node.admin("user.role", json!({ "workspace": workspace, "user": name, "role": "admin" }))
                    .await;
            }
            scene.variables.extend((name == "witness").then_some(("email", email)));
        }
        let mut manifest = manifest_named("bot");
        manifest["features"] = json!({
            "slash_commands": [{ "command": "/deploy" }], "unfurl_domains": ["wiki.example"], "agent_view": {},
            "shortcuts": [{ "name": "File", "type": "message", "callback_id": "file", "description": "File it" }],
        });
        manifest["oauth_config"] = json!({ "redirect_urls": ["https://app.example/"] });
        let app = node.admin("app.create", json!({ "workspace": workspace, "manifest": manifest })).await;
        let bot = text(&app["user"]);
        let environment = &app["environment"];
        let token = text(&environment["SLACK_BOT_TOKEN"]);
        let group = scene.unique();
        let made = node
            .ok(scene.user("owner"), "usergroups.create", json!({ "name": group, "handle": "all" }))
            .await;
        scene.variables.extend([
            ("client_id", format!("{workspace}.{bot}")),
            ("client_secret", text(&environment["SLACK_CLIENT_SECRET"])),
            ("group", group),
            ("usergroup", text(&made["usergroup"]["id"])),
            ("workspace", workspace.clone()),
            ("soon", (node.context.host.now_us() / 1_000_000 + 3600).to_string()),
        ]);
        scene.users.insert("bot", SlackUser { id: bot, token, workspace });
        scene
    }

    /// Returns a word that occurs nowhere else.
    fn unique(&self) -> String {
        self.node.context.mint('X').to_lowercase()
    }

    pub(super) fn user(&self, actor: &str) -> &SlackUser {
        &self.users[actor]
    }

    pub(super) fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    /// Parses JSON after replacing each `$NAME` by a variable or by a user's id.
    pub(super) fn fill(&self, template: &str) -> Value {
        let mut parts = template.split('$');
        let mut filled = parts.next().unwrap().to_owned();
        for part in parts {
            let end = part.find(|c: char| !c.is_ascii_lowercase() && c != '_').unwrap_or(part.len());
            let user = self.users.get(&part[..end]).map(|user| &user.id);
            filled +=
                user.or(self.variables.get(&part[..end])).unwrap_or_else(|| panic!("no variable in ${part}"));
            filled += &part[end..];
        }
        serde_json::from_str(&filled).unwrap_or_else(|error| panic!("{error} in {filled}"))
    }

    /// Returns the tails of the channel's log and of the workspace's.
    pub(super) async fn tails(&self) -> Vec<u64> {
        let workspace = self.user("owner").ids().0;
        let channel = self.variable("channel").parse().unwrap();
        let logs = vec![Context::conversation(&workspace, &channel), Context::workspace(&workspace)];
        let heads = self.node.context.store.heads(logs).await.unwrap();
        heads.into_iter().map(|head| head.unwrap().tail).collect()
    }

    /// Runs a row's steps, and then gives a former member its present status.
    pub(super) async fn prepare(&mut self, probes: &Probes<'_>, row: &Row, actor: &'static str) {
        let former = FORMER.contains(&actor).then_some(actor);
        if former.is_some() || self.channel_tail.is_none() || self.channel_tail != Some(self.tails().await[0])
        {
            Box::pin(self.create_channel(former)).await;
        }
        self.variables.extend([("unique", self.unique()), ("actor", self.user(actor).id.clone())]);
        for step in &row.steps {
            if step.actor == "operator" {
                let mut arguments = self.fill(&step.arguments);
                arguments["workspace"] = self.variable("workspace").into();
                self.node.admin(&step.method, arguments).await;
                continue;
            }
            let by = self.user(if step.actor == "actor" { actor } else { &step.actor });
            let answer = self.node.answer(by, &step.method, self.fill(&step.arguments)).await;
            assert!(answer["ok"] == true || step.actor == "actor", "{}: {answer}", step.method);
            if let Some((_, pointer)) = step.results.first() {
                self.variables.insert("result", answer.pointer(pointer).map_or("none".into(), text));
            }
        }
        let credentials = Box::pin(probes.credentials(self, row, actor)).await;
        self.variables.extend(credentials);
        let node = self.node;
        let target = self.fill(r#"{"workspace": "$workspace", "channel": "$channel", "user": "$actor"}"#);
        match actor {
            "removed" => drop(node.ok(self.user("admin"), "conversations.kick", target).await),
            "deactivated" => drop(node.admin("user.deactivate", target).await),
            "reactivated" => {
                node.admin("user.deactivate", target.clone()).await;
                node.admin("user.reactivate", target).await;
            }
            _ => {}
        }
        self.channel_tail = self.channel_tail.filter(|_| former.is_none());
    }

    /// Creates a channel with a message and a file of the owner.
    async fn create_channel(&mut self, former: Option<&str>) {
        let node = self.node;
        let owner = self.user("owner");
        let mut name = self.unique();
        let secret = self.unique();
        let create = json!({ "name": name, "is_private": self.visibility == Visibility::Private });
        let channel = text(&node.ok(owner, "conversations.create", create).await["channel"]["id"]);
        let members = ["admin", "member", "guest", "bot", "witness"].into_iter().chain(former);
        let members: Vec<&str> = members.map(|actor| self.user(actor).id.as_str()).collect();
        node.invite(owner, &channel, &members.join(",")).await;
        let note = json!({ "content": secret, "filename": secret, "channels": channel });
        let file = text(&node.ok(owner, "files.upload", note).await["file"]["id"]);
        if self.visibility == Visibility::MadePrivate {
            node.admin("channel.make_private", json!({ "workspace": owner.workspace, "channel": channel }))
                .await;
            // The workspace's log keeps the name that was public.
            name = self.unique();
            node.ok(self.user("admin"), "conversations.rename", json!({ "channel": channel, "name": name }))
                .await;
        }
        let ts = node.post(owner, &channel, &format!("{secret} <https://wiki.example/a>")).await;
        let us = ts.replace('.', "");
        self.variables.extend([
            ("channel", channel),
            ("name", name),
            ("text", secret),
            ("file", file),
            ("ts", ts),
            ("us", us),
        ]);
        self.channel_tail = Some(self.tails().await[0]);
    }
}
