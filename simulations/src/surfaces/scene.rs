//! Chooses the people and the channel of a case from those that earlier cases have left, and creates what is missing.

use super::case::{CaseResult, Stop};
use super::facts::{Channel, User};
use super::transport::{Call, uses_session};
use super::{Client, markers, peers, pick, text};
use actors_access::auth;
use actors_access::session_key::SessionKey;
use proto::v1::{ConversationKind, WorkspaceRole};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Number of usable channels, below which a case creates one.
const CHANNELS_MIN: usize = 3;
/// The variables that name a person or a bot.
pub(super) const PEOPLE: [&str; 8] =
    ["owner", "witness", "admin", "workspace_owner", "outside_guest", "bot", "outside_bot", "foreigner"];

/// The state of one case.
#[derive(Default)]
pub(super) struct Scene {
    pub(super) variables: BTreeMap<String, String>,
    /// How often the caller had been deactivated when it got its credentials.
    pub(super) deactivations: usize,
    /// The variable whose id is wrong in the attempt, and in which way.
    pub(super) wrong_id: Option<(&'static str, &'static str)>,
    /// Whether nothing else was writing when the attempt began.
    pub(super) is_quiet: bool,
}

impl Scene {
    pub(super) fn get(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    pub(super) fn set(&mut self, name: &str, value: impl ToString) {
        self.variables.insert(name.to_owned(), value.to_string());
    }
}

/// What the client keeps between cases.
#[derive(Clone, Default)]
pub(super) struct Population {
    other_workspace: String,
    /// The variables of the app whose bot is `$bot`.
    pub(super) app: BTreeMap<String, String>,
    /// Each user's token and cookie, with the user's number of deactivations at their issue.
    credentials: BTreeMap<(String, bool), (String, usize)>,
    /// The settings that may differ from their defaults, by workspace.
    pub(super) changed_settings: BTreeSet<(String, String)>,
}

/// Returns whether the workload has made a user or a channel. Another workload may share the workspace.
fn is_own(name: &str) -> bool {
    markers::find(name).next().is_some()
}

impl Client {
    pub(super) fn user(&self, id: &str) -> User {
        self.facts.fold.state.users.get(id).cloned().unwrap_or_default()
    }

    /// Runs an operator's command, which must succeed.
    pub(super) async fn operate(
        &mut self,
        workspace: &str,
        verb: &str,
        arguments: Value,
    ) -> CaseResult<Value> {
        let workspace = workspace.to_owned();
        let user = "operator".to_owned();
        let surface = format!("command:{verb}");
        self.require(Call { workspace, user, surface, arguments, ..Call::default() }).await
    }

    /// Returns a workspace if it exists, and otherwise a new one.
    async fn workspace(&mut self, id: String) -> CaseResult<String> {
        if !id.is_empty() && !self.facts.fold.state.deleted_workspaces.contains(&id) {
            return Ok(id);
        }
        let number = self.markers.0.len();
        let name = self.name("");
        let id = text(&self.operate("", "workspace.create", json!({ "name": name })).await?["id"]);
        self.markers.0[number].workspace.clone_from(&id);
        self.facts.workspaces.insert(id.clone());
        Ok(id)
    }

    /// Starts a case in a channel that has no restrictions, under the default settings.
    pub(super) async fn new_scene(&mut self) -> CaseResult<Scene> {
        self.facts.fold.workspace = self.workspace(self.facts.fold.workspace.clone()).await?;
        self.population.other_workspace = self.workspace(self.population.other_workspace.clone()).await?;
        let mut scene = Scene { variables: self.transport.installation.variables(), ..Scene::default() };
        let workspace = self.facts.fold.workspace.clone();
        let now_s = self.transport.host.now_us() / 1_000_000;
        let is_usable = |channel: &Channel| {
            matches!(channel.kind, ConversationKind::Public | ConversationKind::Private)
                && channel.workspace == workspace
                && is_own(&channel.name)
                && !(channel.is_restricted || channel.is_deleted)
        };
        let usable = self.facts.fold.state.channels.iter().filter(|(_, channel)| is_usable(channel));
        let usable: Vec<_> = usable.map(|(id, channel)| (id.clone(), channel.name.clone())).collect();
        let (channel, name) = match pick(&self.rng, &usable).filter(|_| usable.len() >= CHANNELS_MIN) {
            Some(found) => found.clone(),
            None => {
                let new = json!({ "name": self.name(&workspace), "private": self.rng.chance(1, 2) });
                (
                    text(&self.operate(&workspace, "channel.create", new.clone()).await?["id"]),
                    text(&new["name"]),
                )
            }
        };
        let scopes = actors::methods::METHODS.iter().flat_map(|method| method.scopes);
        scene.set(
            "admin_scopes",
            json!(scopes.filter(|scope| scope.starts_with("admin.")).collect::<BTreeSet<_>>()),
        );
        scene.set("other_workspace", &self.population.other_workspace);
        scene.set("workspace", workspace);
        scene.set("channel", channel);
        scene.set("name", name);
        scene.set("soon", now_s + 3600);
        scene.set("moment", now_s + 3);
        scene.set("serial", format!("{:09}", self.rng.below(1_000_000_000)));
        scene.set("png", peers::PNG);
        scene.set("socket_mode", self.world.entropy("app").chance(1, 2));
        Ok(scene)
    }

