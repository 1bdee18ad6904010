//! `waggle admin backup` and `waggle admin restore`.

use super::installation::Installation;
use super::{options, restore, scratch, start};
use crate::prelude::*;
use std::cell::Cell;
use std::os::unix::fs::PermissionsExt;
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;

#[tokio::test]
async fn a_restored_installation_gives_the_same_answers_and_takes_posts() -> Result<()> {
    for (launch, flags) in [(LaunchMode::Serve, &[][..]), (LaunchMode::Up(1), &["--up"])] {
        let first = scratch()?;
        let second = scratch()?;
        let node = Node::serve(ServeOptions { launch: launch.clone(), ..options(&first, &[]) }).await?;
        let installation = Installation::new(&node).await?;
        installation.populate(&node).await?;
        installation.add_files(&node).await?;
        let answers = installation.answers(&node).await?;
        assert!(answers.keys().filter(|question| question.starts_with("content")).count() >= 4);
        let file = node.backup().await?;
        assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
        node.stop().await?;

        restore(&file, &second.path(), flags).await?;
        let node = Node::serve(ServeOptions { launch, ..options(&second, &[]) }).await?;
        installation.assert_answers(&node, &answers).await?;
        installation.assert_audited(&node, &["store.backup", "store.restore"]).await?;
        installation.assert_writable(&node, "after the restore").await?;
        node.stop().await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_backup_under_load_is_one_moment_with_all_of_its_files() -> Result<()> {
    let first = scratch()?;
    // Each upload has a blob of its own, so that blobs disappear during the backups.
    let (node, installation) = start(&first, &["files.deduplicate=false"]).await?;
    let acknowledged = Cell::new(0);
    let uploads = Cell::new(0);
    let is_done = Cell::new(false);
    let posting = async {
        while !is_done.get() {
            installation.post(&node, json!({ "text": acknowledged.get().to_string() })).await?;
            acknowledged.set(acknowledged.get() + 1);
        }
        anyhow::Ok(())
    };
    let replacing_files = async {
        let mut previous = None;
        while !is_done.get() {
            let file = installation.upload(&node, "a.bin", sample_bytes(700_000)).await?;
            if let Some(id) = previous.replace(file["id"].clone()) {
                node.ok("files.delete", &installation.token, json!({ "file": id })).await?;
            }
            uploads.set(uploads.get() + 1);
        }
        anyhow::Ok(())
    };
    let saving = async {
        eventually("the load", async || Ok(acknowledged.get() > 5 && uploads.get() > 1)).await?;
        let mut backups = Vec::new();
        for number in 0..3 {
            let before = acknowledged.get();
            let file = first.root().join(format!("{number}.zip"));
            assert_contains(&node.admin(&["--json", "backup", &arg(&file)]).await?, &[r#""warnings":[]"#]);
            backups.push((before, file));
        }
        is_done.set(true);
        anyhow::Ok(backups)
    };
    let (_, _, backups) = tokio::try_join!(Box::pin(posting), Box::pin(replacing_files), Box::pin(saving))?;
    for (before, file) in backups {
        let data = scratch()?;
        restore(&file, &data.path(), &[]).await?;
        let node = Node::serve(options(&data, &[])).await?;
        let history = installation.history(&node, &installation.channel).await?;
        let numbers: Vec<u64> =
            history.iter().rev().filter_map(|m| m["text"].as_str()?.parse().ok()).collect();
        assert_eq!(numbers, (0..before.max(numbers.len() as u64)).collect::<Vec<_>>());
        let files = node.ok("files.list", &installation.token, json!({})).await?;
        for file in elements(&files["files"]) {
            assert!(installation.download(&node, &file["url_private"]).await? == sample_bytes(700_000));
        }
        let stored = fs::read_dir(data.path().join("files/kept"))?.count();
        assert!(stored > 0 && stored == elements(&files["files"]).count(), "{stored} stored: {files}");
    }
    Ok(())
}

/// Reads one frame of the backup socket.
async fn frame(stream: &mut UnixStream) -> Result<(u8, Vec<u8>)> {
    let tag = stream.read_u8().await?;
    let mut payload = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut payload).await?;
    Ok((tag, payload))
}

/// The test holds the backup up by not reading, and passes its frames on to the real command afterwards.
#[tokio::test]
async fn a_file_that_is_deleted_while_it_is_saved_leaves_the_backup() -> Result<()> {
    let first = scratch()?;
    let second = scratch()?;
    let (node, installation) = start(&first, &[]).await?;
    // Newer files are sent first.
    let large = installation.upload(&node, "large.bin", sample_bytes(4_000_000)).await?;
    let sent = installation.upload(&node, "sent.bin", sample_bytes(10)).await?;
    let mut stream = UnixStream::connect(first.path().join("backup.sock")).await?;
    let mut frames = Vec::<(u8, Vec<u8>)>::new();
    let id = string(&large["id"])?;
    while !frames.last().is_some_and(|(_, name)| String::from_utf8_lossy(name).contains(&id)) {
        frames.push(frame(&mut stream).await?);
    }
    let file = first.root().join("backup.zip");
    assert_refused(node.backup().await, &["another backup is running"]);
    for file in [&large, &sent] {
        node.ok("files.delete", &installation.token, json!({ "file": file["id"] })).await?;
    }
    let new = installation.upload(&node, "new.bin", sample_bytes(20)).await?;
    while frames.last().is_some_and(|(tag, _)| *tag != b'.') {
        frames.push(frame(&mut stream).await?);
    }
    assert!(b"AO".iter().all(|tag| frames.iter().any(|frame| frame.0 == *tag)));

    let replay = tokio::net::UnixListener::bind(first.root().join("backup.sock"))?;
    let encoded = |(tag, payload): &(u8, Vec<u8>)| {
        [&[*tag][..], &(payload.len() as u32).to_be_bytes(), payload].concat()
    };
    let all: Vec<u8> = frames.iter().flat_map(encoded).collect();
    let folder = arg(first.root());
    let name = arg(&file);
    let save = async |bytes: &[u8]| {
        let sending =
            async { tokio::io::AsyncWriteExt::write_all(&mut replay.accept().await?.0, bytes).await };
        let args = ["admin", "--node", &folder, "backup", &name];
        tokio::join!(sending, waggle_ok(&args, &[])).1
    };
    assert_refused(save(&all[..all.len() / 2]).await, &["no backup was saved", "the node stopped sending"]);
    let is_backup = |entry: &fs::DirEntry| entry.file_name().to_string_lossy().starts_with("backup.zip");
    assert_eq!(fs::read_dir(first.root())?.flatten().filter(is_backup).count(), 0);
    save(&all).await?;
    restore(&file, &second.path(), &[]).await?;
    let node = Node::serve(options(&second, &[])).await?;
    let files = node.ok("files.list", &installation.token, json!({})).await?;
    assert_eq!(elements(&files["files"]).map(|file| &file["id"]).collect::<Vec<_>>(), [&new["id"]]);
    assert_eq!(installation.download(&node, &new["url_private"]).await?, sample_bytes(20));
    assert_eq!(fs::read_dir(second.path().join("files/kept"))?.count(), 1);
    Ok(())
}

#[tokio::test]
async fn a_damaged_backup_is_refused_before_anything_is_written() -> Result<()> {
    let first = scratch()?;
    let second = scratch()?;
    let node = Node::serve(options(&first, &[])).await?;
    Installation::new(&node).await?.upload(&node, "a.bin", sample_bytes(20_000)).await?;
    let file = node.backup().await?;
    let bad = first.root().join("bad.zip");
    let good = fs::read(&file)?;
    let flipped = |entry: &str| -> Result<Vec<u8>> {
        let name =
            good.windows(entry.len()).position(|bytes| bytes == entry.as_bytes()).context("the entry")?;
        let mut bytes = good.clone();
        bytes[name + 120] ^= 0x10;
        Ok(bytes)
    };
    let mut cases =
        vec![Vec::new(), b"text".to_vec(), good[..good.len() / 2].to_vec(), good[..good.len() - 30].to_vec()];
    cases.extend([flipped("files/kept")?, flipped("store.rows")?, flipped("waggle-backup.json")?]);
    for bytes in cases {
        fs::write(&bad, bytes)?;
        for flags in [&[][..], &["--dry-run"]] {
            let restored = restore(&bad, &second.path(), flags).await;
            assert_refused(restored, &["damaged, truncated", "another backup"]);
        }
    }
    node.admin(&["export", &arg(&bad), "--workspace", "demo"]).await?;
    assert_refused(restore(&bad, &second.path(), &[]).await, &["Slack export", "waggle admin import"]);
    assert!(restore(&file, &second.path(), &["--dry-run"]).await?.starts_with("verified"));
    assert!(fs::read_dir(second.path()).into_iter().flatten().next().is_none(), "nothing was written");
    Ok(())
}

#[tokio::test]
async fn neither_command_overwrites_anything() -> Result<()> {
    let first = scratch()?;
    let second = scratch()?;
    let node = Node::serve(options(&first, &[])).await?;
    Installation::new(&node).await?.upload(&node, "a.bin", sample_bytes(1000)).await?;
    let file = node.backup().await?;
    let other = first.root().join("other.zip");
    let saved = fs::read(&file)?;
    assert_refused(node.backup().await, &["already exists", "another name"]);
    assert!(fs::read(&file)? == saved);
    assert_refused(restore(&file, &first.path(), &[]).await, &["in use by another waggle process"]);

    let content =
        fs::read_dir(first.path().join("files/kept"))?.next().context("a file")??.path().join("whole");
    fs::write(&content, [7; 1000])?;
    let same_folder = format!("files.folder={}", arg(&first.path().join("files")));
    assert_refused(restore(&file, &second.path(), &["--set", &same_folder]).await, &["with other content"]);
    assert!(fs::read(&content)? == [7; 1000] && !second.path().join("store.redb").exists());

    fs::remove_file(&content)?;
    let operator = node.operator.clone();
    node.admin(&["backup", &arg(&other)]).await?;
    let summary = restore(&other, &second.path(), &["--dry-run", "--json"]).await?;
    assert!(summary.contains("1 stored files are missing"), "{summary}");

    node.stop().await?;
    let store = fs::read(first.path().join("store.redb"))?;
    assert_refused(restore(&file, &first.path(), &[]).await, &["not empty", "Move the directory"]);
    assert!(fs::read(first.path().join("store.redb"))? == store);
    let unsaved = format!("admin backup {}", first.file("unsaved.zip"));
    run_at(&operator, &unsaved).await?.assert_error(4, &["Start the node"]);
    Ok(())
}
