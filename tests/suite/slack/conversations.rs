//! Conversations and users: lists, membership, direct conversations and visibility.

use crate::prelude::in_process::*;

fn ids(list: &Value) -> BTreeSet<String> {
    list.array().iter().map(|item| item["id"].str().to_owned()).collect()
}

async fn listed(node: &LocalNode, person: &SlackUser, method: &str, types: &str) -> BTreeSet<String> {
    ids(&node.list(person, method, json!({ "types": types, "limit": 2 }), "channels").await)
}

fn set(ids: &[&String]) -> BTreeSet<String> {
    ids.iter().map(|id| (*id).clone()).collect()
}

#[test]
fn lists_show_public_channels_and_the_callers_private_conversations() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut public = BTreeSet::new();
        for name in ["one", "two", "three", "four", "five"] {
            public.insert(node.channel(&ann, name).await);
        }
        let private = json!({ "name": "hidden", "is_private": true });
        let private = node.ok(&ann, "conversations.create", private).await["channel"].clone();
        assert_fields(&private, json!({ "is_private": true, "is_member": true }));
        let private = private["id"].str().to_owned();
        let im = node.direct(&ann, &bob.id).await;
        let all = &public | &set(&[&private, &im]);
        for (user, types, expected) in [
            (&ann, "", public.clone()),
            (&bob, "public_channel", public),
            (&ann, "private_channel,im", set(&[&private, &im])),
            (&bob, "private_channel,im,mpim", set(&[&im])),
            (&ann, "public_channel,private_channel,mpim,im", all),
        ] {
            assert_eq!(listed(node, user, "conversations.list", types).await, expected, "{types}");
        }
        let own = listed(node, &bob, "users.conversations", "public_channel,private_channel,mpim,im").await;
        assert_eq!(own, set(&[&im]));
        for name in ["below", "beside", "beyond"] {
            node.private_channel(&ann, name).await;
        }
        let page = node.ok(&bob, "conversations.list", json!({ "limit": 1 })).await;
        assert_eq!(page["channels"].array().len(), 1, "hidden channels do not cause an empty page");
        assert_fields(
            &page["channels"][0],
            json!({ "is_member": false, "num_members": 1, "creator": ann.id }),
        );
    });
}

#[test]
fn users_conversations_shows_only_what_the_caller_may_see() {
    LocalNode::acme(async |node| {
        let (ann, bob, public) = node.member_and_outsider(["ann", "bob"], "open").await;
        node.private_channel(&ann, "hidden").await;
        let args = json!({ "user": ann.id, "types": "public_channel,private_channel,im" });
        let seen = node.ok(&bob, "users.conversations", args).await;
        assert_eq!(ids(&seen["channels"]), set(&[&public]));
    });
}

#[test]
fn joining_and_leaving_change_who_may_post() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bob = node.bot("bob").await;
        let channel = node.channel(&ann, "tea").await;
        let here = json!({ "channel": channel });
        let say = json!({ "channel": channel, "text": "hi" });
        node.refuses(&bob, "chat.postMessage", say.clone(), "not_in_channel").await;
        node.refuses(&bob, "conversations.history", here.clone(), "not_in_channel").await;
        let joined = node.ok(&bob, "conversations.join", here.clone()).await;
        assert_eq!(joined["channel"]["is_member"], true);
        assert_eq!(joined.get("warning"), None);
        let again = node.ok(&bob, "conversations.join", here.clone()).await;
        assert_eq!(again["warning"], "already_in_channel");
        assert_eq!(again["response_metadata"]["warnings"], json!(["already_in_channel"]));
        node.ok(&bob, "chat.postMessage", say.clone()).await;
        let members = node.ok(&ann, "conversations.members", here.clone()).await;
        assert_eq!(BTreeSet::from_iter(elements(&members["members"]).map(text)), set(&[&ann.id, &bob.id]));
        let args = json!({ "channel": channel, "include_num_members": true });
        assert_eq!(node.ok(&ann, "conversations.info", args).await["channel"]["num_members"], 2);
        assert_eq!(node.ok(&bob, "conversations.leave", here.clone()).await.get("not_in_channel"), None);
        assert_eq!(node.ok(&bob, "conversations.leave", here.clone()).await["not_in_channel"], true);
        node.refuses(&bob, "chat.postMessage", say, "not_in_channel").await;
        let general = node.channel(&ann, "general").await;
        node.refuses(&ann, "conversations.leave", json!({ "channel": general }), "cant_leave_general").await;
    });
}

#[test]
fn members_are_listed_page_by_page() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut everybody = set(&[&ann.id]);
        for name in ["bob", "cyd", "dan", "eve"] {
            let person = node.person(name).await;
            node.invite(&ann, &channel, &person.id).await;
            everybody.insert(person.id);
        }
        let args = json!({ "channel": channel, "limit": 2 });
        let members = node.list(&ann, "conversations.members", args, "members").await;
        let members = BTreeSet::from_iter(elements(&members).map(text));
        let users = ids(&node.list(&ann, "users.list", json!({ "limit": 2 }), "members").await);
        assert_eq!((&members, &users), (&everybody, &everybody));
    });
}

