//! An import keeps authors and content, also from the message shapes of older archives.

use super::fixtures::{CHANNEL, INES, OMAR, TS, small, write};
use super::{counts, history, import, token};
use crate::prelude::*;

#[tokio::test]
async fn users_who_share_an_address_or_a_name_stay_apart() -> Result<()> {
    let node = Node::start().await?;
    let mut files = small("plan", "plan");
    let profile = json!({ "email": "ines@example.org" });
    let users = json!([
        { "id": OMAR, "name": "ines", "deleted": true, "profile": profile },
        { "id": INES, "name": "ines", "profile": profile },
        { "id": "U0THIRD001", "name": "ines" },
    ]);
    files.put("users.json", users);
    for workspace in ["empty", "used"] {
        node.admin(&["workspace", "create", workspace]).await?;
    }
    let existing =
        node.admin(&["user", "create", "ines", "--workspace", "used", "--email", "ines@example.org"]).await?;
    for (workspace, author, users) in [("empty", INES, (3, 0)), ("used", existing.as_str(), (2, 1))] {
        assert_eq!(counts(&files.import(&node, workspace).await?, "users"), users, "{workspace}");
        assert_eq!(counts(&files.import(&node, workspace).await?, "users"), (0, 3), "{workspace}");
        let token = token(&node, workspace, "ines").await?;
        assert_eq!(history(&node, &token, CHANNEL).await?[0]["user"], author);
        for (user, deleted) in [(author, false), (OMAR, true), ("U0THIRD001", false)] {
            let info = node.ok("users.info", &token, json!({ "user": user })).await?;
            assert_eq!(info["user"]["deleted"], deleted, "{workspace} {user}");
        }
    }
    Ok(())
}

/// Returns messages in older shapes, each with the values that its imported form must have, by JSON pointer.
fn older_shapes() -> Vec<(Value, Value)> {
    let link = "https://files.example.org/plan.pdf";
    let file = json!({ "id": "F0B7K2QWE", "created": "1709280030", "user": INES, "url_private": link });
    let guest = "U0GUEST001";
    let profile = json!({ "real_name": "Priya" });
    vec![
        (
            json!({ "subtype": "file_share", "user": INES, "username": "ines", "file": file }),
            json!({
                "/subtype": "file_share", "/user": INES,
                "/files/0/url_private": link, "/files/0/created": 1_709_280_030, "/files/0/user": INES,
            }),
        ),
        (
            json!({ "subtype": "file_comment", "file": file, "comment": { "user": OMAR, "comment": "Done." } }),
            json!({ "/subtype": "file_comment", "/user": OMAR, "/text": "Done." }),
        ),
        (
            json!({ "subtype": "bot_message", "bot_id": "B0BUILD001", "text": "passed" }),
            json!({ "/subtype": "bot_message", "/bot_id": "B0BUILD001", "/user": null }),
        ),
        (
            json!({ "subtype": "channel_join", "user": guest, "user_profile": profile }),
            json!({ "/user": guest, "/text": format!("<@{guest}> has joined the channel") }),
        ),
        (
            json!({ "user": guest, "user_profile": profile, "text": "hello" }),
            json!({ "/subtype": null, "/user": guest, "/username": "Priya" }),
        ),
        (
            json!({ "user": INES, "text": "ok?", "reactions": [{ "name": "確認しました", "users": [OMAR] }] }),
            json!({ "/reactions/0/name": "確認しました", "/reactions/0/users": [OMAR] }),
        ),
    ]
}

#[tokio::test]
async fn older_messages_keep_author_subtype_and_file() -> Result<()> {
    let node = Node::start().await?;
    let mut files = small("plan", "plan");
    for (n, (mut message, _)) in older_shapes().into_iter().enumerate() {
        message["ts"] = format!("170928010{n}.000100").into();
        files.list("plan/2024-03-01.json", message);
    }
    assert_eq!(files.import(&node, "demo").await?["skipped"], json!({}));
    let mut messages = history(&node, &token(&node, "demo", "ines").await?, CHANNEL).await?;
    messages.retain(|message| message["ts"] != TS);
    assert_eq!(messages.len(), older_shapes().len());
    for (message, (_, expected)) in messages.iter().rev().zip(older_shapes()) {
        assert_fields(message, expected);
    }
    Ok(())
}

#[tokio::test]
async fn keeps_time_zones_and_older_topics() -> Result<()> {
    let node = Node::start().await?;
    let mut files = small("plan", "plan");
    let zone = json!({
        "id": INES, "name": "ines", "tz": "America/Lima", "tz_label": "Peru Time", "tz_offset": -18_000,
    });
    files.put("users.json", json!([zone]));
    let channel = json!({
        "id": CHANNEL, "name": "plan", "created": "1709000000", "members": [INES],
        "topic": { "value": "Launch", "creator": INES, "last_set": "1709100000" },
        "purpose": { "value": "Dates\nand rooms", "creator": "", "last_set": "0" },
    });
    files.put("channels.json", json!([channel]));
    files.import(&node, "demo").await?;
    let ines = token(&node, "demo", "ines").await?;
    let user = node.ok("users.info", &ines, json!({ "user": INES })).await?;
    for field in ["tz", "tz_label", "tz_offset"] {
        assert_eq!(user["user"][field], zone[field]);
    }
    let info = node.ok("conversations.info", &ines, json!({ "channel": CHANNEL })).await?;
    assert_eq!(info["channel"]["created"], 1_709_000_000);
    assert_eq!(
        info["channel"]["topic"],
        json!({ "value": "Launch", "creator": INES, "last_set": 1_709_100_000 })
    );
    assert_eq!(info["channel"]["purpose"]["value"], "Dates\nand rooms");
    Ok(())
}

#[tokio::test]
async fn unreadable_or_missing_user_list_stops_before_any_write() -> Result<()> {
    let node = Node::start().await?;
    let file = node.data.path().join("a.zip");
    let files = small("plan", "plan");
    let users = files.0["users.json"].to_string();
    let cut = &users[..users.len() - 5];
    let twice = users.repeat(2);
    for list in [Some(cut), Some(twice.as_str()), Some(""), Some("[{}]"), None] {
        let others = files.0.iter().filter(|(path, _)| *path != "users.json");
        let others = others.map(|(path, value)| (path.as_str(), value.to_string().into_bytes()));
        write(&file, others.chain(list.map(|list| ("users.json", list.as_bytes().to_vec()))))?;
        assert_refused(import(&node, &file, "demo").await, &["nothing was imported", "users.json"]);
    }
    let report = files.import(&node, "demo").await?;
    let found = ["users", "conversations", "messages"].map(|kind| counts(&report, kind));
    assert_eq!(found, [(2, 0), (1, 0), (1, 0)]);
    Ok(())
}
