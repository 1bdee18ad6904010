//! Each argument that Slack documents is implemented, warned of or refused.

use super::admin_commands::admin_scopes;
use super::tour::declared;
use crate::prelude::in_process::*;
use actors::methods::{TABLE, ignored};

const DOCUMENTED: &str = include_str!("../../golden/slack-arguments.txt");

/// Returns whether an argument is handled outside the method's declaration.
fn is_common(method: &str, argument: &str) -> bool {
    match argument {
        "team_id" => true,
        "team_ids" => method.starts_with("admin."),
        // It is a part of the request's body.
        "image" => method == "users.setPhoto",
        _ => false,
    }
}

#[test]
fn no_documented_argument_is_dropped_in_silence() {
    let mut dropped = Vec::new();
    let mut compared = 0;
    for line in DOCUMENTED.lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split(' ');
        let name = words.next().unwrap();
        let (_, entries) = TABLE.iter().find(|(method, _)| method.name == name).expect(name);

        let mut known: BTreeSet<&str> = declared(entries).into_keys().collect();
        known.extend(ignored::of(name).chain(ignored::refused(name)).flat_map(|(names, _)| names));
        let unknown = words.filter(|argument| !known.contains(argument) && !is_common(name, argument));
        dropped.extend(unknown.map(|argument| format!("{name} {argument}")));
        compared += 1;
    }
    assert_eq!(dropped, [""; 0]);
    assert!(compared > 140, "{compared}");
}

async fn owner(node: &LocalNode) -> SlackUser {
    let owner = node.member("acme", "olga", json!({ "role": "owner" })).await;
    node.scoped(&owner, &admin_scopes()).await
}

#[test]
fn the_list_of_users_is_filtered_by_role() {
    LocalNode::acme(async |node| {
        let owner = owner(node).await;
        for (name, role) in [("adam", "admin"), ("mia", "member"), ("gus", "guest")] {
            node.member("acme", name, json!({ "role": role })).await;
        }

        for (filter, expected) in [
            (json!({ "only_guests": true }), &["gus"][..]),
            (json!({ "include_admins": true }), &["adam"]),
            (json!({ "include_owners": true }), &["olga"]),
            (json!({ "include_admins": true, "include_owners": true }), &["adam", "olga"]),
            (json!({ "only_guests": false }), &["adam", "gus", "mia", "olga"]),
        ] {
            let listed = node.ok(&owner, "admin.users.list", filter.clone()).await;
            let mut names: Vec<_> = elements(&listed["users"]).map(|user| text(&user["username"])).collect();
            names.sort();
            assert_eq!(names, expected, "{filter}");
        }

        let both = json!({ "only_guests": true, "include_admins": true });
        node.refuses(&owner, "admin.users.list", both, "invalid_arguments").await;
    });
}

#[test]
fn an_assignment_reactivates_nobody_if_it_fails_and_a_guest_only_for_the_named_channels() {
    LocalNode::acme(async |node| {
        let owner = owner(node).await;
        let ann = node.person("ann").await;
        let named = node.channel(&ann, "named").await;
        node.channel(&ann, "former").await;
        node.private_channel(&ann, "hidden").await;
        node.operate("user.deactivate", json!({ "user": ann.id })).await;

        let args = json!({ "user_id": ann.id, "is_restricted": true, "channel_ids": "CUNKNOWN" });
        node.refuses(&owner, "admin.users.assign", args.clone(), "channel_not_found").await;
        let listed = node.ok(&owner, "admin.users.list", json!({ "is_active": false })).await;
        assert_eq!(listed["users"][0]["id"], ann.id);

        node.ok(&owner, "admin.users.assign", args.with(json!({ "channel_ids": named }))).await;
        let guest = SlackUser::holding(&json!(node.token("acme", "ann", json!({})).await));
        let kinds = json!({ "types": "public_channel,private_channel" });
        let listed = node.ok(&guest, "users.conversations", kinds).await;
        let names: Vec<_> = elements(&listed["channels"]).map(|channel| text(&channel["name"])).collect();
        assert_eq!(names, ["named"]);
    });
}

#[test]
fn a_filter_that_waggle_lacks_is_refused_unless_it_is_off() {
    LocalNode::acme(async |node| {
        let owner = owner(node).await;
        let ann = node.person("ann").await;
        for (method, filter, on, off) in [
            ("admin.apps.approved.list", "certified", json!(true), json!(false)),
            ("admin.conversations.search", "connected_team_ids", json!(["T1"]), json!([])),
            ("admin.conversations.search", "total_count_only", json!("1"), json!("0")),
            ("admin.users.session.reset", "mobile_only", json!(true), json!(false)),
        ] {
            let refused = node.answer(&owner, method, json!({ "user_id": ann.id, filter: on })).await;
            assert_eq!(refused["error"], "invalid_arguments", "{method}");
            assert_contains(&refused.to_string(), &[filter, "lacks this filter"]);
            node.ok(&owner, method, json!({ "user_id": ann.id, filter: off })).await;
        }
    });
}

#[test]
fn muted_conversations_can_be_left_out_of_ones_own_list() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let noise = node.channel(&ann, "noise").await;
        node.ok(&ann, "users.prefs.set", json!({ "name": "muted_channels", "value": noise })).await;
        let listed = async |exclude_muted: bool| {
            let page = node.ok(&ann, "users.conversations", json!({ "exclude_muted": exclude_muted })).await;
            elements(&page["channels"]).map(|channel| text(&channel["id"])).collect::<Vec<_>>()
        };
        node.until("both channels are listed", async || listed(false).await.len() == 2).await;
        assert_eq!(listed(true).await, [tea]);

        let bob = node.person("bob").await;
        let of_ann = json!({ "user": ann.id, "exclude_muted": true });
        node.refuses(&bob, "users.conversations", of_ann, "invalid_arguments").await;
    });
}

#[test]
fn a_long_text_is_cut_and_a_work_object_is_left_out_with_a_warning() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let chars_max = node.context.config.text_chars_max;
        let long = json!({ "channel": tea, "text": "ä".repeat(chars_max + 1) });
        let posted = node.answer(&ann, "chat.postMessage", long).await;
        let kept = text(&posted["message"]["text"]);
        assert!(kept.ends_with("ä…") && kept.chars().count() <= chars_max, "{posted}");
        assert_eq!(posted["warning"], "message_truncated");

        let metadata = json!({ "entities": [{ "entity_type": "slack#/entities/task" }] });
        let args = json!({ "channel": tea, "text": "a task", "metadata": metadata });
        let posted = node.answer(&ann, "chat.postMessage", args).await;
        assert_eq!(posted["message"]["text"], "a task");
        assert_contains(&posted.to_string(), &["ignores metadata.entities"]);
    });
}