#[test]
fn direct_conversation_is_the_same_for_any_opener_and_member_order() {
    LocalNode::acme(async |node| {
        let [ann, bob, cyd] = node.people(["ann", "bob", "cyd"]).await;
        let opened = node.ok(&ann, "conversations.open", json!({ "users": bob.id, "return_im": true })).await;
        let im = opened["channel"].clone();
        assert_fields(&im, json!({ "is_im": true, "user": bob.id }));
        assert_eq!(opened.get("already_open"), None);
        let again = node.ok(&bob, "conversations.open", json!({ "users": [ann.id] })).await;
        assert_fields(&again, json!({ "channel": { "id": im["id"] }, "already_open": true }));
        let named =
            node.ok(&bob, "conversations.open", json!({ "channel": im["id"], "return_im": true })).await;
        assert_eq!(named["channel"]["user"], *ann.id, "each sees the other");
        let info = node.ok(&bob, "conversations.info", json!({ "channel": im["id"] })).await;
        assert_eq!(info["channel"]["user"], *ann.id);
        let three = json!({ "users": format!("{},{}", bob.id, cyd.id) });
        let group = node.ok(&ann, "conversations.open", three).await["channel"]["id"].clone();
        let same = json!({ "users": [ann.id, bob.id] });
        assert_eq!(node.ok(&cyd, "conversations.open", same).await["channel"]["id"], group);
        let info = node.ok(&cyd, "conversations.info", json!({ "channel": group })).await;
        assert_fields(&info["channel"], json!({ "is_mpim": true, "is_im": false }));
        let own = node.ok(&ann, "conversations.open", json!({ "users": ann.id, "return_im": true })).await;
        assert_eq!(own["channel"]["user"], *ann.id, "notes to oneself");
    });
}

#[test]
fn a_read_position_moves_forwards_and_back() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let first = node.post(&ann, &channel, "one").await;
        let second = node.post(&ann, &channel, "two").await;
        for ts in [&second, &first] {
            node.ok(&ann, "conversations.mark", json!({ "channel": channel, "ts": ts })).await;
            let info = node.ok(&ann, "conversations.info", json!({ "channel": channel })).await;
            assert_eq!(info["channel"]["last_read"], **ts);
        }
    });
}

#[test]
fn email_is_shown_only_with_the_email_scope() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let user = node.ok(&bot, "users.info", json!({ "user": ann.id })).await["user"].clone();
        assert_fields(&user, json!({ "name": "ann", "is_bot": false }));
        assert_eq!(user["profile"]["email"], "ann@example.org");
        let modest = node.scoped(&bot, &["users:read"]).await;
        let user = node.ok(&modest, "users.info", json!({ "user": ann.id })).await["user"].clone();
        assert_eq!(user["profile"].get("email"), None);
        let user = node.ok(&ann, "users.info", json!({ "user": bot.id })).await["user"].clone();
        assert_eq!(user["is_bot"], true);
        assert!(user["profile"]["bot_id"].is_string());
    });
}

#[test]
fn team_info_shows_only_the_callers_workspace() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let team = node.ok(&ann, "team.info", json!({})).await["team"].clone();
        assert_fields(&team, json!({ "name": "acme", "domain": "acme" }));
        let test = node.ok(&ann, "auth.test", json!({})).await;
        assert_fields(&test, json!({ "team_id": team["id"], "url": crate::fixtures::local_api::URL }));
        assert_eq!((&test["user"], test.get("bot_id")), (&json!("ann"), None));
        node.refuses(&ann, "team.info", json!({ "team": "T0000000009" }), "team_not_found").await;
    });
}

#[test]
fn closed_direct_conversation_reopens_on_a_new_message() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let im = json!({ "channel": node.direct(&ann, &bob.id).await });
        let is_open = async |person: &SlackUser| {
            node.ok(person, "conversations.info", im.clone()).await["channel"]["is_open"].clone()
        };
        let mut rtm = node.rtm(&ann).await;
        node.post(&bob, im["channel"].str(), "hi").await;
        let closed = node.ok(&ann, "conversations.close", im.clone()).await;
        assert_eq!(closed.get("no_op"), None);
        assert_eq!([is_open(&ann).await, is_open(&bob).await], [false, true]);
        assert_eq!(rtm.until("im_close").await["channel"], im["channel"]);
        assert_eq!(node.ok(&ann, "conversations.close", im.clone()).await["already_closed"], true);
        node.post(&bob, im["channel"].str(), "are you there?").await;
        assert_eq!(is_open(&ann).await, true);
        node.ok(&ann, "conversations.close", im.clone()).await;
        assert_eq!(node.ok(&ann, "conversations.open", im.clone()).await.get("already_open"), None);
        assert_eq!(rtm.until("im_open").await["channel"], im["channel"]);
        let reopened = node.ok(&ann, "conversations.open", json!({ "users": bob.id })).await;
        assert_eq!(reopened["already_open"], true);
        let tea = node.channel(&ann, "tea").await;
        let refused = node.error(&ann, "conversations.close", json!({ "channel": tea })).await;
        assert_eq!(refused, "method_not_supported_for_channel_type");
    });
}

#[test]
fn prevent_creation_neither_creates_nor_reopens() {
    LocalNode::acme(async |node| {
        let [ann, bob, cat] = node.people(["ann", "bob", "cat"]).await;
        for users in [bob.id.clone(), format!("{},{},{}", cat.id, ann.id, bob.id)] {
            let lookup = json!({ "users": users, "prevent_creation": true });
            node.refuses(&ann, "conversations.open", lookup.clone(), "channel_not_found").await;
            let made = node.ok(&ann, "conversations.open", json!({ "users": users })).await;
            assert_eq!(made.get("already_open"), None);
            assert_eq!(node.ok(&ann, "conversations.open", lookup.clone()).await["already_open"], true);
            let channel = json!({ "channel": made["channel"]["id"] });
            node.ok(&ann, "conversations.close", channel.clone()).await;
            for args in [lookup, channel.with(json!({ "prevent_creation": true }))] {
                assert_eq!(node.ok(&ann, "conversations.open", args).await["channel"], made["channel"]);
            }
            assert_eq!(node.ok(&ann, "conversations.close", channel).await["already_closed"], true);
        }
    });
}
