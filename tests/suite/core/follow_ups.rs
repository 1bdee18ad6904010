//! Follow-ups (commands that an event triggers in other logs) run exactly once, despite failures.

use crate::prelude::in_process::*;
use actors_conversations::create_conversation::{self, NewConversation};

#[test]
fn follow_ups_run_after_a_channel_panic_without_subscribers() {
    LocalNode::run(async |node| {
        let members: Vec<String> = (10..50).map(|number| format!("p{number}")).collect();
        let members: Vec<&str> = members.iter().map(String::as_str).collect();
        node.create_workspace(&node.workspace, &members).await;
        let channel = node.channel_of("general", &members).await;
        let text: String = members.iter().map(|name| format!("<@{}> ", user_id(name))).collect();
        let posted = node.post_as("p10", &channel, &text).await;
        node.panic(&channel);
        for name in &members[1..] {
            let mentions = async || super::mentions(node, name, posted.us).await;
            node.until(&format!("{name} is notified"), async || mentions().await > 0).await;
            assert_eq!(mentions().await, 1, "{name} is notified once");
        }
    });
}

#[test]
fn name_stays_taken_if_the_workspace_actor_restarts_during_a_rename() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::Conversation(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let channel = node.channel_of("before", &["ann"]).await;
        held.set_mode(AppendMode::Wait);
        let log = Context::workspace(&node.workspace);
        let id = ConversationId::parse(&channel).unwrap();
        let rename = Operation::RenameConversation { channel: id, name: "after".into() };
        node.system(log.clone(), rename).await.unwrap();
        node.panic(&log.channel.to_string());
        let take = |name: &str| {
            let channel = ConversationId::parse(&node.context.mint('C')).unwrap();
            let kind = ConversationKind::Public;
            let members = vec![user_id("ann")];
            Command::system("", Operation::AddConversation { channel, name: name.into(), kind, members })
        };
        let refused = node.context.execute(log.clone(), take("after")).await.unwrap_err();
        assert_eq!(refused, Refusal::Named("name_taken"));
        node.context.execute(log, take("before")).await.expect("the old name is free again");
        held.set_mode(AppendMode::Pass);
    });
}

#[test]
fn opening_a_conversation_waits_for_every_member_if_the_dispatcher_created_it() {
    let held = AppendBlocker::new(|log| log.channel == ChannelId::User(user_id("bob")));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let ann = user_id("ann");
        let bob = user_id("bob");
        let kind = ConversationKind::Im;
        let members = vec![ann.clone(), bob.clone()];
        let channel = proto::id::direct(&node.workspace, &members);
        let plan =
            NewConversation { channel: channel.clone(), name: String::new(), kind, members: members.clone() };
        held.set_mode(AppendMode::Wait);
        let add = Operation::AddConversation { channel, name: String::new(), kind, members };
        node.system(Context::workspace(&node.workspace), add).await.unwrap();
        node.until("the dispatcher reaches bob's log", async || held.waiting() > 0).await;

        let mut opening =
            Box::pin(create_conversation::open(&node.context, &node.workspace, Some(&ann), plan));
        assert!(node.context.host.timeout(Duration::from_millis(100), &mut opening).await.is_err());
        held.set_mode(AppendMode::Pass);
        opening.await.unwrap();
        assert_eq!(node.store.joined(&node.workspace, &bob, None, 10).await.unwrap().rows.len(), 1);
    });
}
