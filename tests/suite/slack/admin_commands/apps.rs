//! Apps that administrators create, change, rotate and remove.

use super::{Caller, text};
use crate::prelude::in_process::*;
use crate::slack::apps::{manifest_named, next_event, tokens};
use actors_context::app_registry::app_settings;

const YAML: &str = "display_information:
  name: robo
features:
  slash_commands:
    - command: /deploy
      description: Build & *ship*
  shortcuts:
    - {name: File, type: message, callback_id: file}
";

#[test]
fn an_app_is_created_from_text_rotated_and_removed() {
    LocalNode::acme(async |node| {
        let admin = Caller::new(node, "acme", "admin").await;
        let deep = "[".repeat(501);
        let long = "a".repeat(70_000);
        for (manifest, part) in [
            ("a: &x [1]\nb: *x", "aliases"),
            (deep.as_str(), "brackets"),
            (long.as_str(), "larger"),
            ("{,}", "not valid JSON"),
            ("a:\n\u{a0}b: 1", "no-break"),
        ] {
            admin.refused("app.create", json!({ "manifest": manifest }), part).await;
        }
        let [old_bot, old_app] = tokens(&admin.ok("app.create", json!({ "manifest": YAML })).await);
        let shown = admin.ok("app.show", json!({ "user": "robo" })).await;
        assert_eq!(shown["manifest"]["features"]["slash_commands"][0]["command"], "/deploy");
        admin.ok("app.change", json!({ "user": "robo", "manifest": shown["manifest"].to_string() })).await;
        assert_eq!(admin.ok("app.show", json!({ "user": "robo" })).await, shown);

        let tea = node.channel(&admin.user, "tea").await;
        admin.ok("channel.join", json!({ "channel": tea, "user": "robo" })).await;
        let mut socket = node.app(&old_app).await;
        node.post(&admin.user, &tea, "before").await;
        next_event(&mut socket, "text", "before").await;
        let [bot, app] = tokens(&admin.ok("app.rotate", json!({ "user": "robo", "kind": "tokens" })).await);
        while socket.next_unchecked().await.is_some_and(|frame| frame["type"] != "disconnect") {}
        let mut socket = node.app(&app).await;
        node.post(&admin.user, &tea, "after").await;
        next_event(&mut socket, "text", "after").await;
        node.post(&bot, &tea, "hello").await;
        for old in [old_bot, old_app] {
            node.refuses(&old, "auth.test", json!({}), "token_revoked").await;
        }

        admin.ok("app.remove", json!({ "user": "robo" })).await;
        for old in [bot, app] {
            node.refuses(&old, "auth.test", json!({}), "token_revoked").await;
        }
        assert_eq!(admin.names("channel.members", json!({ "channel": tea })).await, ["admin"]);
        assert_eq!(admin.ok("app.create", json!({ "manifest": YAML })).await["name"], "robo-2");
    });
}

#[test]
fn a_bot_that_sees_more_gets_new_credentials_only_for_the_holder_of_its_token() {
    LocalNode::acme(async |node| {
        let admin = Caller::new(node, "acme", "owner").await;
        let ann = node.person("ann").await;
        let other = text(&node.admin("workspace.create", json!({ "name": "other" })).await["id"]);
        let hidden = node.private_channel(&ann, "hidden").await;
        let stranger = node.bot("stranger").await;
        for place in ["channel", "direct", "workspace"] {
            let made = admin.ok("app.create", json!({ "manifest": manifest_named(place) })).await;
            let id = text(&made["user"]);
            let [bot, _] = tokens(&made);
            let client_id = format!("{}.{id}", ann.workspace);
            match place {
                "channel" => node.invite(&ann, &hidden, &id).await,
                "direct" => _ = node.direct(&ann, &id).await,
                _ => {
                    _ = node.admin("app.install", json!({ "workspace": other, "client_id": client_id })).await
                }
            }
            let mut result = Value::Null;
            for (verb, kind) in [
                ("token.create", "bot"),
                ("token.create", "app"),
                ("app.change", ""),
                ("app.rotate", "client-secret"),
                ("app.rotate", "signing-secret"),
            ] {
                let args = json!({ "user": id, "kind": kind, "manifest": manifest_named(place) });
                let with = |token: &str| args.with(json!({ "current_token": token }));
                admin.refused(verb, with(""), "current bot token").await;
                admin.refused(verb, with(&stranger.token), "current bot token").await;
                result = admin.ok(verb, with(&bot.token)).await;
            }
            admin.refused("app.rotate", json!({ "user": id, "kind": "tokens" }), "current bot token").await;
            let wider = json!({ "user": id, "scope": ["chat:write.public"], "current_token": bot.token });
            admin.refused("token.create", wider, "lacks the scope").await;
            let workspace = if place == "workspace" { &other } else { &ann.workspace };
            let log = Context::user(&workspace.parse().unwrap(), &id.parse().unwrap());
            let stored = app_settings(&node.context, &log).await.unwrap().unwrap();
            assert_eq!(result["environment"]["SLACK_SIGNING_SECRET"], stored.signing_secret);
            admin.ok("app.remove", json!({ "user": made["app_id"] })).await;
            admin.refused("token.create", json!({ "user": id }), "current bot token").await;
        }
    });
}
