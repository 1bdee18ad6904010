//! The storage that files use, and its quotas.

use super::{Person, skipped};
use crate::prelude::*;

const FULL: &str = "storage_limit_reached";

async fn used(admin: &Person) -> Result<Value> {
    let shown = admin.run("storage.show", json!({})).await?;
    Ok(json!([shown["bytes"], shown["files"]]))
}

async fn reserve(person: &Person, length: usize) -> Result<Value> {
    person.api("files.getUploadURLExternal", json!({ "filename": "a.bin", "length": length })).await
}

/// Completes four uploads of 30 bytes at once, and returns the number that were refused.
async fn race(person: &Person) -> Result<usize> {
    let mut completions = Vec::new();
    for _ in 0..4 {
        let target = reserve(person, 30).await?;
        http::send("POST", &text(&target["upload_url"]), &[], vec![7; 30]).await?;
        completions.push(
            person.api("files.completeUploadExternal", json!({ "files": [{ "id": target["file_id"] }] })),
        );
    }
    Ok(try_join_all(completions).await?.iter().filter(|answer| answer["error"] == FULL).count())
}

#[tokio::test]
async fn every_upload_obeys_the_quotas_and_usage_follows_every_change() -> Result<()> {
    let node = Node::demo(&["actors.retention_interval_ms=1000"]).await?;
    let admin = Person::sign_in(&node, "admin").await?;
    let ann = Person::create(&node, "ann").await?;
    let channel = ann.channel("papers", false).await?;
    let first = ann.share(&channel, "a.txt", &"a".repeat(40)).await?;
    admin.run("storage.user_quota", json!({ "bytes": "0.1 kB" })).await?;
    let refused = reserve(&ann, 61).await?;
    assert!(refused["error"] == FULL && text(&refused["message"]).contains("use 40 B of 100 B"), "{refused}");
    assert_eq!(race(&ann).await?, 2);
    assert_eq!(ann.api("files.upload", json!({ "content": "b" })).await?["error"], FULL);
    let form = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"c\"\r\n\r\nc\r\n--b--\r\n";
    let bearer = format!("Bearer {}", ann.token);
    let headers = [("authorization", bearer.as_str()), ("content-type", "multipart/form-data; boundary=b")];
    assert_eq!(ann.browser.send("POST", "api/files.upload", &headers, form).await?.json()?["error"], FULL);
    ann.ok("files.sharedPublicURL", json!({ "file": first })).await?;
    assert_eq!(used(&admin).await?, json!([100, 3]));
    ann.ok("files.delete", json!({ "file": first })).await?;
    assert_eq!((used(&admin).await?, reserve(&ann, 40).await?["ok"].take()), (json!([60, 2]), json!(true)));

    node.operate("workspace quota 1KiB").await?;
    admin.run("storage.user_quota", json!({ "bytes": "unlimited", "user": "ann" })).await?;
    assert_eq!(reserve(&ann, 964).await?["ok"], true);
    assert!(text(&reserve(&ann, 965).await?["message"]).contains("operator"));
    assert_eq!(admin.refusal("storage.quota", json!({ "bytes": "1TB" })).await?, "404 not_found");
    assert_eq!(ann.refusal("storage.user_quota", json!({ "bytes": "1TB" })).await?, "403 not_admin");
    for size in ["5", "-1MB", "1,5 GB", "lots", "9999TB"] {
        let refused = admin.refusal("storage.user_quota", json!({ "bytes": size })).await?;
        assert_eq!(refused, "400 invalid_arguments");
    }

    // The archive understates the size of the second file.
    let files = json!([{ "id": "F0SMALL" }, { "id": "F0LARGE", "size": 1 }]);
    let archive = json!({
        "channels.json": [{ "id": "C0OLD", "name": "old" }],
        "old/2017-07-14.json": [{ "ts": "1500000000.000000", "user": ann.id, "files": files }],
        "__uploads/F0SMALL/a": 12345,
        "__uploads/F0LARGE/b": "b".repeat(1000),
    });
    assert_eq!(skipped(&admin.import(&archive).await?, "quota"), 1);
    assert_eq!(used(&admin).await?, json!([65, 3]));
    node.operate("workspace retention 1y").await?;
    let expiry = async || Ok(used(&admin).await? == json!([60, 2]));
    eventually("retention to delete the imported file", expiry).await
}

#[tokio::test]
async fn a_deletion_corrects_the_usage_and_removes_the_archives() -> Result<()> {
    let node = Node::start().await?;
    let admin = Person::sign_in(&node, "admin").await?;
    let ann = Person::create(&node, "ann").await?;
    ann.share(&ann.channel("kept", false).await?, "a.txt", "123").await?;
    admin.share(&admin.channel("gone", false).await?, "b.txt", "12345").await?;
    for (verb, args, left) in [
        ("user.erase", json!({ "user": "ann", "confirm": "ann" }), [8, 2]),
        ("channel.delete", json!({ "channel": "gone", "confirm": "gone" }), [3, 1]),
    ] {
        let export = admin.job("export.start", json!({ "files": true })).await?;
        admin.run(verb, args).await?;
        let deletion =
            async || Ok(!admin.run("deletion.list", json!({})).await?.to_string().contains("running"));
        eventually("the deletion", deletion).await?;
        assert_eq!(
            (used(&admin).await?, admin.download(&export).await?.status),
            (json!(left), 404),
            "{verb}"
        );
        assert_eq!(std::fs::read_dir(node.data.path().join("files/archives"))?.count(), 0);
    }
    Ok(())
}
