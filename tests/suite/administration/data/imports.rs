//! What an administrator's archive cannot do, and what happens when its import is interrupted.

use super::{Person, skipped, zipped};
use crate::prelude::*;
use futures::FutureExt;
use proto::id::{self, UserId, WorkspaceId};
use tokio::net::TcpListener;

async fn is_hidden(from: &Person, channel: &str) -> Result<bool> {
    Ok(from.api("conversations.info", json!({ "channel": channel })).await?["error"] == "channel_not_found")
}

fn day(user: &str, file: Value) -> Value {
    json!([{ "ts": "1500000000.000000", "user": user, "text": "from the archive", "files": [file] }])
}

#[tokio::test]
async fn an_import_opens_no_private_conversation_and_changes_no_user() -> Result<()> {
    let node = Node::start().await?;
    let admin = Person::sign_in(&node, "admin").await?;
    let ann = Person::create(&node, "ann").await?;
    let bob = node.operate("user create bob").await?;
    let union = ann.channel("union", true).await?;
    let earlier = json!({
        "groups.json": [{ "id": "G0OLD", "name": "old", "members": [ann.id] }],
        "dms.json": [{ "id": "D0OLD", "members": [ann.id] }],
        "old/2017-07-14.json": day(&ann.id, json!({ "id": "F0PRIVATE", "name": "a.txt" })),
        "__uploads/F0PRIVATE/a.txt": "private",
    });
    assert_eq!(admin.import(&earlier).await?["summary"]["skipped"], json!([]));
    let workspace = WorkspaceId::parse(&text(&ann.ok("auth.test", json!({})).await?["team_id"]))?;
    let direct = id::direct(&workspace, &[UserId::parse(&ann.id)?, UserId::parse(&bob)?]).to_string();
    let user =
        async |id: &str| anyhow::Ok(admin.ok("users.info", json!({ "user": id })).await?["user"].take());
    let before = (user(&ann.id).await?, user(&bob).await?);

    let group = |id: &str, name: &str| json!({ "id": id, "name": name, "members": [admin.id, ann.id, bob] });
    let archive = json!({
        "users.json": [
            { "id": ann.id, "name": "ann", "is_restricted": true, "profile": { "email": "other@example.org" } },
            { "id": bob, "name": "bob", "deleted": true, "is_admin": true },
            { "id": "U0BOSS", "name": "boss", "is_admin": true, "is_owner": true, "is_primary_owner": true },
            { "id": "WFILETEXTS0", "name": "texts" },
            { "id": "WDELETIONS", "name": "deletions" },
        ],
        "channels.json": [group("C0NEW", "new")],
        "groups.json": [
            group(&union, "a"),
            group("G0OLD", "b"),
            group("G0NAMESAKE", "old"),
            group("G0EMPTY", "union"),
            group(&direct, "c"),
        ],
        "dms.json": [{ "id": "D0OLD", "members": [ann.id] }],
        "new/2017-07-14.json": day(&admin.id, json!({ "id": "F0PRIVATE" })),
    });
    let job = admin.import(&archive).await?;
    let reasons = ["already exists here", "arrive as members", "reserved", "belongs to a private"];
    assert_eq!(reasons.map(|words| skipped(&job, words)), [3, 1, 2, 1], "{job}");
    assert_eq!((user(&ann.id).await?, user(&bob).await?), before);
    let boss = user("U0BOSS").await?;
    assert_fields(&boss, json!({ "is_admin": false, "is_owner": false }));
    assert_eq!(ann.ok("conversations.open", json!({ "users": bob })).await?["channel"]["id"], direct);
    for channel in [union.as_str(), "G0OLD", direct.as_str()] {
        assert!(is_hidden(&admin, channel).await?);
    }
    assert_eq!(ann.ok("conversations.info", json!({ "channel": union })).await?["channel"]["name"], "union");
    assert_eq!(admin.ok("files.list", json!({})).await?["files"], json!([]));

    // The same archive does not bring a member back into a channel that it has created.
    admin.ok("conversations.leave", json!({ "channel": "G0EMPTY" })).await?;
    admin.import(&archive).await?;
    assert!(is_hidden(&admin, "G0EMPTY").await?);
    assert_eq!(ann.refusal("import.upload", json!({ "bytes": 1 })).await?, "403 not_admin");
    let refused = admin.refusal("import.upload", json!({ "bytes": 1_u64 << 40 })).await?;
    assert_eq!(refused, "400 invalid_arguments");
    Ok(())
}

#[tokio::test]
async fn an_interrupted_import_says_so_and_finishes_when_run_again() -> Result<()> {
    let node = Node::demo(&["outbound.private=true"]).await?;
    let mut admin = Person::sign_in(&node, "admin").await?;
    let silent = TcpListener::bind("127.0.0.1:0").await?;
    let linked = json!({ "id": "F0LINKED", "url_private": format!("http://{}/a", silent.local_addr()?) });
    let group = |id: &str, name: &str| json!({ "id": id, "name": name, "members": [admin.id] });
    let archive = json!({
        "groups.json": [group("G0ONE", "one"), group("G0TWO", "two")],
        "one/2017-07-14.json": day(&admin.id, linked),
        "two/2017-07-14.json": day(&admin.id, json!({ "id": "F0INSIDE" })),
        "__uploads/F0INSIDE/a.txt": 12345,
    });
    let id = admin.upload(zipped(&archive)?).await?;
    admin.job("import.start", json!({ "id": id, "files": true, "dry_run": true })).await?;
    assert!(is_hidden(&admin, "G0ONE").await?);
    let start = json!({ "id": id, "files": true });
    admin.run("import.start", start.clone()).await?;
    let _held = step("waiting for the download", silent.accept()).await??;
    assert_eq!(admin.refusal("import.start", start.clone()).await?, "400 invalid_arguments");

    // The node returns with the default address guard. It also finds an archive that has expired.
    let data = node.kill().await?;
    let expired = id::FileId::new(1_500_000_000_000_000, 0, &UserId::parse(&admin.id)?);
    let expired = data.path().join(format!("files/archives/T0OLD-{expired}"));
    std::fs::write(&expired, "old")?;
    let node = Node::serve(ServeOptions::default().on(data)).await?;
    eventually("the sweep", async || Ok(!expired.exists())).await?;
    admin = Person::sign_in(&node, "admin").await?;
    assert_eq!(admin.ended(&id).await?["state"], "interrupted");
    assert!(!node.data.path().join("archives.tmp").exists());
    let job = admin.job("import.start", start).await?;
    assert_eq!((skipped(&job, "download failed"), skipped(&job, "")), (1, 1), "{job}");
    assert!(silent.accept().now_or_never().is_none(), "the guard keeps the node from this address");
    assert_eq!(job["summary"]["counts"][2], json!({ "what": "messages", "new": 1, "known": 1 }));
    assert_eq!(admin.run("storage.show", json!({})).await?["bytes"], 5);
    Ok(())
}
