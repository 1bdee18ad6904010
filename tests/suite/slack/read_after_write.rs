//! Calls whose write succeeds but whose response cannot be built. The error must never claim that the call was not
//! applied.

use crate::prelude::*;
use actors_store::StoreError;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use simulations::world::hooked_store::StoreHook;
use std::sync::Mutex;

/// A store hook that fails one kind of read.
#[derive(Clone, Default)]
struct FailingRead(Arc<Mutex<&'static str>>);

impl FailingRead {
    fn to(&self, name: &'static str) {
        *self.0.lock().unwrap() = name;
    }
}

impl StoreHook for FailingRead {
    fn delay(&self, name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        let is_mute = *self.0.lock().unwrap() == name;
        is_mute.then(|| ready(Err(StoreError::Unavailable("the store is down".into()))).boxed())
    }
}

#[test]
fn applied_call_whose_response_fails_is_not_reported_as_not_applied() {
    let mute = FailingRead::default();
    LocalNode::acme_with_hook(&mute, async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let channel = node.channel(&ann, "tea").await;
        mute.to("conversation");
        let join = json!({ "channel": channel });
        node.refuses(&bob, "conversations.join", join.clone(), "internal_error").await;
        let info = node.error(&ann, "conversations.info", join.clone()).await;
        assert_eq!(info, "service_unavailable", "a read-only call has no outcome to be unsure of");

        mute.to("");
        assert_eq!(node.ok(&bob, "conversations.join", join).await["warning"], "already_in_channel");
    });
}
