//! Imported data is consistent between a log and its views despite actor failures, and users can keep working with it.

use crate::prelude::*;
use actors_channel::config::Config;
use actors_model::command::Operation;
use cluster::host::Entropy;
use proto::refusal::Refusal;
use proto::ts;
use proto::v1::Content;
use proto::v1::event::Body;
use simulations::fold::ConversationFold;
use simulations::fold::compare::{self, Effort};

const BEGAN_US: u64 = 1_500_000_000_000_000;
const MESSAGES: usize = 700;

/// Generates messages of all kinds with increasing timestamps. A reply may target any of them, including replies and
/// notices.
fn archive(rng: &Entropy) -> Vec<Value> {
    let mut messages: Vec<Value> = Vec::new();
    let mut us = BEGAN_US;
    for n in 0..MESSAGES {
        us += 1 + rng.below(3_000_000_000);
        let user = user_id(["ann", "bob", "gone"][rng.below(3) as usize]);
        let mut message =
            json!({ "type": "message", "ts": ts::format(us), "user": user.as_str(), "text": n.to_string() });
        match rng.below(12) {
            0 => message["subtype"] = "tombstone".into(),
            1 => message["subtype"] = "channel_join".into(),
            2 => message["edited"] = json!({ "user": user.as_str(), "ts": ts::format(us + 7) }),
            3 => {
                message["files"] = json!([{ "id": format!("F{n}"), "url_private": "https://example.org/f" }])
            }
            4..8 if n > 0 => {
                message["thread_ts"] = messages[rng.below(n as u64) as usize]["ts"].clone();
                if rng.below(3) == 0 {
                    message["subtype"] = "thread_broadcast".into();
                }
            }
            _ => {}
        }
        if rng.below(4) == 0 {
            let users = [user_id("ann").to_string(), user_id("bob").to_string()];
            message["reactions"] = json!([{ "name": "tada", "users": users }]);
        }
        messages.push(message);
    }
    messages
}

#[test]
fn import_survives_actor_panics_and_views_match_the_log() {
    // The small cache makes the actor evict and reload rows constantly.
    let config = Config { channel_rows_max: 24, ..LocalNode::config() };
    LocalNode::run_with(config, async |node| {
        let rng = Entropy::from_u64(18);
        let messages = archive(&rng);
        let members = [user_id("ann").to_string()];
        let channel_json = json!({ "id": "C0BROUGHT1", "name": "brought", "members": members });
        let args = json!({ "list": "channels", "conversation": channel_json, "first": messages[0]["ts"] });
        let channel = node.operate("archive.conversation", args).await["id"].as_str().unwrap().to_owned();
        let mut at = 0;
        while at < messages.len() {
            // Some messages are imported twice.
            let from = at.saturating_sub(rng.below(9) as usize);
            at = messages.len().min(at + 1 + rng.below(200) as usize);
            let piece = json!({ "channel": channel, "messages": messages[from..at] });
            let importing = node.operate("archive.messages", piece);
            let dies = async {
                node.wait_for_mailbox(&channel).await;
                node.panic(&channel);
            };
            let (result, ()) = futures::join!(importing, dies);
            assert_eq!(result["skipped"], json!({}));
        }
        node.operate("archive.reactions", json!({ "channel": channel, "messages": messages })).await;
        let early = node.execute_as("ann", channel.as_str(), post_op("is it done?")).await;
        assert_eq!(
            early.err(),
            Some(Refusal::Named("is_archived")),
            "the channel stays archived until the import finishes"
        );
        let settled = json!({
            "is_archived": false,
            "members": [user_id("bob").as_str()],
            "topic": { "value": "soup", "creator": user_id("bob").as_str(), "last_set": 1_500_000_001 },
            "pins": [{ "id": messages[5]["ts"], "user": user_id("ann").as_str() }],
        });
        node.operate("archive.settle", json!({ "channel": channel, "conversation": settled })).await;

        let imported = ConversationFold::of(&node.events(&node.log(&channel)).await).unwrap();
        let times: Vec<u64> =
            messages.iter().filter_map(|message| ts::parse(message["ts"].as_str()?)).collect();
        assert!(times.iter().all(|us| imported.message(*us).is_some()), "every message keeps its timestamp");
        assert_eq!(imported.times().iter().filter(|us| imported.message(**us).is_some()).count(), MESSAGES);
        assert_eq!((imported.members.len(), imported.row.topic.as_str()), (2, "soup"));

        use_imported_channel(node, &channel, &times).await;
        let log = node.log(&channel);
        let events = node.events(&node.log(&channel)).await;
        let fold = ConversationFold::of(&events).unwrap();
        fold.check_redactions(&events).unwrap();
        compare::conversation(&*node.store, &log, &fold, &rng, Effort::Exhaustive).await.unwrap();
        assert_eq!(events.last().map(|event| (event.countable, event.past)), Some((1, false)));
    });
}

#[test]
fn export_lists_every_user_who_reacted() {
    LocalNode::run(async |node| {
        let names: Vec<String> = (0..60).map(|n| format!("U0MANY{n:04}")).collect();
        let users: Vec<Value> = names.iter().map(|id| json!({ "id": id, "name": id })).collect();
        assert_eq!(node.operate("archive.users", json!({ "users": users })).await["new"], 60);
        let channel_json = json!({ "id": "C0MANY0001", "name": "many", "members": names });
        let args = json!({ "list": "channels", "conversation": channel_json, "first": "1500000000.000001" });
        let channel = node.operate("archive.conversation", args).await["id"].clone();
        let reactions = json!([{ "name": "tada", "users": names }]);
        let message =
            json!({ "ts": "1500000000.000001", "user": names[0], "text": "hi", "reactions": reactions });
        let piece = json!({ "channel": channel, "messages": [message] });
        for (verb, new) in [("archive.messages", 1), ("archive.reactions", 60)] {
            assert_eq!(node.operate(verb, piece.clone()).await["new"], new, "{verb}");
        }
        let shown = node.operate("archive.history", json!({ "channel": channel })).await;
        let mut named: Vec<Value> = shown["messages"][0]["reactions"][0]["users"].as_array().unwrap().clone();
        named.sort_by_key(Value::to_string);
        assert_eq!(json!(named), json!(names));
    });
}

/// Posts to the imported channel, then edits and deletes imported messages. The usual rules reject some of these
/// changes.
async fn use_imported_channel(node: &LocalNode, channel: &str, times: &[u64]) {
    node.execute_as("ann", channel, post_op("we are here now")).await.unwrap();
    let mut edited = 0;
    let mut deleted = 0;
    for (n, target_us) in times.iter().copied().enumerate().filter(|(n, _)| n % 7 == 0) {
        let content = Content { text: format!("not {n}"), ..Content::default() };
        edited += usize::from(
            node.execute_as("ann", channel, Operation::Edit { target_us, content }).await.is_ok(),
        );
        if n % 2 == 0 {
            deleted +=
                usize::from(node.execute_as("bob", channel, Operation::Delete { target_us }).await.is_ok());
        }
    }
    assert!(edited > 5 && deleted > 5, "{edited} edited, {deleted} deleted");
    let log = node.events(&node.log(channel)).await;
    let joined = log.iter().filter(|event| matches!(event.body, Some(Body::Joined(_)))).count();
    assert_eq!(joined, 1, "imported join notices do not change membership");
}
