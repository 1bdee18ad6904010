//! The limits on saved items, reminders, settings, agents and a file's conversations count only what is in use.

use super::apps::{AppScene, with_features};
use crate::prelude::in_process::*;
use actors_api::assistant::view;
use actors_api::items::ITEMS_MAX;
use actors_model::conversation::files::CONVERSATIONS_MAX;
use proto::v1::{ItemKind, Preference, Reminder, Star};

/// Stores copies of an item, whose ids start with `name`.
async fn fill(node: &LocalNode, log: &LogId, name: &str, count: usize, what: What) {
    let put = async |number: usize| {
        node.context.put_item(log, &format!("{name}{number}"), what.clone(), PutCondition::Absent).await
    };
    for numbers in Vec::from_iter(0..count).chunks(50) {
        try_join_all(numbers.iter().map(|number| put(*number))).await.unwrap();
    }
}

#[test]
fn saved_messages_out_of_reach_free_their_places_and_return_with_access() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.pair_in(["ann", "bob"], "tea").await;
        let project = node.private_channel(&ann, "project").await;
        node.invite(&ann, &project, &bob.id).await;
        let target_us = proto::ts::parse(&node.post(&ann, &project, "note").await).unwrap();
        let star = What::Star(Star { channel: project.clone(), target_us });
        fill(node, &bob.log(), "star", ITEMS_MAX, star).await;
        let save = async || {
            let args = json!({ "channel": tea, "timestamp": node.post(&ann, &tea, "new").await });
            node.answer(&bob, "stars.add", args).await["error"].take()
        };
        assert_eq!(save().await, "limit_reached");
        node.ok(&ann, "conversations.kick", json!({ "channel": project, "user": bob.id })).await;
        assert_eq!(save().await, Value::Null);
        node.invite(&ann, &project, &bob.id).await;
        assert_eq!(save().await, "limit_reached");
        let listed = node.ok(&bob, "stars.list", json!({ "count": 2 })).await;
        let again = json!({ "channel": tea, "timestamp": listed["items"][0]["message"]["ts"] });
        node.refuses(&bob, "stars.add", again, "already_starred").await;
        assert_eq!(listed["paging"]["total"], ITEMS_MAX + 1);
        assert_eq!(listed["items"][1]["message"]["text"], "note");
    });
}

#[test]
fn only_pending_reminders_count_and_completed_ones_are_the_first_to_go() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let at_us = node.context.host.now_us() + 3_600_000_000;
        let pending = Reminder { text: "water".into(), at_us, ..Reminder::default() };
        let add = json!({ "text": "new", "time": (at_us / 1_000_000).to_string() });
        fill(
            node,
            &ann.log(),
            "sent",
            ITEMS_MAX - 1,
            What::Reminder(Reminder { told: true, ..pending.clone() }),
        )
        .await;
        for (name, complete_us) in [("older", 1), ("newer", 2)] {
            fill(node, &ann.log(), name, 1, What::Reminder(Reminder { complete_us, ..pending.clone() }))
                .await;
        }
        node.ok(&ann, "reminders.add", add.clone()).await;
        let kept = node.context.all_items(&ann.log(), ItemKind::Reminder).await.unwrap();
        assert_eq!(kept.len(), ITEMS_MAX + 1);
        assert!(kept.iter().all(|(id, _)| id != "older0"));

        fill(node, &bob.log(), "pending", ITEMS_MAX, What::Reminder(pending)).await;
        node.refuses(&bob, "reminders.add", add.clone(), "limit_reached").await;
        node.ok(&bob, "reminders.complete", json!({ "reminder": "pending0" })).await;
        node.ok(&bob, "reminders.add", add).await;
    });
}

#[test]
fn a_user_with_the_most_settings_can_still_change_one() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        fill(node, &ann.log(), "own", ITEMS_MAX, What::Preference(Preference { value: "1".into() })).await;
        node.refuses(&ann, "users.prefs.set", json!({ "name": "new", "value": 2 }), "limit_reached").await;
        let changed = node.ok(&ann, "users.prefs.set", json!({ "name": "own0", "value": 2 })).await;
        assert_eq!(changed["prefs"]["own0"], 2);
    });
}

#[test]
fn the_views_of_apps_that_are_gone_hide_no_agent() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, .. } = AppScene::new(node, with_features(json!({ "agent_view": {} }))).await;
        let gone = What::Preference(Preference { value: "{}".into() });
        fill(node, &Context::workspace(&ann.ids().0), "agent:U00000000", view::LISTED_MAX, gone).await;
        let offered = node.ok(&ann, "client.appCommands", json!({})).await["agents"].take();
        assert_eq!((offered.array().len(), offered[0]["user_id"].str()), (1, bot.id.as_str()));
    });
}

#[test]
fn a_share_that_has_ended_leaves_room_for_another_conversation() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        let ann = node.person("ann").await;
        let file = node.ok(&ann, "files.upload", json!({ "content": "sales" })).await["file"].take();
        let share = async |name: &str| {
            let args = json!({ "channel": node.channel(&ann, name).await, "text": file["permalink"] });
            node.answer(&ann, "chat.postMessage", args).await
        };
        let first = share("first").await;
        for number in 1..CONVERSATIONS_MAX {
            assert_eq!(share(&format!("c{number}")).await["warning"], Value::Null);
        }
        assert_eq!(share("refused").await["warning"], "file_not_shared");
        node.ok(&ann, "chat.delete", json!({ "channel": first["channel"], "ts": first["ts"] })).await;
        assert_eq!(share("accepted").await["message"]["files"][0]["id"], file["id"]);
        assert_eq!(share("full").await["warning"], "file_not_shared");
    });
}
