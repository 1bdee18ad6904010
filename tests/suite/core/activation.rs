//! Actors that are activated before their aggregate exists, or reactivated after a failure. They read missing rows from
//! the store, and the views still match the logs.

use crate::fixtures::machines::on_real_time;
use crate::prelude::in_process::*;
use actors_admin::bootstrap;
use actors_conversations::create_conversation;
use futures::future::try_join;
use proto::id;
use simulations::fold::{UserFold, WorkspaceFold, compare};

#[test]
fn direct_conversation_used_before_creation_records_its_creator() {
    LocalNode::run(async |node| {
        let ann = user_id("ann");
        let bob = user_id("bob");
        let channel = id::direct(&node.workspace, &[ann.clone(), bob.clone()]);
        let early = node.execute_as("bob", channel.as_str(), post_op("hello?")).await;
        assert_eq!(early.unwrap_err(), Refusal::Named("channel_not_found"));
        let opened =
            create_conversation::open_direct(&node.context, &node.login("ann"), std::slice::from_ref(&bob))
                .await;
        assert_eq!(opened.unwrap().channel, channel);
        let row = node.store.conversation(&node.workspace, &channel).await.unwrap().unwrap();
        assert_eq!(row.creator, ann.as_str());
        let fold = WorkspaceFold::of(&node.events(&Context::workspace(&node.workspace)).await).unwrap();
        compare::workspace_views(&*node.store, &node.workspace, &fold).await.unwrap();
    });
}

#[test]
fn token_revoked_after_an_actor_restart_keeps_its_fields() {
    LocalNode::run(async |node| {
        let ann = user_id("ann");
        let log = Context::user(&node.workspace, &ann);
        let hash = "h".to_owned();
        let scopes = vec!["chat:write".to_owned()];
        let issue = Operation::IssueToken { hash: hash.clone(), kind: TokenKind::Bot, scopes };
        node.system(log.clone(), issue).await.unwrap();
        node.panic(&log.channel.to_string());
        let revoke = Operation::RevokeToken { hash: hash.clone() };
        node.system(log.clone(), revoke).await.unwrap();
        assert!(node.store.token(&hash).await.unwrap().unwrap().revoked);
        let fold = UserFold::of(&node.events(&log).await).unwrap();
        compare::user_views(&*node.store, &node.workspace, &ann, &fold).await.unwrap();
        let never = Command::system("", Operation::RevokeToken { hash: "never issued".into() });
        let refused = node.context.execute(log, never).await.unwrap_err();
        assert_eq!(refused, Refusal::Named("token_not_found"));
    });
}

#[test]
fn nodes_that_start_together_on_an_empty_store_make_one_demo() {
    on_real_time(Box::new(|host| {
        Box::pin(async {
            let node = LocalNode::start(host, MemoryStore::new(), LocalNode::config()).await;
            let store = &node.store;
            try_join(bootstrap(&node.context), bootstrap(&node.context)).await.unwrap();
            let workspaces = store.workspaces().await.unwrap();
            assert_eq!(workspaces.len(), 1);
            let users = store.users(&workspaces[0].0, None, 9).await.unwrap().rows;
            let channels = store.conversations(&workspaces[0].0, None, 9).await.unwrap().rows;
            assert_eq!((users.len(), channels.len()), (1, 2));
        })
    }));
}
