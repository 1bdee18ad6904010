//! `waggle admin store copy` between data directories. `cassandra.rs` has the copies that need a database.

use super::{options, scratch, start};
use crate::prelude::*;
use actors_store::bulk::{BulkStore, Part, Row};
use cells_machine::{Machine, Threads};
use cells_store_redb::RedbBulk;
use cells_store_redb::dump::OfflineStore;
use redb::{ReadableDatabase, ReadableTable, TableDefinition, TableHandle};

type Rows = Vec<(Vec<u8>, Vec<u8>)>;

pub(super) async fn copy(from: &str, to: &str) -> Result<Value> {
    let output = waggle_ok(&["admin", "--json", "store", "copy", "--from", from, "--to", to], &[]).await?;
    Ok(serde_json::from_str(&output)?)
}

fn table(name: &str) -> TableDefinition<'_, &'static [u8], &'static [u8]> {
    TableDefinition::new(name)
}

/// Reads every table of a directory's store with redb itself. Leaves out the audit log, to which a copy adds, and
/// the time of the file's last rewrite.
pub(super) fn tables(data: &Path) -> Result<BTreeMap<String, Rows>> {
    let database = redb::Database::open(data.join("store.redb"))?;
    let snapshot = database.begin_read()?;
    let mut all = BTreeMap::new();
    for name in snapshot.list_tables()?.map(|table| table.name().to_owned()) {
        let opened = snapshot.open_table(table(&name))?;
        let rows =
            opened.iter()?.map(|row| row.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())));
        let mut rows: Rows = rows.collect::<Result<_, _>>()?;
        rows.retain(|(key, _)| !key.windows(6).any(|part| part == b"TAUDIT") && key != b"rewritten");
        all.insert(name.clone(), rows);
    }
    Ok(all)
}

/// Asserts that two directories' stores have the same bytes in every table. The slot table lists owners in any order.
pub(super) fn assert_same_tables(first: &Path, second: &Path) -> Result<()> {
    let first = tables(first)?;
    let second = tables(second)?;
    assert_eq!(first.keys().collect::<Vec<_>>(), second.keys().collect::<Vec<_>>());
    for (name, rows) in &first {
        assert!(
            rows.len() == second[name].len() && (name == "partition" || *rows == second[name]),
            "table {name}"
        );
    }
    Ok(())
}

/// Does what an interrupted copy has done: writes all small logs completely, and only the first rows of a large one.
pub(super) async fn copy_partly(source: &dyn BulkStore, target: &dyn BulkStore) -> Result<()> {
    for (log, _) in
        source.all_heads().await?.into_iter().filter(|(log, _)| *log != actors_store::audit_log::log_id())
    {
        let part = Part::Log(log);
        let (sender, mut chunks) = tokio::sync::mpsc::channel::<Vec<Row>>(100);
        source.export(&part, sender).await?;
        target.import(&part, chunks.recv().await.context("a log has rows")?).await?;
    }
    Ok(())
}

#[test]
fn an_interrupted_copy_resumes_and_yields_the_same_tables() -> Result<()> {
    let machine = Machine::start(Threads::default())?;
    machine.block_on(Box::pin(async {
        let first = scratch()?;
        let second = scratch()?;
        let from = arg(&first.path());
        let to = arg(&second.path());
        let (node, installation) = start(&first, &[]).await?;
        installation.populate(&node).await?;
        installation.import(&node, 600).await?;
        let answers = installation.answers(&node).await?;
        assert_refused(copy(&from, &to).await, &["in use", "Stop all nodes"]);
        node.stop().await?;

        let open = |path: &Path| anyhow::Ok(RedbBulk::new(machine.host(), OfflineStore::open(path)?));
        let source = open(&first.path().join("store.redb"))?;
        let fingerprint = actors_store::bulk::fingerprint(&source.all_heads().await?);
        let stale = second.path().join("store.redb.copying-0");
        let partial = format!("store.redb.copying-{fingerprint:016x}");
        let target = open(&stale)?;
        copy_partly(&source, &target).await?;
        for store in [source, target] {
            store.into_inner().context("the store is idle")?.close()?;
        }
        assert_refused(copy(&from, &to).await, &["unfinished copy of another source", "Remove"]);
        fs::rename(stale, second.path().join(partial))?;
        let copied = copy(&from, &to).await?;
        let count = |name| copied[name].as_u64().context(name);
        assert!((1..count("rows")? - 1200).contains(&count("resumed_rows")?));
        assert_same_tables(&first.path(), &second.path())?;
        assert_refused(copy(&from, &to).await, &["not empty", "left unchanged"]);

        let node = Node::serve(options(&second, &[])).await?;
        installation.assert_answers(&node, &answers).await?;
        installation.assert_audited(&node, &["store.copy"]).await?;
        installation.assert_writable(&node, "after the copy").await
    }))
}

#[tokio::test]
async fn a_damaged_or_missing_source_creates_no_target() -> Result<()> {
    let first = scratch()?;
    let second = scratch()?;
    let from = arg(&first.path());
    let to = arg(&second.path());
    assert_refused(copy(&from, &to).await, &["has no store.redb"]);
    let refusal = copy("cassandra://ann:hunter2@127.0.0.1/chat", &to).await;
    assert!(!assert_refused(refusal, &["cassandra.password_file"]).contains("hunter2"));
    Node::serve(options(&first, &[])).await?.stop().await?;
    let file = first.path().join("store.redb");
    let stored = tables(&first.path())?;
    let good = fs::read(&file)?;
    let cases: [(&str, &str, Option<&[u8]>, &str); 3] = [
        ("log", "log", None, "of its"),
        ("user", "user", Some(b"not a record"), "user row"),
        ("user", "unknown", Some(b"from a newer version"), "newer version"),
    ];
    for (key_of, name, value, expected) in cases {
        fs::write(&file, &good)?;
        let database = redb::Database::open(&file)?;
        let transaction = database.begin_write()?;
        let key = stored[key_of][0].0.as_slice();
        match value {
            Some(value) => drop(transaction.open_table(table(name))?.insert(key, value)?),
            None => drop(transaction.open_table(table(name))?.remove(key)?),
        }
        transaction.commit()?;
        drop(database);
        assert_refused(copy(&from, &to).await, &["damaged", expected]);
        assert_eq!(fs::read_dir(second.path())?.count(), 0);
    }
    Ok(())
}
