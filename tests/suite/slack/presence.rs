//! Presence: `users.getPresence`, `users.setPresence` and RTM presence subscriptions.

use crate::prelude::*;

/// Returns the next presence change of this user, skipping those of other users.
async fn next_presence(rtm: &mut SlackSocket, of: &SlackUser) -> Value {
    let about = |frame: &Value| frame["type"] == "presence_change" && frame["user"] == of.id.as_str();
    rtm.find(about).await["presence"].clone()
}

async fn presence(node: &LocalNode, asker: &SlackUser, of: &SlackUser) -> Value {
    node.ok(asker, "users.getPresence", json!({ "user": of.id })).await["presence"].clone()
}

/// Waits until each of these users has been reported with this presence.
async fn wait_for_presence(rtm: &mut SlackSocket, all: &[&SlackUser], presence: &str) {
    let mut open: Vec<&str> = all.iter().map(|person| person.id.as_str()).collect();
    while !open.is_empty() {
        let frame = rtm.until("presence_change").await;
        open.retain(|id| !(frame["user"] == *id && frame["presence"] == presence));
    }
}

#[test]
fn users_and_bots_are_active_while_they_have_a_connection() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bob = node.person("bob").await;
        let robo = node.bot("robo").await;
        let mut socket = node.rtm(&ann).await;
        socket.send(&json!({ "type": "presence_sub", "ids": [bob.id, robo.id] })).await;
        wait_for_presence(&mut socket, &[&bob, &robo], "away").await;
        assert_eq!(presence(node, &ann, &bob).await, "away");
        let one = node.rtm(&bob).await;
        let bot = node.rtm(&robo).await;
        wait_for_presence(&mut socket, &[&bob, &robo], "active").await;
        assert_eq!(presence(node, &ann, &bob).await, "active");
        let other = node.rtm(&bob).await;
        drop((one, bot));
        wait_for_presence(&mut socket, &[&robo], "away").await;
        assert_eq!(presence(node, &ann, &bob).await, "active", "there is a connection left");
        drop(other);
        assert_eq!(next_presence(&mut socket, &bob).await, "away", "the next change is to away");
        assert_eq!(presence(node, &ann, &bob).await, "away");
    });
}

#[test]
fn manual_away_lasts_until_reset_and_only_the_user_sees_details() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut socket = node.rtm(&ann).await;
        let mut own = node.rtm(&bob).await;
        socket.send(&json!({ "type": "presence_sub", "ids": [bob.id] })).await;
        assert_eq!(next_presence(&mut socket, &bob).await, "active");
        let mut reported = "active";
        for (requested, is) in [("away", "away"), ("away", "away"), ("auto", "active"), ("active", "active")]
        {
            node.ok(&bob, "users.setPresence", json!({ "presence": requested })).await;
            let answer = node.ok(&bob, "users.getPresence", json!({})).await;
            assert_fields(&answer, json!({ "presence": is, "online": true, "manual_away": is == "away" }));
            // A session skips a state that changes again before it is read.
            if std::mem::replace(&mut reported, is) != is {
                assert_eq!(next_presence(&mut socket, &bob).await, is);
            }
        }
        let received = [own.until("manual_presence_change").await, own.until("manual_presence_change").await];
        assert_eq!(received.map(|frame| frame["presence"].clone()), ["away", "active"]);
        assert_eq!(presence(node, &ann, &bob).await, "active");
        node.refuses(&bob, "users.setPresence", json!({ "presence": "asleep" }), "invalid_presence").await;
        node.refuses(&bob, "users.getPresence", json!({ "user": "U0000000000" }), "user_not_found").await;
        let others = node.ok(&ann, "users.getPresence", json!({ "user": bob.id })).await;
        assert_eq!(
            others,
            json!({ "ok": true, "presence": "active" }),
            "other users' connection details are not shown"
        );
    });
}

#[test]
fn presence_sub_replaces_the_list_and_presence_query_responds_once() {
    LocalNode::acme(async |node| {
        let [ann, bob, eve] = node.people(["ann", "bob", "eve"]).await;
        let mut socket = node.rtm(&ann).await;
        socket.send(&json!({ "type": "presence_sub", "ids": [bob.id] })).await;
        assert_eq!(next_presence(&mut socket, &bob).await, "away");
        socket.send(&json!({ "type": "presence_query", "ids": [eve.id] })).await;
        assert_eq!(next_presence(&mut socket, &eve).await, "away");
        socket.send(&json!({ "type": "presence_sub", "ids": [ann.id, "no id"] })).await;
        assert_eq!(next_presence(&mut socket, &ann).await, "active", "one may watch oneself");
        let _bob = node.rtm(&bob).await;
        let _eve = node.rtm(&eve).await;
        let many: Vec<String> = (0..1001).map(|number| format!("U{number}")).collect();
        let id = socket.request(json!({ "type": "presence_sub", "ids": many })).await;
        let refused = socket.next().await;
        assert_eq!((&refused["reply_to"], &refused["error"]["msg"]), (&json!(id), &json!("too_many_users")));
        socket.send(&json!({ "type": "presence_query", "ids": [eve.id] })).await;
        let next = socket.next().await;
        assert_eq!(next, json!({ "type": "presence_change", "user": eve.id, "presence": "active" }));
    });
}

#[test]
fn batch_aware_clients_get_batched_presence_frames() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut socket = node.rtm_with(&ann, json!({ "batch_presence_aware": "1" })).await;
        socket.send(&json!({ "type": "presence_query", "ids": [bob.id] })).await;
        let received = socket.until("presence_change").await;
        assert_eq!(received, json!({ "type": "presence_change", "users": [bob.id], "presence": "away" }));
    });
}
