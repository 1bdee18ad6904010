//! A deactivated user's timer must not post, even if it fires before its item is stored.

use crate::prelude::in_process::*;
use actors_access::deactivation;
use proto::v1::Scheduled;

#[test]
fn a_message_that_is_due_before_it_is_stored_is_cancelled() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let context = &node.context;
        let channel = node.channel_of("general", &["ann"]).await;
        let log = node.user_log("ann");
        deactivation::deactivate(context, &node.workspace, &user_id("ann")).await.unwrap();
        let tail = node.tail(&channel).await;

        let content = Some(text_content("late"));
        let post_at_us = context.host.now_us();
        let scheduled = Scheduled { channel: channel.clone(), content, post_at_us, ..Scheduled::default() };
        let keep = keep_op("due", What::Scheduled(scheduled), PutCondition::Absent);
        held.set_mode(AppendMode::Wait);
        let release = async {
            node.until("the item is being written", async || held.waiting() > 0).await;
            // The timer is already set. Let it fire before the append ends.
            context.host.sleep(Duration::from_millis(50)).await;
            held.set_mode(AppendMode::Pass);
        };
        tokio::join!(context.execute(log.clone(), Command::system("", keep)), release).0.unwrap();

        node.until("nothing is due", async || context.store.due(&log).await.unwrap().dues.is_empty()).await;
        assert_eq!(node.tail(&channel).await, tail);
    });
}
