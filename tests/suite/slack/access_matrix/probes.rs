//! Makes one attempt at a surface other than a socket: a method, a browser's call, a URL, a timer or a notification.

use super::scene::Scene;
use super::sockets;
use crate::prelude::in_process::*;
use crate::slack::apps::next_envelope;
use crate::slack::photos::png;
use actors_accounts::Accounts;
use actors_apps::oauth::AuthorizationRequest;
use actors_files::download::Download;
use actors_files::upload::{FileUpload, FileUploadError, UploadMetadata};
use actors_notifications::Notifier;
use actors_notifications::transport::Mail;
use actors_slack::failure::Failure;
use proto::v1::{Reminder, Scheduled};
use simulations::surfaces::table::Row;

/// Whether an attempt succeeded or with which error code it failed, and all that its actor received.
pub(super) type Outcome = (Result<(), String>, String);

pub(super) struct Probes<'a> {
    pub(super) node: &'a LocalNode,
    accounts: Accounts,
    outbox: Arc<Outbox>,
}

fn outcome<T>(result: Result<T, Failure>, shown: impl FnOnce(T) -> String) -> Outcome {
    match result {
        Ok(value) => (Ok(()), shown(value)),
        Err(failure) => (Err(failure.code.into_owned()), String::new()),
    }
}

/// Returns the outcome of an attempt whose effect did or did not happen.
pub(super) fn effect(has_happened: bool, received: String) -> Outcome {
    (if has_happened { Ok(()) } else { Err("no effect".to_owned()) }, received)
}

/// Gives an actor its role for the `admin.*` rows, and returns a token with their scopes.
async fn admin_token(node: &LocalNode, me: &SlackUser, actor: &str) -> String {
    if ["owner", "deactivated", "reactivated"].contains(&actor) {
        let role = if actor == "owner" { "owner" } else { "admin" };
        node.admin("user.role", json!({ "workspace": me.workspace, "user": me.id, "role": role })).await;
    }
    node.scoped(me, &crate::slack::admin_commands::admin_scopes()).await.token
}

impl<'a> Probes<'a> {
    pub(super) fn new(node: &'a LocalNode) -> Self {
        Self { node, accounts: Accounts::default(), outbox: Arc::default() }
    }

