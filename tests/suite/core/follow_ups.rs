//! Follow-ups (commands that an event triggers in other logs) run exactly once, despite failures.

use super::rig::{Rig, user_id};
use actors_context::Context;
use actors_conversations::create_conversation::{self, NewConversation};
use actors_model::command::{Command, Operation};
use proto::id::{ChannelId, ConversationId};
use proto::refusal::Refusal;
use proto::v1::ConversationKind;
use proto::v1::event::Body;
use simulations::world::hooked_store::{AppendBlocker, AppendMode};
use std::time::Duration;

#[test]
fn follow_ups_run_after_a_channel_panic_without_subscribers() {
    Rig::run(async |rig| {
        let members: Vec<String> = (10..50).map(|number| format!("p{number}")).collect();
        let members: Vec<&str> = members.iter().map(String::as_str).collect();
        rig.create_workspace(&rig.workspace, &members).await;
        let channel = rig.channel("general", &members).await;
        let text: String = members.iter().map(|name| format!("<@{}> ", user_id(name))).collect();
        let posted = rig.post_as("p10", &channel, &text).await;
        rig.panic(&channel);
        for name in &members[1..] {
            let log = Context::user(&rig.workspace, &user_id(name));
            let mentions = async || {
                let events = rig.store.log(&log, 0, 100).await.unwrap().events;
                let of_it = |body: &Body| matches!(body, Body::Mentioned(m) if m.target_us == posted.us);
                events.iter().filter(|event| event.body.as_ref().is_some_and(of_it)).count()
            };
            rig.until(&format!("{name} is notified"), async || mentions().await > 0).await;
            assert_eq!(mentions().await, 1, "{name} is notified once");
        }
    });
}

#[test]
fn name_stays_taken_if_the_workspace_actor_restarts_during_a_rename() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::Conversation(_)));
    Rig::run_with_hook(Rig::config(), &held, async |rig| {
        let channel = rig.channel("before", &["ann"]).await;
        held.set_mode(AppendMode::Wait);
        let log = Context::workspace(&rig.workspace);
        let id = ConversationId::parse(&channel).unwrap();
        let rename = Operation::RenameConversation { channel: id, name: "after".into() };
        rig.context.execute(log.clone(), Command::system("", rename)).await.unwrap();
        rig.panic(&log.channel.to_string());
        let take = |name: &str| {
            let channel = ConversationId::parse(&rig.context.mint('C')).unwrap();
            let (kind, members) = (ConversationKind::Public, vec![user_id("ann")]);
            Command::system("", Operation::AddConversation { channel, name: name.into(), kind, members })
        };
        let refused = rig.context.execute(log.clone(), take("after")).await.unwrap_err();
        assert_eq!(refused, Refusal::Named("name_taken"));
        rig.context.execute(log, take("before")).await.expect("the old name is free again");
        held.set_mode(AppendMode::Pass);
    });
}

#[test]
fn opening_a_conversation_waits_for_every_member_if_the_dispatcher_created_it() {
    let held = AppendBlocker::new(|log| log.channel == ChannelId::User(user_id("bob")));
    Rig::run_with_hook(Rig::config(), &held, async |rig| {
        let (ann, bob, kind) = (user_id("ann"), user_id("bob"), ConversationKind::Im);
        let members = vec![ann.clone(), bob.clone()];
        let channel = proto::id::direct(&rig.workspace, &members);
        let plan =
            NewConversation { channel: channel.clone(), name: String::new(), kind, members: members.clone() };
        held.set_mode(AppendMode::Wait);
        let add = Operation::AddConversation { channel, name: String::new(), kind, members };
        rig.context.execute(Context::workspace(&rig.workspace), Command::system("", add)).await.unwrap();
        rig.until("the dispatcher reaches bob's log", async || held.waiting() > 0).await;

        let mut opening = Box::pin(create_conversation::open(&rig.context, &rig.workspace, Some(&ann), plan));
        assert!(rig.context.host.timeout(Duration::from_millis(100), &mut opening).await.is_err());
        held.set_mode(AppendMode::Pass);
        opening.await.unwrap();
        assert_eq!(rig.store.joined(&rig.workspace, &bob, None, 10).await.unwrap().rows.len(), 1);
    });
}
