//! The edit window, mentions of everyone and announcement channels. The access matrix tries the other settings.

use super::{Team, frame, until};
use crate::prelude::*;
use crate::slack::apps::{app, manifest_named, next_envelope};
use actors_apps::oauth::AuthorizationRequest;
use actors_model::idempotency::Args;

const READ_ONLY: &str = "restricted_action_read_only_channel";

fn args(fields: &Value) -> Args {
    fields.as_object().unwrap().clone().into_iter().collect()
}

#[test]
fn settings_are_validated_and_reach_clients() {
    Team::test(async |team| {
        for (setting, value) in
            [("colour", "admins"), ("invite", "nobody"), ("edit_window", "5"), ("edit_window", "99999d")]
        {
            let change = json!({ "setting": setting, "value": value });
            assert_eq!(team.command(&team.admin, "settings.set", change).await, "invalid_arguments");
        }
        let mut socket = team.socket(&team.member).await;
        team.set("edit_window", "120m").await;
        team.set("invite", "admins").await;
        until(&mut socket, "settings:invite").await;
        let shown = team.run(&team.member, "settings.show", json!({})).await;
        let rows = shown["settings"].as_array().unwrap();
        let refused: Value =
            rows.iter().filter(|row| row["allowed"] == false).map(|row| row["setting"].clone()).collect();
        assert_eq!(refused, json!(["invite", "edit_emoji", "install_apps"]));
        assert_eq!(json!([shown["edit_window_seconds"], rows.last().unwrap()["value"]]), json!([7200, "2h"]));
    });
}

#[test]
fn the_edit_window_closes_but_not_for_a_retry_or_a_deletion() {
    Team::test(async |team| {
        let Team { node, member, tea, .. } = team;
        let (us, mut socket) =
            (node.post(member, tea, "a").await.replace('.', ""), team.socket(member).await);
        let edit =
            |to| json!({ "edit": { "channel": tea, "target_us": us, "key": to, "content": { "text": to } } });
        team.set("edit_window", "1h").await;
        assert_eq!(frame(&mut socket, edit("b")).await, "ok");
        team.set("edit_window", "1s").await;
        node.context.host.sleep(std::time::Duration::from_secs(1)).await;
        assert_eq!(frame(&mut socket, edit("c")).await, "edit_window_closed");
        assert_eq!(frame(&mut socket, edit("b")).await, "ok");
        assert_eq!(frame(&mut socket, json!({ "delete": { "channel": tea, "target_us": us } })).await, "ok");
    });
}

