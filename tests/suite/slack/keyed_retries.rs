//! The node repeats a keyed call whose outcome is unknown. The clock is paused.

use super::fixture::{SlackFixture, SlackUser, body};
use actors::dispatch;
use actors_api::{Request, webhook};
use actors_store::memory::MemoryStore;
use actors_store::{Append, Appended, Store, StoreError};
use futures::FutureExt;
use futures::future::{BoxFuture, join, ready};
use serde_json::{Value, json};
use simulations::world::hooked_store::{HookedStore, StoreHook};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// While it is set, the store applies conversations' appends, but its responses are lost.
#[derive(Clone, Default)]
struct LostResponses(Arc<AtomicBool>);

impl StoreHook for LostResponses {
    fn appended(
        &self,
        append: &Append,
        _: &Arc<dyn Store>,
        answer: Result<Appended, StoreError>,
    ) -> BoxFuture<'static, Result<Appended, StoreError>> {
        let is_lost = self.0.load(Relaxed) && append.log.channel.conversation().is_some();
        ready(if is_lost { Err(StoreError::Unknown("timed out".into())) } else { answer }).boxed()
    }
}

impl LostResponses {
    /// Starts a call and an outage of this many seconds. Returns once the channels have recovered.
    async fn during<T>(&self, fixture: &SlackFixture, seconds: u64, call: impl Future<Output = T>) -> T {
        self.0.store(true, Relaxed);
        let outage = async {
            fixture.context.host.sleep(Duration::from_secs(seconds)).await;
            self.0.store(false, Relaxed);
            fixture.context.host.sleep(Duration::from_secs(5)).await;
        };
        join(call, outage).await.0
    }
}

fn run(test: impl AsyncFnOnce(&SlackFixture, &LostResponses, &SlackUser, &str)) {
    let lost = LostResponses::default();
    SlackFixture::paused_over(HookedStore::new(MemoryStore::new(), lost.clone()), async |fixture| {
        fixture.admin("workspace.create", json!({ "name": "acme" })).await;
        let ann = fixture.person("ann").await;
        Box::pin(test(fixture, &lost, &ann, &fixture.channel(&ann, "tea").await)).await;
    });
}

async fn call(
    fixture: &SlackFixture,
    user: &SlackUser,
    method: &str,
    args: Value,
    key: Option<&str>,
) -> Value {
    let (args, key) = (serde_json::from_value(args).unwrap(), key.map(str::to_owned));
    let request = Request {
        method: method.into(),
        args,
        bearer: Some(user.token.clone()),
        request_id: "r".into(),
        key,
    };
    body(&Box::pin(dispatch::call(&fixture.context, request)).await)
}

async fn copies(fixture: &SlackFixture, user: &SlackUser, channel: &str, text: &str) -> usize {
    let history = fixture.ok(user, "conversations.history", json!({ "channel": channel })).await;
    history["messages"].as_array().unwrap().iter().filter(|message| message["text"] == text).count()
}

#[test]
fn only_a_keyed_post_is_repeated_and_only_until_its_deadline() {
    run(async |fixture, lost, ann, tea| {
        for (text, id, key, seconds, error) in [
            ("with an id", "a", None, 3, None),
            ("with a header", "", Some("b"), 3, None),
            ("without a key", "", None, 3, Some("internal_error")),
            ("too late", "c", None, 11, Some("internal_error")),
        ] {
            let args = json!({ "channel": tea, "text": text, "client_msg_id": id });
            let reply =
                lost.during(fixture, seconds, call(fixture, ann, "chat.postMessage", args, key)).await;
            assert_eq!(
                (reply["error"].as_str(), copies(fixture, ann, tea, text).await),
                (error, 1),
                "{text}"
            );
        }
    });
}

#[test]
fn a_repeated_call_of_several_steps_generates_the_same_ids() {
    run(async |fixture, lost, ann, _| {
        let create = || call(fixture, ann, "conversations.create", json!({ "name": "cake" }), Some("a"));
        let created = lost.during(fixture, 3, create()).await;
        assert_eq!(created["ok"], true, "{created}");
        assert_eq!(created["channel"]["id"], create().await["channel"]["id"]);
    });
}

#[test]
fn a_keyed_webhook_post_is_repeated() {
    run(async |fixture, lost, ann, tea| {
        fixture.bot("deployer").await;
        let hook = json!({ "workspace": "acme", "channel": "tea", "user": "deployer" });
        let hook = fixture.admin("webhook.create", hook).await;
        let (_, path) = hook["url"].as_str().unwrap().split_once("services/").unwrap();
        let args = [("text".to_owned(), json!("deployed"))].into();
        let context = fixture.context.with_idempotency_key((path, "post"), &args, "a").unwrap();
        let response = lost.during(fixture, 3, Box::pin(webhook::call(&context, path, args))).await;
        assert_eq!((response.status, copies(fixture, ann, tea, "deployed").await), (200, 1));
    });
}
