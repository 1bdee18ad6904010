//! A dormant workspace: its state leaves memory, and its apps still get events.

use super::apps::app;
use super::fixture::SlackFixture;
use super::http_apps::capture_requests;
use actors_access::auth;
use actors_channel::config::Config;
use actors_context::dormancy::Dormancy;
use actors_edge::edge_cache::EdgeCache;
use serde_json::json;
use tests::harness::{step, until};

#[test]
fn an_app_gets_the_event_of_a_scheduled_message_while_its_workspace_is_dormant() {
    SlackFixture::with(Config { dormant_after_ms: 100, ..SlackFixture::config() }, async |fixture| {
        let (context, ann, mut posted) =
            (&fixture.context, fixture.person("ann").await, capture_requests(fixture));
        let events = json!({ "request_url": "http://app.example/fine", "bot_events": ["app_mention"] });
        let manifest = json!({
            "display_information": { "name": "deployer" }, "settings": { "event_subscriptions": events },
        });
        let (bot, _) = app(fixture, manifest).await;
        let tea = fixture.channel(&ann, "tea").await;
        fixture.ok(&ann, "conversations.invite", json!({ "channel": tea, "users": bot.id })).await;
        let login = auth::login_by_token(context, &ann.token).await.unwrap();
        fixture.post(&ann, "#tea", &format!("<@{}> now", bot.id)).await;
        step("the first event", posted.recv()).await.unwrap().unwrap();
        let post_at = proto::ts::format(context.host.now_us() + 3_000_000);
        let later = json!({ "channel": tea, "text": format!("<@{}> later", bot.id), "post_at": post_at });
        fixture.ok(&ann, "chat.scheduleMessage", later).await;

        let is_dormant = || {
            let is_cached =
                EdgeCache::of(context).bytes() > 0 || context.returns.find(&login.token_hash).is_some();
            Ok(!is_cached && !Dormancy::of(context).is_awake(&login.workspace))
        };
        until("dormancy, although the app is subscribed", is_dormant).await.unwrap();
        let event = step("the second event", posted.recv()).await.unwrap().unwrap();
        assert!(String::from_utf8_lossy(&event.body).contains("later"));
    });
}
