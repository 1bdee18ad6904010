//! RTM connections: the events that a bot receives, and the frames that it may send.

use crate::prelude::in_process::*;

#[test]
fn bot_receives_messages_and_replies() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let channel = node.channel(&ann, "tea").await;
        node.ok(&bot, "conversations.join", json!({ "channel": channel })).await;
        let mut socket = node.rtm(&bot).await;
        let mut ann_socket = node.rtm(&ann).await;
        let ts = node.post(&ann, &channel, "hello?").await;
        let received = socket.until("message").await;
        assert_fields(&received, json!({ "text": "hello?", "user": ann.id, "ts": ts }));
        let id = socket.request(json!({ "type": "message", "channel": channel, "text": "hello!" })).await;
        let ack = socket.find(|frame| frame["reply_to"] == id).await;
        assert_fields(&ack, json!({ "ok": true, "text": "hello!" }));
        let received = ann_socket.find(|frame| frame["text"] == "hello!").await;
        assert_fields(&received, json!({ "user": bot.id, "ts": ack["ts"] }));
        assert!(received["bot_id"].is_string(), "a bot's RTM message carries its bot_id: {received}");
        let reply = json!({ "type": "message", "channel": channel, "text": "in thread", "thread_ts": ts });
        let id = socket.request(reply).await;
        socket.find(|frame| frame["reply_to"] == id && frame["ok"] == true).await;
        let news = ann_socket.find(|frame| frame["subtype"] == "message_replied").await;
        assert_fields(&news["message"], json!({ "ts": ts, "reply_count": 1 }));
    });
}

#[test]
fn every_message_change_sends_an_event() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let mut socket = node.rtm(&bob).await;
        let ts = node.post(&ann, &channel, "one").await;
        node.ok(&ann, "chat.update", json!({ "channel": channel, "ts": ts, "text": "two" })).await;
        let wave = json!({ "channel": channel, "timestamp": ts, "name": "wave" });
        node.ok(&bob, "reactions.add", wave.clone()).await;
        node.ok(&bob, "reactions.remove", wave).await;
        node.ok(&ann, "chat.delete", json!({ "channel": channel, "ts": ts })).await;
        let changed = socket.find(|frame| frame["subtype"] == "message_changed").await;
        assert_eq!(changed["message"]["text"], "two");
        assert_eq!(changed["previous_message"]["text"], "one");
        assert_eq!((&changed["message"]["ts"], &changed["hidden"]), (&json!(ts), &json!(true)));
        let added = socket.until("reaction_added").await;
        assert_eq!((&added["reaction"], &added["item"]["ts"]), (&json!("wave"), &json!(ts)));
        assert_eq!(added["item_user"], *ann.id);
        socket.until("reaction_removed").await;
        let deleted = socket.find(|frame| frame["subtype"] == "message_deleted").await;
        assert_eq!(deleted["deleted_ts"], ts);
        assert_eq!(deleted["previous_message"]["text"], "two");
    });
}

#[test]
fn existing_connections_receive_new_conversations() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut socket = node.rtm(&bob).await;
        let channel = node.channel(&ann, "tea").await;
        let created = socket.until("channel_created").await;
        assert_fields(&created["channel"], json!({ "id": channel, "name": "tea" }));
        node.invite(&ann, &channel, &bob.id).await;
        let joined = socket.until("channel_joined").await;
        assert_fields(&joined["channel"], json!({ "id": channel, "is_member": true }));
        node.post(&ann, &channel, "welcome").await;
        socket.find(|frame| frame["text"] == "welcome").await;
        let direct = node.ok(&ann, "chat.postMessage", json!({ "channel": bob.id, "text": "psst" })).await;
        let im = socket.until("im_created").await;
        assert_eq!((&im["channel"]["id"], &im["user"]), (&direct["channel"], &json!(ann.id)));
        socket.find(|frame| frame["text"] == "psst").await;
        let private = node.private_channel(&ann, "hidden").await;
        node.invite(&ann, &private, &bob.id).await;
        let next = socket.next().await;
        assert_eq!(next["type"], "group_joined", "a private channel is not announced before the invitation");
        assert_eq!(next["channel"]["id"], private);
        node.ok(&bob, "conversations.leave", json!({ "channel": channel })).await;
        let left = socket.until("channel_left").await;
        assert_eq!(left["channel"], *channel);
        let marked = node.post(&ann, im["channel"]["id"].str(), "read me").await;
        node.ok(&bob, "conversations.mark", json!({ "channel": im["channel"]["id"], "ts": marked })).await;
        let mark = socket.until("im_marked").await;
        assert_fields(&mark, json!({ "ts": marked, "unread_count": 0 }));
    });
}

