//! Which links of a message an app hears of, and how often.

use crate::prelude::in_process::*;
use crate::slack::apps::{AppScene, with_events};
use crate::slack::event_scopes::replay;

const SITE: &str = "https://wiki.example/";

fn manifest(domains: &[&str]) -> Value {
    with_events(json!({ "bot_events": ["link_shared"] })).with(json!({
        "features": { "unfurl_domains": domains },
        "oauth_config": { "scopes": { "bot": ["channels:manage", "links:read", "links:write"] } },
    }))
}

/// Returns the URLs that the app gets from outside its bot's conversations, once all earlier messages are examined.
async fn announced(node: &LocalNode, scene: &AppScene) -> Vec<String> {
    let last = format!("{SITE}last");
    node.post(&scene.ann, &scene.tea, &last).await;
    let mut urls = Vec::new();
    node.until("the last link", async || {
        let events = replay(node, &scene.ann.workspace, &scene.bot.id, &[]).await;
        let links = events.iter().flat_map(|event| event["links"].array());
        urls = links.map(|link| link["url"].str().to_owned()).collect();
        urls.pop().is_some_and(|url| url == last)
    })
    .await;
    urls
}

#[test]
fn an_app_gets_the_links_outside_code_without_their_punctuation() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        start_notifier(&node.context, None, Duration::ZERO);
        let scene = AppScene::new(node, manifest(&["wiki.example"])).await;
        let AppScene { ann, tea, .. } = &scene;
        node.post(ann, tea, &format!("```\ncurl {SITE}api?key=abc\n``` or `{SITE}key`")).await;
        let code = json!([{ "type": "text", "text": format!("{SITE}secret") }]);
        let elements = json!([{ "type": "rich_text_preformatted", "elements": code }]);
        let blocks = json!([{ "type": "rich_text", "elements": elements }]);
        node.answer(ann, "chat.postMessage", json!({ "channel": tea, "blocks": blocks })).await;
        let reminder = json!({ "text": format!("check {SITE}41"), "time": "in 2 hours", "channel": tea });
        node.ok(ann, "reminders.add", reminder).await;
        node.post(ann, tea, "(www.wiki.example/42)").await;
        assert_eq!(announced(node, &scene).await, [&format!("{SITE}41"), "https://www.wiki.example/42"]);
    });
}

#[test]
fn a_link_is_not_announced_again_after_the_bot_has_left() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        start_notifier(&node.context, None, Duration::ZERO);
        let scene = AppScene::invited(node, manifest(&["wiki.example"])).await;
        let AppScene { ann, bot, tea, .. } = &scene;
        let link = format!("{SITE}7");
        let ts = node.post(ann, tea, &link).await;
        let log = Context::user(&ann.ids().0, &bot.id.parse().unwrap());
        let is_notice = |event: &Event| matches!(event.body, Some(Body::Asked(_)));
        node.until("the post is examined", async || node.events(&log).await.iter().any(is_notice)).await;
        node.ok(bot, "conversations.leave", json!({ "channel": tea })).await;
        let message = json!({ "channel": tea, "ts": ts });
        node.ok(bot, "chat.unfurl", message.with(json!({ "unfurls": { &link: { "text": "A" } } }))).await;
        node.answer(ann, "chat.update", message.with(json!({ "text": format!("see {link}") }))).await;
        assert_eq!(announced(node, &scene).await, [""; 0]);
    });
}

#[test]
fn a_manifest_is_warned_of_each_domain_that_matches_no_link() {
    LocalNode::acme(async |node| {
        let invalid = ["https://a.example", "*.a.example", ".a.example", "a.example/b", "a.example:81", ""];
        let valid = ["A.example", "bücher.example", "localhost", "192.0.2.1", "[2001:db8::1]"];
        let manifest = manifest(&[&invalid[..], &valid[..]].concat());
        let warnings = node.operate("app.create", json!({ "manifest": manifest })).await["warnings"].take();
        assert_eq!(warnings.array().len(), invalid.len(), "{warnings}");
        for (warning, domain) in warnings.array().iter().zip(invalid) {
            assert!(warning.str().contains(&format!("{domain:?} in features.unfurl_domains")), "{warning}");
        }
    });
}
