//! Moderation: its audit entries, public links and reports. The access matrix tries who may moderate what.

use super::{Team, frame, until};
use crate::prelude::in_process::*;
use actors_files::download::Download;

/// Follows a list to its end, as the administrator.
async fn list(team: &Team<'_>, verb: &str, field: &str) -> Vec<Value> {
    let mut rows = Vec::new();
    let mut after = Value::Null;
    loop {
        let mut page = team.run(&team.admin, verb, json!({ "after": after })).await;
        rows.append(page[field].as_array_mut().unwrap());
        after = page["next"].take();
        if after.is_null() {
            return rows;
        }
    }
}

#[test]
fn a_moderators_deletion_is_audited_once_on_every_surface() {
    Team::test(async |team| {
        let Team { node, admin, member, tea, .. } = team;
        let own = node.post(admin, tea, "mine").await;
        node.ok(admin, "chat.delete", json!({ "channel": tea, "ts": own })).await;
        let post = async || json!({ "channel": tea, "ts": node.post(member, tea, "rude").await });
        let first = post().await;
        let second = post().await;
        let third = post().await;
        assert_eq!(team.method(admin, "chat.delete", first.clone()).await, "ok");
        node.ok(member, "conversations.archive", json!({ "channel": tea })).await;
        assert_eq!(team.method(admin, "chat.delete", first).await, "message_not_found");
        assert_eq!(team.command(admin, "message.delete", second).await, "ok");
        let mut socket = team.socket(admin).await;
        let us = third["ts"].str().replace('.', "");
        for _ in 0..2 {
            let delete = json!({ "delete": { "channel": tea, "target_us": us, "key": "k" } });
            assert_eq!(frame(&mut socket, delete).await, "ok");
        }
        let entries = team.audited("message.delete").await;
        assert_eq!((entries.len(), &entries[0]["who"]), (3, &json!(admin.id)));
        assert_eq!(entries[0]["args"], json!({ "channel": tea, "ts": third["ts"], "user": member.id }));
        let history = node.ok(member, "conversations.history", json!({ "channel": tea })).await;
        assert!(!history.to_string().contains("rude"));
    });
}

#[test]
fn public_links_are_listed_without_opening_private_files() {
    Team::test(async |team| {
        let Team { node, admin, member, tea, .. } = team;
        let publish = async |upload: Value| {
            let file = json!({ "file": node.ok(member, "files.upload", upload).await["file"]["id"] });
            let shown = node.ok(member, "files.sharedPublicURL", file.clone()).await;
            (file, shown["file"]["permalink_public"].after("/files-pub/").to_owned())
        };
        let is_served = async |path: &str| Download::open_public(&node.context, path).await.is_ok();
        let (shared, shared_path) =
            publish(json!({ "content": "a", "filename": "menu", "channels": tea })).await;
        // The two links lie on different pages.
        for _ in 0..200 {
            assert_eq!(team.method(member, "files.upload", json!({ "content": "a" })).await, "ok");
        }
        let (private, private_path) = publish(json!({ "content": "b", "filename": "diary" })).await;
        assert_eq!(column(&list(team, "file.links", "links").await.into(), "name"), ["", "menu"]);
        for (audience, expected) in [("nobody", false), ("members", true)] {
            team.set("public_links", audience).await;
            assert_eq!(is_served(&private_path).await, expected);
        }
        assert_eq!(team.command(admin, "file.delete", private.clone()).await, "file_not_found");
        assert_eq!(team.command(admin, "file.unpublish", private).await, "ok");
        assert_eq!(team.method(admin, "files.revokePublicURL", shared.clone()).await, "ok");
        assert!(!is_served(&private_path).await && !is_served(&shared_path).await);
        assert_eq!(team.method(admin, "files.delete", shared.clone()).await, "ok");
        assert_eq!(team.method(member, "files.info", shared).await, "file_not_found");
        assert_eq!(team.audited("file.unpublish").await.len(), 2);
        assert_eq!(team.audited("file.delete").await.len(), 1);
    });
}

#[test]
fn a_report_opens_no_private_conversation_and_keeps_no_text() {
    Team::test(async |team| {
        let Team { node, admin, member, guest, tea, .. } = team;
        let mut author = team.socket(member).await;
        for (to, state, deletion) in [(tea, "visible", "ok"), (&guest.id, "hidden", "channel_not_found")] {
            let posted = node.ok(member, "chat.postMessage", json!({ "channel": to, "text": "rude" })).await;
            let report =
                json!({ "channel": posted["channel"], "ts": posted["ts"], "kind": "abuse", "note": "again" });
            let id = team.run(guest, "message.report", report.clone()).await["id"].take();
            assert_eq!(team.command(guest, "message.report", report).await, "already_reported");
            let shown = list(team, "report.list", "reports").await.remove(0);
            assert_fields(&shown, json!({ "state": state, "author": member.id, "note": "again" }));
            assert_eq!(shown.to_string().contains("rude"), state == "visible");
            assert_eq!(team.command(member, "report.resolve", json!({ "id": id })).await, "not_admin");
            let resolved = team.command(admin, "report.resolve", json!({ "id": id, "delete": true })).await;
            assert_eq!(resolved, deletion);
            let again = team.command(admin, "report.resolve", json!({ "id": id })).await;
            assert_eq!(again, if deletion == "ok" { "report_not_found" } else { "ok" });
            let history = node.history(member, posted["channel"].str()).await;
            assert_eq!(history.to_string().contains("rude"), state == "hidden");
        }
        node.person("latecomer").await;
        assert!(!until(&mut author, "latecomer").await.contains("report"));
        let entries = team.audited("message.report").await;
        assert!(!entries.is_empty() && !json!(entries).to_string().contains("again"), "{entries:?}");

        for number in 0..=20 {
            let report =
                json!({ "channel": tea, "ts": node.post(member, tea, "rude").await, "kind": "spam" });
            for user in [guest, admin] {
                let expected = if number < 20 { "ok" } else { "too_many_reports" };
                assert_eq!(team.command(user, "message.report", report.clone()).await, expected);
            }
            node.ok(member, "chat.delete", report).await;
        }
        let reports = list(team, "report.list", "reports").await;
        let emptied = reports.iter().filter(|report| report["state"] == "deleted" && report["text"] == "");
        assert_eq!(emptied.count(), 40);
    });
}
