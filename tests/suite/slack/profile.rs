//! User profiles: setting one field or several, their appearance in user objects, and change events.

use crate::prelude::in_process::*;

#[test]
fn profile_changes_by_field_and_is_broadcast() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut socket = node.rtm(&bob).await;
        let one = json!({ "name": "title", "value": "Captain" });
        let answer = node.ok(&ann, "users.profile.set", one).await;
        assert_eq!((&answer["username"], &answer["profile"]["title"]), (&json!("ann"), &json!("Captain")));
        let kept = json!({ "real_name": "Ann Lee", "display_name": "annie", "phone": "555", "pronouns": "she",
            "status_text": "at sea", "status_emoji": ":boat:", "status_expiration": 4_000_000_000_u64 });
        let many = kept.with(json!({ "image_24": "no field of ours", "fields": {} }));
        // SDKs send the profile as a JSON string in a form field.
        node.ok(&ann, "users.profile.set", json!({ "profile": many.to_string() })).await;
        let received = [socket.until("user_change").await, socket.until("user_change").await];
        let [second, time] = ["cache_ts", "event_ts"].map(|name| received[1][name].to_string());
        assert_eq!(time.trim_matches('"').split_once('.').map(|(second, _)| second), Some(second.as_str()));
        let shown = node.ok(&bob, "users.info", json!({ "user": ann.id })).await["user"].clone();
        let profile = node.ok(&bob, "users.profile.get", json!({ "user": ann.id })).await["profile"].clone();
        for seen in [&received[1]["user"]["profile"], &shown["profile"], &profile] {
            assert_fields(seen, kept.clone());
            // Omitted fields are kept, and the real name is split into first and last name.
            assert_fields(seen, json!({ "title": "Captain", "first_name": "Ann", "last_name": "Lee" }));
        }
        assert_eq!(shown["real_name"], "Ann Lee");
        node.ok(&ann, "users.profile.set", json!({ "name": "status_text", "value": "" })).await;
        node.ok(&ann, "users.profile.set", json!({ "name": "status_emoji", "value": "" })).await;
        let over = node.ok(&ann, "users.profile.get", json!({})).await["profile"].clone();
        assert_fields(&over, json!({ "status_text": "", "status_expiration": 0 }));
    });
}

#[test]
fn expired_status_is_not_shown() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let past = json!({ "status_text": "at lunch", "status_emoji": ":pizza:", "status_expiration": 1 });
        let answer = node.ok(&ann, "users.profile.set", json!({ "profile": past })).await;
        assert_fields(&answer["profile"], json!({ "status_text": "", "status_emoji": "" }));
    });
}

#[test]
fn only_admins_change_other_profiles_and_emails() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let boss = node.member("acme", "boss", json!({ "admin": true })).await;
        let title = |of: &str| json!({ "user": of, "name": "title", "value": "x" });
        let address = |value: &str| json!({ "name": "email", "value": value });
        let cases: [(Value, &str); 7] = [
            (title(&bob.id), "not_admin"),
            (title("U0000000000"), "user_not_found"),
            (address("else@example.org"), "not_admin"),
            (json!({ "name": "hat_size", "value": "9" }), "invalid_profile"),
            (json!({ "profile": "[]" }), "invalid_profile"),
            (json!({ "profile": { "title": ["x"] } }), "invalid_profile"),
            (
                json!({ "name": "status_text", "value": "x".repeat(101) }),
                "profile_status_set_failed_too_long",
            ),
        ];
        for (args, error) in cases {
            node.refuses(&ann, "users.profile.set", args.clone(), error).await;
        }
        node.ok(&ann, "users.profile.set", address("ann@example.org")).await;
        let set = node.ok(&boss, "users.profile.set", title(&bob.id)).await;
        assert_eq!((&set["username"], &set["profile"]["title"]), (&json!("bob"), &json!("x")));
        node.refuses(&boss, "users.profile.set", address("bob@example.org"), "email_taken").await;
        node.ok(&boss, "users.profile.set", address("chief@example.org")).await;
        let found = node.ok(&ann, "users.lookupByEmail", json!({ "email": "chief@example.org" })).await;
        assert_eq!(found["user"]["id"], boss.id.as_str());
    });
}

#[test]
fn a_new_status_inherits_nothing_from_an_expired_one() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let later = 4_000_000_000_u64;
        for (until, change, expected) in [
            (1, json!({ "status_text": "back" }), json!(["back", ":speech_balloon:", 0])),
            (1, json!({ "status_text": "lunch", "status_emoji": ":pizza:" }), json!(["lunch", ":pizza:", 0])),
            (1, json!({ "status_emoji": ":tea:" }), json!(["", ":tea:", 0])),
            (1, json!({ "status_expiration": later }), json!(["", "", 0])),
            (later, json!({ "status_text": "back" }), json!(["back", ":pizza:", 0])),
            (later, json!({ "title": "Captain" }), json!(["lunch", ":pizza:", later])),
        ] {
            let old =
                json!({ "status_text": "lunch", "status_emoji": ":pizza:", "status_expiration": until });
            node.ok(&ann, "users.profile.set", json!({ "profile": old })).await;
            let new =
                node.ok(&ann, "users.profile.set", json!({ "profile": change })).await["profile"].take();
            let shown = json!([new["status_text"], new["status_emoji"], new["status_expiration"]]);
            assert_eq!(shown, expected, "{change}");
        }
    });
}