#[test]
fn no_form_of_a_mention_of_everyone_passes_the_setting() {
    Team::test(async |team| {
        let Team { node, admin, member, guest, tea, .. } = team;
        let (loud, quiet) = (node.post(guest, tea, "<!here>").await, node.post(guest, tea, "a").await);
        team.set("mention_everyone", "members").await;
        let section =
            json!({ "type": "rich_text_section", "elements": [{ "type": "broadcast", "range": "here" }] });
        let mrkdwn = json!({ "type": "mrkdwn", "text": "<!channel>" });
        for mut message in [
            json!({ "text": "<!everyone>" }),
            json!({ "text": "@channel", "link_names": true }),
            json!({ "markdown_text": "<!here>" }),
            json!({ "text": "a", "blocks": [{ "type": "rich_text", "elements": [section] }] }),
            json!({ "text": "a", "blocks": [{ "type": "section", "text": mrkdwn }] }),
            json!({ "text": "a", "attachments": [{ "text": "<!channel>" }] }),
        ] {
            (message["channel"], message["ts"]) = (json!(tea), json!(quiet));
            for method in ["chat.postMessage", "chat.update"] {
                assert_eq!(
                    team.method(guest, method, message.clone()).await,
                    "restricted_action",
                    "{message}"
                );
            }
            assert_eq!(team.method(member, "chat.postMessage", message).await, "ok");
        }
        assert_eq!(
            team.method(guest, "chat.update", json!({ "channel": tea, "ts": loud, "text": "<!here>!" }))
                .await,
            "ok"
        );
        node.post(guest, &admin.id, "<!here>").await;
        let content = json!({ "text": "a", "attachments": r#"[{"text": "\u003c!here>"}]"# });
        let post = json!({ "post": { "channel": tea, "content": content } });
        assert_eq!(frame(&mut team.socket(guest).await, post).await, "restricted_action");

        // A post that waits for its sender's rights is not overtaken.
        let mut socket = team.socket(member).await;
        let post = |text| json!({ "post": { "channel": tea, "content": { "text": text } } });
        socket.request(post("<!here> first")).await;
        assert_eq!(frame(&mut socket, post("second")).await, "ok");
        let page = node.ok(member, "conversations.history", json!({ "channel": tea })).await;
        assert_eq!(page["messages"][1]["text"], "<!here> first");
    });
}

#[test]
fn an_announcement_channel_can_allow_threads_and_named_bots() {
    Team::test(async |team| {
        let Team { node, admin, member, guest, tea, .. } = team;
        let mut manifest = manifest_named("deployer");
        manifest["features"] = json!({ "slash_commands": [{ "command": "/deploy" }] });
        let (bot, token) = app(node, manifest).await;
        let hook = node.operate("webhook.create", json!({ "user": bot.id, "channel": tea })).await;
        let (mut app_socket, mut socket) = (node.app(&token).await, team.socket(member).await);
        node.ok(member, "chat.command", json!({ "channel": tea, "command": "/deploy" })).await;
        let asked = next_envelope(&mut app_socket, |payload| payload["command"] == "/deploy").await;
        let path = |url: &Value, route| url.as_str().unwrap().split_once(route).unwrap().1.to_owned();
        let (response, hook) =
            (path(&asked["payload"]["response_url"], "/respond/"), path(&hook["url"], "/services/"));
        let ts = node.post(admin, tea, "news").await;
        let reply =
            |broadcast| json!({ "channel": tea, "text": "a", "thread_ts": ts, "reply_broadcast": broadcast });
        for (users, threads, status, in_thread) in
            [(json!([]), false, 403, READ_ONLY), (json!([bot.id]), true, 200, "ok")]
        {
            let rule = json!({ "channel": "tea", "mode": "admins", "user": users, "threads": threads });
            let rule = team.run(admin, "channel.posting", rule).await;
            until(&mut socket, "channel_posting_change").await;
            assert_eq!(team.run(guest, "channel.posting.show", json!({ "channel": tea })).await, rule);
            let message = args(&json!({ "text": "a", "response_type": "in_channel" }));
            let answered =
                Box::pin(actors_apps::response::call(&node.context, &response, message.clone())).await;
            let hooked = Box::pin(actors_api::webhook::call(&node.context, &hook, message)).await;
            assert_eq!([answered.status, hooked.status], [status; 2]);
            assert_eq!(team.method(member, "chat.postMessage", reply(false)).await, in_thread);
            assert_eq!(team.method(member, "chat.postMessage", reply(true)).await, READ_ONLY);
        }
        for (mode, as_guest) in [("members", READ_ONLY), ("everyone", "ok")] {
            team.run(admin, "channel.posting", json!({ "channel": tea, "mode": mode })).await;
            assert_eq!(team.method(member, "chat.postMessage", reply(true)).await, "ok");
            assert_eq!(team.method(guest, "chat.postMessage", reply(true)).await, as_guest);
        }
    });
}

#[test]
fn members_install_an_app_once_the_setting_allows_it() {
    Team::test(async |team| {
        let (node, mut manifest) = (team.node, manifest_named("shared"));
        manifest["oauth_config"] = json!({ "redirect_urls": ["https://app.example/"] });
        let home = node.admin("workspace.create", json!({ "name": "home" })).await;
        let made = node.admin("app.create", json!({ "workspace": "home", "manifest": manifest })).await;
        let client = format!("{}.{}", home["id"].as_str().unwrap(), made["user"].as_str().unwrap());
        let install = async |token: &str| {
            let args = args(&json!({ "client_id": client, "scope": "chat:write", "token": token }));
            let request = AuthorizationRequest::read(&node.context, &args).await.unwrap();
            Box::pin(request.allow(&node.context, &args)).await.is_ok()
        };
        assert!(!install(&team.member.token).await);
        team.set("install_apps", "members").await;
        assert!(!install(&team.guest.token).await);
        assert!(install(&team.member.token).await);
    });
}
