//! Agents: their views, contexts and sessions. `cells/web/browser/agents.spec.ts` runs them with Bolt.

use super::apps::{AppScene, next_event, with_features};
use crate::prelude::in_process::*;

const OPEN: &str = "apps.home.dispatchOpenEvent";

async fn scene(node: &LocalNode, view: &str) -> AppScene {
    AppScene::invited(node, with_features(json!({ view: {} }))).await
}

#[test]
fn an_assistant_gets_one_thread_until_the_user_writes_and_no_private_context() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = scene(node, "assistant_view").await;
        let mut socket = node.app(&token).await;
        let direct = node.direct(&ann, &bot.id).await;
        let open = json!({ "id": direct, "type": "messages", "context_channel_id": tea });
        let ts = node.ok(&ann, OPEN, open.clone()).await["thread_ts"].take();
        let started =
            next_event(&mut socket, "type", "assistant_thread_started").await["assistant_thread"].take();
        assert_eq!((&started["thread_ts"], started["context"]["channel_id"].str()), (&ts, tea.as_str()));
        let private =
            node.ok(&ann, "conversations.create", json!({ "name": "own", "is_private": true })).await;
        let beside = open.with(json!({ "context_channel_id": private["channel"]["id"] }));
        assert_eq!(node.ok(&ann, OPEN, beside).await["thread_ts"], ts);
        let changed = next_event(&mut socket, "type", "assistant_thread_context_changed").await;
        assert_eq!(changed["assistant_thread"]["context"], json!({}));
        node.ok(&ann, "chat.postMessage", json!({ "channel": direct, "thread_ts": ts, "text": "hi" })).await;
        assert_ne!(node.ok(&ann, OPEN, open).await["thread_ts"], ts);
        let alone = node.post(&ann, &direct, "alone").await;
        assert_eq!(next_event(&mut socket, "text", "alone").await["thread_ts"], alone);
        for (query, total) in [("alone", 1), ("conversation", 0)] {
            let found = node.ok(&ann, "search.messages", json!({ "query": query })).await;
            assert_eq!(found["messages"]["total"], total, "{query}");
        }
    });
}

#[test]
fn the_view_follows_the_manifest_into_other_workspaces() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, .. } = scene(node, "agent_view").await;
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let install = json!({ "workspace": "other", "client_id": format!("{}.{}", ann.workspace, bot.id) });
        let there =
            SlackUser::holding(&node.admin("app.install", install).await["environment"]["SLACK_BOT_TOKEN"]);
        assert_eq!(node.ok(&there, "client.appCommands", json!({})).await["agents"][0]["user_id"], bot.id);
        let change = json!({ "workspace": "acme", "user": "deployer", "manifest": with_features(json!({})) });
        node.admin("app.change", change).await;
        for user in [&ann, &there] {
            assert_eq!(node.ok(user, "client.appCommands", json!({})).await["agents"], json!([]));
        }
    });
}

