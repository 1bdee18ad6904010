//! Making a channel private, with warm caches and open connections. The access matrix tries all other surfaces.

use super::{Team, until};
use crate::prelude::*;
use crate::slack::apps::{app, manifest_named, next_envelope, next_event};

#[test]
fn outsiders_lose_a_channel_at_once_and_never_learn_its_new_name() {
    Team::test(async |team| {
        let node = team.node;
        let owner = &team.owner;
        let plans = node.channel(owner, "plans").await;
        node.post(owner, &plans, "merger").await;
        let here = json!({ "channel": plans });
        let search = json!({ "query": "merger", "include_public": true });
        let state = async || {
            let found = node.ok(&team.member, "search.messages", search.clone()).await;
            let exported = node.operate("archive.list", json!({})).await;
            let history = team.method(&team.member, "conversations.history", here.clone()).await;
            json!([found["messages"]["total"], exported.to_string().contains(&plans), history])
        };
        assert_eq!(Box::pin(state()).await, json!([1, true, "ok"]));
        let mut member = team.socket(&team.member).await;
        let mut guest = team.socket(&team.guest).await;
        team.set("default_channels", "plans").await;
        for (user, code) in [(&team.member, "not_admin"), (&team.admin, "ok"), (owner, "ok")] {
            assert_eq!(team.command(user, "channel.make_private", here.clone()).await, code);
        }
        assert_eq!(Box::pin(state()).await, json!([0, false, "channel_not_found"]));
        let renamed =
            node.ok(owner, "conversations.rename", json!({ "channel": plans, "name": "secret" })).await;
        assert_eq!(renamed["channel"]["is_private"], true);
        team.set("invite", "admins").await;
        let frames = until(&mut member, "settings:invite").await;
        assert!(frames.contains(&format!("private:{plans}")) && !frames.contains("secret"), "{frames}");
        assert!(!until(&mut guest, "settings:invite").await.contains(&plans));

        let general = json!({ "channel": node.channel(owner, "general").await });
        assert_eq!(team.command(owner, "channel.make_private", general).await, "invalid_arguments");
    });
}

#[test]
fn an_app_needs_the_scope_of_private_channels_from_then_on() {
    Team::test(async |team| {
        let node = team.node;
        let owner = &team.owner;
        let mut manifest = manifest_named("reader");
        manifest["oauth_config"] = json!({ "scopes": { "bot": ["channels:history", "reactions:read"] } });
        let (bot, token) = app(node, manifest).await;
        node.invite(owner, &team.tea, &bot.id).await;
        let mut socket = node.app(&token).await;
        socket.next_unchecked().await;
        node.post(owner, &team.tea, "open").await;
        next_event(&mut socket, "text", "open").await;
        assert_eq!(team.command(owner, "channel.make_private", json!({ "channel": team.tea })).await, "ok");
        let ts = node.post(owner, &team.tea, "secret").await;
        node.ok(owner, "reactions.add", json!({ "channel": team.tea, "timestamp": ts, "name": "bee" })).await;
        assert_eq!(next_envelope(&mut socket, |_| true).await["payload"]["event"]["type"], "reaction_added");
    });
}

#[test]
fn an_administrator_cannot_return_through_the_bot_that_created_the_channel() {
    Team::test(async |team| {
        let here = json!({ "channel": team.node.channel(&team.bot, "plans").await });
        let bot = json!({ "user": "bot" });
        assert_eq!(team.command(&team.admin, "token.create", bot.clone()).await, "ok");
        assert_eq!(team.command(&team.admin, "channel.make_private", here).await, "ok");
        assert_eq!(team.command(&team.admin, "token.create", bot).await, "invalid_arguments");
    });
}

#[test]
fn an_app_hears_the_archiving_under_the_name_to_which_it_subscribes() {
    Team::test(async |team| {
        let node = team.node;
        let here = json!({ "channel": team.tea });
        node.operate("channel.make_private", here.clone()).await;
        for prefix in ["group", "channel"] {
            let mut manifest = manifest_named(&format!("{prefix}bot"));
            let events = ["archive", "unarchive"].map(|what| format!("{prefix}_{what}"));
            manifest["oauth_config"] = json!({ "scopes": { "bot": ["groups:read"] } });
            manifest["settings"]["event_subscriptions"] = json!({ "bot_events": events });
            let (bot, token) = app(node, manifest).await;
            node.invite(&team.owner, &team.tea, &bot.id).await;
            let mut socket = node.app(&token).await;
            socket.next_unchecked().await;
            for (method, event) in
                ["conversations.archive", "conversations.unarchive"].into_iter().zip(events)
            {
                node.ok(&team.owner, method, here.clone()).await;
                assert_eq!(next_event(&mut socket, "channel", &team.tea).await["type"], event);
            }
        }
    });
}
