//! Follow-ups (commands that an event triggers in other logs) run exactly once, despite failures.

use super::rig::{Rig, user_id};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use proto::id::{ChannelId, ConversationId};
use proto::refusal::Refusal;
use proto::v1::ConversationKind;
use proto::v1::event::Body;
use simulations::world::hooked_store::{AppendBlocker, AppendMode};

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
