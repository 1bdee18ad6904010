//! `rtm.start`: the workspace snapshot that older clients load.

use crate::prelude::*;

/// Returns the entry with this id from one of the snapshot's lists.
fn find_in_list(state: &Value, list: &str, id: &Value) -> Value {
    let all = state[list].as_array().unwrap_or_else(|| panic!("{list}"));
    all.iter().find(|one| one["id"] == *id).cloned().unwrap_or_else(|| panic!("no {id} in {list}"))
}

#[test]
fn returns_everything_that_the_caller_can_see() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bob = node.person("bob").await;
        let robo = node.bot("robo").await;
        let tea = json!(node.channel(&ann, "tea").await);
        let hidden = json!(node.private_channel(&ann, "hidden").await);
        let direct = json!(node.direct(&ann, &robo.id).await);
        let all = json!({ "users": [bob.id, robo.id] });
        let several = node.ok(&ann, "conversations.open", all).await["channel"]["id"].take();
        let group = node.ok(&ann, "usergroups.create", json!({ "name": "Sippers" })).await;
        let group = group["usergroup"]["id"].clone();
        node.ok(&ann, "usergroups.users.update", json!({ "usergroup": group, "users": ann.id })).await;
        let state = node.ok(&ann, "rtm.start", json!({})).await;
        let listed = [("channels", &tea), ("groups", &hidden), ("ims", &direct), ("mpims", &several)];
        for (list, id) in listed {
            assert_eq!(find_in_list(&state, list, id)["id"], *id);
        }
        assert_eq!(find_in_list(&state, "users", &json!(robo.id))["is_bot"], true);
        assert_eq!(state["bots"][0]["name"], "robo");
        assert_eq!(state["subteams"]["self"], json!([group]));
        assert_eq!(state["subteams"]["all"][0]["name"], "Sippers");
        for name in ["url", "team", "dnd", "cache_ts", "cache_version", "latest_event_ts"] {
            assert!(!state[name].is_null(), "{name}");
        }
        let others = node.ok(&robo, "rtm.start", json!({})).await;
        assert_eq!((&others["groups"], &others["self"]["id"]), (&json!([]), &json!(robo.id)));
        let unjoined = find_in_list(&others, "channels", &tea);
        assert_eq!(unjoined["is_member"], false);
        assert_eq!(unjoined.get("members"), None, "members are listed only for the caller's own channels");
    });
}

#[test]
fn returns_members_latest_message_and_unread_count() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.member_and_outsider(["ann", "bob"], "tea").await;
        node.invite(&ann, &tea, &bob.id).await;
        let read = node.post(&ann, &tea, "one").await;
        node.ok(&bob, "conversations.mark", json!({ "channel": tea, "ts": read })).await;
        node.post(&ann, &tea, "two").await;
        let last = node.post(&ann, &tea, "three").await;
        let snapshot = async |args: Value| {
            let state = node.ok(&bob, "rtm.start", args).await;
            find_in_list(&state, "channels", &json!(tea))
        };
        let state = snapshot(json!({})).await;
        assert_fields(&state, json!({ "last_read": read, "unread_count": 2 }));
        assert_fields(&state["latest"], json!({ "ts": last, "text": "three" }));
        assert_eq!(state["members"].as_array().map(Vec::len), Some(2));
        assert_eq!(snapshot(json!({ "simple_latest": true })).await["latest"], last);
        let brief = snapshot(json!({ "no_latest": 1, "no_unreads": 1 })).await;
        assert_eq!((brief.get("latest"), brief.get("unread_count")), (None, None));
    });
}
