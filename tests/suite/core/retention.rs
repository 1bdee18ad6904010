//! Retention passes: which setting applies, threads, and imports in progress.

use crate::prelude::in_process::*;
use actors_retention::Retention;
use proto::v1;

async fn set(node: &LocalNode, workspace: &str, period: &str) -> String {
    let args = json!({ "workspace": workspace, "period": period });
    node.admin("retention.set", args).await["in_force"].str().to_owned()
}

async fn messages(node: &LocalNode, channel: &str) -> usize {
    node.store.messages(&node.log(channel), everything(1000)).await.unwrap().len()
}

/// Waits until everything that was written so far is older than a second.
async fn age(node: &LocalNode) {
    let then = node.context.host.now_us() + 1_100_000;
    node.until("a second passes", async || node.context.host.now_us() > then).await;
}

#[test]
fn only_the_workspace_with_a_period_loses_messages() {
    LocalNode::run_with(Config { retention_hours: 48, ..LocalNode::config() }, async |node| {
        let own = node.workspace.as_str();
        let (other, _) = node.user_of_other_workspace().await;
        let channel = node.channel_of("team", &["ann"]).await;
        let parent_us = node.post_as("ann", &channel, "secret").await.us;
        let reply = reply_op(parent_us, "secret", true);
        let react = Operation::React { target_us: parent_us, name: "wave".into() };
        for verb in [reply, react.clone(), Operation::Archive] {
            node.apply("ann", &channel, verb).await;
        }
        age(node).await;
        let mut retention = Retention::new(node.context.clone());
        set(node, other.as_str(), "1s").await;
        for (period, in_force) in [("forever", "forever"), ("default", "2d"), ("1h", "1h")] {
            assert_eq!(set(node, own, period).await, in_force);
            retention.pass().await;
            assert_eq!(messages(node, &channel).await, 3, "{period}");
        }

        let log = node.log(&channel);
        assert!(format!("{:?}", node.store.log(&log, 0, 1000).await.unwrap()).contains("secret"));
        assert_eq!(node.store.reactions(&log, 0, u64::MAX).await.unwrap().len(), 1);
        set(node, own, "1s").await;
        retention.pass().await;
        let tail = node.tail(&channel).await;
        assert_eq!(messages(node, &channel).await, 0);
        assert_eq!(node.store.reactions(&log, 0, u64::MAX).await, Ok(Vec::new()));
        assert!(!format!("{:?}", node.store.log(&log, 0, 1000).await.unwrap()).contains("secret"));
        retention.pass().await;
        assert_eq!(node.tail(&channel).await, tail, "a pass that finds nothing writes nothing");
        node.apply("ann", &channel, Operation::Unarchive).await;
        let refusal = node.execute_as("ann", &channel, react).await.unwrap_err();
        assert_eq!(refusal.code(), "message_not_found", "the owner's memory does not bring it back");
    });
}

#[test]
fn a_conversation_is_left_alone_while_its_import_advances() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        node.apply("ann", &channel, post_op("old")).await;
        age(node).await;
        set(node, node.workspace.as_str(), "1s").await;
        let mut retention = Retention::new(node.context.clone());
        for user in ["U0000000001", "U0000000002"] {
            let what = Box::new(Body::Joined(v1::Joined { user: user.into(), inviter: String::new() }));
            let import = Command::system("", Operation::Import { at_us: 0, after_us: 0, what });
            assert!(node.context.execute(node.log(&channel), import).await.unwrap().seq > 0);
            retention.pass().await;
            assert_eq!(messages(node, &channel).await, 1);
        }
        retention.pass().await;
        assert_eq!(messages(node, &channel).await, 0);
    });
}

#[test]
fn a_pass_reads_nothing_for_workspaces_with_nothing_due() {
    let reads = ReadCounter::default();
    let store = MemoryStore::new();
    LocalNode::run_over(LocalNode::config(), store.clone(), async |node| {
        // The node's other jobs are not counted.
        let mut context = node.context.clone();
        context.store = Arc::new(HookedStore::new(store.clone(), reads.clone()));
        let mut retention = Retention::new(context);
        for numbers in [0..3, 3..30] {
            for number in numbers {
                let workspace = WorkspaceId::parse(&format!("T1{number:09}")).unwrap();
                node.create_workspace(&workspace, &[]).await;
                set(node, workspace.as_str(), ["90d", "forever"][number % 2]).await;
            }
            retention.pass().await;
            reads.take();
            retention.pass().await;
            assert_eq!(reads.take(), [("due_in", 1), ("item", 1)].into());
        }
    });
}

#[test]
fn pins_and_stars_of_expired_messages_free_their_places() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let target_us = proto::ts::parse(&node.post(&ann, &channel, "old").await).unwrap();
        let tea = Context::conversation(&ann.ids().0, &channel.parse().unwrap());
        let star = What::Star(v1::Star { channel: channel.clone(), target_us });
        for (log, what) in [(ann.log(), star), (tea.clone(), What::Pin(v1::Pin { target_us }))] {
            for id in 0..actors_api::items::ITEMS_MAX {
                node.context
                    .put_item(&log, &id.to_string(), what.clone(), PutCondition::Absent)
                    .await
                    .unwrap();
            }
        }
        let new = json!({ "channel": channel, "timestamp": node.post(&ann, &channel, "new").await });
        for method in ["stars.add", "pins.add"] {
            assert_eq!(node.answer(&ann, method, new.clone()).await["error"], "limit_reached");
        }
        // A retention pass sends this command.
        node.system(tea, Operation::Delete { target_us }).await.unwrap();
        for method in ["stars.add", "pins.add"] {
            node.ok(&ann, method, new.clone()).await;
        }
    });
}