#[test]
fn a_member_renames_and_stops_a_session() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = scene(node, "agent_view").await;
        let mut socket = node.app(&token).await;
        let ts = node.post(&ann, &tea, "plan my week").await;
        let place = json!({ "channel_id": tea, "thread_ts": ts });
        let set = "agents.sessions.setStatus";
        node.refuses(&bot, set, place.with(json!({ "status": "busy" })), "invalid_status").await;
        for title in ["Week", "Too late"] {
            let args = place.with(json!({ "status": "active", "title": title, "username": "Planner" }));
            assert_eq!(node.ok(&bot, set, args).await["title"], "Week");
        }
        node.ok(&ann, "agents.sessions.rename", place.with(json!({ "title": "Month" }))).await;
        let renamed = next_event(&mut socket, "type", "agent_session_title_changed").await;
        assert_fields(&renamed, json!({ "title": "Month", "previous_title": "Week", "user": ann.id }));
        let bots_log = node.events(&Context::user(&ann.ids().0, &bot.id.parse().unwrap())).await;
        assert!(["Month", "Week"].iter().all(|title| !format!("{bots_log:?}").contains(title)));
        let start = json!({ "channel": tea, "thread_ts": ts, "markdown_text": "Monday" });
        let stream = node.answer(&bot, "chat.startStream", start).await["ts"].take();
        node.ok(&ann, "client.agentStop", place).await;
        let stopped = next_event(&mut socket, "type", "agent_session_stopped").await;
        assert_eq!(stopped["streaming_message_ts"], json!([stream]));
        let late = json!({ "channel": tea, "ts": stream, "markdown_text": "late" });
        node.refuses(&bot, "chat.appendStream", late.clone(), "stopped_by_user").await;
        let last = late.with(json!({ "session_status": "suspended" }));
        assert_eq!(node.ok(&bot, "chat.stopStream", last).await["message"]["text"], "Monday");
        let state = node.ok(&ann, "client.agentThreads", json!({ "channel": tea, "threads": ts })).await;
        assert_fields(&state["threads"][&ts][1], json!({ "status": "suspended", "username": "Planner" }));
    });
}

#[test]
fn a_bots_reply_has_blocks_for_an_update_and_stands_for_its_thread() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } = scene(node, "assistant_view").await;
        let ts = node.post(&ann, &tea, "hello").await;
        for who in [&bot, &ann] {
            node.ok(who, "chat.postMessage", json!({ "channel": tea, "thread_ts": ts, "text": "*hi*" }))
                .await;
        }
        let thread = node.ok(&bot, "conversations.replies", json!({ "channel": tea, "ts": ts })).await;
        let reply = &thread["messages"][1];
        let hers = &thread["messages"][2];
        assert_eq!((reply["blocks"][0]["text"]["text"].str(), hers.get("blocks")), ("*hi*", None));
        node.ok(&bot, "chat.update", json!({ "channel": tea, "ts": reply["ts"], "blocks": reply["blocks"] }))
            .await;
        let mut rtm = node.rtm(&ann).await;
        let thanks = json!({ "channel": tea, "user": ann.id, "thread_ts": reply["ts"], "text": "noted" });
        node.ok(&bot, "chat.postEphemeral", thanks).await;
        assert_eq!(rtm.find(|frame| frame["text"] == "noted").await["thread_ts"], ts);
    });
}

#[test]
fn a_context_of_another_workspace_or_of_none_is_dropped() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = scene(node, "agent_view").await;
        let mut socket = node.app(&token).await;
        let direct = node.direct(&ann, &bot.id).await;
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let stranger = node.member("other", "stranger", json!({})).await;
        for wrong in [node.channel(&stranger, "plans").await, "C0MISSING00".to_owned()] {
            for (context, is_kept) in [(&tea, true), (&wrong, false)] {
                let change = json!({ "channel_id": direct, "context_channel_id": context });
                node.ok(&ann, "client.agentContext", change).await;
                let changed = next_event(&mut socket, "type", "app_context_changed").await.to_string();
                assert_eq!((changed.contains(&tea), changed.contains(&wrong)), (is_kept, false), "{changed}");
            }
        }
    });
}

#[test]
fn a_message_has_no_context_that_has_become_private() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, .. } = scene(node, "agent_view").await;
        let mut socket = node.app(&token).await;
        let direct = node.direct(&ann, &bot.id).await;
        let plans = node.channel(&ann, "plans").await;
        node.ok(&ann, "client.agentContext", json!({ "channel_id": direct, "context_channel_id": plans }))
            .await;
        node.post(&ann, &direct, "one").await;
        assert_eq!(
            next_event(&mut socket, "text", "one").await["app_context"]["entities"][0]["value"],
            plans
        );
        node.operate("channel.make_private", json!({ "channel": plans })).await;
        node.post(&ann, &direct, "two").await;
        assert_eq!(next_event(&mut socket, "text", "two").await.get("app_context"), None);
    });
}