    pub(super) async fn restore_settings(&mut self) -> CaseResult<()> {
        while let Some((workspace, setting)) = self.population.changed_settings.first().cloned() {
            if !self.facts.fold.state.deleted_workspaces.contains(&workspace) {
                let shown = self.operate(&workspace, "settings.show", json!({})).await?;
                let row =
                    shown["settings"].as_array().into_iter().flatten().find(|row| row["setting"] == setting);
                let default = json!({ "setting": setting, "value": row.map(|row| &row["default"]) });
                self.operate(&workspace, "settings.set", default).await?;
            }
            self.population.changed_settings.pop_first();
        }
        Ok(())
    }

    /// Returns a user of this kind who has no other part in the scene.
    pub(super) async fn choose(&mut self, scene: &mut Scene, kind: &str) -> CaseResult<String> {
        let is_inside = !kind.starts_with("outside") && !matches!(kind, "nonmember" | "foreigner");
        let workspace =
            scene.get(if kind == "foreigner" { "other_workspace" } else { "workspace" }).to_owned();
        let (role, role_name) = match kind {
            "guest" | "outside_guest" => (WorkspaceRole::Guest, "guest"),
            "workspace_owner" | "foreigner" => (WorkspaceRole::Owner, "owner"),
            "admin" | "outside_admin" => (WorkspaceRole::Admin, "admin"),
            "deactivated" | "reactivated" if self.rng.chance(1, 2) => (WorkspaceRole::Admin, "admin"),
            _ => (WorkspaceRole::Member, "member"),
        };
        let is_bot = kind.ends_with("bot");
        let fits = |(id, user): &(&String, &User)| {
            let is_taken = scene.variables.values().any(|taken| taken == *id) || user.name.starts_with("app");
            (&user.workspace, user.role, user.is_bot) == (&workspace, role, is_bot)
                && is_own(&user.name)
                && !(user.is_erased || user.email.is_empty() || is_taken)
        };
        let known: Vec<String> =
            self.facts.fold.state.users.iter().filter(fits).map(|(id, _)| id.clone()).collect();
        let id = match pick(&self.rng, &known) {
            _ if kind == "bot" => self.choose_app(scene).await?,
            Some(id) => id.clone(),
            None => {
                let name = self.name(&workspace);
                let email = self.name(&workspace) + "@example.org";
                let role = (!is_bot).then_some(role_name);
                let new = json!({ "name": name, "email": email, "bot": is_bot, "role": role });
                text(&self.operate(&workspace, "user.create", new).await?["id"])
            }
        };
        let target = json!({ "user": id, "channel": scene.get("channel") });
        if self.user(&id).is_deactivated {
            self.operate(&workspace, "user.reactivate", target.clone()).await?;
        }
        let channel = self.facts.fold.state.channels.get(scene.get("channel"));
        if is_inside != channel.is_some_and(|channel| channel.members.contains(&id)) {
            self.operate(&workspace, if is_inside { "channel.join" } else { "channel.kick" }, target).await?;
        }
        self.observe().await?;
        Ok(id)
    }

    async fn choose_app(&mut self, scene: &mut Scene) -> CaseResult<String> {
        let users = &self.facts.fold.state.users;
        if self.population.app.get("app").and_then(|bot| users.get(bot)).is_none_or(|bot| bot.is_deactivated)
        {
            // An earlier app may still have the slash command.
            let earlier = users.iter().filter(|(_, bot)| bot.name.starts_with("app"));
            for (bot, workspace) in
                earlier.map(|(id, bot)| (id.clone(), bot.workspace.clone())).collect::<Vec<_>>()
            {
                drop(self.operate(&workspace, "app.remove", json!({ "user": bot })).await);
            }
            self.bind(scene, "app").await?;
            self.population.app = ["app", "client_id", "client_secret"]
                .map(|name| (name.into(), scene.get(name).into()))
                .into();
        }
        scene.variables.extend(self.population.app.clone());
        Ok(scene.get("app").to_owned())
    }

    /// Returns a valid token or cookie for a surface, if the caller can have one.
    pub(super) async fn credential(&mut self, id: &str, surface: &str) -> CaseResult<String> {
        let user = self.user(id);
        let is_cookie = uses_session(surface);
        if user.workspace.is_empty() || is_cookie && user.is_bot {
            return Ok("none".to_owned());
        }
        let key = (id.to_owned(), is_cookie);
        if let Some((known, deactivations)) = self.population.credentials.get(&key) {
            let hash = SessionKey::from_cookie(known)
                .filter(|_| is_cookie)
                .map_or_else(|| auth::hash(known), |key| key.hash());
            if *deactivations == user.deactivations && self.facts.fold.tokens.contains(&hash) {
                return Ok(known.clone());
            }
        }
        let credential = match is_cookie {
            true => self.sign_in(&user.workspace, id).await?,
            false => {
                text(&self.operate(&user.workspace, "token.create", json!({ "user": id })).await?["token"])
            }
        };
        self.population.credentials.insert(key, (credential.clone(), user.deactivations));
        self.observe().await?;
        Ok(credential)
    }

    async fn sign_in(&mut self, workspace: &str, user: &str) -> CaseResult<String> {
        let link = self.operate(workspace, "user.link", json!({ "user": user })).await?;
        let surface = "web:link/confirm".to_owned();
        let arguments = json!({ "code": link["code"] });
        let call =
            Call { workspace: workspace.into(), user: user.into(), surface, arguments, ..Call::default() };
        if let Some(cookie) = self.require(call).await?["cookie"].as_str() {
            return Ok(cookie.to_owned());
        }
        self.operate(workspace, "user.reset_two_factor", json!({ "user": user })).await?;
        Err(Stop::Unprepared("the caller had a second factor".to_owned()))
    }
}