    /// Returns the credentials that a row needs, as variables. The actor gets them while it is still a member.
    pub(super) async fn credentials(
        &self,
        scene: &Scene<'_>,
        row: &Row,
        actor: &str,
    ) -> Vec<(&'static str, String)> {
        let node = self.node;
        let context = &self.node.context;
        let mut found = vec![("token", scene.user(actor).token.clone())];
        let me = scene.user(actor);
        let needs = |name: &str| row.arguments.contains(name);
        let app_token =
            async |of: &SlackUser| node.token(&of.workspace, &of.id, json!({ "kind": "app" })).await;
        if row.surface.starts_with("admin.") {
            found.push(("token", Box::pin(admin_token(node, me, actor)).await));
        }
        if needs("$app_token") {
            found.push(("app_token", app_token(me).await));
        }
        if row.surface.starts_with("web:") {
            let mut cookie = String::new();
            let link = sign_in_link(context, me).await;
            // An actor who cannot sign in has no cookie.
            let _ = web_call(&self.accounts, context, &mut cookie, "link/confirm", link).await;
            found.extend([("cookie", cookie), ("link", text(&sign_in_link(context, me).await["code"]))]);
        }
        if needs("$image") {
            let upload = FileUpload::by_token(context, &me.token, UploadMetadata::default()).await.unwrap();
            found.push(("image", finish_upload(upload, &png()).await));
        }
        if needs("$shortcut") {
            let listed = node.ok(scene.user("owner"), "client.appCommands", json!({})).await;
            found.push(("shortcut", listed["app_actions"][0]["actions"][0]["action_id"].str().into()));
        }
        if needs("$trigger") {
            let token = app_token(scene.user("bot")).await;
            let mut app = node.app(&SlackUser { token, ..scene.user("bot").clone() }).await;
            let command = scene.fill(r#"{"channel": "$channel", "command": "/deploy", "text": "$unique"}"#);
            node.ok(scene.user("witness"), "chat.command", command.clone()).await;
            let envelope = next_envelope(&mut app, |payload| payload["text"] == command["text"]).await;
            found.push(("trigger", envelope["payload"]["trigger_id"].str().to_owned()));
        }
        found
    }

    /// Makes a row's attempt. An effect that `is_expected` is waited for; otherwise a later effect ends the wait.
    pub(super) async fn attempt(
        &self,
        scene: &Scene<'_>,
        row: &Row,
        actor: &str,
        is_expected: bool,
    ) -> Outcome {
        let node = self.node;
        let arguments = scene.fill(&row.arguments);
        match row.surface.split_once(':') {
            None => {
                let token = arguments["token"].as_str().unwrap_or(&scene.user(actor).token).to_owned();
                let mut answer = body(&node.call(&row.surface, Some(&token), arguments).await);
                // A search repeats its query.
                answer.as_object_mut().unwrap().remove("query");
                (answer["error"].as_str().map_or(Ok(()), |code| Err(code.to_owned())), answer.to_string())
            }
            Some(("web", action)) => {
                let mut cookie = scene.variable("cookie").to_owned();
                let answer = web_call(&self.accounts, &node.context, &mut cookie, action, arguments).await;
                outcome(answer, |answer| answer.to_string())
            }
            Some(("command", verb)) => {
                let answer = async {
                    let me = actors_access::auth::identify(&node.context, &scene.user(actor).token).await?;
                    actors_admin::administrator::run(&node.context, &me, verb, arguments).await
                };
                outcome(Box::pin(answer).await, |answer| answer.to_string())
            }
            Some(("url", route)) => Box::pin(self.url(route, &arguments)).await,
            Some(("timer", kind)) => Box::pin(self.timer(scene, kind, actor)).await,
            Some(("receive", "mail")) => Box::pin(self.mail(scene, actor, is_expected)).await,
            Some(surface) => {
                Box::pin(sockets::attempt(node, scene, surface, (actor, is_expected), arguments)).await
            }
        }
    }

    async fn url(&self, route: &str, arguments: &Value) -> Outcome {
        let context = &self.node.context;
        let text = |name: &str| arguments[name].str();
        let below = |prefix: &str| text("url").split_once(prefix).map_or("", |(_, path)| path);
        match route {
            "file" => {
                outcome(Download::open(context, text("token"), below("/files-pri/")).await, |file| file.name)
            }
            "public_file" => {
                outcome(Download::open_public(context, below("/files-pub/")).await, |file| file.name)
            }
            "upload" => {
                let upload = FileUpload::from_url(context, below("/upload/v1/")).await;
                outcome(upload.map_err(FileUploadError::failure), |_| String::new())
            }
            "authorize" => {
                let request = AuthorizationRequest::read(context, &args_of(arguments.clone())).await.unwrap();
                outcome(request.allow(context, &args_of(arguments.clone())).await, |url| url)
            }
            _ => panic!("no such route: {route}"),
        }
    }

    /// Stores a due item for the actor, as if an interrupted deactivation had left it, and lets its timer fire.
    async fn timer(&self, scene: &Scene<'_>, kind: &str, actor: &str) -> Outcome {
        let context = &self.node.context;
        let log = scene.user(actor).log();
        let channel = scene.variable("channel").to_owned();
        let text = scene.variable("unique").to_owned();
        let at_us = context.host.now_us();
        let what = match kind {
            "reminder" => What::Reminder(Reminder { text, at_us, channel, ..Reminder::default() }),
            _ => {
                let content = Some(Content { text, ..Content::default() });
                What::Scheduled(Scheduled { channel, content, post_at_us: at_us, ..Scheduled::default() })
            }
        };
        self.node.system(log.clone(), keep_op("due", what, PutCondition::Absent)).await.unwrap();
        self.node.until("the timer", async || context.store.due(&log).await.unwrap().dues.is_empty()).await;
        let history = self.node.history(scene.user("owner"), scene.variable("channel")).await;
        effect(history.to_string().contains(scene.variable("unique")), String::new())
    }

    /// Mentions the actor and the owner in a message with the secret text.
    async fn mail(&self, scene: &Scene<'_>, actor: &str, is_expected: bool) -> Outcome {
        let context = &self.node.context;
        if Notifier::of(context).is_none() {
            start_notifier(context, Some(self.outbox.clone()), Duration::ZERO);
        }
        let post = scene.fill(r#"{"channel": "$channel", "text": "$text <@$actor> <@$owner>"}"#);
        self.node.ok(scene.user("witness"), "chat.postMessage", post).await;
        let mail_to = |actor: &str| {
            let sent = self.outbox.0.lock();
            let address = format!("{actor}.");
            let is_it = |mail: &&Mail| {
                mail.address.starts_with(&address) && mail.text.contains(scene.variable("text"))
            };
            sent.iter().find(is_it).map(|mail| format!("{mail:?}"))
        };
        self.node
            .until("an email", async || mail_to(if is_expected { actor } else { "owner" }).is_some())
            .await;
        effect(mail_to(actor).is_some(), mail_to(actor).unwrap_or_default())
    }
}