#[test]
fn a_guest_is_offered_only_a_reachable_agent_and_renames_only_where_they_may_reply() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } = scene(node, "agent_view").await;
        let guest = node.member("acme", "guest", json!({ "guest": true })).await;
        let offered = async || node.ok(&guest, "client.appCommands", json!({})).await["agents"].array().len();
        assert_eq!(offered().await, 0);
        node.invite(&ann, &tea, &guest.id).await;
        node.until("the guest is offered the agent", async || offered().await == 1).await;
        let ts = node.post(&ann, &tea, "hi").await;
        let title = json!({ "channel_id": tea, "thread_ts": ts, "title": "Tea" });
        node.ok(&bot, "agents.sessions.rename", title.clone()).await;
        node.operate("channel.posting", json!({ "channel": tea, "mode": "admins" })).await;
        node.refuses(&guest, "agents.sessions.rename", title, "restricted_action_read_only_channel").await;
    });
}

#[test]
fn a_removed_agent_leaves_no_working_session_or_scheduled_message() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } = scene(node, "agent_view").await;
        let direct = node.direct(&ann, &bot.id).await;
        let post_at = node.context.host.now_us() / 1_000_000 + 3600;
        node.ok(&bot, "chat.scheduleMessage", json!({ "channel": direct, "text": "x", "post_at": post_at }))
            .await;
        for channel in [&tea, &direct] {
            let ts = node.post(&ann, channel, "hi").await;
            let start = json!({ "channel": channel, "thread_ts": ts, "markdown_text": "so" });
            node.answer(&bot, "chat.startStream", start).await;
            let args = json!({ "channel": channel, "threads": ts });
            let parts =
                async || node.ok(&ann, "client.agentThreads", args.clone()).await["threads"][&ts].take();
            assert_eq!(parts().await[0]["status"], "processing");
            if *channel == tea {
                node.ok(&ann, "conversations.kick", json!({ "channel": tea, "user": bot.id })).await;
            } else {
                node.operate("app.remove", json!({ "user": "deployer" })).await;
            }
            assert_eq!(parts().await[0]["status"], "active");
            node.ok(&ann, "client.agentStop", json!({ "channel_id": channel, "thread_ts": ts })).await;
            assert_eq!(parts().await, json!([]));
        }
        let log = Context::user(&ann.ids().0, &bot.id.parse().unwrap());
        assert!(node.context.all_items(&log, proto::v1::ItemKind::Scheduled).await.unwrap().is_empty());
    });
}

/// Starts a stream in a new thread of Ann. Returns the thread's `ts`, and the arguments of a further piece.
async fn start_answer(node: &LocalNode, scene: &AppScene) -> (String, Value) {
    let root = node.post(&scene.ann, &scene.tea, "question").await;
    let start = json!({ "channel": scene.tea, "thread_ts": root, "markdown_text": "Well," });
    let stream = node.answer(&scene.bot, "chat.startStream", start).await["ts"].take();
    (root, json!({ "channel": scene.tea, "ts": stream, "markdown_text": " more" }))
}

#[test]
fn an_answer_can_be_stopped_after_its_question_is_deleted() {
    LocalNode::acme(async |node| {
        let scene = scene(node, "agent_view").await;
        let AppScene { ann, bot, token, tea } = &scene;
        let mut socket = node.app(token).await;
        let (root, piece) = start_answer(node, &scene).await;
        node.ok(ann, "chat.delete", json!({ "channel": tea, "ts": root })).await;
        let args = json!({ "channel": tea, "threads": root });
        let threads = async || node.ok(ann, "client.agentThreads", args.clone()).await["threads"].take();
        assert_fields(&threads().await[&root][0], json!({ "status": "processing", "can_stop": true }));
        node.ok(ann, "client.agentStop", json!({ "channel_id": tea, "thread_ts": root })).await;
        let stopped = next_event(&mut socket, "type", "agent_session_stopped").await;
        assert_eq!(stopped["streaming_message_ts"], json!([piece["ts"]]));
        node.refuses(bot, "chat.appendStream", piece, "stopped_by_user").await;
        assert_eq!(threads().await, json!({}));
    });
}

