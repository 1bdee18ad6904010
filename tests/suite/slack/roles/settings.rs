//! The edit window, mentions of everyone and announcement channels. The access matrix tries the other settings.

use super::{Team, frame, until};
use crate::prelude::in_process::*;
use crate::slack::apps::{app, deploy, deploy_manifest, manifest_named};
use actors_apps::oauth::AuthorizationRequest;

const READ_ONLY: &str = "restricted_action_read_only_channel";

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
        let rows = shown["settings"].array();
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
        let us = node.post(member, tea, "a").await.replace('.', "");
        let mut socket = team.socket(member).await;
        let edit =
            |to| json!({ "edit": { "channel": tea, "target_us": us, "key": to, "content": { "text": to } } });
        team.set("edit_window", "1h").await;
        assert_eq!(frame(&mut socket, edit("b")).await, "ok");
        team.set("edit_window", "1s").await;
        node.context.host.sleep(Duration::from_secs(1)).await;
        assert_eq!(frame(&mut socket, edit("c")).await, "edit_window_closed");
        assert_eq!(frame(&mut socket, edit("b")).await, "ok");
        assert_eq!(frame(&mut socket, json!({ "delete": { "channel": tea, "target_us": us } })).await, "ok");
    });
}

#[test]
fn no_form_of_a_mention_of_everyone_passes_the_setting() {
    Team::test(async |team| {
        let Team { node, admin, member, guest, tea, .. } = team;
        let loud = node.post(guest, tea, "<!here>").await;
        let quiet = node.post(guest, tea, "a").await;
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
            message["channel"] = json!(tea);
            message["ts"] = json!(quiet);
            for method in ["chat.postMessage", "chat.update"] {
                node.refuses(guest, method, message.clone(), "restricted_action").await;
            }
            assert_eq!(team.method(member, "chat.postMessage", message).await, "ok");
        }
        let still_loud = json!({ "channel": tea, "ts": loud, "text": "<!here>!" });
        assert_eq!(team.method(guest, "chat.update", still_loud).await, "ok");
        node.post(guest, &admin.id, "<!here>").await;
        let content = json!({ "text": "a", "attachments": r#"[{"text": "\u003c!here>"}]"# });
        let post = json!({ "post": { "channel": tea, "content": content } });
        assert_eq!(frame(&mut team.socket(guest).await, post).await, "restricted_action");

        // A post that waits for its sender's rights is not overtaken.
        let mut socket = team.socket(member).await;
        let post = |text| json!({ "post": { "channel": tea, "content": { "text": text } } });
        socket.request(post("<!here> first")).await;
        assert_eq!(frame(&mut socket, post("second")).await, "ok");
        assert_eq!(node.history(member, tea).await[1]["text"], "<!here> first");
    });
}

#[test]
fn an_announcement_channel_can_allow_threads_and_named_bots() {
    Team::test(async |team| {
        let Team { node, admin, member, guest, tea, .. } = team;
        let (bot, token) = app(node, deploy_manifest()).await;
        let hook = node.webhook(&bot.id, tea).await;
        let mut app_socket = node.app(&token).await;
        let mut socket = team.socket(member).await;
        let asked = deploy(node, member, tea, &mut app_socket).await;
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
            let message = json!({ "text": "a", "response_type": "in_channel" });
            let answered = node.respond(asked["response_url"].after("/respond/"), message.clone()).await;
            assert_eq!([answered.0, node.post_webhook(&hook, message).await.0], [status; 2]);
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
        let node = team.node;
        let mut manifest = manifest_named("shared");
        manifest["oauth_config"] = json!({ "redirect_urls": ["https://app.example/"] });
        let home = node.admin("workspace.create", json!({ "name": "home" })).await;
        let made = node.admin("app.create", json!({ "workspace": "home", "manifest": manifest })).await;
        let client = format!("{}.{}", home["id"].str(), made["user"].str());
        let install = async |token: &str| {
            let args = args_of(json!({ "client_id": client, "scope": "chat:write", "token": token }));
            let request = AuthorizationRequest::read(&node.context, &args).await.unwrap();
            Box::pin(request.allow(&node.context, &args)).await.is_ok()
        };
        assert!(!install(&team.member.token).await);
        team.set("install_apps", "members").await;
        assert!(!install(&team.guest.token).await);
        assert!(install(&team.member.token).await);
    });
}

#[test]
fn the_audit_log_keeps_no_name_of_a_deleted_default_channel() {
    use actors_audit::appender::{Appender, Write};
    Team::test(async |team| {
        let node = team.node;
        let wombat = team.node.channel(&team.owner, "wombat").await;
        team.set("default_channels", "tea, #wombat").await;
        // Release 0.2.0 stored the names.
        let old = json!({ "verb": "settings.set", "args": { "setting": "default_channels", "value": "tea,wombat" } });
        let log = actors_store::audit_log::of_workspace(&team.owner.ids().0);
        Appender::shared(&node.context, log.clone()).write(Write::new(old.to_string())).await.unwrap();
        team.delete_channel("wombat").await;
        assert_eq!(team.audited("settings.set").await[0]["args"]["value"], json!([team.tea, wombat]));
        assert!(!format!("{:?}", node.events(&log).await).contains("wombat"));
    });
}
