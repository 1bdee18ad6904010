//! Actors that are activated before their aggregate exists, or reactivated after a failure. They read missing rows from
//! the store, and the views still match the logs.

use super::rig::{Rig, me, post_op, user_id};
use actors::node::Node;
use actors_admin::bootstrap;
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_model::command::{Command, Operation};
use actors_store::Store;
use actors_store::memory::MemoryStore;
use cells_machine::{Machine, Threads};
use futures::future::try_join;
use proto::id;
use proto::refusal::Refusal;
use proto::v1::TokenKind;
use simulations::fold::{UserFold, WorkspaceFold, compare};
use std::sync::Arc;

#[test]
fn direct_conversation_used_before_creation_records_its_creator() {
    Rig::run(async |rig| {
        let (ann, bob) = (user_id("ann"), user_id("bob"));
        let channel = id::direct(&rig.workspace, &[ann.clone(), bob.clone()]);
        let early = rig.execute_as("bob", channel.as_str(), post_op("hello?")).await;
        assert_eq!(early.unwrap_err(), Refusal::Named("channel_not_found"));
        let opened =
            create_conversation::open_direct(&rig.context, &rig.login("ann"), std::slice::from_ref(&bob))
                .await;
        assert_eq!(opened.unwrap().channel, channel);
        let row = rig.store.conversation(&rig.workspace, &channel).await.unwrap().unwrap();
        assert_eq!(row.creator, ann.as_str());
        let events = rig.store.log(&Context::workspace(&rig.workspace), 0, 100).await.unwrap().events;
        let fold = WorkspaceFold::of(&events).unwrap();
        compare::workspace_views(&*rig.store, &rig.workspace, &fold).await.unwrap();
    });
}

#[test]
fn token_revoked_after_an_actor_restart_keeps_its_fields() {
    Rig::run(async |rig| {
        let ann = user_id("ann");
        let log = Context::user(&rig.workspace, &ann);
        let (hash, scopes) = ("h".to_owned(), vec!["chat:write".to_owned()]);
        let issue = Operation::IssueToken { hash: hash.clone(), kind: TokenKind::Bot, scopes };
        rig.context.execute(log.clone(), Command::system("", issue)).await.unwrap();
        rig.panic(&log.channel.to_string());
        let revoke = Operation::RevokeToken { hash: hash.clone() };
        rig.context.execute(log.clone(), Command::system("", revoke)).await.unwrap();
        assert!(rig.store.token(&hash).await.unwrap().unwrap().revoked);
        let fold = UserFold::of(&rig.store.log(&log, 0, 100).await.unwrap().events).unwrap();
        compare::user_views(&*rig.store, &rig.workspace, &ann, &fold).await.unwrap();
        let never = Command::system("", Operation::RevokeToken { hash: "never issued".into() });
        let refused = rig.context.execute(log, never).await.unwrap_err();
        assert_eq!(refused, Refusal::Named("token_not_found"));
    });
}

#[test]
fn nodes_that_start_together_on_an_empty_store_make_one_demo() {
    let machine = Machine::start(Threads::default()).unwrap();
    machine.block_on(async {
        let (store, host) = (Arc::new(MemoryStore::new()), machine.host());
        let node = Node::start(host, store.clone(), store.clone(), Rig::config(), me()).await.unwrap();
        try_join(bootstrap(&node.context), bootstrap(&node.context)).await.unwrap();
        let workspaces = store.workspaces().await.unwrap();
        assert_eq!(workspaces.len(), 1);
        let users = store.users(&workspaces[0].0, None, 9).await.unwrap().rows;
        let channels = store.conversations(&workspaces[0].0, None, 9).await.unwrap().rows;
        assert_eq!((users.len(), channels.len()), (1, 2));
    });
}