#[test]
fn a_stream_can_end_but_not_grow_where_its_bot_may_no_longer_post() {
    LocalNode::acme(async |node| {
        let scene = scene(node, "agent_view").await;
        let AppScene { ann, bot, tea, .. } = &scene;
        let (root, stopped) = start_answer(node, &scene).await;
        let (_, piece) = start_answer(node, &scene).await;
        node.operate("channel.posting", json!({ "channel": tea, "mode": "admins" })).await;
        node.ok(ann, "client.agentStop", json!({ "channel_id": tea, "thread_ts": root })).await;
        node.refuses(bot, "chat.appendStream", stopped, "stopped_by_user").await;
        for method in ["chat.appendStream", "chat.stopStream"] {
            node.refuses(bot, method, piece.clone(), "restricted_action_read_only_channel").await;
        }
        let ended = node.ok(bot, "chat.stopStream", json!({ "channel": tea, "ts": piece["ts"] })).await;
        assert_eq!(ended["message"]["text"], "Well,");
    });
}

#[test]
fn a_thread_whose_question_was_deleted_is_not_used_again() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, .. } = scene(node, "assistant_view").await;
        let direct = node.direct(&ann, &bot.id).await;
        let args = json!({ "id": direct, "type": "messages" });
        let open = async || text(&node.ok(&ann, OPEN, args.clone()).await["thread_ts"]);
        let first = open().await;
        node.reply(&bot, &direct, &first, "How can I help?").await;
        assert_eq!(open().await, first);
        let question = node.reply(&ann, &direct, &first, "my salary").await;
        node.ok(&ann, "chat.delete", json!({ "channel": direct, "ts": question })).await;
        assert_ne!(open().await, first);
    });
}

#[test]
fn an_erasure_removes_a_persons_titles_and_the_prompts_that_were_made_for_them() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } = scene(node, "agent_view").await;
        let bob = node.person("bob").await;
        node.invite(&ann, &tea, &bob.id).await;
        for titles in [[(&bot, "first"), (&bob, "quokka")], [(&bob, "quokka"), (&ann, "kept")]] {
            let place = json!({ "channel_id": tea, "thread_ts": node.post(&ann, &tea, "question").await });
            node.ok(&bot, "agents.sessions.setStatus", place.with(json!({ "status": "active" }))).await;
            for (who, title) in titles {
                node.ok(who, "agents.sessions.rename", place.with(json!({ "title": title }))).await;
            }
        }
        let direct = node.direct(&bob, &bot.id).await;
        let prompts = json!({ "channel_id": direct, "prompts": [{ "title": "More", "message": "quokka" }] });
        node.ok(&bot, "assistant.threads.setSuggestedPrompts", prompts).await;
        let log = |channel: &str| Context::conversation(&ann.ids().0, &channel.parse().unwrap());
        let stored = async |channel: &str| {
            let items = node.context.all_items(&log(channel), proto::v1::ItemKind::Preference).await.unwrap();
            format!("{items:?} {:?}", node.events(&log(channel)).await)
        };
        let counts =
            async || [stored(&tea).await, stored(&direct).await].map(|all| all.matches("quokka").count());
        assert_eq!(counts().await, [3, 2]);
        node.operate("user.erase", json!({ "user": "bob", "confirm": "bob", "messages": true })).await;
        node.until("the words are gone", async || counts().await == [0, 0]).await;
        assert_eq!(
            stored(&tea).await.matches("kept").count(),
            2,
            "another's title keeps its item and its event"
        );
        for channel in [&tea, &direct] {
            simulations::fold::ConversationFold::of(&node.events(&log(channel)).await).unwrap();
        }
    });
}
