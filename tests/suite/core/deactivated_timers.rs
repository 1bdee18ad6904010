//! A deactivated user's timer must not post, even if it fires before its item is stored.

use crate::prelude::*;
use actors_access::deactivation;
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use proto::id::ChannelId;
use proto::v1::item_row::What;
use proto::v1::{Content, ItemRow, Scheduled};
use simulations::world::hooked_store::{AppendBlocker, AppendMode};

#[test]
fn a_message_that_is_due_before_it_is_stored_is_cancelled() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let (context, channel) = (&node.context, node.channel_of("general", &["ann"]).await);
        let log = Context::user(&node.workspace, &user_id("ann"));
        deactivation::deactivate(context, &node.workspace, &user_id("ann")).await.unwrap();
        let tail = node.tail(&channel).await;

        let content = Some(Content { text: "late".into(), ..Content::default() });
        let (channel_id, post_at_us) = (channel.clone(), context.host.now_us());
        let scheduled = Scheduled { channel: channel_id, content, post_at_us, ..Scheduled::default() };
        let item = ItemRow { what: Some(What::Scheduled(scheduled)), ..ItemRow::default() };
        let keep = Operation::Keep { id: "due".into(), item, when: PutCondition::Absent };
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
