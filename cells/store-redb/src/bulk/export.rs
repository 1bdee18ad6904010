//! Reads the rows of one part of a store.

use crate::engine::EngineError;
use crate::keys::{Key, KeyReader};
use crate::slots;
use crate::tables::{BodyKey, Definition, HasBody, damaged, defs, get, open, open_with_body, read_table};
use actors_store::bulk::{Bucket, ChunkSender, Chunker, Part, Row};
use actors_store::{LogId, ViewWrite};
use cluster::ownership::claims::SLOTS_PER_PARTITION;
use cluster::ownership::slots::Slot;
use proto::id::ChannelId;
use proto::record::Record;
use proto::v1::{ActiveRow, BucketRow, CellRow, ReactionRow};
use redb::{ReadTransaction, ReadableTable, TableHandle};

struct Export<'a> {
    snapshot: &'a ReadTransaction,
    chunker: Chunker,
    to: ChunkSender,
}

pub(super) fn export(snapshot: &ReadTransaction, part: &Part, to: ChunkSender) -> Result<(), EngineError> {
    let mut export = Export { snapshot, chunker: Chunker::default(), to };
    match part {
        Part::Log(log) => export.log(log)?,
        Part::Shared => export.shared()?,
    }
    let last = export.chunker.take();
    export.send(last)
}

/// Visits the rows whose keys start with `at`. `visit` gets the rest of the key, the whole key and the value, and
/// returns false if the key does not parse.
fn scan(
    snapshot: &ReadTransaction,
    (table, at): (Definition, &Key),
    mut visit: impl FnMut(KeyReader, &[u8], &[u8]) -> Result<bool, EngineError>,
) -> Result<(), EngineError> {
    let (rows, end) = (read_table(snapshot, table)?, at.end());
    for row in ReadableTable::range::<&[u8]>(&rows, at.bytes()..end.as_slice())? {
        let (key, value) = row?;
        let key = key.value();
        if !visit(KeyReader::of(&key[at.bytes().len()..]), key, value.value())? {
            return Err(damaged(table.name(), key, "its key does not parse"));
        }
    }
    Ok(())
}

impl Export<'_> {
    fn send(&self, chunk: Vec<Row>) -> Result<(), EngineError> {
        let cancelled =
            |_| EngineError::Redb(redb::Error::Io(std::io::Error::other("the export was cancelled")));
        self.to.blocking_send(chunk).map_err(cancelled)
    }

    fn push(&mut self, row: Row) -> Result<(), EngineError> {
        self.chunker.push(row).map_or(Ok(()), |chunk| self.send(chunk))
    }

    fn rows<R: Record>(
        &mut self,
        range: (Definition, &Key),
        row: impl Fn(&mut KeyReader, R) -> Option<Row>,
    ) -> Result<(), EngineError> {
        scan(self.snapshot, range, |mut parts, key, value| {
            let Some(row) = row(&mut parts, open(range.0.name(), key, value)?) else { return Ok(false) };
            self.push(row).map(|()| true)
        })
    }

    /// Exports a table whose keys end with the number under which a large body is stored.
    fn rows_with_bodies<R: HasBody>(
        &mut self,
        (table, at): (Definition, &Key),
        body: fn(u64) -> BodyKey,
        row: fn(R) -> Row,
    ) -> Result<(), EngineError> {
        let bodies = read_table(self.snapshot, defs::body)?;
        scan(self.snapshot, (table, at), |parts, key, value| {
            let Some(number) = parts.rest().last_chunk() else { return Ok(false) };
            let body = || body(u64::from_be_bytes(*number)).key(at);
            self.push(row(open_with_body(&bodies, table.name(), key, body, value)?)).map(|()| true)
        })
    }

    fn buckets(&self, at: &Key) -> Result<Vec<Bucket>, EngineError> {
        let (heads, mut buckets) = (read_table(self.snapshot, defs::head)?, Vec::new());
        scan(self.snapshot, (defs::directory, at), |_, key, value| {
            let BucketRow { first_seq, first_us, dropped, .. } = open("directory", key, value)?;
            let expected = at.clone().u32(buckets.len() as u32);
            let head = get(&heads, "head", &expected)?.filter(|_| key == expected.bytes());
            let head =
                head.ok_or_else(|| damaged("directory", expected.bytes(), "it or its head is missing"))?;
            buckets.push(Bucket { first_seq, first_us, dropped, head });
            Ok(true)
        })?;
        Ok(buckets)
    }

    fn log(&mut self, log: &LogId) -> Result<(), EngineError> {
        let (at, view) = (&Key::log(log), |view| Some(Row::View(view)));
        let buckets = self.buckets(at)?;
        self.rows_with_bodies((defs::log, at), BodyKey::Log, Row::Event)?;
        self.rows_with_bodies((defs::message, at), BodyKey::Message, |row| {
            Row::View(ViewWrite::Message(row))
        })?;
        self.rows_with_bodies((defs::thread, at), BodyKey::Reply, |row| Row::View(ViewWrite::Reply(row)))?;
        self.rows((defs::reaction, at), |key, ReactionRow { seq }| {
            let us = key.u64()?;
            let bucket = buckets.partition_point(|bucket| bucket.first_us <= us).saturating_sub(1) as u32;
            view(ViewWrite::Reaction { bucket, us, name: key.text()?, user: key.user()?, seq })
        })?;
        self.rows((defs::member, at), |key, row| view(ViewWrite::Member { user: key.user()?, row }))?;
        self.rows((defs::item, at), |key, row| {
            key.u16()?;
            view(ViewWrite::Item { id: key.id()?.to_owned(), row })
        })?;
        self.rows((defs::due, at), |_, row| view(ViewWrite::Due(row)))?;
        let workspace = &Key::workspace(&log.workspace);
        match &log.channel {
            ChannelId::Conversation(_) => {}
            ChannelId::User(user) => {
                let at = &workspace.clone().id(user.as_str());
                self.rows((defs::joined, at), |key, row| {
                    view(ViewWrite::Joined { channel: key.conversation()?, row })
                })?;
                self.rows((defs::mark, at), |key, row| {
                    view(ViewWrite::Mark { channel: key.conversation()?, row })
                })?;
            }
            ChannelId::Workspace(_) => {
                self.rows((defs::workspace, workspace), |_, row| view(ViewWrite::Workspace(row)))?;
                self.rows((defs::user, workspace), |key, row| {
                    view(ViewWrite::User { user: key.user()?, row })
                })?;
                self.rows((defs::conversation, workspace), |key, row| {
                    view(ViewWrite::Conversation { channel: key.conversation()?, row })
                })?;
            }
        }
        self.push(Row::Buckets(buckets))
    }

    fn shared(&mut self) -> Result<(), EngineError> {
        let all = &Key::default();
        self.rows((defs::token, all), |key, row| Some(Row::Token(key.text()?, row)))?;
        self.rows((defs::active, all), |key, ActiveRow {}| {
            Some(Row::Active(Slot::new(key.u16()?)?, key.u64()?, key.log()?))
        })?;
        for partition in 0..Slot::all().count() as u16 / SLOTS_PER_PARTITION {
            let claims = slots::read(self.snapshot, partition)?;
            claims.into_iter().try_for_each(|(slot, row)| self.push(Row::Slot(slot, row)))?;
        }
        let cell: Option<CellRow> = get(&read_table(self.snapshot, defs::cell)?, "cell", all)?;
        cell.filter(|cell| *cell != CellRow::default()).map_or(Ok(()), |cell| self.push(Row::Cell(cell)))
    }
}