#[test]
fn invalid_messages_get_an_error_code_and_text() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let foreign = node.channel(&bob, "tea").await;
        let own = node.channel(&ann, "own").await;
        let mut rtm = node.rtm(&ann).await;
        let cases = [
            (json!({ "channel": own }), "message text is missing"),
            (json!({ "channel": own, "text": "" }), "message text is missing"),
            (json!({ "text": "x" }), "channel_not_found"),
            (json!({ "channel": "C0000000000", "text": "x" }), "channel_not_found"),
            (json!({ "channel": foreign, "text": "x" }), "not_in_channel"),
            (json!({ "channel": own, "text": "x".repeat(1001) }), "msg_too_long"),
            (json!({ "channel": own, "text": "x", "thread_ts": "1.5" }), "thread_not_found"),
        ];
        for (frame, msg) in cases {
            let id = rtm.request(frame.with(json!({ "type": "message" }))).await;
            let answer = rtm.find(|answer| answer["reply_to"] == id).await;
            assert_eq!((&answer["ok"], &answer["error"]["msg"]), (&json!(false), &json!(msg)), "{frame}");
            assert!(answer["error"]["code"].is_i64(), "typed clients read a number");
        }
        let id = rtm.request(json!({ "type": "ping", "timestamp": 5 })).await;
        let pong = rtm.until("pong").await;
        assert_eq!(pong, json!({ "type": "pong", "reply_to": id, "timestamp": 5 }));
        rtm.send(&json!({ "type": "message", "channel": own, "text": "no id" })).await;
        let ack = rtm.find(|frame| frame["ok"] == true).await;
        assert_eq!((ack.get("reply_to"), &ack["text"]), (None, &json!("no id")));
    });
}

#[test]
fn oversized_frame_closes_the_connection_with_an_error() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let mut rtm = node.rtm(&ann).await;
        rtm.send(&json!({ "type": "ping", "note": "x".repeat(16 * 1024) })).await;
        assert_eq!(rtm.next().await["error"]["msg"], "frame is longer than 16384 bytes");
        assert_eq!(rtm.next_unchecked().await, None);
    });
}

#[test]
fn typing_is_sent_only_to_other_users() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let mut one = node.rtm(&ann).await;
        let mut other = node.rtm(&bob).await;
        one.send(&json!({ "id": 9, "type": "typing", "channel": channel })).await;
        let typed = other.until("user_typing").await;
        assert_fields(&typed, json!({ "user": ann.id, "channel": channel }));
        node.post(&ann, &channel, "done").await;
        let next = one.next().await;
        assert_eq!(next["text"], "done", "the typing user gets no typing event: {next}");
    });
}

#[test]
fn own_messages_reach_other_devices_but_are_not_echoed() {
    let held = AppendBlocker::new(|log| log.channel.conversation().is_some());
    LocalNode::acme_with_hook(&held, async |node| {
        let ann = node.person("ann").await;
        let channel = node.channel(&ann, "tea").await;
        let quiet = node.channel(&ann, "coffee").await;
        let mut one = node.rtm(&ann).await;
        let mut other = node.rtm(&ann).await;
        let say_in =
            |channel: &str, text: &str| json!({ "type": "message", "channel": channel, "text": text });
        let say = |text: &str| say_in(&channel, text);
        held.set_mode(AppendMode::Wait);
        for text in ["1", "2", "3"] {
            one.request(say(text)).await;
        }
        // This message is refused while the others are in flight to another channel, and must not affect them.
        let long = one.request(say_in(&quiet, &"x".repeat(1001))).await;
        let refused = one.next().await;
        assert_fields(&refused, json!({ "reply_to": long, "ok": false }));
        held.set_mode(AppendMode::Pass);
        let mut acked = Vec::new();
        while acked.len() < 3 {
            let next = one.next().await;
            assert_ne!(next["type"], "message", "the connection received its own message");
            acked.extend((next["ok"] == true).then(|| next["text"].clone()));
        }
        assert_eq!(acked, ["1", "2", "3"]);
        node.post(&ann, &channel, "done").await;
        assert_eq!(one.until("message").await["text"], "done");
        for text in ["1", "2", "3", "done"] {
            assert_eq!(other.until("message").await["text"], text);
        }
    });
}

#[test]
fn queued_message_is_posted_after_its_sender_disconnects() {
    let held = AppendBlocker::new(|log| log.channel.conversation().is_some());
    LocalNode::acme_with_hook(&held, async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut script = node.rtm(&ann).await;
        let mut socket = node.rtm(&ann).await;
        held.set_mode(AppendMode::Wait);
        // The second message is too long, but is refused only once the first is durable. Until then the third is out of
        // order.
        for text in ["first", &"x".repeat(1001), "third"] {
            script.request(json!({ "type": "message", "channel": channel, "text": text })).await;
        }
        script.request(json!({ "type": "ping" })).await;
        script.until("pong").await;
        drop(script);
        held.set_mode(AppendMode::Pass);
        for text in ["first", "third"] {
            assert_eq!(socket.until("message").await["text"], text);
        }
    });
}
