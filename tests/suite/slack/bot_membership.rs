//! A bot reads the content of a public channel only while it is a member. Users need not be members.

use crate::prelude::*;

/// Appears in all content of the channel.
const SECRET: &str = "xyzzy";

#[test]
fn bot_reads_messages_pins_bookmarks_and_files_only_as_a_member() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bob = node.person("bob").await;
        let bot = node.bot("helper").await;
        let channel = node.channel(&ann, "tea").await;
        let ts = node.post(&ann, &channel, SECRET).await;
        let upload = json!({ "content": SECRET, "filename": SECRET, "channels": channel });
        let file = node.ok(&ann, "files.upload", upload).await["file"]["id"].clone();
        let args =
            json!({ "channel": channel, "channel_id": channel, "timestamp": ts, "ts": ts, "file": file });
        let message = json!({ "channel": channel, "timestamp": ts });
        node.ok(&ann, "pins.add", message.clone()).await;
        let link =
            json!({ "channel_id": channel, "title": SECRET, "type": "link", "link": "https://a.example/" });
        node.ok(&ann, "bookmarks.add", link).await;
        let reads = [
            ("conversations.history", "not_in_channel"),
            ("conversations.replies", "not_in_channel"),
            ("pins.list", "not_in_channel"),
            ("bookmarks.list", "not_in_channel"),
            ("reactions.get", "not_in_channel"),
            ("files.list", "not_in_channel"),
            ("files.info", "file_not_found"),
        ];
        node.ok(&bot, "conversations.join", json!({ "channel": channel })).await;
        node.ok(&bot, "stars.add", message.clone()).await;
        for (method, _) in reads {
            for reader in [&bob, &bot] {
                let response = node.answer(reader, method, args.clone()).await;
                assert!(response.to_string().contains(SECRET), "{method}: {response}");
            }
        }
        node.ok(&bot, "conversations.leave", json!({ "channel": channel })).await;
        for (method, error) in reads {
            node.refuses(&bot, method, args.clone(), error).await;
        }
        assert_eq!(node.ok(&bot, "stars.list", json!({})).await["items"], json!([]));
        node.refuses(&bot, "stars.add", message, "not_in_channel").await;
    });
}
