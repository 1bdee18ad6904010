//! The node repeats a keyed call whose outcome is unknown. The clock is paused.

use crate::prelude::in_process::*;
use actors_api::{Request, webhook};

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
    async fn during<T>(&self, node: &LocalNode, seconds: u64, call: impl Future<Output = T>) -> T {
        self.0.store(true, Relaxed);
        let outage = async {
            node.context.host.sleep(Duration::from_secs(seconds)).await;
            self.0.store(false, Relaxed);
            node.context.host.sleep(Duration::from_secs(5)).await;
        };
        join(call, outage).await.0
    }
}

fn run(test: impl AsyncFnOnce(&LocalNode, &LostResponses, &SlackUser, &str)) {
    let lost = LostResponses::default();
    LocalNode::paused(HookedStore::new(MemoryStore::new(), lost.clone()), async |node| {
        node.admin("workspace.create", json!({ "name": "acme" })).await;
        let ann = node.person("ann").await;
        Box::pin(test(node, &lost, &ann, &node.channel(&ann, "tea").await)).await;
    });
}

async fn call(node: &LocalNode, user: &SlackUser, method: &str, args: Value, key: Option<&str>) -> Value {
    let request = Request { key: key.map(str::to_owned), ..api_request(method, Some(&user.token), args) };
    api_call(&node.context, request).await
}

async fn copies(node: &LocalNode, user: &SlackUser, channel: &str, text: &str) -> usize {
    elements(&node.history(user, channel).await).filter(|message| message["text"] == text).count()
}

#[test]
fn only_a_keyed_post_is_repeated_and_only_until_its_deadline() {
    run(async |node, lost, ann, tea| {
        for (text, id, key, seconds, error) in [
            ("with an id", "a", None, 3, None),
            ("with a header", "", Some("b"), 3, None),
            ("without a key", "", None, 3, Some("internal_error")),
            ("too late", "c", None, 11, Some("internal_error")),
        ] {
            let args = json!({ "channel": tea, "text": text, "client_msg_id": id });
            let reply = lost.during(node, seconds, call(node, ann, "chat.postMessage", args, key)).await;
            assert_eq!((reply["error"].as_str(), copies(node, ann, tea, text).await), (error, 1), "{text}");
        }
    });
}

#[test]
fn a_repeated_call_of_several_steps_generates_the_same_ids() {
    run(async |node, lost, ann, _| {
        let create = || call(node, ann, "conversations.create", json!({ "name": "cake" }), Some("a"));
        let created = lost.during(node, 3, create()).await;
        assert_eq!(created["ok"], true, "{created}");
        assert_eq!(created["channel"]["id"], create().await["channel"]["id"]);
    });
}

#[test]
fn a_keyed_webhook_post_is_repeated() {
    run(async |node, lost, ann, tea| {
        node.bot("deployer").await;
        let path: &str = &node.webhook("deployer", "tea").await;
        let args = [("text".to_owned(), json!("deployed"))].into();
        let context = node.context.with_idempotency_key((path, "post"), &args, "a").unwrap();
        let response = lost.during(node, 3, Box::pin(webhook::call(&context, path, args))).await;
        assert_eq!((response.status, copies(node, ann, tea, "deployed").await), (200, 1));
    });
}
