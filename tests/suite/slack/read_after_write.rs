//! Calls whose write succeeds but whose response cannot be built. The error must never claim that the call was not
//! applied.

use crate::prelude::in_process::*;

#[test]
fn applied_call_whose_response_fails_is_not_reported_as_not_applied() {
    let mute = ReadFaults::default();
    LocalNode::acme_with_hook(&mute, async |node| {
        let (ann, bob, channel) = node.member_and_outsider(["ann", "bob"], "tea").await;
        mute.set(&["conversation"], ReadFault::Fail(StoreError::Unavailable("the store is down".into())));
        let join = json!({ "channel": channel });
        node.refuses(&bob, "conversations.join", join.clone(), "internal_error").await;
        let info = node.error(&ann, "conversations.info", join.clone()).await;
        assert_eq!(info, "service_unavailable", "a read-only call has no outcome to be unsure of");

        mute.clear();
        assert_eq!(node.ok(&bob, "conversations.join", join).await["warning"], "already_in_channel");
    });
}
